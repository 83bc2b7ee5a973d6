/* SPDX-License-Identifier: Apache-2.0 */
/**
 * What the clients of a run ask for beside plain gets, puts and deletes. Each run has a random part of it: a run with
 * everything mostly shows the commonest, and some have none, so that plain operations meet undisturbed too.
 */
#ifndef KV_SIM_MIX_H
#define KV_SIM_MIX_H

#include "base/buf.h"

#define SIM_MIX_KEYS_MAX 5u

/** What one key is used for. */
enum sim_role {
	SIM_ROLE_ANY,     /* everything the run has */
	SIM_ROLE_COUNTER, /* strong additions alone: the sum must come out */
	SIM_ROLE_LOG,     /* appends alone: every piece once */
	SIM_ROLE_CAS,     /* read, then compare and set */
	SIM_ROLE_FENCED,  /* strong writes with fences */
};

enum sim_delta { SIM_DELTA_ONE, SIM_DELTA_UNIQUE, SIM_DELTA_SIGNED };

struct sim_mix {
	enum sim_role roles[SIM_MIX_KEYS_MAX];
	uint32_t add_pct, append_pct; /* of strong writes on keys for everything */
	uint32_t condition_pct;       /* of strong puts and deletes on those */
	uint32_t presence_pct;        /* of conditions: on presence or absence, whatever the client has seen */
	uint32_t chain_pct;           /* of requests after a strong get: a write conditional on what it saw */
	uint32_t fence_pct;           /* of strong writes on those */
	uint32_t ask_pct;             /* of strong writes in doubt: their outcome is asked for next */
	uint32_t ask_any_pct;         /* of requests: asks for the outcome of any client's last strong write */
	uint32_t session_pct;         /* of eventual requests: in a session */
	uint32_t session_count;       /* clients that share one carry one token */
	uint32_t bounded_pct;         /* of eventual gets: with a bound of staleness */
	uint32_t retry_pct; /* of strong writes without an answer or in doubt: again through another node */
	enum sim_delta delta;
	bool typed;          /* puts write collections where they can: see sim_mix_is_typed */
	bool hot;            /* made by sim_options_make_hot */
	bool port;           /* made by sim_options_make_port: the rest of the mix does not apply */
	uint32_t page_size;  /* not 0: made by sim_options_make_pages */
	uint32_t flood_size; /* not 0: limits.value_size, and half the room of a new collection */
	bool held;           /* made by sim_options_make_held */
	bool txn;            /* made by sim_options_make_txn: the rest of the mix does not apply */
	uint32_t home_pct;   /* of requests: go to the same node, where they wait for each other */
	uint32_t update_pct; /* of strong writes: sent as UPDATE */
	uint32_t
		expiring_keys; /* bits: whatever their role, these keys get strong writes that set, keep and clear TTLs */
};

void sim_mix_draw(uint64_t seed, struct sim_mix *ret);

/** True if KEY gets collections. Nothing may need a string there: no addition, append or update. */
bool sim_mix_is_typed(const struct sim_mix *m, uint32_t key);

/** True if KEY is a counter that is kept in a hash, so that its additions are commands on a collection. */
bool sim_mix_counts_in_hash(const struct sim_mix *m, uint32_t key);

/** Appends it as text, fields separated by spaces. */
void sim_mix_print(const struct sim_mix *m, struct buf *out);

#endif
