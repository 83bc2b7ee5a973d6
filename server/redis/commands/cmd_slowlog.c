/* SPDX-License-Identifier: Apache-2.0 */
/* SLOWLOG. */
#include "server/access/audit_event.h"
#include "server/redis/commands/resp_commands.h"
#include "server/redis/session/resp_gate.h"
#include "server/redis/session/resp_slowlog.h"

enum { COUNT_DEFAULT = 10 };

static void read_entries(struct resp_call *call, struct resp_slowlog *log)
{
	CLEANUP(buf_release) struct buf entries = BUF_INIT;
	int64_t count = COUNT_DEFAULT;
	if (resp_is(call->argv[1], "len")) {
		resp_reply_integer(resp_out(call), (int64_t)resp_slowlog_read(log, SIZE_MAX, &entries));
	} else if (call->argc == 3 && (!decimal_parse(call->argv[2], &count) || count < -1)) {
		resp_call_fail(call, "ERR count should be greater than or equal to -1");
	} else {
		resp_reply_array(resp_out(call),
				 resp_slowlog_read(log, count < 0 ? SIZE_MAX : (size_t)count, &entries));
		buf_append_slice(resp_out(call), buf_slice(&entries));
	}
}

void cmd_slowlog(struct resp_call *call)
{
	static const struct resp_subcommand subcommands[] = {
		{"get", 2, 3}, {"len", 2, 2}, {"reset", 2, 2}, {NULL, 0, 0}};
	struct resp_slowlog *log = call->session->shard->server->resp->slowlog;
	if (!resp_command_check_sub(call, subcommands))
		return;
	if (!resp_is(call->argv[1], "reset")) {
		if (resp_gate_require(call, PERMIT_MONITOR))
			read_entries(call, log);
	} else if (resp_gate_admit_act(call)) {
		resp_slowlog_reset(log);
		audit_act_done(&call->session->caller, "slowlog.reset");
		resp_reply_status(resp_out(call), "OK");
	}
}
