/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/feed/recheck.h"

#include "replication/core/actions.h"
#include "replication/feed/feed.h"
#include "replication/model/quorum.h"
#include "replication/peers/detector.h"
#include "replication/peers/nearest.h"
#include "replication/replica/read_many.h"

#define RECHECK_KEYS 128u /* of a batch. One that is locked or being written costs all of them a strong read */

/** The cores that make a quorum with this one. */
struct sources {
	uint32_t count;
	struct {
		node_id node;
		uint16_t shard;
	} at[ROW_MAX];
};

struct recheck_batch {
	struct ilink link;
	struct sources sources;
	uint64_t config_epoch; /* of the newest replica set among its keys */
	uint64_t epoch;        /* of the map when it was sent */
	struct buf keys;       /* as READ_MANY carries them */
	uint32_t count, pending;
	struct batch_call {
		struct core_call call;
		struct recheck_batch *batch;
	} calls[ROW_MAX];
	struct recheck *members[RECHECK_KEYS]; /* NULL once cancelled */
};

void rechecks_init(struct node_core *core)
{
	ilist_init(&core->feed->rechecks.open);
	ilist_init(&core->feed->rechecks.sent);
}

static void batch_free(struct node_core *core, struct recheck_batch *b)
{
	for (uint32_t i = 0; i < b->sources.count; i++)
		call_cancel(core, &b->calls[i].call);
	ilist_remove(&b->link);
	buf_release(&b->keys);
	free(b);
}

void rechecks_release(struct node_core *core)
{
	struct rechecks *all = &core->feed->rechecks;
	for (struct ilink *link; (link = ilist_first(&all->open)) || (link = ilist_first(&all->sent));)
		batch_free(core, container_of(link, struct recheck_batch, link));
}

void recheck_cancel(struct recheck *r)
{
	if (r->place)
		*TAKE_PTR(r->place) = NULL;
}

static void finish(struct node_core *core, struct recheck_batch *b, bool succeeded)
{
	for (uint32_t i = 0; i < b->count; i++) {
		struct recheck *r = b->members[i];
		if (!r)
			continue;
		recheck_cancel(r);
		r->done(core, r, COVER_IF(succeeded && !r->differs, wait_rechecked));
	}
	batch_free(core, b);
}

static void on_copies(struct node_core *core, struct core_call *call, const struct msg *m)
{
	struct recheck_batch *b = container_of(call, struct batch_call, call)->batch;
	KV_ASSERT(b->pending > 0);
	if (!m || m->result.status != KV_OK || core_epoch(core) != b->epoch) {
		finish(core, b, /* succeeded= */ false);
		return;
	}
	struct read_many_list copies = read_many_open(m->result.value);
	for (uint32_t i = 0; i < b->count; i++) {
		const struct record copy = read_many_take_copy(&copies, &(struct msg_offer){0});
		if (b->members[i])
			b->members[i]->differs |= !version_equal(copy.org, b->members[i]->version);
	}
	if (copies.in.failed || --b->pending == 0)
		finish(core, b, /* succeeded= */ !copies.in.failed);
}

static void send_batch(struct node_core *core, struct recheck_batch *b)
{
	KV_ASSERT(b->count > 0 && b->pending == 0);
	ilist_remove(&b->link);
	ilist_push_back(&core->feed->rechecks.sent, &b->link);
	b->epoch = core_epoch(core);
	b->pending = b->sources.count;
	for (uint32_t i = 0; i < b->sources.count; i++) {
		struct msg *m = core_msg(core, OP_READ_MANY, 0, /* reply= */ false);
		m->epoch = b->config_epoch;
		m->request.partition =
			b->sources.at[i].shard; /* a node routes by it, modulo its number of shards */
		m->request.value = actions_copy_slice(core->out, buf_slice(&b->keys));
		m->request.range.keys_only = true;
		b->calls[i].batch = b;
		call_start(core, &b->calls[i].call, b->sources.at[i].node, b->sources.at[i].shard, m,
			   distance_allow_us(core, FEED_RESEND_US, 1), on_copies);
	}
}

void rechecks_send(struct node_core *core)
{
	for (struct ilink *link; (link = ilist_first(&core->feed->rechecks.open));)
		send_batch(core, container_of(link, struct recheck_batch, link));
}

static bool find_sources(struct node_core *core, const struct place *place, struct sources *ret)
{
	const struct row *row = &place->row;
	int own = row_position(row, core->self);
	if (own < 0 || row->old != row->next)
		return false;
	uint32_t left = row->old & ~(1u << own);
	for (ret->count = 0; ret->count + 1 < quorum_majority(row->count); ret->count++) {
		int position = nearest_reader(core, row, left);
		uint32_t shards = position < 0 ? 0 : core->detector->peers[row->nodes[position]].shards;
		if (shards == 0)
			return false;
		left &= ~(1u << position);
		ret->at[ret->count].node = row->nodes[position];
		ret->at[ret->count].shard = (uint16_t)(place->partition % shards);
	}
	return ret->count > 0;
}

static bool are_same(const struct sources *a, const struct sources *b)
{
	bool same = a->count == b->count;
	for (uint32_t i = 0; same && i < a->count; i++)
		same = a->at[i].node == b->at[i].node && a->at[i].shard == b->at[i].shard;
	return same;
}

static struct recheck_batch *batch_for(struct node_core *core, const struct sources *sources)
{
	struct ilist *open = &core->feed->rechecks.open;
	for (struct ilink *link = ilist_first(open); link; link = ilist_next(open, link)) {
		if (are_same(&container_of(link, struct recheck_batch, link)->sources, sources))
			return container_of(link, struct recheck_batch, link);
	}
	struct recheck_batch *b = xcalloc(1, sizeof *b);
	b->sources = *sources;
	ilist_push_back(open, &b->link);
	return b;
}

bool recheck_start(struct node_core *core, struct recheck *r, uint32_t bucket, struct slice key,
		   struct version version, recheck_fn *done)
{
	KV_ASSERT(!recheck_is_running(r));
	const struct place place = core_locate(core, key);
	struct sources sources = {0};
	if (!find_sources(core, &place, &sources))
		return false;
	struct recheck_batch *b = batch_for(core, &sources);
	*r = (struct recheck){.place = &b->members[b->count++], .version = version, .done = done};
	*r->place = r;
	b->config_epoch = MAX(b->config_epoch, place.row.config_epoch);
	read_many_append_key(&b->keys, bucket, key, /* want_value= */ false);
	if (b->count == RECHECK_KEYS || b->keys.size > BATCH_READ_SIZE_MAX / 2)
		send_batch(core, b);
	return true;
}
