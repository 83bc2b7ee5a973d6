/* SPDX-License-Identifier: Apache-2.0 */
/* XPENDING and XINFO, which describe a stream and its consumer groups. */
#include "collection/stream_call.h"

enum { ARG_KEY = 2, ARG_GROUP, FULL_COUNT_DEFAULT = 10 };

/** The progress of one array of a reply. */
struct stream_info_list {
	uint32_t begun; /* not 0 once all that precedes its elements is written */
	uint32_t done, listed;
	size_t start; /* of its elements in the reply */
	bool ended;
};

static bool begin_list(struct coll_call *call, struct stream_info_list *list)
{
	if (!stream_step(call) || !coll_goes_on(call))
		return false;
	list->start = stream_reply_size(call);
	stream_advance(call, &list->begun);
	return true;
}

static bool end_list(struct coll_call *call, struct stream_info_list *list)
{
	if (coll_goes_on(call) && !list->ended) {
		stream_reply_wrap(call, list->start, list->listed);
		call->progress->replied = stream_reply_size(call);
		list->ended = true;
	}
	return coll_goes_on(call);
}

static uint32_t count_controls(const struct stream *s, enum stream_control_kind kind,
			       const struct stream_control *of)
{
	return coll_span_count(stream_controls(s, kind, of));
}

/** Which pending entries a reply lists, and how. */
struct stream_info_selection {
	struct coll_span controls; /* of STREAM_PENDING or STREAM_OWNED */
	int64_t count, idle_ms_min;
	bool with_consumer;
	bool with_idle; /* in place of the time of delivery */
};

static bool list_pending(const struct stream *s, const struct stream_info_selection *which,
			 struct stream_info_list *list)
{
	struct coll_call *call = s->call;
	for (uint32_t i = list->done; i < coll_span_count(which->controls) &&
				      list->listed + i - list->done < which->count && stream_step(call);
	     i++) {
		struct stream_control control = stream_control_at(s, which->controls.from + i);
		bool is_pending = control.kind == STREAM_PENDING || stream_find_owned(s, &control);
		if (!coll_goes_on(call))
			continue;
		if (is_pending && stream_idle_ms(call, &control) >= which->idle_ms_min) {
			resp_reply_array(call->out, which->with_consumer ? 4 : 3);
			stream_reply_id(call->out, control.id);
			if (which->with_consumer)
				resp_reply_bulk(call->out, control.consumer);
			resp_reply_integer(call->out,
					   which->with_idle ? stream_idle_ms(call, &control) : control.time_ms);
			resp_reply_integer(call->out, control.count);
			list->listed++;
		}
		stream_advance(call, &list->done);
	}
	return end_list(call, list);
}

/** Lists what DESCRIBE writes about each of CONTROLS. It returns false to leave one out. */
static void list_controls(const struct stream *s, struct coll_span controls, struct stream_info_list *list,
			  bool (*describe)(const struct stream *s, const struct stream_control *control))
{
	for (uint32_t at = controls.from + list->done; at < controls.to && stream_step(s->call); at++) {
		const struct stream_control control = stream_control_at(s, at);
		bool is_listed = describe(s, &control);
		if (!coll_goes_on(s->call))
			continue;
		list->listed += is_listed;
		stream_advance(s->call, &list->done);
	}
	end_list(s->call, list);
}

/* ---- XPENDING ---- */

static bool describe_share(const struct stream *s, const struct stream_control *consumer)
{
	char text[sizeof "4294967295"];
	uint32_t count = count_controls(s, STREAM_OWNED, consumer);
	if (count == 0)
		return false;
	snprintf(text, sizeof text, "%u", count);
	resp_reply_array(s->call->out, 2);
	resp_reply_bulk(s->call->out, consumer->consumer);
	resp_reply_text(s->call->out, text);
	return true;
}

static void summarize_pending(const struct stream *s, const struct stream_control *group,
			      struct stream_info_list *list)
{
	struct coll_call *call = s->call;
	if (!list->begun) {
		struct coll_span pending = stream_controls(s, STREAM_PENDING, group);
		resp_reply_array(call->out, 4);
		resp_reply_integer(call->out, coll_span_count(pending));
		if (coll_span_count(pending) == 0) {
			resp_reply_null(call->out, call->resp3);
			resp_reply_null(call->out, call->resp3);
			resp_reply_null_array(call->out, call->resp3);
			return;
		}
		stream_reply_id(call->out, stream_control_at(s, pending.from).id);
		stream_reply_id(call->out, stream_control_at(s, pending.to - 1).id);
		if (!begin_list(call, list))
			return;
	}
	list_controls(s, stream_controls(s, STREAM_CONSUMER, group), list, describe_share);
}

/* XPENDING key group [[IDLE ms] start end count [consumer]] */
void coll_xpending(struct coll_call *call)
{
	struct stream_info_list *list = coll_state(call, sizeof *list);
	struct stream_info_selection which = {.with_consumer = true, .with_idle = true};
	struct stream_control group = {.kind = STREAM_GROUP, .group = call->argv[2]};
	struct stream_id first = {0}, last = {0};
	struct stream s;
	bool is_summary = call->argc == 3, has_idle = coll_arg_is(call, 3, "idle");
	uint32_t at = has_idle ? 5 : 3;
	if (!is_summary &&
	    (call->argc < 6 || call->argc > 9 || (has_idle && !coll_integer(call, 4, &which.idle_ms_min)) ||
	     call->argc < at + 3 || !coll_integer(call, at + 2, &which.count) ||
	     !stream_parse_bound(call, at, /* is_end= */ false, &first) ||
	     !stream_parse_bound(call, at + 1, /* is_end= */ true, &last)))
		coll_fail(call, REASON_SYNTAX);
	if (call->failed || !stream_open(call, 0, &s))
		return;
	if (!stream_find(&s, &group)) {
		coll_fail_as(call, FAILURE_NO_GROUP, STREAM_NO_KEY_OR_GROUP, RESP_QUOTE(call->argv[1]),
			     RESP_QUOTE(group.group));
	} else if (is_summary) {
		summarize_pending(&s, &group, list);
	} else {
		bool has_consumer = at + 3 < call->argc;
		if (has_consumer)
			group.consumer = call->argv[at + 3];
		which.controls = stream_controls_between(&s, has_consumer ? STREAM_OWNED : STREAM_PENDING, &group,
							 first, last);
		list_pending(&s, &which, list);
	}
}

/* ---- XINFO ---- */

/** Writes the NAME of a field, and returns the buffer for its value. */
static struct buf *field(const struct stream *s, const char *name)
{
	resp_reply_text(s->call->out, name);
	return s->call->out;
}

static void begin_named(const struct stream *s, size_t field_count, struct slice name)
{
	resp_reply_map(s->call->out, s->call->resp3, field_count);
	resp_reply_bulk(field(s, "name"), name);
}

static bool open_existing(struct coll_call *call, struct stream *s)
{
	return stream_open(call, 0, s) && (call->keys->exists || coll_fail(call, "no such key"));
}

static struct coll_span all_groups(const struct stream *s)
{
	return stream_controls(s, STREAM_GROUP, &s->counters);
}

static void describe_progress(const struct stream *s, const struct stream_control *group)
{
	struct stream_id first = stream_first_id(s);
	int64_t read = 0;
	if (s->counters.count > 0)
		read = stream_count_holds(s, first, group) ? group->count : stream_count_until(s, first, group->id);
	stream_reply_id(field(s, "last-delivered-id"), group->id);
	if (group->count == STREAM_COUNT_UNKNOWN)
		resp_reply_null(field(s, "entries-read"), s->call->resp3);
	else
		resp_reply_integer(field(s, "entries-read"), group->count);
	if (read == STREAM_COUNT_UNKNOWN)
		resp_reply_null(field(s, "lag"), s->call->resp3);
	else
		resp_reply_integer(field(s, "lag"), s->counters.count - read);
}

static bool describe_group(const struct stream *s, const struct stream_control *group)
{
	begin_named(s, 6, group->group);
	resp_reply_integer(field(s, "consumers"), count_controls(s, STREAM_CONSUMER, group));
	resp_reply_integer(field(s, "pending"), count_controls(s, STREAM_PENDING, group));
	describe_progress(s, group);
	return true;
}

static void info_groups(struct coll_call *call)
{
	struct stream s;
	if (open_existing(call, &s))
		list_controls(&s, all_groups(&s), coll_state(call, sizeof(struct stream_info_list)),
			      describe_group);
}

static bool describe_consumer(const struct stream *s, const struct stream_control *consumer)
{
	begin_named(s, 4, consumer->consumer);
	resp_reply_integer(field(s, "pending"), count_controls(s, STREAM_OWNED, consumer));
	resp_reply_integer(field(s, "idle"), stream_idle_ms(s->call, consumer));
	resp_reply_integer(field(s, "inactive"), stream_idle_ms(s->call, consumer));
	return true;
}

static void info_consumers(struct coll_call *call)
{
	struct stream_control group = {.kind = STREAM_GROUP, .group = call->argv[ARG_GROUP]};
	struct stream s;
	if (!open_existing(call, &s))
		return;
	if (stream_find(&s, &group))
		list_controls(&s, stream_controls(&s, STREAM_CONSUMER, &group),
			      coll_state(call, sizeof(struct stream_info_list)), describe_consumer);
	else
		coll_fail_as(call, FAILURE_NO_GROUP, STREAM_NO_GROUP, RESP_QUOTE(group.group),
			     RESP_QUOTE(call->argv[ARG_KEY]));
}

/** Clients expect the two fields about Redis's radix tree, which kvd does not have. */
static void describe_stream(const struct stream *s, size_t field_count)
{
	resp_reply_map(s->call->out, s->call->resp3, field_count);
	resp_reply_integer(field(s, "length"), s->length);
	resp_reply_integer(field(s, "radix-tree-keys"), 0);
	resp_reply_integer(field(s, "radix-tree-nodes"), 0);
	stream_reply_id(field(s, "last-generated-id"), s->last);
	stream_reply_id(field(s, "max-deleted-entry-id"), s->counters.id);
	resp_reply_integer(field(s, "entries-added"), s->counters.count);
	stream_reply_id(field(s, "recorded-first-entry-id"), stream_first_id(s));
}

static void describe_end(const struct stream *s, const char *name, uint32_t position)
{
	struct buf *out = field(s, name);
	if (s->length == 0) {
		resp_reply_null(out, s->call->resp3);
		return;
	}
	const struct coll_item entry = coll_tree_at(s->view->trees, position);
	if (coll_goes_on(s->call))
		coll_reply_item(s->call, VALUE_STREAM, SHAPE_ENTRY, &entry);
}

/** The nested arrays of XINFO STREAM FULL. Each is reset when the array around it moves on. */
struct full {
	int64_t count;
	struct stream_info_list entries, groups, pending, consumers, owned;
};

/** The first fields of CONTROL, a group or a consumer, up to its pending entries. */
static bool describe_holder(const struct stream *s, const struct stream_control *control, int64_t count,
			    struct stream_info_list *list)
{
	bool is_group = control->kind == STREAM_GROUP;
	const struct stream_info_selection which = {
		stream_controls(s, is_group ? STREAM_PENDING : STREAM_OWNED, control), count,
		.with_consumer = is_group};
	if (!list->begun) {
		begin_named(s, is_group ? 7 : 5, is_group ? control->group : control->consumer);
		if (is_group) {
			describe_progress(s, control);
		} else {
			resp_reply_integer(field(s, "seen-time"), control->time_ms);
			resp_reply_integer(field(s, "active-time"), control->time_ms);
		}
		resp_reply_integer(field(s, "pel-count"), coll_span_count(which.controls));
		field(s, "pending");
	}
	return (list->begun || begin_list(s->call, list)) && list_pending(s, &which, list);
}

/** Begins a field whose array is known to have COUNT elements, unless an earlier run has. */
static bool begin_field(const struct stream *s, const char *name, uint32_t count, struct stream_info_list *list)
{
	if (list->begun)
		return coll_goes_on(s->call);
	resp_reply_array(field(s, name), count);
	return begin_list(s->call, list);
}

static bool describe_group_fully(const struct stream *s, const struct stream_control *group, struct full *f)
{
	struct coll_span controls = stream_controls(s, STREAM_CONSUMER, group);
	if (!describe_holder(s, group, f->count, &f->pending) ||
	    !begin_field(s, "consumers", coll_span_count(controls), &f->consumers))
		return false;
	for (; f->consumers.done < coll_span_count(controls); f->consumers.done++) {
		const struct stream_control consumer = stream_control_at(s, controls.from + f->consumers.done);
		if (!describe_holder(s, &consumer, f->count, &f->owned))
			return false;
		f->owned = (struct stream_info_list){0};
	}
	f->pending = f->consumers = (struct stream_info_list){0};
	return true;
}

static void describe_fully(const struct stream *s, int64_t count)
{
	struct coll_call *call = s->call;
	struct full *f = coll_state(call, sizeof *f);
	const struct coll_span entries = {0, (uint32_t)MIN(count, (int64_t)s->length)}, groups = all_groups(s);
	f->count = count;
	if (!f->entries.begun)
		describe_stream(s, 9);
	if (!begin_field(s, "entries", entries.to, &f->entries))
		return;
	for (struct coll_item entry; f->entries.done < entries.to; stream_advance(call, &f->entries.done)) {
		if (!coll_may_reply(call) ||
		    !coll_tree_read(s->view->trees, entries, /* reverse= */ false, f->entries.done, &entry))
			return;
		coll_reply_item(call, VALUE_STREAM, SHAPE_ENTRY, &entry);
	}
	if (!begin_field(s, "groups", coll_span_count(groups), &f->groups))
		return;
	for (; f->groups.done < coll_span_count(groups); f->groups.done++) {
		const struct stream_control group = stream_control_at(s, groups.from + f->groups.done);
		if (!describe_group_fully(s, &group, f))
			return;
	}
}

static void info_stream(struct coll_call *call)
{
	struct stream s;
	int64_t count = FULL_COUNT_DEFAULT;
	bool has_count = call->argc == 6 && coll_arg_is(call, 4, "count");
	if (!open_existing(call, &s))
		return;
	if (call->argc == 3) {
		describe_stream(&s, 10);
		resp_reply_integer(field(&s, "groups"), coll_span_count(all_groups(&s)));
		describe_end(&s, "first-entry", 0);
		describe_end(&s, "last-entry", s.length - 1);
	} else if (!coll_arg_is(call, 3, "full") || (call->argc > 4 && !has_count)) {
		stream_fail_subcommand(call, "XINFO");
	} else if (!has_count || coll_integer(call, 5, &count)) {
		describe_fully(&s, count < 0 ? FULL_COUNT_DEFAULT : count == 0 ? INT64_MAX : count);
	}
}

void coll_xinfo(struct coll_call *call)
{
	static const struct coll_subcommand subcommands[] = {
		{"stream", -3, "STREAM key [FULL [COUNT count]]", info_stream},
		{"groups", 3, "GROUPS key", info_groups},
		{"consumers", 4, "CONSUMERS key group", info_consumers},
		{0}};
	coll_dispatch(call, "XINFO", subcommands);
}
