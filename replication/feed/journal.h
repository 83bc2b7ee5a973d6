/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The journal of a bucket on one core: a note for each version that the replica stored, in the record's own batch.
 *
 * A journal is active while its bucket has retention, and for FEED_LINGER_US of uptime after the last node asked for
 * it. It is complete from every position that it has told, through restarts, until its floor passes that position as
 * old notes are deleted. Stamps follow the cluster's clock and never repeat on a core; they compare only within one journal.
 *
 * While the cluster is archived, one more journal has the notes of all buckets.
 *
 * A note is visible before it is durable. If a crash loses it, the record is lost with it.
 *
 * Rows are in META (docs/internals/storage-format.md). Their names include the number of shards, so a node that
 * starts with another number only deletes the old rows. Replica requests are answered BUSY until the states are
 * read.
 */
#ifndef KV_REPLICATION_FEED_JOURNAL_H
#define KV_REPLICATION_FEED_JOURNAL_H

#include "replication/core/core.h"
#include "replication/feed/note.h"

/** One of the newest notes, which are also kept in memory. */
struct tail_note {
	struct ilink link;
	hlc_t stamp;
	uint32_t size;
	uint8_t bytes[];
};

struct journal {
	struct hmap_node node; /* in journals.active, while it is */
	struct ilink link;     /* in journals.all */
	uint64_t bucket;       /* or FEED_ALL_BUCKETS */
	uint8_t shards, shard; /* of the core that wrote it */
	bool active;
	hlc_t since;          /* the time of the activation */
	hlc_t floor;          /* a reader whose position is below it has missed notes */
	hlc_t trimmed;        /* rows up to it are deleted */
	hlc_t oldest;         /* stamp of the first row; 0: not known; HLC_NEVER: there is none */
	uint64_t bytes;       /* of the rows; after a crash an estimate */
	uint64_t bytes_saved; /* in the stored state */
	uint64_t bytes_cap;   /* while the disk is nearly full it grows no further than this; otherwise 0 */
	usec_t asked_us;      /* last request, or the start of the node; 0: none */
	bool trimming;
	struct ilist tail; /* all notes above tail_floor */
	hlc_t tail_floor;
	size_t tail_bytes;
	struct ilist askers; /* parked requests (journal_serve.h) */
};

#define HLC_NEVER UINT64_MAX

struct journals {
	struct hmap active; /* by bucket */
	struct ilist all;
	bool began, loaded;
	usec_t began_us;
	hlc_t stamp; /* no stamp up to this one is given out again */
	hlc_t ended; /* above every position that was told of a journal which is not active any more */
};

void journals_init(struct node_core *core);
void journals_release(struct node_core *core);

/** With the first map, begins to read the states. */
void journals_set_map(struct node_core *core);

/** Activates the journals of buckets that have retention. */
void journals_set_catalog(struct node_core *core);

/** Deactivates journals that nobody needs, and deletes old notes. */
void journals_tick(struct node_core *core);

/** The active journal of BUCKET, or NULL. */
struct journal *journal_find(const struct node_core *core, uint64_t bucket);

/** The same, activated if necessary. The states must be loaded. NULL if there are too many. */
struct journal *journal_open(struct node_core *core, uint64_t bucket);

/** Stamps NOTE and fills PUT, which the caller writes together with the record. */
void journal_append(struct node_core *core, struct journal *j, struct note *note, struct disk_put *put);

/** The present position: every later note has a higher stamp, also after a restart. */
hlc_t journal_position(struct node_core *core);

/** A position that no note of BUCKET's journal is above, and that a follower reaches without waiting. 0: it is not active. */
hlc_t journal_noted(const struct node_core *core, uint64_t bucket);

/** False for a TTL that ended well before the journal began: that is no change to its readers. */
bool journal_covers_expiry(const struct journal *j, uint64_t expires_ms);

/** The scan for J's rows above AFTER, in the actions' memory. */
struct disk_scan journal_rows(struct node_core *core, const struct journal *j, hlc_t after, uint32_t rows_max,
			      uint32_t bytes_max);

/** Reads one of those rows. If it is damaged, stops the node and returns false. */
MUST_USE bool journal_row_read(struct node_core *core, const struct disk_row *row, struct note *ret);

/* For journal_trim.c. */

/** The write of J's state, or its removal. */
struct disk_put journal_state_put(struct node_core *core, struct journal *j, bool remove);
void journal_save(struct node_core *core, struct journal *j);
void journal_deactivate(struct node_core *core, struct journal *j);
void journal_free(struct journal *j);

#endif
