/* SPDX-License-Identifier: Apache-2.0 */
/**
 * SORT, whose patterns BY and GET name keys that depend on the elements that it finds.
 *
 * A pure command cannot read more keys than it is given. So the caller of
 *
 *   sortwith       COUNT SOURCE KEY... ROUND OPTION...
 *   sortinto TARGET COUNT SOURCE KEY... ROUND OPTION...
 *
 * begins with no KEY and the ROUND 0. While the reply is a question, it adds the keys that this names, and runs the next round.
 * There are at most two questions, one for BY and one for GET. The KEYs are in the order of their bytes, and any other counts as absent.
 */
#ifndef KV_COLLECTION_SORT_H
#define KV_COLLECTION_SORT_H

#include "base/buf.h"

enum { SORT_QUESTIONS_MAX = 2 };

/** A question is a set of RESP3 in both protocols, which no result is. It may name a key twice. */
static inline bool sort_is_question(struct slice reply) { return reply.size > 0 && reply.data[0] == '~'; }

/** Appends a struct slice for each key of QUESTION to NAMES. They point into it. */
void sort_list_keys(struct slice question, struct buf *names);

/** The position of the key that the last STORE among the options from ARGV[FIRST] on names. 0 if there is none. */
uint32_t sort_find_target(uint32_t argc, const struct slice *argv, uint32_t first);

#endif
