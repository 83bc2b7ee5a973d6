/* SPDX-License-Identifier: Apache-2.0 */
/* PUBLISH, SPUBLISH and PUBSUB. They cover all nodes; see channel_hub.h. */
#include "server/redis/commands/resp_commands.h"
#include "server/redis/session/resp_channel.h"

static const struct resp_plan replied_by_done;

/* ---- PUBLISH ---- */

static bool admit(struct resp_call *call)
{
	const struct msg_channel m = resp_channel_message(call);
	if (m.kind == TOPIC_CHANNEL && resp_notify_is_reserved(m.name))
		resp_call_fail(call, RESP_REFUSED " channels that begin with " RESP_KEYSPACE " or " RESP_KEYEVENT
						  " carry only keyspace notifications; choose another name");
	else if (m.value.size > VALUE_SIZE_MAX) /* only a script can make one */
		resp_call_fail(call, RESP_TOO_LARGE " a message may have at most %u MiB", VALUE_SIZE_MAX >> 20);
	return !call->failed && resp_channel_admit(call, OP_PUT, m.name);
}

/** In a script or a transaction. numbers[0] counts the subscriptions on other nodes (resp_audience.h). */
static void reply_count(struct resp_call *call)
{
	const struct msg_channel m = resp_channel_message(call);
	struct topics *topics = channel_hub_topics(call->session->shard->server->resp->channels);
	resp_reply_integer(resp_out(call), (int64_t)topics_count(topics, &m) + call->numbers[0]);
}

static void on_published(struct channel_request *r)
{
	if (!r->failure)
		resp_reply_integer(resp_out(r->asker.owner), (int64_t)r->count);
	resp_channel_end(r);
}

void cmd_publish(struct resp_call *call)
{
	struct shard *shard = call->session->shard;
	const struct msg_channel m = resp_channel_message(call);
	call->plan = &replied_by_done;
	if (call->rehearsal) {
		if (admit(call))
			reply_count(call);
	} else if (!call->queued) {
		if (admit(call))
			resp_channel_ask(call, OP_PUBLISH, &m, on_published);
	} else {
		channel_hub_ask(shard->server->resp->channels, &(struct channel_asker){.shard = shard}, OP_PUBLISH,
				&m);
		reply_count(call);
	}
}

/* ---- PUBSUB ---- */

static int compare_names(const void *a, const void *b)
{
	return slice_compare(*(const struct slice *)a, *(const struct slice *)b);
}

/** Appends each name in ROWS once, as a reply, and returns their number. */
static size_t put_distinct(struct slice rows, struct buf *out)
{
	CLEANUP(buf_release) struct buf list = BUF_INIT;
	struct reader in = reader_of(rows);
	for (struct topic_row row; topic_row_take(&in, &row);)
		buf_append(&list, &row.name, sizeof row.name);
	struct slice *names = (void *)list.data;
	size_t count = list.size / sizeof *names, distinct = 0;
	if (count > 0)
		qsort(names, count, sizeof *names, compare_names);
	for (size_t i = 0; i < count; i++) {
		if (i > 0 && slice_equal(names[i - 1], names[i]))
			continue;
		resp_reply_bulk(out, names[i]);
		distinct++;
	}
	return distinct;
}

static void reply_names(struct resp_call *call, struct slice rows)
{
	CLEANUP(buf_release) struct buf names = BUF_INIT;
	size_t count = put_distinct(rows, &names);
	if (resp_is(call->argv[1], "numpat")) {
		resp_reply_integer(resp_out(call), (int64_t)count);
		return;
	}
	resp_reply_array(resp_out(call), count);
	buf_append_slice(resp_out(call), buf_slice(&names));
}

/** Each node has returned one row for each of the call's channels, in their order. */
static void reply_counts(struct resp_call *call, struct slice rows)
{
	size_t count = call->argc - 2, at = 0;
	CLEANUP(free_ptr) uint64_t *sums = xcalloc(count, sizeof *sums);
	struct reader in = reader_of(rows);
	for (struct topic_row row; topic_row_take(&in, &row); at++)
		sums[at % count] += row.count;
	struct buf *out = resp_out(call);
	resp_reply_array(out, 2 * count);
	for (size_t i = 0; i < count; i++) {
		resp_reply_bulk(out, call->argv[2 + i]);
		resp_reply_integer(out, (int64_t)sums[i]);
	}
}

static bool asks_for_counts(const struct resp_call *call)
{
	return resp_is(call->argv[1], "numsub") || resp_is(call->argv[1], "shardnumsub");
}

static void fail_too_many(struct resp_call *call)
{
	resp_call_fail(call, RESP_TOO_LARGE " the names exceed %u MiB on one node, or %u MiB in all; ask for fewer",
		       RESP_TOPIC_ROWS_SIZE_MAX >> 20, RESP_LIST_SIZE_MAX >> 20);
}

static void on_listed(struct channel_request *r)
{
	struct resp_call *call = r->asker.owner;
	if (r->truncated)
		fail_too_many(call);
	else if (!r->failure)
		(asks_for_counts(call) ? reply_counts : reply_names)(call, buf_slice(&r->rows));
	resp_channel_end(r);
}

static void ask_counts(struct resp_call *call, enum topic_kind kind)
{
	CLEANUP(buf_release) struct buf rows = BUF_INIT;
	for (uint32_t i = 2; i < call->argc && resp_channel_admit(call, OP_GET, call->argv[i]); i++)
		topic_row_put(&rows, call->argv[i], 0);
	if (call->failed)
		return;
	if (rows.size > RESP_TOPIC_ROWS_SIZE_MAX)
		fail_too_many(call);
	else if (rows.size == 0)
		resp_reply_array(resp_out(call), 0);
	else
		resp_channel_ask(call, OP_TOPICS, &(struct msg_channel){.kind = kind, .value = buf_slice(&rows)},
				 on_listed);
}

void cmd_pubsub(struct resp_call *call)
{
	static const struct resp_subcommand subcommands[] = {
		{"channels", 2, 3},      {"numsub", 2, RESP_ARGS_MAX},      {"numpat", 2, 2},
		{"shardchannels", 2, 3}, {"shardnumsub", 2, RESP_ARGS_MAX}, {NULL, 0, 0}};
	if (!resp_command_check_sub(call, subcommands))
		return;
	struct slice sub = call->argv[1], pattern = call->argc > 2 ? call->argv[2] : slice_str("*");
	enum topic_kind kind = resp_is(sub, "numpat")        ? TOPIC_PATTERN
			       : (sub.data[0] | 0x20) == 's' ? TOPIC_SHARD_CHANNEL
							     : TOPIC_CHANNEL;
	call->plan = &replied_by_done;
	if (asks_for_counts(call))
		ask_counts(call, kind);
	else if (resp_command_take_pattern(call, pattern) &&
		 resp_channel_admit(call, OP_GET, resp_glob_prefix(pattern)))
		resp_channel_ask(call, OP_TOPICS, &(struct msg_channel){.kind = kind, .name = pattern}, on_listed);
}
