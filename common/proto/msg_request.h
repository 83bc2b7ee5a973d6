/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Messages about keys: what clients ask, what replicas are asked, and what keeps nodes in touch. Included by proto/msg.h.
 */
#ifndef KV_PROTO_MSG_REQUEST_H
#define KV_PROTO_MSG_REQUEST_H

#include "base/siphash.h"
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
	uint32_t proto_min, proto_max; /* the protocol versions offered; in the reply, both are the chosen one */
	uint64_t features;
	struct uuid cluster;        /* zero: none yet */
	struct uuid node;           /* zero for clients */
	node_id index;              /* NODE_NONE for clients and nodes without a map */
	uint64_t incarnation;       /* how often the sending node has started */
	uint64_t boot_nonce;        /* random at each start: tells two processes with one identity apart */
	struct slice name;          /* client name and version, or node name */
	struct slice peer_address;  /* where the sender listens for peers; empty for clients */
	struct slice http_address;  /* where others reach the sender's status page; empty: it has none */
	struct slice redis_address; /* the same for its Redis port */
	uint64_t map_epoch;
	uint32_t frame_size_max;
	uint32_t window; /* how many requests the receiver may have in flight to the sender */
	uint32_t shards;
	struct slice auth_mechanisms; /* space separated */
	struct progress_marks marks;  /* between nodes: progress marks that reveal a reverted disk */
	enum kv_status status;        /* reply only: KV_OK, or why the connection is refused */
	struct slice message;         /* reply only */
	struct slice user;            /* reply only: the user in the client's certificate; empty: none */
	uint32_t span_us;             /* reply only: round trip to the farthest peer; 0 within one data centre */
	uint32_t region;              /* reply only: that of the node, by region_id; 0: the cluster has none */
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
	uint32_t parent; /* the index of the enclosing span; 0 in the first span */
	node_id node;    /* the node that spent the time */
	node_id peer;    /* REPLICA, FORWARD: the node that was asked; otherwise NODE_NONE */
	usec_t start_us; /* counted from the request's arrival at the reporting node */
	usec_t took_us;
	bool open;       /* still running when it was reported; took_us is the time so far */
	uint32_t result; /* REPLICA: enum replica_answer; REQUEST, FORWARD: enum kv_status; only if !open */
	uint64_t id;     /* not sent: the W3C span ID; 0 in a span that another node reported */
};

/** Where the time of one request went, as its coordinator saw it; spans[0] is the whole. Or of one served as a replica. */
struct msg_timeline {
	struct trace_context context; /* always has a trace ID; its span is the parent of spans[0], or 0 */
	uint64_t span;                /* id of spans[0] */
	node_id node;
	uint16_t opcode;
	enum msg_level level;
	enum msg_replies replies;
	uint16_t partition;
	uint64_t epoch;
	struct version ballot; /* the last Paxos ballot, or the version of a write that needed none */
	uint32_t rounds;       /* round trips to the replicas */
	enum kv_status status;
	bool in_doubt;
	usec_t took_us; /* from the request's arrival to its response */
	uint32_t span_count;
	const struct timeline_span *spans;
	uint32_t left_out;   /* how many events did not fit into `spans` */
	usec_t arrived_us;   /* not sent: the arrival on the monotonic clock */
	bool slow;           /* not sent: the request counts as slow */
	uint64_t token;      /* not sent: identifies the EV_REQUEST; 0 if another node asked */
	struct slice client; /* not sent: describes the client of a slow request */
};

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

/** Asks a node to serve a key without its quorum (replication/held/holder.h). Numbers never change. */
enum msg_hold {
	HOLD_NONE = 0,
	HOLD_FIRST = 1, /* unless the key has a quorum again. This is the only one that a client may send */
	HOLD_CHECK = 2, /* answer whether the write could be held, and hold nothing */
	HOLD_REST = 3,  /* whether the key has a quorum or not */
};

/** How the Redis port wants a write to be treated. */
enum request_wish {
	WISH_PATIENT = 1, /* it waits beyond the deadline for the time that large values take */
	WISH_PRIVATE = 2, /* TXN: its request ID stays in this node, and a retry brings msg_local.doubt */
};

#define ROOM_ANY UINT32_MAX

/** Where the outcome of a transaction with WISH_PRIVATE is to be found (replication/txn/private_record.h). */
struct msg_doubt {
	struct request_id record; /* none: there is no doubt */
	struct version attempt;   /* none: the record belongs to the transaction alone, and any attempt counts */
};

/**
 * The fields of a request or result that are not on the wire. Inside a node they reach any shard as a whole (server/shard/parcel.h),
 * so they must not be pointers or slices. They are zero in what a client or another node sent.
 */
struct msg_local {
	bool awaits_held; /* request: wait for this node's held write of the key; without a key, for all */
	bool skips_held;  /* GET: read the replicas, as if this node held nothing */
	bool derived;     /* PUT, DEL with `hold`: see replication/model/derived.h. The next four go with it */
	bool read_value;  /* the read of `expected` has found a value */
	bool is_blind;    /* the result would be the same without the read */
	bool read_held; /* the read has returned a held write. In a result: update.existed is about the one that was replaced */
	uint16_t read_ms; /* it began at most so long ago; UINT16_MAX: at any time */
	uint16_t wishes;  /* strong writes: bits of enum request_wish */
	uint32_t
		room; /* request: bytes of memory that its sender holds for it (replication/core/room.h), or ROOM_ANY */
	struct msg_doubt doubt; /* of a result that is in doubt, and of its retry */
};

/** The place of a strong write among those that its client pipelines (replication/op/chain.h). */
struct msg_chain {
	uint64_t id;    /* random; 0: it is in no chain */
	uint32_t index; /* counts from 1 */
};

/** A client's request: every opcode 0x01xx. */
struct msg_request {
	uint32_t bucket; /* 0 = default */
	uint32_t region; /* of ACKS_LOCAL and REPLIES_LOCAL, by region_id; 0: that of its first node */
	struct slice key;
	struct slice value;   /* PUT, CAS, APPEND, UPDATE: the value or the operand */
	uint64_t value_hash;  /* XXH3 of value computed by the client; 0 = none given */
	enum value_type type; /* PUT, CAS, UPDATE_SET: the value's type, which the node validates */
	bool typed;           /* the sender understands types; others never get a collection (proto/untyped.h) */
	bool replies_open;    /* `replies` is only a default, which other levels ignore; see also bucket/policy.c */
	enum msg_level level;
	enum msg_acks acks;
	enum msg_replies replies; /* see request_replies */
	enum msg_large large;
	/* A strong SCAN of all buckets: the replicas that it reads first raise their promise floor to it; 0: none. */
	hlc_t after;  /* strong writes: the highest t0 of the client's earlier eventual writes; 0: same as t0 */
	bool no_sync; /* eventual PUT, DEL: replicas acknowledge before their fsync */
	uint32_t deadline_ms;  /* the time left when it was sent; 0: DEADLINE_DEFAULT_MS */
	uint32_t staleness_ms; /* LEVEL_BOUNDED: how out of date the value may be */
	uint64_t defaults;     /* the bucket's defaults that the client applied (msg_bucket.h); 0: none */
	struct defaults_open open;
	struct request_id rid;
	hlc_t t0;               /* the client's reading of the cluster's clock before its first try; 0 = none */
	uint32_t attempt;       /* 0 on the first try, counts retries */
	uint32_t window_ms;     /* strong writes: the direct window (request_facts.h); 0: the longest */
	uint64_t ttl_ms;        /* 0 = keep for ever */
	uint64_t fence;         /* a fencing token: the write is refused if the key has seen a higher one */
	uint32_t standby_token; /* entitles the client to write to a standby cluster; 0 from other clients */
	bool has_expected;
	struct version expected; /* {0,0} with has_expected: the key must be absent */
	bool has_expected_hash;
	uint64_t expected_hash; /* XXH3 that the present value must have */
	bool if_present;
	bool recallable; /* TXN: refuse it if its results are too large for a retry to get them */
	int64_t delta;   /* ADD, UPDATE: the increment */
	struct msg_update update;
	struct slice session; /* the session token (proto/session_token.h) */
	struct trace_context trace;
	bool timeline_wanted;
	bool receipt_wanted;
	bool forwarded; /* a node has forwarded it, so it is not forwarded again */
	bool available; /* it is at that level, whatever `level` says: a GET reads a quorum while there is one */
	bool may_hold;  /* at level available, it may be served without a quorum, and then merges */
	bool searching; /* OUTCOME: the user has not named this bucket; the library asks all */
	bool apart; /* TXN: its steps are independent gets, of which the node may skip any (replication/txn/read_apart.h) */
	enum msg_hold hold;
	struct msg_chain chain;
	struct slice head; /* HOLD, LAND, LOSER: what the held write or the loser has besides its value */
	struct msg_local local;
	/* SCAN: of one partition, on the node asked. RANGE: of all; `partition` only picks the shard that merges. */
	uint16_t partition;
	struct slice cursor; /* from the page before; SCAN: opaque; RANGE: a key */
	struct slice prefix;
	uint32_t limit;   /* items; 0 = SCAN_ITEMS_MAX */
	bool raw;         /* list all that this replica stores, including tombstones, expired and weak copies */
	bool all_buckets; /* keys of every bucket; `bucket` is ignored */
	bool fences;      /* strong SCAN: also deleted keys that have a fencing token, as tombstones */
	bool minds_locks; /* LIST, raw SCAN: as in msg_replica. Level strong implies it */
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
	enum msg_replies replies; /* that an eventual read asked for */
	struct version version;
	uint64_t epoch;
	uint32_t acks, hinted;
	uint32_t rounds; /* round trips to the replicas */
	uint32_t staleness_ms;
	bool repaired;
	bool no_sync;   /* the replicas in `acks` acknowledged the write before their fsync */
	bool available; /* the levels say eventual, and stand for available */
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
	/* LEDGER: enum ledger_cause; `org` is then the winner, and `expires_ms` the entry's expiry. */
	uint32_t cause;
	bool kept; /* LEDGER: a loser, which stays until it is dismissed. `expires_ms` is that of its value */
	struct version read;  /* LEDGER: the origin that a loser had read; {0,0}: none */
	uint32_t bucket;      /* SCAN and WATCH with all_buckets */
	uint32_t event;       /* WATCH: enum watch_event */
	uint64_t fence;       /* SCAN, WATCH with all_buckets: highest fencing token of the key; 0 = none */
	enum value_type type; /* set even if the value is left out */
	uint64_t full_size;   /* SCAN, RANGE: of a value that is left out; an estimate for a large collection */
};

/** Why an eventual value is in the ledger. Numbers never change. */
enum ledger_cause {
	LEDGER_LATE = 1,         /* a newer version was here when it came */
	LEDGER_OVERWRITTEN = 2,  /* an eventual write that had not seen it took its place */
	LEDGER_STRONG = 3,       /* a strong write took its place at about the same time */
	LEDGER_BASE_CHANGED = 4, /* a held write yielded to one that it had not seen */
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
	struct slice message;   /* explains a failure to a person; may be empty */
	struct version version; /* the origin (record.org) of the value that was read or written */
	struct slice value;
	uint32_t value_size;  /* of what is left out: for keys_only, or with KV_OVERLOADED for lack of memory */
	enum value_type type; /* the type that a read or a refused write found, even without the value */
	uint64_t value_hash;
	uint64_t expires_ms;
	enum msg_outcome outcome; /* OUTCOME: what became of the write in question */
	uint64_t fence;           /* a GET for the change feed: highest fencing token of the key */
	struct msg_update_result update;
	struct msg_txn_result txn;
	uint32_t staleness_ms; /* reads: the value is at most that old, rounded up; 0 = not known */
	bool try_other;        /* another replica may be better connected */
	bool held;             /* the write, or the value read, is a held write (ACKS_ANY) */
	bool can_hold; /* with KV_UNAVAILABLE: nothing was tried, and the request may be sent with HOLD_FIRST */
	bool busy;     /* the request waited long behind others, while a quorum was working */
	uint16_t row_count; /* with KV_STALE: the size of `row`, which is the key's replica set */
	node_id row[ROW_MAX];
	uint64_t defaults; /* with KV_STALE: the bucket's defaults, if the request assumed others */
	struct slice session;
	const struct msg_receipt *receipt;   /* NULL: none */
	const struct msg_timeline *timeline; /* NULL: none */
	struct msg_local local;
	/* SCAN, LEDGER, RANGE, WATCH */
	uint32_t item_count;
	const struct scan_item *items;
	struct slice cursor; /* where the next page begins; empty after the last page */
	bool all_buckets;    /* SCAN: the request's all_buckets was honoured */
};

/** Both ends of a value are left out of the message, because the record with version BASE has the same. */
struct msg_splice {
	struct version base;
	uint32_t kept, kept_end; /* bytes at the start, and at the end */
};

/** 0: the value is whole. */
static inline size_t msg_splice_size(struct msg_splice splice) { return (size_t)splice.kept + splice.kept_end; }

/** The coordinator's own record, which spares a replica with the same digest its read (replication/replica/offer.h). */
struct msg_offer {
	uint64_t digest;     /* of the key's leaf; 0: there is no offer */
	struct slice head;   /* the record as stored, without its value; empty: the key is absent */
	uint32_t value_size; /* of that value */
	bool missed;         /* never sent: there was an offer, but the request has waited for the disk */
};

/** Coordinator to replica: READ, PREPARE, ACCEPT, COPY, PUSH. */
struct msg_replica {
	uint16_t partition;
	uint32_t bucket;
	struct slice key;
	uint32_t deadline_ms; /* the time left when it was sent */
	bool want_value;      /* READ, PREPARE: return the value, not only its hash */
	bool no_sync;     /* PUSH, READ: the reply need not wait for the fsync. ACCEPT: the fsync may be delayed */
	bool adopts;      /* ACCEPT: it keeps the origin of a record that was not known to be stable */
	bool keep;        /* PUSH: the replica must preserve this eventual write until a quorum has it */
	bool search;      /* PREPARE: also look among the ancestors that the lineage has dropped */
	bool hinted;      /* PUSH: replay of a hint */
	bool transfer;    /* PUSH, never sent: a partition move or a tombstone purge copies the record */
	bool purge;       /* PUSH, never sent: remove the record if it still has this version */
	bool minds_locks; /* READ: the reply must show a write that a lock's holder has committed */
	struct version ballot; /* PREPARE: the ballot to promise. UNLIST: the origin of the deletion */
	struct request_id rid; /* PREPARE: report the copies that descend from this request or `attempts` */
	uint32_t attempt_count;
	const struct version *attempts;
	struct record record;     /* ACCEPT, COPY, PUSH */
	uint64_t read_epoch;      /* PUSH: the epoch of the replica set when the copy was read */
	bool direct;              /* ACCEPT: a blind write, which has skipped PREPARE */
	struct version next;      /* ACCEPT: also promise this ballot, to save the next PREPARE; {0,0}: none */
	struct msg_splice splice; /* ACCEPT */
	uint32_t value_max;       /* PREPARE: a larger value may be left out of the reply; 0: no limit */
	uint32_t lineage_max;     /* READ: a longer lineage may be left out of the reply; 0: no limit */
	struct version holder;    /* PREPARE, ACCEPT, PUSH: it passes a lock of this attempt; {0,0}: none */
	struct msg_offer offer;
	struct trace_context trace;
};

/** Where a replica's time went. */
struct served_time {
	uint32_t queue_us;  /* waiting for the shard */
	uint32_t disk_us;   /* reading the record */
	uint32_t commit_us; /* waiting for the disk to begin the write */
	uint32_t sync_us;   /* writing, including the fsync */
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
	ANSWER_LOCKED = 10, /* a transaction has locked the key; nothing was done */
};

struct msg_replica_reply {
	uint16_t partition;
	enum replica_answer answer;
	struct record record;      /* RECORD, PROMISE */
	struct version drop_floor; /* with an absent record: tombstones up to this version may be purged */
	/* REJECT, ACK: the promised ballot. OLD, PROMISE: the partition's seal, if it bars the version in question. */
	struct version promise;
	struct version stored; /* REJECT, ACK, STORED, OLD: the version that the replica has now */
	/* REJECT: a newer version is stored. OLD: a newer version with an older origin. PROMISE: see acceptor_prepare. */
	bool above;
	bool no_promise; /* REJECT: the cause was not a promise */
	bool out;        /* REJECT: no strong copy here descends from the attempt. STORED, OLD: the copy is weak */
	bool no_room;    /* BUSY: the disk is nearly full, and the record would take more of it */
	bool no_base;    /* BUSY: the replica lacks the base of the splice, so send the whole value */
	bool offer_missed;           /* the replica has read its disk in spite of an offer */
	bool is_stuck;               /* LOCKED: the lock cannot end, because its record has no quorum */
	struct version memory_floor; /* PROMISE: overwritten copies up to this version may be forgotten */
	struct version searched;     /* PROMISE: no ancestor above this version matches; {0,0}: unknown */
	uint32_t carrier_count;
	const struct carrier *carriers;
	uint64_t config_epoch;     /* EPOCH: the epoch of the replica set, as this replica knows it */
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

/** How far the copies that a node has shown to sessions have spread (replication/op/watermark.h). A field that is 0 says nothing. */
struct session_watermark {
	uint64_t on_quorum;  /* those below this position are on a quorum */
	uint64_t on_all;     /* those below this one are on all replicas, where the node is still one */
	uint64_t left_epoch; /* all are on a quorum in the partitions that it had left by this map */
};

/** The key of the digests (replication/peers/one_read.h). Zeroed, there is none. */
struct digest_secret {
	struct siphash_key key;
	usec_t drawn_us; /* wall clock */
};

/** OP_HEARTBEAT and reply: every PING_INTERVAL_US between cores. */
struct msg_heartbeat {
	uint64_t seq;
	usec_t sent_us; /* sender's monotonic clock, echoed */
	uint64_t incarnation;
	uint64_t map_epoch;
	uint32_t health; /* the sender's health score, from 0 (best) to 7 */
	uint32_t queue_us;
	uint32_t disk_p99_us;
	uint32_t disk_free_pct;
	bool disk_low; /* the sender's disk is nearly full, so it refuses writes that need more space */
	bool disk_stalled;
	bool holds_nothing; /* in a reply: no shard of the sender has a held write */
	bool starting;      /* the sender's core does not count in its quorums yet */
	bool building;      /* the sender's core is building its Merkle trees or its key index */
	hlc_t stored_hlc;   /* the receiver has all that the sender acknowledged before this time; 0: unknown */
	uint32_t shards;    /* how many shards the sender has */
	uint32_t
		lock_age_ms; /* in a reply: transactions of this age may have committed more than stored_hlc says */
	bool drained;        /* the sender is leaving, and this shard has no partitions or hints left */
	uint32_t quorum_us;  /* round trip to the sender's nearest quorum; 0 within one data centre */
	uint32_t core;       /* the sending shard */
	struct hint_backlog backlog;        /* empty in replies */
	struct digest_secret secret;        /* none: the sender takes no offers */
	uint32_t disk_read_us;              /* how long the sender's store takes for a record; 0: unknown */
	bool offer_was_wrong;               /* the sender has found an offer that its disk contradicts */
	bool has_bad_link;                  /* some peer of the sender is alive, but does not respond to it */
	bool stopping;                      /* the sender is about to shut down */
	struct session_watermark watermark; /* of the sender's whole node */
};

/** OP_HINT_OPEN: how much a sender wants to replay; the reply grants. */
struct msg_hint {
	uint64_t pending;
	uint32_t granted; /* keys that may be pushed now; 0 = ask later */
	uint32_t pace_ms; /* how long to wait before asking again */
	/* The sender leaves `partition`, and asks the receiver to repair all of it on `target`. granted = 1 confirms. */
	bool mark;
	uint16_t partition;
	node_id target;
};

#endif
