/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Settings that contradict each other, or that would have no effect. Whoever has set the one that loses believes that it counts, and may be
 * deleting in the wrong cluster or bucket. So a command does not run if it cannot know what was meant. Where the precedence (cli/ctl/args.h)
 * is a deliberate way to override a setting, it only warns.
 */
#ifndef KV_CLI_CTL_CONFLICTS_H
#define KV_CLI_CTL_CONFLICTS_H

#include "cli/ctl/context.h"
#include "cli/ctl/ctl.h"

/** After the flags of CTL were filled in from the environment and from CONTEXTS. Returns the exit code, and has reported its error. */
MUST_USE int conflicts_check(const struct ctl *ctl, const struct contexts *contexts);

#endif
