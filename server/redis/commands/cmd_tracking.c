/* SPDX-License-Identifier: Apache-2.0 */
/* CLIENT TRACKING, CACHING, GETREDIR and TRACKINGINFO (resp_tracking.h). */
#include "server/redis/commands/resp_commands.h"
#include "server/redis/session/resp_tracking.h"

/** The arguments of CLIENT TRACKING. */
struct tracking_order {
	struct tracking_mode mode;
	uint32_t prefix_count;
	struct slice prefixes[RESP_TRACKING_PREFIXES_MAX];
};

/* ---- Arguments. These functions fail the call ---- */

static void fail_for_prefixes(struct resp_call *call)
{
	resp_call_fail(call, RESP_TOO_LARGE " a connection may track at most %u prefixes, of up to %u bytes",
		       RESP_TRACKING_PREFIXES_MAX, KEY_SIZE_MAX);
}

static void parse_redirect(struct resp_call *call, uint32_t index, struct tracking_mode *mode)
{
	int64_t id = 0;
	if (mode->redirect != 0)
		resp_call_fail(call, "ERR A client can only redirect to a single other client");
	else if (resp_call_integer(call, index, &id) && id <= 0)
		resp_call_fail(call, "ERR The client ID you want redirect to does not exist");
	mode->redirect = (uint64_t)id;
}

static void parse_prefix(struct resp_call *call, struct slice prefix, struct tracking_order *order)
{
	if (order->prefix_count == RESP_TRACKING_PREFIXES_MAX || prefix.size > KEY_SIZE_MAX)
		fail_for_prefixes(call);
	else
		order->prefixes[order->prefix_count++] = prefix;
}

static void parse_options(struct resp_call *call, struct tracking_order *order)
{
	for (uint32_t i = 3; i < call->argc && !call->failed; i++) {
		struct slice word = call->argv[i];
		bool has_value = i + 1 < call->argc;
		if (resp_is(word, "redirect") && has_value)
			parse_redirect(call, ++i, &order->mode);
		else if (resp_is(word, "prefix") && has_value)
			parse_prefix(call, call->argv[++i], order);
		else if (resp_is(word, "bcast"))
			order->mode.bcast = true;
		else if (resp_is(word, "optin"))
			order->mode.optin = true;
		else if (resp_is(word, "optout"))
			order->mode.optout = true;
		else if (resp_is(word, "noloop"))
			order->mode.noloop = true;
		else
			resp_call_fail(call, RESP_SYNTAX_ERROR);
	}
}

/** NOW is NULL while tracking is off. */
static void check_mode(struct resp_call *call, const struct tracking_order *order, const struct tracking_mode *now)
{
	const struct tracking_mode *next = &order->mode;
	if (!next->bcast && order->prefix_count > 0)
		resp_call_fail(call, "ERR PREFIX option requires BCAST mode to be enabled");
	else if (now && now->bcast != next->bcast)
		resp_call_fail(call, "ERR You can't switch BCAST mode on/off before disabling tracking for this "
				     "client, and then re-enabling it with a different mode.");
	else if (next->bcast && (next->optin || next->optout))
		resp_call_fail(call, "ERR OPTIN and OPTOUT are not compatible with BCAST");
	else if (next->optin && next->optout)
		resp_call_fail(call, "ERR You can't specify both OPTIN mode and OPTOUT mode");
	else if (now && ((next->optin && now->optout) || (next->optout && now->optin)))
		resp_call_fail(call, "ERR You can't switch OPTIN/OPTOUT mode before disabling tracking for this "
				     "client, and then re-enabling it with a different mode.");
}

static bool overlap(struct slice a, struct slice b)
{
	size_t size = MIN(a.size, b.size);
	return slice_equal(slice_of(a.data, size), slice_of(b.data, size));
}

static void check_overlap(struct resp_call *call, struct slice prefix, const struct slice *others, uint32_t count,
			  const char *kind)
{
	for (uint32_t i = 0; i < count; i++) {
		if (overlap(prefix, others[i]))
			resp_call_fail(call,
				       "ERR Prefix '%.*s' overlaps with %s prefix '%.*s'. "
				       "Prefixes for a single client must not overlap.",
				       RESP_QUOTE(prefix), kind, RESP_QUOTE(others[i]));
	}
}

/** BCAST without a prefix has the empty one. */
static void check_prefixes(struct resp_call *call, struct tracking_order *order, const struct resp_tracking *t)
{
	const struct slice *old = t ? t->prefixes : NULL;
	uint32_t old_count = t ? t->prefix_count : 0;
	bool has_all_keys = old_count > 0 && old[0].size == 0;
	if (order->mode.bcast && order->prefix_count == 0 && !has_all_keys)
		order->prefixes[order->prefix_count++] = slice_str("");

	for (uint32_t i = 0; i < order->prefix_count; i++) {
		check_overlap(call, order->prefixes[i], old, old_count, "an existing");
		check_overlap(call, order->prefixes[i], order->prefixes + i + 1, order->prefix_count - i - 1,
			      "another provided");
	}
	if (old_count + order->prefix_count > RESP_TRACKING_PREFIXES_MAX)
		fail_for_prefixes(call);
}

/* ---- CLIENT TRACKING ---- */

static void attempt(struct resp_call *call)
{
	const struct tracking_order *order = call->work;
	if (resp_tracking_prepare(call, &order->mode, order->prefixes, order->prefix_count)) {
		resp_tracking_enable(call->session, &order->mode, order->prefixes, order->prefix_count);
		resp_reply_status(resp_out(call), "OK");
	} else if (!call->failed && !resp_call_pause(call, attempt)) {
		resp_call_fail(call, "TRYAGAIN this node cannot watch the database for changes, so tracking is as "
				     "it was; see 'kvctl status', or use another node");
	}
}

static void turn_on(struct resp_call *call, struct tracking_order *order)
{
	static const struct resp_plan plan = {.release = free};
	struct resp_session *s = call->session;
	check_mode(call, order, resp_tracking_is_on(s) ? &s->tracking->mode : NULL);
	check_prefixes(call, order, s->tracking);
	if (call->queued)
		resp_call_fail(call, RESP_UNSUPPORTED " kvd cannot turn tracking on in a transaction");
	if (call->failed)
		return;

	if (!resp_bucket_resolve(s)) {
		resp_bucket_create(call); /* the command then starts again */
		return;
	}

	call->plan = &plan;
	call->work = memcpy(xmalloc(sizeof *order), order, sizeof *order);
	resp_call_charge(call, sizeof *order);
	attempt(call);
}

void resp_client_tracking(struct resp_call *call)
{
	struct tracking_order order = {0};
	parse_options(call, &order);
	if (call->failed)
		return;

	if (resp_is(call->argv[2], "on")) {
		turn_on(call, &order);
	} else if (resp_is(call->argv[2], "off")) {
		resp_tracking_release(call->session);
		resp_reply_status(resp_out(call), "OK");
	} else {
		resp_call_fail(call, RESP_SYNTAX_ERROR);
	}
}

/* ---- The others ---- */

void resp_client_caching(struct resp_call *call)
{
	struct resp_session *s = call->session;
	bool is_yes = resp_is(call->argv[2], "yes");
	if (!resp_tracking_is_on(s))
		resp_call_fail(call, "ERR CLIENT CACHING can be called only when the client is in tracking mode "
				     "with OPTIN or OPTOUT mode enabled");
	else if (!is_yes && !resp_is(call->argv[2], "no"))
		resp_call_fail(call, RESP_SYNTAX_ERROR);
	else if (is_yes && !s->tracking->mode.optin)
		resp_call_fail(call,
			       "ERR CLIENT CACHING YES is only valid when tracking is enabled in OPTIN mode.");
	else if (!is_yes && !s->tracking->mode.optout)
		resp_call_fail(call,
			       "ERR CLIENT CACHING NO is only valid when tracking is enabled in OPTOUT mode.");
	if (call->failed)
		return;

	if (!call->queued)
		resp_tracking_choose(s);
	resp_reply_status(resp_out(call), "OK");
}

static int64_t redirect_of(const struct resp_session *s)
{
	return resp_tracking_is_on(s) ? (int64_t)s->tracking->mode.redirect : -1;
}

void resp_client_getredir(struct resp_call *call)
{
	resp_reply_integer(resp_out(call), redirect_of(call->session));
}

static void reply_flags(const struct resp_session *s, struct buf *out)
{
	static const struct resp_tracking off;
	const struct resp_tracking *t = resp_tracking_is_on(s) ? s->tracking : &off;
	bool has_chosen = t->is_on && resp_tracking_has_chosen(s);
	const struct {
		const char *name;
		bool applies;
	} flags[] = {
		{t->is_on ? "on" : "off", true}, {"bcast", t->mode.bcast},
		{"optin", t->mode.optin},        {"caching-yes", t->mode.optin && has_chosen},
		{"optout", t->mode.optout},      {"caching-no", t->mode.optout && has_chosen},
		{"noloop", t->mode.noloop},      {"broken_redirect", t->is_redirect_broken},
	};

	size_t count = 0;
	for (size_t i = 0; i < ARRAY_SIZE(flags); i++)
		count += flags[i].applies ? 1 : 0;
	buf_printf(out, "%c%zu\r\n", s->resp3 ? '~' : '*', count);
	for (size_t i = 0; i < ARRAY_SIZE(flags); i++) {
		if (flags[i].applies)
			resp_reply_text(out, flags[i].name);
	}
}

void resp_client_trackinginfo(struct resp_call *call)
{
	const struct resp_session *s = call->session;
	struct buf *out = resp_out(call);
	buf_append_str(out, s->resp3 ? "%3\r\n" : "*6\r\n");
	resp_reply_text(out, "flags");
	reply_flags(s, out);
	resp_reply_text(out, "redirect");
	resp_reply_integer(out, redirect_of(s));

	uint32_t count = s->tracking ? s->tracking->prefix_count : 0;
	resp_reply_text(out, "prefixes");
	resp_reply_array(out, count);
	for (uint32_t i = 0; i < count; i++)
		resp_reply_bulk(out, s->tracking->prefixes[i]);
}
