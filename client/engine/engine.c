/* SPDX-License-Identifier: Apache-2.0 */
#include "client/engine/engine.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "client/engine/fork.h"
#include "client/engine/work.h"
#include "proto/opcode.h"
#include "proto/region.h"
#include "proto/request_facts.h"

enum {
	MAP_PAUSE_MS = 100, /* between two questions for a map that bring nothing new */
};

/* Whose completions this thread runs just now. What they submit is taken in the same turn, so nobody has to be woken for it. */
static _Thread_local struct engine *completing;

static void on_wake(void *arg);
static void on_timer(void *arg);
static void map_done(struct request *r);
static bool enter(struct link_set *links);
static void leave(struct link_set *links);
static const struct link_events events;

static void init_lists(struct engine *e)
{
	ilist_init(&e->ready);
	ilist_init(&e->parked);
	ilist_init(&e->finished);
	ilist_init(&e->active);
	ilist_init(&e->links.dirty);
	ilist_init(&e->submitted);
	ilist_init(&e->works);
}

enum kv_status engine_init(struct engine *e, const struct kv_config *config, struct kv_error *err)
{
	*e = (struct engine){.config = *config, .links = {.events = &events, .config = &e->config, .wake_fd = -1}};
	enum kv_status status = link_set_init(&e->links, err);
	if (status != KV_OK)
		return status;
	retry_budget_init(&e->budget, MAX(config->max_inflight, 10u));
	e->hedge_budget = e->budget;
	e->session = kv_session_new();
	e->session->is_private = true;
	locality_init(&e->locality, config);
	init_lists(e);
	pthread_mutex_init(&e->lock, NULL);
	pthread_mutex_init(&e->turn_lock, NULL);
	return KV_OK;
}

static enum kv_status attach(struct engine *e, struct kv_error *err)
{
	KV_ASSERT(e->links.wake_fd < 0);
	e->links.wake_fd = eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC);
	e->wake = (struct loop_source){.on_readable = on_wake, .arg = e};
	if (e->links.wake_fd < 0 || !client_loop_open(&e->links.loop, e->config.base, on_timer, e) ||
	    !client_loop_add(&e->links.loop, &e->wake, e->links.wake_fd, EPOLLIN))
		return client_error(err, KV_OVERLOADED, "cannot create an event loop: %s", strerror(errno));
	rng_init(&e->links.rng, rng_entropy());
	uint64_t name;
	do
		name = rng_entropy();
	while (name == 0);
	lanes_init(&e->lanes, name);
	e->spare_lines = order_line_pool();
	e->armed_us = USEC_NEVER;
	return KV_OK;
}

static void detach(struct engine *e)
{
	client_loop_remove(&e->links.loop, &e->wake);
	client_loop_close(&e->links.loop);
	hmap_release(&e->order_lines);
	pool_release(&e->spare_lines);
	if (e->links.wake_fd >= 0)
		close(e->links.wake_fd);
	e->links.wake_fd = -1;
	lanes_release(&e->lanes);
}

static void *thread_main(void *arg)
{
	struct engine *e = arg;
	client_loop_run(&e->links.loop);
	e->thread_ended = true;
	return NULL;
}

enum kv_status engine_start_thread(pthread_t *thread, void *(*run)(void *arg), void *arg, struct kv_error *err)
{
	sigset_t all, before;
	sigfillset(&all);
	pthread_sigmask(SIG_SETMASK, &all, &before);
	int failed = pthread_create(thread, NULL, run, arg);
	pthread_sigmask(SIG_SETMASK, &before, NULL);
	return failed ? client_error(err, KV_OVERLOADED, "cannot start a thread: %s", strerror(failed)) : KV_OK;
}

enum kv_status engine_start(struct engine *e, struct kv_error *err)
{
	enum kv_status status = attach(e, err);
	if (e->config.base)
		e->turn_thread = e->thread = pthread_self();
	else if (status == KV_OK)
		status = engine_start_thread(&e->thread, thread_main, e, err);
	if (status != KV_OK)
		detach(e);
	return status;
}

/*
 * The caller's loop still has events on our descriptors, and shares its epoll instance with the parent until event_reinit. So the
 * numbers stay open, but on a stand-in: event_reinit finds them valid, and deleting their events cannot delete the parent's.
 */
static int make_stand_in(int number)
{
	int fd = eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC);
	if (fd < 0 || fd == number)
		return fd;
	number = dup3(fd, number, O_CLOEXEC);
	close(fd);
	return number;
}

void engine_disown(struct engine *e)
{
	completing = NULL;
	if (e->inherited)
		return; /* the parent had not used it either */
	e->inherited = true;
	close(e->links.wake_fd);
	e->links.wake_fd = e->config.base ? make_stand_in(e->links.wake_fd) : -1;
	client_loop_disown(&e->links.loop);
	for (uint32_t i = 0; i < e->links.count; i++)
		link_disown(e->links.all[i], e->links.wake_fd);
}

void engine_forget(struct engine *e)
{
	KV_ASSERT(e->inherited);
	init_lists(e);
	link_set_forget(&e->links);
	for (uint32_t i = 0; i < e->links.count; i++)
		link_forget(e->links.all[i]);
	e->submitted_count = e->submitted_bytes = 0;
	e->work_count = 0;
	memset(&e->crowd, 0, sizeof e->crowd);
	e->links.counters.requests_pending = 0;
	e->wake_sent = e->map_wanted = e->polls_cancelled = false;
	detach(e);
}

void engine_release(struct engine *e)
{
	KV_ASSERT(ilist_is_empty(&e->active));
	KV_ASSERT(ilist_is_empty(&e->submitted));
	for (uint32_t i = 0; i < e->links.count; i++)
		link_free(e->links.all[i]);
	tls_free(e->links.tls);
	detach(e);
	session_unref(e->session);
	defaults_cache_release(&e->defaults);
	route_release(&e->route);
	iheap_release(&e->links.timers);
}

void engine_release_locks(struct engine *e)
{
	pthread_mutex_destroy(&e->lock);
	pthread_mutex_destroy(&e->turn_lock);
}

/* ---- Handing in ---- */

/* Bytes that R keeps in memory. */
static size_t request_bytes(const struct request *r)
{
	return opcode_body(r->msg.opcode, false) == BODY_REQUEST ? request_size(&r->msg.request) : 0;
}

/* The lock is held. */
static void wake(const struct engine *e)
{
	CANCEL_POSTPONED;
	(void)eventfd_write(e->links.wake_fd, 1);
}

enum intake { INTAKE_OPEN, INTAKE_CLOSED, INTAKE_FULL, INTAKE_CROWDED };

/* Whether the queue takes COUNT requests of BYTES in all. The lock is held. */
static enum intake intake_for(const struct engine *e, struct request *const *requests, size_t count, size_t bytes)
{
	if (e->closing)
		return INTAKE_CLOSED;

	/* A refusal would end its watch, or lose a lease. There are only as many of these as watches and threads. */
	if (request_is_poll(requests[0]) || requests[0]->blocks_caller)
		return INTAKE_OPEN;

	size_t total_count = e->submitted_count + count, total_bytes = e->submitted_bytes + bytes;
	if (total_count > SUBMITTED_MAX || total_bytes > SUBMITTED_BYTES_MAX)
		return INTAKE_FULL;

	bool needs_reserve = total_count > SUBMITTED_MAX - SUBMITTED_MAX / CROWD_RESERVE_SHARE ||
			     total_bytes > SUBMITTED_BYTES_MAX - SUBMITTED_BYTES_MAX / CROWD_RESERVE_SHARE;
	for (size_t i = 0; needs_reserve && i < count; i++) {
		if (order_is_crowded(&e->crowd, requests[i]))
			return INTAKE_CROWDED;
	}
	return INTAKE_OPEN;
}

static enum kv_status submit(struct engine *e, struct request *const *requests, size_t count, struct kv_error *err)
{
	enum kv_status status = fork_resume(e, err);
	if (status != KV_OK)
		return status;

	size_t bytes = 0;
	for (size_t i = 0; i < count; i++)
		bytes += request_bytes(requests[i]);

	pthread_mutex_lock(&e->lock);
	enum intake intake = intake_for(e, requests, count, bytes);
	if (intake == INTAKE_OPEN) {
		for (size_t i = 0; i < count; i++)
			ilist_push_back(&e->submitted, &requests[i]->place);
		e->submitted_count += count;
		e->submitted_bytes += bytes;
		if (!e->wake_sent && completing != e)
			wake(e);
		e->wake_sent = true;
	}
	pthread_mutex_unlock(&e->lock);

	if (intake == INTAKE_CLOSED)
		return client_error(err, KV_CLOSED, "the client is closed");
	if (intake == INTAKE_FULL)
		return client_error(err, KV_OVERLOADED,
				    "the client's queue is full (%u requests or %u MiB): wait for some to finish",
				    SUBMITTED_MAX, SUBMITTED_BYTES_MAX >> 20);
	if (intake == INTAKE_CROWDED)
		return client_error(
			err, KV_OVERLOADED,
			"the client's queue is full for this key, which is written faster than it is stored: wait for some of its writes to finish");
	return KV_OK;
}

enum kv_status engine_submit(struct engine *e, struct request *const *requests, size_t count, struct kv_error *err)
{
	enum kv_status status = submit(e, requests, count, err);
	if (status != KV_OK)
		request_not_accepted(requests[0], err);
	return status;
}

void engine_close(struct engine *e, unsigned drain_ms)
{
	pthread_mutex_lock(&e->lock);
	e->closing = true;
	e->drain_ms = drain_ms;
	wake(e);
	pthread_mutex_unlock(&e->lock);
}

void engine_cancel_polls(struct engine *e)
{
	pthread_mutex_lock(&e->lock);
	if (!e->polls_cancelled)
		wake(e);
	e->polls_cancelled = true;
	pthread_mutex_unlock(&e->lock);
}

/* Ending a poll ends no other request, so the next one stays in the list. */
static void end_polls(struct engine *e)
{
	for (struct ilink *l = ilist_first(&e->active), *next; l; l = next) {
		struct request *r = container_of(l, struct request, active);
		next = ilist_next(&e->active, l);
		if (request_is_poll(r) && e->draining)
			request_fail(r, KV_CLOSED, "the client was closed");
		else if (r->cancelled && *r->cancelled)
			request_fail(r, KV_CLOSED, "the watch was cancelled");
	}
}

static void take_submitted(struct engine *e)
{
	struct ilist taken;
	ilist_init(&taken);
	pthread_mutex_lock(&e->lock);
	struct ilink *l;
	while ((l = ilist_pop_front(&e->submitted)))
		ilist_push_back(&taken, l);
	e->wake_sent = false;
	bool polls_end = e->polls_cancelled || (e->closing && !e->draining);
	e->polls_cancelled = false;
	if (e->closing && !e->draining) {
		e->draining = true;
		e->drain_until_us = clock_mono_us() + e->drain_ms * USEC_PER_MSEC;
	}
	pthread_mutex_unlock(&e->lock);
	while ((l = ilist_pop_front(&taken)))
		request_start(container_of(l, struct request, place), e);
	if (polls_end)
		end_polls(e);
}

static void on_wake(void *arg)
{
	struct engine *e = arg;
	if (!enter(&e->links))
		return;
	eventfd_t count;
	(void)eventfd_read(e->links.wake_fd, &count);
	take_submitted(e);
	work_collect(e);
	for (uint32_t i = 0; i < e->links.count; i++)
		link_poll_lookup(e->links.all[i]);
	leave(&e->links);
}

/* ---- Time ---- */

static void fire_due(struct engine *e)
{
	usec_t now_us = clock_mono_us();
	struct iheap_item *first;
	while ((first = iheap_first(&e->links.timers)) && first->key <= now_us) {
		iheap_remove(&e->links.timers, first);
		struct timer *timer = container_of(first, struct timer, item);
		timer->fire(timer);
	}
}

static void on_timer(void *arg)
{
	struct engine *e = arg;
	if (!enter(&e->links))
		return;
	e->armed_us = USEC_NEVER;
	fire_due(e);
	leave(&e->links);
}

/* Only ever to an earlier time: deadlines are put off with each request, and a timer that fires early finds nothing to do. */
static void arm_timer(struct engine *e)
{
	struct iheap_item *first = iheap_first(&e->links.timers);
	usec_t due_us = first ? first->key : USEC_NEVER;
	if (e->draining)
		due_us = MIN(due_us, e->drain_until_us);
	if (due_us >= e->armed_us)
		return;
	e->armed_us = due_us;
	usec_t now_us = clock_mono_us();
	client_loop_set_timer(&e->links.loop, due_us > now_us ? due_us - now_us : 0);
}

/* ---- The turn ---- */

static struct engine *engine_of(struct link_set *links) { return container_of(links, struct engine, links); }

/* False: the event was the parent process's. */
static bool enter(struct link_set *links)
{
	struct engine *e = engine_of(links);
	/* The thread of a restarted client may begin before `inherited` is cleared; only the caller's loop survives a fork. */
	if (e->config.base && e->inherited) {
		(void)!fork_resume(e, NULL); /* the next call reports an error */
		return false;
	}
	pthread_mutex_lock(&e->turn_lock);
	atomic_store_explicit(&e->turn_thread, pthread_self(), memory_order_relaxed);
	return true;
}

bool engine_is_callers_loop(const struct engine *e)
{
	pthread_t self = pthread_self();
	return e->config.base &&
	       (e->inherited || pthread_equal(self, e->thread) || pthread_equal(self, e->turn_thread));
}

/* False: the program's callback has forked, and this is the child, which holds no lock and must leave the turn alone. */
static bool complete(struct engine *e, struct request *r)
{
	if (r->internal) {
		r->done(r);
		return true;
	}
	unsigned generation = fork_generation();
	pthread_mutex_unlock(&e->turn_lock);
	r->done(r);
	if (fork_generation() != generation)
		return false;
	pthread_mutex_lock(&e->turn_lock);
	return true;
}

/* Requests whose completion is due are gone once it ran; the count goes down first, so that it may submit again. As `complete`. */
static bool run_finished(struct engine *e)
{
	size_t count = 0, own = 0, bytes = 0;
	for (struct ilink *l = ilist_first(&e->finished); l; l = ilist_next(&e->finished, l)) {
		count++;
		const struct request *r = container_of(l, struct request, place);
		own += r->internal;
		bytes += r->internal ? 0 : request_bytes(r);
	}
	pthread_mutex_lock(&e->lock);
	KV_ASSERT(e->submitted_count >= count - own);
	e->submitted_count -= count - own;
	e->submitted_bytes -= bytes;
	pthread_mutex_unlock(&e->lock);
	while (count-- > 0) {
		if (!complete(e, container_of(ilist_pop_front(&e->finished), struct request, place)))
			return false;
	}
	return true;
}

static bool has_work(const struct engine *e)
{
	return !ilist_is_empty(&e->ready) || !ilist_is_empty(&e->links.dirty) || !ilist_is_empty(&e->finished);
}

/* This and the next two return false as `complete` does. */
static bool work(struct engine *e)
{
	struct ilink *l;
	while ((l = ilist_pop_front(&e->ready)))
		request_route(container_of(l, struct request, place));
	while ((l = ilist_pop_front(&e->links.dirty)))
		link_flush(container_of(l, struct link, dirty));
	return ilist_is_empty(&e->finished) || run_finished(e);
}

static bool fail_all(struct engine *e)
{
	take_submitted(e);
	struct ilink *l;
	while ((l = ilist_first(&e->active)))
		request_fail(container_of(l, struct request, active), KV_CLOSED, "the client was closed");
	while (!ilist_is_empty(&e->finished)) {
		if (!run_finished(e))
			return false;
	}
	return true;
}

static bool turn(struct engine *e)
{
	completing = e;
	if (!work(e))
		return false;
	completing = NULL;
	/* Once a turn: requests that fail at once and are submitted again must let the loop go round. */
	take_submitted(e);
	while (has_work(e)) {
		if (!work(e))
			return false;
	}
	if (e->draining && !ilist_is_empty(&e->active) && clock_mono_us() >= e->drain_until_us && !fail_all(e))
		return false;
	if (e->draining && ilist_is_empty(&e->active))
		client_loop_stop(&e->links.loop);
	else
		arm_timer(e);
	return true;
}

static void leave(struct link_set *links)
{
	struct engine *e = engine_of(links);
	bool own_thread = !e->config.base;
	if (turn(e))
		pthread_mutex_unlock(&e->turn_lock);
	else if (own_thread)
		pthread_exit(NULL); /* a child's copy of the I/O thread must not return to the parent's loop */
}

void engine_fail_all(struct engine *e)
{
	pthread_mutex_lock(&e->turn_lock);
	if (!fail_all(e))
		return;
	pthread_mutex_unlock(&e->turn_lock);
	work_await(e);
	pthread_mutex_lock(&e->turn_lock);
	work_collect(e);
	if (run_finished(e))
		pthread_mutex_unlock(&e->turn_lock);
}

/* ---- Links ---- */

/* The open link to the node itself, whatever address it was reached by; otherwise the one to its address. */
static struct link *link_of_node(struct engine *e, const struct map_node *node)
{
	for (uint32_t i = 0; i < e->links.count; i++) {
		struct link *link = e->links.all[i];
		if (link_is_open(link) && !link->is_bypass && uuid_equal(&link->node, &node->uuid))
			return link;
	}
	char address[ADDRESS_SIZE_MAX];
	if (node->client_address.size >= sizeof address || !endpoint_is_valid(node->client_address))
		return NULL;
	memcpy(address, node->client_address.data, node->client_address.size);
	address[node->client_address.size] = '\0';
	return link_to_address(&e->links, address);
}

static void map_links(struct engine *e)
{
	for (uint32_t i = 0; i < e->links.count; i++)
		e->links.all[i]->expected = NODE_NONE;
	const struct map_desc *map = e->links.map = e->route.map;
	for (uint32_t i = 0; i < map->node_count && i < NODES_MAX; i++) {
		bool is_member = map->nodes[i].state != NODE_REMOVED;
		struct link *link = is_member ? link_of_node(e, &map->nodes[i]) : NULL;
		e->route.links[i] = link;
		if (!link)
			continue;
		link->aside = false;
		/* Of several nodes with one address, it is the one that has answered there. */
		if (link->expected == NODE_NONE || uuid_equal(&link->node, &map->nodes[i].uuid))
			link->expected = (node_id)i;
		if (link->expected == i && !link_has_stranger(link))
			link->region = region_id(map->nodes[i].region);
	}
}

/* ---- What nodes tell on the side ---- */

/* A message may have waited at the node, or for the program's loop. */
static void observe_clock(struct engine *e, const struct link *from, hlc_t reading, usec_t asked_us)
{
	if (reading != 0 && from->state == LINK_GREETING)
		reading += hlc_from_wall_us(
			link_unread_us(from)); /* there may be no better one before the first write */
	usec_t now_us = clock_mono_us();
	if (asked_us == 0 || link_is_overloaded(from, now_us))
		cluster_clock_observe_late(&e->clock, reading, clock_boot_us());
	else
		cluster_clock_observe_aged(&e->clock, reading,
					   now_us - asked_us - MIN(now_us - asked_us, link_distance_us(from)),
					   clock_boot_us());
}

static void on_received(struct link *from, const struct msg *m, usec_t asked_us)
{
	struct engine *e = engine_of(from->set);
	bool was_set = cluster_clock_is_set(&e->clock);
	observe_clock(e, from, m->hlc, asked_us);
	if (!was_set && cluster_clock_is_set(&e->clock)) {
		/* In the order of submission, so that of two writes to one key the later one wins. */
		for (struct ilink *l = ilist_first(&e->active); l; l = ilist_next(&e->active, l))
			request_assign_time(container_of(l, struct request, active));
	}
	if (from->state == LINK_OPEN)
		e->heard_epoch = MAX(e->heard_epoch, m->epoch);
	if (m->epoch > route_epoch(&e->route) && m->opcode != OP_MAP && link_is_open(from))
		engine_fetch_map(e, from);
}

/** Only the map tells which endpoints are in the configured region, and the others may be lost. So the first to respond is asked for it. */
static bool races_endpoints(const struct engine *e) { return e->config.region[0] && !e->route.map; }

static void on_opened(struct link *link, const struct msg_hello *hello, bool unexpected_node)
{
	struct engine *e = engine_of(link->set);
	e->owner = link->owner;
	e->heard_epoch = MAX(e->heard_epoch, hello->map_epoch);
	bool took_long = e->config.user[0] || e->links.stretch_ms > 0;
	for (struct ilink *l = ilist_first(&e->active); l && took_long; l = ilist_next(&e->active, l))
		request_note_opened(container_of(l, struct request, active), link);
	locality_note_opened(&e->locality, link);
	if (unexpected_node)
		map_links(e);
	if (races_endpoints(e) && e->map_wanted)
		request_move_if_waiting(&e->map_request, link);
	if (hello->map_epoch > route_epoch(&e->route))
		engine_fetch_map(e, link);
}

static const struct link_events events = {.enter = enter,
					  .leave = leave,
					  .received = on_received,
					  .opened = on_opened,
					  .encode = request_encode,
					  .answered = request_answered,
					  .lost = request_lost,
					  .refused = request_refused,
					  .returned = request_requeue,
					  .may_bypass = request_may_bypass,
					  .bypass = request_bypass,
					  .lags = request_lags};

/* ---- The map ---- */

const struct link *engine_find_replacement(const struct engine *e)
{
	const struct link *found = NULL;
	for (uint32_t i = 0; i < e->links.count; i++) {
		const struct link *link = e->links.all[i];
		if (link_is_open(link))
			return NULL;
		found = link->foreign && !link->aside ? link : found;
	}
	return found;
}

void engine_fetch_map(struct engine *e, struct link *prefer)
{
	bool pressing = !ilist_is_empty(&e->parked); /* also while the client closes: they are to finish */
	if (e->map_wanted || (e->draining && !pressing))
		return;
	if (!pressing && clock_mono_us() < e->map_pause_until_us)
		return;
	e->map_wanted = true;
	struct request *r = &e->map_request;
	request_init(r, OP_MAP, TARGET_ANY, RETRY_READ, map_done);
	r->msg.map.have_epoch = route_epoch(&e->route);
	r->tries_max = e->config.retry_attempts;
	r->prefer = prefer;
	r->internal = true;
	request_start(r, e);

	for (uint32_t i = 0; races_endpoints(e) && !prefer && i < e->links.endpoint_count; i++)
		link_reach(e->links.all[i], clock_mono_us());
}

/* Requests that cannot go on without a map fail with WHY, unless only the time for the map is up. The others are routed anew. */
static void release_parked(struct engine *e, const struct kv_error *why)
{
	struct ilist waiting;
	ilist_init(&waiting);
	struct ilink *l;
	while ((l = ilist_pop_front(&e->parked)))
		ilist_push_back(&waiting, l);
	while ((l = ilist_pop_front(&waiting))) {
		struct request *r = container_of(l, struct request, place);
		if (request_needs_map(r) && !e->route.map && clock_mono_us() < e->map_request.deadline_us)
			request_fail(r, why->status, "%s", why->message);
		else
			request_requeue(&r->on_link);
	}
}

static void map_done(struct request *r)
{
	struct engine *e = container_of(r, struct engine, map_request);
	struct kv_error why = r->error;
	const struct map_desc *map = why.status == KV_OK ? r->reply->msg.map.map : NULL;
	if (map && !link_check_map(r->served_by, map)) {
		(void)client_error(&why, KV_WRONG_CLUSTER, "%s", r->served_by->why);
		map = NULL;
	}
	if (map && route_adopt(&e->route, r->reply)) {
		map_links(e);
		locality_note_map(&e->locality, map, r->served_by);
		e->links.counters.map_epoch = map->epoch;
		report_event(&e->config, KV_LOG_INFO, "map.changed", "the cluster map has epoch %llu",
			     (unsigned long long)map->epoch);
	} else {
		e->map_pause_until_us = clock_mono_us() + MAP_PAUSE_MS * USEC_PER_MSEC;
	}
	if (why.status == KV_OK && !e->route.map)
		(void)client_error(&why, KV_NOT_READY,
				   "the node is not part of a cluster yet: form one with kvctl cluster init");
	reply_unref(r->reply);
	r->reply = NULL;
	/* Not earlier: link_check_map may open links, which would reuse R to fetch the map. */
	e->map_wanted = false;
	release_parked(e, &why);
}
