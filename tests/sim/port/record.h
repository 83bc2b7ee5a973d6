/* SPDX-License-Identifier: Apache-2.0 */
/**
 * What connections of the Redis port do with keys, as steps for the engine and as a history for the checkers.
 *
 * Each command is a transaction of verify/serial.h, and each action one of its steps. Replies carry no versions, so the values
 * give the order of a key's writes: a counter grows by one, a register has one writer whose values grow, and a log is a list
 * in the sense of that header. Queues are Redis lists of unique items, and have their own checks.
 */
#ifndef KV_SIM_PORT_RECORD_H
#define KV_SIM_PORT_RECORD_H

#include "tests/sim/sim.h"
#include "verify/serial.h"

/* The first key of each kind. */
enum {
	SIM_COUNTERS = 0,
	SIM_REGISTERS = 4,
	SIM_LOGS = SIM_REGISTERS + SIM_CLIENTS_MAX,
	SIM_QUEUES = SIM_LOGS + 6,
	SIM_PORT_KEYS = SIM_QUEUES + 2,
};

/* A key's record can recall a result of up to 7 bytes, so items are longer. */
enum { SIM_ITEM_SIZE = 12, SIM_ALL_ITEMS = 1000000 };

enum sim_verb {
	VERB_READ,
	VERB_WATCH, /* a counter, at the version that was last seen */
	VERB_INCR,
	VERB_PUT,
	VERB_APPEND,
	VERB_PUSH,     /* an item of `amount` bytes */
	VERB_POP,      /* up to `amount` items */
	VERB_PEEK,     /* reads all items */
	VERB_MISMATCH, /* a write whose condition never holds; its command goes on */
	VERB_FAIL,     /* the same, but it fails its command */
	VERB_STRAY,    /* a put into a bucket that does not exist, which only a core can refuse */
};

struct sim_action {
	enum sim_verb verb;
	uint32_t key, amount;
	uint32_t index; /* of its step in the history */
	char name[16];
	struct buf operand;
	struct txn_step step;     /* points into this struct */
	struct msg_result result; /* of the last evaluation; its slices are void */
	struct buf value;         /* of that result */
};

struct sim_record {
	struct serial_history history;
	struct verdict *verdict;
	struct buf notes; /* private: one for each step */
	struct buf shown; /* private: the items in replies, as the steps that pushed them */
	uint32_t lengths[SIM_PORT_KEYS - SIM_QUEUES]; /* at the last peek */
	uint32_t popped;                              /* items */
	struct {
		struct version version;
		int64_t value;
	} known[SIM_REGISTERS];
};

void sim_record_init(struct sim_record *r, struct verdict *verdict);
void sim_record_release(struct sim_record *r);

/** Adds A, which has its verb, key and amount, to the newest transaction, and fills in its step. */
void sim_record_add(struct sim_record *r, struct sim_action *a);

/** The result of A is final. HAS_VERSION: it is the response to a request of its own. */
void sim_record_result(struct sim_record *r, struct sim_action *a, bool has_version);

/** Runs the checkers, after all keys were read and the queues emptied. */
bool sim_record_judge(struct sim_record *r);

#endif
