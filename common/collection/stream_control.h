/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The state of a stream's consumer groups, as control items in the stream itself.
 *
 * A control item's member is the highest ID, its kind and its key, so it sorts after all entries. One write therefore changes entries and
 * groups atomically, whatever copies the items copies the groups, and the counted tree gives the number of pending entries in
 * O(log n). A stream has no control items until its first XGROUP CREATE or XSETID.
 *
 * A stream without control items still has to count the entries that it has lost. Its counters are then a trailer of its last item's value.
 * The trailer begins with a length that exceeds it, so a reader of the fields stops there (decision 0305).
 * The control item of counters overrides a trailer, and a trailer of any other item means nothing.
 *
 * No control item depends on another for its validity, because a part of an export or a damaged stream holds only some of them.
 * All functions are pure.
 */
#ifndef KV_COLLECTION_STREAM_CONTROL_H
#define KV_COLLECTION_STREAM_CONTROL_H

#include "collection/stream.h"

/** The numbers are stored. Each comment names the fields of the key, and then those of the value. */
enum stream_control_kind {
	STREAM_COUNTERS, /* no key; the highest `id` that XDEL removed, and the `count` of entries ever added */
	STREAM_GROUP,    /* `group`; the last `id` delivered, and the `count` of entries read */
	STREAM_CONSUMER, /* `group` and `consumer`; the `time_ms` when it was last seen */
	STREAM_PENDING, /* `group` and `id`; its `consumer`, the `time_ms` of its last delivery, and their `count` */
	STREAM_OWNED,   /* `group`, `consumer` and `id`; no value. This indexes the pending entries by consumer */
	STREAM_CONTROL_KINDS
};

enum { STREAM_COUNT_UNKNOWN = -1 }; /* of the entries that a group has read */

/** The names are borrowed. */
struct stream_control {
	enum stream_control_kind kind;
	struct slice group, consumer;
	struct stream_id id;
	int64_t time_ms, count;
};

enum stream_field {
	STREAM_FIELD_GROUP,
	STREAM_FIELD_CONSUMER,
	STREAM_FIELD_ID,
	STREAM_FIELD_TIME,
	STREAM_FIELD_COUNT,
	STREAM_FIELDS
};

/** What JSON calls each field of each kind; NULL if the kind lacks it. */
extern const char *const stream_field_names[STREAM_CONTROL_KINDS][STREAM_FIELDS];

static inline bool stream_is_control(struct slice member) { return member.size > STREAM_ID_SIZE; }

/** If the untrusted ITEM has a trailer, takes that off its value and returns true. RET_COUNTERS may be NULL. */
bool stream_take_trailer(struct coll_item *item, struct stream_control *ret_counters);

/** Appends COUNTERS to the value in OUT. */
void stream_append_trailer(const struct stream_control *counters, struct buf *out);

/** Gives the last item of the sound plain STREAM, which has no trailer, one. False if that item is a control item. */
bool stream_set_trailer(struct buf *stream, const struct stream_control *counters);

/** False if ITEM, which is not a control item, only keeps the ID of a removed entry. */
bool stream_has_fields(struct coll_item item);

/** Whether the untrusted ITEM is a control item or has a trailer. */
bool stream_item_has_state(struct coll_item item);

/** Replaces OUT with the bytes of CONTROL. The item points into OUT. */
struct coll_item stream_control_encode(const struct stream_control *control, struct buf *out);

/** Likewise the start of the members of all control items of KIND that belong to OF, a group or a consumer. Groups belong to anything. */
struct slice stream_control_prefix(enum stream_control_kind kind, const struct stream_control *of, struct buf *out);

/** False if the untrusted ITEM is not a control item. The names point into it. */
MUST_USE bool stream_control_decode(const struct coll_item *item, struct stream_control *ret);

#endif
