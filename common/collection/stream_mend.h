/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Makes a stream that has lost items consistent again, so that its groups skip no job that is left and none that is added later.
 *
 * The control items of groups (stream_control.h) repeat each other, and a lost one gets a stand-in from those that are left. A pending entry and
 * its index item restore each other. A lost consumer returns, and so does a lost group, which continues after its last pending entry.
 * The stream's last ID and count rise to what its groups have seen. Pure, and without errors.
 */
#ifndef KV_COLLECTION_STREAM_MEND_H
#define KV_COLLECTION_STREAM_MEND_H

#include "base/buf.h"

/** Rewrites the plain STREAM, and returns its new number of items. */
uint32_t stream_mend(struct buf *stream);

#endif
