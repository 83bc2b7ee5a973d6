/* SPDX-License-Identifier: Apache-2.0 */
/** Three whole cores with a bucket for transactions. Node 0 is the preferred coordinator of every key. */
#ifndef KV_UNIT_TXN_BANK_H
#define KV_UNIT_TXN_BANK_H

#include "tests/unit/replication/core_cluster.h"

#define STEPS(...)                                                                                                 \
	((struct msg_txn){.count = ARRAY_SIZE(((struct txn_step[]){__VA_ARGS__})),                                 \
			  .steps = (struct txn_step[]){__VA_ARGS__}})

/* Entries of a list of tests. A cluster has intents for locks until its upgrade from 0.11.0 is finalized. */
#define WITH_JOURNAL(test) {.name = #test, .test_func = (test), .setup_func = choose_journal}
#define WITH_INTENTS(test) {.name = #test "_with_intents", .test_func = (test), .setup_func = choose_intents}
#define WITH_BOTH(test)    WITH_JOURNAL(test), WITH_INTENTS(test)

int choose_journal(void **state);
int choose_intents(void **state);
extern bool has_intents;

/** The results of the last response, as "status:value " for each step, with at most 16 bytes of a value. */
extern char results[256];
extern struct version first_version; /* of the first of them */
extern uint32_t successes;

/** Gives node I a catalog in which bucket 0 requires strong writes, and is confirmed with BOUND. */
void give_catalog(struct cluster *c, node_id i, hlc_t bound);

void start(struct cluster *c, node_id i);
struct txn_step put(const char *key, const char *value);
struct txn_step add(const char *key, int64_t delta);
struct txn_step get(const char *key);
struct msg_request request(const struct cluster *c, struct msg_txn txn);
enum kv_status transact(struct cluster *c, node_id i, struct msg_txn txn);
enum msg_outcome outcome_of(struct cluster *c, struct msg_request r);

/** Keys a and b hold 10 each. */
struct cluster *bank(void);

/** The same in C, which comes from cluster_make. */
struct cluster *bank_in(struct cluster *c);

/** Node 2 takes its locks through node 0 from now on, as after a conflict. */
void lock_through_node_0(struct cluster *c);

/** Node 2 locks the keys of R, which include a, and dies. With DECIDES it has stored the decision and answered by then. */
void die_with_locks(struct cluster *c, struct msg_request r, bool decides);

/** Node I has a lock of either kind on KEY. */
bool is_locked(const struct cluster *c, node_id i, const char *key);

void assert_clean(const struct cluster *c);

#endif
