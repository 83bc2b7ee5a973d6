/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/feed/journal_serve.h"

#include "replication/core/actions.h"
#include "replication/feed/feed.h"

struct journal_serve_asker {
	struct ilink link;    /* in one list of journal_askers */
	struct ilink of_link; /* in journal.askers, while it is parked */
	node_id from;
	uint64_t id;
	uint64_t bucket;
	uint32_t core;
	hlc_t after;
	hlc_t scanned_upto; /* the position when the scan began */
	usec_t until_us;
	size_t prefix_size;
	uint8_t prefix[];
};

void journal_askers_init(struct node_core *core)
{
	ilist_init(&core->feed->askers.parked);
	ilist_init(&core->feed->askers.woken);
	ilist_init(&core->feed->askers.scanning);
}

static struct journal_serve_asker *unpark(struct node_core *core, struct ilink *link)
{
	struct journal_serve_asker *a = container_of(link, struct journal_serve_asker, link);
	ilist_remove(&a->link);
	ilist_remove(&a->of_link);
	core->feed->askers.parked_count--;
	return a;
}

void journal_askers_release(struct node_core *core)
{
	struct journal_askers *all = &core->feed->askers;
	struct ilink *link;
	while ((link = ilist_first(&all->parked)))
		free(unpark(core, link));
	while ((link = ilist_pop_front(&all->woken)) || (link = ilist_pop_front(&all->scanning)))
		free(container_of(link, struct journal_serve_asker, link));
}

/** Sends the reply and frees A. COMPLETE: the journal has no note above UPTO. */
static void answer(struct node_core *core, struct journal_serve_asker *a, const struct journal *j,
		   const struct buf *notes, hlc_t upto, bool complete)
{
	struct msg *m = core_msg(core, OP_FEED, a->id, /* reply= */ true);
	m->shard = a->core;
	bool leaves = cluster_map_node(core->map, core->self)->state != NODE_NORMAL;
	m->feed =
		(struct msg_feed){.bucket = a->bucket,
				  .core = core->config.shard,
				  .cores = core->config.shard_count,
				  .floor = j->floor,
				  .upto = upto,
				  .drained = complete && leaves && !cluster_map_holds(&core->map->desc, core->self),
				  .notes = actions_copy_slice(core->out, buf_slice(notes))};
	core_send_shard(core, a->from, a->core, m);
	free(a);
}

/** Adds the note in BYTES if A wants it. False if the reply is full. */
static bool add_note(const struct journal_serve_asker *a, struct slice bytes, struct buf *notes)
{
	struct slice key = slice_of(bytes.data + NOTE_HEAD_SIZE, bytes.size - NOTE_HEAD_SIZE);
	if (!key_has_prefix(key, slice_of(a->prefix, a->prefix_size)))
		return true;
	if (notes->size + bytes.size > FEED_NOTES_SIZE_MAX)
		return false;
	buf_append_slice(notes, bytes);
	return true;
}

static void on_rows(struct node_core *core, void *owner, const struct disk_row *rows, uint32_t count, bool done)
{
	struct journal_serve_asker *a = owner;
	ilist_remove(&a->link);
	core->feed->askers.scanning_count--;
	const struct journal *j = journal_find(core, a->bucket);
	CLEANUP(buf_release) struct buf notes = BUF_INIT;
	hlc_t upto = a->after;
	uint32_t i = 0;
	for (struct note note; j && i < count; i++) {
		if (!journal_row_read(core, &rows[i], &note))
			j = NULL;
		else if (add_note(a, rows[i].value, &notes))
			upto = note.stamp;
		else
			break;
	}
	if (!j)
		free(a);
	else /* The floor is that of now: rows may have been deleted during the scan. */
		answer(core, a, j, &notes, done && i == count ? MAX(upto, a->scanned_upto) : upto,
		       /* complete= */ false);
}

static void serve_from_disk(struct node_core *core, struct journal_serve_asker *a, const struct journal *j)
{
	struct journal_askers *all = &core->feed->askers;
	if (all->scanning_count >= FEED_SCANS_MAX) {
		free(a);
		return;
	}
	all->scanning_count++;
	ilist_push_back(&all->scanning, &a->link);
	a->scanned_upto = journal_position(core);
	struct disk_scan scan = journal_rows(core, j, a->after, SCAN_ITEMS_MAX, FEED_NOTES_SIZE_MAX);
	core_scan(core, &scan, on_rows, a);
}

static hlc_t stamp_at(const struct ilink *link) { return container_of(link, struct tail_note, link)->stamp; }

/** Takes A, which is in no list. */
static void serve(struct node_core *core, struct journal_serve_asker *a)
{
	const struct journal *j = journal_find(core, a->bucket);
	KV_ASSERT(j);
	a->after = MAX(a->after, j->floor);
	if (a->after < j->tail_floor) {
		serve_from_disk(core, a, j);
		return;
	}
	const struct ilink *link = &j->tail.head;
	while (link->prev != &j->tail.head && stamp_at(link->prev) > a->after)
		link = link->prev;
	CLEANUP(buf_release) struct buf notes = BUF_INIT;
	for (; link != &j->tail.head; link = link->next) {
		const struct tail_note *note = container_of(link, struct tail_note, link);
		if (!add_note(a, slice_of(note->bytes, note->size), &notes))
			break;
	}
	bool complete = link == &j->tail.head;
	answer(core, a, j, &notes, complete ? journal_position(core) : stamp_at(link) - 1, complete);
}

void journal_asked(struct node_core *core, node_id from, const struct msg *m)
{
	struct journal_askers *all = &core->feed->askers;
	const struct msg_feed *f = &m->feed;
	/* A position counts only once the clock's durable limit stands for it. */
	if (!core->feed->journals.loaded || core->clock.limit <= core->boot_limit ||
	    core_is_dropped(core, (uint32_t)f->bucket))
		return;
	struct journal *j = journal_open(core, f->bucket);
	if (!j)
		return;
	j->asked_us = MAX(core->now.mono_us, (usec_t)1);
	struct journal_serve_asker *a = xmalloc(sizeof *a + f->prefix.size);
	*a = (struct journal_serve_asker){.from = from,
					  .id = m->id,
					  .core = f->core,
					  .bucket = f->bucket,
					  .after = f->from_now ? journal_position(core) : f->after,
					  .until_us = core->now.mono_us + FEED_PARK_US,
					  .prefix_size = f->prefix.size};
	if (f->prefix.size > 0)
		memcpy(a->prefix, f->prefix.data, f->prefix.size);
	if (f->from_now && f->waits) {
		serve_from_disk(core, a, j); /* a scan waits for the writes before it */
		return;
	}
	if (!f->waits || a->after < journal_noted(core, f->bucket) || all->parked_count >= FEED_PARKED_MAX) {
		serve(core, a);
		return;
	}
	all->parked_count++;
	ilist_push_back(&all->parked, &a->link);
	ilist_push_back(&j->askers, &a->of_link);
}

void journal_askers_wake(struct node_core *core, struct journal *j)
{
	for (struct ilink *link; (link = ilist_first(&j->askers));) {
		struct journal_serve_asker *a =
			unpark(core, &container_of(link, struct journal_serve_asker, of_link)->link);
		ilist_push_back(&core->feed->askers.woken, &a->link);
		core->feed_due = true;
	}
}

void journal_askers_run(struct node_core *core)
{
	for (struct ilink *link; (link = ilist_pop_front(&core->feed->askers.woken));)
		serve(core, container_of(link, struct journal_serve_asker, link));
}

static void answer_until(struct node_core *core, usec_t us)
{
	struct ilink *link;
	while ((link = ilist_first(&core->feed->askers.parked)) &&
	       container_of(link, struct journal_serve_asker, link)->until_us <= us)
		serve(core, unpark(core, link));
}

void journal_askers_tick(struct node_core *core) { answer_until(core, core->now.mono_us); }

void journal_askers_answer_all(struct node_core *core) { answer_until(core, USEC_NEVER); }
