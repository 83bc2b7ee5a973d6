/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/untyped.h"

#include "proto/opcode.h"

enum { KEY_QUOTED_MAX = 40 };

/** The type of the first collection that R shows, or VALUE_STRING. RET_KEY is set if R is a page. */
static enum value_type first_shown(const struct msg_result *r, struct slice *ret_key)
{
	for (uint32_t i = 0; i < r->item_count; i++) {
		if (r->items[i].type != VALUE_STRING && r->items[i].value.size > 0) {
			*ret_key = r->items[i].key;
			return r->items[i].type;
		}
	}
	for (uint32_t i = 0; i < r->txn.count; i++) {
		const struct step_result *step = &r->txn.results[i];
		if (step->type != VALUE_STRING && (step->value.size > 0 || step->status == KV_WRONG_TYPE))
			return step->type;
	}
	return r->type;
}

static void explain(enum value_type type, struct slice key, struct untyped_text *text)
{
	char quoted[KEY_QUOTED_MAX + sizeof " \"\""] = "", *at = quoted;
	if (key.size > 0) {
		*at++ = ' ';
		*at++ = '"';
		for (size_t i = 0; i < MIN(key.size, (size_t)KEY_QUOTED_MAX); i++)
			*at++ = (char)(key.data[i] >= ' ' && key.data[i] <= '~' ? key.data[i] : '?');
		*at = '"';
	}
	snprintf(text->bytes, sizeof text->bytes,
		 "the key%s holds a %s, and this program reads only strings; set the client option types=true",
		 quoted, type == VALUE_STRING ? "collection" : value_type_name(type));
}

bool untyped_replace(const struct msg *reply, struct untyped_text *text, struct msg *ret)
{
	if (!opcode_is_client(reply->opcode) || reply->opcode == OP_MAP)
		return false;
	const struct msg_result *r = &reply->result;
	struct slice key = slice_of(NULL, 0);
	enum value_type type = first_shown(r, &key);
	if (type == VALUE_STRING && r->status != KV_WRONG_TYPE)
		return false;
	*ret = *reply;
	ret->result = (struct msg_result){.session = r->session, .timeline = r->timeline};
	if (r->status == KV_OK && reply->opcode == OP_TXN_OUTCOME) {
		/* Another client has sent the transaction. */
		ret->result.outcome = r->outcome;
		ret->result.update.lost = true;
		return true;
	}
	explain(type, key, text);
	ret->result.status = KV_REFUSED;
	ret->result.message = slice_str(text->bytes);
	ret->result.update.refusal = REFUSAL_WRONG_TYPE;
	return true;
}
