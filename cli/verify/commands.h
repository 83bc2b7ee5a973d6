/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Commands that check a live cluster's consistency. Each returns its exit code.
 */
#ifndef KV_CLI_VERIFY_COMMANDS_H
#define KV_CLI_VERIFY_COMMANDS_H

#include "cli/ctl/ctl.h"

int cmd_verify(struct ctl *ctl);

#endif
