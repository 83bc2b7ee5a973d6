/* SPDX-License-Identifier: Apache-2.0 */
/* A client in the test's own event loop, so that its links can be looked at between two turns. */
#include "tests/support/test.h"

#include <event2/event.h>
#include <kv/client.h>
#include <netinet/in.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include "client/api/call.h"
#include "client/link/link_inside.h"
#include "tests/support/fake_server.h"
#include "tests/support/resolver.h"

struct view {
	struct fake_server *f;
	struct event_base *base;
	struct kv_client *client;
	uint32_t done, ok;
	enum kv_status last;
	struct kv_error error;
};

/** OPTION is one more of the configuration, or NULL. */
static struct view view_make(struct fake_server *f, const char *endpoints, const char *option, const char *value)
{
	struct view v = {.f = f, .base = event_base_new()};
	struct kv_config *config = kv_config_new();
	assert_int_equal(kv_config_set(config, "endpoints", endpoints, NULL), KV_OK);
	assert_int_equal(kv_config_set(config, "timeout_ms", "20000", NULL), KV_OK);
	if (option)
		assert_int_equal(kv_config_set(config, option, value, NULL), KV_OK);
	kv_config_set_event_base(config, v.base);
	assert_int_equal(kv_open(config, &v.client, NULL), KV_OK);
	kv_config_free(config);
	return v;
}

static void view_free(struct view *v)
{
	kv_close(v->client, 0);
	event_base_free(v->base);
	fake_stop(v->f);
}

static void on_done(struct kv_client *client, const struct kv_error *error, const struct kv_item *item, void *arg)
{
	struct view *v = arg;
	v->done++;
	v->last = error->status;
	v->error = *error;
	v->ok += error->status == KV_OK || error->status == KV_NOT_FOUND;
}

static void begin_put(struct view *v, const char *key, struct kv_slice value)
{
	assert_int_equal(kv_put_async(v->client, NULL, kv_slice_str(key), value, on_done, v, NULL), KV_OK);
}

static void wait_done(struct view *v, uint32_t count)
{
	while (v->done < count)
		event_base_loop(v->base, EVLOOP_ONCE);
}

static struct link *link_to(struct view *v, uint32_t node)
{
	return link_to_address(&v->client->engine.links, fake_address(v->f, node));
}

static void what_was_sent_is_dropped_while_more_is_waiting(void **state)
{
	enum { VALUE_SIZE = 512 << 10, COUNT = 40 };
	struct fake_server *f = fake_start(1);
	struct view v = view_make(f, fake_endpoints(f), NULL, NULL);
	v.client->engine.config.ordered = false;
	begin_put(&v, "k", kv_slice_str("v"));
	wait_done(&v, 1);
	struct link *link = link_to(&v, 0);
	/* The socket takes little at a time, so that something is always left. */
	int small = 64 << 10;
	assert_int_equal(setsockopt(link->transport.fd, SOL_SOCKET, SO_SNDBUF, &small, sizeof small), 0);
	char *bytes = xcalloc(1, VALUE_SIZE);
	fake_freeze(f, 0); /* or it might read as fast as the client writes */
	for (uint32_t i = 0; i < COUNT; i++)
		begin_put(&v, "k", kv_slice_of(bytes, VALUE_SIZE));
	while (link->output.size == 0)
		event_base_loop(v.base, EVLOOP_ONCE);
	fake_heal(f, 0);
	size_t most = link->output.size;
	while (v.done < 1 + COUNT) {
		event_base_loop(v.base, EVLOOP_ONCE);
		most = MAX(most, link->output.size);
	}
	assert_int_equal(v.ok, 1 + COUNT);
	assert_in_range(most, VALUE_SIZE, 8 * VALUE_SIZE);
	free(bytes);
	view_free(&v);
}

static void what_a_frozen_node_does_not_take_goes_to_another(void **state)
{
	enum { VALUE_SIZE = 512 << 10, COUNT = 16 };
	struct fake_server *f = fake_start(3);
	struct view v = view_make(f, fake_endpoints(f), "timeout_ms", "4000");
	v.client->engine.config.ordered = false;
	begin_put(&v, "k", kv_slice_str("v"));
	wait_done(&v, 1);
	/* By now the map is known: the key's owner comes first. */
	begin_put(&v, "k", kv_slice_str("v"));
	wait_done(&v, 2);
	fake_freeze(f, fake_owner(f, "k"));
	char *bytes = xcalloc(1, VALUE_SIZE);
	for (uint32_t i = 0; i < COUNT; i++)
		begin_put(&v, "k", kv_slice_of(bytes, VALUE_SIZE));
	wait_done(&v, 2 + COUNT);
	assert_int_equal(v.ok, 2 + COUNT);
	assert_true(link_is_paused(link_to(&v, fake_owner(f, "k")), clock_mono_us()));
	free(bytes);
	view_free(&v);
}

static void a_late_answer_makes_room_and_reports_a_backlog(void **state)
{
	struct fake_server *f = fake_start(1);
	struct view v = view_make(f, fake_endpoints(f), "max_inflight", "1");
	struct kv_options soon = KV_OPTIONS_INIT;
	begin_put(&v, "k", kv_slice_str("v"));
	wait_done(&v, 1);
	fake_script(f, 0, (struct fake_step){.action = FAKE_HOLD, .retry_after_ms = 150, .count = 1});
	soon.timeout_ms = 200;
	assert_int_equal(kv_get_async(v.client, &soon, kv_slice_str("k"), on_done, &v, NULL), KV_OK);
	wait_done(&v, 2);
	assert_int_equal(v.ok, 1);
	begin_put(&v, "k", kv_slice_str("v"));
	event_base_loop(v.base, EVLOOP_NONBLOCK);
	assert_int_equal(v.done, 2);
	assert_true(fake_wait_requests(f, 2));
	fake_release(f);
	wait_done(&v, 3);
	assert_int_equal(v.ok, 2);
	assert_true(link_to(&v, 0)->congestion.warned_us > 0);
	view_free(&v);
}

static void a_request_that_needs_a_new_map_gets_it_while_the_client_closes(void **state)
{
	struct fake_server *f = fake_start(1);
	struct view v = view_make(f, fake_endpoints(f), NULL, NULL);
	begin_put(&v, "k", kv_slice_str("v"));
	wait_done(&v, 1);
	assert_int_equal(v.client->engine.route.map->epoch, 1);
	fake_change_map(f);
	fake_script(f, 0, (struct fake_step){.action = FAKE_HOLD, .count = 1}); /* what it answers is STALE */
	begin_put(&v, "k", kv_slice_str("v"));
	event_base_loop(v.base, EVLOOP_NONBLOCK);
	assert_true(fake_wait_requests(f, 2));
	engine_close(&v.client->engine, 20000);
	event_base_loop(v.base, EVLOOP_NONBLOCK);
	assert_int_equal(v.done, 1);
	fake_release(f);
	wait_done(&v, 2);
	assert_int_equal(v.ok, 2);
	view_free(&v);
}

static struct view view_by_name(struct fake_server *f, const char *host)
{
	char endpoint[64];
	snprintf(endpoint, sizeof endpoint, "%s%s", host, strchr(fake_address(f, 0), ':'));
	return view_make(f, endpoint, "connect_timeout_ms", "500");
}

static void a_name_that_is_looked_up_for_longer_than_an_attempt_is_found(void **state)
{
	struct fake_server *f = fake_start(1);
	struct view v = view_by_name(f, "node.slow");
	const struct kv_options hasty = {.size = sizeof hasty, .timeout_ms = 1700}; /* more than three attempts */
	begin_put(&v, "k", kv_slice_str("v"));
	assert_int_equal(kv_get_async(v.client, &hasty, kv_slice_str("k"), on_done, &v, NULL), KV_OK);
	wait_done(&v, 1);
	assert_non_null(strstr(v.error.message, "name lookup"));
	resolver_let_go(/* open= */ false);
	wait_done(&v, 2);
	assert_int_equal(v.ok, 1);
	assert_int_equal(resolver_asked(), 1);
	resolver_let_go(/* open= */ true);
	view_free(&v);
}

static void after_an_address_that_is_silent_the_next_one_is_tried(void **state)
{
	struct fake_server *f = fake_start(1);
	struct sockaddr_in a = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK + 1)};
	a.sin_port = htons((uint16_t)strtoul(strchr(fake_address(f, 0), ':') + 1, NULL, 10));
	int silent = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
	assert_int_equal(bind(silent, (struct sockaddr *)&a, sizeof a), 0);
	assert_int_equal(listen(silent, 8), 0);
	struct view v = view_by_name(f, "node.two");
	begin_put(&v, "k", kv_slice_str("v"));
	wait_done(&v, 1);
	assert_int_equal(v.ok, 1);
	close(silent);
	view_free(&v);
}

static void after_an_address_that_fails_the_same_try_goes_on_with_the_next(void **state)
{
	struct fake_server *f = fake_start(1);
	struct sockaddr_in a = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK + 1)};
	a.sin_port = htons((uint16_t)strtoul(strchr(fake_address(f, 0), ':') + 1, NULL, 10));
	int rude = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0), fd;
	assert_int_equal(bind(rude, (struct sockaddr *)&a, sizeof a), 0);
	assert_int_equal(listen(rude, 8), 0);
	struct view v = view_by_name(f, "node.two");
	v.client->engine.config.retry_attempts = 1;
	begin_put(&v, "k", kv_slice_str("v"));
	while ((fd = accept(rude, NULL, NULL)) < 0)
		event_base_loop(v.base, EVLOOP_NONBLOCK);
	close(fd);
	wait_done(&v, 1);
	assert_int_equal(v.ok, 1);
	close(rude);
	view_free(&v);
}

/* ---- A paused node ---- */

/** Three nodes; the map is known, and the link to the first replica of "k" is open. */
static struct view view_warm(const char *option, const char *value)
{
	struct fake_server *f = fake_start(3);
	struct view v = view_make(f, fake_endpoints(f), option, value);
	do {
		begin_put(&v, "k", kv_slice_str("v"));
		wait_done(&v, v.done + 1);
	} while (!v.client->engine.route.map ||
		 fake_request(f, fake_request_count(f) - 1).node != fake_owner(f, "k"));
	v.done = v.ok = 0;
	return v;
}

static void begin_get(struct view *v)
{
	assert_int_equal(kv_get_async(v->client, NULL, kv_slice_str("k"), on_done, v, NULL), KV_OK);
}

static void a_paused_node_gets_one_request_and_then_only_a_probe(void **state)
{
	struct view v = view_warm("timeout_ms", "2000");
	uint32_t owner = fake_owner(v.f, "k");
	struct link *link = link_to(&v, owner);
	uint64_t first_id = link->next_id;
	fake_freeze(v.f, owner);
	for (uint32_t i = 1; i <= 20; i++) {
		begin_put(&v, "k", kv_slice_str("v"));
		wait_done(&v, i);
	}
	assert_int_equal(v.ok, 20);
	assert_int_equal((link->next_id - first_id) / 2, 2);
	assert_true(link_is_paused(link, clock_mono_us() + 3600 * USEC_PER_SEC));
	view_free(&v);
}

static void new_requests_avoid_a_node_that_is_silent_before_any_has_timed_out(void **state)
{
	struct view v = view_warm("timeout_ms", "60000");
	v.client->engine.config.ordered = false;
	struct link *link = link_to(&v, fake_owner(v.f, "k"));
	fake_freeze(v.f, fake_owner(v.f, "k"));
	begin_put(&v, "k", kv_slice_str("v"));
	while (!link_is_paused(link, clock_mono_us()))
		event_base_loop(v.base, EVLOOP_NONBLOCK);
	begin_put(&v, "k", kv_slice_str("v"));
	wait_done(&v, 1);
	assert_int_equal(v.ok, 1);
	assert_int_equal(link->sent.count, 1); /* the first still waits */
	view_free(&v);
}

static void a_busy_node_is_preferred_to_one_that_missed_its_probe(void **state)
{
	struct view v = view_warm("timeout_ms", "2000");
	uint32_t owner = fake_owner(v.f, "k");
	struct link *link = link_to(&v, owner);
	fake_freeze(v.f, owner);
	begin_put(&v, "k", kv_slice_str("v"));
	wait_done(&v, 1);
	while (link_health(link, clock_mono_us()) != LINK_FAILING)
		event_base_loop(v.base, EVLOOP_NONBLOCK);
	uint64_t next_id = link->next_id;
	for (uint32_t i = 1; i < 3; i++)
		link_to(&v, (owner + i) % 3)->suspect = true;
	begin_put(&v, "k", kv_slice_str("v"));
	wait_done(&v, 2);
	assert_int_equal(v.ok, 2);
	assert_int_equal(link->next_id, next_id);
	view_free(&v);
}

static void a_node_that_answers_the_probe_is_used_again(void **state)
{
	struct view v = view_warm("timeout_ms", "2000");
	uint32_t owner = fake_owner(v.f, "k");
	fake_script(v.f, owner, (struct fake_step){.action = FAKE_IGNORE, .count = 1});
	begin_put(&v, "k", kv_slice_str("v"));
	wait_done(&v, 1);
	while (link_is_paused(link_to(&v, owner), clock_mono_us()))
		event_base_loop(v.base, EVLOOP_ONCE);
	begin_put(&v, "k", kv_slice_str("v"));
	wait_done(&v, 2);
	assert_int_equal(fake_request(v.f, fake_request_count(v.f) - 1).node, owner);
	view_free(&v);
}

/** The first replica of "k" closes its connection, and greets no new one. Returns the link to it. */
static struct link *silence_owner(struct view *v)
{
	uint32_t owner = fake_owner(v->f, "k");
	struct link *link = link_to(v, owner);
	fake_goaway(v->f, owner);
	while (link->state != LINK_IDLE)
		event_base_loop(v->base, EVLOOP_ONCE);
	fake_freeze(v->f, owner);
	while (link_is_paused(link, clock_mono_us()))
		event_base_loop(v->base, EVLOOP_NONBLOCK);
	return link;
}

static void a_request_leaves_a_slow_connection_attempt_which_goes_on(void **state)
{
	struct view v = view_warm(NULL, NULL);
	struct link *link = silence_owner(&v);
	begin_put(&v, "k", kv_slice_str("v"));
	while (!link->overdue)
		event_base_loop(v.base, EVLOOP_ONCE);
	assert_true(link->state == LINK_GREETING && link->queue.count == 0);
	wait_done(&v, 1);
	assert_int_equal(v.ok, 1);
	view_free(&v);
}

static void a_node_that_does_not_greet_is_probed_with_new_connections(void **state)
{
	struct view v = view_warm("connect_timeout_ms", "300");
	struct link *link = silence_owner(&v);
	begin_put(&v, "k", kv_slice_str("v"));
	wait_done(&v, 1);
	assert_int_equal(link->failures, 1);
	while (clock_mono_us() < link->probe_at_us)
		event_base_loop(v.base, EVLOOP_NONBLOCK);
	begin_put(&v, "k", kv_slice_str("v"));
	while (v.done < 2 || link->failures < 2) {
		event_base_loop(v.base, EVLOOP_ONCE);
		assert_true(link->queue.count == 0);
	}
	assert_int_equal(v.ok, v.done);
	view_free(&v);
}

static void a_node_that_returns_is_avoided_until_it_has_checked_the_password(void **state)
{
	struct view v = view_warm(NULL, NULL);
	uint32_t owner = fake_owner(v.f, "k");
	struct link *link = link_to(&v, owner);
	struct kv_config *config = &v.client->engine.config;
	snprintf(config->user, sizeof config->user, "ada");
	snprintf(config->password, sizeof config->password, "secret");
	fake_hold_logins(v.f, owner);
	fake_goaway(v.f, owner);
	while (link->state != LINK_IDLE)
		event_base_loop(v.base, EVLOOP_ONCE);
	while (link_is_paused(link, clock_mono_us()))
		event_base_loop(v.base, EVLOOP_NONBLOCK);
	link->suspect = true; /* as after a refused connection */
	while (!link->hello) {
		begin_put(&v, "k", kv_slice_str("v"));
		wait_done(&v, v.done + 1);
	}
	assert_true(link_is_paused(link, clock_mono_us()));
	begin_put(&v, "k", kv_slice_str("v"));
	wait_done(&v, v.done + 1);
	assert_int_equal(v.ok, v.done);
	assert_int_equal(link->state, LINK_GREETING);
	view_free(&v);
}

static void a_slow_read_is_answered_by_another_replica(void **state)
{
	struct view v = view_warm("timeout_ms", "60000");
	uint32_t owner = fake_owner(v.f, "k");
	fake_freeze(v.f, owner);
	begin_get(&v);
	wait_done(&v, 1);
	assert_int_equal(v.ok, 1);
	/* A retry would come with 24 s left. */
	assert_true(fake_request(v.f, fake_request_count(v.f) - 1).deadline_ms > 30000);
	assert_true(link_is_paused(link_to(&v, owner), clock_mono_us()));
	view_free(&v);
}

/** The first replica holds its answer back until the copy has met SECOND at the next one. */
static void assert_first_answer_counts(struct fake_step second)
{
	struct view v = view_warm("timeout_ms", "60000");
	uint32_t owner = fake_owner(v.f, "k"), before = fake_request_count(v.f);
	fake_script(v.f, owner, (struct fake_step){.action = FAKE_HOLD, .count = 1});
	fake_script(v.f, (owner + 1) % 3, second);
	fake_script(v.f, (owner + 2) % 3, second);
	begin_get(&v);
	while (fake_request_count(v.f) < before + 2)
		event_base_loop(v.base, EVLOOP_NONBLOCK);
	fake_release(v.f);
	wait_done(&v, 1);
	assert_int_equal(v.ok, 1);
	assert_int_equal(fake_request_count(v.f), before + 2);
	assert_int_equal(v.client->engine.submitted_count + v.client->engine.submitted_bytes, 0);
	view_free(&v);
	assert_int_equal(v.done, 1);
}

static void a_hedge_that_fails_or_hangs_leaves_the_read_to_the_first_replica(void **state)
{
	assert_first_answer_counts((struct fake_step){.action = FAKE_IGNORE, .count = 1});
	assert_first_answer_counts((struct fake_step){.action = FAKE_STATUS, .status = KV_OVERLOADED, .count = 1});
}

/** Lets the deadline of R pass. */
static void expire(struct request *r)
{
	r->deadline_us = clock_mono_us();
	timer_set(&r->engine->links, &r->timer, r->deadline_us);
	client_loop_set_timer(&r->engine->links.loop, 0);
}

static void a_hedge_may_time_out_on_the_failing_link_that_has_its_read(void **state)
{
	struct view v = view_warm("retry_attempts", "2");
	uint32_t owner = fake_owner(v.f, "k"), before = fake_request_count(v.f);
	for (uint32_t node = 0; node < 3; node++)
		fake_script(v.f, node, (struct fake_step){.action = FAKE_IGNORE, .count = 2});
	begin_get(&v);
	while (fake_request_count(v.f) < before + 2)
		event_base_loop(v.base, EVLOOP_NONBLOCK);
	struct request *read = container_of(ilist_first(&v.client->engine.active), struct request, active);
	struct link *shared = read->prefer = read->hedge->at;
	fake_kill(v.f, owner);
	while (shared->sent.count < 2)
		event_base_loop(v.base, EVLOOP_ONCE);
	shared->window = 1;
	shared->failures = LINK_FAILURES_MAX;
	expire(read->hedge);
	wait_done(&v, 1);
	assert_non_null(strstr(v.error.message, "failed to respond to too many requests"));
	view_free(&v);
	assert_int_equal(v.done, 1);
}

static void a_read_behind_a_transfer_is_hedged(void **state)
{
	struct view v = view_warm("timeout_ms", "10000");
	uint32_t owner = fake_owner(v.f, "k");
	fake_script(v.f, owner, (struct fake_step){.action = FAKE_IGNORE, .count = 1});
	link_to(&v, owner)->is_uploading = true;
	link_to(&v, owner)->upload_checked_us = clock_mono_us() + USEC_PER_MINUTE;

	begin_get(&v);
	wait_done(&v, 1);
	assert_int_equal(v.ok, 1);
	view_free(&v);
}

static void hedges_stop_when_their_budget_is_spent(void **state)
{
	struct view v = view_warm("timeout_ms", "2000");
	while (retry_budget_allows(&v.client->engine.hedge_budget))
		retry_budget_failed(&v.client->engine.hedge_budget);
	fake_freeze(v.f, fake_owner(v.f, "k"));
	begin_get(&v);
	wait_done(&v, 1);
	assert_int_equal(v.ok, 1);
	assert_true(fake_request(v.f, fake_request_count(v.f) - 1).deadline_ms < 1000); /* a retry */
	view_free(&v);
}

static void begin_put_within(struct view *v, uint32_t timeout_ms)
{
	struct kv_options options = KV_OPTIONS_INIT;
	const struct kv_slice key = kv_slice_str("k");
	options.level = KV_LEVEL_EVENTUAL; /* strong ones would form a chain */
	options.timeout_ms = timeout_ms;
	assert_int_equal(kv_put_async(v->client, &options, key, key, on_done, v, NULL), KV_OK);
}

/** Has the node report a backlog until it may be sent one request at a time, and has it hold the next one. */
static void view_congest(struct view *v, uint32_t held_timeout_ms)
{
	struct fake_server *f = fake_start(1);
	*v = view_make(f, fake_endpoints(f), NULL, NULL);
	fake_script(f, 0, (struct fake_step){.action = FAKE_STATUS, .retry_after_ms = 150, .count = 1});
	fake_script(f, 0, (struct fake_step){.action = FAKE_HOLD, .count = 1});
	begin_put(v, "k", kv_slice_str("v"));
	wait_done(v, 1);
	assert_int_equal(v->ok, 1);
	struct kv_options held = KV_OPTIONS_INIT;
	held.timeout_ms = held_timeout_ms;
	assert_int_equal(kv_put_async(v->client, &held, kv_slice_str("held"), kv_slice_str("v"), on_done, v, NULL),
			 KV_OK);
	while (fake_request_count(f) < 2)
		event_base_loop(v->base, EVLOOP_NONBLOCK);
}

static void a_backlog_keeps_requests_in_the_client_where_none_is_in_doubt(void **state)
{
	struct view v;
	view_congest(&v, /* held_timeout_ms= */ 0);
	struct kv_options hasty = KV_OPTIONS_INIT;
	hasty.timeout_ms = 20;
	assert_int_equal(
		kv_put_async(v.client, &hasty, kv_slice_str("hasty"), kv_slice_str("v"), on_done, &v, NULL), KV_OK);
	begin_put(&v, "patient", kv_slice_str("v"));
	wait_done(&v, 2);
	assert_int_equal(v.last, KV_DEADLINE);
	assert_int_equal(fake_request_count(v.f), 2);
	fake_release(v.f);
	wait_done(&v, 4);
	assert_int_equal(v.ok, 3);
	assert_int_equal(fake_request_count(v.f), 3);
	view_free(&v);
}

static void a_call_with_a_short_timeout_passes_a_backlog_that_fills_the_window(void **state)
{
	struct view v;
	view_congest(&v, /* held_timeout_ms= */ 0);
	begin_put(&v, "patient", kv_slice_str("v"));
	begin_put_within(&v, SEND_HURRIED_MS_MAX);
	while (fake_request_count(v.f) < 3 && v.done == 1)
		event_base_loop(v.base, EVLOOP_NONBLOCK);
	assert_true(fake_request(v.f, 2).deadline_ms <= SEND_HURRIED_MS_MAX);

	fake_release(v.f);
	wait_done(&v, 4);
	assert_int_equal(v.ok, 4);
	view_free(&v);
}

static void a_read_passes_neither_a_short_queue_nor_a_write_of_its_key(void **state)
{
	struct kv_options hurried = KV_OPTIONS_INIT;
	hurried.timeout_ms = SEND_HURRIED_MS_MAX;
	struct view v;
	view_congest(&v, /* held_timeout_ms= */ 0);
	begin_put(&v, "k", kv_slice_str("v"));
	assert_int_equal(kv_get_async(v.client, &hurried, kv_slice_str("k"), on_done, &v, NULL), KV_OK);
	while (!link_to(&v, 0)->queue.takes_turns)
		event_base_loop(v.base, EVLOOP_ONCE);
	fake_release(v.f);
	wait_done(&v, 4);
	assert_int_equal(fake_request(v.f, 2).opcode, OP_PUT);
	assert_int_equal(fake_request(v.f, 3).opcode, OP_GET);

	link_to(&v, 0)->congestion = (struct congestion){0};
	for (uint32_t round = 0; round < SEND_LANES; round++) {
		begin_put(&v, "k", kv_slice_str("v"));
		assert_int_equal(kv_get_async(v.client, &hurried, kv_slice_str("other"), on_done, &v, NULL), KV_OK);
		wait_done(&v, 6 + 2 * round);
		assert_int_equal(fake_request(v.f, 4 + 2 * round).opcode, OP_PUT);
	}
	view_free(&v);
}

static void release_after_a_backlog(struct view *v, uint32_t queued_count)
{
	while (!link_to(v, 0)->queue.takes_turns && v->done == 1)
		event_base_loop(v->base, EVLOOP_ONCE);
	fake_release(v->f);
	wait_done(v, 2 + queued_count);
}

static void a_write_does_not_pass_a_read_of_its_key(void **state)
{
	struct view v;
	view_congest(&v, /* held_timeout_ms= */ 0);
	begin_put(&v, "patient", kv_slice_str("v"));
	begin_put(&v, "another", kv_slice_str("v"));
	assert_int_equal(kv_get_async(v.client, NULL, kv_slice_str("k"), on_done, &v, NULL), KV_OK);
	begin_put_within(&v, SEND_HURRIED_MS_MAX);
	release_after_a_backlog(&v, 4);

	assert_int_equal(fake_request(v.f, 4).opcode, OP_GET);
	assert_int_equal(fake_request(v.f, 5).opcode, OP_PUT);
	assert_int_equal(v.client->engine.order_lines.count, 0);
	view_free(&v);
}

static void a_patient_burst_does_not_pass_a_hurried_one(void **state)
{
	enum { BURST = 4 };
	struct kv_options hurried = KV_OPTIONS_INIT;
	hurried.timeout_ms = SEND_HURRIED_MS_MAX;
	struct fake_server *f = fake_start(1);
	struct view v = view_make(f, fake_endpoints(f), "max_inflight", "1");
	begin_put(&v, "first", kv_slice_str("v"));
	wait_done(&v, 1);
	fake_script(f, 0, (struct fake_step){.action = FAKE_HOLD, .count = 1});
	begin_put(&v, "held", kv_slice_str("v"));
	while (fake_request_count(f) < 2)
		event_base_loop(v.base, EVLOOP_NONBLOCK);

	for (uint32_t i = 0; i < 2 * BURST; i++)
		assert_int_equal(kv_get_async(v.client, i < BURST ? &hurried : NULL,
					      kv_slice_str(i < BURST ? "hurried" : "patient"), on_done, &v, NULL),
				 KV_OK);
	release_after_a_backlog(&v, 2 * BURST);

	for (uint32_t i = 0; i < BURST; i++)
		assert_string_equal(fake_request(f, 2 + i).key, "hurried");
	view_free(&v);
}

static void a_strong_write_gets_its_time_when_it_leaves_the_queue(void **state)
{
	struct view v;
	view_congest(&v, /* held_timeout_ms= */ 0);
	struct kv_options options = KV_OPTIONS_INIT;
	const struct kv_slice key = kv_slice_str("k");
	options.level = KV_LEVEL_STRONG;
	assert_int_equal(kv_put_async(v.client, &options, key, key, on_done, &v, NULL), KV_OK);
	const struct kv_options eventual = {sizeof eventual, .level = KV_LEVEL_EVENTUAL};
	assert_int_equal(kv_put_async(v.client, &eventual, kv_slice_str("eventual"), key, on_done, &v, NULL),
			 KV_OK);
	options.timeout_ms = 50;
	assert_int_equal(kv_get_async(v.client, &options, key, on_done, &v, NULL), KV_OK);
	wait_done(&v, 2); /* the get has timed out, so the puts have waited */
	fake_release(v.f);
	wait_done(&v, 5);
	assert_int_equal(fake_request(v.f, 2).level, LEVEL_STRONG);
	assert_true(fake_request(v.f, 2).t0 > fake_request(v.f, 3).t0);
	view_free(&v);
}

/** Of three nodes, the owner of "k" reports a backlog, so that it is sent one request at a time. It holds the next. */
static struct view view_with_busy_owner(void)
{
	struct view v = view_warm(NULL, NULL);
	uint32_t owner = fake_owner(v.f, "k");
	fake_script(v.f, owner, (struct fake_step){.action = FAKE_STATUS, .retry_after_ms = 150, .count = 1});
	fake_script(v.f, owner, (struct fake_step){.action = FAKE_HOLD, .count = 1});
	begin_put(&v, "k", kv_slice_str("v"));
	wait_done(&v, 1);
	v.done = v.ok = 0;
	return v;
}

/** Has the node answer a PING, unless one is on its way, and keeps its warning fresh. */
static void keep_busy(evutil_socket_t fd, short what, void *arg)
{
	struct link *link = arg;
	link->congestion.warned_us = clock_mono_us();
	link->probe_wanted = link->pinged_us == 0;
	link_flush(link);
}

static void the_queue_of_a_busy_node_that_freezes_goes_to_another(void **state)
{
	enum { COUNT = 4 };
	struct view v = view_with_busy_owner();
	fake_freeze(v.f, fake_owner(v.f, "k"));
	for (uint32_t i = 0; i < COUNT; i++)
		begin_put_within(&v, CONGESTION_MEMORY_US / USEC_PER_MSEC);
	wait_done(&v, COUNT);
	assert_int_equal(v.ok, COUNT);
	view_free(&v);
}

static void a_busy_node_that_freezes_after_a_last_answer_is_left(void **state)
{
	struct view v = view_with_busy_owner();
	struct link *link = link_to(&v, fake_owner(v.f, "k"));
	begin_put_within(&v, CONGESTION_MEMORY_US / USEC_PER_MSEC);
	while (link->sent.count == 0 && v.done == 0)
		event_base_loop(v.base, EVLOOP_ONCE);
	keep_busy(-1, 0, link);
	while (link->pinged_us != 0 && v.done == 0)
		event_base_loop(v.base, EVLOOP_ONCE);
	fake_freeze(v.f, fake_owner(v.f, "k"));
	wait_done(&v, 1);
	assert_int_equal(v.ok, 1);
	view_free(&v);
}

static void requests_wait_for_a_busy_node_that_still_answers(void **state)
{
	enum { COUNT = 3 }; /* one is sent, the others are queued */
	struct view v = view_with_busy_owner();
	uint32_t owner = fake_owner(v.f, "k"), before = fake_request_count(v.f);
	struct event *tick = event_new(v.base, -1, EV_PERSIST, keep_busy, link_to(&v, owner));
	event_add(tick, &(struct timeval){.tv_usec = 10000});
	for (uint32_t i = 0; i < COUNT; i++)
		begin_put_within(&v, 2000);
	wait_done(&v, COUNT);
	event_free(tick);
	assert_true(fake_request_count(v.f) > before);
	for (uint32_t i = before; i < fake_request_count(v.f); i++)
		assert_int_equal(fake_request(v.f, i).node, owner);
	view_free(&v);
}

static void a_request_between_two_that_are_too_late_is_sent_when_they_end(void **state)
{
	struct view v;
	view_congest(&v, SEND_HURRIED_MS_MAX);
	begin_put_within(&v, 400);
	begin_put_within(&v, SEND_HURRIED_MS_MAX);
	begin_put_within(&v, 400);
	begin_put_within(&v, 220);
	wait_done(&v, 2); /* the last has timed out, so too little of 400 ms is left */
	fake_release(v.f);
	wait_done(&v, 5);
	assert_true(link_to(&v, 0)->queue.count == 0);
	wait_done(&v, 6);
	assert_int_equal(v.ok, 3);
	view_free(&v);
}

static void a_node_counts_as_overloaded_while_requests_grow_too_old_for_it(void **state)
{
	struct view v;
	view_congest(&v, SEND_HURRIED_MS_MAX);
	struct link *link = link_to(&v, 0);
	usec_t reported_us = link->congestion.warned_us;
	begin_put_within(&v, 1000);
	begin_put_within(&v, 300);
	wait_done(&v, 2); /* the second has timed out, so the first has less than three quarters of its time */
	fake_release(v.f);
	wait_done(&v, 4);
	assert_int_equal(v.ok, 2);
	assert_int_equal(fake_request_count(v.f), 2);
	assert_true(link->congestion.warned_us > reported_us);
	view_free(&v);
}

/** A put by a client whose first endpoint is of another cluster than its OWN_COUNT others. */
static enum kv_status put_beside_other_cluster(uint32_t own_count)
{
	CLEANUP(buf_release) struct buf endpoints = BUF_INIT;
	struct fake_server *own = fake_start(own_count), *other = fake_start(1);
	fake_become_other(other);
	buf_printf(&endpoints, "%s,%s", fake_endpoints(other), fake_endpoints(own));
	struct view v = view_make(own, buf_cstr(&endpoints), NULL, NULL);
	struct link_set *links = &v.client->engine.links;
	links->vote_widen_us = links->vote_end_us = clock_mono_us() + 20 * USEC_PER_SEC; /* no vote is late */
	begin_put(&v, "k", kv_slice_str("v"));
	wait_done(&v, 1);
	assert_int_equal(fake_request_count(other), 0);
	view_free(&v);
	fake_stop(other);
	return v.last;
}

static void most_endpoints_decide_the_cluster_and_a_tie_is_refused(void **state)
{
	assert_int_equal(put_beside_other_cluster(2), KV_OK);
	assert_int_equal(put_beside_other_cluster(1), KV_WRONG_CLUSTER);
}

static void a_map_that_arrives_during_the_vote_opens_the_links_that_wait(void **state)
{
	CLEANUP(buf_release) struct buf endpoints = BUF_INIT;
	struct fake_server *f = fake_start(3);
	fake_freeze(f, 1);
	buf_printf(&endpoints, "%s,%s", fake_address(f, 0), fake_address(f, 1));
	struct view v = view_make(f, buf_cstr(&endpoints), "connect_timeout_ms", "20000");
	struct link_set *links = &v.client->engine.links;
	links->vote_widen_us = links->vote_end_us = clock_mono_us() + 20 * USEC_PER_SEC;
	begin_put(&v, "k", kv_slice_str("v"));
	while (!link_to(&v, 0)->hello)
		event_base_loop(v.base, EVLOOP_ONCE);
	link_reach(link_to(&v, 2), clock_mono_us()); /* no endpoint, so it does not wait for the vote */
	link_flush(link_to(&v, 2));
	wait_done(&v, 1);
	assert_int_equal(v.ok, 1);
	assert_int_equal(fake_map_count(f), 1);
	view_free(&v);
}

static void a_node_whose_map_contradicts_its_greeting_is_dialled_again(void **state)
{
	struct fake_server *f = fake_start(1);
	struct view v = view_make(f, fake_endpoints(f), "cluster", "other");
	struct link *link = link_to(&v, 0);
	begin_put(&v, "k", kv_slice_str("v"));
	while (link->state != LINK_GREETING)
		event_base_loop(v.base, EVLOOP_ONCE);
	assert_int_equal(poll(&(struct pollfd){.fd = link->transport.fd, .events = POLLIN}, 1, 20000), 1);
	fake_become_other(f);
	wait_done(&v, 1);
	assert_int_equal(v.ok, 1);
	assert_int_equal(v.client->engine.links.counters.connections_failed, 1);
	view_free(&v);
}

static void a_quiet_connection_is_verified_before_a_write(void **state)
{
	struct view v = view_warm(NULL, NULL);
	for (uint32_t i = 0; i < 3; i++) {
		while (link_to(&v, i)->abandoned + link_to(&v, i)->sent.count > 0)
			event_base_loop(v.base, EVLOOP_ONCE);
	}
	for (uint32_t i = 0; i < 3; i++)
		link_to(&v, i)->heard_us = 1;
	fake_forget_connections(v.f);
	begin_put(&v, "k", kv_slice_str("v"));
	wait_done(&v, v.done + 1);
	assert_int_equal(v.last, KV_OK);
	assert_int_equal(fake_request(v.f, fake_request_count(v.f) - 1).attempt, 0);
	view_free(&v);
}

/* The clocks of these nodes stand still, so the time of the next write shows whether the reply was taken for fresh. */
static void a_reply_that_is_read_late_does_not_set_the_clock_back(void **state)
{
	enum { BUSY_MS = 100 };
	struct view v = view_warm(NULL, NULL);
	uint32_t before = fake_request_count(v.f);
	struct link *link = link_to(&v, fake_owner(v.f, "k"));
	fake_script(v.f, fake_owner(v.f, "k"), (struct fake_step){.action = FAKE_HOLD, .count = 1});
	begin_put(&v, "k", kv_slice_str("v"));
	while (fake_request_count(v.f) == before)
		event_base_loop(v.base, EVLOOP_NONBLOCK);
	fake_release(v.f);
	link->distance = (struct link_distance){.fastest_us = 1};
	for (usec_t until_us = clock_mono_us() + BUSY_MS * USEC_PER_MSEC; clock_mono_us() < until_us;)
		continue; /* a slow handler in the loop */
	wait_done(&v, v.done + 1);
	begin_put(&v, "k", kv_slice_str("v"));
	wait_done(&v, v.done + 1);
	assert_true(fake_request(v.f, before + 1).t0 >= FAKE_HLC + hlc_from_ms(BUSY_MS - 1));
	view_free(&v);
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(what_was_sent_is_dropped_while_more_is_waiting),
		cmocka_unit_test(what_a_frozen_node_does_not_take_goes_to_another),
		cmocka_unit_test(a_late_answer_makes_room_and_reports_a_backlog),
		cmocka_unit_test(a_request_that_needs_a_new_map_gets_it_while_the_client_closes),
		cmocka_unit_test(a_name_that_is_looked_up_for_longer_than_an_attempt_is_found),
		cmocka_unit_test(after_an_address_that_is_silent_the_next_one_is_tried),
		cmocka_unit_test(after_an_address_that_fails_the_same_try_goes_on_with_the_next),
		cmocka_unit_test(a_paused_node_gets_one_request_and_then_only_a_probe),
		cmocka_unit_test(new_requests_avoid_a_node_that_is_silent_before_any_has_timed_out),
		cmocka_unit_test(a_busy_node_is_preferred_to_one_that_missed_its_probe),
		cmocka_unit_test(a_node_that_answers_the_probe_is_used_again),
		cmocka_unit_test(a_request_leaves_a_slow_connection_attempt_which_goes_on),
		cmocka_unit_test(a_node_that_does_not_greet_is_probed_with_new_connections),
		cmocka_unit_test(a_node_that_returns_is_avoided_until_it_has_checked_the_password),
		cmocka_unit_test(a_slow_read_is_answered_by_another_replica),
		cmocka_unit_test(a_hedge_that_fails_or_hangs_leaves_the_read_to_the_first_replica),
		cmocka_unit_test(a_hedge_may_time_out_on_the_failing_link_that_has_its_read),
		cmocka_unit_test(a_read_behind_a_transfer_is_hedged),
		cmocka_unit_test(hedges_stop_when_their_budget_is_spent),
		cmocka_unit_test(a_backlog_keeps_requests_in_the_client_where_none_is_in_doubt),
		cmocka_unit_test(a_call_with_a_short_timeout_passes_a_backlog_that_fills_the_window),
		cmocka_unit_test(a_read_passes_neither_a_short_queue_nor_a_write_of_its_key),
		cmocka_unit_test(a_write_does_not_pass_a_read_of_its_key),
		cmocka_unit_test(a_patient_burst_does_not_pass_a_hurried_one),
		cmocka_unit_test(a_strong_write_gets_its_time_when_it_leaves_the_queue),
		cmocka_unit_test(the_queue_of_a_busy_node_that_freezes_goes_to_another),
		cmocka_unit_test(a_busy_node_that_freezes_after_a_last_answer_is_left),
		cmocka_unit_test(requests_wait_for_a_busy_node_that_still_answers),
		cmocka_unit_test(a_request_between_two_that_are_too_late_is_sent_when_they_end),
		cmocka_unit_test(a_node_counts_as_overloaded_while_requests_grow_too_old_for_it),
		cmocka_unit_test(most_endpoints_decide_the_cluster_and_a_tie_is_refused),
		cmocka_unit_test(a_map_that_arrives_during_the_vote_opens_the_links_that_wait),
		cmocka_unit_test(a_node_whose_map_contradicts_its_greeting_is_dialled_again),
		cmocka_unit_test(a_quiet_connection_is_verified_before_a_write),
		cmocka_unit_test(a_reply_that_is_read_late_does_not_set_the_clock_back),
	};
	return test_run("link", tests);
}
