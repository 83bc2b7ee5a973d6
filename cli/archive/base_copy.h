/* SPDX-License-Identifier: Apache-2.0 */
/** Copies all keys of the cluster into segments, in a thread of its own, while the changes are followed. One owner. */
#ifndef KV_CLI_ARCHIVE_BASE_COPY_H
#define KV_CLI_ARCHIVE_BASE_COPY_H

#include "cli/archive/term.h"

/** The segments that are stored, and where the next begins. */
struct base_progress {
	struct chain chain;
	uint64_t rows, bytes;
	size_t position_size; /* 0: there is none */
	uint8_t position[MANIFEST_CURSOR_SIZE_MAX];
};

/** Zero-initialised, no copy runs. */
struct base_copy {
	/* Any thread may read it. Once the copy is stored, this is the SERIAL of its start; until then 0. */
	_Atomic uint64_t finished;
	_Atomic bool has_progress; /* any thread too: base_copy_draft would have something to say */
	struct object_ref list;    /* read-only, once it has finished */
	uint64_t rows, bytes;      /* the same */
	uint64_t serial;           /* read-only; 0: no copy was started */
	struct term *term;         /* private, and all below */
	_Atomic bool cancelled;
	pthread_t thread;
	pthread_mutex_t lock; /* of `progress`, while a copy runs */
	struct base_progress progress;
};

/** SERIAL is not 0, and tells this copy from earlier ones. No copy runs. It continues the draft FROM, unless that is NULL. */
void base_copy_start(struct base_copy *b, struct term *t, uint64_t serial, const struct archive_draft *from);

/** Stores a list of the segments so far, and gives DRAFT that base and its position. False if there is none, or the term is over. */
MUST_USE bool base_copy_draft(struct base_copy *b, struct archive_draft *draft);

/** Cancels the copy unless it has finished, and waits for its thread. There need not be one. */
void base_copy_stop(struct base_copy *b);

#endif
