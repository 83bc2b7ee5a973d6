/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/codec_txn.h"

#define WIRE_PUT_PART(number, field) wire_put_number(w, number, (uint32_t)(field).size)
#define WIRE_GET_PART(number, field) WIRE_GET_U32(number, (field).size)
#define WIRE_SIZE_PART(field)        WIRE_FIELD_MAX
#define WIRE_BITS_PART               1

/** The array for the field REPEATED, whose first tag was just read. NULL at a limit. */
static void *new_array(struct wire *outer, uint32_t repeated, size_t element_size)
{
	size_t count = wire_count(outer, repeated);
	void *array = count <= TXN_STEPS_MAX ? arena_alloc(outer->arena, count * element_size) : NULL;
	outer->exhausted |= !array;
	return array;
}

/** Gives PART, whose size is set, the first bytes of REST. */
static bool cut(struct slice *rest, struct slice *part)
{
	if (part->size > rest->size)
		return false;
	if (part->size > 0) {
		part->data = rest->data;
		*rest = slice_of(rest->data + part->size, rest->size - part->size);
	}
	return true;
}

/* ---- steps ---- */

#define STEP_FIELDS(F)                                                                                             \
	F(ENUM, 1, s->kind)                                                                                        \
	F(U32, 2, s->bucket)                                                                                       \
	F(BYTES, 3, s->key)                                                                                        \
	F(PART, 4, s->value)                                                                                       \
	F(ENUM, 5, s->update.action)                                                                               \
	F(SINT64, 6, s->delta)                                                                                     \
	F(U64, 7, s->ttl_ms)                                                                                       \
	F(BOOL, 8, s->update.keep_ttl)                                                                             \
	F(BOOL, 9, s->has_expected)                                                                                \
	F(VERSION, 10, s->expected)                                                                                \
	F(BOOL, 12, s->if_present)                                                                                 \
	F(BOOL, 13, s->optional)                                                                                   \
	F(BOOL, 14, s->chained)                                                                                    \
	F(BOOL, 15, s->update.want_old)                                                                            \
	F(BOOL, 16, s->update.if_match)                                                                            \
	F(U32, 17, s->update.match_size)                                                                           \
	F(U32, 18, s->update.if_ttl)                                                                               \
	F(U64, 19, s->update.expires_ms)                                                                           \
	F(U32, 20, s->update.offset)                                                                               \
	F(U64, 21, s->fence)                                                                                       \
	F(BOOL, 22, s->still_absent)                                                                               \
	F(BOOL, 23, s->copies)                                                                                     \
	F(ENUM, 24, s->type)                                                                                       \
	F(U32, 25, s->update.manner)

uint8_t *codec_txn_put_steps(uint8_t *w, uint32_t number, const struct msg_txn *txn)
{
	for (const struct txn_step *s = txn->steps; s != txn->steps + txn->count; s++) {
		uint8_t *fields = w = wire_begin(w, number);
		STEP_FIELDS(WIRE_PUT)
		w = wire_end(fields, w);
	}
	return w;
}

size_t codec_txn_steps_size_max(const struct msg_txn *txn)
{
	size_t size = 0;
	for (const struct txn_step *s = txn->steps; s != txn->steps + txn->count; s++)
		size += WIRE_FIELD_MAX + (0 STEP_FIELDS(WIRE_SIZE));
	return size;
}

void codec_txn_get_step(struct wire *outer, uint32_t repeated, struct msg_txn *txn)
{
	if (txn->count == 0)
		txn->steps = new_array(outer, repeated, sizeof *txn->steps);
	if (!txn->steps)
		return;
	KV_ASSERT(txn->count < TXN_STEPS_MAX);
	struct txn_step *s = (struct txn_step *)(uintptr_t)&txn->steps[txn->count++];
	struct wire inner = wire_enter(outer), *in = &inner;
	*s = (struct txn_step){0};
	WIRE_READ(STEP_FIELDS)
	if (!s->has_expected)
		s->expected = (struct version){0};
	wire_leave(outer, in);
}

enum kv_status codec_txn_cut_steps(struct slice section, const struct msg_txn *txn)
{
	for (uint32_t i = 0; i < txn->count; i++) {
		if (!cut(&section, (struct slice *)(uintptr_t)&txn->steps[i].value))
			return KV_INVALID;
	}
	return section.size > 0 ? KV_INVALID : KV_OK;
}

/* ---- results ---- */

#define STEP_RESULT_FIELDS(F)                                                                                      \
	F(U32, 1, r->status)                                                                                       \
	F(U32, 2, r->refusal)                                                                                      \
	F(BOOL, 3, r->existed)                                                                                     \
	F(BOOL, 4, r->skipped)                                                                                     \
	F(VERSION, 5, r->version)                                                                                  \
	F(U64, 7, r->expires_ms)                                                                                   \
	F(PART, 8, r->value)                                                                                       \
	F(ENUM, 9, r->type)

uint8_t *codec_txn_put_results(uint8_t *w, uint32_t number, const struct msg_txn_result *txn)
{
	for (const struct step_result *r = txn->results; r != txn->results + txn->count; r++) {
		uint8_t *fields = w = wire_begin(w, number);
		STEP_RESULT_FIELDS(WIRE_PUT)
		w = wire_end(fields, w);
	}
	return w;
}

size_t codec_txn_results_size_max(const struct msg_txn_result *txn)
{
	return txn->count * (size_t)(WIRE_FIELD_MAX + (0 STEP_RESULT_FIELDS(WIRE_SIZE)));
}

void codec_txn_get_result(struct wire *outer, uint32_t repeated, struct msg_txn_result *txn)
{
	if (txn->count == 0)
		txn->results = new_array(outer, repeated, sizeof *txn->results);
	if (!txn->results)
		return;
	KV_ASSERT(txn->count < TXN_STEPS_MAX);
	struct step_result *r = (struct step_result *)(uintptr_t)&txn->results[txn->count++];
	struct wire inner = wire_enter(outer), *in = &inner;
	*r = (struct step_result){0};
	WIRE_READ(STEP_RESULT_FIELDS)
	wire_leave(outer, in);
}

enum kv_status codec_txn_cut_results(struct slice section, const struct msg_txn_result *txn)
{
	for (uint32_t i = 0; i < txn->count; i++) {
		if (!cut(&section, (struct slice *)(uintptr_t)&txn->results[i].value))
			return KV_INVALID;
	}
	return section.size > 0 ? KV_INVALID : KV_OK;
}
