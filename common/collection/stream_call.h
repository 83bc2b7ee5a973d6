/* SPDX-License-Identifier: Apache-2.0 */
/**
 * What the commands on streams share: an opened stream, its entries and control items (stream_control.h), and their arguments.
 *
 * A lookup that lacks a page halts the run (effort.h) and returns a harmless result. So each turn of a loop first does all its
 * lookups, and acts only if coll_goes_on. Otherwise it continues with the next turn, which asks for more pages. stream_advance then
 * records the turn, so that a later run skips it. Private to this folder.
 */
#ifndef KV_COLLECTION_STREAM_CALL_H
#define KV_COLLECTION_STREAM_CALL_H

#include "collection/call.h"
#include "collection/stream_control.h"

/* For FAILURE_NO_GROUP. The arguments of the first are the key and the group, and those of the second the group and the key. */
#define STREAM_NO_KEY_OR_GROUP "No such key '%.*s' or consumer group '%.*s'"
#define STREAM_NO_GROUP        "No such consumer group '%.*s' for key name '%.*s'"

/** A stream as it was before the command. It lasts for one run, and owns nothing. */
struct stream {
	struct coll_call *call;
	uint32_t key; /* its index in the call */
	struct coll_view *view;
	uint32_t length;        /* entries */
	uint32_t first_control; /* a position: `length`, or one more if the ID of a removed entry is kept */
	struct stream_id last;
	struct coll_item last_item; /* before the control items, without its trailer */
	bool has_counters;          /* in a control item, at `first_control` */
	bool has_trailer;
	struct stream_control counters; /* without either, as if no entry had ever been removed */
};

/** An absent key is an empty stream. */
MUST_USE bool stream_open(struct coll_call *call, uint32_t key, struct stream *s);

/** The time of the command, in ms since 1970, and how long before it CONTROL was delivered or seen. */
int64_t stream_now_ms(const struct coll_call *call);
int64_t stream_idle_ms(const struct coll_call *call, const struct stream_control *control);

/** A client can set a counter to any number, so it stops at the highest. */
static inline int64_t stream_count_up(int64_t count) { return count + (count < INT64_MAX); }

/* ---- arguments ---- */

/** As stream_id_parse, but fails the call. */
bool stream_parse_id(struct coll_call *call, struct slice text, uint64_t seq, struct stream_id *ret);

/** Reads argument AT as the first or the last ID of a range: "-", "+", an ID, or "(" and an ID that is left out. */
MUST_USE bool stream_parse_bound(struct coll_call *call, uint32_t at, bool is_end, struct stream_id *ret);

void stream_fail_subcommand(struct coll_call *call, const char *command);

/* ---- lookups by position, which do not see the changes of the command ---- */

/** How many entries are below ID, or with OR_EQUAL not above it. */
uint32_t stream_count_below(const struct stream *s, struct stream_id id, bool or_equal);

/** 0-0 if there is no entry. */
struct stream_id stream_first_id(const struct stream *s);

/** The control items of KIND that belong to OF, a group or a consumer. For STREAM_GROUP, all groups. */
struct coll_span stream_controls(const struct stream *s, enum stream_control_kind kind,
				 const struct stream_control *of);

/** Those of them that have an ID from FIRST to LAST. */
struct coll_span stream_controls_between(const struct stream *s, enum stream_control_kind kind,
					 const struct stream_control *of, struct stream_id first,
					 struct stream_id last);

/** Its names are borrowed until the run ends. */
struct stream_control stream_control_at(const struct stream *s, uint32_t position);

/* ---- lookups by key, which see them ---- */

bool stream_find_entry(const struct stream *s, struct stream_id id, struct coll_item *ret);

/** Fills in the value of CONTROL, which has its kind and key. If there is none, it returns false and leaves CONTROL as it is. */
bool stream_find(const struct stream *s, struct stream_control *control);

/** Turns a control item of STREAM_OWNED into that of STREAM_PENDING. False if that was lost, or names another consumer. */
bool stream_find_owned(const struct stream *s, struct stream_control *control);

/* ---- changes, in any order. They copy their arguments, and do not mix with coll_splice ---- */

/** Stores or removes the control item of KIND that has the fields of CONTROL. */
void stream_put(const struct stream *s, enum stream_control_kind kind, const struct stream_control *control);
void stream_drop(const struct stream *s, enum stream_control_kind kind, const struct stream_control *control);

/** Removes CONTROLS, which stream_controls has returned for the same arguments, as one change. */
void stream_drop_controls(const struct stream *s, enum stream_control_kind kind, const struct stream_control *of,
			  struct coll_span controls);

/** Removes the entry ID, if any. With KEEPS_ID it leaves the item that records the stream's last ID. */
void stream_drop_entry(const struct stream *s, struct stream_id id, bool keeps_id);

/** Whether the counters belong in a trailer after the command, which REMOVES entries or not. */
static inline bool stream_needs_trailer(const struct stream *s, bool removes)
{
	return !s->has_counters && (s->has_trailer || (removes && s->call->counts_removals));
}

/** A copy of ITEM that lasts for the call, and ends with the counters of S if WITH_TRAILER. */
struct coll_item stream_copy_item(const struct stream *s, struct coll_item item, bool with_trailer);

/** Stores the last item again, as the command has left it, with the counters of S or without a trailer. */
void stream_put_trailer(const struct stream *s, bool exists);

/** Stores the counters of S as a control item, in the place of any trailer. */
void stream_put_counters(const struct stream *s);

/* ---- the progress of a group; FIRST is stream_first_id ---- */

/** Whether the count of GROUP is known, and neither a trim nor XDEL has removed an entry from its position on. */
bool stream_count_holds(const struct stream *s, struct stream_id first, const struct stream_control *group);

/** How many entries were ever added up to ID. Only known at the ends of the stream; otherwise STREAM_COUNT_UNKNOWN. */
int64_t stream_count_until(const struct stream *s, struct stream_id first, struct stream_id id);

/* ---- loops and replies ---- */

/** Whether to take another turn. It checks the effort, and the limits on replies and memory. */
bool stream_step(struct coll_call *call);

/** Counts a turn in *DONE, which lies in coll_state, and keeps the reply so far for the next run. */
void stream_advance(struct coll_call *call, uint32_t *done);

void stream_reply_id(struct buf *out, struct stream_id id);

static inline size_t stream_reply_size(const struct coll_call *call) { return call->out->size - call->start; }

/** Moves the end of the reply, from offset FROM on, to offset TO. So a header can be written once its count is known. */
void stream_reply_move(struct coll_call *call, size_t from, size_t to);

/** Makes the reply from offset START on an array of COUNT elements. */
void stream_reply_wrap(struct coll_call *call, size_t start, uint32_t count);

#endif
