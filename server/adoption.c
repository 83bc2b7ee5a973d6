/* SPDX-License-Identifier: Apache-2.0 */
#include "server/adoption.h"

#include "base/feature.h"
#include "base/klog.h"
#include "server/access/peer_gate.h"
#include "server/disk/identity.h"
#include "server/disk/map_store.h"
#include "server/link/peer.h"
#include "server/sys/release.h"
#include "storage/store_rocks.h"

/** One greeting of each other node. */
struct roll_call {
	const struct map_desc *map;
	uint64_t stored_level;
	struct loop loop;
	struct budget budget;
	struct server_stats stats; /* nobody reads them */
	struct peer_set peers;
	struct msg_hello hello;
	char signature[PEER_SIGNATURE_SIZE];
	bool awaited[NODES_MAX];
	uint32_t awaited_count;
	struct error refusal; /* its status is KV_OK until an earlier release responds */
};

static void stop_awaiting(struct roll_call *call, node_id index)
{
	KV_ASSERT(index < call->map->node_count);
	if (!call->awaited[index])
		return;
	call->awaited[index] = false;
	if (--call->awaited_count == 0)
		loop_stop(&call->loop);
}

static void on_hello(void *owner, node_id to, struct msg_hello *ret) { *ret = ((struct roll_call *)owner)->hello; }

static void on_replied(void *owner, node_id index, const struct msg_hello *reply)
{
	struct roll_call *call = owner;
	uint32_t level = feature_level_of(reply->features);

	/* Another cluster may have got the address, or one of the addresses of the name. */
	if (!uuid_equal(&reply->cluster, &call->map->cluster))
		return;

	if (level >= LEVEL_ADOPTED) {
		stop_awaiting(call, index);
		return;
	}

	/* Beside such a node the cluster can reach LEVEL_LOWEST. It may have done so while this node was down. */
	const char *advice =
		level == LEVEL_LOWEST
			? "start this node with 0.11.0, run kvctl upgrade finalize, and upgrade again; or "
			  "stop all nodes first"
			: "stop all nodes, upgrade them, and then start them; or reinstall the release "
			  "that this node ran";
	(void)error_set(&call->refusal, KV_REFUSED,
			"node %.*s runs an earlier release, and this store has feature level %u, so nothing was "
			"changed; %s",
			(int)MIN(reply->name.size, 40u), (const char *)reply->name.data,
			(unsigned)call->stored_level, advice);
	loop_stop(&call->loop);
}

/** A link to a stranger has to fail, or its node would be awaited for ever. */
static enum kv_status on_greeted(void *owner, const struct msg_hello *reply, struct error *err)
{
	const struct roll_call *call = owner;
	if (uuid_equal(&reply->cluster, &call->map->cluster))
		return KV_OK;
	return error_set(err, KV_WRONG_CLUSTER, "the node at this address is not in this cluster");
}

static struct slice on_name(void *owner, node_id index)
{
	return ((struct roll_call *)owner)->map->nodes[index].name;
}

/** The greeting claims no place in the cluster, so there is none to reject. */
static void on_rejected(void *owner, node_id index, struct slice why) {}

static void on_failed(void *owner, node_id index, const char *why) { stop_awaiting(owner, index); }

/** Returns when an earlier release has responded, or each node but SELF has responded or failed to. */
static void greet_all(struct roll_call *call, struct tls *tls, const struct uuid *self)
{
	static const struct peer_events events = {.hello = on_hello,
						  .replied = on_replied,
						  .greeted = on_greeted,
						  .name = on_name,
						  .rejected = on_rejected,
						  .failed = on_failed};
	peer_set_init(&call->peers, &(struct peer_config){.loop = &call->loop,
							  .tls = tls,
							  .budget = &call->budget,
							  .stats = &call->stats,
							  .events = &events,
							  .owner = call,
							  .seed = rng_entropy()});
	for (uint32_t i = 0; i < call->map->node_count; i++) {
		const struct map_node *node = &call->map->nodes[i];
		if (node->state == NODE_REMOVED || node->peer_address.size == 0 || uuid_equal(&node->uuid, self))
			continue;
		call->awaited[i] = true;
		call->awaited_count++;
		peer_point(&call->peers, (node_id)i, node->peer_address);
	}

	if (call->awaited_count > 0)
		loop_run(&call->loop);
	peer_set_release(&call->peers);
}

static enum kv_status call_roll(const struct config *config, const struct uuid *self, struct roll_call *call,
				struct error *err)
{
	const struct tls_files files = {
		.ca = config->tls_ca_file, .cert = config->tls_cert_file, .key = config->tls_key_file};
	struct tls *tls = NULL;
	struct peer_gate *gate = NULL;
	enum kv_status status =
		peer_gate_new(&(struct peer_gate_config){.secret_file = config->peer_secret_file}, &gate, err);
	if (status == KV_OK && config_has_certificate(config) && config->tls_mode != TLS_OFFERED)
		status = tls_new(&files, &tls, err);
	if (status == KV_OK)
		status = loop_init(&call->loop, err);

	if (status == KV_OK) {
		call->hello = (struct msg_hello){.kind = HELLO_PEER,
						 .proto_min = release.proto_min,
						 .proto_max = release.proto_max,
						 .features = release_features(),
						 .node = *self,
						 .index = NODE_NONE,
						 .name = slice_str(config->node_name)};
		peer_gate_sign(gate, &call->hello, call->signature);
		budget_init(&call->budget, config->limits_memory);
		greet_all(call, tls, self);
		status = call->refusal.status;
		if (status != KV_OK)
			*err = call->refusal;
	}

	loop_release(&call->loop);
	peer_gate_free(gate);
	tls_free(tls);
	return status;
}

enum kv_status adoption_check(const struct config *config, struct store *store, struct error *err)
{
	CLEANUP(arena_release) struct arena arena = {0};
	struct identity identity;
	struct map_desc map;
	uint64_t level;
	if (!map_store_is_raised(store, &level) || map_store_load(store, &arena, &map, NULL) != KV_OK ||
	    identity_read(store, &identity, NULL) != KV_OK)
		return KV_OK;

	CLEANUP(free_ptr) struct roll_call *call = xcalloc(1, sizeof *call);
	call->map = &map;
	call->stored_level = level;
	return call_roll(config, &identity.node, call, err);
}

enum kv_status adoption_check_closed(const struct config *config, bool *ret_checked, struct error *err)
{
	CLEANUP(master_keys_wipe) struct master_keys keys = {0};
	CLEANUP(buf_release) struct buf path = BUF_INIT;
	buf_printf(&path, "%s/store", config->node_data_dir);
	const struct rocks_config rocks = {
		.path = buf_cstr(&path), .read_only = true, .meta_only = true, .keys = &keys};
	struct store *store;
	*ret_checked = master_keys_add(&keys, config->storage_encryption_key_file, NULL) == KV_OK &&
		       store_rocks_open(&rocks, &store, NULL) == KV_OK;
	if (!*ret_checked)
		return KV_OK;

	enum kv_status status = adoption_check(config, store, err);
	store_close(store);
	return status;
}

enum kv_status adoption_finish(struct store *store, const struct map_desc *map, struct error *err)
{
	uint64_t level;
	if (!map_store_is_raised(store, &level))
		return KV_OK;

	KV_ASSERT(map->feature_level == LEVEL_ADOPTED);
	enum kv_status status = map_store_write(store, map, err);
	if (status == KV_OK)
		log_info("store.upgraded", L_U64("from_feature_level", level),
			 L_U64("feature_level", map->feature_level));
	return status;
}
