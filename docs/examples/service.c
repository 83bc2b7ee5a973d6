/* SPDX-License-Identifier: Apache-2.0 */
/*
 * An HTTP service in one libevent loop, with sessions, a counter, and a cache of its configuration that follows a watch.
 * It keeps serving while nodes restart, and on the last node.
 *
 *     cc service.c $(pkg-config --cflags --libs kvclient libevent) -o service
 *     kvctl bucket create shop -c available
 *     kvctl put --bucket shop config/greeting Welcome
 *     ./service 127.0.0.1:7001,127.0.0.1:7002,127.0.0.1:7003 shop 8080
 *
 *     POST /sessions        stores the body for an hour, and returns the new session's ID
 *     GET /sessions/ID      returns it
 *     DELETE /sessions/ID   logs out
 *     POST /visits          counts a visit, and returns the count
 *     GET /config/NAME      returns a setting from the cache, with "X-Stale: true" if it may be out of date
 *     GET /metrics          returns the library's counters
 */
#include <inttypes.h>
#include <netinet/in.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/random.h>

#include <event2/buffer.h>
#include <event2/event.h>
#include <event2/http.h>
#include <kv/catalog.h>
#include <kv/watch.h>

#define SESSIONS "sessions/"
#define CONFIG   "config/"

enum { SESSION_TTL_MS = 3600 * 1000, BODY_SIZE_MAX = 4096, COUNTERS_MAX = 32, HTTP_GATEWAY_TIMEOUT = 504 };

/* An empty value means that the setting has its default. */
static struct setting {
	const char *key, *fallback;
	char value[128], next[128];
} settings[] = {{CONFIG "greeting", "Hello", "", ""}, {CONFIG "theme", "light", "", ""}};

enum { SETTING_COUNT = sizeof settings / sizeof settings[0] };

static struct {
	struct event_base *base;
	struct evhttp *http;
	struct kv_client *client;
	struct kv_options options;
	struct kv_watch *watch;
	struct event *rewatch;
	bool synced, cut_off; /* the cache is complete; its watch is not served */
	uint16_t port;
	int exit_code;
} service = {.options = KV_OPTIONS_INIT};

static void fail(const char *message)
{
	fprintf(stderr, "service: %s\n", message);
	service.exit_code = 1;
	event_base_loopbreak(service.base);
}

/* ---- The configuration cache ---- */

/* A listing arrives key by key, so changes collect in `next`, and count only while the state is complete. */
static void apply(const struct kv_event *event)
{
	if (event->type == KV_EVENT_RESYNC || event->type == KV_EVENT_SYNCED)
		service.synced = event->type == KV_EVENT_SYNCED;
	service.cut_off = event->type == KV_EVENT_UNAVAILABLE;
	for (struct setting *s = settings; s < settings + SETTING_COUNT; s++) {
		bool named = event->key.size > 0 && event->key.size == strlen(s->key) &&
			     memcmp(event->key.data, s->key, event->key.size) == 0;
		if (named && event->type == KV_EVENT_PUT)
			snprintf(s->next, sizeof s->next, "%.*s", (int)event->value.size,
				 (const char *)event->value.data);
		else if (named || event->type == KV_EVENT_RESYNC)
			s->next[0] = '\0';
		if (service.synced)
			memcpy(s->value, s->next, sizeof s->value);
	}
}

static void on_change(struct kv_watch *watch, const struct kv_error *error, const struct kv_event *event, void *arg)
{
	(void)watch, (void)arg;
	if (event) {
		apply(event);
		return;
	}
	/* An established watch rides out failures by itself. This one could not start, or has ended for good. */
	if (error->status != KV_CLOSED)
		fprintf(stderr, "service: cannot follow the configuration: %s\n", error->message);
	apply(&(struct kv_event){.type = KV_EVENT_RESYNC});
	evtimer_add(service.rewatch, &(struct timeval){.tv_sec = 1});
}

static void start_watch(evutil_socket_t fd, short what, void *arg)
{
	(void)fd, (void)what, (void)arg;
	struct kv_error err;
	struct kv_watch_options options = KV_WATCH_OPTIONS_INIT;
	options.bucket = service.options.bucket;
	options.prefix = kv_slice_str(CONFIG);
	options.initial = options.outages = true;
	kv_watch_close(service.watch);
	service.watch = NULL;
	if (kv_watch_start(service.client, &options, on_change, NULL, &service.watch, &err) != KV_OK)
		fail(err.message);
}

/* ---- Requests ---- */

/* After 503 nothing has changed, and the caller may repeat the request. After 504 it may have been applied. */
static void reply_error(struct evhttp_request *request, const struct kv_error *error)
{
	int code = error->in_doubt ? HTTP_GATEWAY_TIMEOUT : HTTP_SERVUNAVAIL;
	struct evbuffer *body = evhttp_request_get_output_buffer(request);
	evbuffer_drain(body, evbuffer_get_length(body));
	if (error->status != KV_NOT_FOUND)
		fprintf(stderr, "service: %s\n", error->message);
	evhttp_send_reply(request, error->status == KV_NOT_FOUND ? HTTP_NOTFOUND : code, NULL, NULL);
}

static void on_result(struct kv_client *client, const struct kv_error *error, const struct kv_item *item,
		      void *request)
{
	(void)client;
	if (error->status != KV_OK) {
		reply_error(request, error);
		return;
	}
	if (item->value.size > 0)
		evbuffer_add(evhttp_request_get_output_buffer(request), item->value.data, item->value.size);
	evhttp_send_reply(request, HTTP_OK, NULL, NULL);
}

static void log_in(struct evhttp_request *request, struct kv_error *err)
{
	struct evbuffer *body = evhttp_request_get_input_buffer(request);
	struct kv_options options = service.options;
	uint64_t id[2];
	char key[sizeof SESSIONS + 2 * sizeof id];
	if (getrandom(id, sizeof id, 0) != (ssize_t)sizeof id) {
		evhttp_send_error(request, HTTP_INTERNAL, NULL);
		return;
	}
	snprintf(key, sizeof key, SESSIONS "%016" PRIx64 "%016" PRIx64, id[0], id[1]);
	evbuffer_add_printf(evhttp_request_get_output_buffer(request), "%s", key + strlen(SESSIONS));
	options.ttl_ms = SESSION_TTL_MS;
	kv_put_async(service.client, &options, kv_slice_str(key),
		     kv_slice_of(evbuffer_pullup(body, -1), evbuffer_get_length(body)), on_result, request, err);
}

/* Without a quorum, one node holds the increment. The count that it returns may then be low, until the nodes merge. */
static void count_visit(struct evhttp_request *request, struct kv_error *err)
{
	struct kv_options options = service.options;
	options.may_hold = 1;
	kv_add_async(service.client, &options, kv_slice_str("visits"), 1, on_result, request, err);
}

static void show_setting(struct evhttp_request *request, const char *key)
{
	for (const struct setting *s = settings; s < settings + SETTING_COUNT; s++) {
		if (strcmp(key, s->key) != 0)
			continue;
		if (!service.synced || service.cut_off)
			evhttp_add_header(evhttp_request_get_output_headers(request), "X-Stale", "true");
		evbuffer_add_printf(evhttp_request_get_output_buffer(request), "%s",
				    s->value[0] ? s->value : s->fallback);
		evhttp_send_reply(request, HTTP_OK, NULL, NULL);
		return;
	}
	evhttp_send_error(request, HTTP_NOTFOUND, NULL);
}

static void show_metrics(struct evhttp_request *request)
{
	struct kv_counter counters[COUNTERS_MAX];
	size_t count = kv_counters(service.client, counters, COUNTERS_MAX);
	for (size_t i = 0; i < count && i < COUNTERS_MAX; i++)
		evbuffer_add_printf(evhttp_request_get_output_buffer(request), "kvclient_%s %" PRIu64 "\n",
				    counters[i].name, counters[i].value);
	evhttp_send_reply(request, HTTP_OK, NULL, NULL);
}

/* The path, without its first slash, is the key. */
static void on_request(struct evhttp_request *request, void *arg)
{
	(void)arg;
	const char *path = evhttp_uri_get_path(evhttp_request_get_evhttp_uri(request));
	const char *key = path && *path == '/' ? path + 1 : "";
	enum evhttp_cmd_type method = evhttp_request_get_command(request);
	bool is_session = strstr(key, SESSIONS) == key;
	struct kv_error err = {.status = KV_OK};
	if (method == EVHTTP_REQ_POST && strcmp(key, "sessions") == 0)
		log_in(request, &err);
	else if (method == EVHTTP_REQ_GET && is_session)
		kv_get_async(service.client, &service.options, kv_slice_str(key), on_result, request, &err);
	else if (method == EVHTTP_REQ_DELETE && is_session)
		kv_del_async(service.client, &service.options, kv_slice_str(key), on_result, request, &err);
	else if (method == EVHTTP_REQ_POST && strcmp(key, "visits") == 0)
		count_visit(request, &err);
	else if (method == EVHTTP_REQ_GET && strcmp(key, "metrics") == 0)
		show_metrics(request);
	else if (method == EVHTTP_REQ_GET)
		show_setting(request, key);
	else
		evhttp_send_error(request, HTTP_NOTFOUND, NULL);
	if (err.status != KV_OK) /* the call itself has failed, so its callback never runs */
		reply_error(request, &err);
}

/* ---- Starting and stopping ---- */

static void on_bucket(struct kv_client *client, const struct kv_error *error, uint32_t number, void *arg)
{
	(void)client, (void)arg;
	if (error->status != KV_OK) {
		fail(error->message);
		return;
	}
	struct sockaddr_in address = {0};
	socklen_t size = sizeof address;
	struct evhttp_bound_socket *bound = evhttp_bind_socket_with_handle(service.http, "127.0.0.1", service.port);
	if (!bound || getsockname(evhttp_bound_socket_get_fd(bound), (struct sockaddr *)&address, &size) != 0) {
		fail("cannot listen on that port");
		return;
	}
	service.options.bucket = number;
	event_active(service.rewatch, EV_TIMEOUT, 0);
	printf("listening on 127.0.0.1:%u\n", ntohs(address.sin_port));
	fflush(stdout);
}

static void on_log(enum kv_log_level level, const char *event, const char *message, void *arg)
{
	(void)arg;
	if (level <= KV_LOG_INFO)
		fprintf(stderr, "service: %s: %s\n", event, message);
}

static void on_terminate(evutil_socket_t number, short what, void *arg)
{
	(void)number, (void)what, (void)arg;
	event_base_loopbreak(service.base);
}

static void serve(const char *endpoints, const char *bucket)
{
	struct kv_error err;
	struct kv_config *config = kv_config_new();
	kv_config_set_event_base(config, service.base);
	kv_config_set_log(config, on_log, NULL);
	if (kv_config_set(config, "endpoints", endpoints, &err) == KV_OK &&
	    kv_config_set(config, "timeout_ms", "10000", &err) == KV_OK &&
	    kv_open(config, &service.client, &err) == KV_OK &&
	    kv_bucket_find_async(service.client, bucket, /* timeout_ms= */ 0, on_bucket, NULL, &err) == KV_OK)
		event_base_dispatch(service.base);
	else
		fail(err.message);
	kv_config_free(config);
	kv_close(service.client, /* drain_ms= */ 0); /* runs the remaining callbacks, which need the HTTP server */
	kv_watch_close(service.watch);
}

int main(int argc, char **argv)
{
	if (argc != 4) {
		fprintf(stderr, "usage: service HOST:PORT[,HOST:PORT...] BUCKET HTTP_PORT\n");
		return 2;
	}
	signal(SIGPIPE, SIG_IGN); /* for libevent's HTTP server */
	service.port = (uint16_t)strtoul(argv[3], NULL, 10);
	service.base = event_base_new();
	if (!service.base)
		return 1;
	service.http = evhttp_new(service.base);
	service.rewatch = evtimer_new(service.base, start_watch, NULL);
	struct event *terminate = evsignal_new(service.base, SIGTERM, on_terminate, NULL);
	if (!service.http || !service.rewatch || !terminate || evsignal_add(terminate, NULL) != 0)
		return 1;
	evhttp_set_max_body_size(service.http, BODY_SIZE_MAX);
	evhttp_set_default_content_type(service.http, "text/plain");
	evhttp_set_gencb(service.http, on_request, NULL);
	serve(argv[1], argv[2]);
	event_free(terminate);
	event_free(service.rewatch);
	evhttp_free(service.http);
	event_base_free(service.base);
	return service.exit_code;
}
