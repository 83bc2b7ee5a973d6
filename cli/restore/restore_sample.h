/* SPDX-License-Identifier: Apache-2.0 */
/**
 * A few keys of each bucket that a restore has written. A later run reads them to learn whether that work is still there.
 *
 * The record of a restore's progress outlives FLUSHDB and `del --prefix`, and a count of keys would include those that clients wrote
 * since. So a bucket is represented by the keys that expire last, and among equals by those with the lowest hashes (a bottom-k
 * sketch). Such samples merge in any order. An emptied bucket lacks a sampled key, unless all its keys have expired anyway or clients
 * have written each sampled one again. The deletion of a few keys is usually not noticed.
 */
#ifndef KV_CLI_RESTORE_RESTORE_SAMPLE_H
#define KV_CLI_RESTORE_RESTORE_SAMPLE_H

#include "cli/ctl/ctl.h"

enum {
	RESTORE_SAMPLE_KEYS = 16,            /* of a bucket */
	RESTORE_SAMPLE_BUCKETS_MAX = 4096,   /* further ones are not sampled */
	RESTORE_SAMPLE_SIZE_MAX = 256 << 10, /* encoded */
};

/** Zeroed, it is empty. Private. */
struct restore_sample {
	struct sampled_bucket *buckets; /* by ascending number */
	size_t count;
};

/** Leaves it empty. Fits CLEANUP. */
void restore_sample_release(struct restore_sample *sample);

/** Copies KEY if it belongs in the sample. EXPIRES_MS is by this machine's clock; 0: never. */
void restore_sample_add(struct restore_sample *sample, uint32_t bucket, struct slice key, uint64_t expires_ms);

/**
 * Appends at most ROOM bytes: the first key of each bucket, then the second ones, and so on. Each is
 *
 *   bucket u32 | expiry u64 | size u32 | key
 */
void restore_sample_encode(const struct restore_sample *sample, size_t room, struct buf *out);

/** Adds the keys of an encoded sample, up to the first that is cut off. */
void restore_sample_merge(struct restore_sample *sample, struct slice encoded);

/** Reads each key strongly. KV_NOT_FOUND, with *RET_BUCKET: one is gone before its time. Otherwise the status of a failed read. */
enum kv_status restore_sample_check(const struct restore_sample *sample, struct ctl *ctl, uint32_t *ret_bucket,
				    struct kv_error *err);

#endif
