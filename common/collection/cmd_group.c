/* SPDX-License-Identifier: Apache-2.0 */
/* XGROUP, which creates and removes the groups of a stream and their consumers. */
#include "collection/stream_call.h"

enum { ARG_KEY = 2, ARG_GROUP, ARG_ID, ARG_CONSUMER = ARG_ID, ARG_OPTIONS, CREATE_ARGS_MAX = 8 };

struct group_request {
	struct stream stream;
	struct stream_control group; /* as it is to be stored */
	bool exists;                 /* the group */
};

static bool open_request(struct coll_call *call, bool needs_group, struct group_request *r)
{
	bool makes_stream = false;
	r->group = (struct stream_control){STREAM_GROUP, call->argv[ARG_GROUP], .count = STREAM_COUNT_UNKNOWN};
	for (uint32_t i = ARG_OPTIONS; i < call->argc && !call->failed; i++) {
		if (coll_arg_is(call, 1, "create") && coll_arg_is(call, i, "mkstream"))
			makes_stream = true;
		else if (i + 1 == call->argc || !coll_arg_is(call, i, "entriesread"))
			stream_fail_subcommand(call, "XGROUP");
		else if (coll_integer(call, ++i, &r->group.count) && r->group.count < STREAM_COUNT_UNKNOWN)
			coll_fail(call, "value for ENTRIESREAD must be positive or -1");
	}
	if (call->failed || !stream_open(call, 0, &r->stream))
		return false;
	if (!call->keys->exists && !makes_stream)
		coll_fail(call,
			  "The XGROUP subcommand requires the key to exist. Note that for CREATE you may want "
			  "to use the MKSTREAM option to create an empty stream automatically.");
	r->exists =
		stream_find(&r->stream, &(struct stream_control){.kind = STREAM_GROUP, .group = r->group.group});
	if (needs_group && !r->exists)
		coll_fail_as(call, FAILURE_NO_GROUP, STREAM_NO_GROUP, RESP_QUOTE(r->group.group),
			     RESP_QUOTE(call->argv[ARG_KEY]));
	if (call->argc > CREATE_ARGS_MAX)
		stream_fail_subcommand(call, "XGROUP");
	return coll_goes_on(call);
}

static bool parse_position(struct coll_call *call, struct group_request *r)
{
	r->group.id = r->stream.last;
	return coll_arg_is(call, ARG_ID, "$") || stream_parse_id(call, call->argv[ARG_ID], 0, &r->group.id);
}

/* If the group's own control item was lost with a page, its pending entries are still there, and the new group takes them over. */
static void create(struct coll_call *call)
{
	struct group_request r;
	if (!open_request(call, /* needs_group= */ false, &r) || !parse_position(call, &r))
		return;
	if (r.exists) {
		coll_fail_as(call, FAILURE_GROUP_EXISTS, "Consumer Group name already exists");
		return;
	}
	if (!call->keys->exists)
		stream_drop_entry(&r.stream, STREAM_ID_MIN, /* keeps_id= */ true);
	stream_put_counters(&r.stream);
	stream_put(&r.stream, STREAM_GROUP, &r.group);
	resp_reply_status(call->out, "OK");
}

static void set_id(struct coll_call *call)
{
	struct group_request r;
	if (!open_request(call, /* needs_group= */ true, &r))
		return;
	if (coll_arg_is(call, ARG_ID, "+"))
		r.group.id = STREAM_ID_MAX;
	else if (!coll_arg_is(call, ARG_ID, "-") && !parse_position(call, &r))
		return;
	stream_put(&r.stream, STREAM_GROUP, &r.group);
	resp_reply_status(call->out, "OK");
}

static void destroy(struct coll_call *call)
{
	struct group_request r;
	struct coll_span controls[STREAM_CONTROL_KINDS];
	if (!open_request(call, /* needs_group= */ false, &r))
		return;
	for (enum stream_control_kind kind = STREAM_CONSUMER; kind < STREAM_CONTROL_KINDS; kind++)
		controls[kind] = stream_controls(&r.stream, kind, &r.group);
	if (r.exists && coll_goes_on(call)) {
		stream_drop(&r.stream, STREAM_GROUP, &r.group);
		for (enum stream_control_kind kind = STREAM_CONSUMER; kind < STREAM_CONTROL_KINDS; kind++)
			stream_drop_controls(&r.stream, kind, &r.group, controls[kind]);
	}
	resp_reply_integer(call->out, r.exists);
}

static struct stream_control consumer_of(const struct coll_call *call)
{
	return (struct stream_control){STREAM_CONSUMER, call->argv[ARG_GROUP], call->argv[ARG_CONSUMER],
				       .time_ms = stream_now_ms(call)};
}

static void create_consumer(struct coll_call *call)
{
	struct group_request r;
	struct stream_control consumer = consumer_of(call);
	if (!open_request(call, /* needs_group= */ true, &r))
		return;
	bool is_new = !stream_find(&r.stream, &consumer);
	if (is_new && coll_goes_on(call))
		stream_put(&r.stream, STREAM_CONSUMER, &consumer);
	resp_reply_integer(call->out, is_new);
}

static void delete_consumer(struct coll_call *call)
{
	struct group_request r;
	struct stream_control consumer = consumer_of(call);
	uint32_t *done = coll_state(call, sizeof *done);
	if (!open_request(call, /* needs_group= */ true, &r))
		return;
	bool exists = stream_find(&r.stream, &consumer);
	struct coll_span owned = stream_controls(&r.stream, STREAM_OWNED, &consumer);
	for (uint32_t at = owned.from + *done; at < owned.to && stream_step(call); at++) {
		struct stream_control control = stream_control_at(&r.stream, at);
		bool is_pending = stream_find_owned(&r.stream, &control);
		if (!coll_goes_on(call))
			continue;
		if (is_pending)
			stream_drop(&r.stream, STREAM_PENDING, &control);
		stream_advance(call, done);
	}
	if (!coll_goes_on(call))
		return;
	if (exists)
		stream_drop(&r.stream, STREAM_CONSUMER, &consumer);
	stream_drop_controls(&r.stream, STREAM_OWNED, &consumer, owned);
	resp_reply_integer(call->out, coll_span_count(owned));
}

void coll_xgroup(struct coll_call *call)
{
	static const struct coll_subcommand subcommands[] = {
		{"create", -5, "CREATE key group id|$ [MKSTREAM] [ENTRIESREAD count]", create},
		{"setid", -5, "SETID key group id|$ [ENTRIESREAD count]", set_id},
		{"destroy", 4, "DESTROY key group", destroy},
		{"createconsumer", 5, "CREATECONSUMER key group consumer", create_consumer},
		{"delconsumer", 5, "DELCONSUMER key group consumer", delete_consumer},
		{0}};
	coll_dispatch(call, "XGROUP", subcommands);
}
