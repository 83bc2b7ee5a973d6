/* SPDX-License-Identifier: Apache-2.0 */
/* A burst moves to a second connection beside one slow response (client/link/link_bypass.c), with real TLS and a login. */
#include "tests/cluster/harness.h"

#include <kv/catalog.h>
#include <stdatomic.h>

#include "tests/cluster/cluster.h"
#include "tests/support/certs.h"

#define S kv_slice_str

enum {
	KEYS = 2000,
	WARM_UP_KEYS = 200, /* by then the burst has a backlog, which a blocking call passes */
	LARGE_SIZE = 2 << 20,
	ROUNDS_MAX = 5,
	DELAY_MS = 10,
	UP_BYTES_PER_MS = 100,
	DOWN_BYTES_PER_MS = 600,
	CRAWLING_BYTES_PER_MS = 130, /* the large value takes 16 s */
	FORGOTTEN_MS = 12000,        /* by then a replica has forgotten a write that was replaced */
	CALL_MS = 50000,
	HOUR_S = 3600,
};

static const char *certs;
static struct kv_client *client;
static uint8_t large[LARGE_SIZE];

/* Of the present round. Each callback has its own element. */
static struct result {
	struct kv_error error;
	int64_t number;
} sums[KEYS], large_get;
static atomic_uint ended;
static atomic_bool has_large_ended;

static void configure(struct kv_config *config, const char *name, const char *value)
{
	assert_int_equal(kv_config_set(config, name, value, NULL), KV_OK);
}

static void configure_file(struct kv_config *config, const char *name, const char *file)
{
	char path[PROCESS_PATH_MAX];
	snprintf(path, sizeof path, "%s/%s", certs, file);
	configure(config, name, path);
}

static void close_client(void *kv) { kv_close(kv, 0); }

static struct kv_client *log_in(const char *endpoint)
{
	struct kv_config *config = kv_config_new();
	configure(config, "endpoints", endpoint);
	configure(config, "route", "endpoint");
	configure(config, "level", "strong");
	configure(config, "timeout_ms", "60000");
	configure(config, "connect_timeout_ms", "50000");
	configure(config, "user", "ada");
	configure(config, "password", "a long password");
	configure_file(config, "ca_file", "ca.pem");
	configure_file(config, "cert_file", "client.pem");
	configure_file(config, "key_file", "client.key");

	struct kv_client *kv;
	assert_int_equal(kv_open(config, &kv, NULL), KV_OK);
	harness_at_teardown(close_client, kv);
	kv_config_free(config);
	return kv;
}

static struct cluster *guarded_node(void)
{
	static char settings[4 * PROCESS_PATH_MAX];
	certs = harness_directory();
	certs_make_ca(certs, "ca");
	certs_make(certs, "client", "ca", NULL, HOUR_S);
	certs_make(certs, "n0", "ca", "IP:127.0.0.1,URI:kvd-node:n0", HOUR_S);
	cluster_encrypt_clients(certs);
	snprintf(settings, sizeof settings,
		 "tls: {ca_file: %s/ca.pem, cert_file: %s/n0.pem, key_file: %s/n0.key}\n", certs, certs, certs);

	struct cluster *c =
		cluster_new(&(struct cluster_options){.nodes = 1, .proxied = true, .settings = settings});
	assert_int_equal(kv_put(c->client, NULL, S("large"), (struct kv_slice){large, sizeof large}, NULL, NULL),
			 KV_OK);
	assert_int_equal(kv_user_add(c->client, "ada", "a long password", CALL_MS, NULL), KV_OK);
	assert_int_equal(kv_user_grant(c->client, "ada", "admin", CALL_MS, NULL), KV_OK);
	assert_int_equal(kv_auth_set(c->client, true, CALL_MS, NULL), KV_OK);

	/* The connections that remain are those of the client under test. */
	kv_close(TAKE_PTR(c->client), 0);
	client = log_in(c->endpoints);
	return c;
}

static void slow_down(struct cluster *c, unsigned down_bytes_per_ms)
{
	const struct proxy_weather up = {.delay_ms = DELAY_MS, .bytes_per_ms = UP_BYTES_PER_MS};
	const struct proxy_weather down = {.delay_ms = DELAY_MS, .bytes_per_ms = down_bytes_per_ms};
	proxy_set(c->net, PROXY_CLIENTS, 0, &up);
	proxy_set(c->net, 0, PROXY_CLIENTS, &down);
}

static void on_sum(struct kv_client *kv, const struct kv_error *error, const struct kv_item *item, void *arg)
{
	struct result *sum = arg;
	*sum = (struct result){.error = *error};
	if (error->status == KV_OK && !kv_item_number(item, &sum->number))
		sum->number = -1;
	ended++;
}

static enum kv_status get_large(struct kv_client *kv, void *arg, struct kv_error *err)
{
	struct kv_item item = {0};
	struct kv_options eventual = KV_OPTIONS_INIT;
	eventual.level = KV_LEVEL_EVENTUAL;
	enum kv_status status = kv_get(kv, &eventual, S("large"), &item, err);
	large_get.number = (int64_t)item.value.size;
	kv_item_release(&item);
	return status;
}

static void on_large(struct kv_client *kv, const struct kv_error *error, const struct kv_item *item, void *arg)
{
	large_get.error = *error;
	has_large_ended = true;
	ended++;
}

static bool is_warm(void *arg) { return ended >= WARM_UP_KEYS; }

static bool has_round_ended(void *arg) { return ended == KEYS + 1; }

/** Increments each counter, and passes that burst with a get of the large value. */
static void begin_round(void)
{
	ended = 0;
	for (unsigned i = 0; i < KEYS; i++) {
		char key[16];
		snprintf(key, sizeof key, "k%u", i);
		assert_int_equal(kv_add_async(client, NULL, S(key), 1, on_sum, &sums[i], NULL), KV_OK);
	}

	harness_await(is_warm, NULL, CALL_MS, "the first sums");
	assert_int_equal(kv_work_async(client, get_large, on_large, NULL, NULL), KV_OK);
}

static void end_round(int64_t sum)
{
	harness_await(has_round_ended, NULL, CALL_MS, "the callbacks");
	assert_string_equal(large_get.error.message, "");
	assert_int_equal(large_get.number, LARGE_SIZE);

	for (unsigned i = 0; i < KEYS; i++) {
		assert_string_equal(sums[i].error.message, "");
		assert_int_equal(sums[i].number, sum);
	}
}

static bool has_moved_or_ended(void *arg)
{
	struct cluster *c = arg;
	return proxy_connections(c->net) > 1 || has_round_ended(NULL);
}

static void increments_that_move_to_a_second_connection_count_once(void **state)
{
	struct cluster *c = guarded_node();
	slow_down(c, DOWN_BYTES_PER_MS);

	/* A busy machine may start the get too late to pass anything. */
	int64_t rounds = 0;
	do {
		assert_in_range(++rounds, 1, ROUNDS_MAX);
		begin_round();
		harness_await(has_moved_or_ended, c, CALL_MS, "a second connection");
		end_round(rounds);
	} while (proxy_connections(c->net) == 1);

	/* This burst finds the second connection open, however long the login took. */
	begin_round();
	end_round(++rounds);
	assert_int_equal(proxy_connections(c->net), 2);

	/* A repeat that had counted would show in these sums. */
	proxy_heal(c->net);
	begin_round();
	end_round(++rounds);
}

static void on_put(struct kv_client *kv, const struct kv_error *error, const struct kv_item *item, void *arg)
{
	*(struct kv_error *)arg = *error;
	ended++;
}

static void put_all(struct kv_client *kv, struct kv_error errors[KEYS])
{
	struct kv_options eventual = KV_OPTIONS_INIT;
	eventual.level = KV_LEVEL_EVENTUAL;
	for (unsigned i = 0; i < KEYS; i++) {
		char key[16];
		snprintf(key, sizeof key, "k%u", i);
		assert_int_equal(kv_put_async(kv, &eventual, S(key), S("v"), on_put, &errors[i], NULL), KV_OK);
	}
}

static bool has_begun_large(void *arg)
{
	struct cluster *c = arg;
	return proxy_bytes(c->net, 0, PROXY_CLIENTS) > LARGE_SIZE / 8 || ended > KEYS;
}

/** A call with a timeout keeps the burst from moving. One of these calls waits behind the large value, and times out. */
static enum kv_status get_behind_large(struct kv_client *kv, void *arg, struct kv_error *err)
{
	const struct kv_options options = {.size = sizeof options, .timeout_ms = FORGOTTEN_MS};
	enum kv_status status;
	do
		status = kv_get(kv, &options, S("absent"), NULL, err);
	while (status == KV_NOT_FOUND && !has_large_ended);
	return status;
}

static void ignore(struct kv_client *kv, const struct kv_error *error, const struct kv_item *item, void *arg) {}

static bool have_both_bursts_ended(void *arg) { return ended == 2 * KEYS + 1; }

static void a_late_move_leaves_no_replaced_write_in_doubt(void **state)
{
	static struct kv_error errors[KEYS], rival_errors[KEYS];
	struct cluster *c = guarded_node();
	struct kv_client *rival = log_in(c->nodes[0].client);
	slow_down(c, CRAWLING_BYTES_PER_MS);

	ended = 0;
	has_large_ended = false;
	put_all(client, errors);
	harness_await(is_warm, NULL, CALL_MS, "the first puts");
	assert_int_equal(kv_work_async(client, get_large, on_large, NULL, NULL), KV_OK);
	assert_int_equal(kv_work_async(client, get_behind_large, ignore, NULL, NULL), KV_OK);

	harness_await(has_begun_large, c, CALL_MS, "the large response");
	put_all(rival, rival_errors);

	harness_await(have_both_bursts_ended, NULL, CALL_MS, "the callbacks");
	for (unsigned i = 0; i < KEYS; i++) {
		assert_string_equal(errors[i].message, "");
		assert_string_equal(rival_errors[i].message, "");
	}
}

int main(int argc, char **argv)
{
	static const struct CMUnitTest tests[] = {
		harness_test(increments_that_move_to_a_second_connection_count_once),
		harness_test(a_late_move_leaves_no_replaced_write_in_doubt),
	};
	return harness_run(argc, argv, "slow_link", tests);
}
