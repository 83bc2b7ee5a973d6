/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The held writes of one core on disk (held.h): one row for each key (model/held_row.h), and one summary row for each partition
 * that has any. The summary is "held_sum/" and the partition (u16, big-endian), with the three numbers of struct held_sum (u64,
 * little-endian), and then the three of its window, if it has one. A tally (model/tally.h) of what the
 * rows add to buckets with a quota may follow those. It ends with its periods (model/clock_periods.h), unless it was stored before feature level 10.
 * A row and its summary change in one batch, so a start reads only the summaries, however many writes are held.
 *
 * A key is in memory only while it is in use. A user that changes it stays until that is durable, because a read of the disk does not
 * see a write in flight. Rows outlive the removal of their partition. A damaged row stops the node.
 */
#ifndef KV_REPLICATION_HELD_HELD_STORE_H
#define KV_REPLICATION_HELD_HELD_STORE_H

#include "replication/core/core.h"
#include "replication/held/held_clock.h"
#include "replication/held/held_expiry.h"

/** A key in use. Read-only outside held_store.c, except for `landings`. */
struct held_key {
	struct hmap_node node;
	uint16_t partition, leaf;
	uint32_t bucket;
	struct blob *key;
	struct blob *bytes;      /* the value of its row; NULL: there is none */
	struct held_entry entry; /* points into bytes */
	bool loaded;
	uint64_t token; /* of its last write */
	uint32_t users, landings;
	struct ilist loading; /* of struct held_use */
	struct ilink pin;     /* in held_store.pinned */
};

struct held_use;

typedef void held_use_fn(struct node_core *core, struct held_use *use);

/** The caller embeds a zeroed one, and closes it before freeing it. */
struct held_use {
	struct held_key *of; /* read-only; NULL while closed */
	struct ilink link;   /* private, as is the rest */
	uint64_t token;
	held_use_fn *ready;
};

/** Read-only outside held_store.c. */
struct held_store {
	bool loading;          /* the summaries are not known yet, and no key may be opened */
	uint64_t count;        /* of all partitions */
	struct held_sum *sums; /* by partition */
	struct tally *charges; /* the same: its part of node_core.unlanded */
	uint32_t partitions;
	struct held_clock clock;
	struct held_expiry expiry;
	uint64_t holders;  /* node_event.holders, as of the last message; node_core.c sets it */
	usec_t removed_us; /* when a row was last removed; 0: never */
	struct hmap keys;
	struct ilist syncing; /* of struct held_use, by token */
	bool scanning;        /* between held_store_begin_scan and held_store_end_scan */
	struct ilist pinned;  /* of struct held_key: in use by that scan */
};

void held_store_init(struct node_core *core);

/** All uses are closed. */
void held_store_release(struct node_core *core);

/** A map came into force. The first one starts the loading. */
void held_store_set_map(struct node_core *core);

/** More writes are durable. */
void held_store_written(struct node_core *core);

/** Opens a key of this core. READY runs once use->of shows what is held, which may be within this call. */
void held_store_open(struct node_core *core, struct held_use *use, uint32_t bucket, struct slice key,
		     held_use_fn *ready);

/**
 * A scan of the rows saves their reads: held_store_take_row keeps a row of its result in memory until the end, and returns
 * NULL if it is damaged. Keys that change meanwhile stay in memory too, because their rows in the result may be outdated.
 */
void held_store_begin_scan(struct node_core *core);
MUST_USE struct held_key *held_store_take_row(struct node_core *core, const struct disk_row *row);
void held_store_end_scan(struct node_core *core);

/** READY runs once what the key shows now is durable, which may be within this call. */
void held_store_sync(struct node_core *core, struct held_use *use, held_use_fn *ready);

/** No callback will run. Accepts a use that is closed. */
void held_store_close(struct node_core *core, struct held_use *use);

/** Replaces the key's row with E, which may point into it. An empty E removes it. */
void held_store_set(struct node_core *core, struct held_key *k, const struct held_entry *e);

/** Replaces the first write of the row with W, or removes it if W is NULL. */
void held_store_set_first(struct node_core *core, struct held_key *k, const struct held_write *w);

/** The key's last held write, which is valid until the row changes. Zeroed if there is none. */
static inline const struct held_write *held_store_write(const struct held_key *k)
{
	return held_entry_last(&k->entry);
}

/** Brings the leads up to date (held_clock.h). Call it with each tick, and before using one. */
void held_store_watch_clock(struct node_core *core);

/** The bytes that REC, a record of the key, counts in a quota. */
uint32_t held_store_quota_bytes(const struct held_key *k, const struct record *rec);

/** Whether this node can answer for E in place of the key's row. Nothing of this is checked again when it lands. */
enum kv_status held_store_admit(struct node_core *core, const struct held_key *k, const struct held_entry *e,
				const char **ret_text);

/** True if nothing is held. */
static inline bool held_store_is_empty(const struct node_core *core)
{
	return !core->held_store->loading && core->held_store->count == 0;
}

/** True if no tombstone of PARTITION up to FLOOR may be purged. A merging write may need any of them. */
bool held_store_blocks_purge(const struct node_core *core, uint16_t partition, struct version floor);

/** Fills the gauges. */
void held_store_stats(const struct node_core *core, struct core_stats *ret);

#endif
