/* SPDX-License-Identifier: Apache-2.0 */
/** What the commands share: opening an archive as the flags say, and reporting errors. An int is an exit code. */
#ifndef KV_CLI_ARCHIVE_ARCHIVE_CTL_H
#define KV_CLI_ARCHIVE_ARCHIVE_CTL_H

#include "cli/archive/archive.h"
#include "cli/ctl/ctl.h"

/** Reports WHY. Damage is a failed check. */
int archive_ctl_fail(const struct ctl *ctl, const struct error *why);

/** Makes no request. The caller releases A in any case. */
int archive_ctl_init(struct archive *a, const struct ctl *ctl, const char *url);

/** The same for an archive that must exist. MARKS (may be NULL) gets its archive marks, of which it must have one. */
int archive_ctl_open(struct archive *a, const struct ctl *ctl, const char *url, struct mark_list *marks);

/** Names the nodes that MARK lacks, if any. ADVICE ends the message. */
void archive_ctl_warn_if_lacking(const struct ctl *ctl, const struct archive_mark *mark, const char *advice);

/** KV_CHECK_FAILED if --strict is given, and MARK is not known to have the writes of every node. */
enum kv_status archive_ctl_check_strict(const struct ctl *ctl, const struct archive_mark *mark, struct error *err);

#endif
