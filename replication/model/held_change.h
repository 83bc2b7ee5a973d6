/* SPDX-License-Identifier: Apache-2.0 */
/**
 * What writes without a quorum have done to a key, beyond the value that they leave (merge.h).
 *
 * The problem: 7 may be the result of SET 7 or of two increments, and only the latter can be added to what others have counted. A log of
 * the commands would grow with the traffic. So a change has flags, and a *note* for each field that it wrote: its earlier value, and whether
 * it was only added to. Replaying the notes on another value is a three-way merge.
 *
 * A string is one field without a name. The notes are sorted by field, and each is a sized field, a byte (1: the field existed,
 * 2: it was only added to) and the sized earlier value. The functions are pure, and accept malformed values and notes.
 */
#ifndef KV_REPLICATION_MODEL_HELD_CHANGE_H
#define KV_REPLICATION_MODEL_HELD_CHANGE_H

#include "collection/encoding.h"
#include "proto/msg.h"

/** A key's value, borrowed. Zeroed, the key is absent. */
struct held_value {
	bool exists;
	enum value_type type;
	struct slice bytes;
	uint64_t expires_ms;
};

static inline struct held_value held_value_of(const struct record *rec)
{
	return rec->has_value ? (struct held_value){true, rec->type, rec->value, rec->expires_ms}
			      : (struct held_value){0};
}

bool held_value_equal(const struct held_value *a, const struct held_value *b);

#define HELD_UNFIT_TEXT                                                                                            \
	"the node cannot reach a quorum, which a change of a list, stream, sorted set or large collection needs "  \
	"even at level available; send it again later, or to another node"

#define HELD_FIELD_EXPIRY_TEXT                                                                                     \
	"the node cannot reach a quorum, which this command, and any change of a hash whose fields expire, needs " \
	"even at level available; send it again later, or to another node"

/** Why a key with this value, or a command with these flags, cannot be held. Static storage. */
const char *held_unfit_text(enum value_type type, struct slice bytes, uint32_t command_flags);

/** True for a string, and for a hash or set that has neither pages nor fields that expire. */
bool held_value_merges(enum value_type type, struct slice bytes);

/** The kinds of single writes. HELD_BLIND is a plain put or delete. */
enum held_action { HELD_OTHER, HELD_BLIND, HELD_INCREMENT, HELD_FIELDS, HELD_TOUCH };

/** The kind of an update that is no plain put or delete. COMMAND_FLAGS are those of its command on a collection, if it has one. */
enum held_action held_action_of(enum update_action action, uint32_t command_flags);

/** Numbers never change. */
enum held_change_flag {
	HELD_DELETES = 1,  /* it has a plain delete */
	HELD_PUTS = 2,     /* and after that a plain put */
	HELD_REPLACES = 4, /* and after that a write which holds only for the value that it has read */
	HELD_TOUCHES = 8,  /* it has chosen the expiry */
};

/** Zeroed, nothing has changed. The notes are borrowed, and concern what has followed the writes that the flags name. */
struct held_change {
	uint8_t flags;
	enum value_type type; /* of the value that the notes are about */
	struct slice notes;
};

/** Once the notes have this size, the removal of a field that the holder's copy lacks gets none. Each command rewrites them all. */
enum { HELD_UNSEEN_NOTES_SIZE_MAX = 64 << 10 };

/** True if C has a write whose result depends on the value before it. */
static inline bool held_change_has_updates(const struct held_change *c)
{
	return (c->flags & HELD_REPLACES) || c->notes.size > 0;
}

/** True if C has more than a delete and touches. */
static inline bool held_change_has_content(const struct held_change *c)
{
	return (c->flags & HELD_PUTS) || held_change_has_updates(c);
}

struct coll_call;

/** True if CALL, which may be NULL, has set or removed a field, even if that has left V as it was: V may be stale. */
bool held_call_sets_field(const struct coll_call *call, const struct held_value *v);

/** The change of one write, with CALL if it is a command on a collection. Its notes lie in ROOM, which is empty. */
struct held_change held_change_of(enum held_action action, const struct coll_call *call,
				  const struct held_value *before, const struct held_value *after,
				  struct buf *room);

/** FIRST and then NEXT, which has left AFTER. The notes lie in NEXT, or in ROOM, which is empty. */
struct held_change held_change_join(const struct held_change *first, const struct held_change *next,
				    const struct held_value *after, struct buf *room);

/**
 * C, which has left AFTER, was made on a value that UNSURE may or may not have led to. Where C has only repeated what UNSURE did to a
 * field, the result has that as a change of its own. Its notes lie in ROOM, which is empty.
 */
struct held_change held_change_repeat(const struct held_change *c, const struct held_change *unsure,
				      const struct held_value *after, struct buf *room);

/** Zero it before use. */
struct held_replay {
	struct held_value value; /* lies in `bytes`, or in what it was replayed on, whose expiry it has */
	bool lost;               /* a field, or all of them, could not be merged */
	bool removes;            /* a field of theirs is gone */
	struct buf bytes;
	struct buf notes; /* lead from what it was replayed on to `value` */
};

/** What is known of the times of a change and of another value. */
enum held_order {
	HELD_UNORDERED,
	HELD_AFTER_THEIRS,  /* all of the change is later than their last write */
	HELD_BEFORE_THEIRS, /* all of it is earlier than each of their fields */
};

/** Replays the notes of C, which gave OURS at WRITTEN_MS, on THEIRS. Where both have set a field, theirs stays, unless it had expired by then. */
void held_change_replay(const struct held_change *c, const struct held_value *ours, const struct held_value *theirs,
			enum held_order order, uint64_t written_ms, uint32_t size_max, struct held_replay *ret);
void held_replay_release(struct held_replay *r);

#endif
