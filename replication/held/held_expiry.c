/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/held/held_expiry.h"

#include "replication/bucket/bucket_limits.h"
#include "replication/bucket/quota.h"
#include "replication/core/actions.h"
#include "replication/held/held_store.h"
#include "replication/peers/detector.h"
#include "replication/peers/isolation.h"

void held_expiry_release(struct node_core *core)
{
	struct held_expiry *all = &core->held_store->expiry;
	for (uint32_t p = 0; all->of && p < core->held_store->partitions; p++)
		tally_release(&all->of[p].bytes);
	free(all->of);
	tally_release(&all->found.bytes);
}

/* ---- the sums ---- */

/** UINT64_MAX if the row E leaves no value with a TTL. */
static uint64_t end_of(const struct held_entry *e)
{
	const struct record *rec = &held_entry_last(e)->rec;
	return rec->has_value && rec->expires_ms != 0 ? rec->expires_ms : UINT64_MAX;
}

/** The stored copy that the row covers is left to its own TTL. */
static int64_t credit_in(const struct held_expired *x, size_t key_size, const struct held_entry *e)
{
	if (end_of(e) > x->until_ms)
		return 0;

	return MAX((int64_t)key_size + held_entry_last(e)->rec.value_size - e->covered, (int64_t)0);
}

/** Takes over the tally of WITH. */
static void replace(struct node_core *core, struct held_expired *x, struct held_expired with)
{
	tally_add_all(&core->unlanded, buf_slice(&x->bytes.entries), 1);
	tally_release(&x->bytes);
	*x = with;
	tally_add_all(&core->unlanded, buf_slice(&x->bytes.entries), -1);
}

int64_t held_expiry_credit(const struct node_core *core, const struct held_key *k)
{
	const struct held_expiry *all = &core->held_store->expiry;
	if (!all->of || !quota_is_set(core, k->bucket))
		return 0;

	return credit_in(&all->of[k->partition], k->key->size, &k->entry);
}

void held_expiry_account(struct node_core *core, const struct held_key *k, int64_t sign)
{
	struct held_expiry *all = &core->held_store->expiry;
	if (!all->of)
		return;

	/* Whatever is left is an error. */
	struct held_expired *x = &all->of[k->partition];
	if (core->held_store->sums[k->partition].count == 0) {
		replace(core, x, (struct held_expired){0});
		return;
	}

	int64_t credit = sign * held_expiry_credit(core, k);
	tally_add(&x->bytes, k->bucket, credit);
	tally_add(&core->unlanded, k->bucket, -credit);
	if (sign > 0)
		x->next_ms = MIN(x->next_ms, end_of(&k->entry));
}

/* ---- counting ---- */

static bool lacks_quorum_for_rows(const struct node_core *core, uint32_t partition)
{
	return core->held_store->sums[partition].count > 0 && !isolation_has_quorum(core, (uint16_t)partition);
}

static disk_scan_fn on_rows;

static void scan_page(struct node_core *core, struct slice after)
{
	CLEANUP(buf_release) struct buf end = BUF_INIT;
	held_row_name(&end, &(struct held_row){.partition = (uint16_t)(core->held_store->expiry.partition + 1)});
	const struct disk_scan scan = {.table = DISK_META,
				       .has_after = true,
				       .after = {.table = DISK_META, .key = actions_copy_slice(core->out, after)},
				       .name_end = actions_copy_slice(core->out, buf_slice(&end)),
				       .rows_max = SCAN_ITEMS_MAX,
				       .bytes_max = SCAN_SIZE_MAX};
	core_scan(core, &scan, on_rows, NULL);
}

/** Begins to count the first partition from FROM on in which more may have expired, or ends the pass. */
static void count_next(struct node_core *core, uint32_t from)
{
	struct held_expiry *all = &core->held_store->expiry;
	uint64_t now_ms = hlc_ms(detector_time(core));
	for (uint32_t p = from; p < core->held_store->partitions; p += core->config.shard_count) {
		if (all->of[p].next_ms > now_ms || !lacks_quorum_for_rows(core, p))
			continue;

		all->partition = p;
		all->found = (struct held_expired){.until_ms = now_ms, .next_ms = UINT64_MAX};
		all->of[p].next_ms = UINT64_MAX; /* from now on it is that of the rows which change meanwhile */

		CLEANUP(buf_release) struct buf first = BUF_INIT;
		held_row_name(&first, &(struct held_row){.partition = (uint16_t)p});
		scan_page(core, buf_slice(&first));
		return;
	}

	all->is_counting = false;
	all->rest_us = core->now.mono_us + MAX(core->now.mono_us - all->began_us, (usec_t)QUOTA_REFRESH_US);
}

/** False if ROW is damaged. */
static bool count_row(const struct node_core *core, const struct disk_row *row, struct held_expired *found)
{
	struct held_row name;
	if (!held_row_parse(row->key.key, &name))
		return false;

	if (!quota_is_set(core, name.bucket))
		return true;

	struct blob *aligned = blob_new(row->value);
	KV_ASSERT(aligned);
	struct held_entry e;
	bool is_whole = held_entry_decode(blob_slice(aligned), &e);
	if (is_whole && end_of(&e) > found->until_ms)
		found->next_ms = MIN(found->next_ms, end_of(&e));
	else if (is_whole)
		tally_add(&found->bytes, name.bucket, credit_in(found, name.key.size, &e));
	blob_unref(aligned);
	return is_whole;
}

static void on_rows(struct node_core *core, void *owner, const struct disk_row *rows, uint32_t count, bool done)
{
	struct held_expiry *all = &core->held_store->expiry;
	KV_ASSERT(all->is_counting);
	for (uint32_t i = 0; i < count; i++) {
		if (!count_row(core, &rows[i], &all->found)) {
			core_stop(core, KV_CORRUPT, RECORD_CORRUPT_TEXT);
			return;
		}
	}

	struct held_expired *x = &all->of[all->partition];
	if (!lacks_quorum_for_rows(core, all->partition)) {
		/* Rows that were counted may have landed. */
		tally_release(&all->found.bytes);
		x->next_ms = 0;
	} else if (done || count == 0) {
		all->found.next_ms = MIN(all->found.next_ms, x->next_ms);
		replace(core, x, all->found);
	} else {
		scan_page(core, rows[count - 1].key.key);
		return;
	}

	all->found = (struct held_expired){0};
	count_next(core, all->partition + core->config.shard_count);
}

void held_expiry_tick(struct node_core *core)
{
	struct held_expiry *all = &core->held_store->expiry;
	KV_ASSERT(!core->held_store->loading);
	if (all->is_counting || core->now.mono_us < all->rest_us || !quotas_are_tight(core))
		return;

	if (!all->of)
		all->of = xcalloc(core->held_store->partitions, sizeof *all->of);

	all->is_counting = true;
	all->began_us = core->now.mono_us;
	count_next(core, core->config.shard);
}
