/* SPDX-License-Identifier: Apache-2.0 */
/* Commands about the connection itself. */
#include <inttypes.h>

#include "server/redis/commands/resp_commands.h"

static void reply_ok(struct resp_call *call)
{
	if (!call->failed)
		resp_reply_status(resp_out(call), "OK");
}

static void reply_pong_as_message(struct resp_call *call)
{
	struct buf *out = resp_out(call);
	resp_notify_begin(out, /* resp3= */ false, 2, "pong");
	resp_reply_bulk(out, call->argc == 2 ? call->argv[1] : slice_str(""));
}

void cmd_ping(struct resp_call *call)
{
	if (call->argc > 2)
		resp_call_fail_arity(call);
	else if (resp_session_is_subscriber(call->session))
		reply_pong_as_message(call);
	else if (call->argc == 2)
		resp_reply_bulk(resp_out(call), call->argv[1]);
	else
		resp_reply_status(resp_out(call), "PONG");
}

void cmd_echo(struct resp_call *call) { resp_reply_bulk(resp_out(call), call->argv[1]); }

void cmd_quit(struct resp_call *call)
{
	call->session->closing = true;
	reply_ok(call);
}

void cmd_reset(struct resp_call *call)
{
	resp_session_reset(call->session);
	call->muted = false;
	resp_reply_status(resp_out(call), "RESET");
}

void cmd_time(struct resp_call *call)
{
	hlc_t now = resp_session_clock(call->session);
	uint64_t us = hlc_ms(now) * USEC_PER_MSEC + now % HLC_UNITS_PER_MS * USEC_PER_MSEC / HLC_UNITS_PER_MS;
	const uint64_t parts[] = {us / USEC_PER_SEC, us % USEC_PER_SEC};
	struct buf *out = resp_out(call);
	resp_reply_array(out, ARRAY_SIZE(parts));
	for (size_t i = 0; i < ARRAY_SIZE(parts); i++) {
		char text[24];
		snprintf(text, sizeof text, "%" PRIu64, parts[i]);
		resp_reply_text(out, text);
	}
}

/** A write is on the disks of its replicas before it is acknowledged, so there is nothing to wait for. One of them is the primary. */
static int64_t count_replicas(const struct resp_session *s)
{
	return resp_level_least_copies(&s->pipeline.level, s->shard->node.core) - 1;
}

/** It is the last argument. */
static bool check_timeout(struct resp_call *call)
{
	int64_t timeout_ms;
	if (!decimal_parse(call->argv[call->argc - 1], &timeout_ms))
		resp_call_fail(call, "ERR timeout is not an integer or out of range");
	else if (timeout_ms < 0)
		resp_call_fail(call, "ERR timeout is negative");
	return !call->failed;
}

void cmd_wait(struct resp_call *call)
{
	int64_t wanted;
	if (resp_call_integer(call, 1, &wanted) && check_timeout(call))
		resp_reply_integer(resp_out(call), count_replicas(call->session));
}

void cmd_waitaof(struct resp_call *call)
{
	int64_t wanted;
	if (resp_call_integer(call, 1, &wanted) && wanted != 0 && wanted != 1)
		resp_call_fail(call, "ERR value is out of range, value must between 0 and 1");
	if (!decimal_parse(call->argv[2], &wanted) || wanted < 0)
		resp_call_fail(call, "ERR value is out of range, must be positive");
	if (!check_timeout(call))
		return;

	struct buf *out = resp_out(call);
	resp_reply_array(out, 2);
	resp_reply_integer(out, 1);
	resp_reply_integer(out, count_replicas(call->session));
}

void cmd_order(struct resp_call *call)
{
	static const char *const names[] = {[RESP_ORDER_CONNECTION] = "connection",
					    [RESP_ORDER_KEY] = "key",
					    [RESP_ORDER_SCRIPT_KEY] = "script-key"};
	struct resp_pipeline *pipeline = &call->session->pipeline;

	if (call->argc == 1) {
		resp_reply_text(resp_out(call), names[pipeline->order]);
		return;
	}

	for (size_t i = 0; call->argc == 2 && i < ARRAY_SIZE(names); i++) {
		if (resp_is(call->argv[1], names[i])) {
			pipeline->order = (enum resp_order)i;
			reply_ok(call);
			return;
		}
	}
	resp_call_fail(call, "ERR syntax error; expected connection, key or script-key");
}

void cmd_select(struct resp_call *call)
{
	resp_bucket_select(call, call->argv[1]);
	reply_ok(call);
}
