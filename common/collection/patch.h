/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Looks up and changes the members that a command names in a hash, set or sorted set.
 *
 * A patch sorts the named members and finds them all at once, so that it reads each page once and asks for missing pages together.
 * The command then changes the entries in the order of its arguments, which orders the edits. Private to this folder.
 */
#ifndef KV_COLLECTION_PATCH_H
#define KV_COLLECTION_PATCH_H

#include "collection/call.h"

struct coll_entry {
	struct coll_item
		item; /* read-only. A write that names several sees their values only with `keeps_values` */
	bool present; /* read-only: after the changes so far. A field that has expired is absent */
	/* private */
	bool stored, changed;
	uint32_t position; /* as coll_view_find gives it */
	uint32_t same;     /* the first entry with this member */
	uint32_t stored_size;
	double stored_score;
	uint64_t stored_expires_ms;
};

/** Opens key number INDEX for the members in the arguments FIRST, FIRST + STEP and so on. The call owns the patch. */
MUST_USE bool coll_patch_open(struct coll_patch **ret, struct coll_call *call, uint32_t index, enum value_type type,
			      uint32_t first, uint32_t step);

/** The entry of the member in one of those arguments. */
struct coll_entry *coll_patch_entry(const struct coll_patch *patch, uint32_t argument);

/** VALUE is borrowed until the call ends. Returns true if the member is new. */
bool coll_entry_set(struct coll_entry *entry, struct slice value, double score);

/** The same for a field that expires at EXPIRES_MS, or never with 0. */
bool coll_entry_set_field(struct coll_entry *entry, struct slice value, uint64_t expires_ms);

/** Returns true if the member was there. */
bool coll_entry_remove(struct coll_entry *entry);

/** For run.c: turns the changed entries into edits. The run may pause. */
void coll_patch_store(struct coll_call *call, struct coll_patch *patch);

/** The whole of HDEL, SREM and ZREM. */
void coll_remove_members(struct coll_call *call, enum value_type type);

#endif
