/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Checks the promise of the archive's marks against a history of transactions (verify/serial.h):
 *
 *   - a mark holds every write that was acknowledged, or reported as committed, before it began;
 *   - it holds none that began after it ended;
 *   - it holds all writes of a transaction, or none.
 *
 * A mark holds an append if its list has that element, and any other write if the key's version is at least that of the write. A write
 * to an account whose response was lost has no known version, and is not judged. That the values are committed ones is left to
 * check_serial, for which the rows of a mark are weak reads.
 */
#ifndef KV_SIM_CHECK_MARKS_H
#define KV_SIM_CHECK_MARKS_H

#include "verify/serial.h"

#define MARK_KEYS_MAX 64u /* further keys are not judged */

struct seen_mark {
	uint64_t began, ended;         /* in the history's order */
	uint32_t reads[MARK_KEYS_MAX]; /* by key: 1 + the step that has its row; 0: there is no row */
};

/** Returns false and fills V on a violation. */
bool check_mark(const struct serial_history *h, const struct seen_mark *mark, struct verdict *v);

#endif
