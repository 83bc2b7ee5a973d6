/* SPDX-License-Identifier: Apache-2.0 */
/* The commands that hand a stream's entries to consumers and take them back: XREADGROUP, XACK, XCLAIM and XAUTOCLAIM. */
#include "collection/stream_call.h"

/* As in Redis. */
enum { AUTOCLAIM_COUNT = 100, AUTOCLAIM_TRIES_PER_ENTRY = 10 };
#define AUTOCLAIM_COUNT_MAX (INT64_MAX / STREAM_ID_SIZE)

static void forget(const struct stream *s, const struct stream_control *pending)
{
	stream_drop(s, STREAM_PENDING, pending);
	stream_drop(s, STREAM_OWNED, pending);
}

/** Stores PENDING in the place of OLD, which is NULL if the entry was not pending. */
static void assign(const struct stream *s, const struct stream_control *old, const struct stream_control *pending)
{
	if (old && !slice_equal(old->consumer, pending->consumer))
		stream_drop(s, STREAM_OWNED, old);
	stream_put(s, STREAM_PENDING, pending);
	stream_put(s, STREAM_OWNED, pending);
}

static struct stream_control consumer_at(const struct coll_call *call, uint32_t group_at)
{
	return (struct stream_control){STREAM_CONSUMER, call->argv[group_at], call->argv[group_at + 1],
				       .time_ms = stream_now_ms(call)};
}

/* ---- XREADGROUP ---- */

struct group_delivery {
	struct stream_control consumer;
	int64_t count; /* for each stream */
	bool acknowledges;
	uint32_t checked, served, listed; /* streams */
	struct turn {                     /* of the stream that is being served */
		struct stream_control group;
		uint32_t done, entries;
		size_t reply_start;
	} turn;
	struct source {
		uint32_t key;           /* the first with its name */
		struct stream_id after; /* the highest for ">" */
	} sources[];
};

static bool check_source(struct coll_call *call, struct group_delivery *d, uint32_t index)
{
	struct source *source = &d->sources[index];
	struct slice name = call->argv[2 + index];
	uint32_t at = 2 + call->progress->key_count + index;
	struct stream s;
	*source = (struct source){.after = STREAM_ID_MAX};
	while (!slice_equal(call->argv[2 + source->key], name))
		source->key++;
	if (!coll_step(&call->progress->effort, COST_SEARCH + source->key) || !stream_open(call, source->key, &s))
		return false;
	if (!stream_find(&s, &(struct stream_control){.kind = STREAM_GROUP, .group = d->consumer.group}))
		return coll_fail_as(call, FAILURE_NO_GROUP,
				    STREAM_NO_KEY_OR_GROUP " in XREADGROUP with GROUP option", RESP_QUOTE(name),
				    RESP_QUOTE(d->consumer.group));
	if (coll_arg_is(call, at, "$") || coll_arg_is(call, at, "+"))
		return coll_fail(call,
				 "The %c ID is meaningless in the context of XREADGROUP: you want to read the "
				 "history of this consumer by specifying a proper ID, or use the > ID to get new "
				 "messages. The %c ID would just return an empty result set.",
				 call->argv[at].data[0], call->argv[at].data[0]);
	return coll_arg_is(call, at, ">") || stream_parse_id(call, call->argv[at], 0, &source->after);
}

/** Whether to take the item number INDEX of the turn. A backlog that is too large for one write comes in several replies. */
static bool wants_more(struct coll_call *call, const struct group_delivery *d, uint32_t index)
{
	uint32_t entries = d->turn.entries + index - d->turn.done;
	bool is_full = stream_reply_size(call) + call->progress->tuples_size > COLL_DELIVERY_SIZE;
	return entries < d->count && !(is_full && entries > 0) && stream_step(call);
}

static void deliver_new(const struct stream *s, struct group_delivery *d)
{
	struct coll_call *call = s->call;
	struct stream_control *group = &d->turn.group;
	if (d->turn.done == 0) {
		*group = (struct stream_control){.kind = STREAM_GROUP, .group = d->consumer.group};
		stream_find(s, group);
	}
	uint32_t at = stream_count_below(s, group->id, /* or_equal= */ true);
	if (at == s->length)
		return;
	struct stream_id first = stream_first_id(s);
	/* Only XGROUP SETID and XCLAIM FORCE leave pending entries ahead of the group. */
	struct coll_span ahead =
		stream_controls_between(s, STREAM_PENDING, group, stream_id_next(group->id), s->last);
	if (!coll_goes_on(call))
		return;
	for (uint32_t i = d->turn.done; at < s->length && wants_more(call, d, i); i++, at++) {
		const struct coll_item entry = coll_tree_at(s->view->trees, at);
		const struct stream_control pending = {STREAM_PENDING,       group->group,
						       d->consumer.consumer, stream_id_of(entry.member),
						       d->consumer.time_ms,  1};
		struct stream_control old = pending;
		bool was_pending = coll_span_count(ahead) > 0 && stream_find(s, &old);
		if (!coll_goes_on(call))
			continue;
		if (d->acknowledges)
			assign(s, was_pending ? &old : NULL, &pending);
		/* The last entry also corrects a count that was stored wrong, as Redis 7.0 does after a trim. */
		bool counts_on = stream_count_holds(s, first, group) && !stream_id_equal(pending.id, s->last);
		group->id = pending.id;
		group->count = counts_on ? stream_count_up(group->count) : stream_count_until(s, first, group->id);
		coll_reply_item(call, VALUE_STREAM, SHAPE_ENTRY, &entry);
		d->turn.entries++;
		stream_advance(call, &d->turn.done);
	}
}

static void deliver_again(const struct stream *s, struct group_delivery *d, struct stream_id after)
{
	struct coll_call *call = s->call;
	struct coll_span owned =
		stream_controls_between(s, STREAM_OWNED, &d->consumer, stream_id_next(after), STREAM_ID_MAX);
	for (uint32_t i = d->turn.done; i < coll_span_count(owned) && wants_more(call, d, i); i++) {
		struct stream_control control = stream_control_at(s, owned.from + i);
		struct coll_item entry;
		bool is_pending = stream_find_owned(s, &control), exists = stream_find_entry(s, control.id, &entry);
		if (!coll_goes_on(call))
			continue;
		if (!is_pending) {
			stream_drop(s, STREAM_OWNED, &control);
		} else if (exists) {
			control.time_ms = d->consumer.time_ms;
			control.count = stream_count_up(control.count);
			stream_put(s, STREAM_PENDING, &control);
			coll_reply_item(call, VALUE_STREAM, SHAPE_ENTRY, &entry);
		} else {
			resp_reply_array(call->out, 2);
			stream_reply_id(call->out, control.id);
			resp_reply_null_array(call->out, call->resp3);
		}
		d->turn.entries += is_pending;
		stream_advance(call, &d->turn.done);
	}
}

/** A read that finds no new entry writes nothing, so idle consumers cost no fsync. */
static bool serve(struct coll_call *call, struct group_delivery *d, const struct source *source)
{
	struct stream s;
	bool wants_new = stream_id_equal(source->after, STREAM_ID_MAX);
	if (!stream_open(call, source->key, &s))
		return false;
	if (wants_new)
		deliver_new(&s, d);
	else
		deliver_again(&s, d, source->after);
	if (!coll_goes_on(call) || (wants_new && d->turn.entries == 0))
		return coll_goes_on(call);
	if (wants_new)
		stream_put(&s, STREAM_GROUP, &d->turn.group);
	stream_put(&s, STREAM_CONSUMER, &d->consumer);
	size_t end = stream_reply_size(call);
	if (!call->resp3)
		resp_reply_array(call->out, 2);
	resp_reply_bulk(call->out, call->argv[2 + source->key]);
	resp_reply_array(call->out, d->turn.entries);
	stream_reply_move(call, end, d->turn.reply_start);
	d->listed++;
	d->turn = (struct turn){.reply_start = stream_reply_size(call)};
	return true;
}

void coll_xdeliver(struct coll_call *call)
{
	uint32_t key_count = call->progress->key_count, options = 2 + 2 * key_count;
	struct group_delivery *d = coll_state(call, sizeof *d + key_count * sizeof *d->sources);
	if (call->argc != options + 4)
		coll_fail_arity(call);
	if (call->failed || !coll_integer(call, options + 2, &d->count))
		return;
	d->consumer = consumer_at(call, options);
	d->count = d->count > 0 ? d->count : INT64_MAX;
	d->acknowledges = !coll_arg_is(call, options + 3, "noack");
	for (; d->checked < key_count; d->checked++) {
		if (!check_source(call, d, d->checked))
			return;
	}
	for (; d->served < key_count; stream_advance(call, &d->served)) {
		if (!serve(call, d, &d->sources[d->served]))
			return;
	}
	size_t end = stream_reply_size(call);
	if (d->listed == 0)
		resp_reply_null_array(call->out, call->resp3);
	else if (call->resp3)
		resp_reply_map(call->out, call->resp3, d->listed);
	else
		resp_reply_array(call->out, d->listed);
	stream_reply_move(call, end, 0);
}

void coll_xdeliverone(struct coll_call *call) { coll_xdeliver(call); }

/* ---- XACK ---- */

void coll_xack(struct coll_call *call)
{
	struct {
		uint32_t done, removed;
	} *state = coll_state(call, sizeof *state);
	struct stream s;
	if (!stream_open(call, 0, &s))
		return;
	bool has_group = stream_find(&s, &(struct stream_control){.kind = STREAM_GROUP, .group = call->argv[2]});
	for (uint32_t i = 3 + state->done; has_group && i < call->argc && stream_step(call); i++) {
		struct stream_control control = {.kind = STREAM_PENDING, .group = call->argv[2]};
		bool is_pending = stream_parse_id(call, call->argv[i], 0, &control.id) && stream_find(&s, &control);
		if (!coll_goes_on(call))
			continue;
		if (is_pending)
			forget(&s, &control);
		state->removed += is_pending;
		stream_advance(call, &state->done);
	}
	if (coll_goes_on(call))
		resp_reply_integer(call->out, state->removed);
}

/* ---- XCLAIM and XAUTOCLAIM ---- */

enum { ARG_GROUP = 2, ARG_CONSUMER, ARG_IDLE, ARG_IDS };

struct claim {
	int64_t idle_ms_min, time_ms;
	int64_t deliveries; /* negative: they count on */
	bool forces, only_ids;
	struct stream_id last;
	uint32_t id_count, done, claimed;
};

static bool open_group(struct coll_call *call, struct stream *s, struct stream_control *group)
{
	*group = (struct stream_control){.kind = STREAM_GROUP, .group = call->argv[ARG_GROUP]};
	if (!stream_open(call, 0, s))
		return false;
	return stream_find(s, group) || coll_fail_as(call, FAILURE_NO_GROUP, STREAM_NO_KEY_OR_GROUP,
						     RESP_QUOTE(call->argv[1]), RESP_QUOTE(group->group));
}

/** Takes one turn, for the entry that OLD names. True if that is no longer pending, because it was removed from the stream. */
static bool claim_entry(const struct stream *s, struct claim *c, const struct stream_control *old, bool is_pending)
{
	struct coll_call *call = s->call;
	struct coll_item entry;
	bool exists = stream_find_entry(s, old->id, &entry);
	if (!coll_goes_on(call))
		return false;
	if (!exists && is_pending)
		forget(s, old);
	if (exists && (is_pending ? stream_idle_ms(call, old) >= c->idle_ms_min : c->forces)) {
		int64_t counted = c->only_ids ? old->count : stream_count_up(old->count);
		const struct stream_control pending = {
			STREAM_PENDING, old->group, call->argv[ARG_CONSUMER],
			old->id,        c->time_ms, c->deliveries >= 0 ? c->deliveries : counted};
		const struct stream_control consumer = consumer_at(call, ARG_GROUP);
		assign(s, is_pending ? old : NULL, &pending);
		if (c->claimed++ == 0)
			stream_put(s, STREAM_CONSUMER, &consumer);
		if (c->only_ids)
			stream_reply_id(call->out, old->id);
		else
			coll_reply_item(call, VALUE_STREAM, SHAPE_ENTRY, &entry);
	}
	stream_advance(call, &c->done);
	return !exists && is_pending;
}

static int64_t claim_number(struct coll_call *call, uint32_t at, const char *what, const char *command)
{
	int64_t number = 0;
	if (!decimal_parse(call->argv[at], &number))
		coll_fail(call, "Invalid %s argument for %s", what, command);
	return number;
}

static bool parse_claim(struct coll_call *call, struct claim *c)
{
	int64_t now_ms = stream_now_ms(call);
	uint32_t i = ARG_IDS;
	*c = (struct claim){claim_number(call, ARG_IDLE, "min-idle-time", "XCLAIM"), now_ms, .deliveries = -1};
	for (struct stream_id id; i < call->argc && stream_id_parse(call->argv[i], 0, &id); i++)
		c->id_count++;
	for (; i < call->argc && !call->failed; i++) {
		bool has_value = i + 1 < call->argc;
		if (coll_arg_is(call, i, "force")) {
			c->forces = true;
		} else if (coll_arg_is(call, i, "justid")) {
			c->only_ids = true;
		} else if (has_value && coll_arg_is(call, i, "idle")) {
			int64_t idle_ms = claim_number(call, ++i, "IDLE option", "XCLAIM");
			c->time_ms = now_ms - MAX(idle_ms, (int64_t)0);
		} else if (has_value && coll_arg_is(call, i, "time")) {
			c->time_ms = claim_number(call, ++i, "TIME option", "XCLAIM");
		} else if (has_value && coll_arg_is(call, i, "retrycount")) {
			c->deliveries = claim_number(call, ++i, "RETRYCOUNT option", "XCLAIM");
		} else if (has_value && coll_arg_is(call, i, "lastid")) {
			stream_parse_id(call, call->argv[++i], 0, &c->last);
		} else {
			coll_fail(call, "Unrecognized XCLAIM option '%.*s'", RESP_QUOTE(call->argv[i]));
		}
	}
	c->time_ms = c->time_ms < 0 ? now_ms : MIN(c->time_ms, now_ms);
	return !call->failed;
}

void coll_xclaim(struct coll_call *call)
{
	struct claim *c = coll_state(call, sizeof *c);
	struct stream s;
	struct stream_control group;
	if (!open_group(call, &s, &group) || (c->done == 0 && !parse_claim(call, c)))
		return;
	for (uint32_t i = c->done; i < c->id_count && stream_step(call); i++) {
		struct stream_control old = {STREAM_PENDING, group.group, .count = 1};
		stream_parse_id(call, call->argv[ARG_IDS + i], 0, &old.id);
		claim_entry(&s, c, &old, stream_find(&s, &old));
	}
	if (!coll_goes_on(call))
		return;
	if (stream_id_before(group.id, c->last)) {
		group.id = c->last;
		stream_put(&s, STREAM_GROUP, &group);
	}
	stream_reply_wrap(call, 0, c->claimed);
}

static bool parse_autoclaim(struct coll_call *call, struct claim *c, struct stream_id *start, int64_t *count)
{
	c->idle_ms_min = claim_number(call, ARG_IDLE, "min-idle-time", "XAUTOCLAIM");
	c->time_ms = stream_now_ms(call);
	c->deliveries = -1;
	if (!stream_parse_bound(call, ARG_IDS, /* is_end= */ false, start))
		return false;
	for (uint32_t i = ARG_IDS + 1; i < call->argc && !call->failed; i++) {
		if (coll_arg_is(call, i, "justid"))
			c->only_ids = true;
		else if (i + 1 == call->argc || !coll_arg_is(call, i, "count"))
			coll_fail(call, REASON_SYNTAX);
		else if (!decimal_parse(call->argv[++i], count) || *count < 1 || *count > AUTOCLAIM_COUNT_MAX)
			coll_fail(call, "COUNT must be > 0");
	}
	return !call->failed;
}

/* The call's `tuples` collect the IDs of the removed entries, as text. */
void coll_xautoclaim(struct coll_call *call)
{
	char text[STREAM_ID_TEXT_SIZE];
	struct claim *c = coll_state(call, sizeof *c);
	const struct coll_sort *removed = &call->progress->tuples;
	struct stream s;
	struct stream_control group;
	struct stream_id cursor;
	int64_t count = AUTOCLAIM_COUNT;
	if (!parse_autoclaim(call, c, &cursor, &count) || !open_group(call, &s, &group))
		return;
	struct coll_span pending = stream_controls_between(&s, STREAM_PENDING, &group, cursor, STREAM_ID_MAX);
	int64_t tries = MIN(count * AUTOCLAIM_TRIES_PER_ENTRY, (int64_t)coll_span_count(pending));
	for (uint32_t i = c->done;
	     i < tries && c->claimed + removed->count + i - c->done < count && stream_step(call); i++) {
		const struct stream_control old = stream_control_at(&s, pending.from + i);
		if (claim_entry(&s, c, &old, /* is_pending= */ true)) {
			const struct coll_item id = {.member = coll_copy(call, stream_id_format(old.id, text))};
			coll_collect(call, s.view->trees, &id, sizeof id);
		}
	}
	cursor = c->done < coll_span_count(pending) ? stream_control_at(&s, pending.from + c->done).id
						    : STREAM_ID_MIN;
	if (!coll_goes_on(call))
		return;
	size_t end = stream_reply_size(call);
	resp_reply_array(call->out, 3);
	stream_reply_id(call->out, cursor);
	resp_reply_array(call->out, c->claimed);
	stream_reply_move(call, end, 0);
	resp_reply_array(call->out, removed->count);
	coll_reply_tuples(call, VALUE_SET, NULL, SHAPE_MEMBER);
}
