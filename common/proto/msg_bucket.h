/* SPDX-License-Identifier: Apache-2.0 */
/**
 * What requests and replies say about named buckets: their defaults, and how much they hold. Included by proto/msg.h.
 */
#ifndef KV_PROTO_MSG_BUCKET_H
#define KV_PROTO_MSG_BUCKET_H

#include "base/bytes.h"
#include "proto/msg_catalog.h"

/*
 * The parts of a policy that a client applies by itself, packed for the field `defaults` of requests and results.
 * Bit 0 is always set, so a bucket without a policy has the value DEFAULTS_NONE.
 */
enum {
	DEFAULTS_NONE = 1,
	DEFAULTS_STRONG_WRITES = 2,
	DEFAULTS_ACKS_AT = 2,      /* 2 bits */
	DEFAULTS_LEVEL_AT = 4,     /* 3 bits */
	DEFAULTS_STALENESS_AT = 7, /* 32 bits */
	DEFAULTS_ANY_AT = 39,      /* stands for ACKS_ANY */
	DEFAULTS_LOCAL_AT = 40,    /* the same for ACKS_LOCAL */
	DEFAULTS_EACH_AT = 41,     /* and for ACKS_EACH */
	DEFAULTS_KNOWN_AT = 42,    /* only in requests: the client has understood one of the last two */
};

_Static_assert(ACKS_ALL <= 3 && LEVEL_STRONG <= 7, "they fit their bits");

static inline uint64_t defaults_pack_acks(enum msg_acks acks)
{
	switch (acks) {
	case ACKS_ANY:
		return UINT64_C(1) << DEFAULTS_ANY_AT;
	case ACKS_LOCAL:
		return UINT64_C(1) << DEFAULTS_LOCAL_AT;
	case ACKS_EACH:
		return UINT64_C(1) << DEFAULTS_EACH_AT;
	default:
		return (uint64_t)acks << DEFAULTS_ACKS_AT;
	}
}

static inline enum msg_acks defaults_unpack_acks(uint64_t packed)
{
	for (enum msg_acks acks = ACKS_ANY; acks <= ACKS_LAST; acks++) {
		if (packed & defaults_pack_acks(acks))
			return acks;
	}
	return (enum msg_acks)(packed >> DEFAULTS_ACKS_AT & 3);
}

/** What a client sends along once it has applied PACKED. */
static inline uint64_t defaults_echo(uint64_t packed)
{
	return acks_need_regions(defaults_unpack_acks(packed)) ? packed | UINT64_C(1) << DEFAULTS_KNOWN_AT : packed;
}

/** False if P says nothing about consistency. Requests that say nothing either are then strong. */
static inline bool policy_has_choice(const struct bucket_policy *p)
{
	return p->level != LEVEL_DEFAULT || p->acks != ACKS_DEFAULT || p->replies != REPLIES_DEFAULT;
}

static inline uint64_t defaults_pack(const struct bucket_policy *p)
{
	/* Nodes apply `replies` themselves. A client only has to know that they are a choice of the level eventual. */
	bool names_only_replies = policy_has_choice(p) && p->level == LEVEL_DEFAULT && p->acks == ACKS_DEFAULT;
	enum msg_level level = names_only_replies ? LEVEL_EVENTUAL : p->level;

	return DEFAULTS_NONE | (p->strong_writes ? DEFAULTS_STRONG_WRITES : 0u) | defaults_pack_acks(p->acks) |
	       (uint64_t)level << DEFAULTS_LEVEL_AT | (uint64_t)p->staleness_ms << DEFAULTS_STALENESS_AT;
}

/** A level that this version does not know becomes strong. */
static inline struct bucket_policy defaults_unpack(uint64_t packed)
{
	uint64_t level = packed >> DEFAULTS_LEVEL_AT & 7;
	return (struct bucket_policy){.strong_writes = (packed & DEFAULTS_STRONG_WRITES) != 0,
				      .acks = defaults_unpack_acks(packed),
				      .level = level > LEVEL_STRONG ? LEVEL_STRONG : (enum msg_level)level,
				      .staleness_ms = (uint32_t)(packed >> DEFAULTS_STALENESS_AT)};
}

/** True if the bucket accepts writes with ACKS_ANY. */
static inline bool policy_allows_any(const struct bucket_policy *p)
{
	return !p->strong_writes || p->promotes || p->acks == ACKS_ANY;
}

/** The level that P gives to a get, put or delete that names none. LEVEL_DEFAULT: P leaves it open. */
static inline enum msg_level defaults_level(const struct bucket_policy *p, bool writes)
{
	if (writes && p->strong_writes && (p->acks != ACKS_ANY || p->level == LEVEL_DEFAULT))
		return LEVEL_STRONG;
	return writes && p->level == LEVEL_BOUNDED ? LEVEL_EVENTUAL : p->level;
}

/** What a request leaves to its bucket, and what it is if that leaves it open too. Only in the client library; never sent. */
struct defaults_open {
	bool level, acks;
	bool strong;   /* a write that becomes strong if the bucket requires it */
	bool unchosen; /* its caller has chosen nothing, so it is strong unless the bucket has */
	bool own_no_sync;
	uint8_t own_level, own_acks;
	uint8_t learned; /* times that a node has corrected it */
};

/** The keys of a bucket that are not deleted, and the size of those keys and their values. */
struct usage_row {
	uint32_t bucket;
	uint64_t keys, bytes;
};

enum { USAGE_ROW_SIZE = 20 };

/** Writes USAGE_ROW_SIZE bytes. */
static inline void usage_row_put(uint8_t *at, const struct usage_row *row)
{
	store_le32(at, row->bucket);
	store_le64(at + 4, row->keys);
	store_le64(at + 12, row->bytes);
}

/** False at the end. */
static inline bool usage_row_take(struct reader *in, struct usage_row *ret)
{
	if (in->rest.size < USAGE_ROW_SIZE)
		return false;
	ret->bucket = reader_le32(in);
	ret->keys = reader_le64(in);
	ret->bytes = reader_le64(in);
	return true;
}

/** OP_BUCKET_USAGE from a client, OP_CENSUS between cores, and their replies. */
struct msg_usage {
	bool total;       /* CENSUS: between a core and core 0 of its node, about the whole cluster */
	bool quotas_only; /* CENSUS: only buckets that have a quota */
	uint32_t core;    /* CENSUS: the sender's */
	/* reply */
	enum kv_status status;
	struct slice message;
	uint32_t partitions; /* CENSUS: how many the rows cover */
	bool estimated;      /* BUCKET_USAGE: some replicas were not counted */
	struct slice rows;   /* of named buckets that are not empty, in order of number */
	struct slice
		unlanded; /* CENSUS: rows of what held writes and losers add to buckets with a quota; `bytes` is signed */
};

#endif
