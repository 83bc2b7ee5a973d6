/* SPDX-License-Identifier: Apache-2.0 */
/** Waiting that Ctrl-C ends, and exponential backoff with jitter. */
#ifndef KV_CLI_OBJSTORE_BACKOFF_H
#define KV_CLI_OBJSTORE_BACKOFF_H

#include "base/base.h"

/** Waits for MS. False after Ctrl-C. */
bool backoff_sleep(uint64_t ms);

/** How long to wait after FAILURES failures in a row, at least one. */
uint64_t backoff_ms(unsigned failures);

#endif
