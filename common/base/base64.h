/* SPDX-License-Identifier: Apache-2.0 */
/** Base64 with the standard alphabet and padding. */
#ifndef KV_BASE_BASE64_H
#define KV_BASE_BASE64_H

#include "base/buf.h"

void base64_encode(struct buf *out, struct slice bytes);

/** Appends the bytes. False, and OUT as before, unless TEXT is exactly what base64_encode writes. */
MUST_USE bool base64_decode(struct buf *out, struct slice text);

#endif
