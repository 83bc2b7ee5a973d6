/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Compares a large collection with the one that its key holds, and writes only the difference. Loading a million items again for
 * each change would never catch up.
 *
 * Both sides wait in temporary files, and memory holds a 64-bit hash of each item. Hashes, sets, sorted sets and streams are compared
 * as sets of these. A list keeps one run that both sides have, and changes at its ends, as queues and logs do. One owner.
 */
#ifndef KV_CLI_REDIS_DELTA_H
#define KV_CLI_REDIS_DELTA_H

#include "cli/data/snapshot.h"

enum { DELTA_ALIGNMENTS_MAX = 64 }; /* of two lists that are tried */

struct delta_side {
	struct page_spool parts;
	uint32_t part_count;
	struct buf hashes; /* in the order of a list, and otherwise ascending */
	uint64_t last;     /* the hash of the last item */
	size_t first_kept; /* in a list */
};

/** The caller sets the first four fields, which are borrowed, and zeroes the rest. */
struct delta {
	struct kv_client *client;
	const struct kv_options *options;
	struct slice key;
	enum value_type type;

	/* Read-only, after delta_compare. */
	bool same, can_patch;
	uint64_t expires_ms; /* of the key, on the cluster's clock */

	struct delta_side wanted, present; /* private, and all below */
	size_t kept;                       /* items */
	bool has_last_id;                  /* a stream ends with the ID of a removed entry */
	bool has_state; /* a stream has control items or a trailer (collection/stream_control.h) */
};

/** Adds the next part of the wanted collection, a plain value. KV_IO. */
enum kv_status delta_add(struct delta *d, struct slice part, struct error *err);

/** Reads the key, which may be absent. The errors of snapshot_take. */
enum kv_status delta_compare(struct delta *d, struct error *err);

/** If `can_patch`. It takes several commands and keeps the TTL. After an error, one of kv_command, some may be applied. */
enum kv_status delta_patch(struct delta *d, struct error *err);

/** Makes the part of the wanted collection after ROW's the value of ROW. KV_IO. */
enum kv_status delta_next_part(const struct delta *d, struct row *row, struct error *err);

/** Fits CLEANUP. */
void delta_release(struct delta *d);

#endif
