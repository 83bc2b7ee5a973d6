/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Which nodes are alive but much slower than the others, after Cassandra's dynamic snitch.
 *
 * The response times of operations only raise a suspicion, because nodes get different work: the coordinator of a hot key is not
 * slow. A survey then pings all nodes, which is the same work for each, and compares the mean of each node's last SNITCH_SAMPLES
 * with the median node's. So at most half of the nodes are slow, and none is if the client or the whole cluster stalls. The mean
 * counts, because a throttled node or a lossy link answers most requests quickly.
 *
 * A node is cleared at half the time that made it slow, and not before a hold that doubles with each relapse. A survey lasts while
 * a node is slow, and advances only while operations complete. Otherwise it ends at once if most nodes are overloaded. Their
 * queues make every client suspect one, all those PINGs would add to the load, and no node has room for another's requests.
 *
 * Pure: times are arguments. Zeroed structs are valid and own nothing; no call fails.
 */
#ifndef KV_CLIENT_SNITCH_H
#define KV_CLIENT_SNITCH_H

#include "base/types.h"

enum { SNITCH_SAMPLES = 32 };

enum snitch_grade {
	SNITCH_FINE,
	SNITCH_SLOW,      /* perhaps only from where this client is */
	SNITCH_VERY_SLOW, /* often by more than FAR_US: worth giving up the coordinator that other clients use */
};

/** One node. */
struct snitch {
	enum snitch_grade grade; /* read-only */
	uint32_t samples_us[SNITCH_SAMPLES];
	uint32_t count, next, sum_us;
	uint32_t relapses;
	usec_t changed_us; /* when it became slow or was cleared; 0: never */
};

/** One client. */
struct snitch_survey {
	uint32_t overloaded;  /* public: nodes of the last round that have a backlog */
	uint32_t rounds_left; /* 0: there is no survey */
	uint32_t credit;      /* rounds that may be run before another operation completes */
	usec_t due_us;        /* the next round, or the next survey, begins no earlier */
};

/** True if operations that take MEAN_US justify a survey. OTHERS_US: the least mean of another node; 0: none has one. */
bool snitch_suspects(usec_t mean_us, usec_t others_us);

/** A PING took TOOK_US at a node that is DISTANCE_US away, which is not held against it. */
void snitch_add(struct snitch *s, usec_t took_us, usec_t distance_us);

/** Grades COUNT nodes, at most LINKS_MAX. True if one of them is slow. */
bool snitch_judge(struct snitch *const *nodes, uint32_t count, usec_t now_us);

/** The node has missed a PING that others have answered, which needs no more samples. V then runs until the node is cleared. */
void snitch_condemn(struct snitch *s, struct snitch_survey *v, usec_t now_us);

/** Drops the samples of a survey that has ended. */
static inline void snitch_forget(struct snitch *s) { s->count = s->next = s->sum_us = 0; }

static inline bool snitch_survey_runs(const struct snitch_survey *v) { return v->rounds_left > 0; }

/** An operation has completed, at a node that is SUSPECTED or not. Returns when to run a round; USEC_NEVER: no change. */
usec_t snitch_survey_feed(struct snitch_survey *v, bool suspected, usec_t now_us);

/** A round among COUNT nodes has been judged. Returns when to run the next; USEC_NEVER: snitch_survey_feed will tell. */
usec_t snitch_survey_step(struct snitch_survey *v, uint32_t count, bool any_slow, usec_t now_us);

#endif
