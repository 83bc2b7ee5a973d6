/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Warnings of settings that contradict each other. The precedence (cli/ctl/args.h) decides among them, and scripts rely on it. But
 * whoever has set the one that lost believes that it counts, and may be writing to the wrong cluster.
 */
#ifndef KV_CLI_CTL_CONFLICTS_H
#define KV_CLI_CTL_CONFLICTS_H

#include "cli/ctl/context.h"
#include "cli/ctl/ctl.h"

/** After the flags of CTL were filled in from the environment and from CONTEXTS. Only writes to standard error. */
void conflicts_warn(const struct ctl *ctl, const struct contexts *contexts);

#endif
