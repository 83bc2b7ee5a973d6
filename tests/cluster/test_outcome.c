/* SPDX-License-Identifier: Apache-2.0 */
/* All nodes are killed in the middle of strong writes. After the restart, their disks decide the outcome of each one. */
#include "tests/cluster/harness.h"

#include <pthread.h>

#include "tests/cluster/cluster.h"

enum { WRITERS = 12, ROUNDS = 2, WARM_UP = 3, CALL_MS = 1000, STALL_MS = 30000 };

/** Counts its own key up, by puts or by increments, until a write ends in doubt. */
struct writer {
	char key[32];
	bool adds;
	struct kv_client *client;
	pthread_t thread;
	_Atomic unsigned acknowledged;
	struct kv_error error;
};

static struct writer writers[WRITERS];
static _Atomic bool stopping;

static void *write_on(void *arg)
{
	struct writer *w = arg;
	struct kv_options strong = KV_OPTIONS_INIT;
	struct kv_slice key = kv_slice_str(w->key);
	strong.level = KV_LEVEL_STRONG;
	while (!stopping && !w->error.in_doubt) {
		char next[16];
		int64_t sum;
		snprintf(next, sizeof next, "%u", w->acknowledged + 1);
		enum kv_status status =
			w->adds ? kv_add(w->client, &strong, key, 1, &sum, NULL, &w->error)
				: kv_put(w->client, &strong, key, kv_slice_str(next), NULL, &w->error);
		w->acknowledged += status == KV_OK;
	}
	return NULL;
}

static void stop_writers(void *arg)
{
	stopping = true;
	for (struct writer *w = writers; w < writers + WRITERS && w->client; w++) {
		pthread_join(w->thread, NULL);
		kv_close(TAKE_PTR(w->client), 0);
	}
}

static bool all_are_writing(void *arg)
{
	for (unsigned i = 0; i < WRITERS; i++) {
		if (writers[i].acknowledged < WARM_UP && !writers[i].error.in_doubt)
			return false;
	}
	return true;
}

static void start_writers(struct cluster *c, unsigned round)
{
	stopping = false;
	harness_at_teardown(stop_writers, NULL);
	for (unsigned i = 0; i < WRITERS; i++) {
		struct writer *w = &writers[i];
		*w = (struct writer){.adds = i % 3 == 0,
				     .client = cluster_open_client(c->endpoints, harness_ms(CALL_MS))};
		snprintf(w->key, sizeof w->key, "round%u/%u", round, i);
		assert_int_equal(pthread_create(&w->thread, NULL, write_on, w), 0);
	}
	harness_await(all_are_writing, NULL, STALL_MS, "every writer has been acknowledged");
}

/** Asks for the outcome of W's last write and checks a definite one against the key's value. */
static enum kv_write_outcome check_outcome(struct cluster *c, const struct writer *w)
{
	struct kv_options strong = KV_OPTIONS_INIT;
	enum kv_write_outcome outcome;
	struct kv_item item;
	struct kv_error err;
	char expected[16];
	strong.level = KV_LEVEL_STRONG;
	assert_int_equal(kv_outcome(c->client, NULL, kv_slice_str(w->key), &w->error.write, &outcome, NULL, &err),
			 KV_OK);
	unsigned applied = w->acknowledged + (outcome == KV_WRITE_COMMITTED);
	if (outcome == KV_WRITE_EXPIRED)
		return outcome;
	assert_int_equal(kv_get(c->client, &strong, kv_slice_str(w->key), &item, &err),
			 applied ? KV_OK : KV_NOT_FOUND);
	if (applied == 0)
		return outcome;
	snprintf(expected, sizeof expected, "%u", applied);
	assert_slice_equal(slice_of(item.value.data, item.value.size), slice_str(expected));
	kv_item_release(&item);
	return outcome;
}

static void the_disks_decide_every_write_that_a_crash_of_all_nodes_left_in_doubt(void **state)
{
	struct cluster *c = cluster_new(NULL);
	unsigned counts[KV_WRITE_EXPIRED + 1] = {0};
	for (unsigned round = 0; round < harness_rounds(ROUNDS); round++) {
		start_writers(c, round);
		for (unsigned i = 0; i < c->count; i++)
			process_pause(&c->nodes[i]);
		for (unsigned i = 0; i < c->count; i++)
			process_kill(&c->nodes[i]);
		harness_end_now(stop_writers, NULL);
		for (unsigned i = 0; i < c->count; i++)
			cluster_start(c, i);
		cluster_await_together(c);
		for (unsigned i = 0; i < WRITERS; i++) {
			if (writers[i].error.in_doubt)
				counts[check_outcome(c, &writers[i])]++;
		}
	}
	fprintf(stderr, "# %u committed, %u not applied, %u expired\n", counts[KV_WRITE_COMMITTED],
		counts[KV_WRITE_NOT_APPLIED], counts[KV_WRITE_EXPIRED]);
	assert_int_equal(counts[KV_WRITE_EXPIRED], 0);
	assert_true(counts[KV_WRITE_COMMITTED] + counts[KV_WRITE_NOT_APPLIED] > 0);
}

int main(int argc, char **argv)
{
	static const struct CMUnitTest tests[] = {
		harness_test(the_disks_decide_every_write_that_a_crash_of_all_nodes_left_in_doubt),
	};
	return harness_run(argc, argv, "outcome", tests);
}
