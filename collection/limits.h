/* SPDX-License-Identifier: Apache-2.0 */
/** What bounds the time and memory of one command. The size of a collection is the caller's limit on values. */
#ifndef KV_COLLECTION_LIMITS_H
#define KV_COLLECTION_LIMITS_H

#define COLL_ARGS_MAX        (1u << 20)  /* of an operand (operand.h), with the name and the key */
#define COLL_READ_REPLY_MAX  (64u << 20) /* bytes; any hash, set or sorted set fits */
#define COLL_WRITE_REPLY_MAX (16u << 20) /* bytes; the reply travels between nodes as a value */
#define COLL_REPEATS_MAX     100000u     /* items that a negative count may pick */
#define COLL_INPUT_ITEMS_MAX 1000000u    /* of all inputs of a union, intersection or difference */
#define COLL_INPUT_SIZE_MAX  (64u << 20) /* their bytes */

#endif
