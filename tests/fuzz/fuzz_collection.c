/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Collections. An input is a command, whose words are separated by spaces, a line break, a byte for the type, and a value that every
 * key but "-" holds. On any value a command writes exactly one reply. On a valid one it makes only valid values, and a valid value
 * is the only encoding of its items. A command does the same as an operand.
 */
#include "base/decimal.h"
#include "collection/builder.h"
#include "collection/field_expiry.h"
#include "collection/operand.h"
#include "collection/stream_control.h"
#include "tests/fuzz/fuzz.h"

enum { WORDS_MAX = 32, SIZE_LIMIT = 200, NOW_MS = 100 };

static void check_rebuilt(enum value_type type, struct slice value)
{
	CLEANUP(coll_builder_release) struct coll_builder builder = coll_builder_of(type);
	CLEANUP(buf_release) struct buf rebuilt = BUF_INIT;
	struct coll_iter it = coll_iter_of(type, value);
	for (struct coll_item item; coll_iter_next(&it, &item);)
		coll_builder_add(&builder, &item);
	coll_builder_finish(&builder, &rebuilt);
	KV_ASSERT(slice_equal(buf_slice(&rebuilt), value));
}

static void check_live_fields(struct slice hash)
{
	CLEANUP(buf_release) struct buf live = BUF_INIT;
	if (coll_live_fields(hash, NOW_MS, /* keeps_times= */ hash.size % 2, &live))
		KV_ASSERT(coll_flaw(VALUE_HASH, hash) || !coll_flaw(VALUE_HASH, buf_slice(&live)));
}

static void check_reply(struct slice reply)
{
	struct reader in = reader_of(reply);
	for (int64_t expected = 1, count; expected > 0; expected--) {
		const uint8_t *line = in.rest.data, *end = memchr(line, '\r', in.rest.size);
		KV_ASSERT(end && strchr("+-:,_$*~%", line[0]));
		reader_take(&in, (size_t)(end - line) + 2);
		if (!strchr("$*~%", line[0]))
			continue;
		KV_ASSERT(decimal_parse(slice_of(line + 1, (size_t)(end - line) - 1), &count));
		if (line[0] == '$' && count >= 0)
			reader_take(&in, (size_t)count + 2);
		else if (count > 0)
			expected += line[0] == '%' ? 2 * count : count;
	}
	KV_ASSERT(!in.failed && in.rest.size == 0);
}

static enum coll_status run_operand(struct slice operand, uint32_t size_max, uint64_t now_ms, struct coll_key *key,
				    struct buf *out)
{
	struct coll_call call = {.size_max = size_max, .keys = key, .now_ms = now_ms, .out = out};
	struct slice *argv = coll_operand_decode(operand, &call);
	enum coll_status status = coll_run(&call);
	free(argv);
	return status;
}

static void check_as_operand(const struct coll_call *call)
{
	CLEANUP(buf_release) struct buf operand = BUF_INIT, reply = BUF_INIT;
	struct coll_key key = {.exists = call->keys->exists, .type = call->keys->type, .value = call->keys->value};
	coll_operand_encode(call, &operand);
	KV_ASSERT(!coll_operand_flaw(buf_slice(&operand)));
	run_operand(buf_slice(&operand), call->size_max, call->now_ms, &key, &reply);
	KV_ASSERT(slice_equal(buf_slice(&reply), buf_slice(call->out)));
	KV_ASSERT(key.change == call->keys->change);
	KV_ASSERT(slice_equal(buf_slice(&key.made), buf_slice(&call->keys->made)));
	buf_release(&key.made);
}

static void check_command(const struct slice *argv, uint32_t argc, struct coll_key held, bool is_valid)
{
	CLEANUP(buf_release) struct buf reply = BUF_INIT;
	struct coll_key keys[WORDS_MAX] = {0};
	struct coll_call call = {.command = coll_command_find(argv[0]),
				 .counts_removals = true,
				 .argc = argc,
				 .argv = argv,
				 .resp3 = held.value.size % 2 != argc % 2,
				 .seed = held.value.size,
				 .now_ms = held.type == VALUE_HASH ? NOW_MS : 0,
				 .size_max = SIZE_LIMIT,
				 .keys = keys,
				 .out = &reply};
	if (!call.command || !coll_arity_allows(call.command, argc))
		return;
	uint32_t count = coll_key_count(call.command, argc, argv);
	for (uint32_t i = 0; i < count; i++) {
		if (!slice_equal(argv[coll_key_position(call.command, i)], slice_str("-")))
			keys[i] = held;
	}
	if (coll_run(&call) == COLL_MISSING)
		return; /* fuzz_pages.c has pages */
	check_reply(buf_slice(&reply));
	KV_ASSERT(call.failed == (reply.data[0] == '-'));
	if (call.command->keys == COLL_ONE && (call.command->flags & COLL_WRITES))
		check_as_operand(&call);
	for (struct coll_key *key = keys; key != keys + count; key++) {
		bool stores = key->change != COLL_UNCHANGED && key->made.size > 0;
		KV_ASSERT(!stores || !is_valid || key->made_type == VALUE_STRING ||
			  !coll_flaw(key->made_type, buf_slice(&key->made)));
		/* As in Redis, an LTRIM that removes nothing is a write. It stores the same bytes. */
		bool rewrites =
			strcmp(call.command->name, "ltrim") == 0 && slice_equal(buf_slice(&key->made), key->value);
		KV_ASSERT(!stores || !is_valid || !(call.command->flags & COLL_SHRINKS) ||
			  key->made.size < key->value.size || rewrites);
		buf_release(&key->made);
	}
}

static void check_operand(struct slice operand)
{
	CLEANUP(buf_release) struct buf reply = BUF_INIT;
	struct coll_key absent = {0};
	if (coll_operand_flaw(operand))
		return;
	KV_ASSERT(coll_operand_flags(operand) & COLL_WRITES);
	run_operand(operand, SIZE_LIMIT, /* now_ms= */ 0, &absent, &reply);
	check_reply(buf_slice(&reply));
	buf_release(&absent.made);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	check_operand(slice_of(data, size));
	const uint8_t *end = size > 0 ? memchr(data, '\n', size) : NULL;
	if (!end || end + 1 == data + size)
		return 0;
	struct coll_key held = {.exists = true,
				.type = end[1] % VALUE_TYPE_COUNT,
				.value = slice_of(end + 2, size - (size_t)(end + 2 - data))};
	bool is_valid = held.type == VALUE_STRING || !coll_flaw(held.type, held.value);
	if (is_valid && held.type != VALUE_STRING)
		check_rebuilt(held.type, held.value);
	if (held.type == VALUE_HASH && !coll_is_root(held.type, held.value))
		check_live_fields(held.value);
	struct slice argv[WORDS_MAX] = {0};
	uint32_t argc = 0;
	for (const uint8_t *word = data, *at = data; at <= end && argc < WORDS_MAX; at++) {
		if (at < end && *at != ' ')
			continue;
		argv[argc++] = slice_of(word, (size_t)(at - word));
		word = at + 1;
	}
	check_command(argv, argc, held, is_valid);
	return 0;
}

static const char *const commands[] = {
	"hset k b 1 x 2 b 3",
	"hdel k a c x",
	"hincrby k a 5",
	"hincrbyfloat k b 0.5",
	"hmget k a x",
	"hgetall k",
	"hrandfield k -3 withvalues",
	"hscan k 0 match [ab]* count 5",
	"sadd k x a",
	"srem k a b c",
	"spop k 2",
	"smove k - b",
	"sunionstore - k k",
	"sdiff k -",
	"sintercard 2 k k limit 1",
	"lpush k x y",
	"rpop k 2",
	"lrem k -1 b",
	"ltrim k 1 -1",
	"ltrim k 0 -1",
	"linsert k after b x",
	"lset k -1 x",
	"lpos k b rank -1 count 0 maxlen 2",
	"lmove k k left right",
	"lmpop 2 - k right count 2",
	"zadd k gt ch 5 a 0 x 1 b",
	"zincrby k -inf c",
	"zrem k b",
	"zpopmax k 2",
	"zmpop 1 k min",
	"zrange k (2 -inf byscore rev limit 1 1 withscores",
	"zrangestore - k [a + bylex",
	"zremrangebyrank k 0 1",
	"zinterstore - 2 k k weights 0 inf aggregate min",
	"zunion 2 k - withscores",
	"zrandmember k 2",
	"zscan k 0",
	"xadd k maxlen ~ 1 limit 1 9-* f v",
	"xtrim k minid 9",
	"xdel k 1 3 3",
	"xrange k (1 + count 1",
	"xfollow 2 k - 1 $ 0 again",
	"xgroup create k h $",
	"xgroup delconsumer k g c",
	"xgroup destroy k g",
	"xdeliver 2 k k > 0 g c 0 ack",
	"xack k g 1 1",
	"xclaim k g d 0 1 2 force idle 1",
	"xautoclaim k g d 0 - count 2",
	"xpending k g - + 5 c",
	"xinfo stream k full",
	"xsetid k 7 entriesadded 9",
	"setbit - 9 1",
	"bitfield k overflow sat incrby i5 #3 99 get u9 1",
	"bitop xor - k k",
	"bitcount k 1 -2 bit",
	"bitpos k 0 1",
	"geoadd k ch 13.4 52.5 a -180 -85 x",
	"geodist k a c km",
	"geopos k a x",
	"geohash k b x",
	"geosearch k frommember b bybox 9 2e3 mi desc count 2 withcoord withdist withhash",
	"geosearch k bypolygon 3 -180 -85.05112878 0 -85.05112878 -180 0",
	"geosearchstore - k fromlonlat 180 -85 byradius 99 km storedist count 2 any",
	"georadiusbymemberinto - k a 1 m store -",
	"pfadd - a b",
	"pfmerge - - k",
	"object encoding k",
	"sortwith 2 k a 1 alpha by *->a limit 1 2 get # get *",
	"sortinto - 1 k 0 desc by nosort",
	"hpexpire k 5 gt fields 2 b c",
	"hsetex k fnx px 5 fields 2 b x d y",
	"hgetex k persist fields 2 c c",
	"hgetdel k fields 2 a c",
	"hpttl k fields 3 a b c",
	"hreap fields",
	"hload k fields x 7",
	"xload k 0123456789abcdef "};

static enum value_type type_of(const char *command)
{
	return command[0] == 'h'          ? VALUE_HASH
	       : command[0] == 's'        ? VALUE_SET
	       : command[0] == 'x'        ? VALUE_STREAM
	       : strchr("gz", command[0]) ? VALUE_ZSET
					  : VALUE_LIST;
}

bool fuzz_seed(uint32_t index, struct buf *out)
{
	if (index == ARRAY_SIZE(commands)) {
		const struct slice argv[] = {slice_str("zadd"), slice_str("k"), slice_str("1"), slice_str("a")};
		coll_operand_encode(
			&(struct coll_call){.command = coll_command_find(argv[0]), .argc = 4, .argv = argv}, out);
	}
	if (index >= ARRAY_SIZE(commands))
		return index == ARRAY_SIZE(commands);
	CLEANUP(coll_builder_release) struct coll_builder builder = coll_builder_of(type_of(commands[index]));
	for (uint32_t i = 0; i < 3; i++) {
		uint8_t id[STREAM_ID_SIZE];
		struct coll_item item = {.member = slice_of(&"abc"[i], 1), .value = slice_str("12"), .score = i};
		if (builder.type == VALUE_STREAM)
			item = (struct coll_item){.member = stream_id_member((struct stream_id){i + 1, 0}, id),
						  .value = slice_of("\1\2\0\0\0\1f\1v", 9)};
		if (builder.type == VALUE_HASH && strstr(commands[index], "fields"))
			item.expires_ms = (uint64_t)i * NOW_MS;
		coll_builder_add(&builder, &item);
	}
	struct stream_control control = {STREAM_COUNTERS, slice_str("g"), slice_str("c"), {1, 0}, .count = 3};
	for (; builder.type == VALUE_STREAM && control.kind < STREAM_CONTROL_KINDS; control.kind++) {
		CLEANUP(buf_release) struct buf bytes = BUF_INIT;
		const struct coll_item item = stream_control_encode(&control, &bytes);
		coll_builder_add(&builder, &item);
	}
	buf_printf(out, "%s\n%c", commands[index], commands[index][0] == 'b' ? VALUE_STRING : builder.type);
	coll_builder_finish(&builder, out);
	return true;
}
