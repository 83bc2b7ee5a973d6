/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Redis's glob patterns: `*`, `?`, `[a-z]`, `[^a]` and `\x`, as KEYS matches them.
 *
 * Backtracking takes pattern size times text size, and a client chooses both. So a pattern is compiled into a table of
 * the elements that accept each byte. The elements before the first star and after the last one have fixed positions in
 * the text. Those between are searched with the Shift-And algorithm, which advances 64 of them in one step.
 *
 * Pure; any thread. Patterns have at most RESP_PATTERN_SIZE_MAX bytes, and every such text is a valid one.
 */
#ifndef KV_RESP_GLOB_H
#define KV_RESP_GLOB_H

#include "base/slice.h"

#define RESP_PATTERN_SIZE_MAX 1024u /* 16 steps for each byte of a text at most */

struct resp_glob;

/** Never NULL. It borrows nothing, and the caller frees it with free. */
struct resp_glob *resp_glob_new(struct slice pattern);

/** The bytes of its allocation: about 2 KiB for every 64 elements. */
size_t resp_glob_size(const struct resp_glob *glob);

/** The steps that a match takes for each byte of the text: 1 for every 64 elements that are searched, and at least 1. */
uint32_t resp_glob_cost(const struct resp_glob *glob);

bool resp_glob_match(const struct resp_glob *glob, struct slice text);

/** For a pattern that meets only a few texts. */
bool resp_glob_match_once(struct slice pattern, struct slice text);

/** The start of PATTERN, which may have any size, that has no special character. Every match begins with it. */
struct slice resp_glob_prefix(struct slice pattern);

#endif
