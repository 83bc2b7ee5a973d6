/* SPDX-License-Identifier: Apache-2.0 */
/*
 * SCAN. A node stores keys in the order of (partition, leaf), which depends on the keys' hashes alone. The cursor is
 * the number of the next leaf in that order, so it needs no state, and any node can continue from it. A reply always
 * ends at the end of a leaf: a key that exists throughout an iteration is returned exactly once.
 *
 * A pattern with a literal prefix reads the key index instead, and its cursor stands for a key (resp_cursors.h). If the
 * node does not know the cursor, or has no index, the iteration starts again in storage order. It then repeats keys,
 * which Redis allows, but it misses none, and it ends even if every call goes to another node.
 *
 * An iteration in storage order visits every partition, however few keys there are. So any first call asks the index, whose page
 * is the reply if it has the whole database.
 */
#include "base/bytes.h"
#include "base/clock.h"
#include "base/hash.h"
#include "proto/scan_position.h"
#include "replication/core/page.h"
#include "server/redis/commands/resp_commands.h"
#include "server/redis/session/resp_query.h"

#define RESP_SCAN_US       (100 * USEC_PER_MSEC) /* SCAN returns what it has found by then */
#define RESP_SCAN_ROWS_MIN 128u                  /* rows that SCAN reads at a time */

struct scan {
	struct slice pattern;
	struct slice type; /* the name that TYPE gave; no data: any */
	uint32_t partitions;
	uint64_t wanted, examined; /* keys, whether they match or not */
	usec_t until_us;
	uint32_t position; /* the leaf being read, counted across partitions */
	struct scan_pager pager;
	uint64_t given; /* the client's cursor */
	uint32_t found;
	struct buf keys;
};

static void release_scan(void *work)
{
	struct scan *scan = work;
	buf_release(&scan->pager.cursor);
	buf_release(&scan->keys);
	free(scan);
}

/** Makes the next page start with the leaf at POSITION. */
static void seek(struct scan *scan, uint32_t position)
{
	scan->position = position;
	scan->pager.partition = position / LEAVES_PER_PARTITION;
	if (position % LEAVES_PER_PARTITION > 0)
		scan_position_append_leaf(&scan->pager.cursor, position % LEAVES_PER_PARTITION);
}

static void prepare_page(struct resp_call *call, struct scan_pager *pager, struct msg *m)
{
	const struct scan *scan = call->work;
	uint64_t limit = scan->pager.indexed ? scan->wanted - scan->examined
					     : MAX(scan->wanted, (uint64_t)RESP_SCAN_ROWS_MIN);
	m->request.prefix = resp_glob_prefix(scan->pattern);
	m->request.limit = (uint32_t)MIN(limit, (uint64_t)SCAN_ITEMS_MAX);
	m->request.range.keys_only = true;
	scan_pager_fill(&scan->pager, call->session->shard->index % scan->partitions, m);
}

/** True if the reply may take more keys. */
static bool has_room(const struct scan *scan)
{
	return scan->examined < scan->wanted && scan->keys.size < RESP_LIST_SIZE_MAX / 2 &&
	       clock_mono_us() < scan->until_us;
}

static void examine(struct scan *scan, const struct resp_glob *glob, const struct scan_item *item)
{
	scan->examined++;
	if ((!scan->type.data || resp_is(scan->type, value_type_name(item->type))) &&
	    resp_glob_match(glob, item->key)) {
		resp_reply_bulk(&scan->keys, item->key);
		scan->found++;
	}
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
	return !crossed || has_room(scan);
}

static void take_page(struct resp_call *call, struct scan_pager *pager, const struct msg_result *page)
{
	struct scan *scan = call->work;
	uint32_t first = scan->position - scan->position % LEAVES_PER_PARTITION;
	for (uint32_t i = 0; i < page->item_count; i++) {
		struct slice key = page->items[i].key;
		if (!advance(scan, first + hash_leaf(key_hash(key), scan->partitions)))
			return;
		examine(scan, call->glob, &page->items[i]);
	}
	if (scan->keys.size > RESP_LIST_SIZE_MAX) {
		resp_call_fail(call,
			       RESP_TOO_LARGE " the keys of one hash tag exceed %u MiB; use MATCH, or kvctl scan",
			       RESP_LIST_SIZE_MAX >> 20);
		return;
	}
	bool more = page->cursor.size > PAGE_CURSOR_HEADER_SIZE;
	if (!advance(scan,
		     first + (more ? load_le16(page->cursor.data) % LEAVES_PER_PARTITION : LEAVES_PER_PARTITION)))
		return;
	scan_pager_advance(&scan->pager, page->cursor, scan->partitions);
	resp_query_start(call, OP_SCAN, &scan->pager);
}

static void reply_page(struct buf *out, const struct scan *scan, uint64_t next)
{
	char cursor[sizeof "18446744073709551615"];
	snprintf(cursor, sizeof cursor, "%llu", (unsigned long long)next);
	resp_reply_array(out, 2);
	resp_reply_text(out, cursor);
	resp_reply_array(out, scan->found);
	buf_append_slice(out, buf_slice(&scan->keys));
}

static void finish_scan(struct resp_call *call)
{
	const struct scan *scan = call->work;
	reply_page(resp_out(call), scan, scan->position);
}

static const struct resp_plan storage_plan = {
	.prepare = prepare_page, .answered = take_page, .finish = finish_scan, .release = release_scan};

/* ---- With the index ---- */

static struct resp_cursors *cursors_of(const struct resp_call *call)
{
	return call->session->shard->server->resp->cursors;
}

static uint64_t scope_of(const struct resp_call *call, const struct scan *scan)
{
	return hash64(resp_glob_prefix(scan->pattern)) ^ hash_u64(call->bucket);
}

static void leave_index(struct resp_call *call);

static void take_range(struct resp_call *call, struct scan_pager *pager, const struct msg_result *page)
{
	struct scan *scan = call->work;
	if (page->cursor.size > 0 && resp_glob_prefix(scan->pattern).size == 0) {
		scan->pager.indexed = false;
		leave_index(call);
		return;
	}
	for (uint32_t i = 0; i < page->item_count; i++)
		examine(scan, call->glob, &page->items[i]);
	if (scan_pager_advance(&scan->pager, page->cursor, scan->partitions) && has_room(scan))
		resp_query_start(call, OP_SCAN, &scan->pager);
}

static void leave_index(struct resp_call *call)
{
	struct scan *scan = call->work;
	scan->examined = scan->found = 0;
	buf_clear(&scan->keys);
	call->plan = &storage_plan;
	resp_query_start(call, OP_SCAN, &scan->pager);
}

static void finish_range(struct resp_call *call)
{
	const struct scan *scan = call->work;
	uint64_t next = 0;
	if (scan->pager.cursor.size > 0)
		next = resp_cursors_save(cursors_of(call), scan->given, scope_of(call, scan),
					 buf_slice(&scan->pager.cursor));
	reply_page(resp_out(call), scan, next);
}

static const struct resp_plan index_plan = {.prepare = prepare_page,
					    .answered = take_range,
					    .no_index = leave_index,
					    .finish = finish_range,
					    .release = release_scan};

/** True if the scan begins or continues in the index. Sets its position there. */
static bool seek_index(const struct resp_call *call, struct scan *scan)
{
	return scan->given == 0 ||
	       resp_cursors_find(cursors_of(call), scan->given, scope_of(call, scan), &scan->pager.cursor);
}

/* ---- The command ---- */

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
			scan->type = call->argv[i + 1];
		else if (resp_is(name, "count") && resp_call_integer(call, i + 1, &count) && count > 0)
			scan->wanted = (uint64_t)count;
		else
			resp_call_fail(call, RESP_SYNTAX_ERROR);
	}
	return !call->failed && resp_command_take_pattern(call, scan->pattern);
}

void cmd_scan(struct resp_call *call)
{
	struct scan scan = {.pattern = slice_str("*"), .wanted = 10, .until_us = clock_mono_us() + RESP_SCAN_US};
	if (!parse_cursor(call->argv[1], &scan.given)) {
		resp_call_fail(call, "ERR invalid cursor");
		return;
	}
	if (!parse_options(call, &scan) || !resp_command_partitions(call, &scan.partitions))
		return;
	uint64_t position = resp_cursor_is_saved(scan.given) ? 0 : scan.given;
	if (position >= (uint64_t)scan.partitions * LEAVES_PER_PARTITION) {
		reply_page(resp_out(call), &scan, 0);
		return;
	}
	scan.pager.indexed = seek_index(call, &scan);
	if (!scan.pager.indexed)
		seek(&scan, (uint32_t)position);
	struct scan *kept = memcpy(xmalloc(sizeof scan), &scan, sizeof scan);
	call->work = kept;
	call->plan = kept->pager.indexed ? &index_plan : &storage_plan;
	resp_query_start(call, OP_SCAN, &kept->pager);
}
