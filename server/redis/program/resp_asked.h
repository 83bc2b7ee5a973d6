/* SPDX-License-Identifier: Apache-2.0 */
/** The commands that a script asks for: which it may call, with the errors of Redis. Private to this folder. */
#ifndef KV_SERVER_REDIS_ASKED_H
#define KV_SERVER_REDIS_ASKED_H

#include "server/redis/session/resp_steps.h"
#include "server/script/script.h"

/**
 * Appends a call for ASKED to LIST, and describes it. One without an operation has its reply, as has one that ASKED only
 * wants checked. Only SELECT has an effect, on the session's bucket.
 */
struct resp_call *resp_asked_call(struct resp_session *s, const struct script_command *asked, struct ilist *list);

#endif
