/* SPDX-License-Identifier: Apache-2.0 */
/**
 * What a strong write makes of the value that is there: conditions judged, sums and concatenations made.
 *
 * Pure: the same operation on the same record gives the same change.
 */
#ifndef KV_REPLICATION_CHANGE_H
#define KV_REPLICATION_CHANGE_H

#include "replication/model/record.h"

struct op;

struct change {
	enum kv_status status; /* KV_OK: the value below is to be written. Otherwise why not */
	const char *text;      /* static; NULL with KV_OK */
	bool tombstone;
	struct blob *value;  /* borrowed: op->value or op->made; NULL for a tombstone */
	uint64_t result;     /* as the record keeps it */
	uint64_t expires_ms; /* of the new value; 0: never */
	/* UPDATE: its response. The value is borrowed from the record or the operation. */
	struct msg_update_result update;
	struct slice returned;
};

/** What a change depends on besides the operation and the record. */
struct change_limits {
	uint64_t fence;  /* of the key */
	uint64_t now_ms; /* on the cluster's clock */
	uint32_t value_size_max;
};

/** True if the present value's bytes decide. */
bool change_needs_value(const struct op *op);

/**
 * Judges OP on the record M, whose value a reader sees if VISIBLE. Sets op->made where a value has to be made.
 * False when out of memory.
 */
MUST_USE bool change_evaluate(struct op *op, const struct record *m, bool visible,
			      const struct change_limits *limits, struct change *ret);

/** The part of change_evaluate for UPDATE. OLD is NULL if the key is absent. C has the verdict on fence and conditions. */
MUST_USE bool change_update(struct op *op, const struct record *old, const struct change_limits *limits,
			    struct change *c);

/** Makes R the record of C, OP's change with status KV_OK. Its version, origin and lineage stay; its value is C's. */
void change_fill(const struct op *op, const struct change *c, struct record *r);

/** Why the UPDATE request R is invalid, or NULL. Static storage. */
const char *change_update_flaw(const struct msg_request *r);

/** True if OP removes its key's value, whatever that is. */
bool change_deletes(const struct op *op);

extern const char change_too_large_text[];

/** Largest text of change_number. */
#define CHANGE_NUMBER_SIZE 24u

/** RESULT of an ADD or APPEND as clients see it: decimal text, written into TEXT. */
struct slice change_number(uint16_t opcode, uint64_t result, char text[CHANGE_NUMBER_SIZE]);

#endif
