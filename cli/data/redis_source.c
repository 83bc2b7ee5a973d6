/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/data/redis_source.h"

#include <hiredis/hiredis.h>
#include <sys/time.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/decimal.h"
#include "cli/text/interrupt.h"
#include "cli/text/text.h"
#include "collection/builder.h"
#include "collection/parts.h"
#include "collection/stream.h"

enum {
	TYPE_NAME_SIZE_MAX = 64,
	INFO_FIELD_SIZE_MAX = 64,
	PTTL_NO_KEY = -2,
	KEY_SHOWN = 64,
	HEADER_SIZE_MAX = 8192
};

/** In `sizes`: kvd has no such type. */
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

static void reply_release(redisReply **reply) { freeReplyObject(TAKE_PTR(*reply)); }

static bool is_error(const redisReply *reply, const char *code)
{
	return reply->type == REDIS_REPLY_ERROR && strncmp(reply->str, code, strlen(code)) == 0;
}

/** Reads the next reply, whatever it is. */
static enum kv_status receive(struct redis_source *s, redisReply **ret, struct error *err)
{
	void *reply = NULL;
	if (redisGetReply(s->link, &reply) != REDIS_OK || !reply) {
		error_set(err, KV_IO, "cannot read from Redis: %s", s->link->errstr);
		return KV_IO;
	}
	*ret = reply;
	return KV_OK;
}

static enum kv_status unexpected(const char *command, const redisReply *reply, struct error *err)
{
	if (is_error(reply, "NOAUTH"))
		return error_set(err, KV_IO,
				 "Redis needs a password; set REDISCLI_AUTH, or use redis://:PASSWORD@HOST");
	if (reply->type == REDIS_REPLY_ERROR)
		return error_set(err, KV_IO, "Redis refused %s: %.180s", command, reply->str);
	return error_set(err, KV_IO, "the reply to %s is not that of a Redis server", command);
}

/** Reads the reply to COMMAND, which must have TYPE. *RET is to be released in any case. */
static enum kv_status expect(struct redis_source *s, const char *command, int type, redisReply **ret,
			     struct error *err)
{
	enum kv_status status = receive(s, ret, err);
	return status != KV_OK || (*ret)->type == type ? status : unexpected(command, *ret, err);
}

static enum kv_status expect_ok(struct redis_source *s, const char *command, struct error *err)
{
	CLEANUP(reply_release) redisReply *reply = NULL;
	return expect(s, command, REDIS_REPLY_STATUS, &reply, err);
}

static enum kv_status log_in(struct redis_source *s, const struct redis_url *url, struct error *err)
{
	const char *variable = getenv("REDISCLI_AUTH");
	struct slice password =
		url->password.size > 0 || !variable ? buf_slice(&url->password) : slice_str(variable);
	if (password.size == 0 && url->user.size == 0)
		return KV_OK;
	if (password.size == 0)
		password = slice_str("-"); /* a user without a password accepts any */
	if (url->user.size > 0)
		redisAppendCommand(s->link, "AUTH %b %b", url->user.data, url->user.size, password.data,
				   password.size);
	else
		redisAppendCommand(s->link, "AUTH %b", password.data, password.size);
	return expect_ok(s, "AUTH", err);
}

/** The value of FIELD in the reply to INFO, up to the end of the reply; NULL if it has none. */
static const char *info_field(const redisReply *info, const char *field)
{
	char start[INFO_FIELD_SIZE_MAX];
	int size = snprintf(start, sizeof start, "\n%s:", field);
	KV_ASSERT(size > 0 && (size_t)size < sizeof start);
	const char *found = info->type == REDIS_REPLY_STRING ? strstr(info->str, start) : NULL;
	return found ? found + size : NULL;
}

static uint64_t info_number(const redisReply *info, const char *field)
{
	const char *value = info_field(info, field);
	return value ? strtoull(value, NULL, 10) : 0;
}

/** Sends DBSIZE and INFO. Both only inform the user, so the server may refuse them. */
static enum kv_status look_around(struct redis_source *s, struct error *err)
{
	CLEANUP(reply_release) redisReply *size = NULL, *info = NULL;
	redisAppendCommand(s->link, "DBSIZE");
	redisAppendCommand(s->link, "INFO");
	if (receive(s, &size, err) != KV_OK || receive(s, &info, err) != KV_OK)
		return KV_IO;
	if (is_error(size, "NOAUTH"))
		return unexpected("DBSIZE", size, err);
	const char *link = info_field(info, "master_link_status");
	s->total = size->type == REDIS_REPLY_INTEGER ? (uint64_t)size->integer : 0;
	s->is_cluster = info_number(info, "cluster_enabled") != 0;
	s->is_stale = link && strncmp(link, "up", 2) != 0;
	uint64_t limit = info_number(info, "maxmemory");
	s->room = limit ? limit - MIN(limit, info_number(info, "used_memory")) : NOT_WANTED - 1;
	s->evicted_before = info_number(info, "evicted_keys");
	/* A replica that has keys may be all that is left of its primary. One that is syncing is about to drop them. */
	if (s->is_stale && (s->total == 0 || info_number(info, "master_sync_in_progress") != 0))
		return error_set(
			err, KV_IO,
			"this Redis server is a replica that has not synced with its primary; load from the primary, or wait until INFO shows master_link_status:up");
	return KV_OK;
}

/** Learns how many keys the server has evicted since look_around. */
static enum kv_status count_evictions(struct redis_source *s, struct error *err)
{
	CLEANUP(reply_release) redisReply *info = NULL;
	redisAppendCommand(s->link, "INFO");
	if (receive(s, &info, err) != KV_OK)
		return KV_IO;
	uint64_t evicted = info_number(info, "evicted_keys");
	s->evicted = evicted - MIN(evicted, s->evicted_before);
	return KV_OK;
}

enum kv_status redis_source_open(struct redis_source *source, const struct redis_url *url, struct error *err)
{
	const struct timeval timeout = {.tv_sec = REDIS_SOURCE_TIMEOUT_S};
	CLEANUP(buf_release) struct buf host = BUF_INIT;
	buf_append_slice(&host, buf_slice(&url->host));
	*source = (struct redis_source){.skipped = json_object(),
					.link = redisConnectWithTimeout(buf_cstr(&host), url->port, timeout)};
	KV_ASSERT(source->link); /* NULL only without memory */
	if (source->link->err || redisSetTimeout(source->link, timeout) != REDIS_OK)
		return error_set(err, KV_IO, "cannot connect to Redis at %.100s, port %u: %.100s", buf_cstr(&host),
				 url->port, source->link->errstr);
	enum kv_status status = log_in(source, url, err);
	if (status == KV_OK && url->database != 0) {
		redisAppendCommand(source->link, "SELECT %u", url->database);
		status = expect_ok(source, "SELECT", err);
	}
	return status == KV_OK ? look_around(source, err) : status;
}

void redis_source_release(struct redis_source *source)
{
	reply_release(&source->page);
	redisFree(source->link);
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

static void ask_about(struct redis_source *s, const char *command, const redisReply *key)
{
	redisAppendCommand(s->link, "%s %b", command, key->str, key->len);
}

/** Learns the types of the page's keys, and how large their values are. */
static enum kv_status measure_values(struct redis_source *s, const redisReply *keys, struct error *err)
{
	free(s->sizes);
	free(s->types);
	s->types = xcalloc(keys->elements + 1, sizeof *s->types);
	s->sizes = xcalloc(keys->elements + 1, sizeof *s->sizes);
	for (size_t i = 0; i < keys->elements; i++)
		ask_about(s, "TYPE", keys->element[i]);
	for (size_t i = 0; i < keys->elements; i++) {
		CLEANUP(reply_release) redisReply *type = NULL;
		if (expect(s, "TYPE", REDIS_REPLY_STATUS, &type, err) != KV_OK)
			return KV_IO;
		s->sizes[i] = value_type_parse(slice_str(type->str), &s->types[i]) ? 0 : NOT_WANTED;
		if (s->sizes[i] == NOT_WANTED && strcmp(type->str, "none") != 0)
			count_skipped(s, type->str);
	}
	for (size_t i = 0; i < keys->elements; i++) {
		if (s->types[i] != VALUE_STRING)
			redisAppendCommand(s->link, "MEMORY USAGE %b", keys->element[i]->str,
					   keys->element[i]->len);
		else if (s->sizes[i] != NOT_WANTED)
			ask_about(s, "STRLEN", keys->element[i]);
	}
	for (size_t i = 0; i < keys->elements; i++) {
		CLEANUP(reply_release) redisReply *size = NULL;
		if (s->sizes[i] == NOT_WANTED)
			continue;
		if (receive(s, &size, err) != KV_OK)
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
								   : MAX(REDIS_SOURCE_MEMORY_MAX, s->room));
}

/** Such a collection has a pipeline to itself, and its reply is read an element at a time. */
static bool is_streamed(const struct redis_source *s, size_t index)
{
	return s->types[index] != VALUE_STRING &&
	       (s->types[index] == VALUE_STREAM || s->sizes[index] >= REDIS_SOURCE_PIPELINE_SIZE) &&
	       is_fetched(s, index);
}

/** Sends a read and PTTL for the next keys of the page: as many as fit into a pipeline, and at least one. */
static void ask_for_values(struct redis_source *s, const redisReply *keys)
{
	KV_ASSERT(s->asked == s->next);
	s->asked_ms = clock_wall_us() / USEC_PER_MSEC;
	for (uint64_t bytes = 0; s->asked < keys->elements; s->asked++) {
		uint64_t size = s->sizes[s->asked];
		if (!is_fetched(s, s->asked))
			continue;
		if (is_streamed(s, s->asked) || (bytes > 0 && bytes + size > REDIS_SOURCE_PIPELINE_SIZE))
			break;
		bytes += size;
		redisAppendCommand(s->link, reads[s->types[s->asked]].command, keys->element[s->asked]->str,
				   keys->element[s->asked]->len);
		ask_about(s, "PTTL", keys->element[s->asked]);
	}
	KV_ASSERT(s->asked > s->next);
}

static enum kv_status next_page(struct redis_source *s, struct error *err)
{
	const char *cursor = s->page ? s->page->element[0]->str : "0";
	if (s->page && strcmp(cursor, "0") == 0)
		return count_evictions(s, err) == KV_OK ? KV_NOT_FOUND : KV_IO;
	CLEANUP(reply_release) redisReply *page = NULL;
	redisAppendCommand(s->link, "SCAN %s COUNT %d", cursor, REDIS_SOURCE_BATCH);
	if (expect(s, "SCAN", REDIS_REPLY_ARRAY, &page, err) != KV_OK)
		return KV_IO;
	if (!is_page(page))
		return unexpected("SCAN", page, err);
	reply_release(&s->page);
	s->page = TAKE_PTR(page);
	s->next = s->asked = 0;
	return measure_values(s, s->page->element[1], err);
}

/** KV_INVALID, with KEY before WHY. */
static enum kv_status refuse_key(const redisReply *key, const struct error *why, struct error *err)
{
	CLEANUP(buf_release) struct buf name = BUF_INIT;
	text_escape_all(&name, slice_of(key->str, MIN(key->len, (size_t)KEY_SHOWN)));
	return error_set(err, KV_INVALID, "%.100s: %.136s", buf_cstr(&name), why->message);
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
		return unexpected(reads[builder->type].name, last, err);
	coll_builder_add(builder, &item);
	return KV_OK;
}

/** Makes the members in REPLY the value of ROW, which has its type. */
static enum kv_status read_members(const redisReply *reply, struct row *row, struct error *err)
{
	CLEANUP(coll_builder_release) struct coll_builder builder = coll_builder_of(row->type);
	size_t width = reads[row->type].width;
	if (reply->elements % width != 0)
		return unexpected(reads[row->type].name, reply, err);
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
		return unexpected("XRANGE", entry, err);
	const redisReply *words = entry->element[1];
	coll_append_header(&fields, (uint32_t)words->elements);
	for (size_t i = 0; i < words->elements; i++)
		coll_append_item(
			&fields, VALUE_LIST,
			&(struct coll_item){.member = slice_of(words->element[i]->str, words->element[i]->len)});
	coll_builder_add(builder, &(struct coll_item){slice_of(id, STREAM_ID_SIZE), buf_slice(&fields), 0});
	return KV_OK;
}

/** Ends a stream with its last ID, if that is above the one of its NEWEST entry. */
static enum kv_status add_last_id(struct redis_source *s, const redisReply *key,
				  const uint8_t newest[STREAM_ID_SIZE], struct coll_builder *builder,
				  struct error *err)
{
	CLEANUP(reply_release) redisReply *info = NULL;
	uint8_t id[STREAM_ID_SIZE];
	redisAppendCommand(s->link, "XINFO STREAM %b", key->str, key->len);
	if (receive(s, &info, err) != KV_OK)
		return KV_IO;
	if (info->type != REDIS_REPLY_ARRAY && !is_error(info, "ERR no such key") && !is_error(info, "WRONGTYPE"))
		return unexpected("XINFO", info, err);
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

/** The next part of the collection that is being streamed. */
static enum kv_status read_part(struct redis_source *s, struct row *row, struct error *err)
{
	const redisReply *key = s->page->element[1]->element[s->next - 1];
	CLEANUP(coll_builder_release) struct coll_builder builder = coll_builder_of(s->types[s->next - 1]);
	uint8_t id[STREAM_ID_SIZE] = {0};
	for (; s->members_left > 0 && builder.items.size < COLL_PART_SIZE; s->members_left--) {
		CLEANUP(reply_release) redisReply *first = NULL, *last = NULL;
		if (receive(s, &first, err) != KV_OK ||
		    (reads[builder.type].width == 2 && receive(s, &last, err) != KV_OK) ||
		    (builder.type == VALUE_STREAM ? add_entry(&builder, first, id, err)
						  : add_member(&builder, first, last ? last : first, err)) != KV_OK)
			return KV_IO;
	}
	if (builder.type == VALUE_STREAM && s->members_left == 0 && add_last_id(s, key, id, &builder, err) != KV_OK)
		return KV_IO;
	row_clear(row);
	buf_append(&row->key, key->str, key->len);
	row->type = builder.type;
	row->expires_ms = s->expires_ms;
	row->part = ++s->part;
	row->more = s->members_left > 0;
	return coll_builder_finish(&builder, &row->value) > 0 ? KV_OK : KV_NOT_FOUND;
}

/** Sends the pending command, and takes the first line of its reply. hiredis then takes each element of an array for a reply. */
static bool take_header(struct redis_source *s, struct buf *line)
{
	for (int sent = 0; !sent;) {
		if (redisBufferWrite(s->link, &sent) != REDIS_OK)
			return false;
	}
	for (uint8_t byte = 0; byte != '\n'; buf_append_u8(line, byte)) {
		if (line->size == HEADER_SIZE_MAX || read(s->link->fd, &byte, 1) != 1)
			return false;
	}
	return line->size >= sizeof "*0\r\n" - 1;
}

/** Returns the first part of KEY. No reply is outstanding. */
static enum kv_status begin_stream(struct redis_source *s, const redisReply *key, enum value_type type,
				   struct row *row, struct error *err)
{
	CLEANUP(reply_release) redisReply *ttl = NULL;
	CLEANUP(buf_release) struct buf line = BUF_INIT;
	uint64_t now_ms = clock_wall_us() / USEC_PER_MSEC;
	int64_t count;
	ask_about(s, "PTTL", key);
	if (expect(s, "PTTL", REDIS_REPLY_INTEGER, &ttl, err) != KV_OK)
		return KV_IO;
	if (ttl->integer == PTTL_NO_KEY)
		return KV_NOT_FOUND;
	redisAppendCommand(s->link, reads[type].command, key->str, key->len);
	if (!take_header(s, &line))
		return error_set(err, KV_IO, "cannot read from Redis: no reply to %s", reads[type].name);
	line.size -= 2;
	buf_cstr(&line);
	const redisReply head = {.type = line.data[0] == '-' ? REDIS_REPLY_ERROR : 0, .str = (char *)line.data + 1};
	if (is_error(&head, "WRONGTYPE")) {
		count_skipped(s, "other");
		return KV_NOT_FOUND;
	}
	if (line.data[0] != '*' || !decimal_parse(slice_str(head.str), &count) || count < 0 ||
	    (uint64_t)count % reads[type].width != 0)
		return unexpected(reads[type].name, &head, err);
	s->members_left = (uint64_t)count / reads[type].width;
	s->expires_ms = ttl->integer < 0 ? 0 : now_ms + (uint64_t)ttl->integer;
	s->part = 0;
	return read_part(s, row, err);
}

/** KV_NOT_FOUND: KEY has been deleted, or has changed its type, since TYPE. */
static enum kv_status read_key(struct redis_source *s, const redisReply *key, enum value_type type, struct row *row,
			       struct error *err)
{
	CLEANUP(reply_release) redisReply *value = NULL, *ttl = NULL;
	if (receive(s, &value, err) != KV_OK || expect(s, "PTTL", REDIS_REPLY_INTEGER, &ttl, err) != KV_OK)
		return KV_IO;
	if (is_error(value, "WRONGTYPE")) {
		count_skipped(s, "other");
		return KV_NOT_FOUND;
	}
	if (value->type == REDIS_REPLY_NIL || ttl->integer == PTTL_NO_KEY)
		return KV_NOT_FOUND;
	if (value->type != (type == VALUE_STRING ? REDIS_REPLY_STRING : REDIS_REPLY_ARRAY))
		return unexpected(reads[type].name, value, err);
	row_clear(row);
	buf_append(&row->key, key->str, key->len);
	row->type = type;
	row->expires_ms = ttl->integer < 0 ? 0 : s->asked_ms + (uint64_t)ttl->integer;
	if (type != VALUE_STRING)
		return read_members(value, row, err);
	buf_append(&row->value, value->str, value->len);
	return KV_OK;
}

/** The next key of the page. KV_NOT_FOUND: it gives no row. */
static enum kv_status next_key(struct redis_source *s, struct row *row, struct error *err)
{
	const redisReply *keys = s->page->element[1], *key = keys->element[s->next];
	if (s->next == s->asked && !is_streamed(s, s->next))
		ask_for_values(s, keys);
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
	if (size == NOT_WANTED)
		return KV_NOT_FOUND;
	struct error why;
	if (s->types[index] != VALUE_STRING)
		error_set(&why, KV_INVALID,
			  "reading its %llu MiB would take Redis above maxmemory; raise that limit for the load",
			  (unsigned long long)size >> 20);
	else
		error_set(&why, KV_INVALID, "the value has %llu bytes, and kvd stores at most %u MiB",
			  (unsigned long long)size, REDIS_SOURCE_VALUE_SIZE_MAX >> 20);
	return refuse_key(key, &why, err);
}

enum kv_status redis_source_read(struct redis_source *source, struct row *row, struct error *err)
{
	KV_ASSERT(source->link);
	if (source->members_left > 0)
		return read_part(source, row, err);
	while (!interrupt_pending()) {
		if (!source->page || source->next == source->page->element[1]->elements) {
			enum kv_status status = next_page(source, err);
			if (status != KV_OK)
				return status;
			continue;
		}
		enum kv_status status = next_key(source, row, err);
		if (status != KV_NOT_FOUND)
			return status;
	}
	return KV_NOT_FOUND;
}
