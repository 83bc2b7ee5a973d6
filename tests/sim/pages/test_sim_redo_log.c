/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A standby's follower writes, applies and settles redo logs in a simulated cluster, with the faults of each seed. It gives up at any
 * error and dies at any request, and some of its writes arrive during a later log. Only whole logs may be applied, in order, and one that
 * was committed or begun must be finished. KV_SIM_FIRST and KV_SIM_REDO_SEEDS choose other seeds.
 */
#include "tests/support/test.h"

#include "base/bytes.h"
#include "cli/archive/redo_log.h"
#include "collection/page_key.h"
#include "tests/sim/faults/faults.h"
#include "tests/sim/run/batch.h"
#include "tests/sim/sim.h"

enum {
	SEEDS_DEFAULT = 20,
	STEPS = 40,
	CHUNKS_MAX = 3,
	ATTEMPTS = 4,
	DEADLINE_MS = 500,
	DIES_ONE_IN = 25,
	LATE_ONE_IN = 8
};

struct chunk {
	uint64_t step, number, count;
};

struct write {
	uint64_t number;
	struct buf value;
	struct version expected;
};

struct follower {
	struct redo_log log;
	struct sim *sim;
	bool troubled, waits;
	uint64_t turn;
	struct msg_result result; /* of the last request */
	struct buf value;
	bool has_late;
	struct write late;
	uint64_t step, owed,
		applied; /* the step being logged, the last one that must be applied, and the last that was */
};

static uint64_t logs_applied, logs_taken_over, late_anchors;

static bool happens(struct follower *f, uint32_t one_in)
{
	return f->troubled && rng_below(&f->sim->rng, one_in) == 0;
}

static void on_answer(struct sim *sim, const struct sim_event *event, const struct msg *m)
{
	struct follower *f = sim->on_answer_arg;
	if (event->token != f->turn || !f->waits)
		return;
	f->waits = false;
	f->result = m->result;
	buf_clear(&f->value);
	buf_append_slice(&f->value, m->result.value);
	if (f->troubled)
		faults_answered(sim);
}

static bool is_answered(const struct sim *sim) { return !((const struct follower *)sim->on_answer_arg)->waits; }

/** Each attempt is a request of its own, so those in doubt stay so. */
static enum kv_status request(struct follower *f, uint16_t opcode, const struct write *w)
{
	uint8_t key[PAGE_KEY_SIZE];
	struct sim *sim = f->sim;
	struct msg m = {.opcode = opcode,
			.request = {.key = page_key_make(/* tree= */ 0, w->number, key),
				    .value = buf_slice(&w->value),
				    .has_expected = opcode != OP_GET,
				    .expected = w->expected,
				    .level = LEVEL_STRONG,
				    .deadline_ms = DEADLINE_MS}};
	for (int i = 0; i < ATTEMPTS; i++) {
		m.id = ++f->turn;
		f->waits = true;
		sim->on_answer = on_answer;
		sim->on_answer_arg = f;
		sim_send(sim, sim_client_end(sim, 0),
			 sim_node_left(sim, (uint16_t)rng_below(&sim->rng, sim->options.node_count)), &m, m.id);
		sim_until(sim, is_answered, DEADLINE_MS * USEC_PER_MSEC);
		sim->on_answer = NULL;
		enum kv_status status = f->waits ? KV_DEADLINE : f->result.status;
		if (status == KV_OK || status == KV_NOT_FOUND || status == KV_CONDITION_FAILED)
			return status;
	}
	return KV_UNAVAILABLE;
}

static enum kv_status send_write(struct follower *f, const struct write *w)
{
	return request(f, w->value.size > 0 ? OP_PUT : OP_DEL, w);
}

static bool commits(uint64_t number, struct slice value)
{
	return number == REDO_LOG_ANCHOR && value.size > 0 && load_le64(value.data) > 0;
}

static bool dies(struct follower *f)
{
	if (f->has_late && happens(f, LATE_ONE_IN)) {
		late_anchors +=
			send_write(f, &f->late) == KV_OK && commits(f->late.number, buf_slice(&f->late.value));
		f->has_late = false;
	}
	return happens(f, DIES_ONE_IN);
}

static enum kv_status get(struct redo_log *log, uint64_t number, struct buf *value,
			  struct redo_version *ret_version)
{
	struct follower *f = container_of(log, struct follower, log);
	enum kv_status status = dies(f) ? KV_CLOSED : request(f, OP_GET, &(struct write){.number = number});
	buf_clear(value);
	buf_append_slice(value, buf_slice(&f->value));
	*ret_version = (struct redo_version){f->result.version.hlc, f->result.version.id};
	return status;
}

static enum kv_status set(struct redo_log *log, uint64_t number, struct slice value, struct redo_version *version)
{
	struct follower *f = container_of(log, struct follower, log);
	struct write w = {.number = number, .expected = {version->hlc, version->id}};
	if (dies(f))
		return KV_CLOSED;
	buf_append_slice(&w.value, value);
	if (!f->has_late && happens(f, LATE_ONE_IN)) {
		buf_release(&f->late.value);
		f->late = w;
		f->has_late = true;
		return KV_DEADLINE;
	}
	enum kv_status status = send_write(f, &w);
	buf_release(&w.value);
	*version = (struct redo_version){f->result.version.hlc, f->result.version.id};
	if (status == KV_OK && commits(number, value))
		f->owed = f->step;
	return status;
}

static enum kv_status apply(struct redo_log *log, uint64_t count)
{
	CLEANUP(buf_release) struct buf bytes = BUF_INIT;
	struct follower *f = container_of(log, struct follower, log);
	struct redo_version version;
	for (uint64_t number = 1; number <= count; number++) {
		enum kv_status status = get(log, number, &bytes, &version);
		if (status != KV_OK)
			return status;
		const struct chunk expected = {f->step, number, count};
		assert_true(slice_equal(buf_slice(&bytes), slice_of(&expected, sizeof expected)));
		f->owed = f->step;
	}
	f->applied = f->step;
	logs_applied++;
	return KV_OK;
}

static bool settle_and_log_a_step(struct follower *f)
{
	uint64_t count = 1 + rng_below(&f->sim->rng, CHUNKS_MAX), before = f->applied;
	enum kv_status status = redo_log_settle(&f->log);
	if (status != KV_OK)
		return false;
	assert_int_equal(f->applied, f->owed);
	logs_taken_over += f->applied != before;
	f->step++;
	for (uint64_t number = 1; number <= count && status == KV_OK; number++) {
		const struct chunk chunk = {f->step, number, count};
		status = redo_log_append(&f->log, slice_of(&chunk, sizeof chunk));
	}
	return status == KV_OK && redo_log_commit(&f->log) == KV_OK;
}

static void run_seed(uint64_t seed)
{
	struct sim_options options;
	batch_options(seed, /* membership= */ false, &options);
	struct sim *sim = xcalloc(1, sizeof *sim);
	struct follower f = {.log = {.get = get, .set = set, .apply = apply}, .sim = sim, .troubled = true};
	printf("# seed %llu\n", (unsigned long long)seed);
	sim_init(sim, &options);
	sim->watchers.own_keys = 1 + CHUNKS_MAX; /* with the anchor */
	assert_true(sim_start(sim));
	faults_start(sim);
	for (int i = 0; i < STEPS; i++)
		settle_and_log_a_step(&f);
	f.troubled = false;
	if (!sim_finish(sim)) {
		CLEANUP(buf_release) struct buf why = BUF_INIT;
		sim_explain(sim, &why);
		fail_msg("%s", buf_cstr(&why));
	}
	for (int i = 0; !settle_and_log_a_step(&f); i++)
		assert_true(i < STEPS);
	assert_int_equal(f.applied, f.step);
	buf_release(&f.value);
	buf_release(&f.late.value);
	sim_release(sim);
	free(sim);
}

static void a_batch_of_seeds_with_redo_logs_is_clean(void **state)
{
	uint64_t first = batch_number("KV_SIM_FIRST", 1), count = batch_length("KV_SIM_REDO_SEEDS", SEEDS_DEFAULT);
	for (uint64_t seed = first; seed < first + count; seed++)
		run_seed(seed);
	assert_true(count < SEEDS_DEFAULT || (logs_applied > 2 * count && logs_taken_over > 0 && late_anchors > 0));
}

int main(void)
{
	static const struct CMUnitTest tests[] = {cmocka_unit_test(a_batch_of_seeds_with_redo_logs_is_clean)};
	return test_run("sim_redo_log", tests);
}
