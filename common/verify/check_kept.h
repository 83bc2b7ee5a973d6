/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Is every acknowledged write kept until another write displaces it? Linearizability allows an eventual write never to take
 * effect, so the other checkers accept a store in which a read or a failed condition brings an older value back.
 *
 * Each observation of a key is traced to the writes that can have left what it saw. One of them must not precede any write
 * that the observation has to reflect:
 *
 *   observation                                    has to reflect
 *   a strong read, a condition (held or failed),   every write acknowledged before it began that was strong, or synced
 *   the value that an increment or append used     with acks=majority, each or all
 *   an eventual read with `replies`                every synced write acknowledged before it began whose replicas overlap
 *                                                  with its own: R + W > N. A strong write counts as one of a majority
 *   the same with replies=local                    those with acks=each or all, and those with acks=local of its region
 *   a replica's copy in the settled cluster        every acknowledged write, including acks=1 and no_sync
 *
 * Write A precedes write B if A was acknowledged before B was invoked. The one exception is for the clocks of different
 * clients: A has the greater version and was acknowledged at most `clock_bound_us` before B was invoked. A write in doubt
 * precedes nothing, because it may take effect at any time. A write that was refused, failed its condition or was reported as
 * not applied leaves nothing. An absent key is explained by a delete, by expiry, or by no write having to be reflected.
 *
 * The functions take a resolved history (verify/resolve.h), in which a write that a crash or a lost disk may have taken is in
 * doubt. They keep no pointer. A value that no write can have left is for check_honest to report.
 */
#ifndef KV_VERIFY_CHECK_KEPT_H
#define KV_VERIFY_CHECK_KEPT_H

#include "verify/replicas.h"

/** How far the clocks of two nodes may be apart, plus how far a version may be ahead of a replica's clock. */
#define KEPT_CLOCK_ERROR_MS 1000u

/** The `clock_bound_us` of a real cluster. A client's reading of the clock is as old as a response, TIMEOUT_MS at most. */
static inline usec_t kept_clock_bound_us(uint32_t timeout_ms)
{
	return ((usec_t)KEPT_CLOCK_ERROR_MS + timeout_ms) * USEC_PER_MSEC;
}

/** Judges what strong operations saw. Returns false and fills V on a violation. */
bool check_kept(const struct history *h, struct verdict *v);

/**
 * Judges what eventual reads with `replies` saw. A write with acks=1 counts only while its replica cannot have left the set.
 * Returns false and fills V on a violation.
 */
bool check_overlap(const struct history *h, struct verdict *v);

/** Judges the copies in R, which must be read when the nodes are idle. Returns false and fills V on a violation. */
bool check_kept_replicas(const struct history *h, const struct replicas *r, struct verdict *v);

#endif
