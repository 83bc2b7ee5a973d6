/* SPDX-License-Identifier: Apache-2.0 */
/**
 * What the files of row_writer.h share. A row passes through row_parts.c, row_request.c and row_ticket.c, and row_writer.c reports.
 *
 * Responses arrive on the library's thread. "Under lock" means that the caller holds row_writer.lock; the other functions take it themselves.
 */
#ifndef KV_CLI_ROW_WRITER_INSIDE_H
#define KV_CLI_ROW_WRITER_INSIDE_H

#include <kv/types.h>
#include <pthread.h>

#include "base/hmap.h"
#include "base/ilist.h"
#include "cli/cluster/cluster_time.h"
#include "cli/ctl/progress.h"
#include "cli/data/bucket_list.h"
#include "cli/data/row_writer.h"
#include "cli/data/staging.h"
#include "cli/text/collection_text.h"
#include "collection/stream_check.h"

enum ticket_kind {
	TICKET_VALUE,
	TICKET_DELETE,
	TICKET_TOKEN,   /* only the fencing token of a deleted key */
	TICKET_EXPIRED, /* only that of an expired one */
};

/** A request in flight. */
struct ticket {
	struct row_writer *writer;
	struct ticket *next_free;
	struct hmap_node node; /* in writer.keys */
	struct ilink link;     /* in writer.delayed */
	enum ticket_kind kind;
	enum kv_type type;
	uint64_t line;
	usec_t taken_us, sent_us;
	uint64_t life_ms; /* from taken_us to the row's expiry time; 0 if it has only a TTL, or neither */
	bool timed_out;   /* its last try has, and is being repeated */
	bool in_doubt;    /* an earlier try may have been applied */
	struct kv_options options;
	struct buf key;
	struct buf value; /* the write may have to be sent again, or staged */
	size_t size;      /* bytes of key and value */
};

/** The collection whose parts are arriving. */
struct joined {
	struct row row; /* without a value; `part` is the last so far, and `more` is false if there is none */
	uint64_t line;  /* of its first part */
	uint64_t items; /* in the parts so far */
	size_t size;
	struct coll_builder builder;
	bool overflowed;       /* no put can take it */
	struct ticket *ticket; /* then, unless its items are not needed */
	struct staging staging;
	struct stream_check check;
};

struct row_writer {
	struct ctl *ctl;
	struct kv_options options; /* of each row */
	enum row_writer_mode mode; /* never ROW_WRITER_FOLLOW */
	bool has_summary;
	struct progress progress;
	uint64_t part, whole; /* of the source */
	struct bucket_list buckets;
	bool has_local_times;
	uint64_t foreseen_size_max;
	struct cluster_time time;
	json_t *fields; /* for the summary; borrowed */
	struct ticket *tickets;
	size_t ticket_count;
	struct joined joined;
	_Atomic uint64_t held; /* rows that a node holds */

	pthread_mutex_t lock;
	pthread_cond_t changed;
	/* Under lock. */
	struct ticket *free_tickets;
	struct ticket *oversized; /* in flight: collections whose put was too large, linked by next_free */
	struct hmap keys;         /* tickets in flight, by the hash of their key; a collision only costs a wait */
	struct ilist delayed;     /* in flight: those that a rate limit has held up, oldest first */
	uint32_t inflight, delayed_count;
	uint32_t
		window; /* how many requests may be at the client; only a rate limit makes it less than ticket_count */
	uint32_t successes; /* since the window has changed */
	usec_t resume_us;   /* nothing delayed is sent before; 0 until a rate limit has refused a row */
	usec_t served_us;   /* when a row last had its turn */
	size_t inflight_bytes;
	uint64_t records, bytes; /* stored */
	uint64_t kept;           /* with if_absent: that had a value */
	uint64_t overwritten;    /* in a dry run without if_absent: records that have a value */
	uint64_t ended;          /* rows whose time to live is over */
	uint64_t failed, bad_lines;
	enum kv_status setback;
	int code; /* the worst so far */
};

/* ---- row_parts.c ---- */

/** Fails the collection whose parts were arriving, if there is one. */
void row_parts_abandon(struct row_writer *w);

/* ---- row_request.c ---- */

/** NULL if nothing is to be sent for ROW. */
struct ticket *row_request_prepare(struct row_writer *w, const struct row *row, uint64_t line);

/** TICKET may be NULL. */
void row_request_send(struct ticket *ticket, const struct row *row);

/* ---- row_ticket.c ---- */

/** TICKET is free afterwards. Under lock. */
void row_ticket_give_back(struct row_writer *w, struct ticket *ticket);

/** True if its collection may be staged, should it be too large for a put. */
bool row_ticket_may_stage(const struct ticket *ticket);

/** The items of the encoded collection VALUE. */
struct slice row_ticket_items_of(const struct buf *value);

/** Begins to stage the collection of TICKET, with its first ITEMS. */
void row_ticket_begin_staging(struct staging *s, const struct ticket *ticket, struct slice items);

/** Ends S, counts the result, and gives TICKET back. */
void row_ticket_commit_staging(struct staging *s, struct ticket *ticket);

/** Waits for a change, a moment at most, and shows how far it is. Under lock. */
void row_ticket_wait(struct row_writer *w);

/** A ticket for ROW, when there is room and no other row of its key is in flight. NULL after Ctrl-C. */
struct ticket *row_ticket_take(struct row_writer *w, const struct row *row);

/** Sends the request of TICKET, which is given back after its last response. */
void row_ticket_submit(struct ticket *ticket);

/* ---- row_writer.c ---- */

/** Counts and tells that the row of TICKET has failed. Under lock. */
void row_writer_note_failure(struct row_writer *w, const struct ticket *ticket, const struct kv_error *err);

/** Under lock. */
void row_writer_show_progress(struct row_writer *w);

#endif
