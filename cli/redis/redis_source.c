/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/redis/redis_source.h"

#include "base/clock.h"
#include "base/decimal.h"
#include "cli/text/interrupt.h"
#include "cli/text/text.h"
#include "collection/builder.h"
#include "collection/parts.h"
#include "collection/stream.h"

enum { TYPE_NAME_SIZE_MAX = 64, PTTL_NO_KEY = -2, KEY_SHOWN = 64 };

/* In `sizes`. */
#define ABSENT     (UINT64_MAX - 1) /* or kvd has no such type */
#define NOT_WANTED UINT64_MAX

/** How a value of each type is read. */
static const struct {
	const char *name, *command;
	size_t width; /* elements of the reply for each member */
} reads[VALUE_TYPE_COUNT] = {
	[VALUE_STRING] = {"GET", "GET %b", 0},          [VALUE_HASH] = {"HGETALL", "HGETALL %b", 2},
	[VALUE_SET] = {"SMEMBERS", "SMEMBERS %b", 1},   [VALUE_ZSET] = {"ZRANGE", "ZRANGE %b 0 -1 WITHSCORES", 2},
	[VALUE_LIST] = {"LRANGE", "LRANGE %b 0 -1", 1}, [VALUE_STREAM] = {"XRANGE", "XRANGE %b - +", 1},
};

enum kv_status redis_source_refresh(struct redis_source *source, struct error *err)
{
	return redis_info_read(&source->info, &source->link, err);
}

static enum kv_status select_database(struct redis_source *s, uint32_t database, struct error *err)
{
	if (database == s->database)
		return KV_OK;
	s->database = database;
	redis_link_ask(&s->link, "SELECT %u", database);
	return redis_link_expect(&s->link, "SELECT", REDIS_REPLY_STATUS, NULL, err);
}

/** It only informs the user, so the server may refuse it. */
static enum kv_status count_keys(struct redis_source *s, struct error *err)
{
	CLEANUP(redis_reply_release) redisReply *size = NULL;
	redis_link_ask(&s->link, "DBSIZE");
	if (redis_link_receive(&s->link, &size, err) != KV_OK)
		return KV_IO;
	s->total = size->type == REDIS_REPLY_INTEGER ? (uint64_t)size->integer : 0;
	return KV_OK;
}

enum kv_status redis_source_open(struct redis_source *source, const struct redis_url *url, struct error *err)
{
	*source = (struct redis_source){.skipped = json_object(), .fields.url = url};
	if (redis_link_open(&source->link, url, err) != KV_OK ||
	    redis_source_begin(source, url->database, /* keys= */ NULL, err) != KV_OK ||
	    redis_source_refresh(source, err) != KV_OK)
		return KV_IO;
	source->evicted_before = source->info.evicted;
	/* A replica that has keys may be all that is left of its primary. One that is syncing is about to drop them. */
	if (source->info.is_stale && (source->info.keys == 0 || source->info.is_syncing))
		return error_set(
			err, KV_IO,
			"this Redis server is a replica that has not synced with its primary; load from the primary, or wait until INFO shows master_link_status:up");
	return KV_OK;
}

enum kv_status redis_source_begin(struct redis_source *source, uint32_t database, json_t *keys, struct error *err)
{
	if (interrupt_pending()) /* replies of the last pass may be outstanding */
		return error_set(err, KV_IO, "interrupted");
	KV_ASSERT(source->next == source->count && source->members_left == 0 && source->tail.unread.left == 0);
	redis_reply_release(&source->scan);
	source->given = keys;
	source->given_at = json_object_iter(keys);
	source->only_absent = false;
	source->seen = source->total = 0;
	enum kv_status status = select_database(source, database, err);
	return status == KV_OK && !keys ? count_keys(source, err) : status;
}

void redis_source_release(struct redis_source *source)
{
	redis_reply_release(&source->scan);
	redis_link_release(&source->link);
	redis_fields_release(&source->fields);
	redis_info_release(&source->info);
	buf_release(&source->tail.controls);
	free(source->keys);
	json_decref(source->skipped);
	free(source->sizes);
	free(source->types);
	*source = (struct redis_source){0};
}

static void count_skipped(struct redis_source *s, const char *type)
{
	char name[TYPE_NAME_SIZE_MAX];
	snprintf(name, sizeof name, "%s", type);
	for (char *at = name; *at; at++) {
		if (*at < ' ' || *at > '~')
			*at = '?';
	}
	json_set_number(s->skipped, name, (uint64_t)json_integer_value(json_object_get(s->skipped, name)) + 1);
}

static bool is_page(const redisReply *page)
{
	if (page->elements != 2 || page->element[0]->type != REDIS_REPLY_STRING ||
	    page->element[1]->type != REDIS_REPLY_ARRAY)
		return false;
	for (size_t i = 0; i < page->element[1]->elements; i++) {
		if (page->element[1]->element[i]->type != REDIS_REPLY_STRING)
			return false;
	}
	return true;
}

static void ask_about(struct redis_source *s, const char *command, struct slice key)
{
	redis_link_ask(&s->link, "%s %b", command, key.data, key.size);
}

/** Learns the types of the batch's keys, and how large their values are. */
static enum kv_status measure_values(struct redis_source *s, struct error *err)
{
	free(s->sizes);
	free(s->types);
	s->types = xcalloc(s->count + 1, sizeof *s->types);
	s->sizes = xcalloc(s->count + 1, sizeof *s->sizes);
	for (size_t i = 0; i < s->count; i++)
		ask_about(s, "TYPE", s->keys[i]);
	for (size_t i = 0; i < s->count; i++) {
		CLEANUP(redis_reply_release) redisReply *type = NULL;
		if (redis_link_expect(&s->link, "TYPE", REDIS_REPLY_STATUS, &type, err) != KV_OK)
			return KV_IO;
		s->sizes[i] = value_type_parse(slice_str(type->str), &s->types[i]) ? 0 : ABSENT;
		if (s->only_absent && s->sizes[i] == 0)
			s->sizes[i] = NOT_WANTED;
		if (s->sizes[i] == ABSENT && !s->given && strcmp(type->str, "none") != 0)
			count_skipped(s, type->str);
	}
	for (size_t i = 0; i < s->count; i++) {
		if (s->sizes[i] >= ABSENT)
			continue;
		if (s->types[i] != VALUE_STRING)
			redis_link_ask(&s->link, "MEMORY USAGE %b", s->keys[i].data, s->keys[i].size);
		else
			ask_about(s, "STRLEN", s->keys[i]);
	}
	for (size_t i = 0; i < s->count; i++) {
		CLEANUP(redis_reply_release) redisReply *size = NULL;
		if (s->sizes[i] >= ABSENT)
			continue;
		if (redis_link_receive(&s->link, &size, err) != KV_OK)
			return KV_IO;
		/* A user may be denied these commands. A value of unknown size gets a pipeline to itself. */
		bool known = size->type == REDIS_REPLY_INTEGER && size->integer >= 0;
		s->sizes[i] = known ? (uint64_t)size->integer : REDIS_SOURCE_PIPELINE_SIZE;
	}
	return KV_OK;
}

static bool is_fetched(const struct redis_source *s, size_t index)
{
	return s->sizes[index] <= (s->types[index] == VALUE_STRING ? REDIS_SOURCE_VALUE_SIZE_MAX
								   : MAX(REDIS_SOURCE_MEMORY_MAX, s->info.room));
}

/** Such a collection has a pipeline to itself, and its reply is read an element at a time. */
static bool is_streamed(const struct redis_source *s, size_t index)
{
	return s->types[index] != VALUE_STRING &&
	       (s->types[index] == VALUE_STREAM || s->sizes[index] >= REDIS_SOURCE_PIPELINE_SIZE) &&
	       is_fetched(s, index);
}

/** Sends a read and PTTL for the next keys of the batch: as many as fit into a pipeline, and at least one. */
static void ask_for_values(struct redis_source *s)
{
	KV_ASSERT(s->asked == s->next);
	s->asked_ms = clock_wall_us() / USEC_PER_MSEC;
	for (uint64_t bytes = 0; s->asked < s->count; s->asked++) {
		uint64_t size = s->sizes[s->asked];
		if (!is_fetched(s, s->asked))
			continue;
		if (is_streamed(s, s->asked) || (bytes > 0 && bytes + size > REDIS_SOURCE_PIPELINE_SIZE))
			break;
		bytes += size;
		redis_link_ask(&s->link, reads[s->types[s->asked]].command, s->keys[s->asked].data,
			       s->keys[s->asked].size);
		ask_about(s, "PTTL", s->keys[s->asked]);
	}
	KV_ASSERT(s->asked > s->next);
}

static void make_batch(struct redis_source *s, size_t room)
{
	free(s->keys);
	s->keys = xcalloc(room + 1, sizeof *s->keys);
	s->count = s->next = s->asked = 0;
}

static enum kv_status take_given_keys(struct redis_source *s, struct error *err)
{
	make_batch(s, REDIS_SOURCE_BATCH);
	for (; s->given_at && s->count < REDIS_SOURCE_BATCH;
	     s->given_at = json_object_iter_next(s->given, s->given_at))
		s->keys[s->count++] =
			slice_of(json_object_iter_key(s->given_at), json_object_iter_key_len(s->given_at));
	return s->count > 0 ? measure_values(s, err) : KV_NOT_FOUND;
}

static enum kv_status scan_keys(struct redis_source *s, struct error *err)
{
	const char *cursor = s->scan ? s->scan->element[0]->str : "0";
	if (s->scan && strcmp(cursor, "0") == 0)
		return redis_source_refresh(s, err) == KV_OK ? KV_NOT_FOUND : KV_IO; /* for its evictions */
	redis_link_ask(&s->link, "SCAN %s COUNT %d", cursor, REDIS_SOURCE_BATCH);
	redis_reply_release(&s->scan);
	if (redis_link_expect(&s->link, "SCAN", REDIS_REPLY_ARRAY, &s->scan, err) != KV_OK)
		return KV_IO;
	if (!is_page(s->scan))
		return redis_reply_unexpected("SCAN", s->scan, err);
	const redisReply *names = s->scan->element[1];
	for (make_batch(s, names->elements); s->count < names->elements; s->count++)
		s->keys[s->count] = redis_reply_bytes(names->element[s->count]);
	return measure_values(s, err);
}

enum kv_status redis_source_blame(struct slice key, const char *why, struct error *err)
{
	CLEANUP(buf_release) struct buf name = BUF_INIT;
	text_escape_all(&name, slice_of(key.data, MIN(key.size, (size_t)KEY_SHOWN)));
	return error_set(err, KV_INVALID, "%.100s: %.136s", key.size > 0 ? buf_cstr(&name) : "\"\"", why);
}

/** LAST is the value or score of the member FIRST, or the same. */
static enum kv_status add_member(struct coll_builder *builder, const redisReply *first, const redisReply *last,
				 struct error *err)
{
	struct coll_item item = {.member = slice_of(first->str, first->len)};
	if (builder->type == VALUE_HASH)
		item.value = slice_of(last->str, last->len);
	if (first->type != REDIS_REPLY_STRING || last->type != REDIS_REPLY_STRING ||
	    (builder->type == VALUE_ZSET && !decimal_parse_double(slice_of(last->str, last->len), &item.score)))
		return redis_reply_unexpected(reads[builder->type].name, last, err);
	coll_builder_add(builder, &item);
	return KV_OK;
}

/** Makes the members in REPLY the value of ROW, which has its type. */
static enum kv_status read_members(const redisReply *reply, struct row *row, struct error *err)
{
	CLEANUP(coll_builder_release) struct coll_builder builder = coll_builder_of(row->type);
	size_t width = reads[row->type].width;
	if (reply->elements % width != 0)
		return redis_reply_unexpected(reads[row->type].name, reply, err);
	for (size_t i = 0; i < reply->elements; i += width) {
		if (add_member(&builder, reply->element[i], reply->element[i + width - 1], err) != KV_OK)
			return KV_IO;
	}
	return coll_builder_finish(&builder, &row->value) > 0 ? KV_OK : KV_NOT_FOUND;
}

static bool read_id(const redisReply *text, uint8_t member[STREAM_ID_SIZE])
{
	struct stream_id id;
	if (text->type != REDIS_REPLY_STRING || !stream_id_parse(slice_of(text->str, text->len), 0, &id))
		return false;
	stream_id_member(id, member);
	return true;
}

/** Adds an ENTRY of a stream, and sets ID to its ID. */
static enum kv_status add_entry(struct coll_builder *builder, const redisReply *entry, uint8_t id[STREAM_ID_SIZE],
				struct error *err)
{
	CLEANUP(buf_release) struct buf fields = BUF_INIT;
	if (entry->elements != 2 || !read_id(entry->element[0], id))
		return redis_reply_unexpected("XRANGE", entry, err);
	const redisReply *words = entry->element[1];
	coll_append_header(&fields, (uint32_t)words->elements);
	for (size_t i = 0; i < words->elements; i++)
		coll_append_item(
			&fields, VALUE_LIST,
			&(struct coll_item){.member = slice_of(words->element[i]->str, words->element[i]->len)});
	coll_builder_add(builder,
			 &(struct coll_item){.member = slice_of(id, STREAM_ID_SIZE), .value = buf_slice(&fields)});
	return KV_OK;
}

/** Ends a stream with its last ID, if that is above the one of its NEWEST entry. */
static enum kv_status add_last_id(struct redis_source *s, struct slice key, const uint8_t newest[STREAM_ID_SIZE],
				  struct coll_builder *builder, struct error *err)
{
	CLEANUP(redis_reply_release) redisReply *info = NULL;
	uint8_t id[STREAM_ID_SIZE];
	redis_link_ask(&s->link, "XINFO STREAM %b", key.data, key.size);
	if (redis_link_receive(&s->link, &info, err) != KV_OK)
		return KV_IO;
	if (info->type != REDIS_REPLY_ARRAY && !redis_reply_is_error(info, "ERR no such key") &&
	    !redis_reply_is_error(info, "WRONGTYPE"))
		return redis_reply_unexpected("XINFO", info, err);
	for (size_t i = 0; i + 1 < info->elements; i += 2) {
		struct slice name = slice_of(info->element[i]->str, info->element[i]->len);
		if (slice_equal(name, slice_str("groups")))
			s->groups += (uint64_t)info->element[i + 1]->integer;
		if (slice_equal(name, slice_str("last-generated-id")) && read_id(info->element[i + 1], id) &&
		    (builder->count == 0 || memcmp(id, newest, sizeof id) > 0))
			coll_builder_add(builder, &(struct coll_item){.member = slice_of(id, sizeof id)});
	}
	return KV_OK;
}

/** Takes what follows the entries of a stream. NEWEST is the ID of the last in BUILDER. */
static enum kv_status end_entries(struct redis_source *s, struct slice key, const uint8_t newest[STREAM_ID_SIZE],
				  struct coll_builder *builder, struct error *err)
{
	uint8_t id[STREAM_ID_SIZE];
	if (!s->reads_groups)
		return add_last_id(s, key, newest, builder, err);
	const struct coll_item last = {.member = stream_id_member(s->tail.last, id)};
	if (builder->count == 0 || memcmp(id, newest, sizeof id) > 0)
		coll_builder_add(builder, &last);
	enum kv_status status = redis_groups_end(&s->tail, &s->link, err);
	if (s->streams)
		redis_streams_add(s->streams, key, /* has_groups= */ s->tail.unread.left > 0);
	return status;
}

/** The next part of the collection that is being streamed. */
static enum kv_status read_part(struct redis_source *s, struct row *row, struct error *err)
{
	struct slice key = s->keys[s->next - 1];
	CLEANUP(coll_builder_release) struct coll_builder builder = coll_builder_of(s->types[s->next - 1]);
	uint8_t id[STREAM_ID_SIZE] = {0};
	for (; s->members_left > 0 && builder.items.size < COLL_PART_SIZE; s->members_left--) {
		CLEANUP(redis_reply_release) redisReply *first = NULL, *last = NULL;
		if (redis_link_receive(&s->link, &first, err) != KV_OK ||
		    (reads[builder.type].width == 2 && redis_link_receive(&s->link, &last, err) != KV_OK) ||
		    (builder.type == VALUE_STREAM ? add_entry(&builder, first, id, err)
						  : add_member(&builder, first, last ? last : first, err)) != KV_OK)
			return KV_IO;
	}
	if (builder.type == VALUE_STREAM && s->members_left == 0 && s->tail.unread.left == 0 &&
	    end_entries(s, key, id, &builder, err) != KV_OK)
		return KV_IO;
	for (struct coll_item item; builder.items.size < COLL_PART_SIZE && coll_iter_next(&s->tail.unread, &item);)
		coll_builder_add(&builder, &item);
	row_clear(row);
	buf_append(&row->key, key.data, key.size);
	row->type = builder.type;
	row->expires_ms = s->expires_ms;
	row->part = ++s->part;
	row->more = s->members_left > 0 || s->tail.unread.left > 0;
	if (coll_builder_finish(&builder, &row->value) == 0)
		return KV_NOT_FOUND;
	if (s->reads_groups && !row->more)
		redis_groups_complete(&s->tail, &row->value);
	return KV_OK;
}

/** Returns the first part of KEY. No reply is outstanding. */
static enum kv_status begin_stream(struct redis_source *s, struct slice key, enum value_type type, struct row *row,
				   struct error *err)
{
	CLEANUP(redis_reply_release) redisReply *ttl = NULL;
	CLEANUP(buf_release) struct buf line = BUF_INIT;
	uint64_t now_ms = clock_wall_us() / USEC_PER_MSEC;
	int64_t count;
	ask_about(s, "PTTL", key);
	if (redis_link_expect(&s->link, "PTTL", REDIS_REPLY_INTEGER, &ttl, err) != KV_OK)
		return KV_IO;
	if (ttl->integer == PTTL_NO_KEY)
		return KV_NOT_FOUND;
	enum kv_status status =
		type == VALUE_STREAM ? redis_groups_begin(&s->tail, &s->link, key, err) : KV_UNSUPPORTED;
	s->reads_groups = status == KV_OK;
	if (status == KV_UNSUPPORTED)
		redis_link_ask(&s->link, reads[type].command, key.data, key.size);
	else if (status != KV_OK)
		return status;
	if (redis_link_take_header(&s->link, &line, err) != KV_OK)
		return KV_IO;
	buf_cstr(&line);
	const redisReply head = {.type = line.data[0] == '-' ? REDIS_REPLY_ERROR : 0, .str = (char *)line.data + 1};
	if (redis_reply_is_error(&head, "WRONGTYPE")) {
		count_skipped(s, "other");
		return KV_NOT_FOUND;
	}
	if (line.data[0] != '*' || !decimal_parse(slice_str(head.str), &count) || count < 0 ||
	    (uint64_t)count % reads[type].width != 0)
		return redis_reply_unexpected(reads[type].name, &head, err);
	s->members_left = (uint64_t)count / reads[type].width;
	s->expires_ms = ttl->integer < 0 ? 0 : now_ms + (uint64_t)ttl->integer;
	s->part = 0;
	return read_part(s, row, err);
}

/** KV_NOT_FOUND: KEY has been deleted, or has changed its type, since TYPE. */
static enum kv_status read_key(struct redis_source *s, struct slice key, enum value_type type, struct row *row,
			       struct error *err)
{
	CLEANUP(redis_reply_release) redisReply *value = NULL, *ttl = NULL;
	if (redis_link_receive(&s->link, &value, err) != KV_OK)
		return KV_IO;
	if (s->link.refused)
		return redis_reply_unexpected(reads[type].name, value, err);
	if (redis_link_expect(&s->link, "PTTL", REDIS_REPLY_INTEGER, &ttl, err) != KV_OK)
		return KV_IO;
	if (redis_reply_is_error(value, "WRONGTYPE")) {
		count_skipped(s, "other");
		return KV_NOT_FOUND;
	}
	if (value->type == REDIS_REPLY_NIL || ttl->integer == PTTL_NO_KEY)
		return KV_NOT_FOUND;
	if (value->type != (type == VALUE_STRING ? REDIS_REPLY_STRING : REDIS_REPLY_ARRAY))
		return redis_reply_unexpected(reads[type].name, value, err);
	row_clear(row);
	buf_append(&row->key, key.data, key.size);
	row->type = type;
	row->expires_ms = ttl->integer < 0 ? 0 : s->asked_ms + (uint64_t)ttl->integer;
	if (type != VALUE_STRING)
		return read_members(value, row, err);
	buf_append(&row->value, value->str, value->len);
	return KV_OK;
}

/** The next key of the batch. KV_NOT_FOUND: it gives no row. */
static enum kv_status next_key(struct redis_source *s, struct row *row, struct error *err)
{
	struct slice key = s->keys[s->next];
	if (s->next == s->asked && !is_streamed(s, s->next))
		ask_for_values(s);
	size_t index = s->next++;
	uint64_t size = s->sizes[index];
	s->seen++;
	if (is_streamed(s, index)) {
		KV_ASSERT(s->asked == index);
		s->asked++;
		return begin_stream(s, key, s->types[index], row, err);
	}
	if (is_fetched(s, index))
		return read_key(s, key, s->types[index], row, err);
	if (size >= ABSENT)
		return KV_NOT_FOUND;
	struct error why;
	if (s->types[index] != VALUE_STRING)
		(void)error_set(
			&why, KV_INVALID,
			"reading its %llu MiB would take Redis above maxmemory; raise that limit for the load",
			(unsigned long long)size >> 20);
	else
		(void)error_set(&why, KV_INVALID, "the value has %llu bytes, and kvd stores at most %u MiB",
				(unsigned long long)size, REDIS_SOURCE_VALUE_SIZE_MAX >> 20);
	return redis_source_blame(key, why.message, err);
}

static enum kv_status read_row(struct redis_source *source, struct row *row, struct error *err)
{
	if (source->members_left > 0 || source->tail.unread.left > 0)
		return read_part(source, row, err);
	while (!interrupt_pending()) {
		if (source->next == source->count) {
			enum kv_status status =
				source->given ? take_given_keys(source, err) : scan_keys(source, err);
			if (status != KV_OK)
				return status;
			continue;
		}
		enum kv_status status = next_key(source, row, err);
		if (status != KV_NOT_FOUND)
			return status;
		if (source->given && source->sizes[source->next - 1] != NOT_WANTED) {
			row_clear(row);
			buf_append_slice(&row->key, source->keys[source->next - 1]);
			row->tombstone = true;
			return KV_OK;
		}
	}
	return KV_NOT_FOUND;
}

/** False if INFO has shown that no field of any hash expires. A follower reads it again before it takes a changed key. */
static bool fields_may_expire(const struct redis_source *s)
{
	return !s->info.known || s->info.expiring_hashes > 0;
}

enum kv_status redis_source_read(struct redis_source *source, struct row *row, struct error *err)
{
	enum kv_status status = read_row(source, row, err);
	if (status != KV_OK || row->type != VALUE_HASH || !fields_may_expire(source))
		return status;
	return redis_fields_add_times(&source->fields, source->database, buf_slice(&row->key), &row->value, err);
}

bool redis_source_lacks_field_times(const struct redis_source *source)
{
	return source->fields.is_refused && fields_may_expire(source);
}

enum kv_status redis_source_foresee_loss(const struct redis_source *source, const struct redis_url *url,
					 const json_t *databases, struct error *err)
{
	/* Whoever names a database means only that one. */
	if (url->names_database || url->is_private)
		return KV_OK;
	const char *name;
	json_t *count;
	json_object_foreach(source->info.databases, name, count)
	{
		if (!json_object_get(databases, name))
			return error_set(
				err, KV_REFUSED,
				"nothing was stored: database %.10s has keys too; copy all with --all-databases, "
				"or only the first with redis://HOST/0",
				name);
	}
	return KV_OK;
}

bool redis_source_is_lossy(const struct redis_source *source)
{
	return json_object_size(source->skipped) > 0 || source->groups > 0 ||
	       redis_source_lacks_field_times(source);
}

json_t *redis_source_say_left(const struct redis_source *source, const struct ctl *ctl, const json_t *databases)
{
	const struct redis_info *info = &source->info;
	const char *name;
	json_t *count, *others = json_object();
	json_object_foreach(source->skipped, name, count)
		ctl_say(ctl, "keys of type %s skipped: %lld", name, (long long)json_integer_value(count));
	if (source->groups > 0)
		ctl_say(ctl, "consumer groups skipped: %llu; copying them needs Redis 6 or later",
			(unsigned long long)source->groups);
	if (redis_source_lacks_field_times(source))
		ctl_say(ctl, "fields of hashes may expire in Redis, but do not in the copy; allow HPEXPIRETIME");
	if (info->is_cluster)
		ctl_say(ctl, "this server holds only its share of a Redis Cluster; load from each primary");
	if (info->is_stale)
		ctl_say(ctl,
			"this server is a replica without a link to its primary, so its keys may be out of date");
	if (info->evicted > source->evicted_before)
		ctl_say(ctl, "keys that Redis evicted during the load, which the copy may lack: %llu",
			(unsigned long long)(info->evicted - source->evicted_before));
	if (!info->known)
		ctl_say(ctl, "Redis refuses INFO, so it is not known whether other databases have keys");
	json_object_foreach(info->databases, name, count)
	{
		if (json_object_get(databases, name))
			continue;
		json_object_set(others, name, count);
		ctl_say(ctl, "keys left out in database %s: %lld; --all-databases includes them", name,
			(long long)json_integer_value(count));
	}
	return json_pack("{so so}", "skipped", json_copy(source->skipped), "other_databases", others);
}
