/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/archive/manifest.h"

#include <inttypes.h>

#include "base/base64.h"
#include "cli/text/json.h"
#include "cli/text/timestamp.h"

enum { TIME_SIZE = sizeof "2026-03-01T12-00-00.250Z" - 1, HOUR_END = 13, MINUTE_END = 16 };

static const char *const gap_suffixes[] = {
	[MARK_GAP_NONE] = "", [MARK_GAP_PAUSED] = "-paused", [MARK_GAP_RESYNC] = "-resync"};

/* ---- Names ---- */

int object_id_compare(struct object_id a, struct object_id b)
{
	if (a.token != b.token)
		return a.token < b.token ? -1 : 1;
	return (a.number > b.number) - (a.number < b.number);
}

struct object_name object_id_name(struct object_id id)
{
	struct object_name name;
	snprintf(name.text, sizeof name.text, MANIFEST_DATA "%016" PRIx64 "-%012" PRIu64, id.token, id.number);
	return name;
}

/** Reads "FOLDER/TOKEN-NUMBER" loosely, and returns what follows, or NULL. Callers compare NAME with the canonical form. */
static const char *take_numbers(const char *name, const char *folder, uint64_t *ret_token, uint64_t *ret_number)
{
	char *end;
	if (strncmp(name, folder, strlen(folder)) != 0)
		return NULL;
	*ret_token = strtoull(name + strlen(folder), &end, 16);
	if (*end != '-')
		return NULL;
	*ret_number = strtoull(end + 1, &end, 10);
	return *ret_token != 0 && *ret_number <= INT64_MAX ? end : NULL;
}

bool object_id_parse(const char *name, struct object_id *ret)
{
	return take_numbers(name, MANIFEST_DATA, &ret->token, &ret->number) &&
	       strcmp(object_id_name(*ret).text, name) == 0;
}

struct object_name mark_id_name(struct mark_id id)
{
	struct object_name name;
	struct timestamp time = timestamp_of(id.time_ms);
	time.text[HOUR_END] = time.text[MINUTE_END] = '-'; /* a colon would need escaping */
	snprintf(name.text, sizeof name.text, MANIFEST_MARKS "%016" PRIx64 "-%012" PRIu64 "-%.24s%.7s", id.token,
		 id.number, time.text, gap_suffixes[id.gap]);
	return name;
}

bool mark_id_parse(const char *name, struct mark_id *ret)
{
	struct timestamp time = {0};
	const char *rest = take_numbers(name, MANIFEST_MARKS, &ret->token, &ret->number);
	if (!rest || strlen(rest) <= TIME_SIZE)
		return false;
	memcpy(time.text, rest + 1, TIME_SIZE);
	time.text[HOUR_END] = time.text[MINUTE_END] = ':';
	if (!timestamp_parse(time.text, /* now_ms= */ 0, &ret->time_ms))
		return false;
	for (size_t gap = 0; gap < ARRAY_SIZE(gap_suffixes); gap++) {
		ret->gap = (enum mark_gap)gap;
		if (strcmp(mark_id_name(*ret).text, name) == 0)
			return true;
	}
	return false;
}

struct mark_lacks mark_lacks_of(const char *names)
{
	struct mark_lacks lacks = {.known = names != NULL};
	if (!names)
		return lacks;
	size_t size = strnlen(names, sizeof lacks.names);
	if (size == sizeof lacks.names)
		size -= sizeof "...";
	while (size > 0 && names[size] != '\0' && names[size] != ',')
		size--;
	snprintf(lacks.names, sizeof lacks.names, "%.*s%s", (int)size, names, names[size] ? "..." : "");
	return lacks;
}

/* ---- Encoding ---- */

void mark_lacks_describe(const struct mark_lacks *lacks, json_t *object)
{
	if (lacks->known)
		json_set_text(object, "lacks", lacks->names);
}

static void set_base64(json_t *object, const char *field, struct slice bytes)
{
	CLEANUP(buf_release) struct buf text = BUF_INIT;
	base64_encode(&text, bytes);
	json_set_text(object, field, buf_cstr(&text));
}

static json_t *ref_json(const struct object_ref *ref)
{
	json_t *object = json_object();
	json_set_text(object, "name", object_id_name(ref->id).text);
	json_set_number(object, "size", ref->size);
	json_set_number(object, "rows", ref->rows);
	set_base64(object, "sha256", slice_of(ref->digest.bytes, DIGEST_SIZE));
	return object;
}

static json_t *chain_json(const struct chain *chain)
{
	json_t *object = json_object(), *segments = json_array();
	if (chain->earlier.id.token != 0)
		json_set(object, "earlier", ref_json(&chain->earlier));
	for (size_t i = 0; i < chain->count; i++)
		json_array_append_new(segments, ref_json(&chain->segments[i]));
	json_set(object, "segments", segments);
	return object;
}

/** Takes OBJECT over. */
static void dump(json_t *object, struct buf *out)
{
	CLEANUP(free_ptr) char *text = json_dumps(object, JSON_COMPACT);
	KV_ASSERT(text);
	buf_append_str(out, text);
	json_decref(object);
}

void manifest_encode_identity(const struct archive_identity *identity, struct buf *out)
{
	json_t *object = json_object();
	json_set_text(object, "cluster", identity->cluster);
	json_set_number(object, "keep_ms", MIN(identity->keep_ms, (uint64_t)INT64_MAX));
	json_set_number(object, "backlog_ms", MIN(identity->backlog_ms, (uint64_t)INT64_MAX));
	json_set_number(object, "backlog_bytes", MIN(identity->backlog_bytes, (uint64_t)INT64_MAX));
	dump(object, out);
}

void manifest_encode_list(const struct chain *chain, struct buf *out) { dump(chain_json(chain), out); }

/** The fields that a mark and a draft share. */
static void set_state(json_t *object, const struct archive_mark *mark)
{
	const struct generation *g = &mark->generation;
	char key_id[sizeof "0123456789abcdef"];
	snprintf(key_id, sizeof key_id, "%016" PRIx64, g->key_id);
	json_set_text(object, "cluster", mark->cluster);
	json_set_text(object, "since", object_id_name(g->since).text);
	json_set_text(object, "last", object_id_name(mark->last).text);
	json_set(object, "base", ref_json(&g->base));
	json_set_number(object, "base_began_ms", g->began_ms);
	json_set_number(object, "base_bytes", g->base_bytes);
	json_set_text(object, "base_key", key_id);
	json_set(object, "changes", chain_json(&g->changes));
	json_set_number(object, "changes_bytes", g->changes_bytes);
	set_base64(object, "cursor", slice_of(mark->cursor, mark->cursor_size));
}

void manifest_encode_mark(const struct archive_mark *mark, struct buf *out)
{
	json_t *object = json_object();
	json_set_text(object, "name", mark_id_name(mark->id).text);
	json_set_number(object, "first", mark->first);
	set_state(object, mark);
	json_set(object, "catalog", ref_json(&mark->catalog));
	mark_lacks_describe(&mark->lacks, object);
	dump(object, out);
}

void manifest_encode_draft(const struct archive_draft *draft, struct buf *out)
{
	json_t *object = json_object();
	set_state(object, &draft->state);
	if (draft->state.id.number > 0)
		json_set_text(object, "mark", mark_id_name(draft->state.id).text);
	json_set_bool(object, "follows_mark", draft->follows_mark);
	json_set_number(object, "rows", draft->rows);
	set_base64(object, "position", slice_of(draft->position, draft->position_size));
	dump(object, out);
}

/* ---- Decoding ---- */

/** NULL if TEXT is not JSON, or far larger than any manifest. */
static json_t *load(struct slice text)
{
	enum { TEXT_SIZE_MAX = 1 << 20 };
	return text.size > 0 && text.size <= TEXT_SIZE_MAX ? json_loadb((const char *)text.data, text.size, 0, NULL)
							   : NULL;
}

static const char *get_text(const json_t *object, const char *field)
{
	const char *text = json_string_value(json_object_get(object, field));
	return text ? text : "";
}

static bool get_number(const json_t *object, const char *field, uint64_t *ret)
{
	const json_t *number = json_object_get(object, field);
	*ret = (uint64_t)json_integer_value(number);
	return json_is_integer(number) && json_integer_value(number) >= 0;
}

static bool get_base64(const json_t *object, const char *field, uint8_t *ret, size_t room, size_t *ret_size)
{
	CLEANUP(buf_release) struct buf bytes = BUF_INIT;
	if (!base64_decode(&bytes, slice_str(get_text(object, field))) || bytes.size == 0 || bytes.size > room)
		return false;
	memcpy(ret, bytes.data, bytes.size);
	*ret_size = bytes.size;
	return true;
}

static bool get_cluster(const json_t *object, char ret[UUID_TEXT_SIZE])
{
	const char *text = get_text(object, "cluster");
	if (strlen(text) != UUID_TEXT_SIZE - 1 || strspn(text, "0123456789abcdef-") != UUID_TEXT_SIZE - 1)
		return false;
	memcpy(ret, text, UUID_TEXT_SIZE);
	return true;
}

static bool read_ref(const json_t *object, struct object_ref *ret)
{
	size_t size;
	return object_id_parse(get_text(object, "name"), &ret->id) && get_number(object, "size", &ret->size) &&
	       get_number(object, "rows", &ret->rows) &&
	       get_base64(object, "sha256", ret->digest.bytes, DIGEST_SIZE, &size) && size == DIGEST_SIZE;
}

/** Its objects must be in the order of writing, and none later than LAST. */
static bool read_chain(const json_t *object, struct object_id last, struct chain *ret)
{
	const json_t *earlier = json_object_get(object, "earlier"), *segments = json_object_get(object, "segments");
	*ret = (struct chain){.count = json_array_size(segments)};
	if ((earlier && !read_ref(earlier, &ret->earlier)) || !json_is_array(segments) ||
	    ret->count > ARCHIVE_MARK_SEGMENTS_MAX)
		return false;
	struct object_id before = {0};
	for (size_t i = 0; i < ret->count; i++) {
		if (!read_ref(json_array_get(segments, i), &ret->segments[i]) ||
		    object_id_compare(before, ret->segments[i].id) >= 0)
			return false;
		before = ret->segments[i].id;
	}
	return object_id_compare(before, last) <= 0 && object_id_compare(ret->earlier.id, last) <= 0;
}

static bool get_number_or_zero(const json_t *object, const char *field, uint64_t *ret)
{
	return get_number(object, field, ret) || !json_object_get(object, field);
}

bool manifest_decode_identity(struct slice text, struct archive_identity *ret)
{
	CLEANUP(json_release) json_t *object = load(text);
	return get_cluster(object, ret->cluster) && get_number_or_zero(object, "keep_ms", &ret->keep_ms) &&
	       get_number_or_zero(object, "backlog_ms", &ret->backlog_ms) &&
	       get_number_or_zero(object, "backlog_bytes", &ret->backlog_bytes);
}

bool manifest_decode_list(struct slice text, struct object_id id, struct chain *ret)
{
	CLEANUP(json_release) json_t *object = load(text);
	return read_chain(object, id, ret) && object_id_compare(ret->earlier.id, id) < 0;
}

static bool get_state(const json_t *object, struct archive_mark *ret)
{
	struct generation *g = &ret->generation;
	g->key_id = strtoull(get_text(object, "base_key"), NULL, 16);
	return get_cluster(object, ret->cluster) && object_id_parse(get_text(object, "since"), &g->since) &&
	       object_id_parse(get_text(object, "last"), &ret->last) &&
	       read_ref(json_object_get(object, "base"), &g->base) &&
	       get_number(object, "base_began_ms", &g->began_ms) &&
	       get_number(object, "base_bytes", &g->base_bytes) &&
	       read_chain(json_object_get(object, "changes"), ret->last, &g->changes) &&
	       get_number(object, "changes_bytes", &g->changes_bytes) &&
	       get_base64(object, "cursor", ret->cursor, sizeof ret->cursor, &ret->cursor_size);
}

bool manifest_decode_mark(struct slice text, struct archive_mark *ret)
{
	CLEANUP(json_release) json_t *object = load(text);
	ret->lacks = mark_lacks_of(json_string_value(json_object_get(object, "lacks")));
	return mark_id_parse(get_text(object, "name"), &ret->id) && get_number(object, "first", &ret->first) &&
	       ret->first <= ret->id.number && get_state(object, ret) &&
	       read_ref(json_object_get(object, "catalog"), &ret->catalog);
}

bool manifest_decode_draft(struct slice text, struct archive_draft *ret)
{
	CLEANUP(json_release) json_t *object = load(text);
	*ret = (struct archive_draft){.follows_mark = json_is_true(json_object_get(object, "follows_mark"))};
	return (!json_object_get(object, "mark") || mark_id_parse(get_text(object, "mark"), &ret->state.id)) &&
	       get_state(object, &ret->state) && get_number(object, "rows", &ret->rows) &&
	       get_base64(object, "position", ret->position, sizeof ret->position, &ret->position_size);
}
