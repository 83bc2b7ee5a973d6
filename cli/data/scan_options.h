/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The flags that `scan` and `export` share, as options of kv_scan_open.
 */
#ifndef KV_CLI_SCAN_OPTIONS_H
#define KV_CLI_SCAN_OPTIONS_H

#include "cli/ctl/ctl.h"

/**
 * Fills *RET from -c, --bucket, --timeout, --raw and --replica, and opens the client. Unless -c is on the command line, the level
 * is strong if PREFER_STRONG and the flags allow it. Returns 0, or the exit code of an error that it has reported.
 */
MUST_USE int scan_options_from_flags(struct ctl *ctl, bool prefer_strong, struct kv_scan_options *ret);

#endif
