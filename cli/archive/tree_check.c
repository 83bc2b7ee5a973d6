/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/archive/tree_check.h"

#include "base/hash.h"
#include "cli/archive/segment.h"
#include "cli/text/json.h"
#include "cli/text/text.h"
#include "cli/text/timestamp.h"
#include "collection/limits.h"
#include "collection/page.h"
#include "schema/stored.h"

/** A root or a page. Its key follows its children. */
struct tree_check_entry {
	struct hmap_node by_key, by_tree, due;
	uint32_t bucket, child_count;
	struct slice key;
	uint64_t tree, stamp; /* of a root, the stamp is 0 */
	uint64_t expires_ms;
	bool is_due, is_reported;
	struct coll_ref children[];
};

static bool is_root(const struct segment_row *row)
{
	return coll_is_root((enum value_type)row->type, row->value) &&
	       stored_rules_of_key(row->bucket, row->key)->restore == ON_RESTORE_WRITE;
}

bool tree_check_applies(struct slice segment)
{
	struct segment_row row;
	for (struct reader in = reader_of(segment); segment_next(&in, &row);) {
		if (is_root(&row))
			return true;
	}
	return false;
}

/* ---- Replaying ---- */

static struct tree_check_entry *find(const struct tree_check *t, uint32_t bucket, struct slice key)
{
	for (struct hmap_node *node = hmap_first_same(&t->keys, hash64_seeded(key, bucket)); node;
	     node = hmap_next_same(node)) {
		struct tree_check_entry *e = container_of(node, struct tree_check_entry, by_key);
		if (e->bucket == bucket && slice_equal(e->key, key))
			return e;
	}
	return NULL;
}

static void set_due(struct tree_check *t, struct tree_check_entry *root, bool is_due)
{
	if (is_due && !root->is_due)
		hmap_add(&t->due, &root->due, hash_u64(root->tree));
	else if (!is_due && root->is_due)
		hmap_remove(&t->due, &root->due);
	root->is_due = is_due;
}

static void note_change(struct tree_check *t, uint64_t tree)
{
	for (struct hmap_node *node = hmap_first_same(&t->trees, hash_u64(tree)); node; node = hmap_next_same(node))
		set_due(t, container_of(node, struct tree_check_entry, by_tree), true);
}

static void drop(struct tree_check *t, struct tree_check_entry *e)
{
	set_due(t, e, false);
	if (e->stamp == 0)
		hmap_remove(&t->trees, &e->by_tree);
	hmap_remove(&t->keys, &e->by_key);
	note_change(t, e->tree);
	free(e);
}

static void apply(struct tree_check *t, const struct segment_row *row)
{
	CLEANUP(buf_release) struct buf refs = BUF_INIT;
	struct tree_check_entry *e = find(t, row->bucket, row->key);
	bool is_reported = e && e->is_reported;
	if (e)
		drop(t, e);
	struct coll_root root = {0};
	uint64_t number, stamp = page_key_parse(row->key, &root.tree, &number) ? coll_page_stamp(row->value) : 0;
	if ((stamp == 0 && !(is_root(row) && coll_root_read(row->value, &root))) ||
	    !coll_children(row->value, root.tree, &refs))
		return;
	if (stamp == 0)
		refs.size = MIN(refs.size, sizeof *e->children); /* a restore reads only the first tree */
	uint32_t count = (uint32_t)(refs.size / sizeof *e->children);
	buf_append_slice(&refs, row->key);
	e = xmalloc(sizeof *e + refs.size);
	*e = (struct tree_check_entry){.bucket = row->bucket,
				       .child_count = count,
				       .key = slice_of(e->children + count, row->key.size),
				       .tree = root.tree,
				       .stamp = stamp,
				       .expires_ms = row->expires_ms,
				       .is_reported = is_reported};
	memcpy(e->children, refs.data, refs.size);
	hmap_add(&t->keys, &e->by_key, hash64_seeded(row->key, row->bucket));
	if (stamp == 0)
		hmap_add(&t->trees, &e->by_tree, hash_u64(e->tree));
	note_change(t, e->tree);
}

static enum kv_status move_to(struct tree_check *t, const struct archive *a, const struct archive_mark *mark,
			      struct error *err)
{
	CLEANUP(segment_list_release) struct segment_list segments = {0};
	CLEANUP(buf_release) struct buf content = BUF_INIT;
	struct segment_row row;
	if (!t->placed || object_id_compare(t->base, mark->generation.base.id) != 0 ||
	    object_id_compare(t->last, mark->generation.since) < 0)
		tree_check_release(t);
	enum kv_status status = archive_list_segments(a, mark, t->placed ? &t->last : NULL, &segments, err);
	for (size_t i = segments.count; status == KV_OK && i-- > 0;) {
		status = archive_read_segment(a, &segments.refs[i], &content, err);
		for (struct reader in = reader_of(buf_slice(&content)); status == KV_OK && segment_next(&in, &row);)
			apply(t, &row);
	}
	t->placed = status == KV_OK;
	t->base = mark->generation.base.id;
	t->last = mark->last;
	return status;
}

/* ---- Judging ---- */

/* NOLINTNEXTLINE(misc-no-recursion): at most COLL_HEIGHT_MAX deep */
static bool is_whole(const struct tree_check *t, const struct tree_check_entry *e, uint32_t depth)
{
	uint8_t key[PAGE_KEY_SIZE];
	for (const struct coll_ref *ref = e->children; ref != e->children + e->child_count; ref++) {
		const struct tree_check_entry *page =
			find(t, e->bucket, page_key_make(ref->tree, ref->number, key));
		if (!page || page->stamp != ref->stamp || depth > COLL_HEIGHT_MAX || !is_whole(t, page, depth + 1))
			return false;
	}
	return true;
}

/** The pages of an expired collection or a dropped bucket may be half deleted. */
static bool is_alive(const struct tree_check_entry *root, const struct archive_mark *mark, const json_t *dropped)
{
	for (size_t i = 0; i < json_array_size(dropped); i++) {
		if (json_integer_value(json_array_get(dropped, i)) == root->bucket)
			return false;
	}
	return root->expires_ms == 0 || root->expires_ms > mark->id.time_ms;
}

static json_t *describe(const struct tree_check_entry *root, const struct archive_mark *mark)
{
	CLEANUP(buf_release) struct buf text = BUF_INIT;
	buf_append_str(&text, "the collection \"");
	text_escape_all(&text, root->key);
	buf_printf(
		&text,
		"\" in bucket %u lacks pages from the mark of %s on; run kvctl repair collections on the cluster",
		root->bucket, timestamp_of(mark->id.time_ms).text);
	return json_string(buf_cstr(&text));
}

enum kv_status tree_check_mark(struct tree_check *t, const struct archive *a, const struct archive_mark *mark,
			       json_t *problems, bool *ret_whole, struct error *err)
{
	CLEANUP(json_release) json_t *entries = json_array(), *dropped = NULL;
	enum kv_status status = move_to(t, a, mark, err);
	for (struct hmap_node *node = hmap_first(&t->due), *next; status == KV_OK && node; node = next) {
		struct tree_check_entry *root = container_of(node, struct tree_check_entry, due);
		next = hmap_next(&t->due, node);
		bool is_damaged = !is_whole(t, root, /* depth= */ 0);
		if (is_damaged && !dropped) {
			dropped = json_array();
			status = archive_read_catalog(a, &mark->catalog, entries, dropped, err);
		}
		is_damaged &= is_alive(root, mark, dropped);
		if (is_damaged && !root->is_reported)
			json_array_append_new(problems, describe(root, mark));
		root->is_reported = is_damaged;
		set_due(t, root, is_damaged);
	}
	*ret_whole = t->due.count == 0;
	return status;
}

void tree_check_release(struct tree_check *t)
{
	for (struct hmap_node *node = hmap_first(&t->keys), *next; node; node = next) {
		next = hmap_next(&t->keys, node);
		free(container_of(node, struct tree_check_entry, by_key));
	}
	hmap_release(&t->keys);
	hmap_release(&t->trees);
	hmap_release(&t->due);
	*t = (struct tree_check){0};
}
