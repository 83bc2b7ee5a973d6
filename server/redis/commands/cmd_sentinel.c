/* SPDX-License-Identifier: Apache-2.0 */
/*
 * SENTINEL and ROLE, by which clients find a node without a load balancer. Any node serves any key, so there is no election: each
 * node is a Sentinel that names itself the master. One that cannot serve knows no master. That makes every client ask the next
 * Sentinel, whereas node-redis would keep asking one that reports its master as down.
 */
#include "replication/peers/detector.h"
#include "server/redis/commands/resp_commands.h"

struct sentinel_field {
	const char *name, *value;
};

static void write_fields(struct buf *out, bool resp3, const struct sentinel_field *fields, size_t count)
{
	resp_reply_map(out, resp3, count);
	for (size_t i = 0; i < count; i++) {
		resp_reply_text(out, fields[i].name);
		resp_reply_text(out, fields[i].value);
	}
}

/** Appends the members that have a Redis port to OUT, and returns their number. */
static uint32_t write_members(const struct resp_session *s, bool as_replicas, struct buf *out)
{
	const struct node_core *core = s->shard->node.core;
	uint32_t count = 0;
	for (node_id i = 0; i < NODES_MAX; i++) {
		struct resp_endpoint e;
		if (!resp_sentinel_includes(s->shard, s->master, i) || !resp_sentinel_endpoint(s->shard, i, &e))
			continue;

		/* This node is no Sentinel of its own, and a client would connect to any replica. */
		if (as_replicas ? resp_sentinel_is_dead(s->shard, i) : i == node_core_index(core))
			continue;

		/* Clients forget a Sentinel that is down, so a node that may be at fault itself blames none. */
		bool is_down = s->shard->obstacle_us == 0 && !detector_is_reachable(core, i);
		const char *flags = is_down ? "s_down,sentinel" : "sentinel";
		CLEANUP(buf_release) struct buf name = BUF_INIT;
		buf_append_slice(&name, node_core_name_of(core, i));
		const struct sentinel_field fields[] = {{"name", buf_cstr(&name)},
							{"ip", e.host},
							{"port", e.port},
							{"flags", as_replicas ? "slave" : flags}};
		write_fields(out, s->resp3, fields, ARRAY_SIZE(fields));
		count++;
	}
	return count;
}

static void reply_members(struct resp_call *call, bool as_replicas)
{
	CLEANUP(buf_release) struct buf items = BUF_INIT;
	resp_reply_array(resp_out(call), write_members(call->session, as_replicas, &items));
	buf_append_slice(resp_out(call), buf_slice(&items));
}

static void reply_master(struct resp_call *call, struct slice name, const struct resp_endpoint *e)
{
	const struct resp_session *s = call->session;
	CLEANUP(buf_release) struct buf sentinels = BUF_INIT;
	CLEANUP(buf_release) struct buf text = BUF_INIT;
	char others[16], quorum[16];
	buf_append_slice(&text, name);
	snprintf(others, sizeof others, "%u", write_members(s, /* as_replicas= */ false, &sentinels));
	snprintf(quorum, sizeof quorum, "%u", node_core_replicas(s->shard->node.core) / 2 + 1);
	const struct sentinel_field fields[] = {{"name", buf_cstr(&text)},   {"ip", e->host},
						{"port", e->port},           {"flags", "master"},
						{"role-reported", "master"}, {"config-epoch", "0"},
						{"num-slaves", "0"},         {"num-other-sentinels", others},
						{"quorum", quorum}};
	write_fields(resp_out(call), s->resp3, fields, ARRAY_SIZE(fields));
}

static void reply_address(struct resp_call *call, const struct resp_endpoint *e)
{
	struct buf *out = resp_out(call);
	if (!e) {
		resp_reply_null_array(out, call->session->resp3);
		return;
	}
	resp_reply_array(out, 2);
	resp_reply_text(out, e->host);
	resp_reply_text(out, e->port);
}

/*
 * Clients refuse a replica whose role is master, so only a stranded node lists any. It cannot tell whether it is the last node or
 * cut off, so it lists all that may be alive: a client that needs a quorum is sent away from it, and tries the next.
 */
static void reply_replicas(struct resp_call *call, bool has_master)
{
	if (call->session->shard->stranded && !has_master)
		reply_members(call, /* as_replicas= */ true);
	else
		resp_reply_array(resp_out(call), 0);
}

void cmd_sentinel(struct resp_call *call)
{
	static const struct resp_subcommand subcommands[] = {{"get-master-addr-by-name", 3, 3},
							     {"masters", 2, 2},
							     {"master", 3, 3},
							     {"sentinels", 3, 3},
							     {"replicas", 3, 3},
							     {"slaves", 3, 3},
							     {NULL, 0, 0}};
	if (!resp_command_check_sub(call, subcommands))
		return;
	struct resp_session *s = call->session;
	const char *own_name = s->shard->server->config->redis_master_name;
	struct slice sub = call->argv[1], name = call->argc > 2 ? call->argv[2] : slice_str(own_name);
	struct resp_endpoint master;
	bool is_known = resp_sentinel_parse(s->shard, name, &s->master);
	const char *why = resp_sentinel_master(s->shard, s->master, &master);
	s->uses_sentinel = true;
	if (resp_is(sub, "masters")) {
		resp_reply_array(resp_out(call), !why);
		if (!why)
			reply_master(call, name, &master);
		return;
	}
	if (resp_is(sub, "get-master-addr-by-name"))
		reply_address(call, is_known && !why ? &master : NULL);
	else if (!is_known)
		resp_call_fail(call, "ERR No such master with that name; redis.master_name is '%s'", own_name);
	else if (resp_is(sub, "sentinels"))
		reply_members(call, /* as_replicas= */ false);
	else if (!resp_is(sub, "master"))
		reply_replicas(call, !why);
	else if (why)
		resp_call_fail(call, "TRYAGAIN %s; ask another node", why);
	else
		reply_master(call, name, &master);
}

/* A node that cannot take the connection's writes replies as a replica without a master, which sends a client back to the Sentinels. */
void cmd_role(struct resp_call *call)
{
	struct resp_session *s = call->session;
	struct buf *out = resp_out(call);
	struct resp_endpoint master;
	bool has_bucket = resp_bucket_resolve(s);
	const struct bucket_policy policy = resp_session_policy(s);
	bool is_weak = has_bucket && resp_level_of_puts(&policy) != LEVEL_STRONG;
	if (resp_sentinel_master(s->shard, is_weak ? MASTER_EVENTUAL : MASTER_STRONG, &master)) {
		resp_reply_array(out, 5);
		resp_reply_text(out, "slave");
		resp_reply_text(out, "?");
		resp_reply_integer(out, 0);
		resp_reply_text(out, "connect");
		resp_reply_integer(out, -1);
		return;
	}
	resp_reply_array(out, 3);
	resp_reply_text(out, "master");
	resp_reply_integer(out, 0);
	resp_reply_array(out, 0);
}
