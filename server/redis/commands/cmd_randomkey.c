/* SPDX-License-Identifier: Apache-2.0 */
/*
 * RANDOMKEY. One page of the key index holds all keys of a small database, and the reply is one of them. In a larger one, or without
 * the index, it is one of the keys that follow a random place in storage order (cmd_scan.c). Any key can be the reply, but not all are
 * equally likely.
 */
#include "proto/scan_position.h"
#include "server/redis/commands/resp_commands.h"
#include "server/redis/session/resp_query.h"

#define RESP_RANDOM_LISTED     128u /* keys that it reads from the index */
#define RESP_RANDOM_SAMPLED    8u   /* and from a partition */
#define RESP_RANDOM_PARTITIONS 16u  /* empty ones, after which a key from the index will do */

struct draw {
	struct scan_pager pager;
	uint32_t partitions;
	uint32_t left;  /* partitions that it may still read */
	struct buf key; /* the reply so far; empty: none */
};

static void release(void *work)
{
	struct draw *d = work;
	buf_release(&d->pager.cursor);
	buf_release(&d->key);
	free(d);
}

static uint32_t draw_below(const struct resp_call *call, uint32_t bound)
{
	return (uint32_t)rng_below(&call->session->shared->engine.rng, bound);
}

static void prepare(struct resp_call *call, struct scan_pager *pager, struct msg *m)
{
	const struct draw *d = call->work;
	m->request.limit = pager->indexed ? RESP_RANDOM_LISTED : RESP_RANDOM_SAMPLED;
	m->request.range.keys_only = true;
	scan_pager_fill(pager, call->session->shard->index % d->partitions, m);
}

/** Without a key so far it may go all the way round, and so read the start of its first partition last. */
static void begin_in_storage(struct resp_call *call)
{
	struct draw *d = call->work;
	uint32_t leaf = draw_below(call, LEAVES_PER_PARTITION);
	scan_pager_seek(&d->pager, /* indexed= */ false, draw_below(call, d->partitions), slice_of(NULL, 0));
	if (leaf > 0)
		scan_position_append_leaf(&d->pager.cursor, leaf);
	d->left = d->key.size > 0 ? RESP_RANDOM_PARTITIONS : d->partitions + 1;
	resp_query_start(call, OP_SCAN, &d->pager);
}

static void take_page(struct resp_call *call, struct scan_pager *pager, const struct msg_result *page)
{
	struct draw *d = call->work;
	bool has_more = page->cursor.size > 0;
	if (page->item_count > 0) {
		buf_clear(&d->key);
		buf_append_slice(&d->key, page->items[draw_below(call, page->item_count)].key);
	}

	if (pager->indexed) {
		if (has_more)
			begin_in_storage(call);
		return;
	}
	if (page->item_count > 0 || (!has_more && --d->left == 0))
		return;
	if (!scan_pager_advance(pager, page->cursor, d->partitions))
		pager->partition = 0;
	resp_query_start(call, OP_SCAN, pager);
}

static void finish(struct resp_call *call)
{
	const struct draw *d = call->work;
	if (d->key.size > 0)
		resp_reply_bulk(resp_out(call), buf_slice(&d->key));
	else
		resp_reply_null(resp_out(call), call->session->resp3);
}

void cmd_randomkey(struct resp_call *call)
{
	static const struct resp_plan plan = {.prepare = prepare,
					      .answered = take_page,
					      .no_index = begin_in_storage,
					      .finish = finish,
					      .release = release};
	uint32_t partitions;
	if (!resp_command_partitions(call, &partitions))
		return;

	struct draw *d = call->work = xmalloc(sizeof *d);
	*d = (struct draw){.pager.indexed = true, .partitions = partitions};
	call->plan = &plan;
	resp_query_start(call, OP_SCAN, &d->pager);
}
