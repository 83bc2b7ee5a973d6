/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The items of a stream. An entry's member is its ID, as two big-endian u64 so that IDs sort as bytes. Its value is a plain list
 * (encoding.h) of its fields and their values.
 *
 * IDs must rise even after the newest entry was removed, so that entry stays as a last item without fields until another is
 * added. A stream without entries therefore still has one item, and exists. The control items of consumer groups (stream_control.h) follow it.
 * All functions are pure.
 */
#ifndef KV_COLLECTION_STREAM_H
#define KV_COLLECTION_STREAM_H

#include "collection/command.h"

enum { STREAM_ID_SIZE = 16, STREAM_ID_TEXT_SIZE = 2 * sizeof "18446744073709551615" };

struct stream_id {
	uint64_t ms, seq;
};

#define STREAM_ID_MIN ((struct stream_id){0, 0})
#define STREAM_ID_MAX ((struct stream_id){UINT64_MAX, UINT64_MAX})

static inline bool stream_id_before(struct stream_id a, struct stream_id b)
{
	return a.ms != b.ms ? a.ms < b.ms : a.seq < b.seq;
}

static inline bool stream_id_equal(struct stream_id a, struct stream_id b)
{
	return a.ms == b.ms && a.seq == b.seq;
}

static inline struct stream_id stream_id_next(struct stream_id id)
{
	return (struct stream_id){id.ms + (id.seq == UINT64_MAX), id.seq + 1};
}

/** Reads "MS-SEQ", or "MS", which gets the sequence number SEQ. */
MUST_USE bool stream_id_parse(struct slice text, uint64_t seq, struct stream_id *ret);
struct slice stream_id_format(struct stream_id id, char text[STREAM_ID_TEXT_SIZE]);

/** 0-0 if MEMBER has the wrong size. */
struct stream_id stream_id_of(struct slice member);
struct slice stream_id_member(struct stream_id id, uint8_t bytes[STREAM_ID_SIZE]);

/** Why the untrusted ITEM cannot be in a stream after PREVIOUS, which may be NULL (static storage), or NULL. Ignores their order. */
const char *stream_item_flaw(const struct coll_item *item, const struct coll_item *previous);

/** Appends an entry in the Redis protocol. False if ITEM is none. */
MUST_USE bool stream_reply_entry(struct buf *out, const struct coll_item *item);

/* The last argument of xfollow. With the second and third, the reply without entries is a status: the IDs, each before a space. */
#define XREAD_ONCE  "once"
#define XREAD_FIRST "first"
#define XREAD_AGAIN "again" /* and a key of another type counts as absent */

/**
 * XREAD or XREADGROUP, rewritten so that its keys are where other commands have them:
 *
 *   xfollow NUMKEYS KEY... ID... COUNT once
 *   xdeliver NUMKEYS KEY... ID... GROUP CONSUMER COUNT ack|noack
 *
 * With one key, the second is called xdeliverone, which is a write of one key and so needs no transaction.
 */
struct stream_read {
	uint32_t argc, key_count;
	struct slice *argv;        /* the caller frees it. It borrows the words of the command */
	const struct slice *group; /* the group and the consumer among those words; NULL for XREAD */
	int64_t count;
	bool noack;
	int64_t block_ms; /* -1 without BLOCK */
};

/** Whether NAME is one of the two. Ignores case. */
bool stream_is_read(struct slice name);

/** Returns why the arguments are invalid (static storage), or NULL. */
const char *stream_read_parse(uint32_t argc, const struct slice *argv, struct stream_read *ret);

#endif
