/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Messages about keys: what clients ask, what replicas are asked, and what keeps nodes in touch. Included by proto/msg.h.
 */
#ifndef KV_PROTO_MSG_REQUEST_H
#define KV_PROTO_MSG_REQUEST_H

#include "proto/msg_bucket.h"
#include "proto/msg_progress.h"
#include "proto/msg_txn.h"
#include "proto/msg_types.h"
#include "proto/msg_update.h"
#include "proto/msg_watch.h"

enum hello_kind { HELLO_CLIENT = 1, HELLO_PEER = 2, HELLO_KINDS /* their end */ };

/** OP_HELLO and its reply: first frame both ways. */
struct msg_hello {
	enum hello_kind kind;
	uint32_t proto_min, proto_max; /* reply: both are the chosen one */
	uint64_t features;
	struct uuid cluster;        /* zero: none yet */
	struct uuid node;           /* zero for clients */
	node_id index;              /* NODE_NONE for clients and nodes without a map */
	uint64_t incarnation;       /* starts of this node so far */
	uint64_t boot_nonce;        /* random at each start: tells two processes with one identity apart */
	struct slice name;          /* client name and version, or node name */
	struct slice peer_address;  /* where the sender listens for peers; empty for clients */
	struct slice http_address;  /* of its status page, as others reach it; empty: none */
	struct slice redis_address; /* the same for its Redis port */
	uint64_t map_epoch;
	uint32_t frame_size_max;
	uint32_t window; /* requests the sender accepts unanswered */
	uint32_t shards;
	struct slice auth_mechanisms; /* space separated */
	struct progress_marks marks;  /* between nodes: the receiver's, and in a request the sender's own */
	enum kv_status status;        /* reply only: KV_OK, or why the connection is refused */
	struct slice message;         /* reply only */
	struct slice user;            /* reply only: whom the client's certificate names; empty: nobody */
	uint32_t span_us;             /* reply only: round trip to the farthest peer; 0 within one data centre */
};

/** W3C trace context. trace_id zero: none. */
struct trace_context {
	uint64_t trace_hi, trace_lo, span;
	bool sampled;
};

static inline bool trace_is_none(const struct trace_context *t) { return t->trace_hi == 0 && t->trace_lo == 0; }

/** What a stretch of a request's time was spent on. Numbers never change. */
enum span_kind {
	SPAN_REQUEST = 1, /* a client's request, at its coordinator */
	SPAN_QUEUE = 2,   /* it had arrived and was not taken up */
	SPAN_BACKOFF = 3, /* a pause before the next try */
	SPAN_TURN = 4,    /* behind other strong writes of this core on the key */
	SPAN_READ = 5,    /* and what follows: a round of messages to replicas */
	SPAN_COPY = 6,
	SPAN_PREPARE = 7,
	SPAN_ACCEPT = 8,
	SPAN_DIRECT = 9,
	SPAN_PUSH = 10,
	SPAN_FORWARD = 11, /* to another node, which carried it out */
	SPAN_SCAN = 12,    /* a page, from this node's disk */
	SPAN_REPLICA = 13, /* a message to a replica and its answer */
	SPAN_SERVE = 14,   /* the same, at the replica */
	SPAN_DISK = 15,    /* the record was read */
	SPAN_COMMIT = 16,  /* writes of others kept the disk busy */
	SPAN_SYNC = 17,    /* until it was durable */
};

/** "request", "queue"; "unknown" for others. Static storage. */
const char *span_name(enum span_kind kind);

struct timeline_span {
	enum span_kind kind;
	uint32_t parent; /* index of an earlier one; of the first: 0 */
	node_id node;    /* where */
	node_id peer;    /* REPLICA, FORWARD: who was asked; NODE_NONE */
	usec_t start_us; /* since the request came to the node that tells */
	usec_t took_us;
	bool open;       /* it had not ended when this was told; took_us is until then */
	uint32_t result; /* REPLICA: enum replica_answer; REQUEST, FORWARD: enum kv_status; only if !open */
	uint64_t id;     /* W3C span id; stays on the node. 0: told by another node, which has a span of its own */
};

/** Where the time of one request went, as its coordinator saw it; spans[0] is the whole. Or of one served as a replica. */
struct msg_timeline {
	struct trace_context context; /* span: of the parent of spans[0], 0: none. The trace id is never 0 */
	uint64_t span;                /* id of spans[0] */
	node_id node;
	uint16_t opcode;
	enum msg_level level;
	uint16_t partition;
	uint64_t epoch;
	struct version ballot; /* the last one, or the version put without one */
	uint32_t rounds;       /* of messages to replicas */
	enum kv_status status;
	bool in_doubt;
	usec_t took_us; /* until the answer */
	uint32_t span_count;
	const struct timeline_span *spans;
	uint32_t left_out;   /* events that there was no room for */
	usec_t arrived_us;   /* monotonic; stays on the node */
	bool slow;           /* it took longer than it should; stays on the node */
	uint64_t token;      /* of the EV_REQUEST; 0 if another node asked. Stays on the node */
	struct slice client; /* who sent a slow request, as the host describes it. Stays on the node */
};

enum { FEATURE_RANGE = 3 };

/** What RANGE takes besides the prefix, cursor and limit of SCAN. proto/key_range.h combines the bounds. */
struct msg_range {
	struct slice from;       /* inclusive; empty: no bound */
	struct slice to;         /* exclusive; empty: no bound */
	bool reverse;            /* descending order; `from` is still the lower bound */
	bool keys_only;          /* the items have no values; GET: see msg_result.value_size */
	struct slice partitions; /* LIST: a bit for each partition to list, lowest bit first */
};

/** What a read makes of a collection in pages. Numbers never change. */
enum msg_large {
	LARGE_REFUSE = 0, /* its whole value, and KV_TOO_LARGE above limits.value_size */
	LARGE_OMIT = 1,   /* the same, but an empty value in place of that status */
	LARGE_PAGES = 2,  /* GET: its root, or the pages that the request's value names */
	LARGE_WHOLE =
		3, /* TXN, set by nodes: the core itself does as LARGE_REFUSE says. Otherwise it returns roots */
};

enum { LARGE_REF_SIZE = 24, LARGE_REFS_MAX = 128 }; /* of LARGE_PAGES: a tree, a number and a stamp each */

/** A client's request: every opcode 0x01xx. */
struct msg_request {
	uint32_t bucket; /* 0 = default */
	struct slice key;
	struct slice value;   /* PUT, CAS, APPEND, UPDATE: raw bytes outside the meta part */
	uint64_t value_hash;  /* XXH3 of value computed by the client; 0 = none given */
	enum value_type type; /* PUT, CAS, UPDATE_SET: of the value, which the node validates */
	bool typed;           /* the sender understands types; others never get a collection (proto/untyped.h) */
	enum msg_level level;
	enum msg_acks acks;
	enum msg_large large;
	/* A strong SCAN of all buckets: the replicas that it reads first raise their promise floor to it; 0: none. */
	hlc_t after;  /* strong writes: no earlier eventual write of the client has a later t0; 0: assume t0 */
	bool no_sync; /* eventual PUT, DEL: acks counts replicas that have it in memory */
	uint32_t deadline_ms;  /* remaining when sent; 0 = DEADLINE_DEFAULT_MS */
	uint32_t staleness_ms; /* LEVEL_BOUNDED */
	uint64_t defaults;     /* of the bucket, as the client applied them (msg_bucket.h); 0: it relies on none */
	struct defaults_open open;
	struct request_id rid;
	hlc_t t0;         /* the client's reading of the cluster's clock before its first try; 0 = none */
	uint32_t attempt; /* 0 on the first try, counts retries */
	uint64_t ttl_ms;  /* 0 = keep for ever */
	uint64_t fence;
	uint32_t standby_token; /* of the client that writes to a standby; 0: any other */
	bool has_expected;
	struct version expected; /* {0,0} with has_expected: the key must be absent */
	bool has_expected_hash;
	uint64_t expected_hash; /* XXH3 that the present value must have */
	bool if_present;
	bool recallable; /* TXN: refuse it if its results are too large for a retry to get them */
	int64_t delta;   /* ADD, UPDATE */
	struct msg_update update;
	struct slice session; /* token */
	struct trace_context trace;
	bool timeline_wanted;
	bool receipt_wanted;
	bool forwarded; /* sent on by a node that is not a replica; never sent on again */
	bool awaits_held; /* waits for this node's held write of the key, or without a key for all. Stays on the node */
	/* SCAN: of one partition, on the node asked. RANGE: of all; `partition` only picks the shard that merges. */
	uint16_t partition;
	struct slice cursor; /* from the page before; SCAN: opaque; RANGE: a key */
	struct slice prefix;
	uint32_t limit;   /* items; 0 = SCAN_ITEMS_MAX */
	bool raw;         /* also tombstones, expired and weak copies: what is on this replica */
	bool all_buckets; /* keys of every bucket; `bucket` is ignored */
	bool fences;      /* strong SCAN: also deleted keys that have a fencing token, as tombstones */
	struct msg_range range;
	struct msg_watch watch;
	struct msg_txn txn;
};

/** True for the base and the changes of an archive, which have roots and hidden keys as they are stored. */
static inline bool request_lists_pages(uint16_t opcode, const struct msg_request *r)
{
	return r->all_buckets && r->prefix.size == 0 && (opcode == OP_WATCH || (opcode == OP_SCAN && r->fences));
}

struct receipt_replica {
	node_id node;
	struct version ver;
	enum kv_status status; /* KV_OK answered in time; otherwise why not */
};

struct msg_receipt {
	enum msg_level asked, achieved;
	struct version version;
	uint64_t epoch;
	uint32_t acks, hinted;
	uint32_t rounds; /* phases of messages it took */
	uint32_t staleness_ms;
	bool repaired;
	bool no_sync; /* a write that did not wait for the disks: acks counts replicas that have it in memory */
	uint32_t replica_count;
	struct receipt_replica replicas[ROW_MAX];
};

struct scan_item {
	struct slice key;
	struct slice value;
	struct version ver, org;
	uint64_t expires_ms;
	uint64_t value_hash;
	bool tombstone, weak, strong;
	uint32_t
		cause; /* LEDGER: enum ledger_cause; org is then the version it lost to, expires_ms the entry's end */
	uint32_t bucket;      /* SCAN and WATCH with all_buckets */
	uint32_t event;       /* WATCH: enum watch_event */
	uint64_t fence;       /* SCAN, WATCH with all_buckets: highest fencing token of the key; 0 = none */
	enum value_type type; /* also where the value is left out */
};

/** Why an eventual value is in the ledger. Numbers never change. */
enum ledger_cause {
	LEDGER_LATE = 1,        /* a newer version was here when it came */
	LEDGER_OVERWRITTEN = 2, /* an eventual write that had not seen it took its place */
	LEDGER_STRONG = 3,      /* a strong write took its place at about the same time */
};

/** What became of a write, as OUTCOME tells. Numbers never change. */
enum msg_outcome {
	OUTCOME_NONE = 0,
	OUTCOME_COMMITTED = 1,
	OUTCOME_NOT_APPLIED = 2, /* and never will be */
	OUTCOME_EXPIRED = 3,     /* too long ago to tell */
};

/** The answer to a msg_request. */
struct msg_result {
	enum kv_status status;
	bool in_doubt; /* a write that may have been applied */
	uint32_t retry_after_ms;
	struct slice message;   /* what, why, what next; may be empty */
	struct version version; /* org of the value read or written */
	struct slice value;
	uint32_t
		value_size; /* GET with keys_only: of the value that was left out. Nodes of 0.2.0 return the value. */
	enum value_type
		type; /* of the value that was read, or that a refused write found; also if it is left out */
	uint64_t value_hash;
	uint64_t expires_ms;
	enum msg_outcome outcome; /* OUTCOME */
	uint64_t fence;           /* a GET for the change feed: highest fencing token of the key */
	struct msg_update_result update;
	struct msg_txn_result txn;
	uint32_t staleness_ms; /* reads: the value is at most that old, rounded up; 0 = not known */
	bool try_other;        /* another replica may be better connected */
	bool held;             /* the write, or the value read, is a held write (ACKS_ANY) */
	uint16_t row_count;    /* with KV_STALE: the replicas of the key's partition */
	node_id row[ROW_MAX];
	uint64_t defaults; /* with KV_STALE: those of the bucket, if the request named others */
	struct slice session;
	const struct msg_receipt *receipt;   /* NULL: none */
	const struct msg_timeline *timeline; /* the same */
	/* SCAN, LEDGER, RANGE, WATCH */
	uint32_t item_count;
	const struct scan_item *items;
	struct slice cursor; /* empty: the partition, or the range, is done */
	bool all_buckets;    /* SCAN: the request's all_buckets was honoured; older nodes ignore it */
};

enum { FEATURE_SPLICE = 4 };

/** The first KEPT bytes of a value are left out of the message, because the record with version BASE begins with them. */
struct msg_splice {
	struct version base;
	uint32_t kept; /* 0: the value is whole */
};

/** Coordinator to replica: READ, PREPARE, ACCEPT, COPY, PUSH. */
struct msg_replica {
	uint16_t partition;
	uint32_t bucket;
	struct slice key;
	uint32_t deadline_ms; /* remaining when sent */
	bool want_value;      /* READ: answer the value, not only its hash */
	bool no_sync;         /* PUSH, READ: the answer need not wait for the disk */
	bool adopts;          /* ACCEPT: it keeps the origin of a record that was not known to be stable */
	bool keep;            /* PUSH: the replica answers for this eventual write until a quorum has it */
	bool search;          /* PREPARE: also look among the ancestors that the lineage has dropped */
	bool hinted;          /* PUSH: replay of a hint */
	bool transfer; /* PUSH: of a move or a tombstone session. Only from a core to itself, never on the wire */
	bool purge; /* PUSH: removes the record, if it is still this version. Only from a core to itself as well */
	struct version ballot; /* PREPARE. UNLIST: the origin of the deletion */
	struct request_id rid; /* PREPARE: look this request up */
	uint32_t attempt_count;
	const struct version *attempts;
	struct record record;     /* ACCEPT, COPY, PUSH */
	uint64_t read_epoch;      /* PUSH: epoch of the row the copy was read under */
	bool direct;              /* ACCEPT: no ballot was prepared for it */
	struct version next;      /* ACCEPT: ballot to promise with the store; {0,0} none */
	struct msg_splice splice; /* ACCEPT */
	uint32_t value_max;       /* PREPARE: a larger value is not wanted; 0: any size */
	struct trace_context trace;
};

/** Where a replica's time went. */
struct served_time {
	uint32_t queue_us;  /* until the request was taken up */
	uint32_t disk_us;   /* until the record was read */
	uint32_t commit_us; /* until the disk began to write */
	uint32_t sync_us;   /* until it was durable */
};

enum replica_answer {
	ANSWER_RECORD = 1,  /* READ: record, or absent (ver 0) with drop_floor */
	ANSWER_PROMISE = 2, /* PREPARE: the same plus carriers and memory_floor */
	ANSWER_ACK = 3,     /* ACCEPT, COPY */
	ANSWER_REJECT = 4,  /* PREPARE, ACCEPT, COPY */
	ANSWER_STORED = 5,  /* PUSH */
	ANSWER_OLD = 6,     /* PUSH: an equal or newer version is here */
	ANSWER_EPOCH = 7,   /* the map epoch of the request is too old or I am no member */
	ANSWER_CLOCK = 8,   /* the version is too far ahead of my clock */
	ANSWER_BUSY = 9,    /* a limit was reached; nothing was done */
};

struct msg_replica_reply {
	uint16_t partition;
	enum replica_answer answer;
	struct record record; /* RECORD, PROMISE */
	struct version drop_floor;
	struct version
		promise; /* REJECT, ACK; OLD, PROMISE: the seal, if what was pushed or asked about is below it and newer than the copy here */
	struct version stored; /* REJECT, ACK, STORED, OLD: version now here */
	bool above, no_promise,
		out; /* REJECT, as in docs/internals/consistency.md. STORED, OLD: above, the value here has an older origin; out, it is a weak copy */
	bool no_room;                /* BUSY: the disk is nearly full, and the record would take more of it */
	bool no_base;                /* BUSY: the spliced record cannot be made whole here */
	struct version memory_floor; /* PROMISE */
	struct version searched; /* PROMISE: no ancestor of the record above it was asked about; none: not known */
	uint32_t carrier_count;
	const struct carrier *carriers;
	uint64_t config_epoch;     /* EPOCH: epoch of the partition's row here */
	struct served_time served; /* zero unless the request has a trace */
};

#define PING_BACKLOG_MAX 8u /* target nodes whose pending hints one heartbeat reports */

/** The pending hints of one core, by target node. Only status views use it. */
struct hint_backlog {
	uint32_t count;
	struct {
		uint32_t target, pending;
	} items[PING_BACKLOG_MAX];
};

/** OP_HEARTBEAT and reply: every PING_INTERVAL_US between cores. */
struct msg_heartbeat {
	uint64_t seq;
	usec_t sent_us; /* sender's monotonic clock, echoed */
	uint64_t incarnation;
	uint64_t map_epoch;
	uint32_t health; /* 0 best to 7 */
	uint32_t queue_us;
	uint32_t disk_p99_us;
	uint32_t disk_free_pct;
	bool disk_low; /* no record that grows is stored */
	bool disk_stalled;
	bool starting; /* the sender's core does not count in its quorums yet */
	hlc_t stored_hlc; /* what the sender acknowledged before this reading of its clock is at the receiver; 0 = unknown */
	uint32_t shards; /* cores of the sender */
	bool drained; /* a node that leaves: this core of it has no partition, and no hint or mark for others, any more */
	uint32_t quorum_us;          /* round trip to the sender's nearest quorum; 0 within one data centre */
	uint32_t core;               /* which of the sender's cores tells so */
	struct hint_backlog backlog; /* empty in replies, and from older versions */
};

/** OP_HINT_OPEN: how much a sender wants to replay; the reply grants. */
struct msg_hint {
	uint64_t pending;
	uint32_t granted; /* keys that may be pushed now; 0 = ask later */
	uint32_t pace_ms; /* ask again after */
	/* The sender leaves PARTITION: the receiver is to remember that it owes TARGET all of it. Reply: granted 1, it does. */
	bool mark;
	uint16_t partition;
	node_id target;
};

#endif
