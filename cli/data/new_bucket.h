/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Transactions cannot write in a new bucket with strong writes until every node has confirmed it. Its creation succeeds without that,
 * so kvctl warns the operator.
 */
#ifndef KV_CLI_DATA_NEW_BUCKET_H
#define KV_CLI_DATA_NEW_BUCKET_H

#include "cli/ctl/ctl.h"

/** Prints a warning if BUCKET is unconfirmed. It never fails the command. */
void new_bucket_warn_if_waiting(struct ctl *ctl, uint32_t bucket);

#endif
