/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/sim/checkers/check_offers.h"

#include "replication/replica/offer.h"
#include "storage/keyspace.h"
#include "tests/sim/sim.h"

enum { FORGET_PPM = 700000 };

static void forget_record(struct sim_node *n, struct node_core *core, uint32_t bucket, struct slice key)
{
	struct slot *slot = slots_find(core->slots, bucket, key);
	if (slot && slot_is_idle(slot) && rng_chance(&n->sim->disk_rng, FORGET_PPM))
		slot_forget_record(slot);
}

static void compare(struct sim_node *n, struct node_core *core, const struct msg_replica *r)
{
	const struct place place = core_locate(core, r->key);
	if (!offer_matches(core, place.partition, place.leaf, &r->offer))
		return;

	CLEANUP(buf_release) struct buf name = BUF_INIT, row = BUF_INIT;
	const struct slot *slot = slots_find(core->slots, r->bucket, r->key);
	if (slot && slot->write_token > core->write_done) {
		buf_append_slice(&row, blob_slice(slot->bytes));
	} else {
		keyspace_data_key(&name, &(struct keyspace_key){.partition = place.partition,
								.leaf = place.leaf,
								.bucket = r->bucket,
								.key = r->key});
		enum kv_status status =
			store_get(n->store, STORE_DATA, buf_slice(&name), /* cache_only= */ false, &row);
		if (status != KV_OK && status != KV_NOT_FOUND) {
			n->dying =
				true; /* this read has met a planned fault, after which the store takes nothing */
			return;
		}
	}

	const struct slice head = r->offer.head;
	if (row.size != head.size + r->offer.value_size || !slice_equal(slice_of(row.data, head.size), head))
		verdict_fail(&n->sim->verdict, "offer", UINT32_MAX,
			     "node %u has the digest of an offer and another record, in partition %u", n->index,
			     place.partition);
}

void check_offers(struct sim_node *n, uint32_t index, const struct node_event *event)
{
	struct node_core *core = n->cores[index].core;
	if (!n->sim->options.offers || !core->map)
		return;

	if (core->stats.offers_wrong > 0)
		verdict_fail(&n->sim->verdict, "offer", UINT32_MAX, "node %u has found a wrong offer", n->index);

	if (event->kind != EV_REQUEST && event->kind != EV_MESSAGE)
		return;

	const struct msg *m = event->kind == EV_REQUEST ? event->request.msg : event->message.msg;
	if (m->reply)
		return;

	if (opcode_is_replica(m->opcode)) {
		compare(n, core, &m->replica);
		forget_record(n, core, m->replica.bucket, m->replica.key);
	} else if (opcode_is_client(m->opcode) && opcode_has(m->opcode, IS_OPERATION)) {
		forget_record(n, core, m->request.bucket, m->request.key);
	}
}
