/* SPDX-License-Identifier: Apache-2.0 */
/**
 * What a call keeps from one run to the next. Private to this folder.
 *
 * A command's function decides: it writes the start of the reply, and orders the rest (call.h). If the run halts before that is done,
 * the function starts again in the next run, where its long loops skip what they have finished. run.c then carries out the orders.
 */
#ifndef KV_COLLECTION_PROGRESS_H
#define KV_COLLECTION_PROGRESS_H

#include "base/hmap.h"
#include "collection/command.h"
#include "collection/edit.h"

enum { PATCHED_KEYS_MAX = 2 };

enum coll_phase { PHASE_DECIDE, PHASE_REPLY, PHASE_RESOLVE, PHASE_APPLY };

/** What a reply has of each item. */
enum coll_shape {
	SHAPE_MEMBER,
	SHAPE_VALUE,
	SHAPE_FLAT,   /* the member, then its value or score */
	SHAPE_TEXT,   /* likewise, but a score is a string in both protocols */
	SHAPE_ENTRY,  /* of a stream */
	SHAPE_NESTED, /* an array of the member and its value or score */
};

/** The items with which the reply ends. */
struct coll_listing {
	enum value_type type;
	enum coll_shape shape;
	struct coll_tree *tree; /* NULL: the items of the call's `tuples` */
	bool picked;            /* the prefixes of those tuples are the positions in the tree */
	struct coll_span span;
	bool reverse;
	uint32_t expired; /* items of the span that are yet to be left out */
	uint32_t done;
};

/** The members that a command names in one key (patch.h). */
struct coll_patch {
	struct coll_view *view;
	uint32_t key, first, step;
	struct coll_entry *entries; /* one for each argument */
	struct coll_sort sort;      /* of those */
	uint32_t found, listed;
	bool keeps_values; /* the command may set this before it opens the patch: see struct coll_entry */
};

struct coll_progress {
	enum coll_phase phase;
	struct coll_effort effort;
	struct arena arena;
	uint32_t key_count;
	struct coll_view **views; /* by key; NULL until it is opened. Owned, unless the key has a draft */

	/* For the command's function. */
	void *state;
	size_t replied; /* bytes of the reply that the next run keeps */
	struct coll_patch patches[PATCHED_KEYS_MAX];
	struct coll_sort tuples; /* items or positions that it has collected */
	size_t tuples_size;      /* bytes of those items, or of a stream's changes */
	struct hmap table;
	struct coll_sort expired; /* positions (expired.h) */
	uint32_t searched;        /* items, for those */

	/* Its orders. */
	struct coll_listing listing;
	uint32_t changed_count;
	struct coll_changed {
		struct coll_key *key;
		bool emptied;
		struct coll_edits edits;
	} *changed;                  /* NULL, or with room for every key */
	enum value_type stored_type; /* as which `tuples` replace the first key; VALUE_STRING if they do not */
	uint32_t stored_count;
	struct buf stored; /* the new value. Items that need no sorting go here at once */
};

#endif
