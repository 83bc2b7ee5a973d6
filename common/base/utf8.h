/* SPDX-License-Identifier: Apache-2.0 */
/** Whether bytes are UTF-8, by RFC 3629: without surrogates, overlong forms and characters beyond U+10FFFF. Pure. */
#ifndef KV_BASE_UTF8_H
#define KV_BASE_UTF8_H

#include "base/slice.h"

/** The size of the character with which BYTES begin, or 0 if they begin with none. BYTES are not empty. */
size_t utf8_size(struct slice bytes);

/** NUL is a character like others. */
bool utf8_is_valid(struct slice bytes);

#endif
