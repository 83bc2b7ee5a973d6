/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/index/expired_bytes.h"

#include "replication/index/due.h"

static struct expired_bytes *round_of(const struct node_core *core, uint16_t partition)
{
	const struct due *all = core->due;
	return all->expired && all->expired[partition].end_ms != 0 ? &all->expired[partition] : NULL;
}

static void end_rounds(struct due *all, struct expired_bytes *x)
{
	KV_ASSERT(all->round_count > 0);
	all->round_count--;
	tally_release(&x->counted);
	tally_release(&x->recounted);
	*x = (struct expired_bytes){0};
}

void expired_bytes_release(struct node_core *core)
{
	struct due *all = core->due;
	for (struct expired_bytes *x = all->expired; all->round_count > 0; x++) {
		if (x->end_ms != 0)
			end_rounds(all, x);
	}
	free(TAKE_PTR(all->expired));
}

const struct expired_bytes *expired_bytes_round(const struct node_core *core, uint16_t partition)
{
	return round_of(core, partition);
}

void expired_bytes_begin_round(struct node_core *core, uint16_t partition, uint64_t now_ms, uint64_t end_ms)
{
	struct due *all = core->due;
	KV_ASSERT(partition < core->map->desc.partitions);
	KV_ASSERT(now_ms < end_ms);
	if (!all->expired)
		all->expired = xcalloc(core->map->desc.partitions, sizeof *all->expired);

	struct expired_bytes *x = &all->expired[partition];
	if (x->end_ms == 0) {
		*x = (struct expired_bytes){.since_ms = now_ms, .end_ms = end_ms};
		all->round_count++;
		return;
	}

	/* The quorum is back, or the values are gone. */
	if (x->recounted.entries.size == 0) {
		end_rounds(all, x);
		return;
	}

	tally_release(&x->counted);
	x->counted = x->recounted;
	x->recounted = (struct tally){0};
	x->end_ms = end_ms;
}

static int64_t size_of(const struct disk_key *key, const struct record *rec)
{
	return (int64_t)key->key.size + rec->value_size;
}

void expired_bytes_add(struct node_core *core, const struct disk_key *key, const struct record *rec, bool is_first)
{
	struct expired_bytes *x = round_of(core, key->partition);
	KV_ASSERT(x);
	KV_ASSERT(rec->expires_ms != 0);

	x->latest_ms = MAX(x->latest_ms, rec->expires_ms);
	tally_add(&x->recounted, key->bucket, size_of(key, rec));
	if (is_first)
		tally_add(&x->counted, key->bucket, size_of(key, rec));
}

/** Returns how much of BYTES there was to take. */
static int64_t take(struct tally *t, uint32_t bucket, int64_t bytes)
{
	int64_t taken = MIN(bytes, tally_get(t, bucket));
	tally_add(t, bucket, -taken);
	return taken;
}

void expired_bytes_stored(struct node_core *core, const struct stored_change *change)
{
	const struct disk_key *key = change->key;
	const struct record *before = change->before, *after = change->after;
	struct expired_bytes *x = round_of(core, key->partition);

	/* No round has met the old value. */
	if (!x || before->tombstone || before->expires_ms == 0 || before->expires_ms > x->latest_ms)
		return;

	/* A ballot has stored the same value again. */
	if (!after->tombstone && after->expires_ms == before->expires_ms)
		return;

	take(&x->recounted, key->bucket, size_of(key, before));

	/* The hash tree reports the old value as freed, but it did not count any more. */
	int64_t uncounted = take(&x->counted, key->bucket, size_of(key, before));
	if (core->hooks.grown)
		core->hooks.grown(core, key->partition, key->bucket, uncounted);
}

uint64_t expired_bytes_of(const struct node_core *core, uint16_t partition, uint32_t bucket)
{
	const struct expired_bytes *x = round_of(core, partition);
	return x ? (uint64_t)tally_get(&x->counted, bucket) : 0;
}
