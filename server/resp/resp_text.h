/* SPDX-License-Identifier: Apache-2.0 */
/** Redis's syntax for words and glob patterns; base/decimal.h has that of numbers. Pure; any thread. */
#ifndef KV_SERVER_RESP_TEXT_H
#define KV_SERVER_RESP_TEXT_H

#include "base/decimal.h"

/** True if TEXT is WORD, which is in lower case, ignoring ASCII case. */
bool resp_is(struct slice text, const char *word);

/** Matches `*`, `?`, `[a-z]`, `[^a]` and `\x` as KEYS does. Takes at most pattern size times text size steps. */
bool resp_glob_match(struct slice pattern, struct slice text);

/** The start of PATTERN that has no special character. Every match begins with it. */
struct slice resp_glob_prefix(struct slice pattern);

#endif
