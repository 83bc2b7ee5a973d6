/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/ctl/rate_limit.h"

#include <poll.h>

#include "cli/text/interrupt.h"

bool rate_limit_wait(enum kv_status status, const struct kv_error *err)
{
	KV_ASSERT(err);
	if (status == KV_OK || !rate_limit_refused(err))
		return false;

	poll(NULL, 0, (int)(RATE_LIMIT_PAUSE_US / USEC_PER_MSEC));
	return !interrupt_pending();
}
