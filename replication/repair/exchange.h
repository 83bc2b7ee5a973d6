/* SPDX-License-Identifier: Apache-2.0 */
/**
 * An exchange: brings this node's copy of one partition and those of other replicas in step.
 *
 * It asks the others for their trees' leaves, twice, some time apart: what differs only once was a write under way. Of
 * leaves that differ both times it lists the keys of everyone, a page at a time and neighbouring leaves together. It moves the newest
 * record of each key whose versions differ to whoever lacks it, as the way says, while it lists the next page. Each leaf is gone through once, so an exchange ends however fast its
 * keys change.
 *
 * COMPLETE means: every leaf was equal at some moment after BEGAN, or all its keys that differed were brought in step, and
 * what this node stored by it is durable. It never rests on a tree that is not ready, nor on what a peer has not made durable.
 *
 * One exchange a partition at a time. Those that repair.c starts give way to those that are asked for.
 */
#ifndef KV_REPLICATION_EXCHANGE_H
#define KV_REPLICATION_EXCHANGE_H

#include "base/hmap.h"
#include "base/ilist.h"
#include "replication/core/step.h"
#include "replication/peers/window.h"
#include "replication/repair/repair_limits.h"

struct node_core;

enum exchange_way {
	EXCHANGE_PUSH,   /* the newest record is pushed; not while the partition moves */
	EXCHANGE_STRONG, /* a strong read of each key that differs, or is weak anywhere */
	EXCHANGE_SYNC,   /* as PUSH, by GC_SYNC, which passes the seal */
};

/** The keys that some exchanges move. */
struct exchange_flow {
	uint32_t count;
	size_t size;
	struct window window;
};

struct exchanges {
	struct ilist running; /* private: of struct exchange, oldest first; and all below */
	uint32_t count;
	uint64_t ended, ticks; /* counts */
	uint32_t background;   /* of them repair.c's */
	struct exchange_flow of_repair, of_others;
};

/** The end; not called within exchange_start. BEGAN: this core's clock before the others were asked; 0 if one did not show its tree. */
typedef void (*exchange_done_fn)(struct node_core *core, void *owner, bool complete, hlc_t began);

/** What repair.c asks of one of its exchanges, and learns from it. It must outlive the exchange. */
struct exchange_task {
	bool hasty;    /* the replicas are known to differ, so the leaves are asked for only once */
	bool repaired; /* set by the exchange: a replica has stored a record that it lacked */
};

void exchanges_init(struct node_core *core);
void exchanges_release(struct node_core *core);

/**
 * Starts one. PEERS are bits of positions in the partition's row, this node not among them and at least one. False, and DONE is
 * never called, if the own tree is not ready, another exchange of the partition was asked for and is under way, or too many are.
 */
MUST_USE bool exchange_start(struct node_core *core, uint16_t partition, uint32_t peers, enum exchange_way way,
			     exchange_done_fn done, void *owner);

/** The same for repair.c, by PUSH: gives way to others and to clients, and is paced like hints. TASK is the owner. */
MUST_USE bool exchange_start_background(struct node_core *core, uint16_t partition, uint32_t peers,
					exchange_done_fn done, struct exchange_task *task);

/** How many keys OWNER's exchange has read strongly so far; 0 if it has none. */
uint64_t exchange_keys_over(const struct node_core *core, const void *owner);

/** True while one of the partition is under way. */
bool exchange_is_running(const struct node_core *core, uint16_t partition);

/** Ends OWNER's exchanges without calling DONE. What they sent stays sent. */
void exchange_cancel(struct node_core *core, const void *owner);

/** Writes became durable. */
void exchanges_written(struct node_core *core);

void exchanges_tick(struct node_core *core);

#endif
