/* SPDX-License-Identifier: Apache-2.0 */
/**
 * What a write makes of a key: the one place that checks conditions and computes new values.
 *
 * PUT, DEL, CAS, ADD, APPEND, UPDATE and the steps of a transaction all become a struct write when they arrive, so they cannot
 * disagree about a condition, a number or an expiry. The functions are pure: the same write on the same record has the same effect.
 */
#ifndef KV_REPLICATION_MODEL_WRITE_H
#define KV_REPLICATION_MODEL_WRITE_H

#include "collection/draft.h"
#include "replication/model/page_set.h"
#include "replication/model/record.h"

/** What a client requires of the present value. All that is set must hold. */
struct write_condition {
	bool has_expected, has_hash, present;
	struct version expected; /* the version that the key must have; {0,0}: it must be absent */
	uint64_t hash;
};

struct write {
	struct msg_update update; /* the action and its options; action 0 if the request writes nothing */
	struct write_condition condition;
	struct blob *value;   /* borrowed: the operand, then the bytes for if_match; NULL without either */
	enum value_type type; /* UPDATE_SET: the operand's type */
	int64_t delta;
	uint64_t ttl_ms;
	uint64_t fence;
	/* Any request but UPDATE. ADD accepts leading zeros, and a record's result says nothing of the previous value. */
	bool basic;
};

#define WRITE_OLD_ROOT_TEXT "the collection has changed since it was read"

/** Room for a 64-bit number as text. */
#define WRITE_NUMBER_SIZE 24u

struct write_effect {
	enum kv_status status; /* KV_OK if the key changes; otherwise why it does not */
	uint32_t lacked_size;  /* turned away because a new value of this size found no memory */
	const char *text;      /* explains a refusal, in static storage; NULL with KV_OK */
	bool lacks_pages;      /* no verdict yet: load the collection's missing pages, and evaluate again */
	bool is_full;          /* refused because the collection's value or root is too large; a flush may help */
	bool tombstone;
	uint8_t found;        /* enum life_found */
	uint8_t manner;       /* enum write_manner */
	struct blob *value;   /* the new value, even if it has already expired; the caller owns the reference */
	uint64_t result;      /* for record.result, from which a retry gets its response */
	enum value_type type; /* the new value's type */
	uint64_t expires_ms;  /* when the new value expires; 0: never */
	struct msg_update_result update;
	struct blob *reply; /* a collection command's reply, even without a change; the caller owns it */
	/* Private, for write_returned. */
	struct slice returned;
	char number[WRITE_NUMBER_SIZE];
};

/** True if E is no outcome, because a retry may find room. */
static inline bool write_is_turned_away(const struct write_effect *e)
{
	return e->status == KV_NO_SPACE || e->status == KV_OVERLOADED;
}

/** What an effect depends on besides the write and the record. */
struct write_context {
	uint64_t fence;  /* the highest fencing token that the key has seen */
	uint64_t now_ms; /* on the cluster's clock */
	uint32_t value_size_max;
	uint32_t room; /* the size that a collection may reach before it gets pages; 0: it gets none */
	const struct coll_pages *pages; /* reads the pages, if the value is the root of a large collection */
	struct coll_draft *draft;       /* optional: a command changes it, and leaves the effect's value empty */
	bool takes_any_root;            /* if false, a root may only replace a root that names the same pages */
};

/** Translates the request R with OPCODE. VALUE holds its value. */
void write_init(struct write *w, uint16_t opcode, const struct msg_request *r, struct blob *value);

/** Why the UPDATE request R is invalid, or NULL. Static storage. */
const char *write_update_flaw(const struct msg_request *r);

/** KV_OK if a write with ACTION may store OPERAND as a value of TYPE. Otherwise KV_INVALID, and the reason in static storage. */
enum kv_status write_check_type(enum update_action action, enum value_type type, struct slice operand,
				const char **ret_text);

/** True if such a write, which has no flaw, needs FEATURE_FIELD_EXPIRY. */
bool write_needs_field_expiry(enum update_action action, enum value_type type, struct slice operand);

/** What the request R with OPCODE does to the value; 0 if it writes nothing. */
enum update_action write_action(uint16_t opcode, const struct msg_request *r);

/** True if W removes its key's value, whatever that is. */
static inline bool write_deletes(const struct write *w) { return w->update.action == UPDATE_DELETE; }

/** True for a put or delete whose effect does not depend on the record at all. */
static inline bool write_is_blind(const struct write *w)
{
	const struct write_condition *c = &w->condition;
	bool replaces = w->basic && (w->update.action == UPDATE_SET || write_deletes(w));
	return replaces && !c->has_expected && !c->has_hash && !c->present && w->fence == 0;
}

/** The flags of its command on a collection; 0 if it has none. */
uint32_t write_command_flags(const struct write *w);

/** True if W cannot make its key's value larger. */
bool write_never_grows(const struct write *w);

/** True if W may be the commit of a pop that its client has evaluated. Only the key's value shows whether it grows. */
static inline bool write_may_shrink(const struct write *w)
{
	return !w->basic && w->update.action == UPDATE_SET && w->condition.has_expected;
}

/** True if a record keeps all of the response to W, so that a retry through any node finds it. */
bool write_is_recoverable(const struct write *w);

/** True if the effect depends on the bytes of the present value. */
bool write_needs_value(const struct write *w);

/** Evaluates W on OLD, which is NULL if the key is absent. False when out of memory; RET then owns nothing. */
MUST_USE bool write_apply(const struct write *w, const struct record *old, const struct write_context *context,
			  struct write_effect *ret);

/** True if W, on the ROOT of TYPE, asks PAGES for one that is not at hand. */
bool write_lacks_pages(const struct write *w, enum value_type type, struct slice root,
		       const struct coll_pages *pages, uint64_t now_ms);

/** Gives the empty RET the plain value with the items of ROOT, unless that exceeds SIZE_MAX. False if pages are lacking. */
MUST_USE bool write_flatten(enum value_type type, struct slice root, const struct coll_pages *pages,
			    uint32_t size_max, struct buf *ret);

/** True if limits.value_size does not apply: a root or a page has more bytes than its largest item. */
static inline bool write_is_unlimited(struct slice key, enum value_type type, struct slice operand)
{
	return coll_is_root(type, operand) || page_key_is(key);
}

/** Gives the references of E back. */
static inline void write_effect_release(struct write_effect *e)
{
	blob_unref(TAKE_PTR(e->value));
	blob_unref(TAKE_PTR(e->reply));
}

/** The value that the key gets; NULL for a tombstone. */
static inline struct blob *write_stored(const struct write_effect *e) { return e->tombstone ? NULL : e->value; }

/**
 * The value in the response to an UPDATE. It points into E, its blobs or the old record.
 *
 * For UPDATE_COLLECTION it is the command's reply, also after a refusal: a command that changes nothing, be it for an error or for
 * lack of anything to do, is refused with REFUSAL_CONDITION. So it makes no new version, and wakes no watcher.
 */
struct slice write_returned(const struct write_effect *e);

/** Gives R the content of E, the effect of W with status KV_OK. R's versions, request ID and lineage stay. */
void write_fill(const struct write *w, const struct write_effect *e, struct record *r);

/** The record of the put or delete W, whose value has VALUE_HASH, under VERSION and without a look at the old one. */
void write_blindly(const struct write *w, uint64_t value_hash, struct version version, struct record *ret);

/** A sum or a size as clients see it: decimal text, written into TEXT. */
struct slice write_number(int64_t number, char text[WRITE_NUMBER_SIZE]);

/** What a record keeps of a sum. The two lowest sums are taken by refusals, so they share a result with the third. */
static inline uint64_t write_pack_sum(int64_t sum) { return (uint64_t)MAX(sum, RESULT_SUM_MIN); }

/** A result that is a value: the top byte is one of these, plus the size for PACKED_INLINE. The bytes follow from the lowest up. */
enum { PACKED_ABSENT, PACKED_OMITTED, PACKED_INLINE, PACKED_TAG_SHIFT = 56, PACKED_SIZE_MAX = 7 };

/** The tag of a reply in the Redis protocol that is an integer. The other 56 bits are the number, in two's complement. */
enum { PACKED_INTEGER = PACKED_INLINE + PACKED_SIZE_MAX + 1 };

#endif
