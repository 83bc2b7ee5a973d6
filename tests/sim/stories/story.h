/* SPDX-License-Identifier: Apache-2.0 */
/**
 * A story: one exact schedule in a whole simulated cluster, the shortest that shows what a rule is for. It must be clean, and
 * end in a violation without the rule, which is a seeded bug.
 *
 * There is one key. Nodes 0, 1 and 2 are its replicas. Node 3 is empty until story_replace puts it in the place of
 * another. Nothing goes wrong but what the story makes go wrong: it asks chosen nodes, loses and holds back chosen
 * messages, kills chosen nodes. It waits for conditions, never for times that the core is free to change, and so says what
 * the schedule is that it needs. When it returns, everything is healed and the checkers of every run judge.
 *
 * A story runs in a process of its own, which ends with the first violation, wherever the story is then.
 */
#ifndef KV_SIM_STORY_H
#define KV_SIM_STORY_H

#include "base/mutant.h"
#include "tests/sim/sim.h"

/* Runs of each story: with other delays it is the same. */
#define STORY_SEEDS (SANITIZED ? 2u : 5u)

#define STORY_RULES_MAX 32u
#define STORY_ANYONE    UINT16_MAX

/* What messages a rule is about: an opcode, the answers to one, or one of these. */
#define STORY_ANSWER(opcode) (0x10000u | (opcode))
#define STORY_ANYTHING       0u
#define STORY_WRITES         0x20000u /* of records */
#define STORY_MAPS           0x20001u

/* What is taken out of the run: messages between nodes, or what a node reads of its disk. */
struct story_rule {
	bool on, holds; /* holds: until story_let; otherwise it is lost */
	bool both;      /* the other direction as well */
	bool scans;     /* pages of records that node TO reads, no messages */
	uint16_t from, to;
	uint32_t what;
	uint32_t met; /* so often */
};

struct story {
	struct sim *sim;
	struct story_rule rules[STORY_RULES_MAX];
	uint32_t rule_count;
	uint32_t deadline_ms;   /* public: of requests from now on */
	struct sim_event *held; /* oldest first */
	const char *awaited;    /* for people */
	usec_t until_us;
};

typedef void (*story_fn)(struct story *s);

/**
 * Has TELL tell its story, with the delays that follow from SEED and without the rule that MUTANT breaks. Returns NULL if
 * it was clean, otherwise the checker that noticed something. Fails the test if the story got nowhere.
 */
const char *story_run(story_fn tell, uint64_t seed, enum mutant mutant);

/** Fails the test unless TELL is clean, and a checker notices when it is told without the rule that MUTANT breaks. */
void story_needs(enum mutant mutant, story_fn tell);

/** Runs until CONDITION holds; a story in which it never does fails. */
#define story_until(s, condition)                                                                                  \
	do {                                                                                                       \
		story_await((s), #condition);                                                                      \
		while (!(condition))                                                                               \
			story_step(s);                                                                             \
	} while (0)
void story_await(struct story *s, const char *text);
void story_step(struct story *s);

/** Lets time pass, for what has no end that could be waited for. */
void story_pass(struct story *s, usec_t us);

/* --- messages; what these return is for story_met and story_let, which take several with | --- */

/** WHAT is sent FROM one node TO another about the key is lost, or waits. */
uint32_t story_lose(struct story *s, uint16_t from, uint16_t to, uint32_t what);
uint32_t story_hold(struct story *s, uint16_t from, uint16_t to, uint32_t what);

/** A and B hear nothing of each other. Clients still reach them. */
uint32_t story_cut(struct story *s, uint16_t a, uint16_t b);

/** What NODE reads page by page of the records in the key's partition comes later. */
uint32_t story_hold_scans(struct story *s, uint16_t node);

/** How many messages the rules have met. */
uint32_t story_met(const struct story *s, uint32_t rules);

/** The rules end; what they held back goes on. */
void story_let(struct story *s, uint32_t rules);

/* --- clients --- */

/* What clients ask for: GET, PUT, DELETE, and more fields of struct history_op. */
#define STORY_STRONG(kind_, ...)                                                                                   \
	((struct history_op){.kind = HISTORY_##kind_, .level = HISTORY_STRONG, __VA_ARGS__})
#define STORY_EVENTUAL(kind_, ...)                                                                                 \
	((struct history_op){.kind = HISTORY_##kind_, .level = HISTORY_EVENTUAL, __VA_ARGS__})

/** A client asks NODE for WISH. Returns the operation's index in the history. */
uint32_t story_ask(struct story *s, uint16_t node, struct history_op wish);

/** The same by a client whose reading of the cluster's clock is T0. */
uint32_t story_ask_at(struct story *s, uint16_t node, struct history_op wish, hlc_t t0);

/** The client has heard, or has given up. */
bool story_is_over(const struct story *s, uint32_t op);

/** Asks, waits for the answer, and wants it to be one. */
void story_call(struct story *s, uint16_t node, struct history_op wish);

/* --- nodes --- */

/** The process dies, with all that was not durable, and is started again. */
void story_crash(struct story *s, uint16_t node);

/** Its clock is so far ahead until the story is over. */
void story_set_clock(struct story *s, uint16_t node, int64_t ahead_ms);

/** What NODE has of the key: no version if nothing. */
struct replica_copy story_copy(const struct story *s, uint16_t node);

/** Its core, while it is up, and the key's partition there: for conditions that nothing else tells of. */
struct node_core *story_core(const struct story *s, uint16_t node);
uint16_t story_partition(const struct story *s);

/* --- the cluster; the operator asks NODE --- */

void story_change(struct story *s, uint16_t node, struct msg_change change);

/** Node 3 is to take the place of LEAVER in all rows. */
void story_replace(struct story *s, uint16_t node, uint16_t leaver);

/** The key's row in the newest map; true if node 3 is in it for good. */
struct row story_row(const struct story *s);
bool story_has_moved(const struct story *s);

/** NODE has the newest map. */
bool story_knows(const struct story *s, uint16_t node);

#endif
