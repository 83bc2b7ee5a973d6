/* SPDX-License-Identifier: Apache-2.0 */
/* More requests than a node admits at once, on the native port and on the Redis port. */
#include "tests/cluster/harness.h"

#include <signal.h>
#include <sys/socket.h>

#include "tests/cluster/cluster.h"

enum { CLIENTS = 6, EACH = 60, VALUE_SIZE = 32 << 10, HOGS = 20, PATIENT_MS = 60000, TRIES = 10 };

static struct cluster *cluster;
static uint8_t value[1 << 20];

static int set_up(void **state)
{
	cluster = cluster_new(&(struct cluster_options){.shards = 2});
	return 0;
}

static void dial(struct wire *w)
{
	assert_true(wire_connect(w, cluster->nodes[0].client));
	assert_int_equal(wire_hello(w, HELLO_CLIENT), KV_OK);
}

static void send_put(struct wire *w, const char *prefix, unsigned number, size_t size, uint32_t deadline_ms)
{
	char key[32];
	snprintf(key, sizeof key, "%s-%u", prefix, number);
	const struct msg put = {.opcode = OP_PUT,
				.id = 1000 + number,
				.request = {.key = slice_str(key),
					    .value = slice_of(value, size),
					    .level = LEVEL_STRONG,
					    .deadline_ms = deadline_ms}};
	assert_true(wire_send(w, &put));
}

static bool holds_no_buffers(void *arg) { return cluster_counter_of(cluster, 0, "buffer_bytes") < VALUE_SIZE; }

static void a_burst_beyond_the_window_waits_and_is_served(void **state)
{
	struct wire wires[CLIENTS];
	for (unsigned c = 0; c < CLIENTS; c++) {
		dial(&wires[c]);
		for (unsigned i = 0; i < EACH; i++)
			send_put(&wires[c], "burst", c * EACH + i, VALUE_SIZE, PATIENT_MS);
	}
	wire_close(&wires[CLIENTS - 1]); /* what it left waiting is dropped */
	for (unsigned c = 0; c < CLIENTS - 1; c++) {
		for (unsigned i = 0; i < EACH; i++) {
			struct msg said;
			assert_true(wire_receive(&wires[c], &said));
			if (said.result.status != KV_OK)
				fail_msg("%s: %.*s", kv_status_name(said.result.status),
					 (int)said.result.message.size, said.result.message.data);
		}
		wire_close(&wires[c]);
	}
	harness_await(holds_no_buffers, NULL, 30000, "the budget is given back");
}

static void dial_redis(struct wire *w)
{
	char path[PROCESS_PATH_MAX + 16], line[128], address[128] = "";
	snprintf(path, sizeof path, "%s/addresses", cluster->nodes[0].data_dir);
	FILE *file = fopen(path, "re");
	assert_non_null(file);
	while (fgets(line, sizeof line, file) && sscanf(line, "redis=%127s", address) != 1)
		;
	fclose(file);
	assert_true(wire_connect(w, address));
}

static void expect_text(const struct wire *w, const char *text)
{
	char got[32] = "";
	assert_int_equal(recv(w->fd, got, strlen(text), MSG_WAITALL), strlen(text));
	assert_string_equal(got, text);
}

static void redis_commands_beyond_the_window_wait_and_keep_their_order(void **state)
{
	struct wire wires[CLIENTS];
	CLEANUP(buf_release) struct buf out = BUF_INIT;
	for (unsigned c = 0; c < CLIENTS; c++)
		dial_redis(&wires[c]);
	for (unsigned i = 0; i < EACH * CLIENTS; i++) {
		buf_clear(&out);
		buf_printf(&out, "*3\r\n$3\r\nSET\r\n$4\r\n%04u\r\n$%d\r\n", i, VALUE_SIZE);
		buf_append(&out, value, VALUE_SIZE);
		buf_printf(&out, "\r\nSTRLEN %04u\r\n", i);
		assert_true(wire_send_bytes(&wires[i % CLIENTS], out.data, out.size));
	}
	wire_close(&wires[CLIENTS - 1]);
	for (unsigned c = 0; c < CLIENTS - 1; c++) {
		for (unsigned i = 0; i < EACH; i++)
			expect_text(&wires[c], "+OK\r\n:32768\r\n");
		wire_close(&wires[c]);
	}
	harness_await(holds_no_buffers, NULL, 30000, "the budget is given back");
}

/** Fills the window with writes that cannot finish, and sends one more with little time. True if that one is refused. */
static bool is_refused_behind_stalled_writes(const char *prefix)
{
	struct wire w;
	struct msg said;
	dial(&w);
	process_pause(&cluster->nodes[1]);
	process_pause(&cluster->nodes[2]);
	for (unsigned i = 1; i <= HOGS; i++)
		send_put(&w, "hog", i, sizeof value, PATIENT_MS);
	send_put(&w, prefix, 0, 1, /* deadline_ms= */ 30);
	do
		assert_true(wire_receive(&w, &said));
	while (said.id != 1000);
	bool refused = said.result.status == KV_OVERLOADED;
	assert_false(refused && said.result.in_doubt);
	wire_close(&w);
	process_resume(&cluster->nodes[1]);
	process_resume(&cluster->nodes[2]);
	cluster_await_together(cluster);
	return refused;
}

static bool has_counted_a_refusal(void *arg) { return cluster_counter_of(cluster, 0, "ops_overloaded") > 0; }

/* On a slow machine the node may find its peers dead first, and then fails all writes at once: hence several tries. */
static void a_write_that_cannot_start_in_time_is_refused_without_effect(void **state)
{
	char prefix[16], key[32];
	unsigned try = 0;
	do {
		assert_true(try < TRIES);
		snprintf(prefix, sizeof prefix, "late%u", try++);
	} while (!is_refused_behind_stalled_writes(prefix));
	harness_await(has_counted_a_refusal, NULL, 30000, "the refusal is counted");
	harness_await(holds_no_buffers, NULL, 30000, "the budget is given back");
	struct kv_options strong = KV_OPTIONS_INIT;
	struct kv_item item;
	strong.level = KV_LEVEL_STRONG;
	snprintf(key, sizeof key, "%s-0", prefix);
	assert_int_equal(kv_get(cluster->client, &strong, kv_slice_str(key), &item, NULL), KV_NOT_FOUND);
	kv_item_release(&item);
}

int main(int argc, char **argv)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_burst_beyond_the_window_waits_and_is_served),
		cmocka_unit_test(redis_commands_beyond_the_window_wait_and_keep_their_order),
		cmocka_unit_test(a_write_that_cannot_start_in_time_is_refused_without_effect),
	};
	signal(SIGPIPE, SIG_IGN);
	harness_begin(argc, argv);
	setenv("KVD_LISTEN_REDIS", "127.0.0.1:0", /* replace= */ 1);
	return harness_end(cmocka_run_group_tests_name("overload", tests, set_up, harness_teardown) == 0);
}
