/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Stores a collection that is too large for one write. Ordinary commands fill a staging key (schema/hidden_key.h), and one
 * transaction moves it into place. So readers never see a part of it, and grants and quotas apply as to any write. One owner.
 */
#ifndef KV_CLI_DATA_STAGING_H
#define KV_CLI_DATA_STAGING_H

#include "cli/data/item_sender.h"

enum {
	STAGING_TTL_MS = 10 * 60 * 1000, /* since the last command */
	STAGING_TIMEOUT_MS = 30000,      /* of each request, at least: it may wait for flushes */
	STAGING_PAUSE_MS = 50,           /* between two looks at a new bucket */
	STAGING_KEY_START_MAX = 1024,    /* more than the prefix of any grant */
};

struct staging {
	struct kv_error error;    /* read-only: the first. From then on nothing is sent */
	struct kv_client *client; /* private, and all below */
	struct kv_options options;
	struct slice key;
	struct buf name;
	struct item_sender sender;
	bool exists;
};

/** KEY is borrowed until the end. OPTIONS are those of the put that this stands for. */
void staging_begin(struct staging *s, struct kv_client *client, const struct kv_options *options, struct slice key,
		   enum value_type type);

/** ITEMS are encoded one after another, without a header. */
void staging_add(struct staging *s, struct slice items);

/** Moves the collection into place, and sets `error` as a put with OPTIONS would. May be repeated after KV_CONDITION_FAILED. */
void staging_commit(struct staging *s, const struct kv_options *options);

/** Deletes what was not committed, and frees the memory. */
void staging_end(struct staging *s);

#endif
