/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The clients of a run with large collections.
 *
 * There is one collection of each type, which renames move between two keys. Clients add and remove its items, alone and in
 * transactions, and store its root back as a script does. Two requests never use one item at a time, so each reply is predictable, and a
 * write that is lost or repeated shows. An item whose write stays in doubt is retired. Copies, expiry and deletes of a scratch key leave
 * trees to sweep.
 *
 * In some runs they also flood three new keys, with writes of a hundred pages each. Those outgrow the value size before they have pages,
 * wait for room, and are flushed by rival nodes. Each flood must be stored whole or not at all, and once.
 */
#ifndef KV_SIM_PAGES_CLIENTS_H
#define KV_SIM_PAGES_CLIENTS_H

#include "tests/sim/sim.h"

enum { SIM_PAGES_ITEMS = 64, SIM_PAGES_STEPS = 2 };

enum {
	SIM_FLOODS = 8,
	SIM_FLOOD_KEYS = 3,
	SIM_FLOOD_ITEMS = 96,
	SIM_FLOOD_ITEM_SIZE = 64,
	SIM_FLOOD_SIZE = 8 << 10
};

struct sim_item {
	uint32_t count; /* the value of a hash's field; otherwise how often the collection has it */
	bool taken;     /* by a request in flight or in doubt */
};

struct sim_pages_client {
	bool busy, doubt;
	uint64_t turn; /* counts attempts and pauses; older time-outs and responses are void */
	uint32_t attempts;
	struct cluster_clock clock;
	struct msg request;
	struct txn_step steps[SIM_PAGES_STEPS];
	struct sim_change {
		struct buf operand;
		enum value_type type;
		struct sim_item *item; /* NULL: nothing is predicted */
		bool removes;
	} changes[SIM_PAGES_STEPS];
	struct sim_item *flood; /* that its request is; NULL: none */
	enum kv_status status;  /* of its last request */
	struct version version;
};

struct sim_pages_clients {
	struct sim *sim;
	struct sim_pages_client clients[SIM_CLIENTS_MAX];
	struct sim_item items[VALUE_TYPE_COUNT][SIM_PAGES_ITEMS];
	struct sim_item floods[SIM_FLOODS]; /* `count` is of items, whose first byte is the index */
	uint32_t flood_count;
	bool sides[VALUE_TYPE_COUNT]; /* the key that probably has the collection */
	uint32_t left;                /* requests */
	uint64_t seq;
	bool works;
};

/** One of the two keys of the collection of TYPE. VALUE_STRING stands for the scratch key. Static storage. */
struct slice sim_pages_key(enum value_type type, bool side);

/** Static storage. */
struct slice sim_pages_flood_key(uint32_t index);

/* Each of these returns false if the cluster does not do it in time, or a check is violated. ALL starts zeroed but for `sim`. */

/** Makes the collections, each with items that stay. Their names do not begin with a digit. */
bool sim_pages_create(struct sim_pages_clients *all);
bool sim_pages_work(struct sim_pages_clients *all);

/** A version from before a flush still satisfies a condition. */
bool sim_pages_keep_versions(struct sim_pages_clients *all);

void sim_pages_clients_release(struct sim_pages_clients *all);

#endif
