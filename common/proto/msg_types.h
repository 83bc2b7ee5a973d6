/* SPDX-License-Identifier: Apache-2.0 */
/**
 * What messages are made of: versions, records, levels. Included by proto/msg.h, as all of msg_*.h.
 */
#ifndef KV_PROTO_MSG_TYPES_H
#define KV_PROTO_MSG_TYPES_H

#include "base/feature.h"
#include "base/hlc.h"
#include "base/slice.h"
#include "base/status.h"
#include "base/types.h"
#include "collection/type.h"
#include "proto/limits.h"
#include "proto/opcodes.h"

/** Position of a node in the cluster map. */
typedef uint16_t node_id;
#define NODE_NONE ((node_id)0xFFFF)

/** Not in any map: whoever asked to form a cluster and is refused. Only the outside of the core sees it. */
#define NODE_GUEST ((node_id)NODES_MAX)

/**
 * One point in the one order of all values and ballots: compared by hlc, then id. {0,0} means "never written".
 * id is `node << 48 | low 48 bits`: a coordinator uses its own index and 0; an eventual write whose client fixed the time
 * uses node 0xFFFF and 48 bits of the request id's hash, so that every retry is the same version.
 */
struct version {
	hlc_t hlc;
	uint64_t id;
};

/** Names a write for ever, retries included. {0,0} means the client gave none. */
struct request_id {
	uint64_t client; /* a random number that identifies a client instance, or one of its lanes */
	uint64_t seq;    /* rises with each write of that client; the top bits are the flags below */
};

/**
 * Set in seq by clients that have at most one unanswered strong write a key under the same `client`: a later seq then tells
 * that the earlier ones are over, and records need to remember the last one only.
 */
#define REQUEST_LANE (UINT64_C(1) << 63)

/**
 * Set together with REQUEST_LANE by clients that abandon a lane when one of its writes ends in doubt. Every earlier write of the
 * lane then had a definite response before this one was sent, so none of them can have overwritten it.
 */
#define REQUEST_LANE_SETTLED (UINT64_C(1) << 62)

/* Results of strong writes that records keep, besides 0, the sums of ADD and the sizes of APPEND. */
#define RESULT_FAILED    ((uint64_t)INT64_MIN)       /* the condition did not hold */
#define RESULT_CANCELLED ((uint64_t)(INT64_MIN + 1)) /* OUTCOME made sure that it never happens */
#define RESULT_SUM_MIN   (INT64_MIN + 2)             /* least sum of an ADD */

/** An attempt that a record's value was built on. */
struct lineage {
	struct version ver;
	struct request_id rid;
	uint64_t result;
};

/** Whether a transaction has locked a key (replication/model/intent.h). Numbers never change. */
enum record_intent { INTENT_NONE = 0, INTENT_ON_VALUE = 1, INTENT_ON_ABSENT = 2 };

enum { INTENT_SIZE = 84 }; /* bytes at the end of a locked record's value */

enum { LIFE_MARK_SIZE = 16, LIFE_MARKS_SIZE_MAX = NODES_MAX * LIFE_MARK_SIZE };

/** What held writes need to know of a key (replication/model/life.h). Zeroed, the record's origin stands for all of it. */
struct record_life {
	hlc_t born;         /* its last birth: earlier deletes spare the value */
	hlc_t set;          /* when a put last replaced it; 0: never */
	hlc_t deleted;      /* when the key was last deleted; 0: never, or before the last purge */
	hlc_t begun;        /* when an update made it from nothing; 0: a put or delete has followed */
	struct slice marks; /* for each holder, the version of its last write that has landed */
};

/**
 * One copy of a key as a replica stores it and messages carry it (docs/internals/consistency.md).
 * ver 0 means absent; then drop_floor tells up to which version tombstones were dropped.
 */
struct record {
	struct version ver; /* orders the copies of a key; rises also when Paxos stores the same value again */
	struct version org; /* origin: the version that first wrote this value, which clients see */
	bool weak;          /* stored under a newer Paxos promise, so it does not count towards a quorum */
	bool tombstone;
	bool strong;    /* written by a strong operation */
	bool has_value; /* false for a tombstone, and if a message has only the value's hash and size */
	uint32_t value_size;
	struct request_id rid;
	uint64_t result;           /* what a retry of the request `rid` returns */
	uint64_t expires_ms;       /* milliseconds since 1970 on the cluster's clock; 0 = never */
	uint64_t fence;            /* the highest fencing token that the key has seen; 0: none */
	uint64_t value_hash;       /* XXH3 of the value */
	struct version lin_floor;  /* the highest version that was dropped from `lin` */
	const struct lineage *lin; /* lineage: the earlier writes that this value builds on, newest first */
	struct slice value;
	struct record_life life;
	uint32_t lin_count;
	enum record_intent intent;
	enum value_type type; /* set even without has_value; if locked, the type of the committed value */
	bool lacks_lineage;   /* the reply to a READ has left `lin` out, so this copy must not be stored */
};

/** A strong copy, current or overwritten, that is or descends from an attempt asked about. */
struct carrier {
	struct version copy;    /* version of that copy */
	struct version attempt; /* the attempt that the copy is, or descends from */
	uint64_t result;
};

enum msg_level {
	LEVEL_DEFAULT = 0, /* the bucket's, or else eventual; see also policy_resolve */
	LEVEL_EVENTUAL = 1,
	LEVEL_SESSION = 2,
	LEVEL_BOUNDED = 3,
	LEVEL_STRONG = 4,
};

/** ACKS_ANY is the weakest, despite its number: a node that cannot carry the write out holds it (replication/held/held.h). */
enum msg_acks {
	ACKS_DEFAULT = 0,
	ACKS_ONE = 1,
	ACKS_MAJORITY = 2,
	ACKS_ALL = 3,
	ACKS_ANY = 4,
	ACKS_LOCAL = 5, /* a majority in the request's region (replication/model/regions.h) */
	ACKS_EACH = 6,  /* a majority in every region */
	ACKS_LAST = ACKS_EACH,
};

/** True if ACKS refers to regions. */
static inline bool acks_need_regions(enum msg_acks acks) { return acks == ACKS_LOCAL || acks == ACKS_EACH; }

/** How many replicas an eventual read waits for. Numbers never change. */
enum msg_replies {
	REPLIES_DEFAULT = 0,
	REPLIES_ONE = 1,
	REPLIES_MAJORITY = 2,
	REPLIES_ALL = 3,
	REPLIES_LOCAL = 4, /* a majority in the request's region */
	REPLIES_LAST = REPLIES_LOCAL,
};

static inline bool replies_are_several(enum msg_replies replies) { return replies > REPLIES_ONE; }

/** As users write it. Static storage. */
static inline const char *replies_text(enum msg_replies replies)
{
	switch (replies) {
	case REPLIES_DEFAULT:
		return "none";
	case REPLIES_ONE:
		return "1";
	case REPLIES_MAJORITY:
		return "majority";
	case REPLIES_ALL:
		return "all";
	case REPLIES_LOCAL:
		return "local";
	}
	return "unknown";
}

#endif
