/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/txn/locks/locks.h"

#include "proto/keyhash.h"
#include "replication/core/actions.h"
#include "replication/txn/locks/apply.h"
#include "replication/txn/locks/apply_serve.h"
#include "replication/txn/locks/debt.h"
#include "replication/txn/locks/hold.h"
#include "replication/txn/locks/late_copy.h"
#include "replication/txn/locks/lock_serve.h"
#include "replication/txn/locks/look.h"
#include "replication/txn/txns.h"

struct lock_reply {
	struct ilink link;
	struct lock_asker to;
	enum kv_status status;
	struct blob *value;
	uint64_t token;
};

void locks_init(struct node_core *core)
{
	struct locks *all = core->locks;

	ilist_init(&core->lock_table->holders);
	ilist_init(&core->lock_table->debts);
	ilist_init(&all->journal.open);
	ilist_init(&all->visits.waiting);
	all->visits.limit = LOCK_LOADS_MIN;
	ilist_init(&all->replies);
	ilist_init(&all->jobs);
	ilist_init(&all->late_copies);
	ilist_init(&all->reads);
	ilist_init(&all->scans);
	ilist_init(&all->applies);
}

static void reply_free(struct node_core *core, struct lock_reply *reply)
{
	core->txns->bytes -= blob_slice(reply->value).size;
	ilist_remove(&reply->link);
	blob_unref(reply->value);
	free(reply);
}

void locks_release(struct node_core *core)
{
	struct locks *all = core->locks;

	lock_apply_free_all(core);
	apply_serve_free_all(core);
	debt_free_all(core);
	late_copy_free_all(core);
	look_free_all(core);
	lock_serve_free_all(core);
	hold_free_all(core);
	for (struct ilink *link; (link = ilist_first(&all->replies));)
		reply_free(core, container_of(link, struct lock_reply, link));

	KV_ASSERT(all->visits.loading == 0 && ilist_is_empty(&all->visits.waiting));
	timer_cancel(core, &all->visits.refill);
}

static void send_reply(struct node_core *core, const struct lock_reply *reply)
{
	struct msg *m = core_msg(core, reply->to.opcode, reply->to.id, /* reply= */ true);

	m->shard = reply->to.shard;
	m->result.status = reply->status;
	m->result.value = blob_slice(reply->value);
	core_lend_value(core, m, reply->value);
	core_send_shard(core, reply->to.node, reply->to.shard, m);
}

void locks_reply(struct node_core *core, struct lock_asker to, enum kv_status status, struct buf *value,
		 uint64_t token)
{
	struct ilist *replies = &core->locks->replies;
	struct lock_reply reply = {.to = to, .status = status, .token = token};
	KV_ASSERT(token <= core->write_issued);

	if (value) {
		reply.value = blob_new(buf_slice(value));
		KV_ASSERT(reply.value);
		buf_release(value);
	}

	if (token <= core->write_done) {
		send_reply(core, &reply);
		blob_unref(reply.value);
		return;
	}

	/* Nearly all wait for the newest write. */
	struct ilink *before = replies->head.prev;
	while (before != &replies->head && container_of(before, struct lock_reply, link)->token > token)
		before = before->prev;

	struct lock_reply *kept = xmalloc(sizeof *kept);
	*kept = reply;
	core->txns->bytes += blob_slice(kept->value).size;
	ilist_insert_after(before, &kept->link);
}

void locks_written(struct node_core *core)
{
	for (struct ilink *link; (link = ilist_first(&core->locks->replies));) {
		struct lock_reply *reply = container_of(link, struct lock_reply, link);
		if (reply->token > core->write_done)
			return;

		send_reply(core, reply);
		reply_free(core, reply);
	}
}

struct blob *locks_keep_value(const struct msg *m, struct slice *ret_value)
{
	if (blob_has(m->value_in, m->request.value)) {
		*ret_value = m->request.value;
		return blob_ref(m->value_in);
	}

	struct blob *copy = blob_new(m->request.value);
	KV_ASSERT(copy);
	*ret_value = blob_slice(copy);
	return copy;
}

struct disk_key locks_key_of(const struct node_core *core, uint32_t bucket, struct slice key)
{
	uint64_t hash = key_hash(key);

	return (struct disk_key){.table = DISK_DATA,
				 .partition = hash_partition(hash, core->map->desc.partitions),
				 .leaf = hash_leaf(hash, core->map->desc.partitions),
				 .bucket = bucket,
				 .key = key};
}
