/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Sends the queries (session/resp_query.h) of KEYS or SCAN when a script calls them.
 *
 * Each page is read strongly, and merged with the view before the command's plan gets it. So the script sees its own writes, and
 * cursors mean the same inside and outside scripts. The commit does not validate a page: there is no protection against phantoms.
 *
 * A program embeds one. A page that cannot be read fails the view, so that the script cannot catch that.
 */
#ifndef KV_SERVER_REDIS_LISTING_H
#define KV_SERVER_REDIS_LISTING_H

#include "server/redis/session/resp_call.h"

/** Zeroed, it is idle. */
struct resp_listing {
	uint32_t page_count, key_count; /* read-only: of the command so far */
	struct resp_call *command;      /* read-only: NULL while it is idle */
	struct resp_view *view;         /* private, and below */
	struct ilist requests;
};

/** Goes on with COMMAND. True once it has its reply; until then, the timer of VIEW runs after each page. */
MUST_USE bool resp_listing_run(struct resp_listing *l, struct resp_call *command, struct resp_view *view);

/** Makes L idle, before its command or its view is freed. */
void resp_listing_end(struct resp_listing *l);

#endif
