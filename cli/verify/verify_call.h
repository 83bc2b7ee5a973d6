/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Translates between the operations of a history and the client library: the options of a call, and what its response means to
 * the checkers. The tests with real processes use it too, so that they and kvctl verify judge alike. Stateless.
 */
#ifndef KV_CLI_VERIFY_CALL_H
#define KV_CLI_VERIFY_CALL_H

#include <kv/client.h>

#include "base/slice.h"
#include "verify/history.h"

/** Names what BYTES, read from KEY, hold (verify/content.h). */
typedef uint64_t verify_content_fn(struct history *h, struct slice bytes, uint32_t key);

/** The options that OP asks for, without a session. They borrow HASH, of the value that it expects, and RET_EXPECTED. */
struct kv_options verify_call_options(const struct history_op *op, const uint64_t *hash,
				      struct kv_version *ret_expected);

/** Completes operation INDEX with its response, now. DOUBT: an earlier attempt may have had an effect. */
enum history_outcome verify_call_record(struct history *h, uint32_t index, verify_content_fn *content, bool doubt,
					const struct kv_error *err, const struct kv_item *item);

#endif
