/* SPDX-License-Identifier: Apache-2.0 */
/**
 * One core: the whole protocol for the partitions of one shard, as a deterministic function of events.
 *
 * A node runs one core a shard. Cores of a node share nothing; each has its own clock (under the node's durable limits),
 * failure detector, hints and operations. A core coordinates client requests and serves as a replica at the same time;
 * messages to itself do not leave it.
 *
 * One thread. See replication/core/step.h for events, actions and who owns what.
 */
#ifndef KV_REPLICATION_NODE_CORE_H
#define KV_REPLICATION_NODE_CORE_H

#include "replication/core/core_config.h"
#include "replication/core/step.h"

struct node_core;

/** A core that has not started; never NULL. */
struct node_core *node_core_new(const struct core_config *config);
void node_core_free(struct node_core *core);

/** First call after new, once: tells the peers' addresses, reserves clock time, counts the hints left from before. */
void node_core_start(struct node_core *core, struct moment now, struct actions *out);

/**
 * Advances the core by one event. Actions are appended to OUT. Never blocks, never fails: what a limit forbids is
 * answered with KV_OVERLOADED, what the sender did wrong with a typed error.
 */
void node_core_step(struct node_core *core, const struct node_event *event, struct actions *out);

/** No more unlikely paths than chance brings. */
void node_core_calm(struct node_core *core);

/** From now on operations that take at least SLOW_US are told of. */
void node_core_set_slow(struct node_core *core, usec_t slow_us);

/** The node is about to shut down. The next tick tells the others. */
void node_core_announce_stop(struct node_core *core);

/** After that: true once the others have had time to hear it, and no longer ask what became of their writes. A restart forgets that. */
bool node_core_may_stop(const struct node_core *core);

/** For the ticks of the node's shards: node_event.tick.siblings. */
struct shard_watermark node_core_watermark(const struct node_core *core);

/** Changes core_config.one_read, from the next tick on. */
void node_core_set_one_read(struct node_core *core, bool on);

/** Another core of this node has found a wrong offer, so this one stops as if it had (peers/one_read.h). */
void node_core_distrust_offers(struct node_core *core);

/** The round trip to the farthest node; 0 within one data centre. */
usec_t node_core_span_us(const struct node_core *core);

/** Until UNTIL_US on the monotonic clock, this replica stores no transaction record. For backups; 0 ends it. */
void node_core_hold_transactions(struct node_core *core, usec_t until_us);

/** Monotonic time by which the next EV_TICK is due. */
usec_t node_core_deadline_us(const struct node_core *core);

/** How the map calls node INDEX; empty without a map, or without such a node in it. Lives until the next step. */
struct slice node_core_name_of(const struct node_core *core, node_id index);

/** INCARNATION of the node with that index, made greater than those of its predecessors (replication/model/tenure.h). */
uint64_t node_core_life_of(const struct node_core *core, node_id index, uint64_t incarnation);

/** True if the map has a node with INDEX that was not removed. */
bool node_core_has(const struct node_core *core, node_id index);

/** True once the core can issue versions: it has a map, its clock limit is durable and its clock has passed the old one, and knows the catalog. */
bool node_core_is_ready(const struct node_core *core);

/** For the commands that the core's thread runs outside it (model/page_set.h). It lives as long as the core. */
struct page_cache *node_core_page_cache(const struct node_core *core);

/** The catalog that requests go by, until the next step. NULL: not known yet, so clients must retry. */
const struct catalog *node_core_catalog(const struct node_core *core);

/** Changes what the configuration said of operations in flight. What is under way goes on. */
void node_core_set_ops_max(struct node_core *core, uint32_t ops_max);

/** Changes how many hints a target may have. Those there are stay. */
void node_core_set_hints_max(struct node_core *core, uint64_t hints_max);

/** Changes the node's ceiling for hinted handoff and moves, from the next tick on. */
void node_core_set_transfer_rate(struct node_core *core, uint64_t bytes_per_sec);

/** Largest value a client may write: the map's, else the configuration's. */
uint32_t node_core_value_size_max(const struct node_core *core);

/** The settings of the whole cluster, valid until the next step; NULL without a map. */
const struct map_settings *node_core_settings(const struct node_core *core);

/** Replicas of each key as the map wants them, 0 without one. */
uint32_t node_core_replicas(const struct node_core *core);

/** Number of partitions in the node's map, 0 without one. */
uint32_t node_core_partitions(const struct node_core *core);

/** True if the map makes this node a replica of PARTITION, and not only the target of its move. */
bool node_core_holds(const struct node_core *core, uint16_t partition);

/** What the core holds besides its caches, in bytes. The host charges it, and core_config.has_room answers by it. */
struct core_memory {
	size_t operations, transactions, writes, polls, history;
};

struct core_memory node_core_memory(const struct node_core *core);

/** True while the core may have held writes. The host notes it before it carries out a step's actions (node_event.holders). */
bool node_core_is_holding(const struct node_core *core);

/** True if most other nodes contradict this node's wall clock. */
bool node_core_clock_is_off(const struct node_core *core);

/** The cluster's clock as this core reads it, without issuing a value: for messages that are not the core's own. */
hlc_t node_core_clock(const struct node_core *core, usec_t wall_us);

/** Epoch of the node's map, 0 without one; its own index, or NODE_NONE. */
uint64_t node_core_epoch(const struct node_core *core);
node_id node_core_index(const struct node_core *core);

void node_core_stats(const struct node_core *core, struct core_stats *ret);

#endif
