/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/txn/roots.h"

#include "base/mutant.h"
#include "replication/model/write.h"
#include "replication/txn/command.h"

/** A tree that the transaction has found. */
struct found_tree {
	struct coll_root root;
	const struct step_key *key;
	bool moved;
};

static struct coll_root root_now(const struct step_key *k)
{
	return root_of(k->now.type, blob_slice(k->now.value));
}

static struct found_tree *find_tree(const struct buf *found, struct coll_root root)
{
	struct found_tree *trees = (void *)found->data;
	for (size_t i = 0; i < found->size / sizeof *trees; i++) {
		if (root_same_pages(trees[i].root, root) ||
		    (MUTANT(pageoldroot) && trees[i].root.tree == root.tree))
			return &trees[i];
	}
	return NULL;
}

/** Fails TXN at the last step on KEY. */
static void refuse(struct txn *txn, const struct step_key *key, enum update_refusal refusal, const char *text)
{
	const struct step_result result = {.status = update_refusal_status(refusal), .refusal = refusal};
	uint32_t failed = txn->steps.count;
	while (txn->steps.items[failed - 1].key != key)
		failed--;
	buf_clear(&txn->results);
	buf_clear(&txn->anchors);
	response_add_result(&txn->results, &result);
	txn->response = (struct response){.status = result.status,
					  .failed = failed,
					  .count = 1,
					  .message = slice_str(text),
					  .results = buf_slice(&txn->results)};
	steps_drop_writes(&txn->steps);
}

static void move_anchor(struct txn *txn, const struct step_key *owner, uint64_t tree)
{
	uint8_t bytes[PAGE_KEY_SIZE];
	struct step_key like = step_key_of(owner->bucket, page_key_make(tree, PAGE_ANCHOR, bytes));
	struct step_key *anchor = steps_find(&txn->steps, &like);
	blob_unref(like.key);
	if (!anchor) {
		buf_append_le32(&txn->anchors, owner->bucket);
		buf_append(&txn->anchors, bytes, sizeof bytes);
	} else if (!MUTANT(pageanchor)) {
		COVER(page_anchor_moved);
		struct key_value *v = &anchor->now;
		blob_unref(v->value);
		*v = (struct key_value){.exists = true,
					.written = true,
					.version = v->next,
					.next = v->next,
					.value = blob_ref(owner->key)};
	}
}

static void settle(const struct node_core *core, struct txn *txn, const struct buf *found, struct step_key *k)
{
	struct coll_root root = root_now(k);
	struct found_tree *from = find_tree(found, root);
	if (COVER_IF(!from, page_root_overtaken)) {
		refuse(txn, k, REFUSAL_CONDITION, WRITE_OLD_ROOT_TEXT);
	} else if (from->key == k) {
		k->shrinks = root_has_not_grown(from->root, root);
	} else if (!from->moved && from->key->bucket == k->bucket &&
		   (root_now(from->key).tree != root.tree || MUTANT(pageshared))) {
		from->moved = true;
		move_anchor(txn, k, root.tree);
	} else if (!steps_flatten(core, &txn->steps, from->key->bucket, &k->now)) {
		refuse(txn, k, REFUSAL_TOO_LARGE, steps_copy_too_large_text);
	}
}

void roots_run(struct node_core *core, struct txn *txn, struct page_set *pages)
{
	CLEANUP(buf_release) struct buf found = BUF_INIT;
	struct steps *steps = &txn->steps;
	struct step_key *const end = steps->keys + steps->key_count;
	for (struct step_key *k = steps->keys; k != end; k++) {
		const struct found_tree tree = {.root = root_now(k), .key = k};
		k->shrinks = false;
		if (tree.root.tree != 0)
			buf_append(&found, &tree, sizeof tree);
	}
	buf_clear(&txn->anchors);
	steps->pages = pages;
	bool is_command = steps->items[0].fields.update.action == UPDATE_COMMAND;
	txn->response = (is_command ? txn_command_run : steps_run)(core, steps, &txn->results);
	size_t settled = 0;
	bool verbatim = steps->upkeep || core->catalog->standby.active;
	for (struct step_key *k = steps->keys; k != end && !verbatim && !page_set_waits(pages); k++) {
		if (!k->now.written || !coll_is_root(k->now.type, blob_slice(k->now.value)))
			continue;
		settle(core, txn, &found, k);
		settled += blob_slice(k->now.value).size;
		if (settled > TXN_SIZE_MAX && k->now.written)
			refuse(txn, k, REFUSAL_TOO_LARGE, steps_written_too_large_text);
	}
	steps->pages = NULL;
}

void roots_add_anchors(struct txn *txn)
{
	KV_ASSERT(!txn->commit && txn->anchors.size > 0);
	uint32_t count = (uint32_t)(txn->anchors.size / (sizeof(uint32_t) + PAGE_KEY_SIZE));
	struct step_key *added = steps_add_keys(&txn->steps, count);
	struct reader in = reader_of(buf_slice(&txn->anchors));
	for (uint32_t i = 0; i < count; i++) {
		uint32_t bucket = reader_le32(&in);
		added[i] = step_key_of(bucket, slice_of(reader_take(&in, PAGE_KEY_SIZE), PAGE_KEY_SIZE));
	}
	buf_clear(&txn->anchors);
}
