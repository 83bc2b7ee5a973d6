/* SPDX-License-Identifier: Apache-2.0 */
#include "server/status/insight.h"

#include <pthread.h>
#include <unistd.h>

#include "base/clock.h"
#include "server/status/http_gate.h"
#include "server/status/metrics.h"
#include "server/status/overview.h"
#include "server/status/page_data.h"
#include "server/status/readiness.h"
#include "server/status/status_json.h"

struct insight {
	struct server *server;
	struct loop loop;
	pthread_t thread;
	struct http http;
	const struct http_client *client; /* whose request is being answered */
	struct loop_timer step;
	struct arena arena; /* of the model */
	struct status model;
	usec_t model_us;                    /* when it was collected; 0: never */
	const struct http_request *request; /* while it is answered */
	struct trend trend;
	struct hist recent_us[OPSTATS_OP_COUNT][OPSTATS_LEVEL_COUNT];
};

static void refresh(struct insight *i)
{
	usec_t now_us = clock_mono_us();
	if (i->model_us != 0 && now_us < i->model_us + INSIGHT_FRESH_US)
		return;
	status_collect(i->server, &i->arena, &i->model);
	i->model_us = now_us;
	trend_take(&i->trend, &i->model, now_us);
}

static void on_step(void *data)
{
	struct insight *i = data;
	refresh(i);
	loop_timer_set(&i->step, clock_mono_us() + TREND_STEP_US);
}

/* ---- Pages ---- */

static void get_health(struct insight *i, struct http_answer *answer)
{
	answer->code = 200;
	buf_append_str(&answer->body, "ok\n");
}

static void get_readiness(struct insight *i, struct http_answer *answer)
{
	struct readiness_query query;
	const char *flaw = readiness_parse(i->request, &query);
	if (flaw) {
		answer->code = 400;
		buf_append_str(&answer->body, flaw);
	} else {
		refresh(i);
		answer->code = readiness_judge(&i->model, query, &answer->body) ? 200 : 503;
	}
	buf_append_u8(&answer->body, '\n');
}

static void get_stop_check(struct insight *i, struct http_answer *answer)
{
	refresh(i);
	answer->code = cluster_health_may_stop(&i->model.health) ? 200 : 503;
	/* Without names: the page needs no login. */
	cluster_health_stop_words(&i->model.health, /* names= */ false, &answer->body);
	buf_append_u8(&answer->body, '\n');
}

static struct metrics_view look(struct insight *i)
{
	refresh(i);
	trend_recent(&i->trend, &i->model, i->recent_us);
	return (struct metrics_view){
		.now = &i->model, .recent_us = i->recent_us, .hides_names = !http_gate_shows_details(i->client)};
}

static void get_metrics(struct insight *i, struct http_answer *answer)
{
	const struct metrics_view view = look(i);
	answer->code = 200;
	answer->type = "text/plain; version=0.0.4; charset=utf-8";
	metrics_write(&view, &answer->body);
}

static void get_status(struct insight *i, struct http_answer *answer)
{
	const struct metrics_view view = look(i);
	answer->code = 200;
	answer->type = "application/json";
	status_json(&view, &i->trend, clock_wall_us(), http_gate_shows_details(i->client), &answer->body);
}

static void get_cluster(struct insight *i, struct http_answer *answer)
{
	const struct overview_round *round = overview_take(i->server, i->client->asked_us);
	answer->code = round ? 200 : HTTP_LATER;
	if (!round)
		return;
	refresh(i);
	const struct catalog *catalog = shard_catalog(i->server->shards[0]);
	answer->type = "application/json";
	overview_json(round, &i->model, catalog, http_gate_shows_details(i->client), &answer->body);
	catalog_unref(catalog);
}

static void get_page(struct insight *i, struct http_answer *answer)
{
	answer->code = 200;
	answer->type = "text/html; charset=utf-8";
	answer->extra = "Content-Security-Policy: " PAGE_POLICY "\r\nReferrer-Policy: no-referrer\r\n";
	buf_append(&answer->body, page_bytes, sizeof page_bytes);
}

static void on_request(void *owner, struct http_client *client, const struct http_request *request,
		       struct http_answer *answer)
{
	static const struct {
		const char *path;
		void (*get)(struct insight *i, struct http_answer *answer);
		bool open; /* needs no login */
	} pages[] = {{"/", get_page, false},
		     {"/metrics", get_metrics, false},
		     {"/status.json", get_status, false},
		     {"/cluster.json", get_cluster, false},
		     {"/healthz", get_health, true},
		     {"/readyz", get_readiness, true},
		     {"/ok-to-stop", get_stop_check, true}};
	struct insight *i = owner;
	i->request = request;
	i->client = client;
	for (size_t k = 0; k < ARRAY_SIZE(pages); k++) {
		if (slice_equal(request->path, slice_str(pages[k].path)) &&
		    (pages[k].open || http_gate_admit(i->server, client, request, answer)))
			pages[k].get(i, answer);
	}
}

/* ---- The thread ---- */

static void *insight_main(void *data)
{
	struct insight *i = data;
	on_step(i);
	loop_run(&i->loop);
	return NULL;
}

void insight_free(struct insight *i)
{
	if (!i)
		return;
	http_stop(&i->http);
	loop_timer_release(&i->step);
	loop_release(&i->loop);
	arena_release(&i->arena);
	trend_release(&i->trend);
	free(i);
}

enum kv_status insight_start(struct server *server, int fd, struct insight **ret, struct error *err)
{
	struct insight *i = xcalloc(1, sizeof *i);
	i->server = server;
	enum kv_status status = loop_init(&i->loop, err);
	if (status != KV_OK) {
		free(i);
		close(fd);
		return status;
	}
	trend_init(&i->trend);
	loop_timer_init(&i->step, &i->loop, on_step, i);
	http_start(&i->http, fd,
		   &(struct http_config){.loop = &i->loop,
					 .tls = server->config->tls_http ? server->tls : NULL,
					 .plain_too = server->config->tls_mode != TLS_REQUIRED,
					 .answer = on_request,
					 .forget = http_gate_forget,
					 .owner = i});
	int failed = pthread_create(&i->thread, NULL, insight_main, i);
	KV_ASSERT(failed == 0);
	pthread_setname_np(i->thread, "kvd-http");
	*ret = i;
	return KV_OK;
}

/** The order to end; on the stack of who waits for it. */
struct insight_stop {
	struct loop_item item;
	struct loop *loop;
};

static void run_stop(struct loop_item *item, bool live)
{
	struct insight_stop *stop = container_of(item, struct insight_stop, item);
	(void)live;
	loop_stop(stop->loop);
}

void insight_stop(struct insight *i)
{
	if (!i)
		return;
	struct insight_stop stop = {.item.run = run_stop, .loop = &i->loop};
	loop_post(&i->loop, &stop.item);
	pthread_join(i->thread, NULL);
}
