/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The text of a node's kvd.yaml.
 *
 * Operators edit these files, so a host that is added later cannot get the text of a new cluster. It gets each setting by a
 * plurality vote among the files of the other hosts, with its own name and addresses. Comments are not copied.
 */
#ifndef KV_CLI_SETUP_NODE_CONFIG_H
#define KV_CLI_SETUP_NODE_CONFIG_H

#include "cli/setup/site.h"

#define NODE_CONFIG_PERMIT "first-installation" /* deploy moves this file to the host */

/** Appends the file of one of the hosts that form the cluster. */
void node_config_initial(const struct host *host, const struct site_plan *plan, struct buf *out);

/**
 * Appends the file of HOST, made from those of the COUNT OTHERS in DIR. UNDECIDED gets the keys that the operator should check,
 * separated by commas: those on which the others disagree, and the zone. KV_IO or KV_INVALID for a file that cannot be read.
 * KV_INVALID also if the others have regions and HOST has none.
 */
enum kv_status node_config_like(const char *dir, const struct host *host, const struct host *others, size_t count,
				struct buf *out, struct buf *undecided, struct error *err);

/** KV_INVALID if one of HOSTS, after the OLD_COUNT that have their files in DIR, would begin a region that differs from another only in case. */
enum kv_status node_config_check_regions(const char *dir, const struct host_list *hosts, size_t old_count,
					 struct error *err);

#endif
