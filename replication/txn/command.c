/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/txn/command.h"

#include "collection/operand.h"
#include "replication/bucket/policy.h"
#include "replication/model/evaluation.h"
#include "replication/txn/txns.h"

const char *txn_command_flaw(const struct msg_txn *txn)
{
	KV_ASSERT(txn_is_command(txn));
	const char *flaw = coll_operand_several_flaw(txn->steps[0].value);
	if (flaw)
		return flaw;
	struct coll_call call = {0};
	CLEANUP(free_ptr) struct slice *argv = coll_operand_decode(txn->steps[0].value, &call);
	bool fits = coll_key_count(call.command, call.argc, argv) == txn->count;
	for (uint32_t i = 0; fits && i < txn->count; i++) {
		const struct txn_step *s = &txn->steps[i];
		fits = s->kind == (coll_operand_writes(call.command, i) ? STEP_UPDATE : STEP_READ) &&
		       s->bucket == txn->steps[0].bucket &&
		       slice_equal(s->key, argv[coll_key_position(call.command, i)]);
	}
	return fits ? NULL : "the steps are not the keys of the command, in one bucket";
}

static void store(const struct node_core *core, const struct step *step, const struct coll_key *key)
{
	KV_ASSERT(step->fields.kind == STEP_UPDATE);
	struct key_value *v = &step->key->now;
	struct write put = {.update.action = UPDATE_SET};
	policy_give_ttl(core, step->fields.bucket, &put);
	if (!v->exists || key->change == COLL_REPLACED)
		v->expires_ms = put.ttl_ms ? hlc_ms(core_clock(core)) + put.ttl_ms : 0;
	bool exists = key->made.size > 0;
	blob_unref(v->value);
	*v = (struct key_value){.exists = exists,
				.written = true,
				.manner = key_value_manner(v, key->change == COLL_REPLACED ? 0 : MANNER_IN_PLACE),
				.version = v->next,
				.next = v->next,
				.type = exists ? key->made_type : VALUE_STRING,
				.expires_ms = exists ? v->expires_ms : 0,
				.fence = v->fence,
				.value = exists ? blob_new(buf_slice(&key->made)) : NULL};
	KV_ASSERT(v->value || !exists);
}

struct response txn_command_run(const struct node_core *core, struct steps *steps, struct buf *results)
{
	KV_ASSERT(steps->pages);
	CLEANUP(buf_release) struct buf reply = BUF_INIT;
	CLEANUP(free_ptr) struct coll_key *keys = xcalloc(steps->count, sizeof *keys);
	for (uint32_t i = 0; i < steps->count; i++) {
		const struct step_key *k = steps->items[i].key;
		keys[i] = (struct coll_key){.exists = k->now.exists,
					    .type = k->now.type,
					    .value = blob_slice(k->now.value),
					    .pages = page_set_source(steps->pages, k->bucket),
					    .room = core_collection_room(core, k->bucket)};
	}
	bool done = evaluation_run(blob_slice(steps->items[0].value), core->config.value_size_max,
				   hlc_ms(core_clock(core)), keys, steps->count, &reply);
	KV_ASSERT(done || page_set_waits(steps->pages));
	size_t written = 0;
	buf_clear(results);
	for (uint32_t i = 0; i < steps->count; i++) {
		const struct key_value *v = &steps->items[i].key->now;
		if (done && keys[i].change != COLL_UNCHANGED)
			store(core, &steps->items[i], &keys[i]);
		written += keys[i].made.size;
		buf_release(&keys[i].made);
		response_add_result(results,
				    &(struct step_result){.existed = keys[i].exists,
							  .version = v->version,
							  .expires_ms = v->expires_ms,
							  .value = i == 0 ? buf_slice(&reply) : slice_of(NULL, 0)});
	}
	if (written <= TXN_SIZE_MAX)
		return (struct response){.status = KV_OK, .count = steps->count, .results = buf_slice(results)};
	steps_drop_writes(steps);
	return (struct response){.status = KV_TOO_LARGE, .message = slice_str(steps_written_too_large_text)};
}
