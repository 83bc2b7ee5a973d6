/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Typed values: the hashes, sets, sorted sets and lists that Redis clients store. docs/guide/collections.md describes them.
 *
 * A client reads them only if its configuration sets "types" to "true". Any other client gets KV_REFUSED for such a key, and
 * for a page of a scan or a watch that has its value. With "types", every value that a call returns may be a collection, so
 * ask for its type first. A call that needs a string, such as kv_add or kv_append, then returns KV_WRONG_TYPE.
 *
 * kv_command reads and changes the items of a collection of any size. The other calls treat it as one value, whose bytes
 * kv_collection_next reads and kv_collection_encode makes. kv_put and kv_del replace a value of any type.
 *
 * A get, scan, watch or transaction that would return a collection above limits.value_size fails with KV_TOO_LARGE. With
 * "omit_large" in the configuration it returns the type and an empty value instead, except in a transaction that writes.
 */
#ifndef KV_TYPES_H
#define KV_TYPES_H

#include <kv/admin.h>
#include <kv/txn.h>
#include <kv/watch.h>

#ifdef __cplusplus
extern "C" {
#endif

#pragma GCC visibility push(default)

/** Later releases may add types. An absent key counts as a string. */
enum kv_type {
	KV_TYPE_STRING = 0,
	KV_TYPE_HASH = 1,
	KV_TYPE_SET = 2,
	KV_TYPE_ZSET = 3,
	KV_TYPE_LIST = 4,
	KV_TYPE_STREAM = 5
};

/** Returns a static string: "string", "hash", "set", "zset", "list", "stream" or "unknown". */
const char *kv_type_name(enum kv_type type);

/* ---- The type of a value ------------------------------------------------------------------------------------- */

/** Of the value that was read, or that a failed condition found. */
enum kv_type kv_item_type(const struct kv_item *item);

/** Of the value that the step with index STEP found; see kv_txn_result. */
enum kv_type kv_txn_result_type(const struct kv_item *item, size_t step);

/** Of the entry or event that was returned last, or passed to the running callback; also with keys_only. */
enum kv_type kv_scan_type(const struct kv_scan *scan);
enum kv_type kv_watch_type(const struct kv_watch *watch);
enum kv_type kv_ledger_type(const struct kv_ledger *ledger);

#define KV_SIZE_UNKNOWN UINT64_MAX

/**
 * The size in bytes of the value of the entry that was returned last, also with keys_only or omit_large. That of a large
 * collection is an estimate. KV_SIZE_UNKNOWN: a node of release 0.11.0 has left the value out.
 */
uint64_t kv_scan_size(const struct kv_scan *scan);

/** Works like kv_explain, and also gets the type of the node's copy. */
enum kv_status kv_explain_typed(struct kv_client *client, const char *target, uint32_t bucket, struct kv_slice key,
				unsigned timeout_ms, struct kv_explanation *ret_explanation, enum kv_type *ret_type,
				struct kv_error *err);

/* ---- Writing ------------------------------------------------------------------------------------------------- */

/**
 * These work like kv_put, kv_put_async and kv_txn_put, with the same options and conditions. KV_INVALID: VALUE is not a
 * collection of TYPE.
 */
enum kv_status kv_put_typed(struct kv_client *client, const struct kv_options *options, struct kv_slice key,
			    enum kv_type type, struct kv_slice value, struct kv_item *ret_item,
			    struct kv_error *err);
enum kv_status kv_put_typed_async(struct kv_client *client, const struct kv_options *options, struct kv_slice key,
				  enum kv_type type, struct kv_slice value, kv_callback callback, void *arg,
				  struct kv_error *err);
size_t kv_txn_put_typed(struct kv_txn *txn, uint32_t bucket, struct kv_slice key, enum kv_type type,
			struct kv_slice value, uint64_t ttl_ms);

/**
 * Appends the steps that move the value of FROM to TO, in constant time. The transaction fails if FROM is absent. OPTIONS apply
 * to TO as in kv_txn_update, so the value gets the TTL of a put. Returns the index of the step that has their conditions.
 */
size_t kv_txn_move(struct kv_txn *txn, const struct kv_options *options, struct kv_slice from, struct kv_slice to);

/* ---- Commands ------------------------------------------------------------------------------------------------ */

/**
 * Runs one of Redis's commands on collections, streams or bitmaps. WORDS are its name and its arguments, such as "HSET",
 * "user:7", "name" and "Ada". It does not need "types". With KV_OK, the value of RET_ITEM is the reply, which
 * kv_reply_next reads. The caller releases the item. OPTIONS and RET_ITEM may be NULL.
 *
 *  - A read of one key takes the options of kv_get, with any level.
 *  - A write of one key takes those of kv_update, and is applied at most once. The key keeps its TTL unless ttl_ms is set. If
 *    err->in_doubt, pass err->write to kv_outcome. A retry gets the same reply, also after a failover.
 *  - A command that can take several keys, such as LMOVE, LMPOP or SINTER, is a transaction. It is always strong, needs a
 *    bucket with strong writes, and its reply survives a failover. If err->in_doubt, pass err->write to kv_txn_outcome.
 *  - BLPOP, BLMOVE and the other blocking pops and moves repeat such a transaction until it takes an item. After their timeout
 *    the reply is null. timeout_ms applies to each attempt, and `write` must not be set.
 *
 * Where Redis replies with an error, this returns KV_WRONG_TYPE, KV_TOO_LARGE or KV_INVALID with its text, and nothing has
 * changed. A reply has at most 16 MiB.
 */
enum kv_status kv_command(struct kv_client *client, const struct kv_options *options, const struct kv_slice *words,
			  size_t count, struct kv_item *ret_item, struct kv_error *err);

/** Works like kv_command, and copies the words. It can fail as kv_put_async does. A blocking pop needs kv_work_async. */
enum kv_status kv_command_async(struct kv_client *client, const struct kv_options *options,
				const struct kv_slice *words, size_t count, kv_callback callback, void *arg,
				struct kv_error *err);

enum kv_reply_kind { KV_REPLY_NULL = 0, KV_REPLY_INTEGER = 1, KV_REPLY_STRING = 2, KV_REPLY_ARRAY = 3 };

/** One element of a reply, as in Redis's protocol version 2. A score is a string. */
struct kv_reply {
	enum kv_reply_kind kind;
	int64_t number;        /* the integer, or how many elements the array has. They come next */
	struct kv_slice bytes; /* the string */
};

/** Gets the element at *POSITION, which starts at 0, and advances it. The element points into VALUE. Returns false at the end. */
bool kv_reply_next(struct kv_slice value, size_t *position, struct kv_reply *ret_reply);

/* ---- The members of a collection ----------------------------------------------------------------------------- */

/**
 * In a stream, the name is an entry's ID, as two big-endian 64-bit numbers, and the value is a KV_TYPE_LIST of its fields and their
 * values. If the newest entry was removed, the last such member has its ID and an empty value. After XGROUP CREATE or
 * XSETID, members with longer names follow. They hold the consumer groups: skip them to read the entries, and keep them in a copy.
 */
struct kv_member {
	struct kv_slice name;  /* the field of a hash, the member of a set or a sorted set, the element of a list */
	struct kv_slice value; /* only in a hash or a stream */
	double score;          /* only in a sorted set */
};

/**
 * Gets the member at *POSITION, which starts at 0, and advances it. The member points into VALUE. Hashes and sets are in byte
 * order, sorted sets in order of score. Returns false at the end, and if VALUE is no collection of TYPE.
 */
bool kv_collection_next(enum kv_type type, struct kv_slice value, size_t *position, struct kv_member *ret_member);

/**
 * Makes the value of a collection from COUNT members in any order. Except in a list, the last one of a name counts. Free
 * ret_value->data with free. KV_INVALID: TYPE is no collection, COUNT is 0, a score is NaN, or a stream repeats an ID.
 * KV_TOO_LARGE: the members exceed 16 MiB.
 */
enum kv_status kv_collection_encode(enum kv_type type, const struct kv_member *members, size_t count,
				    struct kv_slice *ret_value, struct kv_error *err);

#pragma GCC visibility pop

#ifdef __cplusplus
}
#endif

#endif
