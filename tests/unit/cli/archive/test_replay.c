/* SPDX-License-Identifier: Apache-2.0 */
/* Random histories, stored in memory, against an array that has each key's last row. */
#include "tests/support/test.h"

#include "base/rng.h"
#include "cli/archive/replay.h"
#include "cli/archive/segment.h"
#include "cli/text/json.h"

enum {
	BUCKETS = 3,
	DROPPED = 2,
	KEYS = 200,
	SEGMENTS = 18,
	BASE_SEGMENTS = ARCHIVE_BASE_LANES + 2,
	ROWS = 60,
	SMALL_MEMORY = 2000
};

struct history {
	struct objstore store;
	struct archive archive;
	struct buf objects[SEGMENTS]; /* the base comes first */
	struct object_ref refs[SEGMENTS];
	struct segment_list list;
	uint64_t last[BUCKETS][KEYS]; /* each row has a token of its own; 0: the key has no row */
	unsigned returned[BUCKETS][KEYS], lacked[BUCKETS][KEYS], passes;
};

static enum kv_status get(struct objstore *s, const char *name, size_t size_max, struct buf *out, struct error *err)
{
	const struct history *h = container_of(s, struct history, store);
	struct object_id id;
	if (!object_id_parse(name, &id) || h->objects[id.number].size == 0)
		return KV_NOT_FOUND;
	buf_append_slice(out, buf_slice(&h->objects[id.number]));
	return KV_OK;
}

static struct history *history_new(uint64_t seed)
{
	struct history *h = xcalloc(1, sizeof *h);
	struct rng rng;
	uint64_t fence = 0;
	rng_init(&rng, seed);
	h->store.get = get;
	h->archive.store = &h->store;
	h->list =
		(struct segment_list){.refs = h->refs, .count = SEGMENTS, .change_count = SEGMENTS - BASE_SEGMENTS};
	for (size_t i = 0; i < SEGMENTS; i++) {
		CLEANUP(buf_release) struct buf segment = BUF_INIT;
		for (size_t j = 0; j < ROWS; j++) {
			uint8_t key = (uint8_t)rng_below(&rng, KEYS);
			if (i < BASE_SEGMENTS) /* which have no key in common */
				key = (uint8_t)(key / BASE_SEGMENTS * BASE_SEGMENTS + (int)i);
			const struct segment_row row = {.key = slice_of(&key, 1),
							.bucket = (uint32_t)rng_below(&rng, BUCKETS),
							.fence = ++fence,
							.deleted = j % 4 == 0};
			segment_append(&segment, &row);
			h->last[row.bucket][key] = row.bucket == DROPPED ? 0 : fence;
		}
		uint64_t rows = segment_compact(&segment);
		struct object_ref *ref = &h->refs[SEGMENTS - 1 - i];
		*ref = archive_wrap(&h->archive, (struct object_id){1, i}, buf_slice(&segment), &h->objects[i]);
		ref->rows = rows;
	}
	return h;
}

static void history_free(struct history *h)
{
	for (size_t i = 0; i < SEGMENTS; i++)
		buf_release(&h->objects[i]);
	free(h);
}

static enum kv_status sweep(void *arg, const struct replay *r, struct error *err)
{
	struct history *h = arg;
	h->passes++;
	for (uint32_t bucket = 0; bucket < BUCKETS; bucket++) {
		for (size_t key = 0; key < KEYS; key++)
			h->lacked[bucket][key] += replay_lacks(r, bucket, slice_of(&(uint8_t){(uint8_t)key}, 1));
	}
	return KV_OK;
}

static enum kv_status run(struct history *h, size_t memory, bool sweeps)
{
	CLEANUP(json_release) json_t *dropped = json_pack("[i]", DROPPED);
	CLEANUP(row_release) struct row row = {0};
	struct replay *r = replay_new(&h->archive, &h->list, dropped, memory);
	struct error err;
	enum kv_status status;
	if (sweeps)
		replay_set_sweep(r, sweep, h);
	uint64_t passed = 0;
	while ((status = replay_next(r, &row, &err)) == KV_OK) {
		assert_true(replay_place(r) >= passed);
		if (replay_is_last_pass(r))
			passed = replay_place(r) + 1;
		assert_int_equal(row.fence, h->last[row.bucket][row.key.data[0]]);
		h->returned[row.bucket][row.key.data[0]]++;
	}
	replay_free(r);
	return status;
}

static void each_key_comes_once_with_its_last_row_in_any_memory(void **state)
{
	for (uint64_t seed = 0; seed < 8; seed++) {
		struct history *h = history_new(seed);
		bool sweeps = seed & 1, is_small = seed & 2;
		assert_int_equal(run(h, is_small ? SMALL_MEMORY : ARCHIVE_REPLAY_MEMORY, sweeps), KV_NOT_FOUND);
		for (size_t bucket = 0; bucket < BUCKETS; bucket++) {
			for (size_t key = 0; key < KEYS; key++) {
				assert_int_equal(h->returned[bucket][key], h->last[bucket][key] != 0);
				assert_int_equal(h->lacked[bucket][key], sweeps && h->last[bucket][key] == 0);
			}
		}
		assert_int_equal(h->passes > 1, sweeps && is_small);
		history_free(h);
	}
}

static void a_missing_segment_is_not_taken_for_the_end(void **state)
{
	struct history *h = history_new(1);
	buf_clear(&h->objects[3]);
	assert_int_equal(run(h, ARCHIVE_REPLAY_MEMORY, /* sweeps= */ true), KV_CORRUPT);
	assert_int_equal(h->passes, 0);
	history_free(h);
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(each_key_comes_once_with_its_last_row_in_any_memory),
		cmocka_unit_test(a_missing_segment_is_not_taken_for_the_end)};
	return test_run("archive_replay", tests);
}
