/* SPDX-License-Identifier: Apache-2.0 */
#include "base/clock.h"
#include "server/link/conn.h"
#include "server/sys/server_limits.h"

enum { SLOTS_FIRST = 64 };

struct conn_slot {
	struct conn *conn;   /* NULL: free */
	uint32_t generation; /* counts up when the connection closes */
	uint32_t next_free;
};

#define SLOT_NONE UINT32_MAX

void conn_set_init(struct conn_set *set, const struct conn_config *config)
{
	KV_ASSERT(config->inflight_max > 0);
	*set = (struct conn_set){.config = *config, .slot_free = SLOT_NONE, .arena = ARENA_INIT(0)};
	if (set->config.output_max == 0)
		set->config.output_max = CONN_OUTPUT_MAX;
	ilist_init(&set->all);
	ilist_init(&set->dirty);
	ilist_init(&set->resume);
	ilist_init(&set->dead);
	for (int kind = 0; kind < HELLO_KINDS; kind++)
		ilist_init(&set->silent[kind].watch);
	ilist_init(&set->stall_watch);
	ilist_init(&set->linger_watch);
	ilist_init(&set->input_watch);
	ilist_init(&set->turns[false]);
	ilist_init(&set->turns[true]);
	ilist_init(&set->sending);
	ilist_init(&set->wide_windows);
	set->checked_us = set->polled_us = clock_mono_us();
	set->scratch = xmalloc(CONN_SCRATCH_SIZE);
}

static void slots_grow(struct conn_set *set)
{
	uint32_t count = set->slot_count ? set->slot_count * 2 : SLOTS_FIRST;
	set->slots = xrealloc(set->slots, count * sizeof *set->slots);
	for (uint32_t i = count; i-- > set->slot_count;) {
		set->slots[i] = (struct conn_slot){.generation = 1, .next_free = set->slot_free};
		set->slot_free = i;
	}
	set->slot_count = count;
}

static _Atomic uint64_t *gauge_of(struct conn *c)
{
	struct server_stats *stats = c->set->config.stats;
	return c->kind == HELLO_PEER ? &stats->connections_peer : &stats->connections;
}

/** Who connects and says nothing cannot keep the others out. */
static void open_transport(struct conn_set *set, struct conn *c, int fd, bool is_stream)
{
	if (!set->config.tls) {
		transport_init_tcp(&c->transport, fd);
		return;
	}
	const struct conn_silent *silent = &set->silent[c->kind];
	if (silent->count > 0 && silent->count >= set->config.silent_max[c->kind]) {
		stats_add(&set->config.stats->connections_timed_out, 1);
		conn_close(container_of(ilist_first(&silent->watch), struct conn, watch_link));
	}
	bool certified = c->kind == HELLO_PEER ||
			 (is_stream ? set->config.streams_certified : set->config.clients_certified);
	tls_accept(set->config.tls, &c->transport, fd, certified);
	if (!certified)
		tls_ask_certificate(&c->transport);
	if (set->config.plain_too)
		tls_allow_plain(&c->transport);
}

void conn_accept(struct conn_set *set, int fd, enum hello_kind kind) { conn_accept_stream(set, fd, kind, NULL); }

struct conn *conn_accept_stream(struct conn_set *set, int fd, enum hello_kind kind,
				const struct conn_stream *stream)
{
	if (set->slot_free == SLOT_NONE)
		slots_grow(set);
	uint32_t index = set->slot_free;
	struct conn_slot *slot = &set->slots[index];
	set->slot_free = slot->next_free;
	struct conn *c = xcalloc(1, sizeof *c);
	c->set = set;
	c->kind = kind;
	c->peer = NODE_NONE;
	conn_memory_init(c);
	c->handle = (uint64_t)slot->generation << 32 | index;
	open_transport(set, c, fd, stream != NULL);
	conn_socket_init(c);
	conn_presence_init(c);
	slot->conn = c;
	ilist_push_back(&set->all, &c->all_link);
	set->count++;
	stats_add(gauge_of(c), 1);
	stats_add(&set->config.stats->connections_accepted, 1);
	conn_watch(c, &set->silent[kind].watch);
	conn_start(c);
	if (!stream)
		return c;
	c->stream = stream;
	c->session = stream->open(stream, set->config.owner, c);
	if (!c->transport.tls)
		conn_open(c);
	return c;
}

struct conn *conn_find(struct conn_set *set, uint64_t handle)
{
	uint32_t index = (uint32_t)handle;
	if (index >= set->slot_count || set->slots[index].generation != (uint32_t)(handle >> 32))
		return NULL;
	return set->slots[index].conn;
}

static void unlink_if_linked(struct ilink *link)
{
	if (ilink_is_linked(link))
		ilist_remove(link);
}

void conn_close(struct conn *c)
{
	struct conn_set *set = c->set;
	if (c->state == CONN_DEAD)
		return;
	c->state = CONN_DEAD;
	conn_ahead_free(c);
	if (set->config.events->closed)
		set->config.events->closed(set->config.owner, c);
	event_del(&c->read_event);
	event_del(&c->write_event);
	transport_close(&c->transport);
	conn_watch(c, NULL);
	unlink_if_linked(&c->dirty_link);
	unlink_if_linked(&c->resume_link);
	unlink_if_linked(&c->turn_link);
	conn_memory_release(c);
	conn_socket_release(c);
	ilist_remove(&c->all_link);
	uint32_t index = (uint32_t)c->handle;
	struct conn_slot *slot = &set->slots[index];
	KV_ASSERT(slot->conn == c);
	slot->conn = NULL;
	slot->generation++;
	slot->next_free = set->slot_free;
	set->slot_free = index;
	set->count--;
	stats_sub(gauge_of(c), 1);
	stats_sub(&set->config.stats->connections_plain, c->plain);
	ilist_push_back(&set->dead, &c->all_link); /* callers up the stack still hold it */
}

static void free_dead(struct conn_set *set)
{
	for (struct ilink *link; (link = ilist_pop_front(&set->dead));) {
		struct conn *c = container_of(link, struct conn, all_link);
		if (c->stream)
			c->stream->free(c->session);
		buf_release(&c->in);
		outq_release(&c->out);
		budget_refund(conn_budget(c), conn_output_use(c), c->out_taken);
		free(c);
	}
}

void conn_set_release(struct conn_set *set)
{
	if (!set->scratch)
		return;
	for (struct ilink *link; (link = ilist_first(&set->all));)
		conn_close(container_of(link, struct conn, all_link));
	free_dead(set);
	free(set->slots);
	free(set->scratch);
	arena_release(&set->arena);
	*set = (struct conn_set){0};
}

static bool has_turns(const struct conn_set *set)
{
	return !ilist_is_empty(&set->turns[false]) || !ilist_is_empty(&set->turns[true]);
}

/* The event of a connection that waits for its turn keeps firing, so the loop does not sleep meanwhile. */
bool conn_takes_turn(struct conn *c)
{
	struct conn_set *set = c->set;
	if (ilink_is_linked(&c->turn_link))
		return true;

	bool is_crowded = set->clients_wait || set->round_size >= CONN_SCRATCH_SIZE || has_turns(set);
	if (!is_crowded || c->kind == HELLO_PEER || c->state != CONN_OPEN)
		return false;

	conn_presence_note_delay(c);
	ilist_push_back(&set->turns[c->pipelines], &c->turn_link);
	return true;
}

/* If the node cannot read all that arrives, even turns would complete each request after its client has given up. So some overtake. */
static struct conn *next_in_turn(struct conn_set *set, usec_t now_us)
{
	if (!ilist_is_empty(&set->turns[!set->turn]))
		set->turn = !set->turn;

	struct ilist *queue = &set->turns[set->turn];
	struct conn *first = container_of(ilist_first(queue), struct conn, turn_link);
	bool is_stale = first->stream && !set->turn && now_us >= first->presence.unread_us + CONN_STALE_US;
	if (is_stale)
		set->overtakes = !set->overtakes;

	struct ilink *next = is_stale && set->overtakes ? ilist_last(queue) : &first->turn_link;
	ilist_remove(next);
	return container_of(next, struct conn, turn_link);
}

void conn_set_read_in_turn(struct conn_set *set)
{
	set->round_size = 0;
	if (!has_turns(set))
		return;

	usec_t now_us = clock_mono_us();
	usec_t until_us = now_us + MIN(MAX(now_us - set->turns_end_us, CONN_TURNS_MIN_US), CONN_TURNS_MAX_US);
	set->is_in_turn = true;
	while (has_turns(set) && now_us < until_us) {
		conn_read(next_in_turn(set, now_us));
		now_us = clock_mono_us();
	}
	set->is_in_turn = false;
	set->turns_end_us = now_us;
	set->round_size = 0;
}

void conn_set_flush(struct conn_set *set)
{
	conn_set_serve(set);
	/* Each turn of the loop consumes kept input or output, so it ends. */
	struct ilink *link;
	do {
		while ((link = ilist_pop_front(&set->resume)))
			conn_resume(container_of(link, struct conn, resume_link));
		while ((link = ilist_pop_front(&set->dirty)))
			conn_flush(container_of(link, struct conn, dirty_link));
	} while (!ilist_is_empty(&set->resume));
	free_dead(set);
}

void conn_watch(struct conn *c, struct ilist *watch)
{
	struct conn_silent *silent = &c->set->silent[c->kind];
	silent->count += (uint32_t)(watch == &silent->watch) - (uint32_t)(c->watch == &silent->watch);
	unlink_if_linked(&c->watch_link);
	c->watch = watch;
	if (!watch)
		return;
	c->watched_us = clock_mono_us();
	ilist_push_back(watch, &c->watch_link);
}

void conn_watch_end(struct conn *c)
{
	struct ilist *silent = &c->set->silent[c->kind].watch;
	struct ilist *end = c->stream && c->out.size > 0 ? &c->set->stall_watch : &c->set->linger_watch;
	conn_watch(c, c->watch == silent ? silent : end);
}

static void check_watch(struct conn_set *set, struct ilist *watch, usec_t limit_us, usec_t now_us, bool counts)
{
	for (struct ilink *link; (link = ilist_first(watch));) {
		struct conn *c = container_of(link, struct conn, watch_link);
		if (now_us < c->watched_us + limit_us)
			return;
		if (counts)
			stats_add(&set->config.stats->connections_timed_out, 1);
		if (watch == &set->stall_watch) {
			conn_log_unread(c, "time");
			conn_abort(c);
		} else {
			conn_close(c);
		}
	}
}

static void check_streams(struct conn_set *set, usec_t now_us)
{
	for (struct ilink *link = ilist_first(&set->stall_watch); link;
	     link = ilist_next(&set->stall_watch, link)) {
		struct conn *c = container_of(link, struct conn, watch_link);
		if (now_us < c->watched_us + CONN_AHEAD_US)
			return;
		if (c->stream && c->state == CONN_OPEN)
			conn_ahead_check(c, now_us - c->watched_us);
	}
}

void conn_set_check_times(struct conn_set *set, usec_t now_us)
{
	set->polled_us = set->checked_us;
	set->checked_us = now_us;
	conn_socket_check_times(set, now_us);

	for (int kind = 0; kind < HELLO_KINDS; kind++)
		check_watch(set, &set->silent[kind].watch, HELLO_TIMEOUT_US, now_us, /* counts: */ true);
	check_watch(set, &set->stall_watch, CONN_STALL_US, now_us, /* counts: */ true);
	check_watch(set, &set->linger_watch, CONN_LINGER_US, now_us, /* counts: */ false);
	conn_memory_check_times(set, now_us);
	check_streams(set, now_us);
}

void conn_set_drain(struct conn_set *set)
{
	set->draining = true;
	static const char why[] =
		"the node is shutting down; requests in flight will finish, but send new ones to another "
		"node";
	const struct msg goaway = {.opcode = OP_GOAWAY,
				   .result = {.status = KV_CLOSED, .message = slice_of(why, sizeof why - 1)}};
	struct ilink *following;
	for (struct ilink *link = ilist_first(&set->all); link; link = following) {
		following = ilist_next(&set->all, link);
		struct conn *c = container_of(link, struct conn, all_link);
		if (c->kind == HELLO_CLIENT && c->state == CONN_OPEN && !c->stream)
			conn_send(c, &goaway);
	}
}

void conn_set_each(struct conn_set *set, void (*visit)(void *owner, struct conn *c))
{
	struct ilink *following;
	for (struct ilink *link = ilist_first(&set->all); link; link = following) {
		following = ilist_next(&set->all, link);
		visit(set->config.owner, container_of(link, struct conn, all_link));
	}
}

bool conn_set_is_quiet(const struct conn_set *set)
{
	for (struct ilink *link = ilist_first(&set->all); link; link = ilist_next(&set->all, link)) {
		const struct conn *c = container_of(link, struct conn, all_link);
		if (c->kind == HELLO_CLIENT && (c->inflight > 0 || c->out.size > 0))
			return false;
	}
	return true;
}
