/* SPDX-License-Identifier: Apache-2.0 */
/** What the commands on keys share: expiry arguments, OP_UPDATE, and the usual replies to it. */
#ifndef KV_SERVER_REDIS_UPDATE_H
#define KV_SERVER_REDIS_UPDATE_H

#include "server/redis/commands/resp_commands.h"

#define RESP_EXPIRY_ERROR "ERR invalid expire time in '%s' command"

/** How a time is given. */
enum resp_time { TIME_MS = 0, TIME_SECONDS = 1, TIME_ABSOLUTE = 2 };

/**
 * Sets the expiry of the call's step to TIME, in the FORM of enum resp_time. A time that has passed deletes the
 * key. False if it is beyond what a record can hold.
 */
MUST_USE bool resp_update_expiry(struct resp_call *call, int64_t time, unsigned form);

/** Describes the call as an update with ACTION of each of its keys. A refusal fails no other step. */
void resp_update_ask(struct resp_call *call, enum update_action action, const struct resp_plan *plan);

/** True if the update was applied, or refused by its own condition. Otherwise the call has failed. */
MUST_USE bool resp_update_is_decided(struct resp_call *call, const struct msg_result *result);

/** Replies with the number of keys for which the result was KV_OK. */
extern const struct resp_plan resp_plan_count;

/** Replies with the string that was read, or nil; with its length. */
extern const struct resp_plan resp_plan_value, resp_plan_length;

/** Replies with the previous value, or nil. */
extern const struct resp_plan resp_plan_previous;

/** Replies with the result's value, which is a number, as an integer; as a string. */
extern const struct resp_plan resp_plan_integer, resp_plan_float;

#endif
