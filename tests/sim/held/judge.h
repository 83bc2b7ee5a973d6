/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Judges a run with held writes by the origins that its clients were told. The rules, for each key:
 *
 *  - once      a write with acks=any is only ever read under its own origin, which a flush keeps
 *  - kept      a strong read or a transaction finds every write that was stable before it began, and every write that its node held
 *              then, or a later one. At the end, that goes for the held writes of all nodes
 *  - serial    no write took effect between what a transaction read and what it wrote
 *
 * A held write is excused only if its holder's disk was lost, or if the nodes have counted it as dropped. One whose origin was ahead of the true
 * time counts with the time at which it was made, as the guarantees say, if the nodes have counted a conflict.
 */
#ifndef KV_SIM_HELD_JUDGE_H
#define KV_SIM_HELD_JUDGE_H

#include "tests/sim/sim.h"

enum { SIM_HELD_WRITES_MAX = 512, SIM_HELD_ALL_NODES = UINT16_MAX };

struct sim_held_write {
	uint32_t key;
	bool any, deletes;
	struct version origin; /* none while that of a strong write is not known */
	struct version base;   /* of a transaction: the value that it read; else none */
	hlc_t made;            /* with acks=any: when it was first sent, by a clock that never jumps */
	usec_t stable_us;      /* since when a client knows that a quorum has it or a later one; 0: not yet */
	usec_t held_us;        /* the same for being held by `holder` */
	uint16_t holder;
	struct uuid holder_uuid;
	bool read;    /* strongly, so it took effect */
	bool dropped; /* it has used up one count of dropped writes */
};

struct sim_held_judge {
	struct sim *sim;
	struct sim_held_write writes[SIM_HELD_WRITES_MAX]; /* the value of a string is its index */
	uint32_t count, dropped;
};

/** The write whose value FOUND is; NULL if the key is absent, or after a violation. */
struct sim_held_write *sim_held_identify(struct sim_held_judge *j, uint32_t key, const struct step_result *found);

/** A strong read that was first sent at BEGAN_US, and only to NODE, has FOUND that. */
void sim_held_judge_read(struct sim_held_judge *j, uint32_t key, const struct step_result *found, uint16_t node,
			 usec_t began_us);

void sim_held_judge_transactions(struct sim_held_judge *j);

/** Appends the writes of KEY. */
void sim_held_print(const struct sim_held_judge *j, uint32_t key, struct buf *out);

#endif
