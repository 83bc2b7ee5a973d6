/* SPDX-License-Identifier: Apache-2.0 */
/* CLIENT_LIST, CLIENT_KILL and NODE_REPORT. */
#include "proto/codec_internal.h"
#include "proto/msg_rules.h"

#define QUERY_FIELDS(F)                                                                                            \
	CODEC_COMMON(F)                                                                                            \
	F(U64, 4, q->id)                                                                                           \
	F(BYTES, 5, q->address)                                                                                    \
	F(BYTES, 6, q->name)                                                                                       \
	F(BYTES, 7, q->user)                                                                                       \
	F(U64, 8, q->cursor)

enum kv_status codec_write_client_query(struct codec_out *out, const struct msg *m)
{
	const struct msg_client_query *q = &m->client_query;
	uint8_t *w = codec_open(out, 0 QUERY_FIELDS(WIRE_SIZE), 0);
	QUERY_FIELDS(WIRE_PUT)
	return codec_close(out, w, slice_of(NULL, 0));
}

enum kv_status codec_read_client_query(struct codec_in *codec, struct slice meta)
{
	struct msg *m = codec->msg;
	struct msg_client_query *q = &m->client_query;
	struct wire whole = wire_of(meta, codec->arena), *in = &whole;
	if (codec->value.size > 0)
		return KV_INVALID;
	WIRE_READ(QUERY_FIELDS)
	return codec_read_status(in);
}

enum kv_status body_check_client_query(const struct msg *m)
{
	const struct msg_client_query *q = &m->client_query;
	CHECK(at_most(MAX(q->address.size, q->user.size), CLIENT_TEXT_SIZE_MAX));
	return at_most(q->name.size, CLIENT_NAME_SIZE_MAX);
}

/* ---- Rows ---- */

#define ROW_FIELDS(F)                                                                                              \
	F(U64, 1, row->id)                                                                                         \
	F(BOOL, 2, row->redis)                                                                                     \
	F(BYTES, 3, row->address)                                                                                  \
	F(BYTES, 4, row->name)                                                                                     \
	F(BYTES, 5, row->user)                                                                                     \
	F(BYTES, 6, row->command)                                                                                  \
	F(U64, 7, row->age_ms)                                                                                     \
	F(U64, 8, row->idle_ms)                                                                                    \
	F(U64, 9, row->requests)                                                                                   \
	F(U64, 10, row->rate)

_Static_assert((11 * WIRE_FIELD_MAX + 3 * CLIENT_TEXT_SIZE_MAX + CLIENT_NAME_SIZE_MAX) * CLIENT_ROWS_MAX +
			       META_SIZE_MAX <=
		       META_SIZE_ADMIN_MAX,
	       "a page fits into a frame");

static uint8_t *put_rows(uint8_t *w, uint32_t number, const struct client_rows *rows)
{
	for (uint32_t i = 0; i < rows->count; i++) {
		const struct client_row *row = &rows->items[i];
		uint8_t *fields = w = wire_begin(w, number);
		ROW_FIELDS(WIRE_PUT)
		w = wire_end(fields, w);
	}
	return w;
}

static size_t rows_size_max(const struct client_rows *rows)
{
	size_t size = 0;
	for (uint32_t i = 0; i < rows->count; i++) {
		const struct client_row *row = &rows->items[i];
		size += WIRE_FIELD_MAX + 0 ROW_FIELDS(WIRE_SIZE);
	}
	return size;
}

/** The first row allocates the array. */
static void get_row(struct wire *outer, uint32_t repeated, struct client_rows *rows)
{
	if (rows->count == 0) {
		size_t count = wire_count(outer, repeated);
		rows->items = count <= CLIENT_ROWS_MAX ? CODEC_NEW(outer->arena, struct client_row, count) : NULL;
		outer->exhausted |= !rows->items;
	}
	if (outer->exhausted)
		return;
	KV_ASSERT(rows->items && rows->count < CLIENT_ROWS_MAX);
	struct client_row *row = (struct client_row *)(uintptr_t)&rows->items[rows->count++];
	struct wire inner = wire_enter(outer), *in = &inner;
	*row = (struct client_row){0};
	WIRE_READ(ROW_FIELDS)
	wire_leave(outer, in);
}

static enum kv_status check_rows(const struct client_rows *rows, uint32_t count_max)
{
	CHECK(at_most(rows->count, count_max));
	for (uint32_t i = 0; i < rows->count; i++) {
		const struct client_row *row = &rows->items[i];
		CHECK(at_most(MAX(row->address.size, row->user.size), CLIENT_TEXT_SIZE_MAX));
		CHECK(at_most(row->command.size, CLIENT_TEXT_SIZE_MAX));
		CHECK(at_most(row->name.size, CLIENT_NAME_SIZE_MAX));
	}
	return KV_OK;
}

#define WIRE_PUT_ROWS(number, field) put_rows(w, number, &(field))
#define WIRE_GET_ROWS(number, field)                                                                               \
	case WIRE_TAG(number, WIRE_BYTES):                                                                         \
		get_row(in, tag, &(field));                                                                        \
		break;
#define WIRE_SIZE_ROWS(field) rows_size_max(&(field))
#define WIRE_BITS_ROWS        1

/* ---- Replies ---- */

#define CLIENTS_FIELDS(F)                                                                                          \
	CODEC_COMMON(F)                                                                                            \
	F(U32, 4, c->status)                                                                                       \
	F(BYTES, 5, c->message)                                                                                    \
	F(ROWS, 6, c->rows)                                                                                        \
	F(U64, 7, c->cursor)                                                                                       \
	F(U64, 8, c->killed)

enum kv_status codec_write_clients(struct codec_out *out, const struct msg *m)
{
	const struct msg_clients *c = &m->clients;
	uint8_t *w = codec_open(out, 0 CLIENTS_FIELDS(WIRE_SIZE), 0);
	CLIENTS_FIELDS(WIRE_PUT)
	return codec_close(out, w, slice_of(NULL, 0));
}

enum kv_status codec_read_clients(struct codec_in *codec, struct slice meta)
{
	struct msg *m = codec->msg;
	struct msg_clients *c = &m->clients;
	struct wire whole = wire_of(meta, codec->arena), *in = &whole;
	if (codec->value.size > 0)
		return KV_INVALID;
	WIRE_READ(CLIENTS_FIELDS)
	return codec_read_status(in);
}

enum kv_status body_check_clients(const struct msg *m)
{
	CHECK(at_most(m->clients.message.size, MESSAGE_SIZE_MAX));
	return check_rows(&m->clients.rows, CLIENT_ROWS_MAX);
}

#define REPORT_FIELDS(F)                                                                                           \
	CODEC_COMMON(F)                                                                                            \
	F(BYTES, 4, r->version)                                                                                    \
	F(U64, 5, r->cpu_milli)                                                                                    \
	F(U64, 6, r->memory_bytes)                                                                                 \
	F(U64, 7, r->connections)                                                                                  \
	F(U64, 8, r->connections_max)                                                                              \
	F(U64, 9, r->rate)                                                                                         \
	F(BOOL, 10, r->counted)                                                                                    \
	F(U64, 11, r->keys)                                                                                        \
	F(U64, 12, r->data_bytes)                                                                                  \
	F(ROWS, 13, r->busiest)

enum kv_status codec_write_node_report(struct codec_out *out, const struct msg *m)
{
	const struct msg_node_report *r = &m->node_report;
	uint8_t *w = codec_open(out, 0 REPORT_FIELDS(WIRE_SIZE), 0);
	REPORT_FIELDS(WIRE_PUT)
	return codec_close(out, w, slice_of(NULL, 0));
}

enum kv_status codec_read_node_report(struct codec_in *codec, struct slice meta)
{
	struct msg *m = codec->msg;
	struct msg_node_report *r = &m->node_report;
	struct wire whole = wire_of(meta, codec->arena), *in = &whole;
	if (codec->value.size > 0)
		return KV_INVALID;
	WIRE_READ(REPORT_FIELDS)
	return codec_read_status(in);
}

enum kv_status body_check_node_report(const struct msg *m)
{
	CHECK(at_most(m->node_report.version.size, NAME_SIZE_MAX));
	return check_rows(&m->node_report.busiest, CLIENTS_BUSIEST);
}
