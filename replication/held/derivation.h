/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Derived writes: what a node that is cut off holds for a command that has read its key (held.h).
 *
 * The problem: last-write-wins would let an HSET revive a session that was deleted elsewhere, and an increment of a stale 5 replace a
 * million. So a derived write keeps the origin that it read, its base, and lands only if the key has had no other write since. This is
 * Bayou's dependency check.
 *
 * A write that is derived from a value takes the origin just above that value's. So it also loses to the write of another holder that
 * lands after it. One that found no value has the time at which it was made. tests/model/derived.cc has the same rules.
 *
 * The Redis port evaluates the command, and sends the result as a PUT or DEL with msg_local.hold. `has_expected` says that it has
 * read the origin `expected`, and `if_present` that it found a value. The functions here are pure.
 */
#ifndef KV_REPLICATION_HELD_DERIVATION_H
#define KV_REPLICATION_HELD_DERIVATION_H

#include "replication/model/held_row.h"

/** What a command has read of its key. */
struct derivation {
	bool has_read;
	bool found_value;
	bool found_held; /* it was shown the held write */
	bool is_blind;   /* its result would be the same without the read */
	struct version origin;
};

/** True if the key, whose held write is ROW, still shows what D has read. */
bool derivation_is_current(const struct derivation *d, const struct held_write *row);

/** The write that replaces ROW. REC is the result of the command as a blind write, and the result points into it. */
struct held_write derivation_make(const struct derivation *d, const struct held_write *row, struct record rec);

#endif
