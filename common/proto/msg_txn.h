/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The fields of TXN: a one-shot transaction on several keys. Included by proto/msg_request.h.
 *
 * A transaction is a list of steps that run in order at one instant. Each sees what the steps before it wrote. A step
 * is a read or an update (proto/msg_update.h) of one key, with the conditions of a single request. A step that is
 * refused fails the transaction and nothing is written, unless the step is optional.
 *
 * TXN shares the request ID, t0, attempt and deadline with other requests. TXN_OUTCOME takes only those.
 */
#ifndef KV_PROTO_MSG_TXN_H
#define KV_PROTO_MSG_TXN_H

#include "base/hash.h"
#include "proto/msg_update.h"

/** Numbers never change. */
enum step_kind {
	STEP_CHECK = 1,  /* conditions only */
	STEP_READ = 2,   /* returns the value; an absent key is KV_NOT_FOUND, which is no refusal */
	STEP_UPDATE = 3, /* as OP_UPDATE */
};

/** Fields that msg_request also has mean the same. CHECK and READ use only if_match and match_size of `update`. */
struct txn_step {
	enum step_kind kind;
	uint32_t bucket;
	struct slice key;
	struct slice value; /* the operand, followed by the update.match_size bytes to compare */
	struct msg_update update;
	int64_t delta;
	uint64_t ttl_ms;
	uint64_t fence;
	struct version expected;
	bool has_expected;
	bool if_present;
	/* With has_expected: the key is absent, and has had no value since a GET gave KV_NOT_FOUND with `expected`. */
	bool still_absent;
	bool optional; /* if it is refused, it changes nothing and the transaction goes on */
	bool chained;  /* it is skipped if the step before it was refused or skipped */
	bool copies; /* UPDATE_SET stores the value, type and expiry that the step before it found; refused if none */
	enum value_type type; /* UPDATE_SET: of the operand */
};

struct msg_txn {
	uint32_t count;
	const struct txn_step *steps;
};

/** What the step alone would have had as its msg_result. */
struct step_result {
	enum kv_status status; /* KV_OK, KV_NOT_FOUND; refused: as update_refusal_status */
	enum update_refusal refusal;
	bool existed;           /* the key had a value before the step; always false for a blind write */
	bool skipped;           /* a chained step that did not run; its status is KV_CONDITION_FAILED */
	struct version version; /* the version read; for a write, the key's version after the transaction */
	uint64_t expires_ms;
	struct slice value;   /* READ: the value. UPDATE: as OP_UPDATE returns it */
	enum value_type type; /* the type that the step found; VALUE_STRING for a blind write */
};

/**
 * With KV_OK there is one result for each step. If a step failed the transaction, `failed` is set and there is one
 * result: that step's refusal, with the value, version and expiry that it found. There are none with other errors, and
 * none if msg_result.update.lost is set: the status is certain, but a retry could not recover the results.
 */
struct msg_txn_result {
	uint32_t failed; /* 1 + the index of the step; 0: none */
	uint32_t count;
	const struct step_result *results;
};

/** True for a put or delete that neither depends on what is stored nor reveals it. It needs no grant to read. */
static inline bool txn_step_is_blind(const struct txn_step *s)
{
	const struct msg_update *u = &s->update;
	return s->kind == STEP_UPDATE && (u->action == UPDATE_SET || u->action == UPDATE_DELETE) &&
	       !s->has_expected && !s->if_present && !s->copies && s->fence == 0 && !u->if_match && !u->if_ttl &&
	       !u->keep_ttl && !u->want_old;
}

static inline bool txn_is_command(const struct msg_txn *txn)
{
	return txn->count > 0 && txn->steps[0].update.action == UPDATE_COMMAND;
}

static inline bool txn_writes(const struct msg_txn *txn)
{
	for (uint32_t i = 0; i < txn->count; i++) {
		if (txn->steps[i].kind == STEP_UPDATE)
			return true;
	}
	return false;
}

/** The number of distinct keys. RET_KEY_OF, if not NULL, gets for each step the index of its key, in order of first use. */
static inline uint32_t txn_count_keys(const struct msg_txn *txn, uint32_t *ret_key_of)
{
	/* Linear probing. A slot holds 1 + the index of a key's first step, or 0. */
	size_t mask = 3;
	while (mask < 2 * (size_t)txn->count)
		mask = 2 * mask + 1;
	uint32_t *slots = xcalloc(mask + 1, sizeof *slots), count = 0;
	for (uint32_t i = 0; i < txn->count; i++) {
		const struct txn_step *s = &txn->steps[i];
		size_t at = hash64_seeded(s->key, s->bucket) & mask;
		while (slots[at] != 0 && (txn->steps[slots[at] - 1].bucket != s->bucket ||
					  !slice_equal(txn->steps[slots[at] - 1].key, s->key)))
			at = (at + 1) & mask;
		if (ret_key_of)
			ret_key_of[i] = slots[at] != 0 ? ret_key_of[slots[at] - 1] : count;
		if (slots[at] == 0) {
			slots[at] = i + 1;
			count++;
		}
	}
	free(slots);
	return count;
}

/** The bytes that count towards TXN_SIZE_MAX. */
static inline size_t txn_size(const struct msg_txn *txn)
{
	size_t size = 0;
	for (uint32_t i = 0; i < txn->count; i++)
		size += txn->steps[i].key.size + txn->steps[i].value.size;
	return size;
}

/** What the default deadline of a request grows by for TXN. 0 for a small one. */
static inline uint32_t txn_extra_ms(const struct msg_txn *txn)
{
	return (txn->count / TXN_STEPS_PER_SEC + (uint32_t)(txn_size(txn) / TXN_BYTES_PER_SEC)) * 1000u;
}

/**
 * KV_OK, or KV_INVALID or KV_TOO_LARGE with the reason (static storage) if TXN is malformed or over a limit. msg_check
 * applies it. Whether the fields of an update fit its action is for change_update_flaw to say.
 */
enum kv_status msg_txn_check(const struct msg_txn *txn, const char **ret_text);

#endif
