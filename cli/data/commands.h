/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Commands that read and write keys. Each returns its exit code.
 */
#ifndef KV_CLI_DATA_COMMANDS_H
#define KV_CLI_DATA_COMMANDS_H

#include "cli/ctl/ctl.h"

int cmd_get(struct ctl *ctl);
int cmd_put(struct ctl *ctl);
int cmd_del(struct ctl *ctl);
/** del with --prefix. */
int cmd_del_prefix(struct ctl *ctl);
int cmd_cas(struct ctl *ctl);
/** put and del with --get or --keep-ttl. VALUE is NULL for del. */
int cmd_replace(struct ctl *ctl, const struct slice *value);
int cmd_incr(struct ctl *ctl);
int cmd_append(struct ctl *ctl);
int cmd_do(struct ctl *ctl);
int cmd_txn(struct ctl *ctl);
int cmd_outcome(struct ctl *ctl);
int cmd_ttl(struct ctl *ctl);
int cmd_expire(struct ctl *ctl);
int cmd_ledger_ls(struct ctl *ctl);
int cmd_ledger_restore(struct ctl *ctl);
int cmd_ledger_dismiss(struct ctl *ctl);
int cmd_lock(struct ctl *ctl);
int cmd_elect(struct ctl *ctl);
int cmd_saga_ls(struct ctl *ctl);
int cmd_saga_show(struct ctl *ctl);
int cmd_mget(struct ctl *ctl);
int cmd_mput(struct ctl *ctl);
int cmd_scan(struct ctl *ctl);
int cmd_watch(struct ctl *ctl);
int cmd_export(struct ctl *ctl);

/* cli/data/cmd_repair_collections.c */
int cmd_repair_collections(struct ctl *ctl);

#endif
