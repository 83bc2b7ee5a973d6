/* SPDX-License-Identifier: Apache-2.0 */
/**
 * An input that can be read a second time, even if it is a pipe.
 *
 * A regular file is only wound back. Of any other, the first reading keeps what it takes: SPOOL_MEMORY_SIZE at a time in memory, and
 * the rest in a temporary file. The second reading gets that, and then whatever the pipe still brings. One owner.
 */
#ifndef KV_CLI_TEXT_SPOOL_H
#define KV_CLI_TEXT_SPOOL_H

#include <sys/types.h>

#include "base/buf.h"
#include "base/status.h"

#define SPOOL_MEMORY_SIZE (4u << 20)

/** Zeroed, it can be released. */
struct spool {
	off_t start; /* read-only: where a regular file began; -1: it is none */

	/* Private. */
	int source, file;       /* `file` is -1 until it is needed */
	uint64_t filed, replay; /* bytes in `file`, and those that the second reading has had */
	struct buf held;        /* follows what is in `file` */
	bool is_rewound, has_ended;
};

/** SOURCE is borrowed. */
void spool_init(struct spool *spool, int source);

void spool_release(struct spool *spool);

/** Appends up to SIZE bytes to OUT, and none at the end. KV_IO. */
enum kv_status spool_read(struct spool *spool, size_t size, struct buf *out, struct error *err);

/** Begins the second reading, which keeps nothing. KV_IO. */
enum kv_status spool_rewind(struct spool *spool, struct error *err);

/** Opens a nameless, private file in $TMPDIR, by default /var/tmp. -1, with errno set, if that fails. */
int spool_open_file(void);

/** Says that such a file cannot take WHAT, for the reason in errno. Returns KV_IO. */
enum kv_status spool_fail(const char *what, struct error *err);

#endif
