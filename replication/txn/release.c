/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/txn/release.h"

#include "base/mutant.h"

struct release_key {
	struct txn_call call;
	struct release *release;
};

struct release {
	struct ilink link;
	struct txn_name name;
	struct version dead;
	bool finishes;
	uint32_t count, added, pending;
	struct release_key keys[];
};

static void release_free(struct node_core *core, struct release *release)
{
	for (uint32_t i = 0; i < release->added; i++)
		txn_call_cancel(core, &release->keys[i].call);
	ilist_remove(&release->link);
	free(release);
}

void release_free_all(struct node_core *core)
{
	struct ilink *link;
	while ((link = ilist_first(&core->txns->releases)))
		release_free(core, container_of(link, struct release, link));
}

struct release *release_new(struct node_core *core, const struct txn_name *name, struct version dead,
			    uint32_t count, bool finishes)
{
	KV_ASSERT(count > 0);
	struct release *release = xcalloc(1, sizeof *release + count * sizeof release->keys[0]);
	release->name = *name;
	release->dead = dead;
	release->finishes = finishes;
	release->count = release->pending = count;
	ilist_push_back(&core->txns->releases, &release->link);
	return release;
}

static void on_finished(struct node_core *core, struct txn_call *call, const struct msg_result *result)
{
	release_free(core, container_of(call, struct release_key, call)->release);
}

static void on_unlocked(struct node_core *core, struct txn_call *call, const struct msg_result *result)
{
	struct release *release = container_of(call, struct release_key, call)->release;
	KV_ASSERT(release->added == release->count);
	release->finishes &= release_succeeded(result) || MUTANT(txnforget);
	if (--release->pending > 0)
		return;
	const struct rewrite finish = {.kind = REWRITE_FINISH, .name = release->name};
	if (release->finishes)
		txn_call_record(core, call, &finish, core->now.mono_us + TXN_HELP_US, on_finished);
	else
		release_free(core, release);
}

void release_call(struct node_core *core, struct txn_call *call, struct rewrite cmd, uint32_t bucket,
		  struct blob *key, const struct txn_write *write, txn_call_fn *done)
{
	CLEANUP(buf_release) struct buf body = BUF_INIT;
	if (write)
		txn_write_append(&body, write);
	cmd.kind = REWRITE_UNLOCK;
	cmd.body = buf_slice(&body);
	txn_call_key(core, call, bucket, key, &cmd, core->now.mono_us + TXN_HELP_US, done);
}

void release_add(struct node_core *core, struct release *release, uint32_t bucket, struct blob *key,
		 const struct txn_write *write)
{
	KV_ASSERT(release->added < release->count);
	struct release_key *k = &release->keys[release->added++];
	k->release = release;
	release_call(core, &k->call, (struct rewrite){.name = release->name, .dead = release->dead}, bucket, key,
		     write, on_unlocked);
}

void release_record(struct node_core *core, const struct txn_record *record)
{
	KV_ASSERT(record->state == TXN_DECIDED);
	struct txn_write write;
	uint32_t count = 0;
	for (struct reader in = reader_of(record->writes); txn_write_take(&in, &write);)
		count++;
	if (count == 0)
		return;
	struct release *release = release_new(core, &record->name, VERSION_NONE, count, /* finishes= */ true);
	for (struct reader in = reader_of(record->writes); txn_write_take(&in, &write);) {
		struct blob *key = blob_new(write.key);
		release_add(core, release, write.bucket, key, &write);
		blob_unref(key);
	}
}
