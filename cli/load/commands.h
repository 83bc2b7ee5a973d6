/* SPDX-License-Identifier: Apache-2.0 */
#ifndef KV_CLI_LOAD_COMMANDS_H
#define KV_CLI_LOAD_COMMANDS_H

#include "cli/ctl/ctl.h"

/** Loads a file, or checks, copies or follows a Redis server. Returns the exit code. */
int cmd_load(struct ctl *ctl);

#endif
