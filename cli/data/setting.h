/* SPDX-License-Identifier: Apache-2.0 */
/** Reads one setting from any node. The errors are those of kv_settings_get. The client is open. */
#ifndef KV_CLI_DATA_SETTING_H
#define KV_CLI_DATA_SETTING_H

#include "cli/ctl/ctl.h"

/** Appends its value to OUT. KV_NOT_FOUND: the node has no such setting. */
enum kv_status setting_read(struct ctl *ctl, const char *name, struct buf *out, struct kv_error *err);

/** limits.value_size, in bytes. */
enum kv_status setting_value_size(struct ctl *ctl, uint64_t *ret, struct kv_error *err);

#endif
