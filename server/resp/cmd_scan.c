/* SPDX-License-Identifier: Apache-2.0 */
/*
 * SCAN. A node stores keys in the order of (partition, leaf), which depends on the keys' hashes alone. The cursor is
 * the number of the next leaf in that order, so it needs no state, and any node can continue from it. A reply always
 * ends at the end of a leaf: a key that exists throughout an iteration is returned exactly once.
 */
#include "base/bytes.h"
#include "base/clock.h"
#include "proto/keyhash.h"
#include "replication/core/page.h"
#include "server/resp/resp_commands.h"

struct scan {
	struct slice pattern;
	bool no_type_matches;
	uint32_t partitions;
	uint64_t wanted, examined; /* keys, whether they match or not */
	usec_t until_us;
	uint32_t position; /* the leaf being read, counted across partitions */
	struct buf cursor; /* within its partition */
	uint32_t found;
	struct buf keys;
};

static void release_scan(void *work)
{
	struct scan *scan = work;
	buf_release(&scan->cursor);
	buf_release(&scan->keys);
	free(scan);
}

/** Makes the next page start with the leaf at POSITION. */
static void seek(struct scan *scan, uint32_t position)
{
	uint16_t leaf = (uint16_t)(position % LEAVES_PER_PARTITION);
	scan->position = position;
	buf_clear(&scan->cursor);
	if (leaf == 0)
		return;
	buf_append_le16(&scan->cursor, leaf - 1);
	buf_append_le32(&scan->cursor, UINT32_MAX);
	memset(buf_extend(&scan->cursor, KEY_SIZE_MAX), 0xFF, KEY_SIZE_MAX);
}

static void prepare_page(struct resp_task *task, struct msg *m)
{
	const struct scan *scan = task->call->work;
	m->request.partition = (uint16_t)(scan->position / LEAVES_PER_PARTITION);
	m->request.cursor = buf_slice(&scan->cursor);
	m->request.prefix = resp_glob_prefix(scan->pattern);
	m->request.limit = (uint32_t)MIN(MAX(scan->wanted, (uint64_t)RESP_SCAN_ROWS_MIN), (uint64_t)SCAN_ITEMS_MAX);
}

/** Moves on to POSITION, before which everything has been seen. False if the reply ends there. */
static bool advance(struct scan *scan, uint32_t position)
{
	bool crossed = position > scan->position;
	scan->position = MAX(scan->position, position);
	if (position == scan->partitions * LEAVES_PER_PARTITION) {
		scan->position = 0;
		return false;
	}
	return !crossed || (scan->examined < scan->wanted && scan->keys.size < RESP_LIST_SIZE_MAX / 2 &&
			    clock_mono_us() < scan->until_us);
}

static void take_page(struct resp_task *task, const struct msg_result *page)
{
	struct scan *scan = task->call->work;
	uint32_t first = scan->position - scan->position % LEAVES_PER_PARTITION;
	for (uint32_t i = 0; i < page->item_count; i++) {
		struct slice key = page->items[i].key;
		if (!advance(scan, first + hash_leaf(key_hash(key), scan->partitions)))
			return;
		scan->examined++;
		if (!scan->no_type_matches && resp_glob_match(scan->pattern, key)) {
			resp_reply_bulk(&scan->keys, key);
			scan->found++;
		}
	}
	if (scan->keys.size > RESP_LIST_SIZE_MAX) {
		resp_call_fail(task->call, "ERR the keys of one hash tag exceed %u MiB; use MATCH, or kvctl scan",
			       RESP_LIST_SIZE_MAX >> 20);
		return;
	}
	bool more = page->cursor.size > PAGE_CURSOR_HEADER_SIZE;
	if (!advance(scan,
		     first + (more ? load_le16(page->cursor.data) % LEAVES_PER_PARTITION : LEAVES_PER_PARTITION)))
		return;
	buf_clear(&scan->cursor);
	buf_append_slice(&scan->cursor, page->cursor);
	resp_task_again(task);
}

static void reply_page(struct buf *out, const struct scan *scan)
{
	char cursor[16];
	snprintf(cursor, sizeof cursor, "%u", scan->position);
	resp_reply_array(out, 2);
	resp_reply_text(out, cursor);
	resp_reply_array(out, scan->found);
	buf_append_slice(out, buf_slice(&scan->keys));
}

static void finish_scan(struct resp_call *call) { reply_page(resp_out(call), call->work); }

/** Any unsigned 64-bit number is a cursor, as in Redis. */
static bool parse_cursor(struct slice text, uint64_t *ret)
{
	*ret = 0;
	for (size_t i = 0; i < text.size; i++) {
		uint64_t digit = (uint64_t)text.data[i] - '0';
		if (digit > 9 || __builtin_mul_overflow(*ret, 10, ret) || __builtin_add_overflow(*ret, digit, ret))
			return false;
	}
	return true;
}

static bool parse_options(struct resp_call *call, struct scan *scan)
{
	for (uint32_t i = 2; i < call->argc && !call->failed; i += 2) {
		struct slice name = i + 1 < call->argc ? call->argv[i] : slice_of(NULL, 0);
		int64_t count;
		if (resp_is(name, "match"))
			scan->pattern = call->argv[i + 1];
		else if (resp_is(name, "type"))
			scan->no_type_matches = !resp_is(call->argv[i + 1], "string");
		else if (resp_is(name, "count") && resp_call_integer(call, i + 1, &count) && count > 0)
			scan->wanted = (uint64_t)count;
		else
			resp_call_fail(call, RESP_SYNTAX_ERROR);
	}
	return !call->failed && resp_command_check_pattern(call, scan->pattern);
}

void cmd_scan(struct resp_call *call)
{
	static const struct resp_plan plan = {
		.prepare = prepare_page, .answered = take_page, .finish = finish_scan, .release = release_scan};
	struct scan scan = {.pattern = slice_str("*"), .wanted = 10, .until_us = clock_mono_us() + RESP_SCAN_US};
	uint64_t cursor;
	if (!parse_cursor(call->argv[1], &cursor)) {
		resp_call_fail(call, "ERR invalid cursor");
		return;
	}
	if (!parse_options(call, &scan) || !resp_command_partitions(call, &scan.partitions))
		return;
	if (cursor >= (uint64_t)scan.partitions * LEAVES_PER_PARTITION) {
		reply_page(resp_out(call), &scan);
		return;
	}
	seek(&scan, (uint32_t)cursor);
	call->work = memcpy(xmalloc(sizeof scan), &scan, sizeof scan);
	call->plan = &plan;
	call->opcode = OP_SCAN;
	resp_task_start(call, &call->tasks[0]);
}
