/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The work of one term of an archiver. It continues from the archive's newest mark, which holds the cursor of the changes, so an
 * archiver keeps no state of its own. This thread reads the changes and requests marks; recorder.h and retention.h do the rest.
 */
#ifndef KV_CLI_ARCHIVE_ARCHIVER_H
#define KV_CLI_ARCHIVE_ARCHIVER_H

#include "cli/archive/term.h"

/** Returns when T is over. */
void archiver_run(struct term *t);

#endif
