/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/txn/response.h"

#include "replication/core/actions.h"
#include "replication/model/txn_record.h"

enum { RESULT_EXISTED = 1, RESULT_SKIPPED = 2, RESULT_TYPE_SHIFT = 4 };

void response_add_result(struct buf *results, const struct step_result *result)
{
	buf_append_le16(results, (uint16_t)result->status);
	buf_append_u8(results, (uint8_t)result->refusal);
	buf_append_u8(results,
		      (uint8_t)((result->existed ? RESULT_EXISTED : 0u) | (result->skipped ? RESULT_SKIPPED : 0u) |
				result->type << RESULT_TYPE_SHIFT));
	version_append(results, result->version);
	buf_append_le64(results, result->expires_ms);
	sized_append(results, result->value);
}

static struct step_result take_result(struct reader *in)
{
	struct step_result result;
	result.status = reader_le16(in);
	result.refusal = reader_u8(in);
	uint8_t flags = reader_u8(in);
	result.existed = flags & RESULT_EXISTED;
	result.skipped = flags & RESULT_SKIPPED;
	result.type = flags >> RESULT_TYPE_SHIFT;
	result.version = version_take(in);
	result.expires_ms = reader_le64(in);
	result.value = sized_take(in);
	return result;
}

void response_results(const struct response *response, struct step_result *ret)
{
	struct reader in = reader_of(response->results);
	for (uint32_t i = 0; i < response->count; i++)
		ret[i] = take_result(&in);
	KV_ASSERT(!in.failed);
}

void response_append(struct buf *out, const struct response *response)
{
	buf_append_le16(out, (uint16_t)response->status);
	buf_append_u8(out, response->lost);
	buf_append_le32(out, response->failed);
	buf_append_le32(out, response->count);
	buf_append_le64(out, response->salt);
	buf_append_le64(out, response->digest);
	sized_append(out, response->message);
	buf_append_slice(out, response->results);
}

struct response response_decode(struct slice bytes)
{
	struct reader in = reader_of(bytes);
	struct response response;
	response.status = reader_le16(&in);
	response.lost = reader_u8(&in) != 0;
	response.failed = reader_le32(&in);
	response.count = reader_le32(&in);
	response.salt = reader_le64(&in);
	response.digest = reader_le64(&in);
	response.message = sized_take(&in);
	response.results = in.rest;
	if (in.failed || response.count > TXN_STEPS_MAX || response.message.size > MESSAGE_SIZE_MAX)
		return (struct response){.status = KV_CORRUPT,
					 .message = slice_str("the transaction's record is damaged")};
	return response;
}

void response_fill(struct node_core *core, const struct response *response, struct msg_result *ret)
{
	struct step_result *results = actions_alloc(core->out, MAX(response->count, 1u) * sizeof *results);
	struct reader in = reader_of(actions_copy_slice(core->out, response->results));
	for (uint32_t i = 0; i < response->count; i++)
		results[i] = take_result(&in);
	ret->status = response->status;
	ret->message = actions_copy_slice(core->out, response->message);
	ret->update.lost = response->lost;
	if (response->status == KV_TOO_LARGE && response->failed == 0)
		ret->update.refusal = REFUSAL_UNKNOWN; /* no step is at fault, but it is decided all the same */
	ret->txn =
		(struct msg_txn_result){.failed = response->failed, .count = response->count, .results = results};
}
