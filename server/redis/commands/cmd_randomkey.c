/* SPDX-License-Identifier: Apache-2.0 */
/*
 * RANDOMKEY replies with one of the keys that follow a random place in storage order (cmd_scan.c). If a few partitions have none, the
 * database is small, and it takes one from the first page of the key index. Any key can be the reply, but not all are equally likely.
 */
#include "proto/scan_position.h"
#include "server/redis/commands/resp_commands.h"
#include "server/redis/session/resp_query.h"

#define RESP_RANDOM_SAMPLED    8u   /* keys that it reads from a partition */
#define RESP_RANDOM_LISTED     128u /* and from the index */
#define RESP_RANDOM_PARTITIONS 4u   /* that it reads before it asks the index */

struct draw {
	struct scan_pager pager;
	uint32_t partitions;
	uint32_t left; /* partitions that it may still read */
	bool lacks_index;
	struct buf key; /* the reply; empty: none */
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

static void read_partitions(struct resp_call *call, uint32_t count)
{
	struct draw *d = call->work;
	uint32_t leaf = draw_below(call, LEAVES_PER_PARTITION);
	scan_pager_seek(&d->pager, /* indexed= */ false, draw_below(call, d->partitions), slice_of(NULL, 0));
	if (leaf > 0)
		scan_position_append_leaf(&d->pager.cursor, leaf);
	d->left = count;
	resp_query_start(call, OP_SCAN, &d->pager);
}

/** It goes all the way round, and so reads the start of its first partition last. */
static void read_all_partitions(struct resp_call *call)
{
	struct draw *d = call->work;
	d->lacks_index = true;
	read_partitions(call, d->partitions + 1);
}

static void take_page(struct resp_call *call, struct scan_pager *pager, const struct msg_result *page)
{
	struct draw *d = call->work;
	if (page->item_count > 0) {
		buf_append_slice(&d->key, page->items[draw_below(call, page->item_count)].key);
		return;
	}

	/* An empty page with a cursor had only deleted keys. */
	if (page->cursor.size > 0 || (!pager->indexed && --d->left > 0)) {
		if (!scan_pager_advance(pager, page->cursor, d->partitions))
			pager->partition = 0;
	} else if (pager->indexed || d->lacks_index) {
		return;
	} else {
		scan_pager_seek(pager, /* indexed= */ true, 0, slice_of(NULL, 0));
	}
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
					      .no_index = read_all_partitions,
					      .finish = finish,
					      .release = release};
	uint32_t partitions;
	if (!resp_command_partitions(call, &partitions))
		return;

	struct draw *d = call->work = xmalloc(sizeof *d);
	*d = (struct draw){.partitions = partitions};
	call->plan = &plan;
	read_partitions(call, RESP_RANDOM_PARTITIONS);
}
