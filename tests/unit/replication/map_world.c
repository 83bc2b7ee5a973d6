/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/support/test.h"

#include "storage/store_mem.h"
#include "tests/unit/replication/map_world.h"

enum event_at { AT_MESSAGE, AT_DISK, AT_READ, AT_TICK };

struct event {
	struct iheap_item item;
	enum event_at kind;
	node_id node;
	uint32_t boot;
	node_id from;     /* of a message, */
	struct buf frame; /* and its bytes */
	struct disk_work *read;
};

static struct event *event_new(struct world *w, enum event_at kind, node_id node, usec_t at_us)
{
	struct event *e = xcalloc(1, sizeof *e);
	e->kind = kind;
	e->node = node;
	e->boot = w->nodes[node].boot;
	iheap_add(&w->events, &e->item, at_us);
	return e;
}

static void event_free(struct event *e)
{
	buf_release(&e->frame);
	disk_work_free(e->read);
	free(e);
}

/* ---- network ---- */

static bool is_about_the_map(uint16_t opcode)
{
	return opcode == OP_HEARTBEAT || opcode == OP_MAP_PREPARE || opcode == OP_MAP_ACCEPT ||
	       opcode == OP_MAP_PUSH || opcode == OP_MAP_PULL || opcode == OP_INIT_RESERVE || opcode == OP_JOIN ||
	       opcode == OP_CLUSTER_CHANGE;
}

static void post_one(struct world *w, node_id from, node_id to, const struct msg *m)
{
	usec_t delay_us = rng_between(&w->rng, 100, w->delay_max_us);
	if (rng_chance(&w->rng, w->late_ppm))
		delay_us *= rng_between(&w->rng, 5, 40);
	if (!is_about_the_map(m->opcode))
		return;
	struct event *e = event_new(w, AT_MESSAGE, to, w->now_us + delay_us);
	const struct node_core *core = w->nodes[from].core;
	/* As a server would tell: a node outside of the cluster has no index but the one it was asked under. */
	bool reserved = m->opcode == OP_INIT_RESERVE && m->reply;
	e->from = core->map ? core->self : reserved ? m->init.index : NODE_NONE;
	host_encode(m, &e->frame);
}

static bool is_cut(const struct world *w, node_id node) { return w->now_us < w->nodes[node].cut_until_us; }

/** Who is at the other end of FROM's link TO; WORLD_NODES if nobody. */
static node_id link_end(const struct world *w, node_id from, node_id to)
{
	const char *address = to <= NODES_MAX ? w->nodes[from].links[to] : "";
	for (node_id i = 0; i < w->node_count; i++) {
		if (address[0] != '\0' && strcmp(w->nodes[i].address, address) == 0)
			return i;
	}
	return WORLD_NODES;
}

static void post(struct world *w, node_id from, node_id link, const struct msg *m)
{
	node_id to = link_end(w, from, link);
	if (to == WORLD_NODES || is_cut(w, from) || is_cut(w, to) || rng_chance(&w->rng, w->loss_ppm))
		return;
	post_one(w, from, to, m);
	if (rng_chance(&w->rng, w->double_ppm))
		post_one(w, from, to, m);
}

void world_forget_messages(struct world *w)
{
	struct iheap kept = {0};
	struct iheap_item *item;
	while ((item = iheap_first(&w->events))) {
		struct event *e = container_of(item, struct event, item);
		usec_t at_us = item->key;
		iheap_remove(&w->events, item);
		if (e->kind == AT_MESSAGE)
			event_free(e);
		else
			iheap_add(&kept, &e->item, at_us);
	}
	iheap_release(&w->events);
	w->events = kept;
}

/* ---- disk ---- */

static void job_land(struct world_node *n, struct disk_work *job)
{
	job->sync = true;
	disk_work_carry_out(job, n->store);
	if (job->kind == ACT_SAVE_MAP) {
		KV_ASSERT(!n->map || n->map->desc.epoch <= job->map.epoch);
		cluster_map_free(n->map);
		n->map = cluster_map_new(&job->map);
	}
}

static void disk_write(struct world *w, node_id node, const struct action *a)
{
	struct world_node *n = &w->nodes[node];
	if (a->kind == ACT_SAVE_MAP && w->saves)
		w->saves(w->owner, node, a->save_map.map);
	ilist_push_back(&n->jobs, &disk_work_new(a)->link);
	n->disk_free_us = MAX(n->disk_free_us, w->now_us) + rng_between(&w->rng, 100, 15000);
	(void)event_new(w, AT_DISK, node, n->disk_free_us);
}

static void disk_read(struct world *w, node_id node, const struct action *a)
{
	usec_t takes_us = a->kind == ACT_READ ? rng_between(&w->rng, 100, 5000) : 1000;
	struct event *e = event_new(w, AT_READ, node, w->now_us + takes_us);
	e->read = disk_work_new(a);
	disk_work_carry_out(e->read, w->nodes[node].store);
}

/* ---- cores ---- */

static void carry_out(struct world *w, node_id node, const struct action *a)
{
	struct world_node *n = &w->nodes[node];
	switch (a->kind) {
	case ACT_SEND:
		post(w, node, a->send.to, a->send.msg);
		return;
	case ACT_REPLY:
		if (w->answered)
			w->answered(w->owner, node, a->reply.client, a->reply.msg);
		return;
	case ACT_READ:
	case ACT_SCAN:
		disk_read(w, node, a);
		return;
	case ACT_WRITE:
	case ACT_DROP:
	case ACT_SAVE_MAP:
		disk_write(w, node, a);
		return;
	case ACT_STOP:
		n->stopped = true;
		n->stop_status = a->stop.status;
		return;
	case ACT_PEER: {
		char *at = n->links[a->peer.index];
		size_t size = MIN(a->peer.address.size, sizeof n->links[0] - 1);
		if (size > 0)
			memcpy(at, a->peer.address.data, size);
		at[size] = '\0';
		return;
	}
	default:
		return;
	}
}

static struct moment now_of(const struct world *w)
{
	return (struct moment){.mono_us = w->now_us, .wall_us = w->now_us + 1700000000 * USEC_PER_SEC};
}

void world_begin(struct world *w, node_id node)
{
	struct node_core *core = w->nodes[node].core;
	core->now = now_of(w);
	core->out = &w->nodes[node].actions;
}

static void carry_all_out(struct world *w, node_id node)
{
	struct world_node *n = &w->nodes[node];
	for (size_t i = 0; i < n->actions.count; i++)
		carry_out(w, node, &n->actions.items[i]);
	actions_reset(&n->actions);
	if (n->stopped)
		world_crash(w, node);
}

static void step(struct world *w, node_id node, struct node_event *ev)
{
	struct world_node *n = &w->nodes[node];
	ev->now = now_of(w);
	node_core_step(n->core, ev, &n->actions);
	carry_all_out(w, node);
}

/** A tick carries along what the core sent to itself. */
void world_end(struct world *w, node_id node) { step(w, node, &(struct node_event){.kind = EV_TICK}); }

void world_start(struct world *w, node_id node)
{
	struct world_node *n = &w->nodes[node];
	KV_ASSERT(!n->core && !n->gone);
	struct core_config config = host_config(node, ++n->incarnation, n->map ? &n->map->desc : NULL);
	config.seed = rng_next(&w->rng);
	config.boot_nonce = rng_next(&w->rng);
	config.node = w->map_nodes[node].uuid;
	config.name = slice_str(w->names[node]);
	config.peer_address = config.client_address = slice_str(n->address);
	if (n->empty_start && w->join_token[0] != '\0') {
		config.join_token = slice_str(w->join_token);
		config.seed_count = 2;
		config.seeds[0] = slice_str(w->names[0]);
		config.seeds[1] = slice_str(w->names[1]);
	} else if (w->seed[0] != '\0') {
		config.seed_count = 1;
		config.seeds[0] = slice_str(w->seed);
	}
	memset(n->links, 0, sizeof n->links);
	n->core = node_core_new(&config);
	n->disk_free_us = w->now_us;
	(void)event_new(w, AT_TICK, node, w->now_us + rng_between(&w->rng, 1, 20000));
	node_core_start(n->core, now_of(w), &n->actions);
	carry_all_out(w, node);
}

void world_crash(struct world *w, node_id node)
{
	struct world_node *n = &w->nodes[node];
	for (struct ilink *l = ilist_first(&n->jobs); l && rng_chance(&w->rng, 600000); l = ilist_next(&n->jobs, l))
		job_land(n, disk_work_of(l));
	disk_work_free_all(&n->jobs);
	actions_reset(&n->actions);
	node_core_free(n->core);
	n->core = NULL;
	n->boot++;
}

static void disk_done(struct world *w, node_id node)
{
	struct world_node *n = &w->nodes[node];
	struct disk_work *job = disk_work_of(ilist_pop_front(&n->jobs));
	KV_ASSERT(job);
	job_land(n, job);
	if (job->kind == ACT_SAVE_MAP && w->in_force)
		w->in_force(w->owner, node, &job->map);
	struct node_event ev = disk_work_finish(job, n->store);
	step(w, node, &ev);
	disk_work_free(job);
}

static void deliver(struct world *w, const struct event *e)
{
	CLEANUP(arena_release) struct arena arena = ARENA_INIT(0);
	struct msg m;
	host_decode(buf_slice(&e->frame), &arena, &m);
	step(w, e->node, &(struct node_event){.kind = EV_MESSAGE, .message = {e->from, &m, w->now_us}});
}

static void handle(struct world *w, struct event *e)
{
	struct world_node *n = &w->nodes[e->node];
	struct node_event ev = {.kind = EV_TICK};
	if (e->kind == AT_MESSAGE ? !n->core : e->boot != n->boot)
		return;
	switch (e->kind) {
	case AT_MESSAGE:
		deliver(w, e);
		return;
	case AT_DISK:
		disk_done(w, e->node);
		return;
	case AT_READ:
		ev = disk_work_finish(e->read, n->store);
		break;
	case AT_TICK:
		(void)event_new(w, AT_TICK, e->node, w->now_us + rng_between(&w->rng, 10000, 30000));
		break;
	}
	step(w, e->node, &ev);
}

bool world_step(struct world *w, usec_t end_us)
{
	struct iheap_item *item = iheap_first(&w->events);
	if (!item || item->key > end_us) {
		w->now_us = MAX(w->now_us, end_us);
		return false;
	}
	struct event *e = container_of(item, struct event, item);
	w->now_us = MAX(w->now_us, item->key);
	iheap_remove(&w->events, item);
	handle(w, e);
	event_free(e);
	return true;
}

void world_run(struct world *w, usec_t end_us)
{
	while (world_step(w, end_us))
		;
}

void world_ask(struct world *w, node_id node, uint64_t client, const struct msg *m)
{
	struct node_event ev = {.kind = EV_REQUEST,
				.request = {.client = client, .msg = m, .arrived_us = w->now_us}};
	step(w, node, &ev);
}

bool world_is_up(const struct world *w, node_id node) { return w->nodes[node].core != NULL; }

uint64_t world_epoch(const struct world *w, node_id node)
{
	const struct world_node *n = &w->nodes[node];
	return n->core && n->core->map ? n->core->map->desc.epoch : 0;
}

void world_init(struct world *w, uint64_t seed, uint32_t node_count, uint32_t members)
{
	KV_ASSERT(members >= WORLD_REPLICAS && members <= node_count && node_count <= WORLD_NODES);
	*w = (struct world){.now_us = WORLD_START_US, .node_count = node_count, .delay_max_us = 5000};
	rng_init(&w->rng, seed);
	w->map = host_map(members, /* stride= */ 1, w->map_nodes, w->map_rows, w->map_epochs);
	w->map.paused = true;
	for (w->map.voter_count = 0; w->map.voter_count < 3; w->map.voter_count++)
		w->map.voters[w->map.voter_count] = (node_id)w->map.voter_count;
	for (node_id i = 0; i < node_count; i++) {
		snprintf(w->names[i], sizeof w->names[i], "n%u:1", i);
		w->map_nodes[i] = host_node(i);
		w->nodes[i].store = store_mem_new(i);
		ilist_init(&w->nodes[i].jobs);
		actions_init(&w->nodes[i].actions);
		snprintf(w->nodes[i].address, sizeof w->nodes[i].address, "%s", w->names[i]);
		w->nodes[i].empty_start = i >= members;
		w->nodes[i].map = i < members ? cluster_map_new(&w->map) : NULL;
	}
}

void world_release(struct world *w)
{
	struct iheap_item *item;
	for (node_id i = 0; i < w->node_count; i++) {
		struct world_node *n = &w->nodes[i];
		if (n->core)
			world_crash(w, i);
		store_close(n->store);
		cluster_map_free(n->map);
		actions_release(&n->actions);
	}
	while ((item = iheap_first(&w->events))) {
		iheap_remove(&w->events, item);
		event_free(container_of(item, struct event, item));
	}
	iheap_release(&w->events);
}
