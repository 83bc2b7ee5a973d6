/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Looks up and changes the members that a command names in a hash, set or sorted set.
 *
 * Applying m arguments one by one to n items would take O(m n). A patch sorts the named members, finds them all at once, lets the
 * command change them in the order of its arguments, and merges the result with the untouched items. Private to this folder.
 */
#ifndef KV_COLLECTION_PATCH_H
#define KV_COLLECTION_PATCH_H

#include "collection/call.h"

struct coll_entry {
	struct coll_item item; /* read-only; first, so that an entry sorts as its member does */
	bool present;          /* read-only: after the changes so far */
	bool stored, changed;  /* private */
	uint32_t position;     /* private: of the stored item */
};

struct coll_patch {
	struct coll_view view;
	struct coll_key *key;
	uint32_t count;
	struct coll_entry *entries; /* one for each distinct member, sorted */
};

/** Declares a patch that is released at the end of its scope. */
#define COLL_PATCH(name) CLEANUP(coll_patch_release) struct coll_patch name = {0}

/** Opens key number INDEX for the members in the arguments FIRST, FIRST + STEP and so on. False if the call has failed. */
MUST_USE bool coll_patch_open(struct coll_patch *patch, struct coll_call *call, uint32_t index,
			      enum value_type type, uint32_t first, uint32_t step);
void coll_patch_release(struct coll_patch *patch);

/** The entry of MEMBER, which is one of those arguments. */
struct coll_entry *coll_patch_entry(const struct coll_patch *patch, struct slice member);

/** VALUE is borrowed until the patch is stored. Returns true if the member is new. */
bool coll_entry_set(struct coll_entry *entry, struct slice value, double score);

/** Returns true if the member was there. */
bool coll_entry_remove(struct coll_entry *entry);

/** Gives the key its new value, if an entry was set or removed. */
void coll_patch_store(const struct coll_patch *patch);

/** The whole of HDEL, SREM and ZREM. */
void coll_remove_members(struct coll_call *call, enum value_type type);

#endif
