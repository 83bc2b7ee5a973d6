/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/txn/locks/debt.h"

#include "replication/op/hints.h"
#include "replication/op/staleness.h"

struct debt {
	struct lock_debt age;
	struct txn_name holder;
	struct core_timer timer;
	struct buf
		writes; /* for each: u16 partition, u16 leaf, its version, u8 it deletes, and its key as in LOCK */
};

static void debt_free(struct node_core *core, struct debt *debt)
{
	timer_cancel(core, &debt->timer);
	ilist_remove(&debt->age.link);
	buf_release(&debt->writes);
	free(debt);
}

void debt_free_all(struct node_core *core)
{
	for (struct ilink *link; (link = ilist_first(&core->lock_table->debts));)
		debt_free(core, container_of(link, struct debt, age.link));
}

/** NODES is a series of u16. */
static bool is_among(struct slice nodes, node_id node)
{
	for (size_t at = 0; at + sizeof(uint16_t) <= nodes.size; at += sizeof(uint16_t)) {
		if (load_le16(nodes.data + at) == node)
			return true;
	}
	return false;
}

/** Leaves hints for all replicas but the COMPLETE ones, and frees DEBT. */
static void pay(struct node_core *core, struct debt *debt, struct slice complete)
{
	for (struct reader in = reader_of(buf_slice(&debt->writes)); in.rest.size > 0;) {
		uint16_t partition = reader_le16(&in), leaf = reader_le16(&in);
		const struct version ver = version_take(&in);
		bool deletes = reader_u8(&in) != 0;
		const struct lock_key key = lock_key_take(&in);
		KV_ASSERT(!in.failed);

		const struct row row = cluster_map_row(core->map, partition);
		for (uint32_t i = 0; i < row.count; i++) {
			if (row.nodes[i] == core->self || is_among(complete, row.nodes[i]))
				continue;

			COVER(lock_leaves_hint);
			staleness_hinted(core, row.nodes[i], debt->age.since_us);
			hints_add(core, row.nodes[i], partition, leaf, key.bucket, key.key, ver, /* strong= */ true,
				  deletes);
		}
	}
	debt_free(core, debt);
}

static void on_due(struct node_core *core, struct core_timer *timer)
{
	pay(core, container_of(timer, struct debt, timer), slice_of(NULL, 0));
}

struct debt *debt_open(struct node_core *core, const struct hold *hold, usec_t due_us)
{
	struct debt *debt = xmalloc(sizeof *debt);

	*debt = (struct debt){.age.since_us = hold->holder.since_us, .holder = hold->holder.name};
	ilist_push_back(&core->lock_table->debts, &debt->age.link);
	timer_set(core, &debt->timer, due_us, on_due);
	return debt;
}

void debt_add(struct debt *debt, const struct disk_key *key, const struct txn_write *write)
{
	buf_append_le16(&debt->writes, key->partition);
	buf_append_le16(&debt->writes, key->leaf);
	version_append(&debt->writes, write->stored);
	buf_append_u8(&debt->writes, write->tombstone);
	lock_key_append(&debt->writes, &(struct lock_key){.bucket = key->bucket, .key = key->key});
}

static struct debt *find(const struct node_core *core, const struct txn_name *holder)
{
	const struct ilist *debts = &core->lock_table->debts;

	for (struct ilink *link = ilist_first(debts); link; link = ilist_next(debts, link)) {
		struct debt *debt = container_of(link, struct debt, age.link);
		if (txn_name_equal(&debt->holder, holder))
			return debt;
	}
	return NULL;
}

void debt_forgive(struct node_core *core, const struct txn_name *holder)
{
	struct debt *debt = find(core, holder);
	if (debt)
		debt_free(core, debt);
}

void debt_told(struct node_core *core, node_id from, const struct msg *m)
{
	struct reader in = reader_of(m->request.value);
	const struct lock_head head = lock_head_take(&in);

	struct debt *debt = in.failed ? NULL : find(core, &head.holder);
	if (debt)
		pay(core, debt, in.rest);
}
