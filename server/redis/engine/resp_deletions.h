/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The deletions of an operation that is too large for a transaction. They leave its view, and become a deletion list
 * (replication/model/deletion_list.h) that commits with the rest. The cores then carry it out (replication/txn/deleter.h).
 *
 * A delete replies whether its key existed, and a script cannot wait a round trip for each of a million. So the first attempt
 * speculates: it gets the answer that the latest read gave, while the key is read strongly. If an answer was wrong, the operation
 * runs again. What was read stays for further attempts. Once one has run to its end, they wait for the keys that are new.
 *
 * A group owns it, for one operation. Its memory counts in limits.memory. Any error fails the view, and the view's timer runs when a wait ends.
 */
#ifndef KV_SERVER_REDIS_DELETIONS_H
#define KV_SERVER_REDIS_DELETIONS_H

#include "server/redis/engine/resp_view.h"

/** VIEW is where each attempt has its view. USER is a request_owner. The node has a map. */
struct resp_deletions *resp_deletions_new(struct resp_view *view, uint64_t user);

/** NULL is allowed. The cores remove a list that was not committed. */
void resp_deletions_free(struct resp_deletions *d);

/** An attempt begins, which has deleted nothing yet. */
void resp_deletions_begin(struct resp_deletions *d);

size_t resp_deletions_memory(const struct resp_deletions *d);

/** The keys that this attempt has deleted. */
uint32_t resp_deletions_count(const struct resp_deletions *d);

/** True while the attempt has to wait for one of the functions below. */
bool resp_deletions_wait(const struct resp_deletions *d);

/** False if keys of BUCKET have to stay in the view, whose commit knows what to do about a bucket without transactions. */
bool resp_deletions_accept(const struct resp_deletions *d, uint32_t bucket);

/** Starts to read KEY, which is about to be deleted. */
void resp_deletions_foresee(struct resp_deletions *d, uint32_t bucket, struct slice key);

/** Deletes KEY, which the view does not have. False if the attempt has to wait, or has failed. */
MUST_USE bool resp_deletions_add(struct resp_deletions *d, uint32_t bucket, struct slice key, bool *ret_existed);

/** Predicts what the next COUNT calls of that function will find, from the order of earlier attempts. False if that has failed too often. */
MUST_USE bool resp_deletions_forecast(const struct resp_deletions *d, uint32_t count, bool *ret_existed);

/** The attempt has relied on a wrong prediction. It goes on, to learn the other keys, and ends with DELETIONS_WRONG. */
void resp_deletions_mistold(struct resp_deletions *d);

/** Takes over K, which the view has deleted. If what was read of it matters, that is checked, and only that version is deleted. */
void resp_deletions_adopt(struct resp_deletions *d, const struct view_key *k);

/** The reverse, for K, which is new in the view. False, and K is unchanged, if this attempt has not deleted it. */
bool resp_deletions_return(struct resp_deletions *d, struct view_key *k);

bool resp_deletions_have(const struct resp_deletions *d, uint32_t bucket, struct slice key);

enum deletions_state {
	DELETIONS_PENDING, /* call again after the wait */
	DELETIONS_WRONG,   /* the attempt was told something else than was read, and has to be repeated */
	DELETIONS_READY,   /* the view has the write that commits the list */
};

/** After the evaluation: stores the list. */
enum deletions_state resp_deletions_prepare(struct resp_deletions *d);

/** After the commit: false until all keys are deleted, or the view has failed because that is not known. */
MUST_USE bool resp_deletions_finish(struct resp_deletions *d);

#endif
