/* SPDX-License-Identifier: Apache-2.0 */
/**
 * What unfold.h computes: the client's result, from the request, the core's result and the pages. It sends nothing.
 */
#ifndef KV_SERVER_SHARD_UNFOLD_WORK_H
#define KV_SERVER_SHARD_UNFOLD_WORK_H

#include "collection/command.h"
#include "proto/msg.h"
#include "replication/model/page_set.h"

enum unfold_status {
	UNFOLD_DONE,
	UNFOLD_PAUSED,
	UNFOLD_MISSING, /* load what the set has missed, and rewind it */
	UNFOLD_AGAIN,   /* the request was changed: ask the core again */
};

/** Where a value lies in the result. */
struct unfold_value {
	uint32_t bucket;
	struct slice key;
	struct slice *bytes;
	uint64_t *hash; /* NULL: it has none */
};

struct unfold_work {
	/* The caller sets these and zeroes the rest. Both messages may be changed, with their arrays. */
	struct msg *request;
	struct msg_result *result; /* in the end it points into the work */
	struct page_set *pages;
	uint64_t now_ms;
	uint32_t size_max;
	const struct buf *lost; /* the IDs of trees that lack a page, as u64: a listing omits their values */
	bool gathers;           /* pin all pages before the work begins, so that no flush can spoil it */

	bool begun;
	uint32_t count, next;
	struct unfold_value *values;
	struct coll_key *keys; /* one for each value */
	struct slice *argv;
	struct coll_call call;
	struct buf out;
	size_t size; /* of the values before `next` */
};

/** The operand of the command that M reads with; empty if there is none. */
static inline struct slice unfold_operand(const struct msg *m)
{
	const struct msg_request *r = &m->request;
	if (m->opcode == OP_TXN && txn_is_command(&r->txn))
		return r->txn.steps[0].value;
	return m->opcode == OP_GET && r->large != LARGE_PAGES ? r->value : slice_of(NULL, 0);
}

/** Call it until it is done. An error replaces the result. */
MUST_USE enum unfold_status unfold_work_run(struct unfold_work *w);

/** The index of the value whose root has TREE, which the last run has asked a page of. */
uint32_t unfold_work_owner(const struct unfold_work *w, uint64_t tree);

/** About how many bytes it holds, with its pages. */
size_t unfold_work_memory(const struct unfold_work *w);

/** Leaves a zeroed struct. */
void unfold_work_release(struct unfold_work *w);

#endif
