/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The command that prepares the files of a new cluster. It returns its exit code.
 */
#ifndef KV_CLI_SETUP_COMMANDS_H
#define KV_CLI_SETUP_COMMANDS_H

#include "cli/ctl/ctl.h"

int cmd_setup(struct ctl *ctl);

#endif
