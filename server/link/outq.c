/* SPDX-License-Identifier: Apache-2.0 */
#include "server/link/outq.h"

#include "base/blob.h"
#include "proto/codec.h"

enum {
	CHUNK_SIZE = 16 << 10,   /* a chunk with fewer bytes takes another message */
	CHUNK_SIZE_FIRST = 1024, /* most answers fit without its growing */
	CHUNK_SIZE_BETWEEN = 64, /* after shared bytes, there often follows only the head of the next ones */
	HELD_SIZE_MIN = 8192,    /* a smaller value is copied: a part of its own costs more */
	PARTS_MAX = 64,
};

struct outq_chunk {
	struct outq_chunk *next;
	struct slice held;        /* what is to be sent lies there, or, if it is empty, in BYTES */
	struct blob *value;       /* that holds it, */
	struct outq_share *share; /* or this */
	struct buf bytes;
};

_Static_assert(2 * sizeof(struct outq_chunk) + CHUNK_SIZE_BETWEEN <= OUTQ_SHARE_COST, "what shared bytes take");

static struct slice chunk_slice(const struct outq_chunk *chunk)
{
	return chunk->held.size > 0 ? chunk->held : buf_slice(&chunk->bytes);
}

void outq_share_unref(struct outq_share *share)
{
	if (atomic_fetch_sub(&share->refs, 1) == 1)
		share->free(share);
}

static void chunk_free(struct outq_chunk *chunk)
{
	if (chunk->share)
		outq_share_unref(chunk->share);
	blob_unref(chunk->value);
	buf_release(&chunk->bytes);
	free(chunk);
}

static struct outq_chunk *add_chunk(struct outq *q)
{
	struct outq_chunk *chunk = xcalloc(1, sizeof *chunk);
	if (q->last)
		q->last->next = chunk;
	else
		q->first = chunk;
	q->last = chunk;
	return chunk;
}

void outq_release(struct outq *q)
{
	if (!q)
		return;
	while (q->first) {
		struct outq_chunk *next = q->first->next;
		chunk_free(q->first);
		q->first = next;
	}
	*q = (struct outq){0};
}

struct buf *outq_open(struct outq *q)
{
	if (q->last && q->last->share)
		buf_reserve(&add_chunk(q)->bytes, CHUNK_SIZE_BETWEEN);
	else if (!q->last || q->last->held.size > 0 || q->last->bytes.size >= CHUNK_SIZE)
		buf_reserve(&add_chunk(q)->bytes, CHUNK_SIZE_FIRST);
	q->open_size = q->last->bytes.size;
	return &q->last->bytes;
}

size_t outq_close(struct outq *q)
{
	KV_ASSERT(q->last);
	KV_ASSERT(q->last->bytes.size >= q->open_size);
	size_t added = q->last->bytes.size - q->open_size;
	q->open_size = q->last->bytes.size;
	q->size += added;
	return added;
}

void outq_append(struct outq *q, const void *data, size_t size)
{
	buf_append(outq_open(q), data, size);
	outq_close(q);
}

void outq_append_shared(struct outq *q, struct outq_share *share, struct slice bytes)
{
	KV_ASSERT(bytes.size > OUTQ_SHARE_COST);
	atomic_fetch_add(&share->refs, 1);

	struct outq_chunk *chunk = add_chunk(q);
	chunk->share = share;
	chunk->held = bytes;
	q->size += bytes.size;
	q->shared_size += bytes.size - OUTQ_SHARE_COST;
}

enum kv_status outq_message(struct outq *q, const struct msg *m, size_t *ret_added)
{
	struct slice value;
	struct buf *out = outq_open(q);
	bool may_hold = m->value_in && m->value_in->size >= HELD_SIZE_MIN;
	enum kv_status status = may_hold ? codec_encode_head(m, out, &value) : codec_encode(m, out);
	bool holds = may_hold && status == KV_OK && value.size >= HELD_SIZE_MIN && blob_has(m->value_in, value);
	if (may_hold && status == KV_OK && !holds)
		buf_append_slice(out, value);
	*ret_added = outq_close(q);
	if (holds) {
		struct outq_chunk *chunk = add_chunk(q);
		chunk->value = blob_ref(m->value_in);
		chunk->held = value;
		q->size += value.size;
		*ret_added += value.size;
	}
	return status;
}

void outq_move(struct outq *q, struct outq *from)
{
	KV_ASSERT(from->sent == 0 && from->shared_size == 0);
	if (!from->first)
		return;
	if (q->last)
		q->last->next = from->first;
	else
		q->first = from->first;
	q->last = from->last;
	q->size += from->size;
	*from = (struct outq){0};
}

size_t outq_move_some(struct outq *q, struct outq *from, size_t size)
{
	KV_ASSERT(from->sent == 0 && from->shared_size == 0);
	struct outq part = {.first = from->first};
	/* A chunk that holds a value ends the last message of the chunk before it. */
	while (from->first && (part.size < size || from->first->value)) {
		part.last = from->first;
		part.size += chunk_slice(part.last).size;
		from->first = part.last->next;
	}
	if (!part.last)
		return 0;
	part.last->next = NULL;
	if (!from->first)
		from->last = NULL;
	size_t moved = part.size;
	from->size -= moved;
	outq_move(q, &part);
	return moved;
}

static int fill_parts(const struct outq *q, struct iovec parts[PARTS_MAX])
{
	int count = 0;
	size_t skip = q->sent;
	for (struct outq_chunk *chunk = q->first; chunk && count < PARTS_MAX; chunk = chunk->next) {
		struct slice bytes = chunk_slice(chunk);
		if (bytes.size > skip)
			parts[count++] = (struct iovec){.iov_base = (uint8_t *)bytes.data + skip,
							.iov_len = bytes.size - skip};
		skip = 0;
	}
	return count;
}

static void drop_sent(struct outq *q, size_t size)
{
	KV_ASSERT(size <= q->size);
	q->size -= size;
	q->sent += size;
	while (q->first && q->sent >= chunk_slice(q->first).size) {
		struct outq_chunk *chunk = q->first;
		q->sent -= chunk_slice(chunk).size;
		q->shared_size -= chunk->share ? chunk->held.size - OUTQ_SHARE_COST : 0;
		q->first = chunk->next;
		if (!q->first)
			q->last = NULL;
		chunk_free(chunk);
	}
	KV_ASSERT(q->first || q->sent == 0);
}

enum transport_result outq_write(struct outq *q, struct transport *t, size_t *ret_sent)
{
	*ret_sent = 0;
	while (q->size > 0) {
		struct iovec parts[PARTS_MAX];
		size_t size;
		enum transport_result result = transport_write(t, parts, fill_parts(q, parts), &size);
		if (result != TRANSPORT_OK)
			return result;
		*ret_sent += size;
		drop_sent(q, size);
	}
	return TRANSPORT_OK;
}
