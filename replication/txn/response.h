/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The response to a transaction, in the form that its record keeps for retries (docs/internals/storage-format.md).
 */
#ifndef KV_REPLICATION_TXN_RESPONSE_H
#define KV_REPLICATION_TXN_RESPONSE_H

#include "replication/core/core.h"

struct response {
	enum kv_status status; /* KV_OK: it has committed */
	bool lost;             /* the results were too large to keep */
	uint32_t failed;       /* as in msg_txn_result */
	uint32_t count;
	uint64_t salt, digest; /* steps_digest of the request that it is for; salt 0: for any */
	struct slice message;
	struct slice results; /* COUNT times response_add_result */
};

void response_add_result(struct buf *results, const struct step_result *result);
void response_append(struct buf *out, const struct response *response);

/** The result points into BYTES. Its status is KV_CORRUPT if they are malformed. */
struct response response_decode(struct slice bytes);

/** Fills RET with the `count` results of RESPONSE, which steps_run has made. They point into it. */
void response_results(const struct response *response, struct step_result *ret);

/** Fills the reply to TXN, with copies in the actions' memory. */
void response_fill(struct node_core *core, const struct response *response, struct msg_result *ret);

#endif
