/* SPDX-License-Identifier: Apache-2.0 */
#include "server/shard/page_fetch.h"

#include "base/clock.h"
#include "server/shard/shard.h"

struct page_fetch_read {
	struct node_waiter waiter;
	struct page_fetch *fetch;
	struct page_name name;
	enum page_step step; /* PAGE_STEP_NONE: the slot is free */
	bool sent;
};

struct page_fetch {
	struct ilink link;
	struct loop_item item;
	struct shard *shard;
	struct page_set *set; /* NULL: cancelled */
	struct page_reach reach;
	usec_t deadline_us;
	page_fetch_fn *done;
	void *owner;
	enum kv_status status;
	uint64_t failed_tree;
	bool awake; /* `item` is posted or running */
	uint32_t begun, sent, read_count;
	struct page_fetch_read reads[];
};

static void wake(struct page_fetch *f)
{
	if (!f->awake)
		loop_post(&f->shard->loop, &f->item);
	f->awake = true;
}

static enum page_step first_step(const struct page_reach *reach, const struct page_name *name)
{
	if (name->stamp == COLL_STAMP_ANY)
		return PAGE_STEP_QUORUM;

	/* One replica is not enough of a limit: if it knows that it is behind, it waits for other regions. */
	return reach->asks_region ? PAGE_STEP_REGION : PAGE_STEP_ONE;
}

static enum page_step step_after(const struct page_reach *reach, enum page_step step)
{
	bool is_last = step == PAGE_STEP_QUORUM || (step == PAGE_STEP_REGION && reach->stays_in_region);
	return is_last ? PAGE_STEP_NONE : PAGE_STEP_QUORUM;
}

static void on_page(struct node_waiter *waiter, const struct msg *reply)
{
	struct page_fetch_read *read = container_of(waiter, struct page_fetch_read, waiter);
	struct page_fetch *f = read->fetch;
	enum kv_status status = reply->result.status;
	KV_ASSERT(read->sent && f->sent > 0);
	read->sent = false;
	f->sent--;
	bool found = f->set && status == KV_OK && page_set_offer(f->set, &read->name, reply->result.value);
	read->step = found ? PAGE_STEP_NONE : step_after(&f->reach, read->step);
	if (!found && read->step == PAGE_STEP_NONE && (f->status == KV_OK || f->status == KV_STALE)) {
		enum kv_status error = status == KV_STALE ? KV_NOT_READY : status; /* that is about the map */
		f->status = status_class(status) == STATUS_DONE ? KV_STALE : error;
		f->failed_tree = read->name.tree;
	}
	wake(f);
}

/** M has its bucket, key and region. */
static void ask(struct shard *s, struct node_waiter *waiter, struct msg *m, enum page_step step, usec_t deadline_us)
{
	usec_t now_us = clock_mono_us();
	/* A copy gets only half of the time, in case its node is down. */
	usec_t left_ms =
		(deadline_us - MIN(deadline_us, now_us)) / USEC_PER_MSEC / (step == PAGE_STEP_QUORUM ? 1 : 2);

	m->opcode = OP_GET;
	m->id = 1;
	m->request.typed = true;
	m->request.local.room = ROOM_ANY; /* its command has charged the page */
	m->request.level = step == PAGE_STEP_QUORUM ? LEVEL_STRONG : LEVEL_EVENTUAL;
	m->request.replies = step == PAGE_STEP_REGION ? REPLIES_LOCAL : REPLIES_ONE; /* never the bucket's */
	m->request.deadline_ms = (uint32_t)MIN(left_ms + 1, (usec_t)DEADLINE_MAX_MS);

	const struct node_origin origin = {.shard = s->index, .id = 1, .opcode = OP_GET, .waiter = waiter};
	shard_route_built(s, &origin, m, now_us);
}

void page_fetch_root(struct shard *s, struct node_waiter *waiter, uint32_t bucket, struct slice key,
		     usec_t deadline_us)
{
	struct msg m = {.request = {.bucket = bucket, .key = key}};
	ask(s, waiter, &m, PAGE_STEP_QUORUM, deadline_us);
}

static void send_read(struct page_fetch *f, struct page_fetch_read *read)
{
	uint8_t key[PAGE_KEY_SIZE];
	struct msg m = {.request = {.bucket = read->name.bucket,
				    .key = page_key_make(read->name.tree, read->name.number, key),
				    .region = f->reach.region}};
	read->sent = true;
	f->sent++;
	ask(f->shard, &read->waiter, &m, read->step, f->deadline_us);
}

static void advance(struct loop_item *item, bool live)
{
	struct page_fetch *f = container_of(item, struct page_fetch, item);
	if (!live)
		return;
	bool sends = false;
	for (struct page_fetch_read *read = f->reads; f->set && read != f->reads + f->read_count; read++) {
		if (read->step == PAGE_STEP_NONE && f->begun < page_set_missing(f->set)) {
			*read = (struct page_fetch_read){{on_page}, f, .name = page_set_wanted(f->set, f->begun++)};
			read->step = first_step(&f->reach, &read->name);
		}
		if (read->step != PAGE_STEP_NONE && !read->sent) {
			send_read(f, read);
			sends = true;
		}
	}
	f->awake = false;
	if (sends) {
		wake(f); /* memory may have answered some at once */
	} else if (f->sent == 0) {
		ilist_remove(&f->link);
		if (f->set)
			f->done(f->owner, f->status, f->failed_tree);
		free(f);
	}
}

struct page_fetch *page_fetch_start(struct shard *s, struct page_set *set, struct page_reach reach,
				    usec_t deadline_us, page_fetch_fn *done, void *owner)
{
	uint32_t count = MIN(page_set_missing(set), (uint32_t)PAGE_FETCH_READS_MAX);
	struct page_fetch *f = xcalloc(1, sizeof *f + count * sizeof *f->reads);
	*f = (struct page_fetch){.item.run = advance,
				 .shard = s,
				 .set = set,
				 .reach = reach,
				 .deadline_us = deadline_us,
				 .done = done,
				 .owner = owner,
				 .read_count = count};
	ilist_push_back(&s->page_fetches, &f->link);
	wake(f);
	return f;
}

void page_fetch_cancel(struct page_fetch *fetch)
{
	if (fetch)
		fetch->set = NULL;
}

void page_fetches_release(struct shard *s)
{
	for (struct ilink *link; (link = ilist_pop_front(&s->page_fetches));)
		free(container_of(link, struct page_fetch, link));
}
