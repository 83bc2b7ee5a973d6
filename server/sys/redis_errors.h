/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Counts the error replies of the Redis port by their code, which is their first word. Scripts can invent codes, so all that kvd
 * itself does not use count as OTHER. A zeroed struct has counted nothing. Any thread.
 */
#ifndef KV_SERVER_SYS_REDIS_ERRORS_H
#define KV_SERVER_SYS_REDIS_ERRORS_H

#include "base/slice.h"

enum { REDIS_ERROR_CODES = 25 };

extern const char *const redis_error_codes[];

struct redis_errors {
	_Atomic uint64_t counts[REDIS_ERROR_CODES]; /* in the order of redis_error_codes */
};

/** True if REPLY, which is encoded and may be empty, is an error. */
static inline bool redis_reply_fails(struct slice reply) { return reply.size > 0 && reply.data[0] == '-'; }

/** REPLY is an error. */
void redis_errors_count(struct redis_errors *errors, struct slice reply);

#endif
