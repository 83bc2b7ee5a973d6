/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/replica/losers.h"

#include "base/mutant.h"
#include "collection/page.h"
#include "proto/request_facts.h"
#include "replication/core/actions.h"
#include "replication/model/intent.h"
#include "replication/peers/detector.h"
#include "replication/peers/distance.h"
#include "replication/peers/nearest.h"
#include "replication/peers/reply_clock.h"
#include "replication/peers/transfer.h"
#include "replication/replica/ledger.h"
#include "replication/replica/ledger_row.h"

#define LOSERS_REST_US 500u /* between two walks of a partition, for each of its losers */

struct loser_reply {
	struct ilink link;
	uint64_t token;
	node_id to;  /* NODE_NONE: a client */
	uint64_t id; /* of the request, or the client */
	uint32_t shard;
};

void losers_recount(struct node_core *core, uint16_t partition)
{
	struct losers *all = core->losers;
	all->partitions = core->map->desc.partitions;
	if (!all->sums)
		all->sums = xcalloc(all->partitions, sizeof *all->sums);
	all->stale_count += !all->sums[partition].is_stale;
	all->sums[partition].is_stale = true;
	all->sums[partition].token = core->write_issued;
}

/* ---- Adding and removing ---- */

/** VALUE lives as long as the actions. An empty one removes the row. A loser that is written again counts twice until the next walk. */
static void write_row(struct node_core *core, const struct disk_key *row, struct slice value)
{
	ledger_forget(core, row);
	core_write(core, &(struct disk_put){.key = *row, .remove = value.size == 0, .value = value}, 1);
	losers_recount(core, row->partition);
	core->losers->sums[row->partition].count += value.size > 0;
	core->losers->count += value.size > 0;
}

void losers_keep(struct node_core *core, const struct disk_key *key, const struct record *rec, struct version read,
		 struct version winner, enum ledger_cause cause)
{
	KV_ASSERT(rec->has_value || rec->tombstone);
	if (record_expired(rec, detector_time(core)) || MUTANT(mergeloser))
		return;
	/* The pages of a large collection end with its key. */
	bool has_value = rec->has_value && !coll_is_root(rec->type, rec->value);
	const struct ledger_row row = {.cause = cause,
				       .kept = true,
				       .read = read,
				       .winner = winner,
				       .ends_ms = rec->expires_ms != 0 ? rec->expires_ms : UINT64_MAX,
				       .tombstone = rec->tombstone,
				       .has_value = has_value,
				       .type = rec->type,
				       .value_hash = rec->value_hash,
				       .value_size = rec->value.size,
				       .value = has_value ? rec->value : slice_of(NULL, 0)};
	const struct disk_key name = ledger_row_key(core, key, rec->org);
	uint8_t *value = actions_alloc(core->out, ledger_row_size(&row));
	ledger_row_encode(&row, value);
	write_row(core, &name, slice_of(value, ledger_row_size(&row)));
}

static void write_and_reply(struct node_core *core, const struct msg_request *r, struct version loser,
			    struct slice value, struct loser_reply reply)
{
	const struct place place = core_locate(core, r->key);
	const struct disk_key key = {
		.partition = place.partition, .leaf = place.leaf, .bucket = r->bucket, .key = r->key};
	const struct disk_key row = ledger_row_key(core, &key, loser);
	struct loser_reply *waiting = xmalloc(sizeof *waiting);
	write_row(core, &row, value);
	*waiting = reply;
	waiting->token = core->write_issued;
	ilist_push_back(&core->losers->replies, &waiting->link);
}

void losers_handed(struct node_core *core, node_id from, const struct msg *m)
{
	const struct msg_request *r = &m->request;
	CLEANUP(buf_release) struct buf value = BUF_INIT;
	struct reader in = reader_of(r->head);
	struct ledger_row row;
	const struct version loser = version_take(&in);
	buf_append_slice(&value, in.rest);
	buf_append_slice(&value, r->value);
	/* The sender tries again. */
	if (in.failed || ledger_row_decode(buf_slice(&value), &row) != KV_OK || !row.kept ||
	    core_locate(core, r->key).partition != r->partition || !core_holds_whole(core, r->partition))
		return;
	write_and_reply(core, r, loser, actions_copy_slice(core->out, buf_slice(&value)),
			(struct loser_reply){.to = from, .id = m->id, .shard = m->shard});
}

void losers_dismiss(struct node_core *core, uint64_t client, const struct msg *m)
{
	write_and_reply(core, &m->request, m->request.expected, slice_of(NULL, 0),
			(struct loser_reply){.to = NODE_NONE, .id = client});
}

void losers_written(struct node_core *core)
{
	for (struct ilink *link; (link = ilist_first(&core->losers->replies));) {
		struct loser_reply *r = container_of(link, struct loser_reply, link);
		if (r->token > core->write_done)
			return;
		if (r->to == NODE_NONE) {
			core_reply(core, r->id, core_msg(core, OP_DISMISS, 0, /* reply= */ true));
		} else {
			struct msg *m = core_msg(core, OP_LOSER, r->id, /* reply= */ true);
			m->shard = r->shard;
			core_send_shard(core, r->to, r->shard, m);
		}
		ilist_remove(link);
		free(r);
	}
}

/* ---- The walk ---- */

/** The replica that is to have the losers of PARTITION. NODE_NONE if they stay here for the present. */
static node_id heir_of(const struct node_core *core, uint16_t partition)
{
	const struct row row = cluster_map_row(core->map, partition);
	int position = row_position(&row, core->self) < 0 ? nearest_writer(core, &row, row.old) : -1;
	return position < 0 ? NODE_NONE : row.nodes[position];
}

static disk_scan_fn on_rows;

static struct disk_key last_row(struct node_core *core)
{
	struct disk_key row = core->losers->at;
	row.key = actions_copy_slice(core->out, buf_slice(&core->losers->name));
	return row;
}

static void read_on(struct node_core *core)
{
	const struct disk_key after = last_row(core);
	const struct disk_scan scan = {.table = DISK_LEDGER,
				       .chore = CHORE_SWEEP,
				       .partition = after.partition,
				       .has_after = after.key.size > 0,
				       .after = after,
				       .rows_max =
					       heir_of(core, after.partition) == NODE_NONE ? LEDGER_LOAD_ITEMS : 1,
				       .bytes_max = SCAN_SIZE_MAX};
	core_scan(core, &scan, on_rows, NULL);
}

static void remove_last_row(struct node_core *core)
{
	const struct disk_key row = last_row(core);
	core->losers->sums[row.partition].token =
		core_write(core, &(struct disk_put){.key = row, .remove = true}, 1);
}

static void on_handed(struct node_core *core, struct core_call *call, const struct msg *reply)
{
	if (reply && reply->result.status == KV_OK) {
		remove_last_row(core);
		read_on(core);
	} else {
		core->losers->walks = false;
		losers_recount(core, core->losers->at.partition);
	}
}

static void hand_over(struct node_core *core, node_id heir, const struct disk_row *in, const struct ledger_row *row)
{
	CLEANUP(buf_release) struct buf head = BUF_INIT;
	struct msg *m = core_msg(core, OP_LOSER, 0, /* reply= */ false);
	struct version loser;
	m->request = (struct msg_request){.partition = in->key.partition, .bucket = in->key.bucket};
	bool is_whole = ledger_key_decode(last_row(core).key, &m->request.key, &loser);
	KV_ASSERT(is_whole);
	version_append(&head, loser);
	buf_append(&head, in->value.data, in->value.size - row->value.size);
	m->request.head = actions_copy_slice(core->out, buf_slice(&head));
	m->request.value = actions_copy_slice(core->out, row->value);
	usec_t ms = DEADLINE_DEFAULT_AT_MS(distance_span_us(core)) + request_extra_ms(&m->request);
	call_start(core, &core->losers->hand_over, heir, core->config.shard, m, ms * USEC_PER_MSEC, on_handed);
	call_wait_while(&core->losers->hand_over, transfer_delays_call);
}

static void end_walk(struct node_core *core)
{
	struct losers *all = core->losers;
	struct loser_sum *sum = &all->sums[all->at.partition];
	all->count += all->found.count - sum->count;
	tally_add_all(&core->unlanded, buf_slice(&sum->bytes.entries), -1);
	tally_add_all(&core->unlanded, buf_slice(&all->found.bytes.entries), 1);
	tally_release(&sum->bytes);
	all->found.is_stale = sum->is_stale;
	all->found.token = sum->token;
	all->found.rest_us = core->now.mono_us + 1 + all->found.count * LOSERS_REST_US;
	*sum = all->found;
	all->found = (struct loser_sum){0};
	all->walks = false;
	losers_tick(core);
}

static void on_rows(struct node_core *core, void *owner, const struct disk_row *rows, uint32_t count, bool done)
{
	struct losers *all = core->losers;
	node_id heir = heir_of(core, all->at.partition);
	for (uint32_t i = 0; i < count; i++) {
		const struct disk_key *key = &rows[i].key;
		struct ledger_row row;
		if (key->key.size <= LEDGER_KEY_SUFFIX_SIZE || ledger_row_decode(rows[i].value, &row) != KV_OK) {
			core_stop(core, KV_CORRUPT, RECORD_CORRUPT_TEXT);
			return;
		}
		all->at = *key;
		buf_clear(&all->name);
		buf_append_slice(&all->name, key->key);
		if (!row.kept)
			continue;
		if (row.ends_ms <= hlc_ms(detector_time(core)) || core_is_dropped(core, key->bucket)) {
			remove_last_row(core);
		} else if (heir != NODE_NONE) {
			hand_over(core, heir, &rows[i], &row);
			return;
		} else {
			all->found.count++;
			all->found.ends_ms = MIN(all->found.ends_ms, row.ends_ms);
			tally_add(&all->found.bytes, key->bucket,
				  (int64_t)(key->key.size - LEDGER_KEY_SUFFIX_SIZE + row.value.size));
		}
	}
	if (done || count == 0)
		end_walk(core);
	else
		read_on(core);
}

void losers_tick(struct node_core *core)
{
	struct losers *all = core->losers;
	if (all->walks || (all->count == 0 && all->stale_count == 0))
		return;
	uint64_t now_ms = hlc_ms(detector_time(core));
	for (uint32_t i = 1; i <= all->partitions; i++) {
		uint16_t p = (uint16_t)((all->at.partition + i) % all->partitions);
		struct loser_sum *sum = &all->sums[p];
		bool is_due = sum->is_stale ||
			      (sum->count > 0 && (sum->ends_ms <= now_ms || heir_of(core, p) != NODE_NONE));
		if (!is_due || sum->token > core->write_done || core->now.mono_us < sum->rest_us)
			continue;
		all->stale_count -= sum->is_stale;
		sum->is_stale = false;
		all->walks = true;
		all->at = (struct disk_key){.table = DISK_LEDGER, .partition = p};
		buf_clear(&all->name);
		tally_release(&all->found.bytes);
		all->found = (struct loser_sum){.ends_ms = UINT64_MAX};
		read_on(core);
		return;
	}
}

/* ---- Life ---- */

void losers_end_dropped(struct node_core *core)
{
	for (uint32_t p = 0; p < core->losers->partitions; p++) {
		if (core->losers->sums[p].count > 0)
			losers_recount(core, (uint16_t)p);
	}
}

bool losers_may_exist(const struct node_core *core)
{
	const struct losers *all = core->losers;
	return all->count > 0 || all->stale_count > 0 || all->walks ||
	       core->ledger->load_partition < core->map->desc.partitions;
}

void losers_init(struct node_core *core) { ilist_init(&core->losers->replies); }

void losers_release(struct node_core *core)
{
	struct losers *all = core->losers;
	call_cancel(core, &all->hand_over);
	for (struct ilink *link; (link = ilist_pop_front(&all->replies));)
		free(container_of(link, struct loser_reply, link));
	for (uint32_t p = 0; p < all->partitions; p++)
		tally_release(&all->sums[p].bytes);
	tally_release(&all->found.bytes);
	buf_release(&all->name);
	free(all->sums);
}
