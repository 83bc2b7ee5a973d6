/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/sim/node/wire.h"

#include "proto/opcode.h"
#include "server/shard/dispatch.h"

/* --- copies --- */

bool wire_can_copy(const struct msg *m)
{
	switch (opcode_body(m->opcode, m->reply)) {
	case BODY_REQUEST:
	case BODY_RESULT:
	case BODY_REPLICA:
	case BODY_ANSWER:
	case BODY_HEARTBEAT:
	case BODY_HINT:
	case BODY_MAP:
	case BODY_VOTE:
	case BODY_JOIN:
	case BODY_MOVE:
	case BODY_TREE:
	case BODY_GC:
	case BODY_PROBE:
	case BODY_CHANGE:
		return true;
	default:
		return false;
	}
}

static void *copy_of(struct arena *arena, const void *data, size_t size)
{
	if (size == 0)
		return NULL;
	void *copy = arena_alloc(arena, size);
	KV_ASSERT(copy);
	return memcpy(copy, data, size);
}

/* As decoding does, an empty slice becomes absent. */
static void copy_slice(struct arena *arena, struct slice *s)
{
	*s = slice_of(copy_of(arena, s->data, s->size), s->size);
}

static void copy_request(struct arena *arena, struct msg_request *r)
{
	copy_slice(arena, &r->key);
	copy_slice(arena, &r->value);
	copy_slice(arena, &r->session);
	copy_slice(arena, &r->cursor);
	copy_slice(arena, &r->prefix);
	copy_slice(arena, &r->head);
	copy_slice(arena, &r->range.from);
	copy_slice(arena, &r->range.to);
	copy_slice(arena, &r->range.partitions);
	struct txn_step *steps = copy_of(arena, r->txn.steps, r->txn.count * sizeof *steps);
	for (uint32_t i = 0; i < r->txn.count; i++) {
		copy_slice(arena, &steps[i].key);
		copy_slice(arena, &steps[i].value);
	}
	r->txn.steps = steps;
}

static void copy_result(struct arena *arena, struct msg_result *r)
{
	copy_slice(arena, &r->message);
	copy_slice(arena, &r->value);
	copy_slice(arena, &r->session);
	copy_slice(arena, &r->cursor);
	if (r->receipt)
		r->receipt = copy_of(arena, r->receipt, sizeof *r->receipt);
	struct scan_item *items = copy_of(arena, r->items, r->item_count * sizeof(r->items[0]));
	for (uint32_t i = 0; i < r->item_count; i++) {
		copy_slice(arena, &items[i].key);
		copy_slice(arena, &items[i].value);
	}
	r->items = items;
	struct step_result *results = copy_of(arena, r->txn.results, r->txn.count * sizeof *results);
	for (uint32_t i = 0; i < r->txn.count; i++)
		copy_slice(arena, &results[i].value);
	r->txn.results = results;
}

/* As on the wire, a digest has no value. */
static void copy_record(struct arena *arena, struct record *r)
{
	if (!r->has_value)
		r->value = slice_of(NULL, 0);
	copy_slice(arena, &r->value);
	copy_slice(arena, &r->life.marks);
	r->lin = copy_of(arena, r->lin, r->lin_count * sizeof(r->lin[0]));
}

static void copy_node(struct arena *arena, struct map_node *node)
{
	copy_slice(arena, &node->name);
	copy_slice(arena, &node->peer_address);
	copy_slice(arena, &node->client_address);
	copy_slice(arena, &node->region);
	copy_slice(arena, &node->zone);
	copy_slice(arena, &node->zone_next);
}

static const struct map_desc *copy_map(struct arena *arena, const struct map_desc *map)
{
	if (!map)
		return NULL;
	struct map_desc *copy = copy_of(arena, map, sizeof(*map));
	struct map_node *nodes = copy_of(arena, map->nodes, map->node_count * sizeof(map->nodes[0]));
	for (uint32_t i = 0; i < map->node_count; i++)
		copy_node(arena, &nodes[i]);
	copy_slice(arena, &copy->name);
	copy_slice(arena, &copy->catalog_change);
	for (uint32_t i = 0; i < map->region_count; i++)
		copy_slice(arena, &copy->regions[i].name);
	copy->nodes = nodes;
	copy->rows = copy_of(arena, map->rows, map_cells(map) * sizeof(map->rows[0]));
	copy->config_epochs = copy_of(arena, map->config_epochs, map->partitions * sizeof(map->config_epochs[0]));
	copy->moves = copy_of(arena, map->moves, map->move_count * sizeof(map->moves[0]));
	return copy;
}

static void copy_change_of_cluster(struct arena *arena, struct msg *copy)
{
	switch (opcode_body(copy->opcode, copy->reply)) {
	case BODY_MAP:
		copy->map.map = copy_map(arena, copy->map.map);
		break;
	case BODY_VOTE:
		copy->vote.map = copy_map(arena, copy->vote.map);
		break;
	case BODY_JOIN:
		copy_slice(arena, &copy->join.token);
		copy_slice(arena, &copy->join.message);
		copy_node(arena, &copy->join.self);
		break;
	case BODY_MOVE:
		copy_slice(arena, &copy->move.cursor);
		copy_slice(arena, &copy->move.page);
		copy_slice(arena, &copy->move.message);
		break;
	case BODY_TREE:
		copy->tree.roots =
			copy_of(arena, copy->tree.roots, copy->tree.root_count * sizeof(copy->tree.roots[0]));
		copy_slice(arena, &copy->tree.cursor);
		copy_slice(arena, &copy->tree.page);
		break;
	case BODY_GC:
		copy_slice(arena, &copy->gc.page);
		break;
	case BODY_CHANGE:
		copy_slice(arena, &copy->change.address);
		copy_slice(arena, &copy->change.client_address);
		copy_slice(arena, &copy->change.zone);
		copy_slice(arena, &copy->change.region);
		break;
	default: /* no pointers */
		break;
	}
}

struct msg *wire_copy(const struct msg *m, struct arena *arena)
{
	KV_ASSERT(wire_can_copy(m));
	struct msg *copy = copy_of(arena, m, sizeof(*m));
	copy->value_in = NULL;
	switch (opcode_body(m->opcode, m->reply)) {
	case BODY_REQUEST:
		copy_request(arena, &copy->request);
		break;
	case BODY_RESULT:
		copy_result(arena, &copy->result);
		break;
	case BODY_REPLICA:
		copy_slice(arena, &copy->replica.key);
		copy_slice(arena, &copy->replica.offer.head);
		copy->replica.attempts = copy_of(arena, m->replica.attempts,
						 m->replica.attempt_count * sizeof(m->replica.attempts[0]));
		copy_record(arena, &copy->replica.record);
		break;
	case BODY_ANSWER:
		copy_record(arena, &copy->answer.record);
		copy->answer.carriers =
			copy_of(arena, m->answer.carriers, m->answer.carrier_count * sizeof(m->answer.carriers[0]));
		break;
	default:
		copy_change_of_cluster(arena, copy);
		break;
	}
	return copy;
}

/* --- numbers --- */

uint32_t wire_core(const struct msg *m, uint32_t partitions, uint32_t core_count)
{
	return dispatch_shard(m, partitions, core_count);
}

uint64_t wire_label(const struct msg *m)
{
	uint64_t label = m->opcode | (uint64_t)m->reply << 16;
	if (m->reply && opcode_is_replica(m->opcode))
		label |= (uint64_t)m->answer.answer << 32;
	else if (m->reply && opcode_body(m->opcode, true) == BODY_RESULT)
		label |= (uint64_t)m->result.status << 32;
	return label;
}
