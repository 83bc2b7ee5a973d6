/* SPDX-License-Identifier: Apache-2.0 */
/* Takes the rows of a row writer, and joins those that are the parts of one collection. */
#include "cli/data/row_writer_inside.h"
#include "cli/text/interrupt.h"

static void release_parts(struct joined *j)
{
	coll_builder_release(&j->builder);
	stream_check_release(&j->check);
	row_release(&j->row);
	*j = (struct joined){0};
}

/** Drops the collection whose parts were arriving. */
static void refuse_parts(struct row_writer *w, const char *why)
{
	struct joined *j = &w->joined;
	struct kv_error err = {.status = KV_INVALID};
	snprintf(err.message, sizeof err.message, "%.*s", (int)sizeof err.message - 1, why);
	if (j->ticket)
		staging_end(&j->staging);
	pthread_mutex_lock(&w->lock);
	if (!interrupt_pending())
		row_writer_note_failure(w, &(struct ticket){.key = j->row.key, .line = j->line}, &err);
	if (j->ticket)
		row_ticket_give_back(w, j->ticket);
	pthread_mutex_unlock(&w->lock);
	release_parts(j);
}

void row_parts_abandon(struct row_writer *w)
{
	struct error why;
	if (!w->joined.row.more)
		return;
	(void)error_set(&why, KV_INVALID, "part %u of the collection is missing, so none of it was stored",
			w->joined.row.part + 1);
	refuse_parts(w, why.message);
}

/** Adds ROW, from LINE, to CHECK. False if it ends a stream whose groups do not fit together. Only a file can have been edited. */
static bool is_sound(struct stream_check *check, const struct row *row, uint64_t line, struct error *why)
{
	if (line == 0 || row->type != VALUE_STREAM || row->tombstone)
		return true;
	stream_check_add(check, buf_slice(&row->value));
	return row->more || stream_check_finish(check, why) == KV_OK;
}

static void add_part(struct row_writer *w, const struct row *row)
{
	struct joined *j = &w->joined;
	struct coll_item item;
	if (j->ticket) {
		staging_add(&j->staging, row_ticket_items_of(&row->value));
		j->size += row->value.size;
	}
	if (j->overflowed)
		return;
	for (struct coll_iter it = coll_iter_of(row->type, buf_slice(&row->value)); coll_iter_next(&it, &item);)
		coll_builder_add(&j->builder, &item);
	j->size = j->builder.items.size;
	j->overflowed = COLL_HEADER_SIZE + j->size > COLLECTION_SIZE_MAX;
	j->ticket = j->overflowed ? row_request_prepare(w, &j->row, j->line) : NULL;
	if (j->ticket && row_ticket_may_stage(j->ticket))
		row_ticket_begin_staging(&j->staging, j->ticket, buf_slice(&j->builder.items));
	else
		row_request_send(TAKE_PTR(j->ticket), &j->row); /* a dry run, or only a token */
}

static void end_parts(struct row_writer *w)
{
	struct joined *j = &w->joined;
	if (j->ticket) {
		pthread_mutex_lock(&w->lock);
		j->ticket->size += j->size;
		w->inflight_bytes += j->size;
		pthread_mutex_unlock(&w->lock);
		row_ticket_commit_staging(&j->staging, j->ticket);
	} else if (!j->overflowed) {
		if (coll_builder_finish(&j->builder, &j->row.value) < j->builder.count &&
		    j->row.type == VALUE_STREAM)
			row_writer_reject(w, j->line, 1, "not stored",
					  &(struct error){.status = KV_INVALID, .message = COLL_REPEATED_ID_TEXT});
		else
			row_request_send(row_request_prepare(w, &j->row, j->line), &j->row);
	}
	release_parts(j);
}

void row_writer_send(struct row_writer *w, const struct row *row, uint64_t line)
{
	struct joined *j = &w->joined;
	struct error why;
	KV_ASSERT(row->part == 0 || (w->mode != ROW_WRITER_MIRROR && !row->tombstone));
	if (row->part != j->row.part + 1 || row->type != j->row.type || row->bucket != j->row.bucket ||
	    !slice_equal(buf_slice(&row->key), buf_slice(&j->row.key)))
		row_parts_abandon(w);
	if (row->part == 0) {
		CLEANUP(stream_check_release) struct stream_check check = {0};
		if (is_sound(&check, row, line, &why))
			row_request_send(row_request_prepare(w, row, line), row);
		else
			row_writer_reject(w, line, 1, "not stored", &why);
		return;
	}
	if (row->part == 1) {
		*j = (struct joined){.row = *row, .line = line, .builder = coll_builder_of(row->type)};
		j->row.key = j->row.value = BUF_INIT;
		buf_append_slice(&j->row.key, buf_slice(&row->key));
	} else if (!j->row.more) {
		row_writer_reject(w, line, 1, "not stored",
				  &(struct error){.status = KV_INVALID,
						  .message = "an earlier part of this collection is missing"});
		return;
	}
	j->row.part = row->part;
	if (!is_sound(&j->check, row, line, &why)) {
		refuse_parts(w, why.message);
		return;
	}
	add_part(w, row);
	struct coll_item item;
	for (struct coll_iter it = coll_iter_of(row->type, buf_slice(&row->value)); coll_iter_next(&it, &item);)
		j->items++;
	if (!row->more)
		end_parts(w);
}
