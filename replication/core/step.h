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
	usec_t mono_us; /* never goes back: time-outs */
	usec_t wall_us; /* since 1970; may be wrong and may jump: only feeds the hybrid logical clock */
};

/** Tables of the engine as the core sees them. */
enum disk_table { DISK_DATA, DISK_HINT, DISK_META, DISK_LEDGER, DISK_TREE, DISK_INDEX };

/** INDEX uses only `bucket` and `key`. With this `target` they name a mark of its build, not the row of a key. */
#define DISK_INDEX_MARKS 1u

/** A key in one of them. The adapter turns it into bytes (storage/keyspace.h); META uses only `key`, the name; in
    LEDGER `key` is the user's key with a version behind it (replication/replica/ledger_row.h); TREE uses only partition and leaf. */
struct disk_key {
	enum disk_table table;
	uint16_t target; /* HINT and INDEX only */
	uint16_t partition;
	uint16_t leaf;
	uint32_t bucket;
	struct slice key;
};

struct disk_put {
	struct disk_key key;
	bool remove;
	struct slice value;
	struct blob
		*value_in; /* holds the value, for who keeps it without a copy; NULL: it lives as the actions do */
};

struct disk_read {
	uint64_t token;
	bool found;
	bool unreadable; /* of a look: the disk, or the engine, could not give it */
	struct slice value;
};

struct disk_row {
	struct disk_key key;
	struct slice value;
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
	struct slice partitions; /* a bit for each one that is wanted */
};

/** The DATA or LEDGER rows that a client asked for. Others are not returned and count towards no limit. */
struct disk_filter {
	bool on; /* false: all rows */
	bool all_buckets;
	uint32_t bucket;
	struct slice prefix;
	uint32_t tail_size;                               /* a key has at least so many bytes after the prefix */
	bool (*hides)(uint32_t bucket, struct slice key); /* pure, for any thread: rows to leave out; may be NULL */
	uint16_t leaf_end;                                /* only leaves below it; 0: all */
};

/**
 * All rows of a HINT target and partition, of a DATA, LEDGER or TREE partition, or of META, from `after` (exclusive; empty
 * key: the start).
 */
struct disk_scan {
	enum disk_table table;
	uint16_t target;
	uint16_t partition;
	bool onward;   /* HINT, DATA: the rows of later partitions too */
	bool one_leaf; /* DATA: only rows of `leaf` */
	uint16_t leaf;
	bool has_after;
	struct disk_key after;
	struct slice name_end; /* META: only names below it; empty: all */
	struct disk_filter filter;
	struct disk_index_scan index; /* INDEX: in place of all the above */
	uint32_t rows_max;
	uint32_t bytes_max; /* stop once this many bytes of keys and values are in hand */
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

struct node_event {
	enum event_kind kind;
	struct moment now;
	uint64_t holders; /* EV_REQUEST: a bit for each core of this node for which node_core_is_holding */
	union {
		struct {
			uint64_t client;       /* the caller's name for the request, given back in ACT_REPLY */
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
			usec_t began_us; /* monotonic: the disk began to write it; 0: not known */
		} write;
		struct {
			uint64_t token;
			uint32_t count;
			const struct disk_row *rows;
			bool done; /* no row behind the last */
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
			uint32_t disk_free_pct; /* room on the disk, 1 to 100; 0: not known */
			bool disk_tight;        /* so little that the rest is for clients' writes, and moves wait */
			bool disk_low;          /* so little that nothing may grow */
			bool disk_exhausted;    /* so little that not even a purge may store what it needs */
		} tick;
	};
};

enum action_kind {
	ACT_SEND,  /* a message to another node, or to another core of this one; may be lost */
	ACT_REPLY, /* the one answer to an EV_REQUEST */
	ACT_READ,  /* ends in EV_READ_DONE with the token */
	ACT_WRITE, /* atomic, synced; ends in EV_WRITE_DONE. Writes of one core become durable in order */
	ACT_DROP, /* a write that removes all DATA, TREE and LEDGER rows of a partition; a crash may leave some of them */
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
			bool look; /* only to tell: what cannot be read is told and does not stop the process */
		} read;
		struct {
			uint64_t token; /* counts up by one with each ACT_WRITE and ACT_DROP of this core */
			bool may_wait;  /* nobody waits for it: some milliseconds, for others to share its sync */
			uint32_t count;
			const struct disk_put *puts;
		} write;
		struct {
			uint64_t token; /* one of the writes' */
			uint16_t partition;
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
	struct blob **held;   /* private: references given back at reset */
	size_t held_count, held_capacity;
	struct cluster_map *map;       /* private: list, of ACT_SAVE_MAP */
	struct held_catalog *catalogs; /* private: list, of ACT_CATALOG */
};

void actions_init(struct actions *a);

/** Forgets all actions and gives back what they pointed to. */
void actions_reset(struct actions *a);
void actions_release(struct actions *a);

#endif
