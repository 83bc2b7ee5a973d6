/* SPDX-License-Identifier: Apache-2.0 */
/**
 * One key on the sides of an outage, played by the real functions and stored in the real formats.
 *
 * A history is a list of commands, one millisecond apart. The holders' copy is the key as it was at "|". After that, a command with "!"
 * is held, one with "!!" is held by a second holder, and the others go to the quorum. "||" is like "|", but the
 * command before it has ended in doubt, and only the holders' copy has it.
 *
 *   =v  SET       ?v  SET NX     ^v  SET XX     >v  APPEND     -  DEL       +n  INCRBY     ~  EXPIRE or PERSIST
 *   f:v HSET      f+n HINCRBY    f-  HDEL       m*  SADD       m# SREM      f@t HPEXPIREAT
 *
 * "/t" after a command or a result is its time of expiry. "@t" lets the time pass until t.
 */
#ifndef KV_TESTS_MERGE_SIDES_H
#define KV_TESTS_MERGE_SIDES_H

#include "replication/model/merge.h"

enum { SIDES_VALUE_MAX = 40, COMMAND_TEXT_SIZE = 32 };
enum side { QUORUM, HOLDER, SECOND_HOLDER, SIDES };

struct command {
	char word[COMMAND_TEXT_SIZE];
	char field; /* 0: it is no command on a collection */
	char sign;
	char operand[COMMAND_TEXT_SIZE];
	uint64_t expires_ms;
};

/** Zeroed, the key is absent. */
struct sides {
	struct blob *stored[SIDES]; /* the record, and each holder's row */
	struct blob *copy;
	uint64_t now_ms;
	uint64_t purged_ms;
	bool lacks_details; /* as the rows and records that feature level 8 has left */
};

/** What landings have left in the ledger. */
enum verdict {
	MERGED = 0,
	LOST = 1 << 0,
	ENDS_LATER = 1 << 1,
	MAY_UNDO_LATER = 1 << 2,
	LOST_AND_EXPIRED = 1 << 3, /* so the ledger does not have it */
	MAY_MISS_TTL = 1 << 4,
};

struct command command_parse(const char *word);

/** False if C has left no trace on its SIDE. */
bool sides_play(struct sides *s, enum side side, const struct command *c);
void sides_play_history(struct sides *s, const char *history);

/** Lands the writes of HOLDER, whose row stays. Returns their verdicts, or-ed. */
unsigned sides_land(struct sides *s, enum side holder);

/** The quorum's record, which points into S. */
struct record sides_record(const struct sides *s);

/** Its value in the notation above, written into OUT. */
const char *sides_text(const struct sides *s, struct buf *out);

struct sides sides_clone(const struct sides *s);
void sides_release(struct sides *s);

#endif
