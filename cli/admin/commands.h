/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Commands that change nodes and settings, and manage backups, buckets and users. Each returns its exit code.
 */
#ifndef KV_CLI_ADMIN_COMMANDS_H
#define KV_CLI_ADMIN_COMMANDS_H

#include "cli/ctl/ctl.h"

int cmd_config_get(struct ctl *ctl);
int cmd_config_set(struct ctl *ctl);
int cmd_config_diff(struct ctl *ctl);
int cmd_config_check(struct ctl *ctl);
int cmd_log_level(struct ctl *ctl);
int cmd_cluster_plan(struct ctl *ctl);
int cmd_cluster_commit(struct ctl *ctl);
int cmd_cluster_discard(struct ctl *ctl);
int cmd_cluster_pause(struct ctl *ctl);
int cmd_cluster_resume(struct ctl *ctl);
int cmd_cluster_token(struct ctl *ctl);
int cmd_cluster_replicas(struct ctl *ctl);
int cmd_node_weight(struct ctl *ctl);
int cmd_node_zone(struct ctl *ctl);
int cmd_node_add(struct ctl *ctl);
int cmd_node_replace(struct ctl *ctl);
int cmd_node_remove(struct ctl *ctl);
int cmd_node_drain(struct ctl *ctl);
int cmd_node_keep(struct ctl *ctl);
int cmd_region_ls(struct ctl *ctl);
int cmd_region_name(struct ctl *ctl);
int cmd_region_replicas(struct ctl *ctl);
int cmd_region_remove(struct ctl *ctl);
int cmd_backup_create(struct ctl *ctl);
int cmd_backup_ls(struct ctl *ctl);
int cmd_backup_verify(struct ctl *ctl);
int cmd_backup_rm(struct ctl *ctl);
int cmd_backup_restore(struct ctl *ctl);
int cmd_backup_abandon(struct ctl *ctl);

enum { BACKUP_CHECK_FAILED = -1 }; /* in place of an exit code */

/**
 * Has kvd apply a restore's checks to the parts that the operands name, and look for missing pages.
 * Returns its exit code, or BACKUP_CHECK_FAILED if an error
 * or a signal ended the check. It has reported any result but 0.
 */
int backup_check_collections(struct ctl *ctl);
int cmd_unsafe_recover(struct ctl *ctl);
int cmd_bucket_create(struct ctl *ctl);
int cmd_bucket_set(struct ctl *ctl);
int cmd_bucket_ls(struct ctl *ctl);
int cmd_bucket_drop(struct ctl *ctl);
int cmd_user_add(struct ctl *ctl);
int cmd_user_passwd(struct ctl *ctl);
int cmd_user_set(struct ctl *ctl);
int cmd_user_rm(struct ctl *ctl);
int cmd_user_grant(struct ctl *ctl);
int cmd_user_revoke(struct ctl *ctl);
int cmd_user_ls(struct ctl *ctl);
int cmd_role_add(struct ctl *ctl);
int cmd_role_rm(struct ctl *ctl);
int cmd_role_grant(struct ctl *ctl);
int cmd_role_revoke(struct ctl *ctl);
int cmd_role_ls(struct ctl *ctl);
int cmd_auth_enable(struct ctl *ctl);
int cmd_auth_disable(struct ctl *ctl);
int cmd_auth_whoami(struct ctl *ctl);

#endif
