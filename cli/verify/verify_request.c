/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/verify/verify_request.h"

#include "cli/verify/verify_call.h"
#include "cli/verify/verify_value.h"

enum kv_status verify_request_send(struct verify_client *c, struct kv_client *via, kv_callback callback,
				   struct kv_error *err)
{
	const struct history_op *op = &c->op;
	struct kv_version expected;
	struct kv_options o = verify_call_options(op, &c->hash, &expected);
	o.bucket = c->load->bucket;
	o.timeout_ms = c->timeout_ms;
	o.session = op->session ? c->load->sessions[op->session - 1] : NULL;
	o.write = op->attempts > 1 ? &c->id : NULL;
	CLEANUP(buf_release) struct buf bytes = BUF_INIT;
	char text[VERIFY_KEY_TEXT];
	verify_plan_key(&c->load->plan, op->key, text);
	struct kv_slice key = kv_slice_str(text);
	if (op->value)
		verify_value_write(op->value, op->key, &bytes);
	struct kv_slice value = kv_slice_of(bytes.data, bytes.size);
	switch (op->kind) {
	case HISTORY_GET:
		return kv_get_async(via, &o, key, callback, c, err);
	case HISTORY_PUT:
		return kv_put_async(via, &o, key, value, callback, c, err);
	case HISTORY_DELETE:
		return kv_del_async(via, &o, key, callback, c, err);
	case HISTORY_ADD:
		return kv_add_async(via, &o, key, op->delta, callback, c, err);
	case HISTORY_APPEND:
		return kv_append_async(via, &o, key, value, callback, c, err);
	case HISTORY_ASK:
		return kv_outcome_async(via, &o, key, &c->about_id, callback, c, err);
	case HISTORY_EXPIRE:
		break; /* no plan has one */
	}
	KV_UNREACHABLE("no such kind");
}

void verify_request_record(struct verify_load *l, uint32_t index, bool doubt, const struct kv_error *err,
			   const struct kv_item *item)
{
	enum history_outcome outcome =
		verify_call_record(&l->history, index, verify_value_content, doubt, err, item);
	const struct history_op *op = &l->history.ops[index];
	const struct stamp none = {0, 0};
	if (!history_is_strong(op))
		return;
	if (outcome == HISTORY_FAILED && !op->fenced_off)
		verify_plan_saw(&l->plan, op->key, op->version, op->found, op->found ? kv_hash(item->value) : 0);
	else if (outcome == HISTORY_ABSENT || (outcome == HISTORY_DONE && op->kind == HISTORY_DELETE))
		verify_plan_saw(&l->plan, op->key, none, CONTENT_NONE, 0);
	else if (outcome == HISTORY_DONE && op->kind == HISTORY_GET)
		verify_plan_saw(&l->plan, op->key, op->version, op->value, kv_hash(item->value));
	else if (outcome == HISTORY_DONE && op->kind == HISTORY_PUT)
		verify_plan_saw(&l->plan, op->key, op->version, CONTENT_NONE, 0);
}
