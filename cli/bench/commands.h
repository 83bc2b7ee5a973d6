/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Commands that generate load. Each returns its exit code.
 */
#ifndef KV_CLI_BENCH_COMMANDS_H
#define KV_CLI_BENCH_COMMANDS_H

#include "cli/ctl/ctl.h"

int cmd_bench(struct ctl *ctl);

#endif
