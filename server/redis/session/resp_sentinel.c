/* SPDX-License-Identifier: Apache-2.0 */
#include "server/redis/session/resp_sentinel.h"

#include "base/clock.h"
#include "replication/core/core.h"
#include "replication/core/setback.h"
#include "replication/model/quorum.h"
#include "replication/peers/detector.h"
#include "replication/peers/isolation.h"
#include "server/redis/session/resp_session.h"

#define CHECK_US (200 * USEC_PER_MSEC) /* between looks at the failure detector */

struct resp_sentinel {
	struct shard *shard;
	struct ilist listeners; /* of subscriptions; never empty */
	struct loop_timer timer;
	bool announced[MASTER_KINDS][NODES_MAX]; /* the loss of that node */
};

static const char *const suffixes[MASTER_KINDS] = {[MASTER_STRONG] = "",
						   [MASTER_EVENTUAL] = "-eventual",
						   [MASTER_SINGLE] = "-single",
						   [MASTER_LOCAL] = "-local"};

/* ---- The master ---- */

bool resp_sentinel_parse(const struct shard *shard, struct slice name, enum resp_master *ret)
{
	for (enum resp_master kind = 0; kind < MASTER_KINDS; kind++) {
		CLEANUP(buf_release) struct buf own = BUF_INIT;
		buf_printf(&own, "%s%s", shard->server->config->redis_master_name, suffixes[kind]);
		if (slice_equal(name, buf_slice(&own))) {
			*ret = kind;
			return true;
		}
	}
	return false;
}

/* A port on loopback is not advertised, but whoever asks has reached it. */
bool resp_sentinel_endpoint(const struct shard *shard, node_id node, struct resp_endpoint *ret)
{
	struct server *server = shard->server;
	CLEANUP(arena_release) struct arena arena = {.limit = SIZE_MAX / 2};
	struct slice address =
		slice_str(server->redis_ports.own[0] ? server->redis_ports.own : server->redis_door.address);
	uint16_t port;
	if (node != node_core_index(shard->node.core)) {
		struct slice addresses[NODES_MAX];
		KV_ASSERT(node < NODES_MAX);
		pages_copy(&server->redis_ports, &arena, addresses);
		address = addresses[node];
	}
	if (address.size == 0 || !address_split(address, ret->host, &port))
		return false;
	snprintf(ret->port, sizeof ret->port, "%u", port);
	return true;
}

static bool is_in_own_region(const struct node_core *core, node_id node)
{
	if (!core->map || node >= core->map->desc.node_count)
		return false;

	return core->map->region_of[node] == core->map->region_of[node_core_index(core)];
}

bool resp_sentinel_includes(const struct shard *shard, enum resp_master kind, node_id node)
{
	const struct node_core *core = shard->node.core;
	return node_core_has(core, node) && (kind != MASTER_LOCAL || is_in_own_region(core, node));
}

/* A refusal alone may come from a firewall, and a live node also closes connections. */
bool resp_sentinel_is_dead(const struct shard *shard, node_id node)
{
	return lives_has_hung_up(&shard->server->lives, node) && peer_is_refused(&shard->peers, node);
}

/** True if NODE does not respond, but may be alive behind a cut. */
static bool is_silent(const struct shard *shard, node_id node)
{
	return !detector_is_reachable(shard->node.core, node) && !resp_sentinel_is_dead(shard, node);
}

static bool silent_nodes_may_have_quorum(const struct shard *shard)
{
	const struct cluster_map *map = shard->node.core->map;
	for (uint32_t p = 0; p < map->desc.partitions; p++) {
		const struct row row = cluster_map_row(map, (uint16_t)p);
		uint32_t silent = 0;
		for (uint32_t i = 0; i < row.count; i++)
			silent |= is_silent(shard, row.nodes[i]) ? 1u << i : 0;
		if (row_majority(&row, silent))
			return true;
	}
	return false;
}

static bool reaches_most_of_region(const struct shard *shard)
{
	uint32_t members = 0, reached = 0;
	for (node_id i = 0; i < NODES_MAX; i++) {
		if (!resp_sentinel_includes(shard, MASTER_LOCAL, i))
			continue;

		members++;
		if (detector_is_reachable(shard->node.core, i))
			reached++;
	}
	return reached >= quorum_majority(members);
}

/** True if this node may be on the smaller side of a cut. It then agrees with the other side by naming one of those. */
static bool may_be_outnumbered(const struct shard *shard, enum resp_master kind)
{
	if (!shard->stranded)
		return false;

	return kind == MASTER_LOCAL ? !reaches_most_of_region(shard) : silent_nodes_may_have_quorum(shard);
}

static bool serves(const struct shard *shard, node_id node)
{
	const struct node_core *core = shard->node.core;
	if (!detector_is_reachable(core, node))
		return false;

	/* If this node's clock is at fault, the others leave it out, and it cannot judge theirs. */
	if (shard->stranded && (detector_clock_is_off(core) || setback_wait_ms(core) > 0))
		return node != node_core_index(core);

	return node == node_core_index(core) || !detector_clock_differs(core, node);
}

/** The first member among the Sentinels of KIND that IS_FIT and has a Redis port. */
static bool find_first(const struct shard *shard, enum resp_master kind,
		       bool (*is_fit)(const struct shard *, node_id), struct resp_endpoint *ret)
{
	for (node_id i = 0; i < NODES_MAX; i++) {
		if (resp_sentinel_includes(shard, kind, i) && is_fit(shard, i) &&
		    resp_sentinel_endpoint(shard, i, ret))
			return true;
	}
	return false;
}

static bool is_agreed(enum resp_master kind) { return kind == MASTER_SINGLE || kind == MASTER_LOCAL; }

static bool find_master(const struct shard *shard, enum resp_master kind, struct resp_endpoint *ret)
{
	if (kind == MASTER_STRONG && shard->stranded)
		return false;

	if (!is_agreed(kind))
		return resp_sentinel_endpoint(shard, node_core_index(shard->node.core), ret);

	if (may_be_outnumbered(shard, kind) && find_first(shard, kind, is_silent, ret))
		return true;

	return find_first(shard, kind, serves, ret);
}

const char *resp_sentinel_master(const struct shard *shard, enum resp_master kind, struct resp_endpoint *ret)
{
	if (node_core_is_ready(shard->node.core) && find_master(shard, kind, ret))
		return NULL;

	return shard->stranded ? shard->stranded : "the node is not ready";
}

/* ---- +switch-master ---- */

/* A peer that is cut off goes on naming itself until it is stranded, so an earlier message might not be the last word. */
static bool is_lost(const struct node_core *core, node_id node)
{
	if (node == node_core_index(core))
		return false;
	if (!node_core_has(core, node))
		return true;
	if (detector_is_reachable(core, node))
		return detector_clock_differs(core, node);
	return detector_silent_ms(core, node) * USEC_PER_MSEC >= PING_DOWN_US + STRANDED_US;
}

/** A node that is being cut off loses its peers one by one, and must not call clients to itself meanwhile. */
static bool is_in_doubt(const struct shard *shard, enum resp_master kind)
{
	const struct node_core *core = shard->node.core;
	if (kind == MASTER_EVENTUAL)
		return false;

	for (node_id i = 0; i < NODES_MAX; i++) {
		if (detector_state(core, i) == PEER_SUSPECT &&
		    detector_silent_ms(core, i) * USEC_PER_MSEC >= PING_SUSPECT_US)
			return true;
	}

	/* A region has its master without the others. */
	if (kind == MASTER_LOCAL && reaches_most_of_region(shard) && !detector_clock_is_off(core))
		return false;

	return isolation_find(core) != NULL;
}

/** False if it has to be tried again, because it cannot name a master now. */
static bool announce(struct resp_sentinel *sentinel, enum resp_master kind, node_id lost)
{
	const struct shard *shard = sentinel->shard;
	CLEANUP(buf_release) struct buf text = BUF_INIT;
	struct resp_endpoint from, to;
	if (kind == MASTER_LOCAL && !is_in_own_region(shard->node.core, lost))
		return true;

	if (shard->draining || resp_sentinel_master(shard, kind, &to) || is_in_doubt(shard, kind))
		return false;

	if (!resp_sentinel_endpoint(shard, lost, &from))
		from = to;
	buf_printf(&text, "%s%s %s %s %s %s", shard->server->config->redis_master_name, suffixes[kind], from.host,
		   from.port, to.host, to.port);
	for (struct ilink *link = ilist_first(&sentinel->listeners); link;
	     link = ilist_next(&sentinel->listeners, link)) {
		const struct resp_subscription *sub = container_of(link, struct resp_subscription, sentinel_link);
		/* Some clients ask on one connection and listen on another. No stranded node may call those to itself. */
		if (sub->session->master == kind || (!sub->session->uses_sentinel && is_agreed(kind)))
			resp_notify_send(sub, slice_str(RESP_SWITCH_MASTER), buf_slice(&text));
	}
	return true;
}

/** With IS_FIRST it only notes which nodes are lost already. */
static void check(struct resp_sentinel *sentinel, bool is_first)
{
	for (node_id i = 0; i < NODES_MAX; i++) {
		bool lost = is_lost(sentinel->shard->node.core, i);
		for (enum resp_master kind = 0; kind < MASTER_KINDS; kind++) {
			bool *announced = &sentinel->announced[kind][i];
			if (lost)
				*announced = is_first || *announced || announce(sentinel, kind, i);
			else if (*announced) /* it may be the agreed master again */
				*announced = is_agreed(kind) && !announce(sentinel, kind, i);
		}
	}
	loop_timer_set(&sentinel->timer, clock_mono_us() + CHECK_US);
}

static void on_timer(void *sentinel) { check(sentinel, /* is_first= */ false); }

void resp_sentinel_add(struct resp_subscription *sub)
{
	const struct slice channel = slice_str(RESP_SWITCH_MASTER);
	struct resp_shard *shared = sub->session->shared;
	if (sub->glob ? !resp_glob_match(sub->glob, channel)
		      : sub->kind != TOPIC_CHANNEL || !slice_equal(sub->name, channel))
		return;
	if (!shared->sentinel) {
		struct resp_sentinel *sentinel = shared->sentinel = xcalloc(1, sizeof *sentinel);
		sentinel->shard = shared->shard;
		ilist_init(&sentinel->listeners);
		loop_timer_init(&sentinel->timer, &shared->shard->loop, on_timer, sentinel);
		check(sentinel, /* is_first= */ true);
	}
	ilist_push_back(&shared->sentinel->listeners, &sub->sentinel_link);
}

void resp_sentinel_remove(struct resp_subscription *sub)
{
	struct resp_shard *shared = sub->session->shared;
	if (!ilink_is_linked(&sub->sentinel_link))
		return;
	ilist_remove(&sub->sentinel_link);
	if (!ilist_is_empty(&shared->sentinel->listeners))
		return;
	loop_timer_release(&shared->sentinel->timer);
	free_ptr(&shared->sentinel);
}
