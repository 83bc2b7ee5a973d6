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

bool duration_parse_ms(struct slice text, uint64_t *ret_ms)
{
	static const struct {
		const char *name;
		usec_t us;
	} units[] = {{"ms", USEC_PER_MSEC},
		     {"s", USEC_PER_SEC},
		     {"m", USEC_PER_MINUTE},
		     {"h", USEC_PER_HOUR},
		     {"d", USEC_PER_DAY}};
	uint64_t value = 0;
	size_t at = 0;
	for (; at < text.size && text.data[at] >= '0' && text.data[at] <= '9'; at++) {
		if (__builtin_mul_overflow(value, 10u, &value) ||
		    __builtin_add_overflow(value, (uint64_t)(text.data[at] - '0'), &value))
			return false;
	}
	for (size_t i = 0; at > 0 && i < ARRAY_SIZE(units); i++) {
		if (!slice_equal(slice_of(text.data + at, text.size - at), slice_str(units[i].name)))
			continue;
		if (__builtin_mul_overflow(value, units[i].us / USEC_PER_MSEC, &value))
			return false;
		*ret_ms = value;
		return true;
	}
	return false;
}
