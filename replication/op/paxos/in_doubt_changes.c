/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/op/paxos/in_doubt_changes.h"

#include "replication/op/op.h"
#include "replication/op/paxos/turn.h"
#include "replication/replica/replica.h"

#define DOUBT_AGE_US    (600 * USEC_PER_SEC)
#define DOUBTS_SIZE_MAX (2u << 20) /* of one core */

/* ---- The table ---- */

static size_t size_of(const struct doubt *d) { return sizeof *d + d->notes.size; }

void doubts_init(struct doubts *all)
{
	*all = (struct doubts){0};
	ilist_init(&all->by_age);
}

void doubts_sweep(struct doubts *all, usec_t now_us)
{
	for (struct ilink *link; (link = ilist_first(&all->by_age));) {
		struct doubt *d = container_of(link, struct doubt, link);
		if (now_us < d->ends_us && all->bytes <= DOUBTS_SIZE_MAX)
			return;

		KV_ASSERT(all->bytes >= size_of(d));
		all->bytes -= size_of(d);
		ilist_remove(&d->link);
		hmap_remove(&all->by_origin, &d->node);
		buf_release(&d->notes);
		free(d);
	}
}

void doubts_release(struct doubts *all)
{
	doubts_sweep(all, USEC_NEVER);
	KV_ASSERT(all->bytes == 0);
	hmap_release(&all->by_origin);
}

/* A core gives no two ballots the same version, so the origin also names the key. */
const struct doubt *doubt_find(const struct node_core *core, struct version origin)
{
	struct hmap_node *node = hmap_first_same(&core->turns->doubts.by_origin, hash_u64(origin.hlc));
	for (; node; node = hmap_next_same(node)) {
		const struct doubt *d = container_of(node, struct doubt, node);
		if (version_equal(d->origin, origin))
			return d;
	}
	return NULL;
}

/* ---- One ballot ---- */

static bool has_fields(const struct record *rec) { return rec->type == VALUE_HASH || rec->type == VALUE_SET; }

/** Gives DRAFT the value of BASE. False if that is not at hand. */
static bool keep_base(struct node_core *core, const struct op *op, const struct record *base,
		      struct doubt_draft *draft)
{
	if (base->has_value) {
		struct blob *promised = op->paxos.turn->base.value;
		struct blob *in = blob_has(promised, base->value) ? promised : op->best.value;
		if (!blob_has(in, base->value))
			return false;

		draft->before_in = blob_ref(in);
		draft->before = held_value_of(base);
		return true;
	}

	/* The commit of a pipeline asks for no value, but this node's replica has just read it. */
	struct record own;
	if (!replica_recall(core, op->bucket, blob_slice(op->key), /* want_value= */ true, &own))
		return false;
	if (!version_equal(own.ver, base->ver))
		return false;

	draft->before_in = blob_new(own.value);
	if (!draft->before_in)
		return false;
	draft->before = (struct held_value){true, own.type, blob_slice(draft->before_in), own.expires_ms};
	return true;
}

void doubt_draft(struct node_core *core, struct op *op, const struct record *base, const struct record *next,
		 struct blob *next_in)
{
	KV_ASSERT(op->paxos.turn && op->paxos.turn->running == op);
	struct doubt_draft *draft = &op->paxos.turn->draft;
	doubt_draft_release(draft);

	/* A put or delete means the same on any value. */
	if (write_is_blind(&op->write))
		return;

	bool existed = !record_hidden(base, op->asked_hlc);
	if (existed && base->expires_ms == 0 && next->expires_ms != 0) {
		draft->origin = next->org;
		draft->adds_ttl = true;
	}

	/* Only the fields of one small hash or set merge. */
	if (!has_fields(existed ? base : next) || !held_value_merges(next->type, next->value))
		return;
	if (existed && next->has_value && next->type != base->type)
		return;

	if (!existed || keep_base(core, op, base, draft)) {
		draft->origin = next->org;
		draft->after = held_value_of(next);
		draft->after_in = blob_ref(next_in);
	}
}

void doubt_draft_release(struct doubt_draft *draft)
{
	if (version_is_none(draft->origin))
		return;
	blob_unref(draft->before_in);
	blob_unref(draft->after_in);
	*draft = (struct doubt_draft){0};
}

void doubt_keep(struct node_core *core, const struct op *op)
{
	struct doubts *all = &core->turns->doubts;
	const struct turn *turn = op->paxos.turn;
	if (!turn || turn->running != op || version_is_none(turn->draft.origin))
		return;

	const struct doubt_draft *draft = &turn->draft;
	struct doubt *d = xmalloc(sizeof *d);
	*d = (struct doubt){
		.adds_ttl = draft->adds_ttl, .origin = draft->origin, .ends_us = core->now.mono_us + DOUBT_AGE_US};
	d->change = held_change_of(HELD_FIELDS, /* call= */ NULL, &draft->before, &draft->after, &d->notes);

	hmap_add(&all->by_origin, &d->node, hash_u64(d->origin.hlc));
	ilist_push_back(&all->by_age, &d->link);
	all->bytes += size_of(d);
}
