/* SPDX-License-Identifier: Apache-2.0 */
/** Commands of the Redis protocol: any bytes give a verdict, the same however they arrive, and arguments survive a round trip. */
#include "proto/limits.h"
#include "resp/resp_glob.h"
#include "resp/resp_reply.h"
#include "resp/resp_text.h"
#include "server/redis/syntax/resp_limits.h"
#include "server/redis/syntax/resp_parse.h"
#include "tests/fuzz/fuzz.h"

static void check_bytewise(struct slice input, bool guest, enum resp_verdict expected,
			   const struct resp_parser *whole)
{
	struct resp_parser p = {0};
	enum resp_verdict verdict = RESP_INCOMPLETE;
	for (size_t size = 0; size <= input.size && verdict == RESP_INCOMPLETE; size++)
		verdict = resp_parse(&p, slice_of(input.data, size), guest);
	KV_ASSERT(verdict == expected);
	KV_ASSERT(strcmp(p.why, whole->why) == 0);
	KV_ASSERT(verdict != RESP_PARSED || (p.size == whole->size && p.count == whole->count));
}

static void check_arguments(struct slice command, uint32_t count)
{
	CLEANUP(free_ptr) uint8_t *copy = memcpy(xmalloc(command.size), command.data, command.size);
	CLEANUP(free_ptr) struct slice *args = xcalloc(2 * (size_t)count, sizeof *args);
	CLEANUP(buf_release) struct buf encoded = BUF_INIT;
	resp_split(copy, command.size, count, args);
	resp_reply_array(&encoded, count);
	for (uint32_t i = 0; i < count; i++)
		resp_reply_bulk(&encoded, args[i]);
	struct resp_parser p = {0};
	KV_ASSERT(resp_parse(&p, buf_slice(&encoded), /* guest= */ false) == RESP_PARSED);
	KV_ASSERT(p.size == encoded.size && p.count == count);
	resp_split(encoded.data, encoded.size, count, args + count);
	for (uint32_t i = 0; i < count; i++)
		KV_ASSERT(slice_equal(args[i], args[count + i]));
	if (count >= 2 && args[0].size <= RESP_PATTERN_SIZE_MAX && resp_glob_match_once(args[0], args[1])) {
		struct slice prefix = resp_glob_prefix(args[0]);
		KV_ASSERT(prefix.size <= args[1].size);
		KV_ASSERT(slice_equal(prefix, slice_of(args[1].data, prefix.size)));
	}
}

/** A glance stays within the input, and is right about an array of short arguments. */
static void check_glance(struct slice input)
{
	struct slice name, key;
	if (resp_glance(input, &name, &key))
		KV_ASSERT(name.data + name.size <= key.data && key.data + key.size <= input.data + input.size);
	struct slice word = slice_of(input.data, MIN(input.size, (size_t)KEY_SIZE_MAX));
	CLEANUP(buf_release) struct buf get = BUF_INIT;
	resp_reply_array(&get, 2);
	resp_reply_bulk(&get, slice_str("GET"));
	resp_reply_bulk(&get, word);
	KV_ASSERT(resp_glance(buf_slice(&get), &name, &key) && slice_equal(name, slice_str("GET")) &&
		  slice_equal(key, word));
}

static void check_stream(struct slice rest, bool guest)
{
	for (;;) {
		struct resp_parser p = {0};
		enum resp_verdict verdict = resp_parse(&p, rest, guest);
		check_bytewise(rest, guest, verdict, &p);
		KV_ASSERT((verdict == RESP_MALFORMED) == (p.why[0] != '\0'));
		if (verdict != RESP_PARSED)
			return;
		KV_ASSERT(p.size > 0 && p.size <= rest.size);
		KV_ASSERT(p.count <= RESP_ARGS_MAX);
		if (p.count > 0)
			check_arguments(slice_of(rest.data, p.size), p.count);
		rest = slice_of(rest.data + p.size, rest.size - p.size);
	}
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	check_glance(slice_of(data, size));
	check_stream(slice_of(data, size), /* guest= */ false);
	check_stream(slice_of(data, size), /* guest= */ true);
	return 0;
}

bool fuzz_seed(uint32_t index, struct buf *out)
{
	static const char *const seeds[] = {
		"*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$0\r\n\r\n*0\r\n*-1\r\n*1\r\n$4\r\nPING\r\n",
		"SET \"a b\\x41\\n\\\"\" 'it\\'s' \"\" x\"y\"\r\n\r\n  PING\n",
		"a*[^b-d\\]]?\\*c[x aXXe1*cx\r\n",
		"GET / HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n",
		"*11\r\n$16385\r\n",
		"*2\r\n$16777216\r\nabc",
		"ECHO \"open\\x4\n",
	};
	if (index >= ARRAY_SIZE(seeds))
		return false;
	buf_append_str(out, seeds[index]);
	return true;
}
