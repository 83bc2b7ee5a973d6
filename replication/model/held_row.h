/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The META row in which a node stores a held write (replication/held/held.h). Its name is:
 *
 *   "held/" | partition u16 | leaf u16 | bucket u32 | key
 *
 * The numbers are big-endian, so these rows have the order of the data.
 *
 * The value of a plain put or delete is the record of an eventual write (record.h), whose version is its origin. A derived write
 * (derived.h) has a record too. Its `result` is the sum of 1 if it is derived, 2 if its value is shared and 4 if it is dated. Its
 * `lin_floor` is the shared origin, or else its base.
 *
 * The value may instead be an entry, little-endian:
 *
 *    0  u8   format, 128
 *    1  u8   1 if the first write is frozen; then two zero bytes
 *    4  u32  low 32 bits of XXH3 over all bytes but these four
 *    8  u32  covered bytes     12 u32 size of the first write
 *   16  the first write, which is a record or a merging write; then possibly a merging write
 *
 * A merging write is a head, its value and its notes (held_change.h). The head has six bytes: 129, whether there is a value, its type, the
 * flags and the type of the change, and enum held_read. Then come the size of the value (u32), the version, origin and base
 * (16 each), and the expiry, value hash, read digest, born, first, put, deleted and seal (8 each).
 *
 * The head of a write that was begun from feature level 9 on begins with 130 instead. It then goes on with the expiry that was read, the time of the touch
 * and its expiry (8 each), and the size (u32) and type (u8) of the cleared notes, which lie between the value and the other notes.
 *
 * A row that was begun from feature level 10 on is an entry of format 131. Its bytes 2 and 3 count the arrivals of the two writes, which
 * follow the last write: the time and the arrival (8 each) and the period (u32).
 */
#ifndef KV_REPLICATION_MODEL_HELD_ROW_H
#define KV_REPLICATION_MODEL_HELD_ROW_H

#include "replication/model/clock_periods.h"
#include "replication/model/held_change.h"
#include "replication/model/record.h"
#include "schema/stored.h"

struct held_row {
	uint16_t partition, leaf;
	uint32_t bucket;
	struct slice key;
};

/** Appends the name of ROW. */
void held_row_name(struct buf *out, const struct held_row *row);

/** False if NAME is not that of a held write. ret->key points into NAME. */
MUST_USE bool held_row_parse(struct slice name, struct held_row *ret);

/** What a merging write has found. Numbers never change. */
enum held_read { HELD_READ_NOTHING = 0, HELD_READ_ABSENT = 1, HELD_READ_VALUE = 2 };

enum { HELD_TIMES_MAX = 6 }; /* of one write */

/** When the holder took the change that has the timestamp `time` (clock_periods.h). */
struct held_arrival {
	hlc_t time, at;
	uint32_t period;
};

/** One or more acknowledged writes of a key, which land together. Zeroed, there is none. */
struct held_write {
	struct record
		rec; /* the result. If it merges, its version has the time of the last change and names the holder */
	struct version base; /* the origin that was read; none if there was no read, or no record */

	bool merges; /* merge.h; the next fields go with it */
	struct held_change change;
	enum held_read read;
	uint64_t read_digest; /* of the value and its type */
	hlc_t born;           /* of the result (life.h) */
	hlc_t first;          /* when the oldest of the notes was made */
	hlc_t put, deleted;   /* the times of HELD_PUTS and HELD_DELETES; 0: there is none */
	hlc_t seal;           /* of the holder's replica at the read; 0 if it had none */

	bool detailed; /* it was begun from feature level 9 on; otherwise the next fields are not stored */
	uint64_t read_expires_ms;   /* of the value that was read; 0: it had no TTL */
	hlc_t touched;              /* when it last chose an expiry; 0: never, or a delete has followed */
	uint64_t chosen_expires_ms; /* that expiry, which the result lacks if its last item was removed since */
	struct held_change
		cleared; /* removes the items that HELD_DELETES has seen in a hash or set without a TTL */

	bool derived;          /* derived.h; so do these */
	struct version shared; /* the origin of the shared value; none if there is none */
	bool dated;

	uint8_t arrival_count; /* 0 on the wire, and in a row that was begun below feature level 10 */
	struct held_arrival arrivals[HELD_TIMES_MAX];
};

/** For read_digest. */
static inline uint64_t held_digest_of(const struct record *rec) { return rec->value_hash + rec->type; }

/** The value that a reader of REC sees at NOW. */
static inline struct held_value held_value_at(const struct record *rec, hlc_t now)
{
	return record_expired(rec, now) ? (struct held_value){0} : held_value_of(rec);
}

/** The bytes that held_write_append adds to the body. */
static inline size_t held_write_body_size(const struct held_write *w)
{
	return w->rec.value.size + w->cleared.notes.size + w->change.notes.size;
}

enum { HELD_WRITES_MAX = 2 };

/** The value of a row. A write that may have landed must not change, so later changes make a second one. */
struct held_entry {
	uint32_t count;
	struct held_write writes[HELD_WRITES_MAX];
	bool frozen;      /* the first write merges, and may have been sent */
	uint32_t covered; /* bytes of the key that its bucket's quota counts already */
};

/** The write that reads are shown. Zeroed if E is. */
static inline const struct held_write *held_entry_last(const struct held_entry *e)
{
	return &e->writes[e->count > 1];
}

/** E has a write. The caller owns the result. */
struct blob *held_entry_encode(const struct held_entry *e);

/** False if VALUE, which must be 8-aligned, is damaged. RET points into it. */
MUST_USE bool held_entry_decode(struct slice value, struct held_entry *ret);

/** Gives RET the version and origin of the last write in VALUE, which may lie anywhere. False if it is damaged. */
MUST_USE bool held_row_peek(struct slice value, struct record *ret);

/** Appends the head of the merging write W to HEAD, and its value and notes to BODY, which may be the same. */
void held_write_append(const struct held_write *w, struct buf *head, struct buf *body);

#define HELD_MALFORMED_TEXT "the held write is malformed"

/** False if they are malformed. RET points into BODY. */
MUST_USE bool held_write_take(struct slice head, struct slice body, struct held_write *ret);

/** The row of W alone, which does not merge. NULL when out of memory. */
MUST_USE struct blob *held_row_encode(const struct held_write *w);

/** As held_entry_decode, for the last write. */
MUST_USE bool held_row_decode(struct slice value, struct held_write *ret);

/** This node's clock was found to be `ms` ahead, so the writes that it made in (since, until] are that much older than they seem. */
struct held_window {
	uint64_t ms; /* 0: it was not */
	hlc_t since, until;
};

/** How far this node's clock was ahead. */
struct held_lead {
	struct clock_periods periods;
	struct held_window window; /* spans all errors. It is reported, and applies to writes without arrivals */
};

struct held_sum {
	uint64_t count;
	uint64_t bytes; /* of keys and records */
	hlc_t oldest;   /* none was made earlier. It is the least since the count was last 0 */
	struct held_lead lead;
};

enum { HELD_SUM_NAME_SIZE = sizeof META_PREFIX(META_HELD_SUM) - 1 + 2 };

/** The name of the summary of PARTITION, written into BYTES. */
struct slice held_sum_name(uint16_t partition, uint8_t bytes[HELD_SUM_NAME_SIZE]);

/** Appends its value. CHARGES are the entries of a tally (tally.h). */
void held_sum_append(const struct held_sum *sum, struct slice charges, struct buf *out);

/** False if VALUE is damaged. *ret_charges points into it. */
MUST_USE bool held_sum_decode(struct slice value, struct held_sum *ret, struct slice *ret_charges);

/** The times of W that a wrong clock may have made, and their number. Those that W lacks are 0. */
uint32_t held_write_times(struct held_write *w, hlc_t *ret[HELD_TIMES_MAX]);

/** NULL if W has none for TIME. */
const struct held_arrival *held_write_arrival(const struct held_write *w, hlc_t time);

/** TIME, which is one of W's, or the earlier one that it stands for on a node with LEAD. */
hlc_t held_write_true_time(const struct held_write *w, const struct held_lead *lead, hlc_t time);

/** Corrects the times of the merging write W, which a node with LEAD holds. Its version stays, for its landing mark. */
void held_write_correct(struct held_write *w, const struct held_lead *lead);

#endif
