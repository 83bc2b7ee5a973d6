/* SPDX-License-Identifier: Apache-2.0 */
/* The exporter against a scripted collector. What a live collector gets is tested in tests/cli/trace.py. */
#include "tests/support/test.h"

#include <poll.h>
#include <unistd.h>

#include "base/clock.h"
#include "server/status/exporter.h"
#include "server/status/otlp_reply.h"
#include "server/sys/listener.h"
#include "tests/support/resolver.h"

enum { PATIENCE_MS = 30000, LOOK_MS = 2 };

static struct traces traces;
static struct server_stats stats;
static int listening;
static char collector[ADDRESS_TEXT_SIZE];

static int set_up(void **state)
{
	struct address bound;
	char text[ADDRESS_TEXT_SIZE];
	stats = (struct server_stats){0};
	traces_init(&traces);
	if (listener_bind("127.0.0.1:0", 0, &listening, &bound, NULL) != KV_OK)
		return -1;
	address_format(&bound, text);
	snprintf(collector, sizeof collector, "collector.slow%s", strrchr(text, ':'));
	return 0;
}

static int tear_down(void **state)
{
	traces_release(&traces);
	return close(listening);
}

static void keep_one(void)
{
	const struct timeline_span span = {.kind = SPAN_REQUEST, .peer = NODE_NONE, .id = 1};
	const struct msg_timeline timeline = {
		.context = {.trace_hi = 1, .trace_lo = 2}, .opcode = OP_PUT, .span_count = 1, .spans = &span};
	traces_keep(&traces, &timeline, /* wall_us= */ 1);
}

static struct exporter *start(void)
{
	struct traces *all[] = {&traces};
	return exporter_new(&(struct exporter_config){
		.collector = collector, .source = {"n0", "1"}, .traces = all, .count = 1, .stats = &stats});
}

#define wait_until(condition)                                                                                      \
	for (usec_t until_us_ = clock_mono_us() + PATIENCE_MS * USEC_PER_MSEC; !(condition);) {                    \
		assert_true(clock_mono_us() < until_us_);                                                          \
		poll(NULL, 0, LOOK_MS);                                                                            \
	}

static void the_name_is_looked_up_and_the_traces_are_sent(void **state)
{
	static const char expected[] = "POST /v1/traces HTTP/1.1\r\n";
	char got[sizeof expected] = "";
	unsigned asked = resolver_asked();
	struct exporter *e = start();
	keep_one();
	wait_until(resolver_asked() == asked + 1);
	resolver_let_go(/* open= */ false);
	int fd;
	wait_until((fd = accept4(listening, NULL, NULL, SOCK_CLOEXEC)) >= 0);
	ssize_t size = recv(fd, got, sizeof expected - 1, MSG_WAITALL);
	assert_int_equal(size, sizeof expected - 1);
	assert_string_equal(got, expected);
	close(fd);
	exporter_free(e);
}

static void a_resolver_that_does_not_answer_keeps_no_node_from_ending(void **state)
{
	unsigned asked = resolver_asked(), answered = resolver_answered();
	struct exporter *e = start();
	keep_one();
	wait_until(resolver_asked() == asked + 1);
	exporter_free(e); /* returns after its farewell, though nobody has answered */
	assert_int_equal(resolver_answered(), answered);
	assert_int_equal(stats_get(&stats.traces_dropped), 1);
	resolver_let_go(/* open= */ false);
	wait_until(resolver_answered() == answered + 1);
}

/** Accepts one request and reads it whole. Returns the connection; *RET_TRACES is the number of traces in the request. */
static int receive(uint64_t *ret_traces)
{
	CLEANUP(buf_release) struct buf got = BUF_INIT;
	int fd;
	wait_until((fd = accept4(listening, NULL, NULL, SOCK_CLOEXEC)) >= 0);
	for (const char *body = NULL;
	     !body || strlen(body + 4) < strtoul(strstr(buf_cstr(&got), "Content-Length:") + 15, NULL, 10);) {
		char part[4096];
		ssize_t size = recv(fd, part, sizeof part, 0);
		assert_true(size > 0);
		buf_append(&got, part, (size_t)size);
		body = strstr(buf_cstr(&got), "\r\n\r\n");
	}
	*ret_traces = 0;
	for (const char *at = buf_cstr(&got); (at = strstr(at, "\"traceId\"")); at++)
		++*ret_traces;
	return fd;
}

/** Answers the next request; returns the number of its traces. HEAD is the status line's end and any headers. */
static uint64_t answer(const char *head, const char *body)
{
	CLEANUP(buf_release) struct buf reply = BUF_INIT;
	uint64_t count;
	int fd = receive(&count);
	buf_printf(&reply, "HTTP/1.1 %s\r\nContent-Length: %zu\r\n\r\n%s", head, strlen(body), body);
	assert_true(send(fd, reply.data, reply.size, MSG_NOSIGNAL) > 0);
	close(fd);
	return count;
}

/** The collector is at the second address of its name, and COUNT traces wait. */
static struct exporter *start_with(unsigned count)
{
	char port[8];
	snprintf(port, sizeof port, "%s", strrchr(collector, ':'));
	snprintf(collector, sizeof collector, "collector.two%s", port);
	for (unsigned i = 0; i < count; i++)
		keep_one();
	return start();
}

static void finish(struct exporter *e, uint64_t exported, uint64_t dropped)
{
	wait_until(stats_get(&stats.traces_exported) + stats_get(&stats.traces_dropped) >= exported + dropped);
	exporter_free(e);
	assert_int_equal(stats_get(&stats.traces_exported), exported);
	assert_int_equal(stats_get(&stats.traces_dropped), dropped);
	assert_int_equal(accept4(listening, NULL, NULL, SOCK_CLOEXEC), -1); /* nothing else was sent */
}

static void every_address_of_the_name_is_tried(void **state)
{
	struct exporter *e = start_with(3);
	assert_int_equal(answer("200 OK", "{}"), 3);
	finish(e, 3, 0);
}

/* At one request an interval, this backlog would outlast the test's patience. */
static void a_backlog_is_sent_without_pauses(void **state)
{
	enum { ROUNDS = 100 };
	usec_t until_us = clock_mono_us() + PATIENCE_MS * USEC_PER_MSEC;
	struct exporter *e = start_with(TRACES_KEPT);
	for (uint64_t kept = TRACES_KEPT, got = 0, count; got < kept; got += count) {
		static const char ok[] = "HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n";
		int fd = receive(&count);
		for (uint64_t i = 0; i < count && kept < ROUNDS * TRACES_KEPT; i++, kept++)
			keep_one();
		assert_int_equal(send(fd, ok, sizeof ok - 1, MSG_NOSIGNAL), sizeof ok - 1);
		close(fd);
		assert_true(clock_mono_us() < until_us);
	}
	finish(e, ROUNDS * TRACES_KEPT, 0);
}

static void rejected_spans_count_as_dropped_and_are_not_sent_again(void **state)
{
	struct exporter *e = start_with(5);
	answer("200 OK", "{\"partialSuccess\":{\"rejectedSpans\":\"2\",\"errorMessage\":\"too old\"}}");
	finish(e, 3, 2);
}

static void a_retry_waits_as_long_as_the_collector_asks(void **state)
{
	struct exporter *e = start_with(2);
	answer("503 Service Unavailable", "");
	usec_t before_us = clock_mono_us();
	answer("429 Too Many Requests\r\nRetry-After: 2", "");
	assert_int_equal(answer("200 OK", ""), 2);
	assert_true(clock_mono_us() - before_us >= 2 * USEC_PER_SEC);
	finish(e, 2, 0);
}

static void a_batch_without_a_reply_is_sent_again(void **state)
{
	uint64_t count;
	struct exporter *e = start_with(2);
	close(receive(&count));
	close(receive(&count));
	assert_int_equal(answer("200 OK", ""), 2);
	finish(e, 2, 0);
}

static void a_collector_that_never_replies_costs_the_batch_in_the_end(void **state)
{
	uint64_t count;
	struct exporter *e = start_with(2);
	for (int i = 0; i < 5; i++)
		close(receive(&count));
	finish(e, 0, 2);
}

static void a_pause_keeps_no_node_from_ending(void **state)
{
	struct exporter *e = start_with(2);
	answer("429 Too Many Requests\r\nRetry-After: 99999999999999999999999", "");
	exporter_free(e);
	finish(NULL, 0, 2);
}

static void a_refused_request_is_not_sent_again(void **state)
{
	struct exporter *e = start_with(2);
	answer("400 Bad Request\r\nRetry-After: 0", "{\"message\":\"no\"}");
	finish(e, 0, 2);
}

static void a_reply_has_a_size_limit(void **state)
{
	static char large[80 << 10] = "200 OK\r\nX: ";
	memset(large + strlen(large), 'x', sizeof large - 1 - strlen(large));
	struct exporter *e = start_with(1);
	answer(large, "");
	wait_until(stats_get(&stats.traces_dropped) == 1);
	keep_one();
	answer("200 OK", large);
	finish(e, 0, 2);
}

static struct otlp_reply read_reply(int status, const char *retry_after, const char *body)
{
	struct otlp_reply reply;
	otlp_reply_read(status, retry_after, slice_str(body), /* wall_us= */ 60 * USEC_PER_SEC, &reply);
	return reply;
}

static void replies_are_read_in_all_their_forms(void **state)
{
	assert_int_equal(read_reply(503, "7", "").retry_after_us, 7 * USEC_PER_SEC);
	assert_int_equal(read_reply(503, "Thu, 01 Jan 1970 00:01:30 GMT", "").retry_after_us, 30 * USEC_PER_SEC);
	const char *const no_pause[] = {NULL, "", "-1", "soon", "Thu, 01 Jan 1970 00:00:30 GMT"};
	for (size_t i = 0; i < ARRAY_SIZE(no_pause); i++)
		assert_int_equal(read_reply(503, no_pause[i], "").retry_after_us, 0);
	assert_int_equal(read_reply(200, NULL, "{\"partialSuccess\":{\"rejectedSpans\":4}}").rejected_spans, 4);
	const char *const all_taken[] = {"",
					 "ok",
					 "[]",
					 "{\"partialSuccess\":{}}",
					 "{\"partialSuccess\":3}",
					 "{\"partialSuccess\":{\"rejectedSpans\":-4,\"errorMessage\":[]}}"};
	for (size_t i = 0; i < ARRAY_SIZE(all_taken); i++) {
		assert_int_equal(read_reply(200, NULL, all_taken[i]).verdict, OTLP_ACCEPTED);
		assert_int_equal(read_reply(200, NULL, all_taken[i]).rejected_spans, 0);
	}
	assert_int_equal(read_reply(502, NULL, "").verdict, OTLP_RETRY);
	assert_int_equal(read_reply(504, NULL, "").verdict, OTLP_RETRY);
	assert_int_equal(read_reply(500, NULL, "").verdict, OTLP_REFUSED);
	struct otlp_reply refused = read_reply(400, NULL, "{\"code\":3,\"message\":\"bad span\"}");
	assert_string_equal(refused.message, "bad span");
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(the_name_is_looked_up_and_the_traces_are_sent, set_up, tear_down),
		cmocka_unit_test_setup_teardown(a_resolver_that_does_not_answer_keeps_no_node_from_ending, set_up,
						tear_down),
		cmocka_unit_test_setup_teardown(every_address_of_the_name_is_tried, set_up, tear_down),
		cmocka_unit_test_setup_teardown(a_backlog_is_sent_without_pauses, set_up, tear_down),
		cmocka_unit_test_setup_teardown(rejected_spans_count_as_dropped_and_are_not_sent_again, set_up,
						tear_down),
		cmocka_unit_test_setup_teardown(a_retry_waits_as_long_as_the_collector_asks, set_up, tear_down),
		cmocka_unit_test_setup_teardown(a_batch_without_a_reply_is_sent_again, set_up, tear_down),
		cmocka_unit_test_setup_teardown(a_collector_that_never_replies_costs_the_batch_in_the_end, set_up,
						tear_down),
		cmocka_unit_test_setup_teardown(a_pause_keeps_no_node_from_ending, set_up, tear_down),
		cmocka_unit_test_setup_teardown(a_refused_request_is_not_sent_again, set_up, tear_down),
		cmocka_unit_test_setup_teardown(a_reply_has_a_size_limit, set_up, tear_down),
		cmocka_unit_test(replies_are_read_in_all_their_forms),
	};
	return test_run("exporter", tests);
}
