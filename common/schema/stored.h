/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Everything that a node stores, and what each tool does with it. docs/internals/storage-format.md has the layouts.
 *
 * To store something new, add a row to STORED_KINDS. The tools ask this table, or assert at compile time which of its rows they
 * handle. tests/disks/stored_kinds.py fails on a row in a real store that is of no kind here, and tests/support/live_rows.c needs a
 * bound for each kind.
 *
 * Pure, and for any thread. Names never change, because stored data depends on them.
 */
#ifndef KV_SCHEMA_STORED_H
#define KV_SCHEMA_STORED_H

#include "schema/hidden_key.h"

/* Names in the meta table. */
#define META_IDENTITY    "identity"
#define META_MAP         "cluster_map"
#define META_MAP_VOTE    "map_vote"
#define META_HEARD       "heard_cluster"
#define META_LIVES       "lives"
#define META_PROGRESS    "progress"
#define META_CATALOG     "catalog"
#define META_CATALOG_LOG "catalog_log"
#define META_ARCHIVE     "archive"

/* Families of names in it. Each name begins with META_PREFIX of its family, and sorts before META_END. */
#define META_HLC_LIMIT  "hlc_limit"
#define META_LOCK       "lock"
#define META_PARTITION  "partition"
#define META_FEED_NOTE  "feed"
#define META_FEED_STATE "feed-state"
#define META_SCRUB      "scrub"
#define META_RESCUE     "rescue"
#define META_HELD       "held"
#define META_HELD_SUM   "held_sum"

#define META_PREFIX(family) family "/"
#define META_END(family)    family "0"

/** Where a kind lies. A row of IN_META has the kind's name, and one of IN_FAMILY begins with it and a slash. */
enum stored_place { IN_DATA, IN_META, IN_FAMILY, IN_TREE, IN_INDEX, IN_HINT, IN_LEDGER };

/** Whether clients see it in scans and watches. The key index leaves out only what is SHOW_NEVER, which no client may name. */
enum stored_show { SHOW_NEVER, SHOW_HIDDEN, SHOW_LISTED };

/** Every backup is a checkpoint of all rows. */
enum stored_backup {
	ON_BACKUP_COPY,
	ON_BACKUP_FREEZE, /* it does not change while the nodes take their checkpoints */
	ON_BACKUP_HOLD,   /* it may move between nodes, so the nodes take their checkpoints under a hold */
};

enum stored_restore {
	ON_RESTORE_SKIP,
	ON_RESTORE_READ,  /* it decides what is written */
	ON_RESTORE_WRITE, /* it becomes a key of the new cluster */
	ON_RESTORE_LAND,  /* it replaces its key's record as it would have on its node */
};

enum stored_salvage {
	ON_SALVAGE_DROP,
	ON_SALVAGE_COPY,
	ON_SALVAGE_RECORD,  /* the intact copy with the highest version */
	ON_SALVAGE_MAP,     /* the one with the highest epoch */
	ON_SALVAGE_CATALOG, /* see server/backup/salvage_catalog.h */
};

/** What an archive and its marks do. */
enum stored_mark {
	ON_MARK_SKIP,
	ON_MARK_COVER, /* the archive has it */
	ON_MARK_AWAIT, /* the archive leaves it out, and no archive mark is taken while it is unfinished */
	ON_MARK_NAME,  /* the archive mark names its node as one whose writes may be missing */
};

enum stored_drain {
	ON_DRAIN_DROP,
	ON_DRAIN_MOVE,  /* with its partition */
	ON_DRAIN_AWAIT, /* the node stays until it has none */
};

enum stored_purge {
	ON_PURGE_SKIP,
	ON_PURGE_REMOVE, /* once it is deleted or has expired */
	ON_PURGE_AWAIT,  /* no later tombstone of its partition is purged */
};

enum stored_quota {
	ON_QUOTA_SKIP,
	ON_QUOTA_KEY,   /* it counts as a key of its bucket, with its bytes */
	ON_QUOTA_BYTES, /* only its bytes count */
	ON_QUOTA_ADMIT, /* its bytes count, but a full bucket takes it, because it makes room */
};

/* The last column is for health: the counter in a node's status that tells how many are pending, or NULL. */
/* clang-format off */
#define STORED_KINDS(X) \
	/* kind          place   name              show    backup  restore salvage  mark   drain  purge   quota  health */ \
	X(KEY,           DATA,   "key",            LISTED, COPY,   WRITE,  RECORD,  COVER, MOVE,  REMOVE, KEY,   NULL) \
	X(PAGE,          DATA,   "page",           HIDDEN, COPY,   READ,   RECORD,  COVER, MOVE,  REMOVE, BYTES, NULL) \
	X(STAGING,       DATA,   "staging key",    HIDDEN, COPY,   SKIP,   RECORD,  COVER, MOVE,  REMOVE, BYTES, NULL) \
	X(DELETION_LIST, DATA,   "deletion list",  HIDDEN, COPY,   READ,   RECORD,  AWAIT, MOVE,  REMOVE, ADMIT, NULL) \
	X(TXN_RECORD,    DATA,   "transaction",    NEVER,  FREEZE, READ,   RECORD,  AWAIT, MOVE,  REMOVE, KEY,   NULL) \
	X(HELD,          FAMILY, META_HELD,        NEVER,  HOLD,   LAND,   RECORD,  NAME,  AWAIT, AWAIT,  BYTES, "held_writes") \
	X(RESCUE,        FAMILY, META_RESCUE,      NEVER,  HOLD,   LAND,   RECORD,  NAME,  AWAIT, AWAIT,  SKIP,  "rescues_pending") \
	X(HELD_SUM,      FAMILY, META_HELD_SUM,    NEVER,  COPY,   READ,   COPY,    SKIP,  DROP,  SKIP,   SKIP,  NULL) \
	X(LOCK,          FAMILY, META_LOCK,        NEVER,  COPY,   READ,   DROP,    AWAIT, DROP,  SKIP,   SKIP,  NULL) \
	X(LOCK_JOURNAL,  TREE,   "lock journal",   NEVER,  COPY,   READ,   DROP,    AWAIT, DROP,  SKIP,   SKIP,  NULL) \
	X(IDENTITY,      META,   META_IDENTITY,    NEVER,  COPY,   SKIP,   COPY,    SKIP,  DROP,  SKIP,   SKIP,  NULL) \
	X(MAP,           META,   META_MAP,         NEVER,  COPY,   READ,   MAP,     SKIP,  DROP,  SKIP,   SKIP,  NULL) \
	X(MAP_VOTE,      META,   META_MAP_VOTE,    NEVER,  COPY,   SKIP,   DROP,    SKIP,  DROP,  SKIP,   SKIP,  NULL) \
	X(HEARD,         META,   META_HEARD,       NEVER,  COPY,   SKIP,   DROP,    SKIP,  DROP,  SKIP,   SKIP,  NULL) \
	X(LIVES,         META,   META_LIVES,       NEVER,  COPY,   SKIP,   DROP,    SKIP,  DROP,  SKIP,   SKIP,  NULL) \
	X(PROGRESS,      META,   META_PROGRESS,    NEVER,  COPY,   SKIP,   DROP,    SKIP,  DROP,  SKIP,   SKIP,  NULL) \
	X(CATALOG,       META,   META_CATALOG,     NEVER,  COPY,   READ,   CATALOG, SKIP,  DROP,  SKIP,   SKIP,  NULL) \
	X(CATALOG_LOG,   META,   META_CATALOG_LOG, NEVER,  COPY,   READ,   CATALOG, SKIP,  DROP,  SKIP,   SKIP,  NULL) \
	X(ARCHIVE,       META,   META_ARCHIVE,     NEVER,  COPY,   SKIP,   DROP,    SKIP,  DROP,  SKIP,   SKIP,  NULL) \
	X(HLC_LIMIT,     FAMILY, META_HLC_LIMIT,   NEVER,  COPY,   SKIP,   DROP,    SKIP,  DROP,  SKIP,   SKIP,  NULL) \
	X(PARTITION,     FAMILY, META_PARTITION,   NEVER,  COPY,   READ,   DROP,    SKIP,  DROP,  SKIP,   SKIP,  NULL) \
	X(FEED_NOTE,     FAMILY, META_FEED_NOTE,   NEVER,  COPY,   SKIP,   DROP,    SKIP,  DROP,  SKIP,   SKIP,  NULL) \
	X(FEED_STATE,    FAMILY, META_FEED_STATE,  NEVER,  COPY,   SKIP,   DROP,    SKIP,  DROP,  SKIP,   SKIP,  NULL) \
	X(SCRUB,         FAMILY, META_SCRUB,       NEVER,  COPY,   SKIP,   DROP,    SKIP,  DROP,  SKIP,   SKIP,  NULL) \
	X(HINT,          HINT,   "hint",           NEVER,  COPY,   SKIP,   DROP,    SKIP,  AWAIT, SKIP,   SKIP,  "hints_pending") \
	X(TREE,          TREE,   "tree",           NEVER,  COPY,   SKIP,   DROP,    SKIP,  DROP,  SKIP,   SKIP,  NULL) \
	X(TREE_JOURNAL,  TREE,   "tree journal",   NEVER,  COPY,   SKIP,   DROP,    SKIP,  DROP,  SKIP,   SKIP,  NULL) \
	X(DUE,           INDEX,  "due index",      NEVER,  COPY,   SKIP,   DROP,    SKIP,  DROP,  SKIP,   SKIP,  NULL) \
	X(UNFINISHED,    INDEX,  "unfinished keys", NEVER, COPY,   SKIP,   DROP,    SKIP,  DROP,  SKIP,   SKIP,  NULL) \
	X(INDEX,         INDEX,  "index",          NEVER,  COPY,   SKIP,   DROP,    SKIP,  DROP,  SKIP,   SKIP,  NULL) \
	X(LOSER,         LEDGER, "loser",          NEVER,  COPY,   SKIP,   DROP,    SKIP,  AWAIT, SKIP,   BYTES, "held_losers") \
	X(LEDGER,        LEDGER, "ledger",         NEVER,  COPY,   SKIP,   DROP,    SKIP,  DROP,  SKIP,   SKIP,  NULL)
/* clang-format on */

enum stored_kind {
#define STORED_ENUM(kind, ...) STORED_##kind,
	STORED_KINDS(STORED_ENUM)
#undef STORED_ENUM
		STORED_UNKNOWN /* also their count. Every tool skips it */
};

struct stored_rules {
	enum stored_place place;
	const char *name;
	enum stored_show show;
	enum stored_backup backup;
	enum stored_restore restore;
	enum stored_salvage salvage;
	enum stored_mark mark;
	enum stored_drain drain;
	enum stored_purge purge;
	enum stored_quota quota;
	const char *health;
};

/** The row of KIND, in static storage. */
static inline const struct stored_rules *stored_rules(enum stored_kind kind)
{
#define STORED_ROW(kind, place, name, show, backup, restore, salvage, mark, drain, purge, quota, health)           \
	{IN_##place,                                                                                               \
	 name,                                                                                                     \
	 SHOW_##show,                                                                                              \
	 ON_BACKUP_##backup,                                                                                       \
	 ON_RESTORE_##restore,                                                                                     \
	 ON_SALVAGE_##salvage,                                                                                     \
	 ON_MARK_##mark,                                                                                           \
	 ON_DRAIN_##drain,                                                                                         \
	 ON_PURGE_##purge,                                                                                         \
	 ON_QUOTA_##quota,                                                                                         \
	 health},
	static const struct stored_rules rules[STORED_UNKNOWN + 1] = {STORED_KINDS(STORED_ROW)};
#undef STORED_ROW
	return &rules[kind];
}

/* An acknowledged write that waits beside the data is lost unless every tool allows for it. */
#define STORED_AGREES(kind, place, name, show, backup, restore, salvage, mark, drain, purge, quota, health)        \
	_Static_assert(ON_RESTORE_##restore != ON_RESTORE_LAND ||                                                  \
			       (ON_BACKUP_##backup == ON_BACKUP_HOLD &&                                            \
				ON_SALVAGE_##salvage == ON_SALVAGE_RECORD && ON_MARK_##mark == ON_MARK_NAME &&     \
				ON_DRAIN_##drain == ON_DRAIN_AWAIT && ON_PURGE_##purge == ON_PURGE_AWAIT),         \
		       "a tool would miss the waiting writes of " #kind);
STORED_KINDS(STORED_AGREES)
#undef STORED_AGREES

#define STORED_BIT(kind) (UINT64_C(1) << STORED_##kind)
#define STORED_IF_LANDS(kind, place, name, show, backup, restore, ...)                                             \
	| (ON_RESTORE_##restore == ON_RESTORE_LAND ? STORED_BIT(kind) : 0)

#define STORED_IF_DRAINS(kind, place, name, show, backup, restore, salvage, mark, drain, ...)                      \
	| (ON_DRAIN_##drain == ON_DRAIN_AWAIT ? STORED_BIT(kind) : 0)

/** A STORED_BIT for each kind that a drain waits for. */
#define STORED_DRAINED (0 STORED_KINDS(STORED_IF_DRAINS))

/** A STORED_BIT for each kind that is an acknowledged write and still waiting. */
#define STORED_WAITING (0 STORED_KINDS(STORED_IF_LANDS))

/** The kind of a row of the data table. */
static inline enum stored_kind stored_kind_of_key(uint32_t bucket, struct slice key)
{
	if (txn_record_is(bucket, key))
		return STORED_TXN_RECORD;
	if (page_key_is(key))
		return STORED_PAGE;
	if (key.size <= STAGING_KEY_TAIL_SIZE ||
	    memcmp(key.data + key.size - STAGING_KEY_TAIL_SIZE, STAGING_KEY_INFIX, STAGING_KEY_INFIX_SIZE) != 0)
		return STORED_KEY;
	bool is_list = key.size == DELETION_KEY_SIZE &&
		       (memcmp(key.data, DELETION_HEAD_PREFIX, DELETION_PREFIX_SIZE) == 0 ||
			memcmp(key.data, DELETION_CHUNK_PREFIX, DELETION_PREFIX_SIZE) == 0);
	return is_list ? STORED_DELETION_LIST : STORED_STAGING;
}

static inline const struct stored_rules *stored_rules_of_key(uint32_t bucket, struct slice key)
{
	return stored_rules(stored_kind_of_key(bucket, key));
}

/** The kind of a row of the meta table, or STORED_UNKNOWN. */
static inline enum stored_kind stored_kind_of_name(struct slice name)
{
	const uint8_t *slash = name.size > 0 ? memchr(name.data, '/', name.size) : NULL;
	const struct slice stem = slash ? slice_of(name.data, (size_t)(slash - name.data)) : name;
	for (enum stored_kind kind = 0; kind < STORED_UNKNOWN; kind++) {
		const struct stored_rules *rules = stored_rules(kind);
		if (rules->place == (slash ? IN_FAMILY : IN_META) && slice_equal(stem, slice_str(rules->name)))
			return kind;
	}
	return STORED_UNKNOWN;
}

#endif
