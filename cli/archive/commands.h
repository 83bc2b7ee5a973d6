/* SPDX-License-Identifier: Apache-2.0 */
/** The commands of kvctl archive. Each returns the exit code. */
#ifndef KV_CLI_ARCHIVE_COMMANDS_H
#define KV_CLI_ARCHIVE_COMMANDS_H

#include "cli/ctl/ctl.h"

int cmd_archive_run(struct ctl *ctl);
int cmd_archive_end(struct ctl *ctl);
int cmd_archive_ls(struct ctl *ctl);
int cmd_archive_verify(struct ctl *ctl);
int cmd_archive_restore(struct ctl *ctl);
int cmd_archive_follow(struct ctl *ctl); /* restore --follow */
int cmd_archive_promote(struct ctl *ctl);

#endif
