/* SPDX-License-Identifier: Apache-2.0 */
/* One schedule of late writes that tests/sim/pages/test_sim_redo_log.c seldom draws. */
#include "tests/support/test.h"

#include "base/bytes.h"
#include "cli/archive/redo_log.h"

enum { CHUNK = 1, KEYS = CHUNK + 2, VALUE_SIZE_MAX = 24 };

/** A stored key, or a write with the version that it expects. */
struct cell {
	uint64_t version;
	size_t size;
	uint8_t bytes[VALUE_SIZE_MAX];
};

struct store {
	struct redo_log log;
	struct cell keys[KEYS], late[KEYS];
	uint64_t clock;
	bool delays; /* the commit, and the delete of the chunk */
	bool is_half_applied;
};

static enum kv_status get(struct redo_log *log, uint64_t number, struct buf *value,
			  struct redo_version *ret_version)
{
	const struct cell *key = &container_of(log, struct store, log)->keys[number];
	buf_clear(value);
	buf_append(value, key->bytes, key->size);
	*ret_version = (struct redo_version){.hlc = key->version};
	return key->size > 0 ? KV_OK : KV_NOT_FOUND;
}

static enum kv_status arrive(struct store *s, uint64_t number, struct cell write)
{
	if (s->keys[number].version != write.version)
		return KV_CONDITION_FAILED;

	write.version = write.size > 0 ? ++s->clock : 0;
	s->keys[number] = write;
	return KV_OK;
}

static enum kv_status set(struct redo_log *log, uint64_t number, struct slice value, struct redo_version *version)
{
	struct store *s = container_of(log, struct store, log);
	struct cell write = {.version = version->hlc, .size = value.size};
	assert_true(value.size <= sizeof write.bytes);
	if (value.size > 0)
		memcpy(write.bytes, value.data, value.size);

	bool decides = number == REDO_LOG_ANCHOR ? load_le64(write.bytes) > 0 : value.size == 0;
	if (s->delays && decides) {
		s->late[number] = write;
		return KV_DEADLINE;
	}

	enum kv_status status = arrive(s, number, write);
	version->hlc = s->keys[number].version;
	return status;
}

static enum kv_status apply(struct redo_log *log, uint64_t count)
{
	struct store *s = container_of(log, struct store, log);
	s->is_half_applied = s->delays;
	return s->delays ? KV_DEADLINE : KV_OK;
}

static void a_late_commit_and_a_late_drop_leave_no_log_half_applied(void **state)
{
	struct store s = {.log = {.get = get, .set = set, .apply = apply}, .delays = true};
	assert_int_equal(redo_log_append(&s.log, slice_str("rows")), KV_OK);
	assert_int_equal(redo_log_commit(&s.log), KV_DEADLINE);
	assert_int_equal(redo_log_settle(&s.log), KV_DEADLINE);

	(void)arrive(&s, REDO_LOG_ANCHOR, s.late[REDO_LOG_ANCHOR]);
	assert_int_equal(redo_log_settle(&s.log), KV_DEADLINE);

	(void)arrive(&s, CHUNK, s.late[CHUNK]);
	s.delays = false;
	assert_int_equal(redo_log_settle(&s.log), KV_OK);
	assert_false(s.is_half_applied);
	assert_int_equal(s.keys[REDO_LOG_ANCHOR].size + s.keys[CHUNK].size, 0);
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_late_commit_and_a_late_drop_leave_no_log_half_applied),
	};
	return test_run("redo_log", tests);
}
