/* SPDX-License-Identifier: Apache-2.0 */
/* The library inside someone's process: it neither ends nor hangs it, and shows what it does. */
#include "tests/support/test.h"

#include <fcntl.h>
#include <kv/recipes.h>
#include <kv/types.h>
#include <pthread.h>
#include <stdatomic.h>
#include <sys/resource.h>
#include <unistd.h>

#include "base/buf.h"
#include "tests/support/bed.h"

#define S kv_slice_str

enum { LARGE = 2 << 20 };

static atomic_bool memory_is_short;

/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp): the linker's names */
void *__real_malloc(size_t size), *__wrap_malloc(size_t size);
void *__real_realloc(void *data, size_t size), *__wrap_realloc(void *data, size_t size);

void *__wrap_malloc(size_t size) { return memory_is_short && size >= LARGE ? NULL : __real_malloc(size); }
void *__wrap_realloc(void *data, size_t size)
{
	return memory_is_short && size >= LARGE ? NULL : __real_realloc(data, size);
}
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */

static void a_large_allocation_that_fails_is_an_error(void **state)
{
	static const char bytes[LARGE];
	const struct kv_slice large = {bytes, LARGE}, words[] = {S("SADD"), S("k"), large};
	struct bed b = bed_make(1, "20000");
	struct kv_update update = KV_UPDATE_INIT(KV_UPDATE_SET);
	struct kv_slice encoded;
	struct kv_lock *lock;
	update.if_value = &large;
	memory_is_short = true;
	assert_int_equal(kv_put(b.client, NULL, S("k"), large, NULL, &b.err), KV_OVERLOADED);
	assert_false(b.err.in_doubt);
	assert_int_equal(kv_update(b.client, NULL, S("k"), &update, NULL, NULL), KV_OVERLOADED);
	assert_int_equal(kv_command(b.client, NULL, words, 3, NULL, NULL), KV_OVERLOADED);
	assert_int_equal(kv_collection_encode(KV_TYPE_SET, &(struct kv_member){.name = large}, 1, &encoded, NULL),
			 KV_OVERLOADED);
	assert_int_equal(kv_elect_campaign(b.client, NULL, S("k"), large, 0, &lock, NULL), KV_OVERLOADED);
	assert_int_equal(kv_lock_acquire(b.client, NULL, large, 0, &lock, NULL), KV_TOO_LARGE);
	memory_is_short = false;
	assert_int_equal(kv_put(b.client, NULL, S("k"), S("v"), NULL, NULL), KV_OK);
	bed_free(&b);
}

static void opening_without_descriptors_fails_and_leaks_none(void **state)
{
	enum { LIMIT = 64, NEEDED = 3 };
	struct kv_config *config = kv_config_new();
	struct rlimit before;
	int taken[LIMIT] = {0}, count = 0;
	assert_int_equal(kv_config_set(config, "endpoints", "127.0.0.1:1", NULL), KV_OK);
	assert_int_equal(getrlimit(RLIMIT_NOFILE, &before), 0);
	assert_int_equal(setrlimit(RLIMIT_NOFILE, &(struct rlimit){LIMIT, before.rlim_max}), 0);
	for (int fd; count < LIMIT && (fd = open("/dev/null", O_RDONLY | O_CLOEXEC)) >= 0;)
		taken[count++] = fd;
	for (int spare = 0; spare < count; spare++) {
		struct kv_client *client = NULL;
		assert_int_equal(kv_open(config, &client, NULL), spare < NEEDED ? KV_OVERLOADED : KV_OK);
		kv_close(client, 0);
		close(taken[spare]);
	}
	assert_int_equal(setrlimit(RLIMIT_NOFILE, &before), 0);
	kv_config_free(config);
}

static void *put_while_cancelled(void *client)
{
	pthread_cancel(pthread_self());
	return kv_put(client, NULL, S("k"), S("v"), NULL, NULL) == KV_OK ? client : NULL;
}

static void a_call_is_no_cancellation_point(void **state)
{
	struct bed b = bed_make(1, "20000");
	pthread_t thread;
	assert_int_equal(pthread_create(&thread, NULL, put_while_cancelled, b.client), 0);
	pthread_join(thread, NULL);
	assert_int_equal(fake_request_count(b.f), 1);
	assert_int_equal(kv_get(b.client, NULL, S("k"), NULL, NULL), KV_OK);
	bed_free(&b);
}

static enum kv_status await_lock(struct kv_client *client, void *arg, struct kv_error *err)
{
	struct kv_lock *lock;
	return kv_lock_acquire(client, NULL, S("k"), KV_WAIT_FOREVER, &lock, err);
}

static void keep_status(struct kv_client *client, const struct kv_error *error, const struct kv_item *item,
			void *arg)
{
	*(enum kv_status *)arg = error->status;
}

static void closing_ends_work_that_awaits_a_lock(void **state)
{
	struct bed b = bed_make(1, "20000");
	enum kv_status status = KV_OK;
	assert_int_equal(kv_put(b.client, NULL, S("k"), S("holder"), NULL, NULL), KV_OK);
	assert_int_equal(kv_work_async(b.client, await_lock, keep_status, &status, NULL), KV_OK);
	assert_true(fake_wait_requests(b.f, 6));
	bed_free(&b);
	assert_int_equal(status, KV_CLOSED);
}

static void keep_event(enum kv_log_level level, const char *event, const char *message, void *log)
{
	buf_printf(log, "%d %s;", level, event);
}

static struct kv_client *open_logged(const char *endpoints, const char *cluster, struct buf *log)
{
	struct kv_config *config = kv_config_new();
	struct kv_client *client;
	assert_int_equal(kv_config_set(config, "endpoints", endpoints, NULL), KV_OK);
	assert_int_equal(kv_config_set(config, "cluster", cluster, NULL), KV_OK);
	assert_int_equal(kv_config_set(config, "timeout_ms", "20000", NULL), KV_OK);
	assert_int_equal(kv_config_set(config, "connect_timeout_ms", "20000", NULL), KV_OK);
	kv_config_set_log(config, keep_event, log);
	assert_int_equal(kv_open(config, &client, NULL), KV_OK);
	kv_config_free(config);
	return client;
}

static uint64_t counter(const struct kv_client *client, const char *name)
{
	struct kv_counter all[32];
	for (size_t i = kv_counters(client, all, ARRAY_SIZE(all)); i-- > 0;) {
		if (strcmp(all[i].name, name) == 0)
			return all[i].value;
	}
	return UINT64_MAX;
}

static void the_log_and_the_counters_show_a_lost_connection(void **state)
{
	CLEANUP(buf_release) struct buf log = BUF_INIT;
	struct bed b = {.f = fake_start(1)};
	struct kv_cluster_info info;
	b.client = open_logged(fake_endpoints(b.f), "", &log);
	assert_int_equal(kv_cluster_info(b.client, &info, NULL), KV_OK);
	bed_script(&b, "k", FAKE_DROP, 1);
	assert_int_equal(kv_put(b.client, NULL, S("k"), S("v"), NULL, NULL), KV_OK);
	assert_int_equal(counter(b.client, "requests"), 2);
	assert_int_equal(counter(b.client, "requests_pending") + counter(b.client, "requests_failed"), 0);
	assert_int_equal(counter(b.client, "retries"), 1);
	assert_int_equal(counter(b.client, "connections"), 1);
	assert_int_equal(counter(b.client, "connections_opened"), 2);
	assert_true(kv_counters(b.client, NULL, 0) > 0);
	bed_free(&b);
	assert_string_equal(
		buf_cstr(&log),
		"6 connection.opened;6 map.changed;4 connection.closed;6 connection.opened;7 request.retried;");
}

static void a_client_that_names_its_cluster_sends_nothing_to_another(void **state)
{
	static const char *const names[] = {"fake", "C1000000-0000-0000-0000-000000000000", "neither"};
	struct fake_server *own = fake_start(1), *other = fake_start(2);
	fake_become_other(other);
	for (size_t i = 0; i < ARRAY_SIZE(names); i++) {
		CLEANUP(buf_release) struct buf log = BUF_INIT, endpoints = BUF_INIT;
		buf_printf(&endpoints, "%s,%s", fake_endpoints(other), fake_endpoints(own));
		struct kv_client *client = open_logged(buf_cstr(&endpoints), names[i], &log);
		assert_int_equal(kv_put(client, NULL, S("k"), S("v"), NULL, NULL),
				 i < 2 ? KV_OK : KV_WRONG_CLUSTER);
		kv_close(client, 0);
		assert_non_null(strstr(buf_cstr(&log), "3 cluster.mismatch;"));
	}
	assert_int_equal(fake_request_count(other), 0);
	fake_stop(own);
	fake_stop(other);
}

static void a_client_that_gives_the_id_of_its_cluster_does_not_log_in_at_another(void **state)
{
	struct fake_server *other = fake_start(1);
	fake_become_other(other);
	fake_hold_logins(other, 0); /* so a login would time out */

	const char *const settings[][2] = {{"endpoints", fake_endpoints(other)},
					   {"cluster", "c1000000-0000-0000-0000-000000000000"},
					   {"user", "app"},
					   {"password", "secret"},
					   {"timeout_ms", "20000"}};
	struct kv_config *config = kv_config_new();
	struct kv_client *client;
	for (size_t i = 0; i < ARRAY_SIZE(settings); i++)
		assert_int_equal(kv_config_set(config, settings[i][0], settings[i][1], NULL), KV_OK);
	assert_int_equal(kv_open(config, &client, NULL), KV_OK);
	kv_config_free(config);

	assert_int_equal(kv_put(client, NULL, S("k"), S("v"), NULL, NULL), KV_WRONG_CLUSTER);
	kv_close(client, 0);
	fake_stop(other);
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_large_allocation_that_fails_is_an_error),
		cmocka_unit_test(opening_without_descriptors_fails_and_leaks_none),
		cmocka_unit_test(a_call_is_no_cancellation_point),
		cmocka_unit_test(closing_ends_work_that_awaits_a_lock),
		cmocka_unit_test(the_log_and_the_counters_show_a_lost_connection),
		cmocka_unit_test(a_client_that_names_its_cluster_sends_nothing_to_another),
		cmocka_unit_test(a_client_that_gives_the_id_of_its_cluster_does_not_log_in_at_another),
	};
	return test_run("client_guest", tests);
}
