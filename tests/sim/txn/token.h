/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Deletes and TTLs in transactions: a token that moves round a few keys, beside the clients of tests/sim/txn/clients.h.
 *
 * The token's value counts its moves and so names its key. A move deletes it there, creates it at the next key, and stores the
 * same number under a further key, the lease, with a short TTL. The movers also read all keys at once, and single keys. Checked:
 *  - exactly one token exists after the first move, and a move finds its target absent;
 *  - its number never goes back, and comes from a move that was not refused;
 *  - only one move to each number succeeds;
 *  - the lease has the token's number or is absent, and stays absent until the next move.
 * A violation goes into the run's verdict.
 */
#ifndef KV_SIM_TXN_TOKEN_H
#define KV_SIM_TXN_TOKEN_H

#include "tests/sim/sim.h"

enum { SIM_TOKEN_MOVERS = 2, SIM_TOKEN_MOVES_MAX = 100, SIM_TOKEN_PLACES_MAX = 3 };

enum sim_token_mode {
	SIM_TOKEN_REST,
	SIM_TOKEN_WORK,
	SIM_TOKEN_CLOSE, /* each mover reads all keys once */
};

struct sim_token_mover {
	enum { SIM_TOKEN_IDLE, SIM_TOKEN_MOVE, SIM_TOKEN_READ_ALL, SIM_TOKEN_READ_ONE } does;
	uint64_t turn;          /* counts attempts and pauses; older time-outs and responses are void */
	uint32_t seen, expired; /* as in sim_token, when the request began */
	uint32_t key;           /* READ_ONE */
	uint32_t ttl_ms;        /* MOVE */
	uint32_t attempts;
	bool doubt, closed;
	uint64_t seq;
	hlc_t t0;
	struct cluster_clock clock;
};

struct sim_token {
	struct sim *sim;
	struct rng rng;
	uint32_t key_count; /* 0: this run has no token */
	enum sim_token_mode mode;
	uint32_t seen;    /* the highest number that a response has proved; 0: no token yet */
	uint32_t expired; /* the highest number whose lease was read as absent */
	uint32_t movers[SIM_TOKEN_MOVES_MAX + 2]; /* by number: moves to it that were not refused */
	bool won[SIM_TOKEN_MOVES_MAX + 2];        /* by number: a move to it has succeeded */
	struct sim_token_mover clients[SIM_TOKEN_MOVERS];
};

/** Half of the seeds get a token. */
void sim_token_init(struct sim_token *t, struct sim *sim);

/** Abandons the open requests, as clients that die would. */
void sim_token_set_mode(struct sim_token *t, enum sim_token_mode mode);

/** Which of the token's places KEY is; SIM_TOKEN_PLACES_MAX for any other key. */
uint32_t sim_token_place_of(struct slice key);

/** False while a closing read is missing. */
bool sim_token_is_done(const struct sim_token *t);

/** Takes M and returns true if it is a response to a mover. */
bool sim_token_on_answer(struct sim_token *t, const struct sim_event *event, const struct msg *m);

#endif
