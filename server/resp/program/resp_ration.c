/* SPDX-License-Identifier: Apache-2.0 */
#include "server/resp/program/resp_ration.h"

#include "server/resp/engine/resp_view.h"

enum { SOURCE_SIZE_MAX = 2048 }; /* so that long scripts are not searched */

bool resp_ration_applies(struct slice source)
{
	static const char *const statements[] = {"local ok, _ = pcall(redis.call, 'DEL', ARGV[1]..v)",
						 "redis.call('SUNIONSTORE', '{'..id..'}'..id, id)",
						 "return redis.call('SSCAN', '{'..id..'}'..id, '0'"};
	if (source.size > SOURCE_SIZE_MAX)
		return false;
	for (size_t i = 0; i < ARRAY_SIZE(statements); i++) {
		if (!memmem(source.data, source.size, statements[i], strlen(statements[i])))
			return false;
	}
	return true;
}

void resp_ration_check(struct resp_call *command, const struct resp_view *view)
{
	command->rationed = true;
	bool has_room = resp_view_key_count(view) < RESP_RATIONED_KEYS && view->read_size < RESP_RATIONED_SIZE;
	if (has_room || !command->op.events || resp_view_count_new(view, &command->op) < command->op.step_count)
		return;
	resp_call_fail(command, RESP_TOO_LARGE " the transaction has no room for another key");
	command->op.events = NULL;
}
