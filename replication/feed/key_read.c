/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/feed/key_read.h"

#include "base/mutant.h"
#include "proto/request_flags.h"
#include "replication/core/actions.h"
#include "replication/feed/feed.h"
#include "replication/peers/detector.h"
#include "replication/peers/nearest.h"

struct shared_read {
	struct hmap_node node;    /* in key_reads.newest, unless it has a next one */
	struct ilink link;        /* not linked while it is the next of another */
	struct shared_read *next; /* of the same key and replica; queued when this one ends */
	struct core_call call;
	struct ilist readers;
	uint32_t bucket;
	node_id via;
	bool sent;
	bool urgent; /* one of its readers is not thrifty */
	struct blob *key;
};

void key_reads_init(struct node_core *core)
{
	ilist_init(&core->feed->reads.queue);
	ilist_init(&core->feed->reads.sent);
}

static void read_free(struct node_core *core, struct shared_read *read)
{
	KV_ASSERT(ilist_is_empty(&read->readers));
	struct key_reads *all = &core->feed->reads;
	call_cancel(core, &read->call);
	if (read->next)
		ilist_push_back(&all->queue, &read->next->link);
	else
		hmap_remove(&all->newest, &read->node);
	all->count--;
	blob_unref(read->key);
	free(read);
}

void key_reads_release(struct node_core *core)
{
	struct key_reads *all = &core->feed->reads;
	for (struct ilink *link; (link = ilist_pop_front(&all->queue)) || (link = ilist_pop_front(&all->sent));)
		read_free(core, container_of(link, struct shared_read, link));
	hmap_release(&all->newest);
}

node_id key_read_replica(struct node_core *core, struct slice key, bool again)
{
	struct row row = core_locate(core, key).row;
	uint32_t first = (uint32_t)(again ? rng_below(&core->rng, row.count) : 0);
	for (uint32_t i = 0; again && i < row.count; i++) {
		uint32_t at = (first + i) % row.count;
		if (row.old & 1u << at && detector_is_reachable(core, row.nodes[at]))
			return row.nodes[at];
	}
	int nearest = nearest_reader(core, &row, row.old);
	return nearest >= 0 ? row.nodes[nearest] : NODE_NONE;
}

static struct shared_read *find_newest(const struct key_reads *all, uint64_t hash, uint32_t bucket,
				       struct slice key, node_id via)
{
	for (struct hmap_node *node = hmap_first_same(&all->newest, hash); node; node = hmap_next_same(node)) {
		struct shared_read *read = container_of(node, struct shared_read, node);
		if (read->bucket == bucket && read->via == via && slice_equal(blob_slice(read->key), key))
			return read;
	}
	return NULL;
}

void key_read(struct node_core *core, struct key_reader *reader, uint32_t bucket, struct blob *key, node_id via,
	      key_read_fn *done)
{
	struct key_reads *all = &core->feed->reads;
	KV_ASSERT(via != NODE_NONE);
	uint64_t hash = hash64_seeded(blob_slice(key), bucket);
	struct shared_read *before = find_newest(all, hash, bucket, blob_slice(key), via), *read = before;
	if (!before || before->sent) {
		read = xmalloc(sizeof *read);
		*read = (struct shared_read){.bucket = bucket, .via = via, .key = blob_ref(key)};
		ilist_init(&read->readers);
		if (before) {
			hmap_remove(&all->newest, &before->node);
			before->next = read;
		} else {
			ilist_push_back(&all->queue, &read->link);
		}
		hmap_add(&all->newest, &read->node, hash);
		all->count++;
		core->feed_due = true;
	}
	reader->done = done;
	read->urgent |= !reader->thrifty;
	ilist_push_back(&read->readers, &reader->link);
}

void key_read_cancel(struct key_reader *reader)
{
	if (key_read_is_running(reader))
		ilist_remove(&reader->link);
}

static struct key_result result_of(const struct msg *reply)
{
	if (!reply)
		return (struct key_result){.status = KV_UNAVAILABLE};
	const struct msg_result *r = &reply->result;
	struct key_result result = {.status = r->status, .version = r->version, .fence = r->fence};
	if (r->status == KV_OK) {
		result.value = blob_new(r->value);
		result.status = result.value ? KV_OK : KV_OVERLOADED;
		result.value_hash = r->value_hash;
		result.type = r->type;
		result.expires_ms = r->expires_ms;
	} else if (r->status == KV_NOT_FOUND && r->expires_ms != 0) {
		result.expired = true;
		result.version = version_of_expiry(r->version);
	}
	return result;
}

static void on_reply(struct node_core *core, struct core_call *call, const struct msg *reply)
{
	struct shared_read *read = container_of(call, struct shared_read, call);
	struct key_result result = result_of(reply);
	struct key_reads *all = &core->feed->reads;
	if (key_result_is_known(&result))
		read_window_note(&all->window, reply->result.value.size);
	ilist_remove(&read->link);
	all->sent_count--;
	for (struct ilink *link; (link = ilist_pop_front(&read->readers));) {
		struct key_reader *reader = container_of(link, struct key_reader, link);
		reader->done(core, reader, &result);
	}
	blob_unref(result.value);
	read_free(core, read);
	core->feed_due |= !ilist_is_empty(&all->queue);
}

void key_reads_send(struct node_core *core)
{
	struct key_reads *all = &core->feed->reads;
	uint32_t limit = read_window_limit(&all->window, FEED_READS_MAX);
	for (struct ilink *link; all->sent_count < limit && (link = ilist_pop_front(&all->queue));) {
		struct shared_read *read = container_of(link, struct shared_read, link);
		KV_ASSERT(!read->sent && !read->next);
		if (ilist_is_empty(&read->readers)) {
			read_free(core, read);
			continue;
		}
		read->sent = true;
		all->sent_count++;
		ilist_push_back(&all->sent, link);
		struct msg *m = core_msg(core, OP_GET, 0, /* reply= */ false);
		actions_hold(core->out, read->key);
		m->request = (struct msg_request){
			.bucket = read->bucket,
			.key = blob_slice(read->key),
			.level = MUTANT(feedweak) ? LEVEL_EVENTUAL : LEVEL_STRONG,
			.deadline_ms = (uint32_t)(distance_allow_us(core, FEED_CALL_US, 3) / USEC_PER_MSEC),
			.all_buckets = !read->urgent,
			.forwarded = true};
		request_set_for_feed(m, true);
		uint32_t to_core = core_locate(core, m->request.key).partition % core->config.shard_count;
		core->stats.watch_reads++;
		call_start(core, &read->call, read->via, to_core, m, distance_allow_us(core, FEED_CALL_US, 4),
			   on_reply);
	}
}
