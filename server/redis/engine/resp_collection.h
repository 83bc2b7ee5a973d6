/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Commands on collections, evaluated on a view.
 *
 * A key stays decoded from one command to the next (collection/draft.h), so each pays for the items that it touches. A command
 * on a large collection changes only its root, so the commit validates no page. It runs in slices, and waits for the pages
 * that it lacks. Any copy with the right stamp will do. If even a strong read finds none, the root is outdated, which is a conflict,
 * or the page is lost (replication/core/page_loss.h).
 *
 * A view runs one command at a time, and owns its state.
 */
#ifndef KV_SERVER_REDIS_COLLECTION_H
#define KV_SERVER_REDIS_COLLECTION_H

#include "collection/command.h"
#include "server/redis/engine/resp_view.h"

/**
 * Runs CALL at op->now on the keys of the next KEY_COUNT steps of OP, which the view has. Only the command, the arguments, the
 * protocol and the seed of CALL count. Call it again until it returns PROGRESS_ENDED; it has then appended the reply to OUT.
 */
enum resp_progress resp_collection_run(struct resp_view *v, struct resp_op *op, const struct coll_call *call,
				       uint32_t key_count, struct buf *out);

/** The same on the keys of the steps at INDEXES. */
enum resp_progress resp_collection_run_at(struct resp_view *v, struct resp_op *op, const struct coll_call *call,
					  const uint32_t *indexes, uint32_t key_count, struct buf *out);

/** For resp_view_run: the same for STEP, the next of OP. False if that is no command. */
bool resp_collection_step(struct resp_view *v, struct resp_op *op, const struct txn_step *step,
			  enum resp_progress *ret);

/** True between the first call of these and the one that ends the command. */
static inline bool resp_collection_is_running(const struct resp_view *v) { return v->command != NULL; }

/** Whether the command lacks pages that are not being read; starts the read of one. */
bool resp_collection_lacks_pages(const struct resp_view *v);
void resp_collection_read_page(struct resp_view *v);

/** The command that is running, or NULL. */
const struct coll_call *resp_collection_call(const struct resp_view *v);

/** Drops the command, if there is one. */
void resp_collection_abandon(struct resp_view *v);

#endif
