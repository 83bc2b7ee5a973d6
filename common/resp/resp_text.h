/* SPDX-License-Identifier: Apache-2.0 */
/** Redis's syntax for words; base/decimal.h has that of numbers, resp_glob.h that of patterns. Pure; any thread. */
#ifndef KV_RESP_TEXT_H
#define KV_RESP_TEXT_H

#include "base/decimal.h"

/** True if TEXT is WORD, which is in lower case, ignoring ASCII case. */
bool resp_is(struct slice text, const char *word);

#endif
