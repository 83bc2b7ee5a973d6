/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/held/landing.h"

#include "base/mutant.h"
#include "proto/request_facts.h"
#include "proto/request_flags.h"
#include "replication/core/actions.h"
#include "replication/core/call.h"
#include "replication/held/held_store.h"
#include "replication/model/derived.h"
#include "replication/model/merge.h"
#include "replication/model/quorum.h"
#include "replication/peers/detector.h"
#include "replication/peers/distance.h"
#include "replication/peers/nearest.h"
#include "replication/replica/losers.h"
#include "replication/replica/slot.h"

enum {
	WINDOW_MAX = 512,       /* landings of the walk in flight */
	WINDOW_OPS_SHARE = 4,   /* and at most this part of the core's operations */
	WINDOW_BYTES = 4 << 20, /* no page is read while their records have more */
};

#define REST_US (100 * USEC_PER_MSEC) /* after a failure, and between two walks */

/** A core that waits. */
struct landing_asker {
	uint64_t id; /* of its HELD_WAIT; 0: there is none */
	uint32_t shard;
	node_id node;
};

struct landing {
	struct ilink link;
	struct held_use use;
	struct core_call call;
	struct version origin; /* of the write that was sent */
	bool has_second;       /* another write followed it then */
	struct landing_asker asker;
	size_t size; /* its share of landings.bytes, if it has no asker */
};

static bool reaches_quorum(const struct node_core *core, uint16_t partition)
{
	struct row row = cluster_map_row(core->map, partition);
	uint32_t reachable = 0;
	for (uint32_t i = 0; i < row.count; i++)
		reachable |= detector_is_reachable(core, row.nodes[i]) ? 1u << i : 0;
	return row_majority(&row, reachable);
}

/** The replicas may have made their part of a backup before the landing, and this node may make its own after it. */
static bool backup_needs_rows(const struct node_core *core)
{
	return core->now.mono_us < core->slots->held_until_us;
}

static void tell(struct node_core *core, struct landing_asker asker, enum kv_status status)
{
	struct msg *reply = core_msg(core, OP_HELD_WAIT, asker.id, /* reply= */ true);
	reply->shard = asker.shard;
	reply->result.status = status;
	core_send_shard(core, asker.node, asker.shard, reply);
}

/* ---- one key ---- */

static void landing_free(struct node_core *core, struct held_use *use)
{
	struct landing *l = container_of(use, struct landing, use);
	call_cancel(core, &l->call);
	held_store_close(core, use);
	ilist_remove(&l->link);
	free(l);
}

static void landing_end(struct node_core *core, struct landing *l, enum kv_status status)
{
	struct landings *all = core->landings;
	if (l->asker.id != 0) {
		tell(core, l->asker, status);
	} else {
		KV_ASSERT(all->count > 0 && all->bytes >= l->size);
		all->count--;
		all->bytes -= l->size;
		all->rest_us = status == KV_OK ? all->rest_us : core->now.mono_us + REST_US;
	}
	held_store_sync(core, &l->use, landing_free);
	landings_tick(core);
}

/** Removes the first write of K, to which the replicas have answered RESULT. */
static void settle(struct node_core *core, struct held_key *k, const struct msg_result *result)
{
	const struct held_write *w = &k->entry.writes[0];
	const struct disk_key key = {
		.partition = k->partition, .leaf = k->leaf, .bucket = k->bucket, .key = blob_slice(k->key)};
	bool lost = result->status != KV_OK;
	/* Below a purge, a derived write has lost its base, which needs no alert. */
	bool dropped = result->outcome == OUTCOME_EXPIRED && held_write_is_timed(w);
	core->stats.held_landed += !lost;
	if (dropped)
		core->stats.dropped_buckets[core->stats.held_dropped++ % DROPPED_BUCKETS_KEPT] = k->bucket;
	core->stats.held_conflicts += lost && !dropped;
	const struct record loser = merge_loser(w, detector_time(core));
	if (lost)
		losers_keep(core, &key, &loser, w->base, result->version,
			    dropped ? LEDGER_LATE : LEDGER_BASE_CHANGED);
	held_store_set_first(core, k, NULL);
}

static held_use_fn on_opened;

static void on_answer(struct node_core *core, struct core_call *call, const struct msg *reply)
{
	struct landing *l = container_of(call, struct landing, call);
	struct held_key *k = l->use.of;
	bool landed = reply && reply->result.status == KV_OK;
	bool expired = reply && reply->result.outcome == OUTCOME_EXPIRED;
	bool lost = expired || (reply && reply->result.status == KV_CONDITION_FAILED);
	k->landings--;
	if (!reply)
		detector_request_failed(core, call->from);
	bool is_first = version_equal(k->entry.writes[0].rec.org, l->origin);
	if ((landed || lost) && is_first && !backup_needs_rows(core))
		settle(core, k, &reply->result);
	if (!(landed || lost) || (l->has_second && backup_needs_rows(core)))
		landing_end(core, l, KV_NOT_READY);
	else if (l->has_second)
		on_opened(core, &l->use);
	else
		landing_end(core, l, KV_OK);
}

/** The replica to ask, or NODE_NONE. This node comes first: only its own seal is certain to be below what it holds. */
static node_id choose(const struct node_core *core, uint16_t partition)
{
	struct row row = cluster_map_row(core->map, partition);
	if (!reaches_quorum(core, partition))
		return NODE_NONE;
	if (core_holds_whole(core, partition))
		return core->self;
	int position = nearest_writer(core, &row, row.old);
	return position < 0 ? NODE_NONE : row.nodes[position];
}

static struct msg *message_of_merging(struct node_core *core, const struct held_key *k)
{
	CLEANUP(buf_release) struct buf head = BUF_INIT, body = BUF_INIT;
	struct held_write w = k->entry.writes[0];
	struct msg *m = core_msg(core, OP_LAND, 0, /* reply= */ false);
	KV_ASSERT(k->entry.frozen);
	held_write_correct(&w, &core->held_store->sums[k->partition].lead);
	held_write_append(&w, &head, &body);
	m->request = (struct msg_request){.bucket = k->bucket,
					  .key = blob_slice(k->key),
					  .level = LEVEL_EVENTUAL,
					  .forwarded = true,
					  .head = actions_copy_slice(core->out, buf_slice(&head)),
					  .value = actions_copy_slice(core->out, buf_slice(&body))};
	return m;
}

static struct msg *message_of_plain(struct node_core *core, const struct held_key *k)
{
	const struct record *rec = &k->entry.writes[0].rec;
	const struct derived_condition c =
		derived_condition_of(&k->entry.writes[0], &core->held_store->sums[k->partition].lead);
	struct msg *m = core_msg(core, rec->tombstone ? OP_DEL : OP_PUT, 0, /* reply= */ false);
	m->request = (struct msg_request){
		.bucket = k->bucket,
		.key = blob_slice(k->key),
		.value = rec->value,
		.value_hash = rec->value_hash,
		.type = rec->type,
		.level = LEVEL_EVENTUAL,
		.acks = ACKS_ANY,
		.rid = rec->rid,
		.t0 = rec->org.hlc,
		.has_expected = c.has_base,
		.expected = c.base,
		.ttl_ms = rec->expires_ms ? MIN(rec->expires_ms - hlc_ms(rec->org.hlc), (uint64_t)TTL_MS_MAX) : 0,
		.forwarded = true};
	request_set_was_held(&m->request, true);
	request_set_is_shared(&m->request, c.is_shared);
	core_lend_value(core, m, k->bytes);
	return m;
}

static void send_write(struct node_core *core, struct landing *l, node_id to)
{
	struct held_key *k = l->use.of;
	held_store_watch_clock(core);
	struct msg *m = k->entry.writes[0].merges ? message_of_merging(core, k) : message_of_plain(core, k);
	m->request.deadline_ms =
		(uint32_t)DEADLINE_DEFAULT_AT_MS(distance_span_us(core)) + request_extra_ms(&m->request);
	actions_hold(core->out, k->key);
	l->origin = k->entry.writes[0].rec.org;
	l->has_second = k->entry.count > 1;
	k->landings++;
	call_start(core, &l->call, to, core->config.shard, m,
		   m->request.deadline_ms * USEC_PER_MSEC + distance_span_us(core), on_answer);
}

/** Unlike reaches_quorum, this needs fresh responses: a node that starts takes the others to be up. */
static bool hears_quorum(const struct node_core *core, uint16_t partition)
{
	struct row row = cluster_map_row(core->map, partition);
	uint32_t heard = 0;
	for (uint32_t i = 0; i < row.count; i++)
		heard |= row.nodes[i] == core->self || !detector_is_unsure(core, row.nodes[i]) ? 1u << i : 0;
	return row_majority(&row, heard);
}

/** Gives the delete of a shared value the time of this moment. That is durable before it is sent, so it takes effect once. */
static void date_delete(struct node_core *core, struct landing *l, struct held_write w)
{
	struct version now;
	if (!hears_quorum(core, l->use.of->partition) || detector_clock_is_off(core) ||
	    !core_fresh_version(core, &now)) {
		landing_end(core, l, KV_NOT_READY);
		return;
	}
	if (!MUTANT(heldlogout))
		w.rec.ver = w.rec.org = version_of_request(MAX(now.hlc, w.rec.org.hlc), w.rec.rid);
	w.dated = true;
	held_store_set_first(core, l->use.of, &w);
	held_store_sync(core, &l->use, on_opened);
}

/** Even where another landing has frozen the write, that may not be durable yet. */
static void freeze(struct node_core *core, struct landing *l)
{
	struct held_key *k = l->use.of;
	struct held_entry e = k->entry;
	e.frozen = true;
	l->origin = e.writes[0].rec.org;
	if (!k->entry.frozen)
		held_store_set(core, k, &e);
	held_store_sync(core, &l->use, on_opened);
}

static void on_opened(struct node_core *core, struct held_use *use)
{
	struct landing *l = container_of(use, struct landing, use);
	struct held_key *k = use->of;
	if (k->bytes && core_is_dropped(core, k->bucket))
		held_store_set(core, k, &(struct held_entry){0});
	if (!k->bytes || (l->asker.id == 0 && k->landings > 0)) {
		landing_end(core, l, KV_OK);
		return;
	}
	node_id to = choose(core, k->partition);
	const struct held_write w = k->entry.writes[0];
	if (to == NODE_NONE)
		landing_end(core, l, KV_UNAVAILABLE);
	else if (held_write_is_undated(&w))
		date_delete(core, l, w);
	else if (w.merges && !(k->entry.frozen && version_equal(l->origin, w.rec.org)))
		freeze(core, l);
	else
		send_write(core, l, to);
}

static void landing_start(struct node_core *core, uint32_t bucket, struct slice key, struct landing_asker asker,
			  size_t size)
{
	struct landing *l = xmalloc(sizeof *l);
	*l = (struct landing){.asker = asker, .size = size};
	ilist_push_back(&core->landings->running, &l->link);
	held_store_open(core, &l->use, bucket, key, on_opened);
}

static enum kv_status status_of_all(const struct node_core *core)
{
	for (uint32_t p = core->config.shard; p < core->map->desc.partitions; p += core->config.shard_count) {
		if (core->held_store->sums[p].count > 0 && !reaches_quorum(core, (uint16_t)p))
			return KV_UNAVAILABLE;
	}
	return held_store_is_empty(core) ? KV_OK : KV_NOT_READY;
}

void landing_asked(struct node_core *core, node_id from, const struct msg *m)
{
	const struct landing_asker asker = {m->id, m->shard, from};
	if (m->id == 0)
		return;
	if (core->held_store->loading || !core->catalog || core->catalog->standby.active)
		tell(core, asker, KV_NOT_READY);
	else if (m->request.key.size == 0)
		tell(core, asker, status_of_all(core));
	else
		landing_start(core, m->request.bucket, m->request.key, asker, /* size= */ 0);
}

/* ---- the walk ---- */

static void next_partition(struct node_core *core)
{
	struct landings *all = core->landings;
	buf_clear(&all->cursor);
	all->partition += core->config.shard_count;
	if (all->partition < core->map->desc.partitions)
		return;
	all->partition = core->config.shard;
	all->rest_us = core->now.mono_us + REST_US;
}

static void on_rows(struct node_core *core, void *owner, const struct disk_row *rows, uint32_t count, bool done)
{
	struct landings *all = core->landings;
	for (uint32_t i = 0; i < count; i++) {
		const struct held_key *k = held_store_take_row(core, &rows[i]);
		if (!k) {
			core_stop(core, KV_CORRUPT, RECORD_CORRUPT_TEXT);
			return;
		}
		all->count++;
		all->bytes += rows[i].value.size;
		landing_start(core, k->bucket, blob_slice(k->key), (struct landing_asker){0}, rows[i].value.size);
	}
	buf_clear(&all->cursor);
	if (done || count == 0)
		next_partition(core);
	else
		buf_append_slice(&all->cursor, rows[count - 1].key.key);
	held_store_end_scan(core);
	landings_tick(core);
}

static void scan_page(struct node_core *core, uint32_t rows_max)
{
	struct landings *all = core->landings;
	CLEANUP(buf_release) struct buf end = BUF_INIT;
	if (all->cursor.size == 0)
		held_row_name(&all->cursor, &(struct held_row){.partition = (uint16_t)all->partition});
	held_row_name(&end, &(struct held_row){.partition = (uint16_t)(all->partition + 1)});
	const struct disk_scan scan = {
		.table = DISK_META,
		.has_after = true,
		.after = {.table = DISK_META, .key = actions_copy_slice(core->out, buf_slice(&all->cursor))},
		.name_end = actions_copy_slice(core->out, buf_slice(&end)),
		.rows_max = rows_max,
		.bytes_max = SCAN_SIZE_MAX};
	held_store_begin_scan(core);
	core_scan(core, &scan, on_rows, NULL);
}

void landings_tick(struct node_core *core)
{
	struct landings *all = core->landings;
	const struct held_store *store = core->held_store;
	uint32_t window = MIN(core->config.ops_max / WINDOW_OPS_SHARE + 1, (uint32_t)WINDOW_MAX);
	if (store->count == 0 || store->loading || !core->catalog || core->catalog->standby.active ||
	    backup_needs_rows(core))
		return;

	held_expiry_tick(core); /* for the rows that cannot land */
	while (!store->scanning && all->count <= window / 2 && all->bytes < WINDOW_BYTES &&
	       core->now.mono_us >= all->rest_us) {
		if (store->sums[all->partition].count > 0 && reaches_quorum(core, (uint16_t)all->partition))
			scan_page(core, window - all->count);
		else
			next_partition(core);
	}
}

/* ---- life ---- */

void landings_init(struct node_core *core)
{
	*core->landings = (struct landings){.partition = core->config.shard, .cursor = BUF_INIT};
	ilist_init(&core->landings->running);
}

void landings_release(struct node_core *core)
{
	for (struct ilink *link; (link = ilist_first(&core->landings->running));)
		landing_free(core, &container_of(link, struct landing, link)->use);
	buf_release(&core->landings->cursor);
}
