/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/data/redis_source.h"

#include <hiredis/hiredis.h>
#include <sys/time.h>

#include "base/clock.h"
#include "cli/text/interrupt.h"

enum { TYPE_NAME_SIZE_MAX = 64, PTTL_NO_KEY = -2 };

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

/** Both commands only inform the user, so the server may refuse them. */
static enum kv_status look_around(struct redis_source *s, struct error *err)
{
	CLEANUP(reply_release) redisReply *size = NULL, *info = NULL;
	redisAppendCommand(s->link, "DBSIZE");
	redisAppendCommand(s->link, "INFO cluster");
	if (receive(s, &size, err) != KV_OK || receive(s, &info, err) != KV_OK)
		return KV_IO;
	if (is_error(size, "NOAUTH"))
		return unexpected("DBSIZE", size, err);
	s->total = size->type == REDIS_REPLY_INTEGER ? (uint64_t)size->integer : 0;
	s->is_cluster = info->type == REDIS_REPLY_STRING && strstr(info->str, "cluster_enabled:1");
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
	free(source->wanted);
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

/** Learns the types of the page's keys, and asks for the strings. */
static enum kv_status ask_for_strings(struct redis_source *s, const redisReply *keys, struct error *err)
{
	free(s->wanted);
	s->wanted = xcalloc(keys->elements + 1, sizeof *s->wanted);
	for (size_t i = 0; i < keys->elements; i++)
		ask_about(s, "TYPE", keys->element[i]);
	for (size_t i = 0; i < keys->elements; i++) {
		CLEANUP(reply_release) redisReply *type = NULL;
		if (expect(s, "TYPE", REDIS_REPLY_STATUS, &type, err) != KV_OK)
			return KV_IO;
		s->wanted[i] = strcmp(type->str, "string") == 0;
		if (!s->wanted[i] && strcmp(type->str, "none") != 0)
			count_skipped(s, type->str);
	}
	s->asked_ms = clock_wall_us() / USEC_PER_MSEC;
	for (size_t i = 0; i < keys->elements; i++) {
		if (s->wanted[i]) {
			ask_about(s, "GET", keys->element[i]);
			ask_about(s, "PTTL", keys->element[i]);
		}
	}
	return KV_OK;
}

static enum kv_status next_page(struct redis_source *s, struct error *err)
{
	const char *cursor = s->page ? s->page->element[0]->str : "0";
	if (s->page && strcmp(cursor, "0") == 0)
		return KV_NOT_FOUND;
	CLEANUP(reply_release) redisReply *page = NULL;
	redisAppendCommand(s->link, "SCAN %s COUNT %d", cursor, REDIS_SOURCE_BATCH);
	if (expect(s, "SCAN", REDIS_REPLY_ARRAY, &page, err) != KV_OK)
		return KV_IO;
	if (!is_page(page))
		return unexpected("SCAN", page, err);
	reply_release(&s->page);
	s->page = TAKE_PTR(page);
	s->next = 0;
	return ask_for_strings(s, s->page->element[1], err);
}

/** KV_NOT_FOUND: KEY has been deleted, or has changed its type, since TYPE. */
static enum kv_status read_key(struct redis_source *s, const redisReply *key, struct row *row, struct error *err)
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
	if (value->type != REDIS_REPLY_STRING)
		return unexpected("GET", value, err);
	row_clear(row);
	buf_append(&row->key, key->str, key->len);
	buf_append(&row->value, value->str, value->len);
	row->expires_ms = ttl->integer < 0 ? 0 : s->asked_ms + (uint64_t)ttl->integer;
	return KV_OK;
}

enum kv_status redis_source_read(struct redis_source *source, struct row *row, struct error *err)
{
	KV_ASSERT(source->link);
	while (!interrupt_pending()) {
		if (!source->page || source->next == source->page->element[1]->elements) {
			enum kv_status status = next_page(source, err);
			if (status != KV_OK)
				return status;
			continue;
		}
		size_t i = source->next++;
		source->seen++;
		enum kv_status status = source->wanted[i]
						? read_key(source, source->page->element[1]->element[i], row, err)
						: KV_NOT_FOUND;
		if (status != KV_NOT_FOUND)
			return status;
	}
	return KV_NOT_FOUND;
}
