/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The context of a step: time, the map, messages, the disk, and pointers to each subsystem's state.
 * Only replication/ includes this.
 *
 * Modules call each other through the functions below; each owns the part of the state that carries its name. One event is
 * handled to its end, with all messages to the own node, before the next.
 */
#ifndef KV_REPLICATION_CORE_H
#define KV_REPLICATION_CORE_H

#include "base/arena.h"
#include "base/cover.h"
#include "base/hmap.h"
#include "base/iheap.h"
#include "base/ilist.h"
#include "base/pool.h"
#include "base/rng.h"
#include "replication/core/core_config.h"
#include "replication/core/disk_call.h"
#include "replication/core/disk_watch.h"
#include "replication/core/hooks.h"
#include "replication/core/pace.h"
#include "replication/model/catalog.h"
#include "replication/model/cluster_map.h"
#include "replication/model/tally.h"
#include "replication/model/version.h"

struct form;
struct recent;

/** A write that is not durable yet. */
struct write_under_way {
	uint32_t size;
	bool may_wait; /* it may be delayed on purpose, which does not count as disk latency */
	usec_t since_us;
};

/** A message to the own node, or an answer of the own replica, on its way. Lives in the actions' memory. */
struct local_msg {
	struct ilink link;
	const struct msg *msg;
};

/**
 * The state of the subsystems above core/, as X(struct tag, member). The types are incomplete here, so a file can look only
 * into those whose header its layer may include. node_core_new allocates all of them, zeroed, in one block with the core.
 */
#define CORE_PARTS(X)                                                                                              \
	X(detector, detector)                                                                                      \
	X(health, health)                                                                                          \
	X(one_read, one_read)                                                                                      \
	X(map_spread, map_spread)                                                                                  \
	X(trees, trees)                                                                                            \
	X(scrub, scrub)                                                                                            \
	X(index_build, index_build)                                                                                \
	X(due, due)                                                                                                \
	X(listings, listings)                                                                                      \
	X(ranges, ranges)                                                                                          \
	X(index_cleanup, tidy)                                                                                     \
	X(slots, slots)                                                                                            \
	X(partitions, partitions)                                                                                  \
	X(lock_table, lock_table)                                                                                  \
	X(ledger, ledger)                                                                                          \
	X(losers, losers)                                                                                          \
	X(rescues, rescues)                                                                                        \
	X(turns, turns)                                                                                            \
	X(op_offers, op_offers)                                                                                    \
	X(chains, chains)                                                                                          \
	X(hints, hints)                                                                                            \
	X(staleness, staleness)                                                                                    \
	X(watermarks, watermarks)                                                                                  \
	X(held_store, held_store)                                                                                  \
	X(held_takes, held_takes)                                                                                  \
	X(holder, holder)                                                                                          \
	X(landings, landings)                                                                                      \
	X(held_gate, held_gate)                                                                                    \
	X(tree_served, served)                                                                                     \
	X(exchanges, exchanges)                                                                                    \
	X(repair, repair)                                                                                          \
	X(gc, gc)                                                                                                  \
	X(moves, moves)                                                                                            \
	X(leaving, leaving)                                                                                        \
	X(move_source, move_source)                                                                                \
	X(move_reports, move_reports)                                                                              \
	X(map_acceptor, map_acceptor)                                                                              \
	X(map_register, map_register)                                                                              \
	X(membership, membership)                                                                                  \
	X(founding, founding)                                                                                      \
	X(newcomer, newcomer)                                                                                      \
	X(relocation, relocation)                                                                                  \
	X(driver, driver)                                                                                          \
	X(catalog_copy, catalog_copy)                                                                              \
	X(catalog_view, catalog_view)                                                                              \
	X(catalog_confirm, catalog_confirm)                                                                        \
	X(catalog_spare, catalog_spare)                                                                            \
	X(catalog_calls, catalog_calls)                                                                            \
	X(archive_reports, archive_reports)                                                                        \
	X(census, census)                                                                                          \
	X(quotas, quotas)                                                                                          \
	X(sweep, sweep)                                                                                            \
	X(feed, feed)                                                                                              \
	X(txns, txns)                                                                                              \
	X(locks, locks)                                                                                            \
	X(page_cache, page_cache)                                                                                  \
	X(fetches, fetches)                                                                                        \
	X(flusher, flusher)                                                                                        \
	X(sweeper, sweeper)                                                                                        \
	X(explains, explains)

struct node_core {
	struct core_config config; /* its slices point into `texts` */
	struct core_hooks hooks;
	struct arena texts;
	struct rng rng;
	struct moment now;   /* the time of the current event */
	usec_t ticked_us;    /* the time of the last EV_TICK */
	struct actions *out; /* collects the actions of the current event */
	struct ilist local;  /* of struct local_msg: messages to this core, handled in the same step */

	struct hlc clock; /* issues versions only up to a limit that is on disk, so none repeats after a restart */
	hlc_t boot_limit; /* the limit found at the start; the core is ready once the clock has passed it */
	uint64_t limit_token; /* the disk write that stores limit_next; 0: none is in flight */
	hlc_t limit_next;
	usec_t limit_us;  /* when the limit was last raised, or the core started */
	usec_t jumped_us; /* when the wall clock was found to have jumped ahead; 0: it has not */

	struct cluster_map *map;      /* NULL before the node is part of a cluster */
	struct cluster_map *boot_map; /* the map that was on disk, until node_core_start adopts it */
	node_id self;                 /* index in map, or NODE_NONE */

	const struct catalog *catalog; /* applies to requests; NULL: not known yet (catalog/catalog_view.h) */
	const struct catalog *catalog_stored; /* the newest on this node's disk; NULL: none, or not read yet */
	uint64_t catalog_durable;             /* shard 0: version of the catalog on this node's disk */

	uint64_t write_issued;               /* token of the last ACT_WRITE */
	uint64_t write_done;                 /* all writes up to this token are durable */
	usec_t write_began_us;               /* `began_us` of the last EV_WRITE_DONE */
	uint64_t write_bytes;                /* the total size of the writes that are not durable yet */
	struct write_under_way *write_sizes; /* a ring of those writes, indexed by token */
	size_t write_sizes_capacity;
	struct ilist held; /* of struct held_reply, in order of token: answers that wait for a write */
	struct pool held_pool;

	struct hmap reads;   /* of struct disk_call, by token */
	uint64_t token_last; /* the last token given to a read or a scan */

	struct hmap calls;   /* of struct core_call, by message ID */
	struct iheap timers; /* of struct core_timer */

	struct hmap ops; /* of struct op, by message id */
	struct pool op_pool;
	uint32_t op_count;
	uint64_t op_bytes; /* the total size of the values of operations in flight */
	uint64_t id_last;  /* the last message ID that was used */

	struct recent *recent[NODES_MAX]; /* forwarded requests taken from each node; NULL until the first */

	struct tally unlanded; /* what held writes and losers add to their buckets, which no census counts */

	bool feed_loading; /* it is not known yet which buckets have a journal, so nothing may be stored */
	bool feed_due;     /* the step has left work for feed_run */

	struct disk_watch disk;
	struct pace pace;
	struct form *form;        /* a cluster being formed, or NULL */
	struct uuid reserved_for; /* the cluster this empty node agreed to join */
	usec_t reserved_until_us;
	uint64_t reserved_asker; /* hash of the address of the node that is forming that cluster */
	usec_t guest_until_us;   /* when to close the link to NODE_GUEST; 0: there is none */

	usec_t repair_refill_us;
	uint32_t repair_tokens; /* a token bucket that limits the rate of read repairs */
	usec_t explore_us;      /* the earliest time at which a read may try replicas other than the nearest */

#define CORE_PART_POINTER_(type, name) struct type *name;
	CORE_PARTS(CORE_PART_POINTER_)
#undef CORE_PART_POINTER_

	struct core_stats stats;
};

/* What a module needs of the core. */

/** Queues a message to TO (or to this core). M lives in the actions' memory; id, opcode and body are set. */
void core_send(struct node_core *core, node_id to, struct msg *m);

/** As core_send, for a request that is routed to core SHARD if TO is this node. */
void core_send_shard(struct node_core *core, node_id to, uint32_t shard, struct msg *m);

/** Queues a message to core 0 of this node, which may be another one than this. */
void core_send_first(struct node_core *core, struct msg *m);

/** A zeroed message in the actions' memory. */
struct msg *core_msg(struct node_core *core, uint16_t opcode, uint64_t id, bool reply);

/** M's value lies in BLOB, which lives as long as the actions, or longer if somebody keeps it. NULL is allowed. */
void core_lend_value(struct node_core *core, struct msg *m, struct blob *blob);

/** Next message id. */
uint64_t core_next_id(struct node_core *core);

/** A W3C span id, never 0, for what has the message id ID. */
uint64_t core_span(const struct node_core *core, uint64_t id);

/** A fresh version of this node, or false while the clock's limit is not durable. */
MUST_USE bool core_fresh_version(struct node_core *core, struct version *ret);

/**
 * A ballot of this node LEAD_US ahead of its wall clock, which the clock does not take over. It ends a gap that core_fresh_version leaves in each
 * millisecond. Two calls may return the same, but only one of them can win the promises of a key's quorum. False, and *RET stays, if the
 * clock is that far already, or its limit is not.
 */
MUST_USE bool core_version_ahead(struct node_core *core, usec_t lead_us, struct version *ret);

/** The cluster's clock now. */
hlc_t core_clock(const struct node_core *core);

/** The cluster's clock MS milliseconds ago, or 0. */
hlc_t core_ago(const struct node_core *core, uint64_t ms);

/** Deletions above it are all there still, whatever clock they were collected by. */
hlc_t core_gc_horizon(const struct node_core *core);

/** Epoch of the map in force; 0 without one. */
static inline uint64_t core_epoch(const struct node_core *core) { return core->map ? core->map->desc.epoch : 0; }

/** The size that flushes give to the pages of large collections. */
uint32_t core_page_size(const struct node_core *core);

/** True if VALUE should be converted to pages, or is a root that should be flushed. */
bool core_flush_is_due(const struct node_core *core, enum value_type type, struct slice value);

/** True if the policy of BUCKET allows pages. */
bool core_allows_pages(const struct node_core *core, uint32_t bucket);

/** coll_key.room for BUCKET: not 0 if its plain collections get pages. */
uint32_t core_collection_room(const struct node_core *core, uint32_t bucket);

/** Applies limits.value_size to the untrusted VALUE, or to each item of a plain collection that will get pages. */
bool core_value_fits(const struct node_core *core, uint32_t bucket, enum value_type type, struct slice value);

#define FIELD_EXPIRY_LEVEL_TEXT                                                                                    \
	"this needs feature level 13, at which the fields of a hash can expire; upgrade every node, then run "     \
	"'kvctl upgrade finalize'"

bool core_allows_field_expiry(const struct node_core *core);

/** True if REC is a hash that has lapsed by the clock of any node, or is about to. */
bool core_may_have_lapsed(const struct node_core *core, const struct record *rec);

/** True if writers wait for the flush of a value of SIZE. */
bool core_root_is_full(const struct node_core *core, size_t size);

#define COMMAND_LEVEL_TEXT                                                                                         \
	"this command needs feature level 13; upgrade all nodes, and then run kvctl upgrade finalize"

/** False if some node may not know the command on a collection that has FLAGS (collection/command.h). */
bool core_knows_command(const struct node_core *core, uint32_t flags);

/** True if a flush will make room in VALUE, so that a command which is too large for it should be tried again. */
bool core_awaits_flush(const struct node_core *core, uint32_t bucket, enum value_type type, struct slice value);

/** True if BUCKET is known to be dropped. */
static inline bool core_is_dropped(const struct node_core *core, uint32_t bucket)
{
	return bucket != 0 && core->catalog_stored && catalog_is_dropped(core->catalog_stored, bucket);
}

/** True if this node is a replica of PARTITION and not only about to become one. The map must be there. */
static inline bool core_holds_whole(const struct node_core *core, uint16_t partition)
{
	struct row row = cluster_map_row(core->map, partition);
	int own = row_position(&row, core->self);
	return own >= 0 && (row.old & 1u << own) != 0;
}

/** True once the core can issue versions: it has a map, and its clock's limit is durable and past the old one. */
bool core_is_ready(const struct node_core *core);

/** True while clients keep this core so busy that background work waits. */
bool core_yields(const struct node_core *core);

/** True once physical time has passed every reading of the life before. */
bool core_clock_is_current(const struct node_core *core);

/** The reading that a message sent now carries. */
hlc_t core_stamp(const struct node_core *core);

/** True if a version lies further ahead of physical time than any correct clock may be. */
bool core_is_ahead(const struct node_core *core, struct version v);

/** Takes note of a time seen in a message; ignored if too far ahead. */
void core_observe(struct node_core *core, hlc_t seen);

/** Starts a write of COUNT puts (copied as structs; slices live in the actions' memory). Returns its token. */
uint64_t core_write(struct node_core *core, const struct disk_put *puts, uint32_t count);

/** Nobody waits for the write that was started last, the newest action: it may wait for others to share its sync. */
void core_write_may_wait(struct node_core *core);

/** Starts a write that removes all rows of PARTITION but its hints. Returns its token. */
uint64_t core_drop(struct node_core *core, uint16_t partition);

/** Starts a write that removes the DISK_JOURNAL rows from FIRST up to END. Both live in the actions' memory. */
void core_trim(struct node_core *core, struct slice first, struct slice end);

/** All writes up to TOKEN are durable. */
void core_written(struct node_core *core, uint64_t token);

/** Tells the outside how a node is reached. */
void core_peer(struct node_core *core, node_id index, struct slice address);

/** The node must stop. */
void core_stop(struct node_core *core, enum kv_status status, const char *why);

/** Makes DESC the node's map: durable first, then EV_MAP_SAVED. */
void core_save_map(struct node_core *core, const struct map_desc *desc);

/**
 * True now and then in a simulation that asks for it: the place then does what is allowed and unlikely. A quarter of the places is
 * at work in a run; what they do follows from the run's seed and the core's own random numbers. NAME is a word.
 */
#define BUGGIFY(core, name) ((core)->config.buggify_seed != 0 && core_buggify((core), #name))
bool core_buggify(struct node_core *core, const char *place);

/** Partition, leaf and row of a key. The map must be there. */
struct place {
	uint16_t partition, leaf;
	struct row row;
};
struct place core_locate(const struct node_core *core, struct slice key);

/** True if held writes of BUCKET merge (model/merge.h): it has strong writes, and accepts ACKS_ANY. */
bool core_merges(const struct node_core *core, uint32_t bucket);

/** True if BUCKET may have transactions. */
bool core_may_have_locks(const struct node_core *core, uint32_t bucket);

#endif
