/* SPDX-License-Identifier: Apache-2.0 */
#include "client/api/admin.h"
#include "base/region_list.h"
#include "client/api/map_call.h"

/* Says whom CALL is for. Waits for the map if TARGET is a name. */
static enum kv_status set_target(struct kv_client *client, struct call *call, const char *target,
				 struct kv_error *err)
{
	struct request *r = &call->request;
	if (!target) {
		r->target = TARGET_ANY;
		return KV_OK;
	}
	if (endpoint_is_valid(slice_str(target))) {
		r->target = TARGET_ADDRESS;
		r->address = target;
		return KV_OK;
	}
	struct reply *source;
	enum kv_status status = map_get(client, r->timeout_ms, &source, err);
	if (status != KV_OK)
		return status;
	r->target = TARGET_NODE;
	uint32_t count = route_find_node(source->msg.map.map, target, &r->node);
	reply_unref(source);
	if (count > 1)
		return client_error(err, KV_INVALID,
				    "%u nodes are named \"%.80s\"; give the UUID of one (kvctl node ls -o json)",
				    count, target);
	if (count == 0)
		return client_error(err, KV_INVALID,
				    "\"%.80s\" is neither a host:port address nor the name of a node", target);
	return KV_OK;
}

enum kv_status admin_call_init(struct kv_client *client, struct call *call, uint16_t opcode,
			       enum retry_safety safety, const char *target, unsigned timeout_ms,
			       struct kv_error *err)
{
	enum kv_status status = options_check_timeout(timeout_ms, err);
	if (status == KV_OK)
		status = call_may_wait(client, err);
	if (status != KV_OK)
		return status;
	call_init(client, call, opcode, TARGET_ANY, safety, timeout_ms);
	return set_target(client, call, target, err);
}

enum kv_status admin_slow_call_init(struct kv_client *client, struct call *call, uint16_t opcode,
				    enum retry_safety safety, unsigned timeout_ms, struct kv_error *err)
{
	enum kv_status status = admin_call_init(client, call, opcode, safety, /* target= */ NULL,
						timeout_ms ? timeout_ms : CHANGE_DEADLINE_MS, err);
	call->request.shares_default = timeout_ms == 0;
	return status;
}

enum kv_status admin_check_region(const char *name, uint32_t replicas, struct kv_error *err)
{
	struct slice text = slice_str(name ? name : "");
	if (text.size == 0 || text.size > NAME_SIZE_MAX || !place_name_is_valid(text))
		return client_error(err, KV_INVALID, "a region's name has 1 to %u letters, digits, '-', '_' or '.'",
				    NAME_SIZE_MAX);
	if (replicas > REPLICAS_MAX)
		return client_error(err, KV_INVALID, "a region has at most %u replicas, not %u", REPLICAS_MAX,
				    replicas);
	return KV_OK;
}

enum kv_status kv_ping(struct kv_client *client, const char *target, unsigned timeout_ms, uint64_t *ret_us,
		       struct kv_error *err)
{
	struct call call;
	enum kv_status status = admin_call_init(client, &call, OP_PING, RETRY_READ, target, timeout_ms, err);
	if (status != KV_OK)
		return status;
	if (target)
		call.request.tries_max = 1;
	status = call_run(client, &call, err);
	if (status != KV_OK)
		return status;
	if (ret_us)
		*ret_us = call.request.took_us;
	reply_unref(call.request.reply);
	return KV_OK;
}

static size_t counter_names_size(const struct msg_status *m)
{
	size_t size = 0;
	for (uint32_t i = 0; i < m->counter_count; i++)
		size += m->counters[i].name.size + 1;
	return size;
}

/* One block: the struct, peers, counters, names. */
static struct kv_node_status *status_build(const struct msg_status *m)
{
	size_t peers_size = m->peer_count * sizeof(struct kv_peer_status);
	size_t counters_size = m->counter_count * sizeof(struct kv_counter);
	struct kv_node_status *s = calloc(1, sizeof *s + peers_size + counters_size + counter_names_size(m));
	if (!s)
		return NULL;
	struct kv_peer_status *peers = (void *)(s + 1);
	struct kv_counter *counters = (void *)((char *)peers + peers_size);
	char *names = (char *)counters + counters_size;
	for (uint32_t i = 0; i < m->peer_count; i++) {
		peers[i] = (struct kv_peer_status){
			.node = m->peers[i].index,
			.state = (enum kv_peer_state)m->peers[i].state,
			.round_trip_us = m->peers[i].round_trip_us,
			.hints_pending = m->peers[i].hints_pending,
			.partitions_dirty = m->peers[i].partitions_dirty,
			.link_bad = m->peers[i].link_bad,
			.degraded = m->peers[i].degraded,
			.health = m->peers[i].health,
			.disk_p99_us = m->peers[i].disk_p99_us,
			.disk_free_pct = m->peers[i].disk_free_pct,
			.disk_low = m->peers[i].disk_low,
		};
	}
	for (uint32_t i = 0; i < m->counter_count; i++) {
		counters[i] = (struct kv_counter){.name = names, .value = m->counters[i].value};
		call_copy_text(names, m->counters[i].name.size + 1, m->counters[i].name);
		names += m->counters[i].name.size + 1;
	}
	s->peer_count = m->peer_count;
	s->peers = peers;
	s->counter_count = m->counter_count;
	s->counters = counters;
	return s;
}

_Static_assert(sizeof(struct kv_node_status) % _Alignof(struct kv_peer_status) == 0, "peers follow the struct");
_Static_assert(sizeof(struct kv_peer_status) % _Alignof(struct kv_counter) == 0, "counters follow the peers");

static struct kv_node_status *status_from(const struct msg_status *m)
{
	struct kv_node_status *s = status_build(m);
	if (!s)
		return NULL;
	if (!uuid_is_zero(&m->cluster))
		uuid_format(&m->cluster, s->cluster);
	uuid_format(&m->node, s->node);
	call_copy_text(s->name, sizeof s->name, m->name);
	call_copy_text(s->version, sizeof s->version, m->version);
	s->index = m->index;
	s->ready = m->ready;
	s->incarnation = m->incarnation;
	s->map_epoch = m->map_epoch;
	s->uptime_ms = m->uptime_ms;
	s->shards = m->shards;
	return s;
}

struct status_call {
	struct call call;
	char redis_address[ADDRESS_SIZE_MAX + 1];
};

/* The address is from the node's greeting, and only the I/O thread may read a link. */
static void status_done(struct request *r)
{
	struct status_call *c = container_of(r, struct status_call, call.request);
	if (r->served_by)
		memcpy(c->redis_address, r->served_by->redis_address, sizeof c->redis_address);
	call_done(r);
}

enum kv_status kv_status_get(struct kv_client *client, const char *target, unsigned timeout_ms,
			     struct kv_node_status **ret_status, struct kv_error *err)
{
	struct status_call c = {0};
	enum kv_status status = admin_call_init(client, &c.call, OP_STATUS, RETRY_READ, target, timeout_ms, err);
	if (status != KV_OK)
		return status;
	c.call.request.done = status_done;
	status = call_run(client, &c.call, err);
	if (status != KV_OK)
		return status;
	struct kv_node_status *s = status_from(&c.call.request.reply->msg.status);
	reply_unref(c.call.request.reply);
	if (!s)
		return client_no_memory(err);
	call_copy_text(s->redis_address, sizeof s->redis_address, slice_str(c.redis_address));
	*ret_status = s;
	return KV_OK;
}

void kv_node_status_free(struct kv_node_status *status) { free(status); }

/** RET borrows the names from SPEC. */
static enum kv_status regions_of_spec(const struct kv_cluster_spec *spec, struct map_region ret[REPLICAS_MAX],
				      struct kv_error *err)
{
	if (spec->region_count == 0)
		return KV_OK;
	if (spec->region_count > REPLICAS_MAX || !spec->regions)
		return client_error(err, KV_INVALID, "regions must list 1 to %u regions", REPLICAS_MAX);
	if (spec->replicas != 0)
		return client_error(err, KV_INVALID, "give replicas for the cluster or for its regions, not both");

	for (size_t i = 0; i < spec->region_count; i++) {
		const struct kv_region_spec *region = &spec->regions[i];
		enum kv_status status = admin_check_region(region->name, region->replicas, err);
		if (status != KV_OK)
			return status;
		ret[i] = (struct map_region){.name = slice_str(region->name), .replicas = region->replicas};
	}
	return KV_OK;
}

enum kv_status kv_cluster_init(struct kv_client *client, const char *target, const struct kv_cluster_spec *spec,
			       unsigned timeout_ms, struct kv_error *err)
{
	struct kv_cluster_spec s;
	struct call call;
	enum kv_status status = options_copy(spec, &s, sizeof s, err);
	if (status != KV_OK)
		return status;
	if (s.address_count == 0 || s.address_count > NODES_MAX || !s.peer_addresses)
		return client_error(err, KV_INVALID, "a cluster needs 1 to %u nodes, not %zu", NODES_MAX,
				    s.address_count);
	struct map_region regions[REPLICAS_MAX];
	status = regions_of_spec(&s, regions, err);
	if (status != KV_OK)
		return status;
	status = admin_call_init(client, &call, OP_CLUSTER_INIT, RETRY_ONCE,
				 target ? target : client->engine.config.endpoints[0], timeout_ms, err);
	if (status != KV_OK)
		return status;
	struct slice addresses[NODES_MAX];
	for (size_t i = 0; i < s.address_count; i++)
		addresses[i] = slice_str(s.peer_addresses[i]);
	call.request.tries_max = 1;
	call.request.msg.cluster_init = (struct msg_cluster_init){
		.name = s.name ? slice_str(s.name) : slice_of(NULL, 0),
		.partitions = s.partitions,
		.replicas = s.replicas,
		.address_count = (uint32_t)s.address_count,
		.addresses = addresses,
		.region_count = (uint32_t)s.region_count,
		.regions = regions,
	};
	status = call_run(client, &call, err);
	if (status == KV_OK)
		reply_unref(call.request.reply);
	return status;
}
