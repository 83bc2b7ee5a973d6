/* SPDX-License-Identifier: Apache-2.0 */
/** What bounds the time and memory of one command or flush. The size of a plain value is the caller's limit on values. */
#ifndef KV_COLLECTION_LIMITS_H
#define KV_COLLECTION_LIMITS_H

#define COLL_ARGS_MAX        (1u << 20)  /* of an operand (operand.h), with the name and the key */
#define COLL_READ_REPLY_MAX  (64u << 20) /* bytes; any plain hash, set or sorted set fits */
#define COLL_WRITE_REPLY_MAX (16u << 20) /* bytes; the reply travels between nodes as a value */
#define COLL_DELIVERY_SIZE (4u << 20) /* bytes of reply and changes after which XREADGROUP takes no more entries */
#define COLL_REPEATS_MAX   100000u    /* items that a negative count may pick */
#define COLL_INPUTS_MAX    (1u << 16) /* keys of a union, intersection or difference */
#define COLL_INPUT_ITEMS_MAX 1000000u /* that those read in a call that may not pause */
#define COLL_INPUT_SIZE_MAX  (64u << 20)  /* bytes of their plain values; twice as many with their roots */
#define COLL_LOOKUPS_MAX     100000u      /* values that the pattern BY of a SORT names, or its patterns GET */
#define COLL_GEO_OPTIONS_MAX 32u          /* of a search */
#define COLL_CORNERS_MAX     10000u       /* of a polygon */
#define COLL_ITEMS_MAX       0x7fffffffu  /* of a collection */
#define COLL_HELD_ITEMS_MAX  (1u << 22)   /* that a command picks, collects, or removes one by one */
#define COLL_HELD_SIZE_MAX   (256u << 20) /* their bytes */

#define COLL_REAPED_MAX 256u /* expired fields that one write removes from a hash with pages */

#define COLL_KEPT_BITS                                                                                             \
	56u /* of a reply, which a record keeps for a retry. The integers of an array get equal parts */

#define COLL_ROOT_SIZE_MAX ((16u << 20) - (192u << 10)) /* leaves room for what a page adds to its largest item */
#define COLL_CONVERT_PAGES_MAX 2048u /* by which a new root may exceed that; beyond them a value stays plain */
#define COLL_PAGE_SIZE         (16u << 10) /* recommended */
#define COLL_PAGE_SIZE_MIN     32u
#define COLL_FLUSH_BUDGET      64u    /* pages; recommended */
#define COLL_HEIGHT_MAX        40u    /* levels of pages */
#define COLL_AHEAD_PAGES       64u    /* missing pages that one run asks for, if it keeps its progress */
#define COLL_RESTART_PAGES     1024u  /* and if it does not */
#define COLL_EFFORT            20000u /* recommended for one run: about 2 ms */

#endif
