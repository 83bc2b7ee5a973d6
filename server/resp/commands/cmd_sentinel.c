/* SPDX-License-Identifier: Apache-2.0 */
/*
 * SENTINEL and ROLE, by which clients find a node without a load balancer. Any node serves any key, so there is no election: each
 * node is a Sentinel that names itself the master. One that cannot serve knows no master. That makes every client ask the next
 * Sentinel, whereas node-redis would keep asking one that reports its master as down.
 */
#include "replication/peers/detector.h"
#include "server/resp/commands/resp_commands.h"
#include "server/sys/address.h"

struct endpoint {
	char host[ADDRESS_SIZE_MAX], port[sizeof "65535"];
};

struct field {
	const char *name, *value;
};

static struct endpoint endpoint_of(struct slice address)
{
	struct endpoint e;
	uint16_t port;
	if (!address_split(address, e.host, &port))
		return (struct endpoint){0};
	snprintf(e.port, sizeof e.port, "%u", port);
	return e;
}

/* A port on loopback is not advertised, but whoever asks has reached it. */
static struct endpoint own_endpoint(const struct server *server)
{
	return endpoint_of(
		slice_str(server->redis_ports.own[0] ? server->redis_ports.own : server->redis_door.address));
}

/** NULL if it is one. */
static const char *why_no_master(const struct shard *shard)
{
	if (shard->stranded)
		return shard->stranded;
	return node_core_is_ready(shard->node.core) ? NULL : "the node is not ready";
}

static void write_fields(struct buf *out, bool resp3, const struct field *fields, size_t count)
{
	resp_reply_map(out, resp3, count);
	for (size_t i = 0; i < count; i++) {
		resp_reply_text(out, fields[i].name);
		resp_reply_text(out, fields[i].value);
	}
}

/** Appends the other members that have a Redis port to OUT, and returns their number. */
static uint32_t write_sentinels(const struct resp_session *s, struct buf *out)
{
	const struct node_core *core = s->shard->node.core;
	CLEANUP(arena_release) struct arena arena = {.limit = SIZE_MAX / 2};
	struct slice addresses[NODES_MAX];
	uint32_t count = 0;
	pages_copy(&s->shard->server->redis_ports, &arena, addresses);
	for (node_id i = 0; i < NODES_MAX; i++) {
		if (addresses[i].size == 0 || i == node_core_index(core) || !node_core_has(core, i))
			continue;
		/* Clients forget a Sentinel that is down, so a node that may be at fault itself blames none. */
		bool is_down = s->shard->obstacle_us == 0 && !detector_is_reachable(core, i);
		const struct endpoint e = endpoint_of(addresses[i]);
		CLEANUP(buf_release) struct buf name = BUF_INIT;
		buf_append_slice(&name, node_core_name_of(core, i));
		const struct field fields[] = {{"name", buf_cstr(&name)},
					       {"ip", e.host},
					       {"port", e.port},
					       {"flags", is_down ? "s_down,sentinel" : "sentinel"}};
		write_fields(out, s->resp3, fields, ARRAY_SIZE(fields));
		count++;
	}
	return count;
}

static void reply_sentinels(struct resp_call *call)
{
	CLEANUP(buf_release) struct buf items = BUF_INIT;
	resp_reply_array(resp_out(call), write_sentinels(call->session, &items));
	buf_append_slice(resp_out(call), buf_slice(&items));
}

static void reply_master(struct resp_call *call)
{
	const struct resp_session *s = call->session;
	const struct endpoint e = own_endpoint(s->shard->server);
	CLEANUP(buf_release) struct buf sentinels = BUF_INIT;
	char others[16], quorum[16];
	snprintf(others, sizeof others, "%u", write_sentinels(s, &sentinels));
	snprintf(quorum, sizeof quorum, "%u", node_core_replicas(s->shard->node.core) / 2 + 1);
	const struct field fields[] = {{"name", s->shard->server->config->redis_master_name},
				       {"ip", e.host},
				       {"port", e.port},
				       {"flags", "master"},
				       {"role-reported", "master"},
				       {"config-epoch", "0"},
				       {"num-slaves", "0"},
				       {"num-other-sentinels", others},
				       {"quorum", quorum}};
	write_fields(resp_out(call), s->resp3, fields, ARRAY_SIZE(fields));
}

static void reply_address(struct resp_call *call, bool is_master)
{
	const struct endpoint e = own_endpoint(call->session->shard->server);
	struct buf *out = resp_out(call);
	if (!is_master) {
		resp_reply_null_array(out, call->session->resp3);
		return;
	}
	resp_reply_array(out, 2);
	resp_reply_text(out, e.host);
	resp_reply_text(out, e.port);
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
	const char *name = call->session->shard->server->config->redis_master_name;
	const char *why = why_no_master(call->session->shard);
	struct slice sub = call->argv[1];
	if (resp_is(sub, "masters")) {
		resp_reply_array(resp_out(call), !why);
		if (!why)
			reply_master(call);
		return;
	}
	bool is_known = slice_equal(call->argv[2], slice_str(name));
	if (resp_is(sub, "get-master-addr-by-name"))
		reply_address(call, is_known && !why);
	else if (!is_known)
		resp_call_fail(call, "ERR No such master with that name; redis.master_name is '%s'", name);
	else if (resp_is(sub, "sentinels"))
		reply_sentinels(call);
	else if (!resp_is(sub, "master"))
		resp_reply_array(resp_out(call), 0); /* clients refuse a replica whose role is master */
	else if (why)
		resp_call_fail(call, "TRYAGAIN %s; ask another node", why);
	else
		reply_master(call);
}

/* A node that cannot serve replies as a replica without a master, which sends a client back to the Sentinels. */
void cmd_role(struct resp_call *call)
{
	struct buf *out = resp_out(call);
	if (why_no_master(call->session->shard)) {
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
