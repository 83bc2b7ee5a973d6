/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/msg_txn.h"

/* NOLINTBEGIN(misc-redundant-expression): the messages below repeat the limits */
_Static_assert(TXN_KEYS_MAX == 10000 && TXN_STEPS_MAX == 20000 && TXN_SIZE_MAX >> 20 == 16 &&
		       TXN_KEYS_SIZE_MAX >> 20 == 4,
	       "the messages repeat the limits");
/* NOLINTEND(misc-redundant-expression) */

static bool only_looks(const struct txn_step *s)
{
	const struct msg_update *u = &s->update;
	return u->action == 0 && s->value.size == u->match_size && s->delta == 0 && s->ttl_ms == 0 &&
	       s->fence == 0 && u->expires_ms == 0 && u->offset == 0 && u->if_ttl == 0 && !u->keep_ttl &&
	       !u->want_old && !s->copies && s->type == VALUE_STRING;
}

static const char *step_flaw(const struct txn_step *s, bool is_first)
{
	const struct msg_update *u = &s->update;
	if (s->kind < STEP_CHECK || s->kind > STEP_UPDATE)
		return "a step is neither a check, a read nor an update";
	if (s->key.size == 0)
		return "a step has an empty key";
	if (s->ttl_ms > TTL_MS_MAX || u->expires_ms > TTL_MS_MAX)
		return "a step's expiry is above 2^47 ms";
	if (u->match_size > s->value.size || (u->match_size > 0 && !u->if_match))
		return "a step's match_size needs if_match and that many bytes";
	if (s->kind != STEP_UPDATE && !only_looks(s))
		return "a check or a read has a field that only an update takes";
	if (s->still_absent && !s->has_expected)
		return "still_absent needs an expected version";
	if (is_first && (s->chained || s->copies))
		return "the first step cannot depend on the step before it";
	if (s->copies && (u->action != UPDATE_SET || s->value.size > u->match_size || s->type != VALUE_STRING ||
			  s->ttl_ms || u->expires_ms || u->keep_ttl))
		return "a step that copies is a set without a value or an expiry of its own";
	return NULL;
}

/** A step of a command has a bucket and a key, and the first one the operand. */
static const char *command_step_flaw(struct txn_step s, bool is_first)
{
	bool fits = s.update.action == UPDATE_COMMAND && (s.value.size > 0) == is_first && !s.has_expected &&
		    !s.if_present && !s.update.if_match && !s.optional && !s.chained;
	s.update.action = 0;
	s.value.size = 0;
	return fits && only_looks(&s) ? step_flaw(&s, is_first) : "the steps of a command may name only its keys";
}

static const char *exceeded_limit(const struct msg_txn *txn)
{
	size_t keys_size = 0;
	if (txn->count > TXN_STEPS_MAX)
		return "a transaction may have at most 20000 steps";
	for (uint32_t i = 0; i < txn->count; i++) {
		if (txn->steps[i].key.size > KEY_SIZE_MAX)
			return "a key may have at most 4096 bytes";
		keys_size += txn->steps[i].key.size;
	}
	if (txn->count > TXN_KEYS_MAX && txn_count_keys(txn, NULL) > TXN_KEYS_MAX)
		return "a transaction may use at most 10000 keys";
	if (keys_size > TXN_KEYS_SIZE_MAX)
		return "the keys of a transaction's steps may have at most 4 MiB together";
	return txn_size(txn) > TXN_SIZE_MAX ? "a transaction may have at most 16 MiB of keys and values" : NULL;
}

enum kv_status msg_txn_check(const struct msg_txn *txn, const char **ret_text)
{
	*ret_text = txn->count == 0 ? "a transaction needs at least one step" : NULL;
	for (uint32_t i = 0; i < txn->count && !*ret_text; i++)
		*ret_text = txn_is_command(txn) ? command_step_flaw(txn->steps[i], i == 0)
						: step_flaw(&txn->steps[i], i == 0);
	if (*ret_text)
		return KV_INVALID;
	*ret_text = exceeded_limit(txn);
	return *ret_text ? KV_TOO_LARGE : KV_OK;
}
