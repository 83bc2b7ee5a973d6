/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/txn/page_load.h"

#include "replication/core/room.h"
#include "replication/model/evaluation.h"
#include "replication/model/page_limits.h"

struct page_read {
	struct txn_call call;
	struct page_load *load;
	struct page_name name;
	bool strong;
};

static txn_call_fn on_read;

static void count_bytes(struct node_core *core, struct page_load *load, size_t bytes)
{
	KV_ASSERT(core->txns->page_bytes >= load->counted);
	core->txns->page_bytes += bytes - load->counted;
	load->counted = bytes;
}

void page_load_cancel(struct node_core *core, struct page_load *load)
{
	for (uint32_t i = 0; i < load->read_count; i++)
		txn_call_cancel(core, &load->reads[i].call);
	if (ilink_is_linked(&load->sliced_link))
		ilist_remove(&load->sliced_link);
	count_bytes(core, load, 0);
	free(load->reads);
	*load = (struct page_load){.missed_tree = load->missed_tree};
}

static void finish(struct node_core *core, struct page_load *load, enum kv_status status, const char *text)
{
	page_load_fn *done = load->done;
	page_load_cancel(core, load);
	done(core, load, status, text);
}

static void ask(struct node_core *core, struct page_read *read, bool strong)
{
	uint8_t bytes[PAGE_KEY_SIZE];
	read->strong = strong;
	txn_call_plain(core, &read->call, strong ? CALL_GET : CALL_PEEK, read->name.bucket,
		       page_key_make(read->name.tree, read->name.number, bytes), read->load->deadline_us, on_read);
}

static void ask_next(struct node_core *core, struct page_read *read)
{
	read->name = page_set_wanted(read->load->set, read->load->begun++);
	ask(core, read, /* strong= */ false);
}

static bool has_room(const struct node_core *core, const struct page_load *load)
{
	return load->counted <= PAGE_LOAD_SMALL_SIZE || load->set->is_upkeep ||
	       core_has_room(core, USE_PAGES, load->counted);
}

/** False if LOAD has ended instead. */
static bool charge(struct node_core *core, struct page_load *load)
{
	count_bytes(core, load, load->set->pinned.bytes + evaluation_memory(load->set));
	if (load->set->pinned.bytes > PAGE_PINNED_MAX)
		finish(core, load, KV_TOO_LARGE,
		       "a write may read at most 256 MiB of a collection; change fewer items at once");
	else if (!has_room(core, load))
		finish(core, load, KV_OVERLOADED,
		       "too many large commands on collections are in flight on this node; slow down");
	else
		return true;
	return false;
}

/** Reads what the last run lacked, or else lets others work. */
static void begin_round(struct node_core *core, struct page_load *load)
{
	load->begun = load->loaded = 0;
	load->read_count = MIN(page_set_missing(load->set), PAGE_LOAD_CALLS);
	free(TAKE_PTR(load->reads));
	if (COVER_IF(load->read_count == 0, evaluation_pauses)) {
		ilist_push_back(&core->txns->sliced, &load->sliced_link);
		return;
	}
	load->reads = xcalloc(load->read_count, sizeof *load->reads);
	for (uint32_t i = 0; i < load->read_count; i++) {
		load->reads[i].load = load;
		ask_next(core, &load->reads[i]);
	}
}

usec_t page_loads_due_us(const struct node_core *core)
{
	return ilist_is_empty(&core->txns->sliced) ? USEC_NEVER : core->now.mono_us + 1;
}

void page_loads_tick(struct node_core *core)
{
	struct ilink *link = ilist_pop_front(&core->txns->sliced);
	if (!link)
		return;
	struct page_load *load = container_of(link, struct page_load, sliced_link);
	evaluation_resume(load->set);
	if (!load->set->pending)
		finish(core, load, KV_OK, NULL);
	else if (core->now.mono_us >= load->deadline_us)
		finish(core, load, KV_DEADLINE,
		       "the deadline passed before the command had read the collection; allow more time");
	else if (charge(core, load))
		begin_round(core, load);
}

static void advance(struct node_core *core, struct page_read *read)
{
	struct page_load *load = read->load;
	if (!charge(core, load))
		return;
	bool is_complete = ++load->loaded == page_set_missing(load->set);
	if (is_complete && load->set->pending)
		ilist_push_back(&core->txns->sliced, &load->sliced_link);
	else if (is_complete)
		finish(core, load, KV_OK, NULL);
	else if (load->begun < page_set_missing(load->set))
		ask_next(core, read);
}

static void on_read(struct node_core *core, struct txn_call *call, const struct msg_result *result)
{
	struct page_read *read = container_of(call, struct page_read, call);
	struct page_load *load = read->load;
	load->missed_tree = read->name.tree;
	if (result->status == KV_REFUSED)
		finish(core, load, KV_REFUSED, "the bucket was dropped");
	else if (result->status == KV_DEADLINE)
		finish(core, load, KV_DEADLINE, "the deadline passed before the pages of the collection were read");
	else if (!txn_call_succeeded(result))
		finish(core, load, KV_UNAVAILABLE,
		       "not enough replicas of a page of the collection responded; see 'kvctl status'");
	else if (page_set_offer(load->set, &read->name, result->value))
		advance(core, read);
	else if (COVER_IF(!read->strong, page_read_strongly))
		ask(core, read, /* strong= */ true);
	else
		finish(core, load, KV_NOT_FOUND, "a page of a collection was replaced while it was read; retry");
}

void page_load_start(struct node_core *core, struct page_load *load, struct page_set *set, usec_t deadline_us,
		     page_load_fn *done)
{
	KV_ASSERT(page_set_waits(set) && !page_load_is_running(load));
	*load = (struct page_load){.set = set, .done = done, .deadline_us = deadline_us};
	begin_round(core, load);
}
