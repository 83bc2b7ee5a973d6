/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The claims (resp_claims.h) that one batch holds, from its first loss until it commits or gives up. For the shard's thread.
 */
#ifndef KV_SERVER_RESP_CONTEST_H
#define KV_SERVER_RESP_CONTEST_H

#include "server/resp/engine/resp_view.h"
#include "server/resp/syntax/resp_limits.h"

struct resp_contest {
	uint32_t losses;   /* attempts that met a conflict or an older claim */
	hlc_t since;       /* when the oldest run of the batch arrived */
	usec_t attempt_us; /* that the last attempt took; a claim lasts for several */

	/* private */
	struct shard *shard;
	uint64_t owner;
	uint32_t key_count;
	struct contested_key {
		uint32_t bucket;
		struct blob *key;
	} keys[RESP_CONTEST_KEYS];
};

void resp_contest_init(struct resp_contest *c, struct shard *shard);

/** Claims KEY, which may be NULL, and renews the earlier claims. */
void resp_contest_claim(struct resp_contest *c, const struct view_key *key);

/** Ends all claims and forgets the losses. C then owns no memory. */
void resp_contest_end(struct resp_contest *c);

/** A key that VIEW would write, and that an older run has claimed. NULL if there is none. */
const struct view_key *resp_contest_obstacle(const struct resp_contest *c, const struct resp_view *view);

#endif
