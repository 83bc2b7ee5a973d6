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

/** CHAIN has all rows up to POSITION. */
static void note_progress(struct base_copy *b, const struct chain *chain, struct kv_slice position)
{
	KV_ASSERT(position.size <= sizeof b->progress.position);
	if (position.size == 0)
		return;
	pthread_mutex_lock(&b->lock);
	b->progress = (struct base_progress){
		.chain = *chain, .rows = b->rows, .bytes = b->bytes, .position_size = position.size};
	memcpy(b->progress.position, position.data, position.size);
	pthread_mutex_unlock(&b->lock);
	b->has_progress = true;
}

bool base_copy_draft(struct base_copy *b, struct archive_draft *draft)
{
	if (!b->has_progress)
		return false;
	pthread_mutex_lock(&b->lock);
	struct base_progress p = b->progress;
	pthread_mutex_unlock(&b->lock);
	if (p.chain.count > 0 && !term_store_list(b->term, &p.chain))
		return false;
	draft->state.generation.base = p.chain.earlier;
	draft->state.generation.base_bytes = p.bytes;
	draft->rows = p.rows;
	draft->position_size = p.position_size;
	memcpy(draft->position, p.position, p.position_size);
	return true;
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
			note_progress(b, chain, kv_base_tell(base));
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
	if (b->has_progress)
		chain = b->progress.chain;
	if (b->has_progress &&
	    kv_base_seek(base, kv_slice_of(b->progress.position, b->progress.position_size), &err) != KV_OK)
		term_end(b->term, &(struct error){.status = KV_CORRUPT,
						  .message = "the archive's object " MANIFEST_DRAFT
							     " is damaged; remove it, and start again"});
	if (copy_rows(b, base, &chain) && term_store_list(b->term, &chain)) {
		b->list = chain.earlier;
		b->finished = b->serial;
	}
	kv_base_close(base);
	return NULL;
}

void base_copy_start(struct base_copy *b, struct term *t, uint64_t serial, const struct archive_draft *from)
{
	KV_ASSERT(b->serial == 0 && serial != 0);
	b->term = t;
	b->serial = serial;
	b->rows = b->bytes = 0;
	b->cancelled = false;
	pthread_mutex_init(&b->lock, NULL);
	if (from) {
		b->rows = from->rows;
		b->bytes = from->state.generation.base_bytes;
		note_progress(b, &(struct chain){.earlier = from->state.generation.base},
			      kv_slice_of(from->position, from->position_size));
	}
	int failure = pthread_create(&b->thread, NULL, copy, b);
	KV_ASSERT(failure == 0);
}

void base_copy_stop(struct base_copy *b)
{
	if (b->serial == 0)
		return;
	b->cancelled = true;
	pthread_join(b->thread, NULL);
	pthread_mutex_destroy(&b->lock);
	b->has_progress = false;
	b->finished = 0;
	b->serial = 0;
}
