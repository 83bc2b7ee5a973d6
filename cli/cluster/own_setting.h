/* SPDX-License-Identifier: Apache-2.0 */
/** Which settings are expected to differ between nodes. */
#ifndef KV_CLI_CLUSTER_OWN_SETTING_H
#define KV_CLI_CLUSTER_OWN_SETTING_H

#include <stdbool.h>

/** True for a key like "node.name", which says who or where a node is, or how it joined. */
bool own_setting(const char *name);

#endif
