/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/redis/redis_groups.h"

#include "base/decimal.h"
#include "collection/builder.h"

static enum kv_status malformed(struct error *err)
{
	return error_set(err, KV_IO, "cannot read from Redis: the reply to XINFO STREAM has an unknown form");
}

/* ---- Before the entries ---- */

/** Takes a number or a short string. *RET points into LINE. */
static enum kv_status take_scalar(struct redis_link *link, struct buf *line, struct slice *ret, struct error *err)
{
	buf_clear(line);
	if (redis_link_take_header(link, line, err) != KV_OK)
		return KV_IO;
	*ret = slice_of(line->data + 1, line->size - 1);
	if (line->data[0] != '$' || line->data[1] == '-')
		return line->data[0] == '*' ? malformed(err) : KV_OK;
	buf_clear(line);
	enum kv_status status = redis_link_take_header(link, line, err);
	*ret = buf_slice(line);
	return status;
}

/** Redis 6 has no counters, so the length stands in. */
static bool note_field(struct redis_groups *g, struct slice name, struct slice value)
{
	if (slice_equal(name, slice_str("length")))
		return decimal_parse(value, &g->length) && decimal_parse(value, &g->counters.count);
	if (slice_equal(name, slice_str("entries-added")))
		return decimal_parse(value, &g->counters.count);
	if (slice_equal(name, slice_str("max-deleted-entry-id")))
		return stream_id_parse(value, 0, &g->counters.id);
	return !slice_equal(name, slice_str("last-generated-id")) || stream_id_parse(value, 0, &g->last);
}

enum kv_status redis_groups_begin(struct redis_groups *g, struct redis_link *link, struct slice key,
				  struct error *err)
{
	KV_ASSERT(g->unread.left == 0);
	CLEANUP(buf_release) struct buf line = BUF_INIT, next = BUF_INIT;
	buf_release(&g->controls);
	*g = (struct redis_groups){.counters.kind = STREAM_COUNTERS};
	redis_link_ask(link, "XINFO STREAM %b FULL COUNT 0", key.data, key.size);
	if (redis_link_take_header(link, &line, err) != KV_OK)
		return KV_IO;
	if (line.data[0] == '-')
		return strcmp(buf_cstr(&line), "-ERR no such key") == 0 ? KV_NOT_FOUND : KV_UNSUPPORTED;
	bool is_sound =
		line.data[0] == '*' && decimal_parse(slice_of(line.data + 1, line.size - 1), &g->elements_left);
	for (struct slice name, value; is_sound && g->elements_left >= 2; is_sound = note_field(g, name, value)) {
		g->elements_left -= 2;
		if (take_scalar(link, &line, &name, err) != KV_OK)
			return KV_IO;
		if (slice_equal(name, slice_str("entries")))
			return KV_OK;
		if (take_scalar(link, &next, &value, err) != KV_OK)
			return KV_IO;
	}
	return malformed(err);
}

/* ---- After the entries ---- */

/** NULL unless MAP has NAME with a value of TYPE. */
static const redisReply *field_of(const redisReply *map, const char *name, int type)
{
	for (size_t i = 0; i + 1 < map->elements; i += 2) {
		if (slice_equal(redis_reply_bytes(map->element[i]), slice_str(name)))
			return map->element[i + 1]->type == type ? map->element[i + 1] : NULL;
	}
	return NULL;
}

static void add_control(struct coll_builder *controls, enum stream_control_kind kind, struct stream_control control)
{
	CLEANUP(buf_release) struct buf bytes = BUF_INIT;
	control.kind = kind;
	const struct coll_item item = stream_control_encode(&control, &bytes);
	coll_builder_add(controls, &item);
}

static bool add_group(struct coll_builder *controls, const redisReply *group)
{
	const redisReply *name = field_of(group, "name", REDIS_REPLY_STRING);
	const redisReply *last = field_of(group, "last-delivered-id", REDIS_REPLY_STRING);
	const redisReply *read = field_of(group, "entries-read", REDIS_REPLY_INTEGER);
	const redisReply *pending = field_of(group, "pending", REDIS_REPLY_ARRAY);
	const redisReply *consumers = field_of(group, "consumers", REDIS_REPLY_ARRAY);
	struct stream_control control = {.count = read ? read->integer : STREAM_COUNT_UNKNOWN};
	if (!name || !last || !pending || !consumers || !stream_id_parse(redis_reply_bytes(last), 0, &control.id))
		return false;
	control.group = redis_reply_bytes(name);
	add_control(controls, STREAM_GROUP, control);
	for (size_t i = 0; i < consumers->elements; i++) {
		const redisReply *seen = field_of(consumers->element[i], "seen-time", REDIS_REPLY_INTEGER);
		name = field_of(consumers->element[i], "name", REDIS_REPLY_STRING);
		if (!name || !seen)
			return false;
		control.consumer = redis_reply_bytes(name);
		control.time_ms = seen->integer;
		add_control(controls, STREAM_CONSUMER, control);
	}
	for (size_t i = 0; i < pending->elements; i++) {
		const redisReply *entry = pending->element[i];
		if (entry->elements < 4 || !stream_id_parse(redis_reply_bytes(entry->element[0]), 0, &control.id))
			return false;
		control.consumer = redis_reply_bytes(entry->element[1]);
		control.time_ms = entry->element[2]->integer;
		control.count = entry->element[3]->integer;
		add_control(controls, STREAM_PENDING, control);
		add_control(controls, STREAM_OWNED, control);
	}
	return true;
}

enum kv_status redis_groups_end(struct redis_groups *g, struct redis_link *link, struct error *err)
{
	CLEANUP(coll_builder_release) struct coll_builder controls = coll_builder_of(VALUE_STREAM);
	for (; g->elements_left > 0; g->elements_left -= 2) {
		CLEANUP(redis_reply_release) redisReply *name = NULL, *value = NULL;
		if (redis_link_receive(link, &name, err) != KV_OK || redis_link_receive(link, &value, err) != KV_OK)
			return KV_IO;
		for (size_t i = 0; slice_equal(redis_reply_bytes(name), slice_str("groups")) && i < value->elements;
		     i++) {
			if (!add_group(&controls, value->element[i]))
				return malformed(err);
		}
	}
	if (controls.count > 0) {
		add_control(&controls, STREAM_COUNTERS, g->counters);
		coll_builder_finish(&controls, &g->controls);
		g->unread = coll_iter_of(VALUE_STREAM, buf_slice(&g->controls));
	}
	return KV_OK;
}

void redis_groups_complete(const struct redis_groups *g, struct buf *last_part)
{
	if (g->controls.size == 0 &&
	    (g->counters.count != g->length || !stream_id_equal(g->counters.id, STREAM_ID_MIN)))
		stream_set_trailer(last_part, &g->counters);
}

/* ---- Changes ---- */

static void add_name(json_t **names, const void *name, size_t size)
{
	if (!*names)
		*names = json_object();
	json_object_setn_new_nocheck(*names, name, size, json_null());
}

void redis_streams_add(struct redis_streams *s, struct slice key, bool has_groups)
{
	add_name(&s->all, key.data, key.size);
	if (has_groups)
		add_name(&s->grouped, key.data, key.size);
}

/** Whether the COMMANDS, which end with NULL, have run since *TOTAL was set. */
static bool have_run(const json_t *calls, const char *const *commands, uint64_t *total)
{
	uint64_t before = *total;
	for (*total = 0; *commands; commands++)
		*total += (uint64_t)json_integer_value(json_object_get(calls, *commands));
	return *total != before;
}

void redis_streams_suspect(struct redis_streams *s, json_t *calls, json_t *keys)
{
	static const char *const on_all[] = {"xgroup", "xgroup|create", "xsetid", NULL};
	static const char *const on_grouped[] = {"xreadgroup",
						 "xack",
						 "xackdel",
						 "xdelex",
						 "xclaim",
						 "xautoclaim",
						 "xgroup|setid",
						 "xgroup|destroy",
						 "xgroup|createconsumer",
						 "xgroup|delconsumer",
						 NULL};
	json_t *names = have_run(calls, on_grouped, &s->calls_on_grouped) ? s->grouped : NULL;
	names = have_run(calls, on_all, &s->calls_on_all) ? s->all : names;
	for (void *at = json_object_iter(names); at && keys; at = json_object_iter_next(names, at))
		add_name(&keys, json_object_iter_key(at), json_object_iter_key_len(at));
	/* Reading a key adds it again, if it is still a stream. */
	for (void *at = json_object_iter(keys); at; at = json_object_iter_next(keys, at)) {
		json_object_deln(s->all, json_object_iter_key(at), json_object_iter_key_len(at));
		json_object_deln(s->grouped, json_object_iter_key(at), json_object_iter_key_len(at));
	}
	if (!keys)
		redis_streams_release(s);
}

void redis_streams_release(struct redis_streams *s)
{
	json_decref(TAKE_PTR(s->all));
	json_decref(TAKE_PTR(s->grouped));
}
