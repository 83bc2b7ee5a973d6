/* SPDX-License-Identifier: Apache-2.0 */
/** What a script process sends: any bytes give a verdict, and what is accepted is whole. Also the #!lua line. */
#include "server/script/script_message.h"
#include "server/script/script_source.h"
#include "tests/fuzz/fuzz.h"

static void check_command(const struct script_message *m)
{
	CLEANUP(free_ptr) struct slice *argv = xcalloc(m->argc, sizeof *argv);
	CLEANUP(buf_release) struct buf again = BUF_INIT;
	script_message_arguments(m->whole, argv);
	buf_append_le32(&again, m->argc);
	for (uint32_t i = 0; i < m->argc; i++)
		script_put_string(&again, argv[i]);
	KV_ASSERT(slice_equal(buf_slice(&again), m->rest));
}

/** A client must find the end of an accepted reply where the node does. */
static void check_reply(struct slice reply)
{
	bool valid = script_reply_is_valid(reply, /* resp3: */ true);
	KV_ASSERT(valid || !script_reply_is_valid(reply, /* resp3: */ false));
	if (!valid)
		return;
	KV_ASSERT(reply.data[0] != '>');
	KV_ASSERT(!script_reply_is_valid(slice_of(reply.data, reply.size - 1), /* resp3: */ true));
	CLEANUP(buf_release) struct buf pair = BUF_INIT;
	buf_append_str(&pair, "*2\r\n");
	buf_append_slice(&pair, reply);
	KV_ASSERT(!script_reply_is_valid(buf_slice(&pair), /* resp3: */ true));
	buf_append_slice(&pair, reply);
	KV_ASSERT(script_reply_is_valid(buf_slice(&pair), /* resp3: */ true));
	KV_ASSERT(!script_reply_is_valid(slice_of(pair.data + 4, pair.size - 4), /* resp3: */ true));
}

static void check_source(struct slice input)
{
	CLEANUP(buf_release) struct buf error = BUF_INIT;
	struct script_source source;
	if (script_source_parse(input, &error, &source))
		KV_ASSERT(error.size == 0 && source.body.size <= input.size);
	else
		KV_ASSERT(script_reply_is_valid(buf_slice(&error), /* resp3: */ false));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct slice rest = slice_of(data, size);
	check_source(rest);
	check_reply(rest);
	for (struct script_message m, cut; script_message_parse(rest, &m) == SCRIPT_PARSED;) {
		size_t used = SCRIPT_HEADER_SIZE + m.whole.size;
		KV_ASSERT(used <= rest.size);
		KV_ASSERT((m.kind >= SCRIPT_MSG_READY && m.kind <= SCRIPT_MSG_EXHAUSTED) ||
			  m.kind == SCRIPT_MSG_GROWN);
		KV_ASSERT(script_message_parse(slice_of(rest.data, used - 1), &cut) == SCRIPT_INCOMPLETE);
		if (m.kind == SCRIPT_MSG_COMMAND)
			check_command(&m);
		if (m.kind == SCRIPT_MSG_DONE)
			check_reply(m.rest);
		rest = slice_of(rest.data + used, rest.size - used);
	}
	return 0;
}

static void put_message(struct buf *out, enum script_kind kind, uint8_t byte, struct slice rest)
{
	size_t offset = script_message_begin(out, kind, byte);
	buf_append_slice(out, rest);
	script_message_end(out, offset);
}

bool fuzz_seed(uint32_t index, struct buf *out)
{
	static const char reply[] =
		"*4\r\n$2\r\nab\r\n%1\r\n:-1\r\n~2\r\n_\r\n#t\r\n=5\r\ntxt:a\r\n*3\r\n,1\r\n$-1\r\n-E\r\n";
	static const char command[] = "\2\0\0\0\3\0\0\0get\1\0\0\0k";
	switch (index) {
	case 0:
		put_message(out, SCRIPT_MSG_READY, SCRIPT_PROTOCOL, slice_str(""));
		put_message(out, SCRIPT_MSG_COMMAND, SCRIPT_FLAG_RESP3, slice_of(command, sizeof command - 1));
		put_message(out, SCRIPT_MSG_LOG, SCRIPT_LOG_WARNING, slice_str("text"));
		put_message(out, SCRIPT_MSG_EXHAUSTED, 0, slice_str(""));
		return true;
	case 1:
		put_message(out, SCRIPT_MSG_DONE, SCRIPT_FLAG_CACHED, slice_str(reply));
		return true;
	case 2:
		buf_append_str(out, reply);
		return true;
	case 3:
		buf_append_str(out, "#!lua flags=no-writes,allow-oom\r\nreturn 1");
		return true;
	default:
		return false;
	}
}
