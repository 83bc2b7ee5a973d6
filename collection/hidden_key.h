/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The keys that no scan, watch or count shows: pages (page_key.h), deletion lists (replication/model/deletion_list.h), and staging keys.
 *
 * A collection that is too large for one write is loaded under a staging key, and then renamed, so that it appears whole or not at
 * all. The name begins like the real one, so the same grants cover it. It has a TTL, so an interrupted load leaves nothing.
 *
 *   the start of the key | STAGING_KEY_MARK | 16 characters that are unique to the attempt
 */
#ifndef KV_COLLECTION_HIDDEN_KEY_H
#define KV_COLLECTION_HIDDEN_KEY_H

#include "collection/page_key.h"

#define STAGING_KEY_MARK "\xff\xffkvd.load:"

enum { STAGING_KEY_MARK_SIZE = sizeof STAGING_KEY_MARK - 1, STAGING_KEY_TAIL_SIZE = STAGING_KEY_MARK_SIZE + 16 };

static inline bool staging_key_is(struct slice key)
{
	return key.size > STAGING_KEY_TAIL_SIZE &&
	       memcmp(key.data + key.size - STAGING_KEY_TAIL_SIZE, STAGING_KEY_MARK, STAGING_KEY_MARK_SIZE) == 0;
}

#define DELETION_HEAD_PREFIX  "\xff\xff{kvd.del}"
#define DELETION_CHUNK_PREFIX "\xff\xff(kvd.del)"

enum {
	DELETION_PREFIX_SIZE = sizeof DELETION_HEAD_PREFIX - 1,
	DELETION_KEY_SIZE = DELETION_PREFIX_SIZE + 18 + STAGING_KEY_TAIL_SIZE
};

/** These end like staging keys, so release 0.4.0 hides them too, and does not restore them. */
static inline bool deletion_key_is(struct slice key)
{
	return key.size == DELETION_KEY_SIZE && staging_key_is(key) &&
	       (memcmp(key.data, DELETION_HEAD_PREFIX, DELETION_PREFIX_SIZE) == 0 ||
		memcmp(key.data, DELETION_CHUNK_PREFIX, DELETION_PREFIX_SIZE) == 0);
}

static inline bool hidden_key_is(struct slice key) { return page_key_is(key) || staging_key_is(key); }

#endif
