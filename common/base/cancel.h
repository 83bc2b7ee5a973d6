/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Keeps pthread_cancel out of a scope. A thread that ended there would leave locks held, and requests that point into its stack.
 * The cancellation stays pending until the thread's next cancellation point outside. Scopes may nest.
 */
#ifndef KV_BASE_CANCEL_H
#define KV_BASE_CANCEL_H

#include <pthread.h>

#include "base/base.h"

static inline int cancel_disable(void)
{
	int before;
	pthread_setcancelstate(PTHREAD_CANCEL_DISABLE, &before);
	return before;
}

static inline void cancel_restore(const int *before) { pthread_setcancelstate(*before, NULL); }

#define CANCEL_POSTPONED UNUSED CLEANUP(cancel_restore) const int cancel_state_before = cancel_disable()

#endif
