/* SPDX-License-Identifier: Apache-2.0 */
/** What the files of this folder share: a partition's tree while it is read, built and used. */
#ifndef KV_REPLICATION_TREE_INSIDE_H
#define KV_REPLICATION_TREE_INSIDE_H

#include "replication/core/core.h"
#include "replication/tree/tree.h"
#include "replication/tree/tree_limits.h"
#include "schema/stored.h"

/** Leaves that share a row on disk: a branch. */
#define LEAVES_PER_BRANCH      32u
#define BRANCHES_PER_PARTITION (LEAVES_PER_PARTITION / LEAVES_PER_BRANCH)
_Static_assert(BRANCHES_PER_PARTITION == 32, "tree.changed has a bit a branch");

#define TREE_ROWS_MAX (BRANCHES_PER_PARTITION + 1)

/** Names a delta. */
struct journal_place {
	uint64_t journal, number;
};

enum tree_state {
	TREE_WAITING, /* for its turn to be loaded */
	TREE_LOADING, /* its rows are being read */
	TREE_BUILDING,
	TREE_READY,
	TREE_AWAY, /* the partition has left; kept until a scan under way has ended */
};

/** What one copy of a key adds to its leaf. size 0: there is none. */
struct tree_item {
	uint64_t hash;
	uint64_t digest; /* for a digester; otherwise 0 */
	uint64_t size;
	uint32_t bucket;
	uint32_t live_size; /* of key and value; 0 for a tombstone */
	bool tombstone, weak, ending, hidden;
};

/** A key that the build has not come to, and that a page read from now on may not show as it is. */
struct tree_touched {
	struct hmap_node node;
	uint64_t token; /* of the write */
	struct tree_item item;
	uint16_t leaf;
	uint32_t bucket;
	struct blob *key;
};

/** Building a tree from the records. */
struct tree_build {
	uint64_t barrier; /* pages are read once writes up to this token are durable: later ones are in `touched` */
	bool has_cursor;
	struct disk_key cursor; /* the last key that is counted; key points into cursor_key */
	struct blob *cursor_key;
	struct hmap touched; /* of struct tree_touched, all behind the cursor */
};

struct tree {
	uint16_t partition;
	enum tree_state state;
	bool scanning;      /* a scan of it is under way */
	bool scan_outdated; /* its result is of no use */
	bool spoiled;       /* records changed before the rows were known: they are wrong */
	bool is_shadow;     /* scrub.c's, beside a ready one */
	bool root_known;
	uint64_t root;
	uint64_t keys, bytes, tombstones; /* sums over the leaves */
	struct tree_usage usage;
	bool uncounted;           /* it was loaded without usage, which stays empty until a scrub fills it */
	struct tree_build *build; /* while BUILDING */
	struct tree *shadow;      /* scrub.c's, or NULL */
	bool marked;              /* READY: the rows on disk are complete and right */
	struct ilink open_link;   /* while they are right together with the deltas from `opened` on */
	struct journal_place opened;
	usec_t changed_us;        /* last change */
	uint32_t changed;         /* a bit for each branch whose row on disk is not what it should be */
	uint64_t *digests;        /* owned: one for each leaf (digest.h), or NULL */
	struct tree *digester;    /* trees.digester while that builds them, or NULL */
	uint64_t quorum_reads;    /* since it has been without them */
	struct ilink digest_link; /* in trees.digests_due */
	struct tree_leaf leaves[LEAVES_PER_PARTITION];
};

/** The row of the leaf's branch is not right any more. */
void tree_note_change(struct tree *t, uint16_t leaf);

/** Adds a copy to its leaf. KNOWN is the node's catalog, or NULL. */
void tree_add(struct tree *t, uint16_t leaf, const struct tree_item *item, const struct catalog *known);

/** Takes it away. False, and nothing changes, if the leaf cannot have it: the tree is wrong. */
bool tree_take(struct tree *t, uint16_t leaf, const struct tree_item *item);

static inline bool tree_is_open(const struct tree *t) { return ilink_is_linked(&t->open_link); }

/** Adds the delta of a change that T, which is marked or open, is about to take. */
void tree_journal_put(struct node_core *core, struct tree *t, const struct disk_key *key,
		      const struct tree_item *out, const struct tree_item *in, struct disk_put *puts,
		      uint32_t *count);

/** Saves the trees whose turn has come, and removes the deltas that none needs. */
void tree_journal_tick(struct node_core *core);

/** The open mark of T, which still equals its rows. */
struct disk_put tree_open_mark(struct node_core *core, const struct tree *t);

/** The rows of branches that changed, and the mark, which has the usage if COUNTED. Values live in OUT. Returns their number. */
uint32_t tree_rows(struct actions *out, const struct tree *t, bool counted, struct disk_put puts[TREE_ROWS_MAX]);

/** The removal of the mark that a partition's rows hold. */
struct disk_put tree_mark_removal(uint16_t partition);

/** All is known: from now on it is READY, with or without its mark. */
void tree_set_ready(struct node_core *core, struct tree *t, bool marked);

/** Writes those rows of T, which is ready, in one write. It is then marked. */
void tree_save(struct node_core *core, struct tree *t);

/**
 * Takes all rows of its partition into T, which is empty. False if they are damaged, or lack the kind of mark that OPEN asks for: T
 * then has some of them.
 */
MUST_USE bool tree_take_rows(struct tree *t, const struct disk_row *rows, uint32_t count, bool open);

/** Removes rows that do not hold: COUNT may be 0. */
void tree_remove_rows(struct node_core *core, const struct disk_row *rows, uint32_t count);

/** A change of a key while the tree is built. */
void tree_build_change(struct node_core *core, struct tree *t, const struct disk_key *key,
		       const struct tree_item *before, const struct tree_item *after);

/** Starts loading T now, whatever else is being loaded, if it is waiting. */
void tree_load_now(struct node_core *core, struct tree *t);

/** Begins building T, which is empty; true once its next page may be read; reads it. */
void tree_build_begin(struct node_core *core, struct tree *t);
bool tree_may_build(const struct node_core *core, const struct tree *t);
void tree_build_page(struct node_core *core, struct tree *t, uint32_t rows_max);

void tree_build_free(struct tree *t);

/** What REC adds to its leaf's digest. SIZE is that of its tree_item. */
uint64_t digest_of_record(const struct node_core *core, const struct disk_key *key, const struct record *rec,
			  uint64_t size);

/** The part of tree_put for T, which has digests. */
void digests_put(struct node_core *core, struct tree *t, const struct disk_key *key, const struct record *before,
		 const struct record *after, uint64_t after_size);

/** Lets the digester go on; it has read the last one. */
void digests_advance(struct node_core *core);
void digests_built(struct node_core *core);

/** T loses its digests, or their build. */
void digests_forget(struct node_core *core, struct tree *t);

/** Frees T with all that it owns. */
void tree_free(struct tree *t);

/** A partition's tree in whatever state, or NULL. */
static inline struct tree *tree_at(const struct node_core *core, uint16_t partition)
{
	return partition < core->trees->count ? core->trees->of[partition] : NULL;
}

#endif
