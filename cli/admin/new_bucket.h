/* SPDX-License-Identifier: Apache-2.0 */
/**
 * A new bucket with strong writes has no transactions until every node has confirmed it. Its creation succeeds without that,
 * so kvctl tries a transaction that only reads, and passes the refusal on to the operator.
 */
#ifndef KV_CLI_NEW_BUCKET_H
#define KV_CLI_NEW_BUCKET_H

#include "cli/ctl/ctl.h"

/** Prints a warning if BUCKET, which has strong writes, cannot run a transaction now. It never fails the command. */
void new_bucket_warn_if_waiting(struct ctl *ctl, uint32_t bucket);

#endif
