/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/range/index_cleanup.h"

#include "proto/keyhash.h"
#include "replication/core/actions.h"
#include "replication/index/index_limits.h"
#include "replication/op/op.h"

struct index_cleanup_key {
	struct ilink link;
	struct hmap_node node;
	uint32_t bucket, size;
	uint8_t bytes[];
};

void index_cleanup_init(struct node_core *core) { ilist_init(&core->tidy->queue); }

/** The key that has waited longest, for the caller to free. NULL if there is none. */
static struct index_cleanup_key *take_key(struct index_cleanup *t)
{
	struct ilink *link = ilist_pop_front(&t->queue);
	if (!link)
		return NULL;
	struct index_cleanup_key *k = container_of(link, struct index_cleanup_key, link);
	KV_ASSERT(t->size >= sizeof *k + k->size);
	t->size -= sizeof *k + k->size;
	hmap_remove(&t->queued, &k->node);
	return k;
}

void index_cleanup_release(struct node_core *core)
{
	for (struct index_cleanup_key *k; (k = take_key(core->tidy));)
		free(k);
	hmap_release(&core->tidy->queued);
	timer_cancel(core, &core->tidy->timer);
}

static timer_fn start_reads;

/** A value that had expired needs nothing here: the ballot that wrote its tombstone has sent UNLIST. */
static void on_read(struct node_core *core, const struct op *op, bool complete)
{
	const struct record *best = &op->best.rec;
	if (complete && (best->tombstone || version_is_none(best->ver)))
		op_unlist(core, op, best->org);
	KV_ASSERT(core->tidy->reads > 0);
	core->tidy->reads--;
	timer_set(core, &core->tidy->timer, core->now.mono_us, start_reads);
}

static void start_reads(struct node_core *core, struct core_timer *timer)
{
	struct index_cleanup *t = container_of(timer, struct index_cleanup, timer);
	while (t->reads < INDEX_CLEANUP_READS_MAX && t->queued.count > 0) {
		if (core_yields(core) || !core_is_ready(core)) {
			timer_set(core, timer, core->now.mono_us + INDEX_YIELD_US, start_reads);
			return;
		}
		struct index_cleanup_key *k = take_key(t);
		struct slice key = slice_of(k->bytes, k->size);
		struct place place = core_locate(core, key);
		t->reads++; /* first, because the read may end at once */
		if (row_position(&place.row, core->self) < 0 || !op_probe_strongly(core, k->bucket, key, on_read))
			t->reads--;
		free(k);
	}
}

void index_cleanup_asked(struct node_core *core, node_id from, const struct msg *m)
{
	const struct msg_replica *r = &m->replica;
	struct index_cleanup *t = core->tidy;
	if (m->reply || from != core->self || t->size >= INDEX_CLEANUP_QUEUE_SIZE_MAX)
		return;
	uint64_t hash = session_key_hash(r->bucket, r->key);
	if (core_locate(core, r->key).partition != r->partition || hmap_first_same(&t->queued, hash))
		return;
	struct index_cleanup_key *k = xmalloc(sizeof *k + r->key.size);
	*k = (struct index_cleanup_key){.bucket = r->bucket, .size = (uint32_t)r->key.size};
	memcpy(k->bytes, r->key.data, r->key.size);
	ilist_push_back(&t->queue, &k->link);
	hmap_add(&t->queued, &k->node, hash);
	t->size += sizeof *k + k->size;
	timer_set(core, &t->timer, core->now.mono_us, start_reads);
}

void index_cleanup_report(struct node_core *core, const struct disk_key *key)
{
	COVER(index_row_tidied);
	struct msg *m = core_msg(core, OP_TIDY, core_next_id(core), /* reply= */ false);
	m->replica = (struct msg_replica){
		.partition = key->partition, .bucket = key->bucket, .key = actions_copy_slice(core->out, key->key)};
	core_send_shard(core, core->self, key->partition % core->config.shard_count, m);
}
