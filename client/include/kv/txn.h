/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Transactions: conditions, reads and writes on up to 10,000 keys that take effect together or not at all. The
 * conventions of <kv/client.h> apply, and docs/guide/transactions.md describes the guarantees.
 *
 *     struct kv_txn *txn = kv_txn_new();
 *     kv_txn_if_absent(txn, bucket, kv_slice_str("transfer/17"));
 *     kv_txn_put(txn, bucket, kv_slice_str("transfer/17"), kv_slice_str("done"), 0);
 *     kv_txn_add(txn, bucket, kv_slice_str("alice"), -10);
 *     kv_txn_add(txn, bucket, kv_slice_str("bob"), 10);
 *     if (kv_txn_commit(client, NULL, txn, NULL, &err) != KV_OK)
 *             puts(err.message);
 *     kv_txn_free(txn);
 *
 * A transaction is a list of steps that is built in memory and sent as one request. The steps run in order at one
 * instant, and each sees what the earlier ones wrote. Every key must be in a bucket with strong writes.
 */
#ifndef KV_TXN_H
#define KV_TXN_H

#include <kv/update.h>

#ifdef __cplusplus
extern "C" {
#endif

#pragma GCC visibility push(default)

/* The size of a small transaction. These are no limits. */
#define KV_TXN_KEYS_MAX  100 /* distinct keys */
#define KV_TXN_STEPS_MAX 1000
#define KV_TXN_SIZE_MAX  (4u << 20) /* bytes of the keys and values of all steps */

/* The limits of a transaction. */
#define KV_TXN_LARGE_KEYS_MAX  10000
#define KV_TXN_LARGE_STEPS_MAX 20000
#define KV_TXN_LARGE_SIZE_MAX  (16u << 20) /* 4 MiB of them may be keys */

/* The default timeout grows by a second for so many steps, and for so many bytes. */
#define KV_TXN_STEPS_PER_SEC 500
#define KV_TXN_BYTES_PER_SEC (2u << 20)

/** A list of steps. One thread may change it at a time. Committing does not change it. */
struct kv_txn;

/** Returns an empty transaction, never NULL. */
struct kv_txn *kv_txn_new(void);

/** Accepts NULL. */
void kv_txn_free(struct kv_txn *txn);

/** Removes all steps, so that TXN can be built again. */
void kv_txn_clear(struct kv_txn *txn);

/* ---- Steps ---------------------------------------------------------------------------------------------------- */
/*
 * Each call appends one step, copies its arguments, and returns the step's index for kv_txn_result. BUCKET is a
 * number from kv_bucket_find. The calls do not fail: kv_txn_commit reports an invalid step or an exceeded limit.
 */

/** Conditions. If one does not hold, nothing is written. A VERSION of {0, 0} means absent. */
size_t kv_txn_if_version(struct kv_txn *txn, uint32_t bucket, struct kv_slice key, struct kv_version version);
size_t kv_txn_if_value(struct kv_txn *txn, uint32_t bucket, struct kv_slice key, struct kv_slice value);
size_t kv_txn_if_absent(struct kv_txn *txn, uint32_t bucket, struct kv_slice key);
size_t kv_txn_if_present(struct kv_txn *txn, uint32_t bucket, struct kv_slice key);

/** Reads a key. An absent key does not fail the transaction. */
size_t kv_txn_get(struct kv_txn *txn, uint32_t bucket, struct kv_slice key);

/** With TTL_MS 0, the key does not expire unless its bucket has a default time to live. */
size_t kv_txn_put(struct kv_txn *txn, uint32_t bucket, struct kv_slice key, struct kv_slice value, uint64_t ttl_ms);
size_t kv_txn_del(struct kv_txn *txn, uint32_t bucket, struct kv_slice key);

/**
 * These keep the key's time to live, and count an absent key as 0 or empty. The result's number is the sum or the new
 * size. The transaction fails if the value is not an integer in canonical form, or if the result is out of range.
 */
size_t kv_txn_add(struct kv_txn *txn, uint32_t bucket, struct kv_slice key, int64_t delta);
size_t kv_txn_append(struct kv_txn *txn, uint32_t bucket, struct kv_slice key, struct kv_slice value);

/** Any kv_update. Of OPTIONS, which may be NULL, bucket, ttl_ms, fence, expected, if_absent and if_present apply. */
size_t kv_txn_update(struct kv_txn *txn, const struct kv_options *options, struct kv_slice key,
		     const struct kv_update *update);

/* ---- Committing ----------------------------------------------------------------------------------------------- */

/**
 * Runs the transaction. It is applied at most once: conflicts and lost responses are retried under one request ID
 * until the timeout. Of OPTIONS, which may be NULL, timeout_ms, write, session and traceparent apply. If neither
 * they nor the configuration set timeout_ms, the default grows with the size of the transaction.
 *
 * RET_ITEM, which may be NULL, holds the results and the request ID. The caller releases it. It is filled in for:
 *  - KV_OK. Every step took effect. If kv_item_is_lost, the response was lost and the retry could not recover the
 *    results. That needs over 64 KiB of them, and no step that returns a value or items of a key that is written.
 *  - KV_CONDITION_FAILED. Nothing was written. kv_txn_failed returns the step, and kv_txn_result what it found.
 *
 * KV_CONFLICT: other transactions kept this one from finishing in time, and nothing was written. KV_REFUSED: a bucket
 * does not have strong writes. KV_INVALID, KV_TOO_LARGE: a step is invalid, or a limit is exceeded.
 * KV_NOT_READY or KV_UNAVAILABLE may mean that a new bucket is not confirmed by every
 * node yet. If err->in_doubt, pass err->write to kv_txn_outcome.
 */
enum kv_status kv_txn_commit(struct kv_client *client, const struct kv_options *options, const struct kv_txn *txn,
			     struct kv_item *ret_item, struct kv_error *err);

/** Works like kv_txn_commit, and copies the transaction. It can fail as kv_put_async does. */
enum kv_status kv_txn_commit_async(struct kv_client *client, const struct kv_options *options,
				   const struct kv_txn *txn, kv_callback callback, void *arg, struct kv_error *err);

/**
 * The result of one step. `value` is valid as long as the item is. If the step that failed found what an earlier step
 * had written, that was never stored, and `version` is {0, 0}.
 */
struct kv_txn_result {
	enum kv_status status; /* KV_OK; KV_NOT_FOUND for a get; KV_CONDITION_FAILED for the step that failed */
	bool existed;          /* the key had a value before the step; always false for a plain put or delete */
	struct kv_slice
		value;  /* a get, the step that failed: the key's value. An update: as kv_update returns it */
	int64_t number; /* `value` as an integer; 0 if it is none */
	struct kv_version version; /* of the value found; for a write, the key's version after the transaction */
	uint64_t expires_ms;       /* 0: never */
	uint64_t reserved[2];
};

/** Gets the result of the step with index STEP. Returns false if ITEM has none for it. */
bool kv_txn_result(const struct kv_item *item, size_t step, struct kv_txn_result *ret_result);

/** Gets the index of the step that failed the transaction. Returns false if none did, or if a retry lost it. */
bool kv_txn_failed(const struct kv_item *item, size_t *ret_step);

/**
 * Determines the outcome of the transaction with request ID *ID, as kv_outcome does for a write. One that has not
 * committed yet is aborted. For the ID as text, use kv_write_id_format with an empty key, and kv_outcome_text.
 * KV_INVALID: the ID belongs to a write of one key. An ID from kv_write_id_new does not show that, so if you do not
 * know what it was used for, call kv_outcome.
 */
enum kv_status kv_txn_outcome(struct kv_client *client, const struct kv_options *options,
			      const struct kv_write_id *id, enum kv_write_outcome *ret_outcome,
			      struct kv_error *err);

/** Get the outcome with kv_item_outcome. */
enum kv_status kv_txn_outcome_async(struct kv_client *client, const struct kv_options *options,
				    const struct kv_write_id *id, kv_callback callback, void *arg,
				    struct kv_error *err);

#pragma GCC visibility pop

#ifdef __cplusplus
}
#endif

#endif
