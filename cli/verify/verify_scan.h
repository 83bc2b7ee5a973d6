/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Checks ordered scans on a live cluster, with verify/check_range.h.
 *
 * Each step is one scan with random bounds, direction and page size over a few keys of its own in the load's bucket. Halfway, it
 * puts and deletes some of these keys, and goes on from its cursor through another node. The keys are replaced by fresh ones after
 * some scans, and their history is checked then, so that none gets long.
 *
 * Main thread.
 */
#ifndef KV_CLI_VERIFY_SCAN_H
#define KV_CLI_VERIFY_SCAN_H

#include "cli/verify/verify_load.h"

enum { VERIFY_SCAN_KEYS = 16 };

struct verify_scan {
	uint64_t count;    /* read-only: complete scans */
	struct buf detail; /* read-only: the history of the key that violates a check */
	/* Private. */
	const struct verify_load *load;
	struct rng rng;
	struct history history;
	struct verdict verdict;
	uint32_t generation; /* of the keys; the first is 1 */
	uint32_t steps;      /* on these keys */
	uint64_t values;     /* given out */
	bool lacks_index;
	struct kv_error error; /* of the last scan */
	char prefix[VERIFY_KEY_TEXT];
	char texts[VERIFY_SCAN_KEYS][VERIFY_KEY_TEXT];
	struct slice names[VERIFY_SCAN_KEYS];
};

/** Fails if the cluster cannot scan through its key index. S must be released even then. */
enum kv_status verify_scan_open(struct verify_scan *s, const struct verify_load *load, uint64_t seed,
				struct kv_error *err);

void verify_scan_step(struct verify_scan *s);

/** Scans once more, and fills V on a violation. Returns the error of that scan. */
enum kv_status verify_scan_check(struct verify_scan *s, struct verdict *v, struct kv_error *err);

/** Deletes all keys. Stops at the first error. */
enum kv_status verify_scan_clean(struct verify_scan *s, struct kv_client *client, struct kv_error *err);

/** Accepts a zeroed S. */
void verify_scan_release(struct verify_scan *s);

#endif
