/* SPDX-License-Identifier: Apache-2.0 */
#include "base/duration.h"

void duration_append_us(struct buf *out, uint64_t us)
{
	if (us < USEC_PER_MSEC)
		buf_printf(out, "%llu us", (unsigned long long)us);
	else if (us < USEC_PER_SEC)
		buf_printf(out, "%.1f ms", (double)us / (double)USEC_PER_MSEC);
	else if (us < USEC_PER_MINUTE)
		buf_printf(out, "%.1f s", (double)us / (double)USEC_PER_SEC);
	else if (us < USEC_PER_HOUR)
		buf_printf(out, "%llum%02llus", (unsigned long long)(us / USEC_PER_MINUTE),
			   (unsigned long long)(us % USEC_PER_MINUTE / USEC_PER_SEC));
	else if (us < USEC_PER_DAY)
		buf_printf(out, "%lluh%02llum", (unsigned long long)(us / USEC_PER_HOUR),
			   (unsigned long long)(us % USEC_PER_HOUR / USEC_PER_MINUTE));
	else
		buf_printf(out, "%llud%02lluh", (unsigned long long)(us / USEC_PER_DAY),
			   (unsigned long long)(us % USEC_PER_DAY / USEC_PER_HOUR));
}
