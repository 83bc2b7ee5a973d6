/* SPDX-License-Identifier: Apache-2.0 */
/**
 * An archiver beside the clients of tests/sim/txn/clients.h, which uses the cluster as <kv/archive.h> prescribes.
 *
 * It follows all buckets and asks for one archive mark after another.
 * It reads a base after each resync, and now and then without need, while the
 * changes go on. It moves between nodes, loses replies, and dies, after which it continues from its last mark. Every mark is checked
 * by check_marks.h, and must have exactly one token (token.h).
 */
#ifndef KV_SIM_TXN_ARCHIVER_H
#define KV_SIM_TXN_ARCHIVER_H

#include "tests/sim/checkers/check_marks.h"
#include "tests/sim/txn/token.h"

enum { SIM_ARCHIVE_KEYS = MARK_KEYS_MAX + SIM_TOKEN_PLACES_MAX };

/** What a restore would make of the rows so far. Each is 1 + its step in the history; for a token, 1 if it exists. */
struct sim_archive {
	uint32_t rows[SIM_ARCHIVE_KEYS];
	bool changed[SIM_ARCHIVE_KEYS]; /* since the last mark or resync, so that a base does not replace it */
	uint8_t cursor[WATCH_CURSOR_SIZE_MAX];
	size_t cursor_size;
};

struct sim_archiver {
	struct sim *sim;
	struct serial_history *history;
	const struct sim_token *token;
	struct rng rng;
	bool exists;   /* in this run */
	bool reckless; /* it dies and moves by chance */
	bool slow; /* while it is, it takes small pages and stalls, so that transactions run out of patience during a mark */
	uint64_t turn; /* counts requests and pauses; older time-outs and responses are void */
	bool asking;
	uint16_t node;
	uint64_t watch_id;
	usec_t started_us;
	struct sim_archive now, saved;

	bool based;   /* a base has been read since the last resync */
	bool listing; /* one is being read */
	uint16_t partition;
	struct buf scan_cursor;
	hlc_t base_floor;
	bool has_draft; /* of the base that is being read: a restart continues there */
	struct sim_archive draft;
	uint16_t draft_partition;

	uint64_t wanted, number; /* of the mark that is asked for, or 0; of the last one that was */
	uint64_t began;          /* in the history's order */
	bool had_token;          /* then */
	usec_t want_us;
	struct seen_mark *marks;
	uint32_t mark_count;
};

/** Half of the seeds get an archiver. */
void sim_archiver_init(struct sim_archiver *a, struct sim *sim, struct serial_history *h,
		       const struct sim_token *token);
void sim_archiver_release(struct sim_archiver *a);

/** Before the faults: takes the archiver's lock. False if the cluster does not give it. */
bool sim_archiver_lock(struct sim_archiver *a);

/** Starts it from its last mark, or kills it. */
void sim_archiver_start(struct sim_archiver *a, bool reckless);
void sim_archiver_stop(struct sim_archiver *a);

/** Takes M and returns true if it is a response to the archiver. */
bool sim_archiver_on_answer(struct sim_archiver *a, const struct sim_event *event, const struct msg *m);

/** Checks all marks, and that the archiver, which is stopped, leaves no transactions paused. Fills the run's verdict. */
bool sim_archiver_judge(struct sim_archiver *a);

#endif
