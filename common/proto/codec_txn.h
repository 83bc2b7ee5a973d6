/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The steps of a transaction and their results, as the field kinds STEPS and STEP_RESULTS of proto/wire.h. The meta
 * part has the size of each value, and the value section has their bytes in order. Only proto/codec*.c include this.
 */
#ifndef KV_PROTO_CODEC_TXN_H
#define KV_PROTO_CODEC_TXN_H

#include "proto/codec_internal.h"

uint8_t *codec_txn_put_steps(uint8_t *w, uint32_t number, const struct msg_txn *txn);
size_t codec_txn_steps_size_max(const struct msg_txn *txn);
void codec_txn_get_step(struct wire *outer, uint32_t repeated, struct msg_txn *txn);

uint8_t *codec_txn_put_results(uint8_t *w, uint32_t number, const struct msg_txn_result *txn);
size_t codec_txn_results_size_max(const struct msg_txn_result *txn);
void codec_txn_get_result(struct wire *outer, uint32_t repeated, struct msg_txn_result *txn);

/** Point the values, whose sizes were read, into SECTION. KV_INVALID unless they fill it exactly. */
enum kv_status codec_txn_cut_steps(struct slice section, const struct msg_txn *txn);
enum kv_status codec_txn_cut_results(struct slice section, const struct msg_txn_result *txn);

static inline enum kv_status codec_txn_close_steps(struct codec_out *out, const uint8_t *end,
						   const struct msg_txn *txn)
{
	return codec_close_parts(out, end, &txn->steps->value, sizeof *txn->steps, txn->count);
}

static inline enum kv_status codec_txn_close_results(struct codec_out *out, const uint8_t *end,
						     const struct msg_txn_result *txn)
{
	return codec_close_parts(out, end, &txn->results->value, sizeof *txn->results, txn->count);
}

#define WIRE_PUT_STEPS(number, field) (field).count ? codec_txn_put_steps(w, number, &(field)) : w
#define WIRE_GET_STEPS(number, field)                                                                              \
	case WIRE_TAG(number, WIRE_BYTES):                                                                         \
		codec_txn_get_step(in, tag, &(field));                                                             \
		break;
#define WIRE_SIZE_STEPS(field) ((field).count ? codec_txn_steps_size_max(&(field)) : 0)
#define WIRE_BITS_STEPS        1

#define WIRE_PUT_STEP_RESULTS(number, field) (field).count ? codec_txn_put_results(w, number, &(field)) : w
#define WIRE_GET_STEP_RESULTS(number, field)                                                                       \
	case WIRE_TAG(number, WIRE_BYTES):                                                                         \
		codec_txn_get_result(in, tag, &(field));                                                           \
		break;
#define WIRE_SIZE_STEP_RESULTS(field) ((field).count ? codec_txn_results_size_max(&(field)) : 0)
#define WIRE_BITS_STEP_RESULTS        1

#endif
