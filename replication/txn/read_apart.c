/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/txn/read_apart.h"

#include "replication/txn/batch_read.h"

/** ROOM is what the reply can still take. */
static bool is_left_to_get(const struct step_key *key, size_t room)
{
	if (key->is_unsettled)
		return true;

	/* It may have pages, and a get knows what its client understands. */
	if (key->now.type != VALUE_STRING)
		return true;

	/* Steps may repeat a key. */
	return blob_slice(key->now.value).size > room;
}

static void answer(struct node_core *core, struct txn *txn, bool all_settled)
{
	const struct steps *steps = &txn->steps;
	size_t room = TXN_SIZE_MAX;
	KV_ASSERT(txn->results.size == 0);

	for (const struct step *step = steps->items; step != steps->items + steps->count; step++) {
		const struct key_value *found = &step->key->now;
		struct step_result result = {.status = KV_CONDITION_FAILED, .skipped = true};

		if (!is_left_to_get(step->key, room))
			result = (struct step_result){.status = found->exists ? KV_OK : KV_NOT_FOUND,
						      .existed = found->exists,
						      .version = found->version,
						      .expires_ms = found->expires_ms,
						      .value = blob_slice(found->value)};
		room -= result.value.size;
		response_add_result(&txn->results, &result);
	}

	txn->response =
		(struct response){.status = KV_OK, .count = steps->count, .results = buf_slice(&txn->results)};
	txn_answer(core, txn, &txn->response);
}

void read_apart_start(struct node_core *core, struct txn *txn)
{
	KV_ASSERT(txn->is_apart);
	KV_ASSERT(!txn->writes);

	if (batch_read_is_promising(core)) {
		batch_read_start(core, txn, answer);
		return;
	}

	for (uint32_t i = 0; i < txn->steps.key_count; i++)
		txn->steps.keys[i].is_unsettled = true;
	answer(core, txn, /* all_settled= */ false);
}
