/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/sim/checkers/check_marks.h"

#include <inttypes.h>

#define FAIL(v, mark, format, ...)                                                                                 \
	verdict_fail(v, "mark", UINT32_MAX, "the mark from %" PRIu64 " to %" PRIu64 " " format, (mark)->began,     \
		     (mark)->ended, __VA_ARGS__)

enum holding { UNKNOWN, HELD, MISSING };

static enum holding holding_of(const struct serial_history *h, const struct seen_mark *mark, uint32_t index)
{
	const struct serial_step *write = &h->steps[index];
	if (!serial_step_writes(write) || write->key >= MARK_KEYS_MAX)
		return UNKNOWN;
	const struct serial_step *row = mark->reads[write->key] ? &h->steps[mark->reads[write->key] - 1] : NULL;
	if (write->kind == SERIAL_APPEND) {
		for (uint32_t i = 0; row && i < row->count; i++) {
			if (h->elements[row->first + i] == index)
				return HELD;
		}
		return MISSING;
	}
	if (stamp_is_none(write->version))
		return UNKNOWN;
	return row && !stamp_less(row->version, write->version) ? HELD : MISSING;
}

static bool check_txn(const struct serial_history *h, const struct seen_mark *mark, uint32_t txn, struct verdict *v)
{
	const struct serial_txn *t = &h->txns[txn];
	const struct serial_step *held = NULL, *missing = NULL;
	for (uint32_t i = t->first; i < t->first + t->count; i++) {
		enum holding holding = holding_of(h, mark, i);
		held = holding == HELD ? &h->steps[i] : held;
		missing = holding == MISSING ? &h->steps[i] : missing;
	}
	bool owed = (t->outcome == HISTORY_DONE && t->complete < mark->began) ||
		    (t->told_committed != 0 && t->told_committed < mark->began);
	if (held && missing)
		return FAIL(v, mark, "has T%u in key %u, but not in key %u", txn, held->key, missing->key);
	if (missing && owed)
		return FAIL(v, mark, "lacks T%u in key %u, which was acknowledged before", txn, missing->key);
	if (held && t->invoke > mark->ended)
		return FAIL(v, mark, "has T%u in key %u, which began later", txn, held->key);
	return true;
}

bool check_mark(const struct serial_history *h, const struct seen_mark *mark, struct verdict *v)
{
	KV_ASSERT(mark->began < mark->ended);
	for (uint32_t txn = 0; txn < h->txn_count; txn++) {
		if (!check_txn(h, mark, txn, v))
			return false;
	}
	return true;
}
