/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The contract between the core and the outside: events in, actions out.
 *
 * The core thinks, the caller acts. Time comes in with each event, disk and network leave as actions and come back as
 * events; the core makes no call of its own. The same object code runs under the server and in the simulator.
 *
 * Memory: an event is borrowed for the call of node_core_step and until actions_reset after it: actions may point into
 * it. Everything an action points to lives until actions_reset, which the caller calls when it has carried all actions out
 * (sent or encoded every message, copied every write). The caller never frees a piece of an action by itself.
 */
#ifndef KV_REPLICATION_STEP_H
#define KV_REPLICATION_STEP_H

#include "base/arena.h"
#include "proto/msg.h"

struct catalog;

/** The present, as the caller's clocks tell it. */
struct moment {
	usec_t mono_us; /* the monotonic clock, for timeouts */
	usec_t wall_us; /* since 1970; may be wrong and may jump: only feeds the hybrid logical clock */
};

/** Tables of the engine as the core sees them. */
enum disk_table { DISK_DATA, DISK_HINT, DISK_META, DISK_LEDGER, DISK_TREE, DISK_INDEX, DISK_JOURNAL, DISK_DUE };

/*
 * JOURNAL uses only `key`: 8 bytes that name a journal, then a position. The host may store puts that follow each other in one journal
 * and in one atomic write as one row, with all their values and the last key. DUE uses only `partition` and `key`.
 */

/** INDEX uses only `bucket` and `key`. With this `target` they name a row about its build, not that of a key. */
#define DISK_INDEX_BUILD 1u

/** A key in one of them. The adapter turns it into bytes (storage/keyspace.h); META uses only `key`, the name; in
    LEDGER `key` is the user's key with a version behind it (replication/replica/ledger_row.h); TREE uses only partition and leaf. */
struct disk_key {
	enum disk_table table;
	uint16_t target; /* HINT: the node that the hint is for. INDEX: 0 or DISK_INDEX_BUILD */
	uint16_t partition;
	uint16_t leaf; /* the key's leaf in the partition's Merkle tree */
	uint32_t bucket;
	struct slice key;
};

struct disk_put {
	struct disk_key key;
	bool remove;
	struct slice value;
	struct blob *value_in; /* the value's buffer, to keep it beyond actions_reset; may be NULL */
};

struct disk_read {
	uint64_t token;
	bool found;
	bool unreadable;  /* the read failed; only if ACT_READ had `look` */
	uint32_t took_us; /* in the store, without the wait for a thread; 0: not measured */
	struct slice value;
};

struct disk_row {
	struct disk_key key;
	struct slice value;
	uint32_t left_out; /* with disk_scan.heads: the record in `value` lacks its value of this size */
};

/**
 * A scan of INDEX returns the DATA rows that it leads to, in the order of their keys. It shows the durable writes of all
 * cores, and does not wait for others. A row has no value if there is no record, or if its partition is not wanted.
 */
struct disk_index_scan {
	uint32_t bucket;
	struct slice first, end; /* keys; `end` is excluded, and no bound if empty */
	bool reverse;
	bool keys_only;          /* no row has a value */
	struct slice partitions; /* a bitmap of the wanted partitions */
};

/** The DATA or LEDGER rows that a client asked for. Others are not returned and count towards no limit. */
struct disk_filter {
	bool on; /* false: all rows */
	bool all_buckets;
	uint32_t bucket;
	struct slice prefix;
	uint32_t tail_size; /* only keys with at least this many bytes after the prefix */
	bool (*hides)(uint32_t bucket, struct slice key); /* true omits the row; pure, on any thread; may be NULL */
	uint16_t leaf_end;                                /* only leaves below it; 0: all */
};

/** The background work that a scan belongs to. The host may delay such scans for the sake of clients, and serves the kinds in turn. */
enum chore {
	CHORE_NONE,  /* a client waits for it, or the node's start */
	CHORE_BUILD, /* of a tree or an index, and scrubs */
	CHORE_EXPIRY,
	CHORE_PURGE,
	CHORE_REPAIR,
	CHORE_HINTS,
	CHORE_MOVE,
	CHORE_SWEEP, /* for what buckets, collections, transactions and feeds have left behind */
	CHORE_COUNT,
};

/**
 * All rows of a HINT target and partition, of a DATA, LEDGER or TREE partition, or of META, from `after` (exclusive; empty
 * key: the start).
 */
struct disk_scan {
	enum disk_table table;
	uint16_t target;
	uint16_t partition;
	bool onward;   /* HINT, DATA: continue into the following partitions */
	bool one_leaf; /* DATA: only rows of `leaf` */
	uint16_t leaf;
	bool has_after;
	struct disk_key after;
	struct slice
		name_end; /* META: only names below it; empty: all. DUE: the same, and required, as is `after` */
	struct disk_filter filter;
	struct disk_index_scan index; /* INDEX: replaces the fields between `table` and this one */
	uint32_t rows_max;
	uint32_t bytes_max; /* stop after this many bytes of keys and values */
	enum chore chore;
	bool heads; /* DATA, INDEX: the host may leave out the values of unlocked records; they still count as bytes */
	bool keeps_collections; /* with `heads`: only strings may be left out, since a root has the size of its collection */
};

enum event_kind {
	EV_REQUEST, /* a client asks */
	EV_MESSAGE, /* from another node */
	EV_READ_DONE,
	EV_WRITE_DONE, /* this write and all before it are durable */
	EV_SCAN_DONE,
	EV_MAP_SAVED, /* a map was made durable and is now the node's */
	EV_CATALOG,   /* a catalog was made durable and is now the node's */
	EV_UNREACHED, /* the link to a node could not be made, or broke */
	EV_TICK,      /* no later than node_core_deadline_us */
};

/** What a shard adds to its node's session watermark (op/watermark.h). Each field holds by itself, and stays true. */
struct shard_watermark {
	struct session_watermark marks;
	uint64_t latest; /* the last position that it has given out; 0: none */
};

static inline struct shard_watermark shard_watermark_join(struct shard_watermark a, struct shard_watermark b)
{
	return (struct shard_watermark){.marks = {.on_quorum = MIN(a.marks.on_quorum, b.marks.on_quorum),
						  .on_all = MIN(a.marks.on_all, b.marks.on_all),
						  .left_epoch = MIN(a.marks.left_epoch, b.marks.left_epoch)},
					.latest = MAX(a.latest, b.latest)};
}

struct node_event {
	enum event_kind kind;
	struct moment now;
	uint64_t holders; /* EV_REQUEST, EV_MESSAGE: a bit for each shard with held writes (node_core_is_holding) */
	union {
		struct {
			uint64_t client;       /* the caller's token for the request, repeated in ACT_REPLY */
			const struct msg *msg; /* client opcode, MAP, STATUS or CLUSTER_INIT */
			usec_t arrived_us;     /* monotonic; the request's deadline counts from here */
		} request;
		struct {
			node_id from;
			const struct msg *msg;
			usec_t arrived_us;
		} message;
		struct disk_read read;
		struct {
			uint64_t token;
			usec_t began_us; /* when the disk began the write, on the monotonic clock; 0: unknown */
		} write;
		struct {
			uint64_t token;
			uint32_t count;
			const struct disk_row *rows;
			bool done; /* the scan has reached the end of its range */
		} scan;
		struct {
			const struct map_desc *map;
		} map;
		const struct catalog *catalog;
		struct {
			node_id node;
			struct slice why;
		} unreached;
		struct {
			uint32_t disk_free_pct; /* free disk space, 1 to 100; 0: unknown */
			bool disk_tight;        /* partition moves wait, to leave the space to clients */
			bool disk_low;          /* writes that need more space are refused */
			bool disk_frozen;       /* overwrites are refused too, until a compaction has made room */
			bool disk_exhausted;    /* even the writes of a tombstone purge are refused */
			const usec_t *transfer_us; /* for transfer_note (peers/transfer.h); NULL: as before */
			/* node_core_watermark of the node's shards, joined; NULL: not known. It may be out of date. */
			const struct shard_watermark *siblings;
		} tick;
	};
};

enum action_kind {
	ACT_SEND,  /* a message to another node, or to another core of this one; may be lost */
	ACT_REPLY, /* the one answer to an EV_REQUEST */
	ACT_READ,  /* ends in EV_READ_DONE with the token */
	ACT_WRITE, /* atomic, synced; ends in EV_WRITE_DONE. Writes of one core become durable in order */
	ACT_DROP, /* a write that removes all DUE, TREE and DATA rows of a partition, in that order; a crash may leave some of them */
	ACT_HURRY,    /* somebody waits for a write that was handed out as one that may wait */
	ACT_SCAN,     /* of what all writes of this core before it have left; ends in EV_SCAN_DONE */
	ACT_SAVE_MAP, /* make the map durable, then EV_MAP_SAVED to every core of the node */
	ACT_CATALOG,  /* EV_CATALOG to every core of the node, after the maps saved so far */
	ACT_PEER,  /* node `index`, or NODE_GUEST, is reached at `address` from now on; empty address: forget it */
	ACT_TRACE, /* what an operation took its time for, if somebody is to know; may be ignored */
	ACT_STOP, /* stop the process, saying why: the identity may not go on, or, with KV_OK, has left the cluster as asked */
};

struct action {
	enum action_kind kind;
	union {
		struct {
			node_id to;
			const struct msg *msg;
		} send;
		struct {
			uint64_t client;
			const struct msg *msg;
		} reply;
		struct {
			uint64_t token;
			struct disk_key key;
			bool look; /* for diagnosis: a failed read is reported, and does not stop the process */
		} read;
		struct {
			uint64_t token; /* counts up by one with each ACT_WRITE and ACT_DROP of this core */
			bool may_wait;  /* it may be delayed by some milliseconds, to share an fsync */
			uint32_t count;
			const struct disk_put *puts;
		} write;
		struct {
			uint64_t token; /* from the same sequence as write.token */
			uint16_t partition;
			struct slice first, end; /* unless empty, it removes this range of JOURNAL instead */
		} drop;
		struct {
			uint64_t token;
			struct disk_scan scan;
		} scan;
		struct {
			const struct map_desc *map;
		} save_map;
		const struct catalog *catalog; /* take a reference to keep it beyond the actions */
		struct {
			node_id index;
			struct slice address;
		} peer;
		struct {
			const struct msg_timeline *timeline;
		} trace;
		struct {
			enum kv_status status;
			struct slice why;
		} stop;
	};
};

/** The actions of one or more steps, in the order they are to be carried out, and the memory they point to. */
struct actions {
	struct action *items; /* read-only */
	size_t count;         /* read-only */
	size_t capacity;      /* private */
	struct arena arena;   /* private */
	struct blob **held;   /* private: the blobs that actions point into, until actions_reset */
	size_t held_count, held_capacity;
	struct cluster_map *map;       /* private: a list of the maps of ACT_SAVE_MAP */
	struct held_catalog *catalogs; /* private: a list of the catalogs of ACT_CATALOG */
};

void actions_init(struct actions *a);

/** Forgets all actions and gives back what they pointed to. */
void actions_reset(struct actions *a);
void actions_release(struct actions *a);

#endif
