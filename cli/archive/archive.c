/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/archive/archive.h"

#include "cli/archive/segment.h"
#include "cli/restore/restore_catalog.h"
#include "cli/text/json.h"
#include "storage/keyring.h"

enum kv_status archive_init(struct archive *a, const char *url, const char *key_files, unsigned stall_ms,
			    struct error *err)
{
	CLEANUP(master_keys_wipe) struct master_keys keys = {0};
	*a = (struct archive){.url = url};
	enum kv_status status = objstore_open(url, stall_ms, &a->store, err);
	if (status == KV_OK)
		status = master_keys_add_list(&keys, key_files, err);
	if (status == KV_OK && key_files && keys.count == 0)
		status = error_set(err, KV_INVALID, "--encryption-key-file names no file");
	if (status == KV_OK)
		a->keys = envelope_keys_new(&keys);
	return status;
}

void archive_release(struct archive *a)
{
	objstore_close(a->store);
	envelope_keys_free(a->keys);
	*a = (struct archive){0};
}

bool archive_is_damage(enum kv_status status) { return status == KV_NOT_FOUND || status == KV_CORRUPT; }

static enum kv_status malformed(const char *name, struct error *err)
{
	return error_set(err, KV_CORRUPT, "object %s is damaged: its content is malformed", name);
}

/** DIGEST may be NULL. */
static enum kv_status fetch(const struct archive *a, const char *name, const struct digest *digest, struct buf *out,
			    struct error *err)
{
	CLEANUP(buf_release) struct buf object = BUF_INIT;
	enum kv_status status = objstore_get(a->store, name, ENVELOPE_SIZE_MAX, &object, err);
	if (status != KV_OK)
		return status;
	if (digest && memcmp(digest_of(buf_slice(&object)).bytes, digest->bytes, DIGEST_SIZE) != 0)
		return error_set(err, KV_CORRUPT, "object %s was changed or replaced: its SHA-256 differs", name);
	return envelope_unwrap(a->keys, name, buf_slice(&object), out, err);
}

/* ---- Identity ---- */

enum kv_status archive_read_identity(const struct archive *a, struct archive_identity *ret, struct error *err)
{
	CLEANUP(buf_release) struct buf text = BUF_INIT;
	enum kv_status status = fetch(a, MANIFEST_IDENTITY, NULL, &text, err);
	if (status == KV_OK && !manifest_decode_identity(buf_slice(&text), ret))
		return malformed(MANIFEST_IDENTITY, err);
	return status;
}

enum kv_status archive_identify(struct archive *a, struct error *err)
{
	CLEANUP(mark_list_release) struct mark_list marks = {0};
	struct archive_identity identity;
	enum kv_status status = archive_read_identity(a, &identity, err);
	if (status == KV_OK)
		memcpy(a->cluster, identity.cluster, UUID_TEXT_SIZE);
	if (!archive_is_damage(status))
		return status;
	/* Every mark names the cluster too, so the loss of this one object does not cost the archive. */
	enum kv_status listed = archive_list_marks(a, NULL, &marks, err);
	if (listed != KV_OK)
		return listed;
	if (marks.count == 0 && status == KV_NOT_FOUND)
		return error_set(err, status, "there is no archive at %.180s", a->url);
	struct archive_mark newest;
	a->cluster[0] = '\0';
	if (marks.count > 0 && (status = archive_read_mark(a, marks.ids[marks.count - 1], &newest, err)) == KV_OK)
		memcpy(a->cluster, newest.cluster, UUID_TEXT_SIZE);
	return status;
}

/* ---- Objects ---- */

struct object_ref archive_wrap(const struct archive *a, struct object_id id, struct slice content, struct buf *out)
{
	envelope_wrap(a->keys, object_id_name(id).text, content, out);
	return (struct object_ref){.id = id, .size = out->size, .digest = digest_of(buf_slice(out))};
}

enum kv_status archive_read(const struct archive *a, const struct object_ref *ref, struct buf *out,
			    struct error *err)
{
	return fetch(a, object_id_name(ref->id).text, &ref->digest, out, err);
}

enum kv_status archive_read_segment(const struct archive *a, const struct object_ref *ref, struct buf *out,
				    struct error *err)
{
	uint64_t rows;
	enum kv_status status = archive_read(a, ref, out, err);
	if (status == KV_OK && (!segment_count(buf_slice(out), &rows) || rows != ref->rows))
		return malformed(object_id_name(ref->id).text, err);
	return status;
}

enum kv_status archive_read_list(const struct archive *a, const struct object_ref *ref, struct chain *ret,
				 struct error *err)
{
	CLEANUP(buf_release) struct buf text = BUF_INIT;
	struct object_id id = ref->id; /* REF may lie in *RET */
	enum kv_status status = archive_read(a, ref, &text, err);
	if (status == KV_OK && !manifest_decode_list(buf_slice(&text), id, ret))
		return malformed(object_id_name(id).text, err);
	return status;
}

enum kv_status archive_read_catalog(const struct archive *a, const struct object_ref *ref, json_t *entries,
				    json_t *dropped, struct error *err)
{
	CLEANUP(buf_release) struct buf text = BUF_INIT;
	CLEANUP(json_release) json_t *all = json_array();
	enum kv_status status = archive_read(a, ref, &text, err);
	if (status == KV_OK && !restore_entries_parse(buf_cstr(&text), all))
		return malformed(object_id_name(ref->id).text, err);
	for (size_t i = 0; i < json_array_size(all); i++) {
		json_t *entry = json_array_get(all, i);
		if (restore_entry_is(entry, "dropped"))
			json_array_append(dropped, json_object_get(entry, "number"));
		else
			json_array_append(entries, entry);
	}
	return status;
}

enum kv_status archive_read_mark(const struct archive *a, struct mark_id id, struct archive_mark *ret,
				 struct error *err)
{
	CLEANUP(buf_release) struct buf text = BUF_INIT;
	struct object_name name = mark_id_name(id);
	enum kv_status status = fetch(a, name.text, NULL, &text, err);
	if (status != KV_OK)
		return status;
	if (!manifest_decode_mark(buf_slice(&text), ret))
		return malformed(name.text, err);
	if (strcmp(mark_id_name(ret->id).text, name.text) != 0)
		return error_set(err, KV_CORRUPT, "object %s was replaced by another mark", name.text);
	if (a->cluster[0] && strcmp(ret->cluster, a->cluster) != 0)
		return error_set(err, KV_CORRUPT, "object %s belongs to another cluster, %s", name.text,
				 ret->cluster);
	return KV_OK;
}

enum kv_status archive_read_draft(const struct archive *a, struct archive_draft *ret, struct error *err)
{
	CLEANUP(buf_release) struct buf text = BUF_INIT;
	CLEANUP(segment_list_release) struct segment_list segments = {0};
	enum kv_status status = fetch(a, MANIFEST_DRAFT, NULL, &text, err);
	if (status != KV_OK)
		return status;
	if (!manifest_decode_draft(buf_slice(&text), ret) || strcmp(ret->state.cluster, a->cluster) != 0)
		return malformed(MANIFEST_DRAFT, err);
	return archive_list_segments(a, &ret->state, NULL, &segments, err);
}

/* ---- Marks ---- */

enum kv_status archive_list_marks(const struct archive *a, const struct mark_id *after, struct mark_list *out,
				  struct error *err)
{
	CLEANUP(objstore_listing_release) struct objstore_listing listing = {0};
	struct object_name start = after ? mark_id_name(*after) : (struct object_name){0};
	const struct objstore_range range = {.folder = MANIFEST_MARKS, .after = after ? start.text : NULL};
	enum kv_status status = objstore_list(a->store, &range, &listing, err);
	if (status != KV_OK)
		return status;
	mark_list_release(out);
	out->ids = xcalloc(listing.count + 1, sizeof *out->ids);
	for (size_t i = 0; i < listing.count; i++) {
		struct mark_id id;
		if (!mark_id_parse(listing.entries[i].name, &id))
			continue;
		const struct mark_id before = out->count > 0 ? out->ids[out->count - 1] : (struct mark_id){0};
		if (before.token == id.token && before.number == id.number) {
			out->twins[0] = before;
			out->twins[1] = id;
		}
		while (out->count > 0 && out->ids[out->count - 1].number >= id.number)
			out->count--;
		out->ids[out->count++] = id;
	}
	return KV_OK;
}

size_t mark_list_count_until(const struct mark_list *marks, uint64_t time_ms)
{
	size_t count = marks->count;
	while (count > 0 && marks->ids[count - 1].time_ms > time_ms)
		count--;
	return count;
}

void mark_list_release(struct mark_list *marks)
{
	free(marks->ids);
	*marks = (struct mark_list){0};
}

/* ---- The segments of a mark ---- */

/** Appends the segments of CHAIN that are later than AFTER, newest first. A list is written after its segments. */
static enum kv_status add_chain(const struct archive *a, struct chain chain, struct object_id after,
				struct segment_list *out, struct error *err)
{
	for (;;) {
		out->refs = xrealloc(out->refs, (out->count + chain.count + 1) * sizeof *out->refs);
		for (size_t i = chain.count; i-- > 0;) {
			if (object_id_compare(chain.segments[i].id, after) <= 0)
				return KV_OK;
			out->refs[out->count++] = chain.segments[i];
			out->rows += chain.segments[i].rows;
		}
		if (object_id_compare(chain.earlier.id, after) <= 0)
			return KV_OK;
		enum kv_status status = archive_read_list(a, &chain.earlier, &chain, err);
		if (status != KV_OK)
			return status;
	}
}

static int compare_with_entry(const void *name, const void *entry)
{
	return strcmp(name, ((const struct objstore_entry *)entry)->name);
}

static enum kv_status check_presence(const struct archive *a, const struct archive_mark *mark,
				     const struct segment_list *list, struct error *err)
{
	CLEANUP(objstore_listing_release) struct objstore_listing listing = {0};
	struct object_name since = object_id_name(mark->generation.since),
			   end = object_id_name((struct object_id){mark->last.token, mark->last.number + 1});
	const struct objstore_range range = {.folder = MANIFEST_DATA, .after = since.text, .before = end.text};
	enum kv_status status = objstore_list(a->store, &range, &listing, err);
	for (size_t i = 0; status == KV_OK && i < list->count; i++) {
		struct object_name name = object_id_name(list->refs[i].id);
		const struct objstore_entry *entry = listing.count > 0
							     ? bsearch(name.text, listing.entries, listing.count,
								       sizeof *entry, compare_with_entry)
							     : NULL;
		if (!entry)
			return error_set(err, KV_NOT_FOUND, "object %s is missing", name.text);
		if (entry->size != list->refs[i].size)
			return error_set(err, KV_CORRUPT, "object %s was changed or replaced: its size differs",
					 name.text);
	}
	return status;
}

enum kv_status archive_list_segments(const struct archive *a, const struct archive_mark *mark,
				     const struct object_id *after, struct segment_list *out, struct error *err)
{
	const struct generation *g = &mark->generation;
	KV_ASSERT(out->count == out->change_count);
	KV_ASSERT(!after || object_id_compare(*after, g->since) >= 0);
	enum kv_status status = add_chain(a, g->changes, after ? *after : g->since, out, err);
	out->change_count = out->count;
	if (status != KV_OK || after)
		return status;
	status = add_chain(a, (struct chain){.earlier = g->base}, g->since, out, err);
	return status == KV_OK ? check_presence(a, mark, out, err) : status;
}

void segment_list_release(struct segment_list *list)
{
	free(list->refs);
	*list = (struct segment_list){0};
}
