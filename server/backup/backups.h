/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The backups that a node keeps: DATA_DIR/backups/NAME, each a checkpoint of the store with a list of its files (backup/backup_dir.h).
 *
 * Creating and verifying read all files and may take minutes, and removing them takes its time, too. So a thread of their own does it, one after
 * the other, and reading leaves half of the disk's time to the node. A backup has another name until it is whole and durable; what a crash leaves of
 * one is removed at the next start.
 */
#ifndef KV_SERVER_BACKUPS_H
#define KV_SERVER_BACKUPS_H

#include "base/arena.h"
#include "proto/msg.h"
#include "server/disk/commit.h"

#define BACKUPS_DIRECTORY "backups"

/** All borrowed, and outlive the backups. */
struct backups_config {
	const char *data_dir, *node_name, *version;
	struct uuid node;
	struct store *store;   /* of store_rocks_open */
	struct commit *commit; /* what was acknowledged may still be on its way through it; NULL: nothing is */
	const struct commit_stats *room; /* no backup begins while it is low */
	void (*linked)(
		void *owner); /* a new backup shares the store's files; called on another thread; may be NULL */
	void *owner;
};

struct backups;

/** Removes what was left half-made. Never NULL. */
struct backups *backups_new(const struct backups_config *config);

/** Gives up what is under way. NULL is allowed. */
void backups_free(struct backups *b);

/** Does what is asked and fills RET, whose slices live in ARENA, sized by BACKUPS_ARENA_MAX. Reads the disk: any thread that may wait. */
void backups_ask(struct backups *b, const struct msg_backup *asked, struct arena *arena, struct msg_backups *ret);

/** Until when the cores must store no transaction record, on the monotonic clock. Any thread; it never waits. */
usec_t backups_held_until_us(const struct backups *b);

#define BACKUPS_ARENA_MAX ((size_t)64 << 10)

#endif
