/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/redis/redis_fields.h"

#include "collection/encoding.h"

enum { TIME_NONE = -1, TIME_PAST = 1 };

static enum kv_status enter_database(struct redis_fields *f, uint32_t database, struct error *err)
{
	if (!redis_link_is_open(&f->link) && redis_link_open(&f->link, f->url, err) != KV_OK)
		return KV_IO;
	if (database == f->database)
		return KV_OK;

	f->database = database;
	redis_link_ask(&f->link, "SELECT %u", database);
	return redis_link_expect(&f->link, "SELECT", REDIS_REPLY_STATUS, NULL, err);
}

static void ask(struct redis_fields *f, struct slice key, struct coll_iter fields)
{
	char number[sizeof "4294967295"];
	snprintf(number, sizeof number, "%u", fields.left);
	const struct slice head[] = {slice_str("HPEXPIRETIME"), key, slice_str("FIELDS"), slice_str(number)};
	size_t count = ARRAY_SIZE(head);

	CLEANUP(free_ptr) struct slice *words = xmalloc((count + fields.left) * sizeof *words);
	memcpy(words, head, sizeof head);
	for (struct coll_item field; coll_iter_next(&fields, &field);)
		words[count++] = field.member;
	redis_link_ask_words(&f->link, words, count);
}

/** False unless TIMES has an integer for each of the FIELDS. It is NULL if they are all gone. */
static bool append_with_times(struct coll_iter fields, const redisReply *times, struct buf *out)
{
	if (times && (times->type != REDIS_REPLY_ARRAY || times->elements != fields.left))
		return false;

	coll_append_header(out, fields.left);
	struct coll_item field;
	for (size_t i = 0; coll_iter_next(&fields, &field); i++) {
		if (times && times->element[i]->type != REDIS_REPLY_INTEGER)
			return false;
		long long time = times ? times->element[i]->integer : TIME_PAST;
		field.expires_ms = time == TIME_NONE ? 0 : (uint64_t)MAX(time, (long long)TIME_PAST);
		coll_append_to_value(out, 0, VALUE_HASH, &field);
	}
	return true;
}

enum kv_status redis_fields_add_times(struct redis_fields *f, uint32_t database, struct slice key, struct buf *hash,
				      struct error *err)
{
	if (f->is_unknown || f->is_refused)
		return KV_OK;
	if (enter_database(f, database, err) != KV_OK)
		return KV_IO;

	CLEANUP(redis_reply_release) redisReply *times = NULL;
	const struct coll_iter fields = coll_iter_of(VALUE_HASH, buf_slice(hash));
	ask(f, key, fields);
	if (redis_link_receive(&f->link, &times, err) != KV_OK)
		return KV_IO;
	f->is_unknown = redis_reply_is_error(times, "ERR unknown command");
	f->is_refused = f->link.refused;
	if (f->is_unknown || f->is_refused) {
		redis_link_release(&f->link);
		return KV_OK;
	}

	CLEANUP(buf_release) struct buf timed = BUF_INIT;
	if (!append_with_times(fields, redis_reply_is_error(times, "WRONGTYPE") ? NULL : times, &timed))
		return redis_reply_unexpected("HPEXPIRETIME", times, err);
	buf_clear(hash);
	buf_append_slice(hash, buf_slice(&timed));
	return KV_OK;
}

void redis_fields_release(struct redis_fields *f) { redis_link_release(&f->link); }
