/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Commands on collections. Each must end with the size that the replies add up to, and no item is popped twice. A score must be the one
 * that was added, and the IDs of a stream must differ.
 */
#include <kv/types.h>
#include <search.h>
#include <stdio.h>

#include "tests/progress/caller/load.h"

enum { MEMBERS = 50, FIELD_VALUE_MAX = 1000 };

#define SCORE "-1234567.25"

enum shape { HASH, SET, LIST, STREAM, ZSET, SHAPES };

static const char *const prefixes[SHAPES] = {"h", "s", "l", "x", "z"};
static const char *const size_commands[SHAPES] = {"HLEN", "SCARD", "LLEN", "XLEN", "ZCARD"};

/** Of one collection. */
struct size_range {
	int64_t least, most;
};

static struct size_range *sizes[SHAPES]; /* by key */
static bool *is_popped;                  /* by item */
static void *entry_names;                /* a tree of tsearch */
static uint32_t item_count;
static struct verdict verdict;

static enum kv_status run(struct call *call, struct kv_client *client, enum shape shape, const char *command,
			  uint32_t item, size_t word_count)
{
	static const char value[FIELD_VALUE_MAX];
	char text[KEY_TEXT_SIZE];
	snprintf(text, sizeof text, "%015u", item); /* too long for a lineage to keep */
	const struct kv_slice words[] = {kv_slice_str(command), call_key(call, prefixes[shape]), kv_slice_str(text),
					 kv_slice_of(value, MIN(load.value_size, (uint32_t)FIELD_VALUE_MAX))};

	call->index = shape;
	return kv_command_async(client, &load.locking, words, word_count, call_ended, call, &call->error);
}

static enum kv_status hset(struct call *call, struct kv_client *client)
{
	return run(call, client, HASH, "HSET", item_count++, 4);
}

/** Most of these find their member, and change nothing. */
static enum kv_status sadd(struct call *call, struct kv_client *client)
{
	return run(call, client, SET, "SADD", (uint32_t)rng_below(&load.rng, MEMBERS), 3);
}

static enum kv_status push(struct call *call, struct kv_client *client)
{
	return run(call, client, LIST, "RPUSH", item_count++, 3);
}

static enum kv_status pop(struct call *call, struct kv_client *client)
{
	return run(call, client, LIST, "LPOP", 0, 2);
}

static enum kv_status xadd(struct call *call, struct kv_client *client)
{
	const struct kv_slice words[] = {kv_slice_str("XADD"), call_key(call, prefixes[STREAM]), kv_slice_str("*"),
					 kv_slice_str("field"), kv_slice_str("value")};

	call->index = STREAM;
	return kv_command_async(client, &load.locking, words, ARRAY_SIZE(words), call_ended, call, &call->error);
}

static enum kv_status zincrby(struct call *call, struct kv_client *client)
{
	char member[KEY_TEXT_SIZE];
	snprintf(member, sizeof member, "%u", item_count++);
	const struct kv_slice words[] = {kv_slice_str("ZINCRBY"), call_key(call, prefixes[ZSET]),
					 kv_slice_str(SCORE), kv_slice_str(member)};

	call->index = ZSET;
	return kv_command_async(client, &load.locking, words, ARRAY_SIZE(words), call_ended, call, &call->error);
}

static struct kv_reply reply_of(const struct kv_item *item)
{
	struct kv_reply reply;
	size_t position = 0;
	bool has_reply = kv_reply_next(item->value, &position, &reply);
	KV_ASSERT(has_reply);
	return reply;
}

static void note_popped(const struct call *call, struct kv_slice bytes)
{
	char text[KEY_TEXT_SIZE];
	snprintf(text, sizeof text, "%.*s", (int)bytes.size, (const char *)bytes.data);
	unsigned long item = strtoul(text, NULL, 10);

	if (item >= item_count || is_popped[item])
		verdict_fail(&verdict, "pop", call->key, "item %lu was never pushed, or is popped twice", item);
	else
		is_popped[item] = true;
}

static int compare_names(const void *a, const void *b) { return strcmp(a, b); }

static void note_entry(const struct call *call, struct kv_slice id)
{
	char name[2 * KEY_TEXT_SIZE];
	snprintf(name, sizeof name, "%.*s of %u", (int)id.size, (const char *)id.data, call->key);

	if (tfind(name, &entry_names, compare_names))
		verdict_fail(&verdict, "xadd", call->key, "two entries have the ID %s", name);
	else
		tsearch(xstrdup(name), &entry_names, compare_names);
}

static int64_t growth_by(const struct call *call, struct kv_reply reply)
{
	if (call->index == STREAM)
		note_entry(call, reply.bytes);
	if (call->index == ZSET && !slice_equal(slice_of(reply.bytes.data, reply.bytes.size), slice_str(SCORE)))
		verdict_fail(&verdict, "zincrby", call->key, "a new member's score is not %s", SCORE);

	if (call->kind->submit == push || call->index == STREAM || call->index == ZSET)
		return 1;
	if (call->kind->submit != pop)
		return reply.number;
	if (reply.kind == KV_REPLY_NULL)
		return 0;

	note_popped(call, reply.bytes);
	return -1;
}

static void ended(struct call *call, const struct kv_item *item)
{
	struct size_range *size = &sizes[call->index][call->key];
	if (call->error.status == KV_OK) {
		int64_t growth = growth_by(call, reply_of(item));
		size->least += growth;
		size->most += growth;
	} else if (call->error.in_doubt && call->kind->submit == pop) {
		size->least--;
	} else if (call->error.in_doubt) {
		size->most++;
	}
}

static void prepare(void)
{
	is_popped = xcalloc(load.count, sizeof *is_popped);
	for (enum shape shape = 0; shape < SHAPES; shape++)
		sizes[shape] = xcalloc(load.key_count, sizeof *sizes[shape]);
}

static void check_size(enum shape shape, uint32_t key)
{
	CLEANUP(kv_item_release) struct kv_item item = {0};
	struct call call = {.key = key};
	const struct kv_slice words[] = {kv_slice_str(size_commands[shape]), call_key(&call, prefixes[shape])};
	while (setup_repeats(kv_command(load.blocking, &load.locking, words, ARRAY_SIZE(words), &item, &call.error),
			     &call.error))
		continue;

	const struct size_range *expected = &sizes[shape][key];
	int64_t size = reply_of(&item).number;
	if (size < expected->least || size > expected->most)
		verdict_fail(&verdict, "size", key, "%s is %d, not %d to %d", size_commands[shape], (int)size,
			     (int)expected->least, (int)expected->most);
}

static bool judge(struct verdict *v)
{
	for (enum shape shape = 0; shape < SHAPES; shape++) {
		for (uint32_t key = 0; key < load.key_count; key += load_stride())
			check_size(shape, key);
	}

	*v = verdict;
	return !v->violated;
}

static const struct kind kinds[] = {
	{"hset", &collections, hset},
	{"sadd", &collections, sadd},
	{"push", &collections, push},
	{"pop", &collections, pop},
	{"xadd", &collections, xadd},
	{"zincrby", &collections, zincrby},
	{NULL},
};

const struct family collections = {kinds, prepare, ended, NULL, judge};
