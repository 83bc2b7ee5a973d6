/* SPDX-License-Identifier: Apache-2.0 */
/**
 * docs/reference/protocol.md says what the code does: every opcode and status has its row, and the hex dumps are what the codec
 * makes. The rows of the opcodes that only nodes send are in proto/peer.proto.
 *
 * Arguments: the document, and peer.proto.
 */
#include "tests/support/test.h"

#include "base/status.h"
#include "proto/codec.h"
#include "tests/support/msg_examples.h"

static struct buf document, peer_proto;

/** The text between the line HEADING and the next line that begins with END, or NULL. Caller frees. */
static char *section(const char *heading, const char *end)
{
	const char *text = buf_cstr(&document);
	CLEANUP(buf_release) struct buf line = BUF_INIT, stop = BUF_INIT;
	buf_printf(&line, "\n%s\n", heading);
	buf_printf(&stop, "\n%s", end);
	const char *begin = strstr(text, buf_cstr(&line));
	if (!begin)
		return NULL;
	begin += line.size;
	const char *behind = strstr(begin, buf_cstr(&stop));
	return strndup(begin, behind ? (size_t)(behind - begin) + 1 : strlen(begin));
}

static void every_opcode_has_its_row(void **state)
{
	CLEANUP(buf_release) struct buf row = BUF_INIT;
	for (uint32_t opcode = 0; opcode <= UINT16_MAX; opcode++) {
		if (strcmp(opcode_name((uint16_t)opcode), "UNKNOWN") == 0)
			continue;
		buf_clear(&row);
		bool of_nodes = opcode_row((uint16_t)opcode).senders != 0 &&
				!opcode_accepts((uint16_t)opcode, SENDER_CLIENT);
		if (of_nodes)
			buf_printf(&row, "\n//   0x%04X %s ", opcode, opcode_name((uint16_t)opcode));
		else
			buf_printf(&row, "\n| 0x%04X | %s | ", opcode, opcode_name((uint16_t)opcode));
		if (!strstr(buf_cstr(of_nodes ? &peer_proto : &document), buf_cstr(&row)))
			fail_msg("%s lacks the row%s", of_nodes ? "peer.proto" : "the document", buf_cstr(&row));
	}
}

static void every_status_has_its_row(void **state)
{
	static const char *const classes[] = {"done", "final", "retry", "doubt"};
	CLEANUP(buf_release) struct buf row = BUF_INIT;
	for (uint32_t number = 0; status_is_known(number); number++) {
		enum kv_status status = (enum kv_status)number;
		buf_clear(&row);
		buf_printf(&row, "\n| %u | %s | %s | %s |\n", number, status_name(status),
			   classes[status_class(status)], status_text(status));
		if (!strstr(buf_cstr(&document), buf_cstr(&row)))
			fail_msg("the document lacks the row%s", buf_cstr(&row));
	}
}

static void the_hex_dumps_are_what_the_codec_makes(void **state)
{
	CLEANUP(buf_release) struct buf frame = BUF_INIT, dump = BUF_INIT, fence = BUF_INIT;
	for (size_t i = 0; i < msg_example_count; i++) {
		buf_clear(&frame);
		buf_clear(&dump);
		buf_clear(&fence);
		assert_int_equal(codec_encode(&msg_examples[i].msg, &frame), KV_OK);
		for (size_t at = 0; at < frame.size; at++) {
			if (at % 16 == 0)
				buf_printf(&dump, "%s%04zx:", at > 0 ? "\n" : "", at);
			buf_printf(&dump, " %02x", frame.data[at]);
		}
		buf_append_str(&dump, "\n");
		buf_printf(&fence, "```hex %s", msg_examples[i].title);
		CLEANUP(free_ptr) char *text = section(buf_cstr(&fence), "```");
		assert_non_null(text);
		assert_string_equal(text, buf_cstr(&dump));
	}
}

static bool read_file(const char *path, struct buf *text)
{
	FILE *file = fopen(path, "rb");
	if (!file)
		return false;
	char piece[4096];
	size_t size;
	while ((size = fread(piece, 1, sizeof piece, file)) > 0)
		buf_append(text, piece, size);
	fclose(file);
	return true;
}

int main(int argc, char **argv)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(every_opcode_has_its_row),
		cmocka_unit_test(every_status_has_its_row),
		cmocka_unit_test(the_hex_dumps_are_what_the_codec_makes),
	};
	if (argc != 3 || !read_file(argv[1], &document) || !read_file(argv[2], &peer_proto)) {
		fprintf(stderr, "usage: %s docs/reference/protocol.md proto/peer.proto\n", argv[0]);
		return 2;
	}
	int failed = test_run("protocol_doc", tests);
	buf_release(&document);
	buf_release(&peer_proto);
	return failed;
}
