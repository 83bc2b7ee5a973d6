/* SPDX-License-Identifier: Apache-2.0 */
/** Copies all keys of the cluster into segments, in a thread of its own, while the changes are followed. One owner. */
#ifndef KV_CLI_ARCHIVE_BASE_COPY_H
#define KV_CLI_ARCHIVE_BASE_COPY_H

#include "cli/archive/term.h"

/** Zero-initialised, no copy runs. */
struct base_copy {
	/* Any thread may read it. Once the copy is stored, this is the SERIAL of its start; until then 0. */
	_Atomic uint64_t finished;
	struct object_ref list; /* read-only, once it has finished */
	uint64_t rows, bytes;   /* the same */
	uint64_t serial;        /* read-only; 0: no copy was started */
	struct term *term;      /* private, and all below */
	_Atomic bool cancelled;
	pthread_t thread;
};

/** SERIAL is not 0, and tells this copy from earlier ones. No copy runs. */
void base_copy_start(struct base_copy *b, struct term *t, uint64_t serial);

/** Cancels the copy unless it has finished, and waits for its thread. There need not be one. */
void base_copy_stop(struct base_copy *b);

#endif
