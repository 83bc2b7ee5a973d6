/* SPDX-License-Identifier: Apache-2.0 */
/** What `archive run` prints about a restore point (an archive's mark) that it has stored. */
#ifndef KV_CLI_ARCHIVE_MARK_REPORT_H
#define KV_CLI_ARCHIVE_MARK_REPORT_H

#include "cli/archive/term.h"

/**
 * CHANGES and BYTES count what was stored since the archive mark before. With --once, this prints the command's result. An archiver that
 * keeps running prints a line of JSON for each mark, or nothing if its output format is a table.
 */
void mark_report(const struct term *t, const struct archive_mark *mark, uint64_t changes, uint64_t bytes);

#endif
