/* SPDX-License-Identifier: Apache-2.0 */
#include "server/redis/program/resp_listing.h"

#include "proto/scan_position.h"
#include "schema/stored.h"
#include "server/redis/engine/resp_request.h"
#include "server/redis/engine/resp_view.h"
#include "server/redis/session/resp_gate.h"
#include "server/redis/session/resp_query.h"

struct listed {
	struct scan_position position;
	enum value_type type;
};

static void prepare(struct resp_call *command, struct scan_pager *pager, struct msg *m)
{
	m->request.bucket = command->bucket;
	command->plan->prepare(command, pager, m);
	m->request.level = LEVEL_STRONG;
	m->request.local.awaits_held = true;
}

static bool build(struct resp_request *r, struct msg *m)
{
	prepare(((struct resp_listing *)r->owner)->command, r->data, m);
	return true;
}

/* ---- Merging a page with the view ---- */

/** In the order of the request M. The index has no leaves. */
static struct scan_position position_of(const struct msg *m, uint32_t partitions, struct slice key)
{
	uint16_t leaf = m->opcode == OP_SCAN ? hash_leaf(key_hash(key), partitions) : 0;
	return (struct scan_position){leaf, m->request.bucket, key};
}

static bool is_after(const struct msg *m, struct scan_position position, struct slice cursor)
{
	struct scan_position bound;
	if (m->opcode == OP_RANGE)
		return slice_compare(position.key, cursor) > 0;
	return !scan_position_parse(cursor, &bound) || scan_position_compare(position, bound) > 0;
}

/** True if PAGE, the response to M, would have had K if K were stored. */
static bool covers(const struct msg *m, const struct msg_result *page, uint32_t partitions,
		   const struct view_key *k)
{
	const struct msg_request *r = &m->request;
	if (k->bucket != r->bucket ||
	    !slice_equal(slice_of(k->key.data, MIN(k->key.size, r->prefix.size)), r->prefix) ||
	    stored_rules_of_key(k->bucket, k->key)->show != SHOW_LISTED ||
	    (m->opcode == OP_SCAN && hash_partition(key_hash(k->key), partitions) != r->partition))
		return false;
	const struct scan_position position = position_of(m, partitions, k->key);
	return is_after(m, position, r->cursor) && (page->cursor.size == 0 || !is_after(m, position, page->cursor));
}

static int compare_listed(const void *a, const void *b)
{
	return scan_position_compare(((const struct listed *)a)->position, ((const struct listed *)b)->position);
}

static void take_page(struct resp_listing *l, struct scan_pager *pager, struct msg_result page)
{
	uint32_t partitions = node_core_partitions(l->view->engine->core), count = 0;
	CLEANUP(free_ptr)
	struct listed *all = xmalloc((page.item_count + resp_view_key_count(l->view) + 1) * sizeof *all);
	struct msg m = {0};
	prepare(l->command, pager, &m);
	for (uint32_t i = 0; i < page.item_count; i++) {
		if (!resp_view_knows(l->view, m.request.bucket, page.items[i].key))
			all[count++] =
				(struct listed){position_of(&m, partitions, page.items[i].key), page.items[i].type};
	}
	for (const struct view_key *k = NULL; (k = resp_view_next(l->view, k));) {
		if (k->now.exists && covers(&m, &page, partitions, k) &&
		    resp_view_knows(l->view, k->bucket, k->key))
			all[count++] = (struct listed){position_of(&m, partitions, k->key), k->now.type};
	}
	qsort(all, count, sizeof *all, compare_listed);
	CLEANUP(free_ptr) struct scan_item *items = xmalloc((count + 1) * sizeof *items);
	for (uint32_t i = 0; i < count; i++)
		items[i] = (struct scan_item){.key = all[i].position.key, .type = all[i].type};
	page.items = items;
	page.item_count = count;
	l->key_count += count;
	l->command->plan->answered(l->command, pager, &page);
}

/* ---- Requests ---- */

static void on_done(struct resp_request *r, const struct msg *reply)
{
	struct resp_listing *l = r->owner;
	resp_view_wake(l->view);
	if (l->command->failed)
		return;
	if (scan_pager_fall_back(r->data, reply->result.status))
		l->command->plan->no_index(l->command);
	else if (reply->result.status == KV_UNAVAILABLE && l->view->available)
		resp_view_fail(
			l->view, KV_UNAVAILABLE,
			slice_str("KEYS and SCAN in a script need a quorum even at level available; list the keys "
				  "with SCAN outside the script, and pass them to it"));
	else if (status_class(reply->result.status) != STATUS_DONE)
		resp_view_fail(l->view, reply->result.status, reply->result.message);
	else
		take_page(l, r->data, reply->result);
}

bool resp_listing_run(struct resp_listing *l, struct resp_call *command, struct resp_view *view)
{
	static const struct resp_request_events events = {.build = build, .done = on_done};
	if (!l->command) {
		*l = (struct resp_listing){.command = command, .view = view};
		ilist_init(&l->requests);
	}
	KV_ASSERT(l->command == command && l->view == view);
	for (struct scan_pager *pager; !command->failed && (pager = resp_query_take(command));) {
		struct msg m = {.id = 1};
		prepare(command, pager, &m);
		if (!resp_gate_admit(command, &m))
			break;
		struct resp_request *r = resp_request_start(view->engine, OP_SCAN, &events, l);
		r->data = pager;
		r->memory.room = view->room;
		ilist_push_back(&l->requests, &r->link);
		l->page_count++;
	}
	if (!command->failed && !ilist_is_empty(&l->requests))
		return false;
	if (!command->failed)
		command->plan->finish(command);
	resp_listing_end(l);
	return true;
}

void resp_listing_end(struct resp_listing *l)
{
	if (TAKE_PTR(l->command))
		resp_request_cancel_all(&l->requests);
}
