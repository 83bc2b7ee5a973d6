/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The life of a key: what a record remembers so that held writes can merge with it (merge.h).
 *
 * The problem: an origin says only when a key last changed. A delete that arrives late must know whether the value is the one that it
 * meant, and an increment whether a SET has replaced the number, or whether it has been added already.
 *
 * So a record has four times and one landing mark for each holder (struct record_life). Every write is a *birth*, unless it finds and
 * leaves a TTL and is no increment of a string. Thus a session ages while it is used, and lasting data does not.
 *
 * Most records store none of this. Their times equal their origin, as after a plain put or delete. A ballot expands the life of its base,
 * notes its writes, and shortens it again. The functions are pure.
 */
#ifndef KV_REPLICATION_MODEL_LIFE_H
#define KV_REPLICATION_MODEL_LIFE_H

#include "replication/model/intent.h"

enum {
	LIFE_UNBORN = 1,    /* `born` of a key that never had a value, or has lost its last item */
	LIFE_MARK_LOST = 1, /* in the ID of a landing mark: that write has lost, at least in part */
};

/** The life of REC, which may be absent, with all of its times. The landing marks point into REC. */
struct record_life life_of(const struct record *rec);

/**
 * A bit of `set`: the writes since that put have only touched the value. Without it, a held put or delete could not tell a later EXPIRE,
 * which it overrides, from a later APPEND, which it must not erase. Records from before feature level 9 lack it.
 */
#define LIFE_SET_INTACT (UINT64_C(1) << 63)

/** When a put last replaced the value; 0: never. */
static inline hlc_t life_set_at(const struct record_life *life) { return life->set & ~LIFE_SET_INTACT; }

/** When the value was last made from nothing or replaced. It has nothing from before that. */
static inline hlc_t life_made_at(const struct record_life *life) { return MAX(life_set_at(life), life->begun); }

/** True if REC is known to have had no change of its value after the time of its last put. */
bool life_is_intact(const struct record *rec);

/** Records that R, whose life is expanded, is intact. */
void life_keep_intact(struct record *r);

/** R, whose life is expanded, follows OLD, which may be locked. If it has only touched an intact value, it stays intact. */
void life_note_touch(struct record *r, const struct record *old);

/** Forgets the delete and the landing marks up to FLOOR, below which no replica holds a write. The other landing marks move to ROOM. */
void life_lapse(struct record_life *life, hlc_t floor, uint8_t *room);

/** What a write has found. */
enum life_found { LIFE_FOUND_NOTHING, LIFE_FOUND_LASTING, LIFE_FOUND_TTL };

/** OLD has not expired, and may be NULL. */
static inline enum life_found life_found_in(const struct record *old)
{
	if (!old || old->tombstone)
		return LIFE_FOUND_NOTHING;
	return old->expires_ms == 0 ? LIFE_FOUND_LASTING : LIFE_FOUND_TTL;
}

/** R has just been written at its origin, in MANNER (enum write_manner). Does nothing unless its life is expanded. */
void life_note(struct record *r, enum life_found found, unsigned manner);

/** Drops the life of R if its origin says as much. */
void life_shorten(struct record *r);

/** The manner of a write in manner FIRST, which left a value if EXISTED, and one in manner NEXT after it. */
unsigned life_manner_of_both(unsigned first, bool existed, unsigned next);

/** True if the held write with the version VER, or a later one of its holder, has landed. *RET_LOST: its verdict. */
MUST_USE bool life_has_landed(const struct record_life *life, struct version ver, bool *ret_lost);

/** The time of the latest write that has landed from another holder than that of the version EXCEPT; 0: there is none. */
hlc_t life_last_landing(const struct record_life *life, struct version except);

/** Marks the held write with VER as landed. The landing marks move to ROOM, which is empty. */
void life_mark(struct record_life *life, struct version ver, bool lost, struct buf *room);

#endif
