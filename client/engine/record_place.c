/* SPDX-License-Identifier: Apache-2.0 */
#include "client/engine/record_place.h"

#include "base/mutant.h"
#include "client/engine/engine.h"
#include "client/model/write_id.h"
#include "proto/keyhash.h"
#include "schema/hidden_key.h"

enum {
	DRAWS_MAX = 32 * PARTITIONS_MAX, /* all of them miss a partition once in 10^13 times */
	QUORUM_DRAWS_MAX = 64,           /* for a record that has a quorum; perhaps none has */
};

/* ---- What the client knows of a partition ---- */

/** From worst to best. */
enum quorum_state {
	QUORUM_LOST,    /* the links to half of the replicas are failing */
	QUORUM_ASSUMED, /* the client has not tried enough of them */
	QUORUM_CONNECTED,
};

static enum quorum_state quorum_state_of(const struct route *route, uint16_t partition, usec_t now_us)
{
	uint32_t size = map_row_size(route->map, partition), working = 0, connected = 0;
	for (uint32_t i = 0; i < size; i++) {
		node_id node = map_row(route->map, partition)[i];
		const struct link *link = node < NODES_MAX ? route->links[node] : NULL;
		if (!link || link_health(link, now_us) == LINK_FAILING)
			continue;

		working++;
		if (link_is_open(link))
			connected++;
	}

	if (2 * connected > size)
		return QUORUM_CONNECTED;
	return 2 * working > size ? QUORUM_ASSUMED : QUORUM_LOST;
}

static bool is_moving(const struct map_desc *map, uint16_t partition)
{
	for (uint32_t i = 0; i < map->move_count; i++) {
		if (map->moves[i].partition == partition)
			return true;
	}
	return false;
}

static bool has_replica(const struct map_desc *map, uint16_t partition, node_id node)
{
	for (uint32_t i = 0; i < map_row_size(map, partition); i++) {
		if (map_row(map, partition)[i] == node)
			return true;
	}
	return false;
}

/** True if the same failures take the quorums of both partitions. */
static bool have_same_replicas(const struct map_desc *map, uint16_t one, uint16_t other)
{
	if (one == other)
		return true;

	uint32_t size = map_row_size(map, one);
	if (size != map_row_size(map, other))
		return false;

	for (uint32_t i = 0; i < size; i++) {
		if (!has_replica(map, other, map_row(map, one)[i]))
			return false;
	}

	/* A move needs a quorum of its new replicas too. */
	return !is_moving(map, one) && !is_moving(map, other);
}

/* ---- Drawing ---- */

static uint16_t record_partition(struct request_id rid, uint32_t partitions)
{
	uint8_t bytes[TXN_RECORD_KEY_SIZE];
	return hash_partition(key_hash(txn_record_key_of(rid.client, rid.seq, bytes)), partitions);
}

/** Replaces the secret of R's lane by another, which is never 0. False if the lane has none. */
static bool draw_again(struct request *r)
{
	if (r->lane.secret)
		r->lane.plain.client = hash_u64(r->lane.plain.client);
	return r->lane.secret;
}

/**
 * The hash of the key whose replicas get the record. The transaction needs all of its keys. But if it fails for one of them, only a
 * record with a quorum lets others end its locks on the rest, and tells its outcome.
 */
static uint64_t choose_key(const struct request *r)
{
	const struct route *route = &r->engine->route;
	const struct msg_txn *txn = &r->msg.request.txn;
	usec_t now_us = clock_mono_us();
	for (uint32_t i = 0; route->map && i < txn->count; i++) {
		uint64_t hash = key_hash(txn->steps[i].key);
		if (quorum_state_of(route, hash_partition(hash, route->map->partitions), now_us) != QUORUM_LOST)
			return hash;
	}
	return r->key_hash;
}

void record_place_transaction(struct request *r, uint64_t owner)
{
	KV_ASSERT(r->msg.opcode == OP_TXN);
	KV_ASSERT(lane_is_held(&r->lane));
	KV_ASSERT(!r->maybe_applied);

	/* A partition is the top bits of a hash, so those of the largest cluster decide it in any other. */
	const struct map_desc *map = r->engine->route.map;
	uint32_t partitions = map ? map->partitions : PARTITIONS_MAX;
	uint16_t wanted = hash_partition(choose_key(r), partitions);

	for (uint32_t draws = 1;; draws++) {
		lane_name(&r->lane, owner, &r->msg.request);
		write_id_add_place(&r->msg, owner);

		uint16_t drawn = record_partition(r->msg.request.rid, partitions);
		bool fits = map ? have_same_replicas(map, wanted, drawn) : drawn == wanted;
		if (fits || MUTANT(txnanywhere) || draws == DRAWS_MAX || !draw_again(r))
			return;
	}
}

/** Returns the partition of the record. */
static uint16_t name_saved(struct request *r)
{
	r->msg.request.rid = request_id_make(r->lane.plain, r->engine->owner, REQUEST_SAVED);
	return record_partition(r->msg.request.rid, r->engine->route.map->partitions);
}

static void name_saved_beside_key(struct request *r)
{
	uint16_t wanted = hash_partition(r->key_hash, r->engine->route.map->partitions);
	for (uint32_t draws = 1; name_saved(r) != wanted; draws++) {
		if (draws == DRAWS_MAX || !draw_again(r))
			return;
	}
}

/** False if no draw was as good as LEAST. R has an ID all the same. */
static bool name_saved_with_quorum(struct request *r, enum quorum_state least)
{
	usec_t now_us = clock_mono_us();
	for (uint32_t draws = 1; quorum_state_of(&r->engine->route, name_saved(r), now_us) < least; draws++) {
		if (draws == QUORUM_DRAWS_MAX || !draw_again(r))
			return false;
	}
	return true;
}

void record_place_saved(struct request *r)
{
	KV_ASSERT(r->target == TARGET_CLOCK);
	KV_ASSERT(r->engine->route.map);

	if (r->key_hash != 0)
		name_saved_beside_key(r);
	else if (!name_saved_with_quorum(r, QUORUM_CONNECTED))
		name_saved_with_quorum(r, QUORUM_ASSUMED);
}
