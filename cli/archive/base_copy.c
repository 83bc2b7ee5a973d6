/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/archive/base_copy.h"

#include "cli/archive/segment.h"

static bool goes_on(const struct base_copy *b) { return !b->cancelled && !term_is_over(b->term); }

static bool store_segment(struct base_copy *b, struct buf *segment, uint64_t rows, struct chain *chain)
{
	struct object_ref ref;
	if (!term_store(b->term, buf_slice(segment), &ref))
		return false;
	ref.rows = rows;
	b->rows += rows;
	b->bytes += segment->size;
	buf_clear(segment);
	return term_link(b->term, chain, &ref);
}

/** True if all rows are stored. */
static bool copy_rows(struct base_copy *b, struct kv_base *base, struct chain *chain)
{
	CLEANUP(buf_release) struct buf segment = BUF_INIT;
	uint64_t rows = 0;
	for (unsigned failures = 0; goes_on(b);) {
		const struct kv_change *change;
		struct kv_error err;
		enum kv_status status = kv_base_next(base, &change, &err);
		if (status == KV_NOT_FOUND)
			return rows == 0 || store_segment(b, &segment, rows, chain);
		failures = status == KV_OK ? 0 : failures + 1;
		if (failures > 0 && !term_retry_request(b->term, failures, "read the base", &err))
			return false;
		if (failures > 0 || (change->kind != KV_CHANGE_PUT && change->kind != KV_CHANGE_DELETE))
			continue;
		segment_append_change(&segment, change);
		rows++;
		if (segment.size >= ARCHIVE_SEGMENT_SIZE) {
			if (!store_segment(b, &segment, rows, chain))
				return false;
			rows = 0;
		}
	}
	return false;
}

static void *copy(void *arg)
{
	struct base_copy *b = arg;
	struct kv_base *base = NULL;
	struct kv_error err;
	struct chain chain = {0};
	for (unsigned failures = 1; kv_base_open(b->term->ctl->client, &base, &err) != KV_OK; failures++) {
		if (b->cancelled || !term_retry_request(b->term, failures, "read the base", &err))
			return NULL;
	}
	if (copy_rows(b, base, &chain) && term_store_list(b->term, &chain)) {
		b->list = chain.earlier;
		b->finished = b->serial;
	}
	kv_base_close(base);
	return NULL;
}

void base_copy_start(struct base_copy *b, struct term *t, uint64_t serial)
{
	KV_ASSERT(b->serial == 0 && serial != 0);
	b->term = t;
	b->serial = serial;
	b->rows = b->bytes = 0;
	b->cancelled = false;
	int failure = pthread_create(&b->thread, NULL, copy, b);
	KV_ASSERT(failure == 0);
}

void base_copy_stop(struct base_copy *b)
{
	if (b->serial == 0)
		return;
	b->cancelled = true;
	pthread_join(b->thread, NULL);
	b->finished = 0;
	b->serial = 0;
}
