/* SPDX-License-Identifier: Apache-2.0 */
/** Growing a struct buf without aborting, for the client library: it must not end a program over a size that a caller chose. */
#ifndef KV_BASE_BUF_TRY_H
#define KV_BASE_BUF_TRY_H

#include "base/buf.h"

/** As buf_reserve. False, and nothing has changed, if there is no memory. */
MUST_USE bool buf_try_reserve(struct buf *b, size_t extra);

#endif
