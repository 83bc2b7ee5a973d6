/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/archive/replay.h"

#include <pthread.h>

#include "base/rng.h"
#include "cli/archive/key_set.h"
#include "cli/archive/segment.h"

enum { HASH_BITS = 64 };

/** One reading of all segments, for the keys whose hashes are in a range. */
struct replay_pass {
	uint64_t low, high; /* both included */
	uint64_t returned;  /* an abandoned pass has dealt with this many rows */
};

/** A segment that a thread is fetching. */
struct replay_slot {
	const struct archive *archive;
	const struct object_ref *ref; /* NULL: the slot is free */
	pthread_t thread;
	struct buf content;
	enum kv_status status;
	struct error error;
};

/** A segment that is being read. */
struct replay_lane {
	struct buf content;
	struct reader reader;
};

struct replay {
	const struct archive *archive;
	const struct segment_list *segments;
	uint32_t *dropped; /* sorted */
	size_t dropped_count;
	size_t memory;
	uint64_t seed;
	replay_sweep_fn *sweep; /* NULL: none */
	void *sweep_arg;

	struct replay_pass pass;
	struct replay_pass waiting[HASH_BITS];
	size_t waiting_count;
	struct key_set seen;
	uint64_t position;      /* rows read in this pass */
	size_t opened, started; /* segments of this pass */
	size_t *order;          /* in which the segments are opened */
	struct replay_lane lanes[ARCHIVE_BASE_LANES];
	size_t lane_count, turn;
	struct replay_slot slots[ARCHIVE_READ_AHEAD];
};

/* ---- Fetching ---- */

static void *fetch_segment(void *arg)
{
	struct replay_slot *slot = arg;
	slot->status = archive_read_segment(slot->archive, slot->ref, &slot->content, &slot->error);
	return NULL;
}

static void read_ahead(struct replay *r)
{
	for (; r->started < MIN(r->segments->count, r->opened + ARCHIVE_READ_AHEAD); r->started++) {
		struct replay_slot *slot = &r->slots[r->started % ARCHIVE_READ_AHEAD];
		KV_ASSERT(!slot->ref);
		slot->archive = r->archive;
		slot->ref = &r->segments->refs[r->order[r->started]];
		int failure = pthread_create(&slot->thread, NULL, fetch_segment, slot);
		KV_ASSERT(failure == 0);
	}
}

static void await_slot(struct replay_slot *slot)
{
	if (slot->ref)
		pthread_join(slot->thread, NULL);
	slot->ref = NULL;
}

static enum kv_status open_segment(struct replay *r, struct replay_lane *lane, struct error *err)
{
	read_ahead(r);
	struct replay_slot *slot = &r->slots[r->opened++ % ARCHIVE_READ_AHEAD];
	await_slot(slot);
	if (slot->status != KV_OK)
		return error_set(err, slot->status == KV_NOT_FOUND ? KV_CORRUPT : slot->status, "%s",
				 slot->error.message);
	struct buf used = lane->content;
	lane->content = slot->content;
	slot->content = used;
	lane->reader = reader_of(buf_slice(&lane->content));
	return KV_OK;
}

/** Changes are read one segment at a time, since their order counts. */
static enum kv_status open_lanes(struct replay *r, struct error *err)
{
	size_t count = r->opened < r->segments->change_count
			       ? 1
			       : MIN(r->segments->count - r->opened, (size_t)ARCHIVE_BASE_LANES);
	enum kv_status status = KV_OK;
	for (size_t i = 0; i < count && status == KV_OK; i++)
		status = open_segment(r, &r->lanes[i], err);
	r->lane_count = status == KV_OK ? count : 0;
	r->turn = 0;
	return status;
}

static bool next_in_turn(struct replay *r, struct segment_row *ret)
{
	for (size_t i = 0; i < r->lane_count; i++) {
		if (segment_next(&r->lanes[r->turn++ % r->lane_count].reader, ret))
			return true;
	}
	return false;
}

static size_t *order_segments(const struct segment_list *segments)
{
	size_t *order = xcalloc(segments->count + 1, sizeof *order), count = 0;
	size_t stride = (segments->count - segments->change_count + ARCHIVE_BASE_LANES - 1) / ARCHIVE_BASE_LANES;
	for (; count < segments->change_count; count++)
		order[count] = count;
	for (size_t first = 0; first < stride; first++) {
		for (size_t i = segments->change_count + first; i < segments->count; i += stride)
			order[count++] = i;
	}
	KV_ASSERT(count == segments->count);
	return order;
}

/* ---- Passes ---- */

static void begin_pass(struct replay *r, struct replay_pass pass)
{
	for (size_t i = 0; i < ARCHIVE_READ_AHEAD; i++)
		await_slot(&r->slots[i]);
	key_set_release(&r->seen);
	r->pass = pass;
	r->position = r->opened = r->started = 0;
	r->lane_count = 0;
}

static void split_pass(struct replay *r)
{
	uint64_t middle = r->pass.low + (r->pass.high - r->pass.low) / 2;
	uint64_t returned = MAX(r->pass.returned, r->position);
	KV_ASSERT(r->waiting_count < HASH_BITS);
	r->waiting[r->waiting_count++] = (struct replay_pass){middle + 1, r->pass.high, returned};
	begin_pass(r, (struct replay_pass){r->pass.low, middle, returned});
}

/** KV_NOT_FOUND: it was the last. */
static enum kv_status end_pass(struct replay *r, struct error *err)
{
	enum kv_status status = r->sweep ? r->sweep(r->sweep_arg, r, err) : KV_OK;
	if (status != KV_OK || r->waiting_count == 0)
		return status == KV_OK ? KV_NOT_FOUND : status;
	begin_pass(r, r->waiting[--r->waiting_count]);
	return KV_OK;
}

static int compare_numbers(const void *left, const void *right)
{
	const uint32_t *a = left, *b = right;
	return (*a > *b) - (*a < *b);
}

/** True if ROW, which was just read, is the last of its key and is due in this pass. */
static bool is_due(struct replay *r, const struct segment_row *row)
{
	uint64_t hash = key_set_hash(r->seed, row->bucket, row->key);
	if (hash < r->pass.low || hash > r->pass.high ||
	    bsearch(&row->bucket, r->dropped, r->dropped_count, sizeof *r->dropped, compare_numbers))
		return false;
	bool remembers = r->sweep || r->opened <= r->segments->change_count;
	bool is_last = remembers ? key_set_add(&r->seen, hash, row->bucket, row->key)
				 : !key_set_has(&r->seen, hash, row->bucket, row->key);
	return is_last && r->position > r->pass.returned;
}

void replay_copy_row(const struct segment_row *from, struct row *row)
{
	row_clear(row);
	buf_append_slice(&row->key, from->key);
	buf_append_slice(&row->value, from->value);
	row->type = from->type;
	row->expires_ms = from->expires_ms;
	row->fence = from->fence;
	row->bucket = from->bucket;
	row->tombstone = from->deleted;
}

enum kv_status replay_next(struct replay *r, struct row *row, struct error *err)
{
	for (;;) {
		struct segment_row found;
		if (key_set_memory(&r->seen) > r->memory && r->pass.low < r->pass.high)
			split_pass(r);
		if (next_in_turn(r, &found)) {
			r->position++;
			if (!is_due(r, &found))
				continue;
			replay_copy_row(&found, row);
			return KV_OK;
		}
		enum kv_status status = r->opened < r->segments->count ? open_lanes(r, err) : end_pass(r, err);
		if (status != KV_OK)
			return status;
	}
}

void replay_set_sweep(struct replay *r, replay_sweep_fn *sweep, void *arg)
{
	KV_ASSERT(r->opened == 0);
	r->sweep = sweep;
	r->sweep_arg = arg;
}

bool replay_lacks(const struct replay *r, uint32_t bucket, struct slice key)
{
	uint64_t hash = key_set_hash(r->seed, bucket, key);
	return hash >= r->pass.low && hash <= r->pass.high && !key_set_has(&r->seen, hash, bucket, key);
}

uint64_t replay_place(const struct replay *r)
{
	KV_ASSERT(r->position > 0);
	return r->position - 1;
}

bool replay_is_last_pass(const struct replay *r) { return r->waiting_count == 0; }

uint64_t replay_rows_done(const struct replay *r)
{
	double earlier = (double)r->pass.low / (double)UINT64_MAX;
	double share = (double)(r->pass.high - r->pass.low) / (double)UINT64_MAX;
	return (uint64_t)(earlier * (double)r->segments->rows + share * (double)r->position);
}

struct replay *replay_new(const struct archive *a, const struct segment_list *segments, const json_t *dropped,
			  size_t memory)
{
	struct replay *r = xmalloc(sizeof *r);
	*r = (struct replay){.archive = a,
			     .segments = segments,
			     .dropped_count = json_array_size(dropped),
			     .memory = memory,
			     .order = order_segments(segments),
			     .seed = rng_entropy(),
			     .pass = {.high = UINT64_MAX}};
	r->dropped = xcalloc(r->dropped_count + 1, sizeof *r->dropped);
	for (size_t i = 0; i < r->dropped_count; i++)
		r->dropped[i] = (uint32_t)json_integer_value(json_array_get(dropped, i));
	qsort(r->dropped, r->dropped_count, sizeof *r->dropped, compare_numbers);
	return r;
}

void replay_free(struct replay *r)
{
	if (!r)
		return;
	for (size_t i = 0; i < ARCHIVE_READ_AHEAD; i++) {
		await_slot(&r->slots[i]);
		buf_release(&r->slots[i].content);
	}
	key_set_release(&r->seen);
	for (size_t i = 0; i < ARCHIVE_BASE_LANES; i++)
		buf_release(&r->lanes[i].content);
	free(r->order);
	free(r->dropped);
	free(r);
}
