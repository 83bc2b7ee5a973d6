/* SPDX-License-Identifier: Apache-2.0 */
#include "collection/stream_call.h"

#include "base/hash.h"

/** What the command has made of one item, in the call's `table`. A command may name an entry twice. */
struct stream_call_change {
	struct hmap_node node;
	uint32_t key;
	bool exists;
	struct coll_item item;
};

static struct coll_place place_of(struct slice member)
{
	return coll_place_of(ORDER_MEMBER, &(struct coll_item){.member = member});
}

static struct stream_control decode(const struct stream *s, const struct coll_item *item)
{
	struct coll_effort *effort = &s->call->progress->effort;
	struct stream_control control = {0};
	effort->malformed |= !stream_control_decode(item, &control) && !effort->missing;
	return control;
}

bool stream_open(struct coll_call *call, uint32_t key, struct stream *s)
{
	CLEANUP(buf_release) struct buf bytes = BUF_INIT;
	*s = (struct stream){.call = call, .key = key, .counters.kind = STREAM_COUNTERS};
	if (!coll_open(call, key, VALUE_STREAM, &s->view))
		return false;
	struct coll_tree *tree = s->view->trees;
	struct coll_item item;
	s->first_control = s->view->count;
	if (s->first_control > 0 && stream_is_control(coll_tree_at(tree, s->first_control - 1).member) &&
	    coll_tree_find(tree, place_of(stream_control_encode(&s->counters, &bytes).member), &s->first_control,
			   &item)) {
		s->has_counters = true;
		s->counters = decode(s, &item);
	}
	if (s->first_control > 0) {
		s->last_item = coll_tree_at(tree, s->first_control - 1);
		s->has_trailer = stream_take_trailer(&s->last_item, s->has_counters ? NULL : &s->counters);
		s->length = s->first_control - !stream_has_fields(s->last_item);
		s->last = stream_id_of(s->last_item.member);
	}
	s->counters.count = MAX(s->counters.count, (int64_t)s->length);
	return coll_goes_on(call);
}

int64_t stream_now_ms(const struct coll_call *call)
{
	return (int64_t)((call->now_ms != 0 ? call->now_ms : call->seed) & INT64_MAX);
}

int64_t stream_idle_ms(const struct coll_call *call, const struct stream_control *control)
{
	return MAX(stream_now_ms(call) - control->time_ms, (int64_t)0);
}

/* ---- arguments ---- */

bool stream_parse_id(struct coll_call *call, struct slice text, uint64_t seq, struct stream_id *ret)
{
	return stream_id_parse(text, seq, ret) ||
	       coll_fail(call, "Invalid stream ID specified as stream command argument");
}

bool stream_parse_bound(struct coll_call *call, uint32_t at, bool is_end, struct stream_id *ret)
{
	struct slice text = call->argv[at];
	bool excludes = text.size > 1 && text.data[0] == '(';
	*ret = coll_arg_is(call, at, "+") ? STREAM_ID_MAX : STREAM_ID_MIN;
	if (coll_arg_is(call, at, "-") || coll_arg_is(call, at, "+"))
		return true;
	if (!stream_parse_id(call, excludes ? slice_of(text.data + 1, text.size - 1) : text,
			     is_end ? UINT64_MAX : 0, ret))
		return false;
	if (excludes && stream_id_equal(*ret, is_end ? STREAM_ID_MIN : STREAM_ID_MAX))
		return coll_fail(call, "invalid %s ID for the interval", is_end ? "end" : "start");
	if (excludes)
		*ret = is_end ? (struct stream_id){ret->ms - (ret->seq == 0), ret->seq - 1} : stream_id_next(*ret);
	return true;
}

void stream_fail_subcommand(struct coll_call *call, const char *command)
{
	coll_fail(call, "unknown subcommand or wrong number of arguments for '%.*s'. Try %s HELP.",
		  RESP_QUOTE(call->argv[1]), command);
}

/* ---- lookups by position ---- */

static uint32_t rank_of(const struct stream *s, struct slice member, bool or_equal)
{
	uint32_t rank;
	struct coll_item item;
	bool found = coll_tree_find(s->view->trees, place_of(member), &rank, &item);
	return rank + (found && or_equal);
}

uint32_t stream_count_below(const struct stream *s, struct stream_id id, bool or_equal)
{
	uint8_t bytes[STREAM_ID_SIZE];
	if (or_equal ? !stream_id_before(id, s->last) : stream_id_before(s->last, id))
		return s->length;
	uint32_t rank = stream_id_equal(id, STREAM_ID_MIN) ? 0 : rank_of(s, stream_id_member(id, bytes), or_equal);
	return MIN(rank, s->length);
}

struct stream_id stream_first_id(const struct stream *s)
{
	return s->length > 0 ? stream_id_of(coll_tree_at(s->view->trees, 0).member) : STREAM_ID_MIN;
}

static struct stream_control as_kind(enum stream_control_kind kind, const struct stream_control *control)
{
	struct stream_control copy = *control;
	copy.kind = kind;
	return copy;
}

static struct coll_span span_of(const struct stream *s, uint32_t from, uint32_t to)
{
	return (struct coll_span){from, s->call->progress->effort.missing ? from : MAX(from, to)};
}

struct coll_span stream_controls(const struct stream *s, enum stream_control_kind kind,
				 const struct stream_control *of)
{
	CLEANUP(buf_release) struct buf bytes = BUF_INIT;
	uint32_t from = rank_of(s, stream_control_prefix(kind, of, &bytes), /* or_equal= */ false);
	while (++bytes.data[bytes.size - 1] == 0) /* the next prefix; the carry ends at the kind */
		bytes.size--;
	return span_of(s, from, rank_of(s, buf_slice(&bytes), /* or_equal= */ false));
}

struct coll_span stream_controls_between(const struct stream *s, enum stream_control_kind kind,
					 const struct stream_control *of, struct stream_id first,
					 struct stream_id last)
{
	KV_ASSERT(kind == STREAM_PENDING || kind == STREAM_OWNED);
	CLEANUP(buf_release) struct buf bytes = BUF_INIT;
	struct stream_control control = as_kind(kind, of);
	control.id = first;
	uint32_t from = rank_of(s, stream_control_encode(&control, &bytes).member, /* or_equal= */ false);
	control.id = last;
	return span_of(s, from, rank_of(s, stream_control_encode(&control, &bytes).member, /* or_equal= */ true));
}

struct stream_control stream_control_at(const struct stream *s, uint32_t position)
{
	const struct coll_item item = coll_tree_at(s->view->trees, position);
	return decode(s, &item);
}

/* ---- lookups by key ---- */

static struct stream_call_change *change_of(const struct stream *s, struct slice member)
{
	for (struct hmap_node *node = hmap_first_same(&s->call->progress->table, hash64_seeded(member, s->key));
	     node; node = hmap_next_same(node)) {
		struct stream_call_change *c = container_of(node, struct stream_call_change, node);
		if (c->key == s->key && slice_equal(c->item.member, member))
			return c;
	}
	return NULL;
}

static bool find_item(const struct stream *s, struct slice member, struct coll_item *ret)
{
	const struct stream_call_change *c = change_of(s, member);
	if (!c)
		return coll_tree_find(s->view->trees, place_of(member), &(uint32_t){0}, ret);
	*ret = c->item;
	return c->exists;
}

bool stream_find_entry(const struct stream *s, struct stream_id id, struct coll_item *ret)
{
	uint8_t bytes[STREAM_ID_SIZE];
	return find_item(s, stream_id_member(id, bytes), ret) && stream_has_fields(*ret);
}

bool stream_find(const struct stream *s, struct stream_control *control)
{
	CLEANUP(buf_release) struct buf bytes = BUF_INIT;
	struct coll_item item;
	if (!find_item(s, stream_control_encode(control, &bytes).member, &item))
		return false;
	struct slice group = control->group; /* which may outlast the page */
	*control = decode(s, &item);
	control->group = group;
	return true;
}

bool stream_find_owned(const struct stream *s, struct stream_control *control)
{
	struct stream_control pending = as_kind(STREAM_PENDING, control);
	if (control->kind != STREAM_OWNED || !stream_find(s, &pending) ||
	    !slice_equal(pending.consumer, control->consumer))
		return false;
	*control = pending;
	return true;
}

/* ---- changes ---- */

static void change_item(const struct stream *s, struct coll_item item, bool exists)
{
	struct stream_call_change *c = change_of(s, item.member);
	if (!c) {
		c = coll_zeroed(s->call, sizeof *c);
		c->key = s->key;
		c->item.member = coll_copy(s->call, item.member);
		hmap_add(&s->call->progress->table, &c->node, hash64_seeded(item.member, s->key));
	}
	c->exists = exists;
	c->item.value = exists ? coll_copy(s->call, item.value) : slice_of(NULL, 0);
	coll_edits_set(coll_edits_of(s->call, s->key), &c->item, exists);
	s->call->progress->tuples_size += coll_item_size(VALUE_STREAM, &c->item);
}

void stream_put(const struct stream *s, enum stream_control_kind kind, const struct stream_control *control)
{
	CLEANUP(buf_release) struct buf bytes = BUF_INIT;
	const struct stream_control put = as_kind(kind, control);
	change_item(s, stream_control_encode(&put, &bytes), /* exists= */ true);
}

void stream_drop(const struct stream *s, enum stream_control_kind kind, const struct stream_control *control)
{
	CLEANUP(buf_release) struct buf bytes = BUF_INIT;
	const struct stream_control dropped = as_kind(kind, control);
	change_item(s, stream_control_encode(&dropped, &bytes), /* exists= */ false);
}

void stream_drop_controls(const struct stream *s, enum stream_control_kind kind, const struct stream_control *of,
			  struct coll_span controls)
{
	CLEANUP(buf_release) struct buf bytes = BUF_INIT;
	if (coll_span_count(controls) > 0)
		coll_edits_cut(coll_edits_of(s->call, s->key),
			       coll_copy(s->call, stream_control_prefix(kind, of, &bytes)), controls);
}

void stream_drop_entry(const struct stream *s, struct stream_id id, bool keeps_id)
{
	uint8_t bytes[STREAM_ID_SIZE];
	change_item(s, (struct coll_item){.member = stream_id_member(id, bytes)}, keeps_id);
}

struct coll_item stream_copy_item(const struct stream *s, struct coll_item item, bool with_trailer)
{
	CLEANUP(buf_release) struct buf value = BUF_INIT;
	if (with_trailer) {
		buf_append_slice(&value, item.value);
		stream_append_trailer(&s->counters, &value);
		item.value = buf_slice(&value);
	}
	return (struct coll_item){.member = coll_copy(s->call, item.member),
				  .value = coll_copy(s->call, item.value)};
}

void stream_put_trailer(const struct stream *s, bool exists)
{
	KV_ASSERT(s->first_control > 0);
	const struct stream_call_change *c = change_of(s, s->last_item.member);
	if (!c || c->exists)
		change_item(s, stream_copy_item(s, c ? c->item : s->last_item, exists), /* exists= */ true);
}

void stream_put_counters(const struct stream *s)
{
	if (s->has_trailer)
		stream_put_trailer(s, /* exists= */ false);
	stream_put(s, STREAM_COUNTERS, &s->counters);
}

/* ---- the progress of a group ---- */

static bool has_gap(const struct stream *s, struct stream_id first)
{
	return s->length > 0 && !stream_id_before(s->counters.id, first);
}

bool stream_count_holds(const struct stream *s, struct stream_id first, const struct stream_control *group)
{
	return group->count != STREAM_COUNT_UNKNOWN && s->length > 0 && !stream_id_before(group->id, first) &&
	       (!has_gap(s, first) || stream_id_before(s->counters.id, group->id));
}

int64_t stream_count_until(const struct stream *s, struct stream_id first, struct stream_id id)
{
	if (stream_id_before(s->last, id))
		return STREAM_COUNT_UNKNOWN;
	if (s->length == 0 || stream_id_equal(id, s->last))
		return s->counters.count;
	if (has_gap(s, first) || stream_id_before(first, id))
		return STREAM_COUNT_UNKNOWN;
	return s->counters.count - s->length + stream_id_equal(id, first);
}

/* ---- loops and replies ---- */

bool stream_step(struct coll_call *call)
{
	return coll_may_reply(call) && coll_may_hold(call) && coll_step(&call->progress->effort, COST_SEARCH);
}

void stream_advance(struct coll_call *call, uint32_t *done)
{
	KV_ASSERT(!call->progress->effort.missing);
	++*done;
	call->progress->replied = stream_reply_size(call);
}

void stream_reply_id(struct buf *out, struct stream_id id)
{
	char text[STREAM_ID_TEXT_SIZE];
	resp_reply_bulk(out, stream_id_format(id, text));
}

void stream_reply_move(struct coll_call *call, size_t from, size_t to)
{
	KV_ASSERT(to <= from && from < stream_reply_size(call));
	uint8_t *reply = call->out->data + call->start;
	struct slice moved = coll_copy(call, slice_of(reply + from, stream_reply_size(call) - from));
	memmove(reply + to + moved.size, reply + to, from - to);
	memcpy(reply + to, moved.data, moved.size);
}

void stream_reply_wrap(struct coll_call *call, size_t start, uint32_t count)
{
	size_t end = stream_reply_size(call);
	resp_reply_array(call->out, count);
	stream_reply_move(call, end, start);
}
