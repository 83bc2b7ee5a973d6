/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Spliced ACCEPTs: delta encoding of a record against the one that it replaces.
 *
 * The problem: a lock or a SETBIT changes a few bytes of a value of any size, and the replicas have that value already. So the ACCEPT names
 * the version that it builds on and how many bytes stay at each end, and carries only the rest. A replica with another version stores nothing
 * and asks for the whole record. What is accepted is the same either way, so Paxos does not see the difference.
 *
 * Pure.
 */
#ifndef KV_REPLICATION_MODEL_SPLICE_H
#define KV_REPLICATION_MODEL_SPLICE_H

#include "replication/model/record.h"

/** What NEXT need not carry to a replica that holds BASE: their committed value, if it is the same and has SIZE_MIN bytes. */
struct msg_splice splice_find(const struct record *base, const struct record *next, uint32_t size_min);

/** The same for any change: the bytes that both values begin and end with, if those are SIZE_MIN together. */
struct msg_splice splice_find_ends(const struct record *base, const struct record *next, uint32_t size_min);

/** Leaves the bytes that SPLICE keeps out of the whole record in R. */
void splice_cut(struct msg_replica *r, struct msg_splice splice);

/**
 * Makes the record of the spliced R whole. Returns a new blob that its value lies in. NULL, and R stays, if HERE is not the base with
 * its value, if the result has the wrong hash, or when out of memory.
 */
struct blob *splice_join(struct msg_replica *r, const struct record *here);

#endif
