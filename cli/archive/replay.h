/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Reads segments as the state that they add up to: each key exactly once, with its last row.
 *
 * Replaying from old to new would write a key many times, and show values that the archive mark does not have. So this reads from new to old,
 * and skips the keys that it has seen. It remembers only changed keys, since the base comes last. If they outgrow the memory limit, it
 * splits the range of their hashes and reads the segments again for each half. Threads fetch and check a few segments ahead.
 *
 * A base is in the order of partitions. Its rows are taken in turns from segments that lie far apart, so that many nodes have work.
 */
#ifndef KV_CLI_ARCHIVE_REPLAY_H
#define KV_CLI_ARCHIVE_REPLAY_H

#include "cli/archive/archive.h"
#include "cli/archive/segment.h"
#include "cli/text/rows.h"

struct replay;

/** Borrows A and SEGMENTS. DROPPED is an array of the numbers of buckets to leave out. MEMORY is in bytes. */
struct replay *replay_new(const struct archive *a, const struct segment_list *segments, const json_t *dropped,
			  size_t memory);

/** The next row, in no order. KV_NOT_FOUND: there are no more. Any other error is final; a missing object is KV_CORRUPT. */
enum kv_status replay_next(struct replay *r, struct row *row, struct error *err);

/** Runs in replay_next at the end of each pass. An error ends the replay. */
typedef enum kv_status replay_sweep_fn(void *arg, const struct replay *r, struct error *err);

/** Before the first row: makes R remember the keys of the base too, so that SWEEP can find out which keys it lacks. */
void replay_set_sweep(struct replay *r, replay_sweep_fn *sweep, void *arg);

/** For a sweep. Of a key without a row it is true in exactly one pass, and of any other never. */
bool replay_lacks(const struct replay *r, uint32_t bucket, struct slice key);

void replay_copy_row(const struct segment_row *from, struct row *row);

/** The place of the last row among all rows of the segments, from 0. It is the same in every replay of them. */
uint64_t replay_place(const struct replay *r);

/** True if no row with an earlier place will follow. */
bool replay_is_last_pass(const struct replay *r);

/** An estimate of how many of the segments' rows are done. */
uint64_t replay_rows_done(const struct replay *r);

/** NULL is allowed. */
void replay_free(struct replay *r);

#endif
