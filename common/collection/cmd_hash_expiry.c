/* SPDX-License-Identifier: Apache-2.0 */
/* The commands on the expiry of a hash's fields (field_expiry.h), and HGETDEL, which has their syntax. They follow Valkey 9.1. */
#include "collection/expired.h"
#include "collection/patch.h"

#define NUMFIELDS_ERROR "numfields should be greater than 0 and match the provided number of fields"

enum { MS_PER_SECOND = 1000 };

/** What a reply says of one field. */
enum field_answer {
	ANSWER_ABSENT = -2,
	ANSWER_NO_EXPIRY = -1,
	ANSWER_CONDITION_FAILED = 0,
	ANSWER_CHANGED = 1,
	ANSWER_REMOVED = 2,
};

/* ---- Arguments ---- */

enum option {
	OPTION_NX = 1 << 0,
	OPTION_XX = 1 << 1,
	OPTION_GT = 1 << 2,
	OPTION_LT = 1 << 3,
	OPTION_FNX = 1 << 4,
	OPTION_FXX = 1 << 5,
	OPTION_KEEPTTL = 1 << 6,
	OPTION_PERSIST = 1 << 7,
	OPTION_EX = 1 << 8,
	OPTION_PX = 1 << 9,
	OPTION_EXAT = 1 << 10,
	OPTION_PXAT = 1 << 11,

	OPTIONS_TIME = OPTION_EX | OPTION_PX | OPTION_EXAT | OPTION_PXAT, /* these also name the form of a time */
	OPTIONS_SECONDS = OPTION_EX | OPTION_EXAT,
	OPTIONS_RELATIVE = OPTION_EX | OPTION_PX,
	OPTIONS_EXPIRY = OPTIONS_TIME | OPTION_KEEPTTL | OPTION_PERSIST,
	OPTIONS_OF_HEXPIRE = OPTION_NX | OPTION_XX | OPTION_GT | OPTION_LT,
	OPTIONS_OF_HSETEX = OPTION_NX | OPTION_XX | OPTION_FNX | OPTION_FXX | OPTION_KEEPTTL | OPTIONS_TIME,
	OPTIONS_OF_HGETEX = OPTION_PERSIST | OPTIONS_TIME,
};

struct request {
	uint32_t options;
	uint32_t time;  /* the argument that has it */
	uint32_t first; /* the argument that has the first field */
};

/** 0 unless the argument is one of the options in ALLOWED. */
static uint32_t option_at(const struct coll_call *call, uint32_t index, uint32_t allowed)
{
	static const char *const words[] = {"nx",      "xx",      "gt", "lt", "fnx",  "fxx",
					    "keepttl", "persist", "ex", "px", "exat", "pxat"};
	for (uint32_t i = 0; i < ARRAY_SIZE(words); i++) {
		if ((allowed & 1u << i) && coll_arg_is(call, index, words[i]))
			return 1u << i;
	}
	return 0;
}

static bool has_several(uint32_t options, uint32_t among) { return __builtin_popcount(options & among) > 1; }

/** Finds the word FIELDS, which is not the last argument, from the argument FROM on. */
static bool find_fields_word(struct coll_call *call, uint32_t from, uint32_t *ret)
{
	for (*ret = from; *ret + 1 < call->argc; ++*ret) {
		if (coll_arg_is(call, *ret, "fields"))
			return true;
	}
	return coll_fail(call, NUMFIELDS_ERROR);
}

/** Reads the number after FIELDS, the argument WORD. Fails with ERROR unless that many fields of WIDTH arguments follow. */
static bool parse_fields(struct coll_call *call, uint32_t word, uint32_t width, const char *error,
			 struct request *r)
{
	int64_t count;
	if (!coll_integer(call, word + 1, &count))
		return false;
	r->first = word + 2;
	bool matches = count > 0 && count <= call->argc && count * width == call->argc - r->first;
	return matches || coll_fail(call, "%s", error);
}

/** For the commands without options. */
static bool parse_only_fields(struct coll_call *call, const char *error, struct request *r)
{
	if (!coll_arg_is(call, 2, "fields"))
		return coll_fail(call, REASON_SYNTAX);
	return parse_fields(call, 2, /* width= */ 1, error, r);
}

/** For HSETEX and HGETEX. An option may be repeated. */
static bool parse_options(struct coll_call *call, uint32_t allowed, uint32_t width, struct request *r)
{
	uint32_t word;
	if (!find_fields_word(call, 2, &word))
		return false;

	for (uint32_t i = 2; i < word; i++) {
		uint32_t option = option_at(call, i, allowed);
		r->options |= option;
		if (option & OPTIONS_TIME)
			r->time = ++i;
		if (option == 0 || i == word || has_several(r->options, OPTIONS_EXPIRY) ||
		    has_several(r->options, OPTION_NX | OPTION_XX) ||
		    has_several(r->options, OPTION_FNX | OPTION_FXX))
			return coll_fail(call, REASON_SYNTAX);
	}
	return parse_fields(call, word, width, NUMFIELDS_ERROR, r);
}

/** For HEXPIRE and its like. */
static bool parse_conditions(struct coll_call *call, struct request *r)
{
	uint32_t word;
	if (!find_fields_word(call, 3, &word))
		return false;

	for (uint32_t i = 3; i < word; i++) {
		uint32_t option = option_at(call, i, OPTIONS_OF_HEXPIRE);
		if (option == 0)
			return coll_fail(call, "Unsupported option %.*s", RESP_QUOTE(call->argv[i]));
		r->options |= option;
	}
	if ((r->options & OPTION_NX) && has_several(r->options, OPTIONS_OF_HEXPIRE))
		return coll_fail(call, "NX and XX, GT or LT options at the same time are not compatible");
	if (has_several(r->options, OPTION_GT | OPTION_LT))
		return coll_fail(call, "GT and LT options at the same time are not compatible");
	return parse_fields(call, word, /* width= */ 1, NUMFIELDS_ERROR, r);
}

/** The time that R has, in ms since 1970. */
static bool parse_time(struct coll_call *call, const struct request *r, uint64_t *ret)
{
	KV_ASSERT(r->options & OPTIONS_TIME);
	int64_t time;
	if (!coll_integer(call, r->time, &time))
		return false;

	if (time < 0 || __builtin_mul_overflow(time, r->options & OPTIONS_SECONDS ? MS_PER_SECOND : 1, &time) ||
	    __builtin_add_overflow(time, r->options & OPTIONS_RELATIVE ? call->now_ms : 0, &time))
		return coll_fail(call, "invalid expire time in '%s' command", call->command->name);
	*ret = (uint64_t)time;
	return true;
}

/* ---- Fields ---- */

/** Opens the hash for the fields of R, with their values, and begins a reply with one element for each. */
static bool open_fields(struct coll_patch **patch, struct coll_call *call, const struct request *r)
{
	call->progress->patches->keeps_values = true;
	if (!coll_patch_open(patch, call, 0, VALUE_HASH, r->first, /* step= */ 1))
		return false;
	resp_reply_array(call->out, call->argc - r->first);
	return true;
}

/** A time that has come removes the field. */
static enum field_answer set_until(const struct coll_call *call, struct coll_entry *field, struct slice value,
				   uint64_t expires_ms)
{
	if (expires_ms <= call->now_ms) {
		coll_entry_remove(field);
		return ANSWER_REMOVED;
	}
	coll_entry_set_field(field, value, expires_ms);
	return ANSWER_CHANGED;
}

static enum field_answer persist(struct coll_entry *field)
{
	if (!field->present)
		return ANSWER_ABSENT;
	if (field->item.expires_ms == 0)
		return ANSWER_NO_EXPIRY;
	coll_entry_set_field(field, field->item.value, 0);
	return ANSWER_CHANGED;
}

static void reply_value(struct coll_call *call, const struct coll_entry *field)
{
	if (field->present)
		resp_reply_bulk(call->out, field->item.value);
	else
		resp_reply_null(call->out, call->resp3);
}

/* ---- HEXPIRE and HPERSIST ---- */

/** No expiry counts as the latest. */
static bool allows(uint32_t options, uint64_t present_ms, uint64_t wanted_ms)
{
	if (present_ms == 0)
		return !(options & (OPTION_XX | OPTION_GT));
	if ((options & OPTION_GT) && wanted_ms <= present_ms)
		return false;
	if ((options & OPTION_LT) && wanted_ms >= present_ms)
		return false;
	return !(options & OPTION_NX);
}

static void expire(struct coll_call *call, enum option form)
{
	struct request r = {.options = form, .time = 2};
	struct coll_patch *patch;
	uint64_t expires_ms = 0;
	if (!parse_conditions(call, &r) || !parse_time(call, &r, &expires_ms) || !open_fields(&patch, call, &r))
		return;

	for (uint32_t i = r.first; i < call->argc; i++) {
		struct coll_entry *field = coll_patch_entry(patch, i);
		if (!field->present)
			resp_reply_integer(call->out, ANSWER_ABSENT);
		else if (!allows(r.options, field->item.expires_ms, expires_ms))
			resp_reply_integer(call->out, ANSWER_CONDITION_FAILED);
		else
			resp_reply_integer(call->out, set_until(call, field, field->item.value, expires_ms));
	}
}

void coll_hexpire(struct coll_call *call) { expire(call, OPTION_EX); }

void coll_hpexpire(struct coll_call *call) { expire(call, OPTION_PX); }

void coll_hexpireat(struct coll_call *call) { expire(call, OPTION_EXAT); }

void coll_hpexpireat(struct coll_call *call) { expire(call, OPTION_PXAT); }

void coll_hpersist(struct coll_call *call)
{
	struct request r = {0};
	struct coll_patch *patch;
	if (!parse_only_fields(call, NUMFIELDS_ERROR, &r) || !open_fields(&patch, call, &r))
		return;
	for (uint32_t i = r.first; i < call->argc; i++)
		resp_reply_integer(call->out, persist(coll_patch_entry(patch, i)));
}

/* ---- HTTL ---- */

static int64_t expiry_as(enum option form, const struct coll_entry *field, uint64_t now_ms)
{
	if (!field->present)
		return ANSWER_ABSENT;
	if (field->item.expires_ms == 0)
		return ANSWER_NO_EXPIRY;

	uint64_t ms = field->item.expires_ms - (form & OPTIONS_RELATIVE ? now_ms : 0);
	return (int64_t)(form & OPTIONS_SECONDS ? (ms + MS_PER_SECOND / 2) / MS_PER_SECOND : ms);
}

static void reply_expiries(struct coll_call *call, enum option form)
{
	struct request r = {0};
	struct coll_patch *patch;
	if (!parse_only_fields(call, REASON_SYNTAX, &r) || !open_fields(&patch, call, &r))
		return;
	for (uint32_t i = r.first; i < call->argc; i++)
		resp_reply_integer(call->out, expiry_as(form, coll_patch_entry(patch, i), call->now_ms));
}

void coll_httl(struct coll_call *call) { reply_expiries(call, OPTION_EX); }

void coll_hpttl(struct coll_call *call) { reply_expiries(call, OPTION_PX); }

void coll_hexpiretime(struct coll_call *call) { reply_expiries(call, OPTION_EXAT); }

void coll_hpexpiretime(struct coll_call *call) { reply_expiries(call, OPTION_PXAT); }

/* ---- HSETEX, HGETEX and HGETDEL ---- */

static bool fields_allow(const struct coll_call *call, const struct coll_patch *patch, const struct request *r)
{
	for (uint32_t i = r->first; i < call->argc; i += 2) {
		if (r->options & (coll_patch_entry(patch, i)->present ? OPTION_FNX : OPTION_FXX))
			return false;
	}
	return true;
}

void coll_hsetex(struct coll_call *call)
{
	struct request r = {0};
	struct coll_view *view;
	if (!parse_options(call, OPTIONS_OF_HSETEX, /* width= */ 2, &r) || !coll_open(call, 0, VALUE_HASH, &view))
		return;
	if (r.options & (coll_view_is_alive(view, call->now_ms) ? OPTION_NX : OPTION_XX)) {
		resp_reply_integer(call->out, 0);
		return;
	}

	struct coll_patch *patch;
	uint64_t expires_ms = 0;
	if (((r.options & OPTIONS_TIME) && !parse_time(call, &r, &expires_ms)) ||
	    !coll_patch_open(&patch, call, 0, VALUE_HASH, r.first, /* step= */ 2))
		return;

	bool sets = fields_allow(call, patch, &r);
	for (uint32_t i = r.first; sets && i < call->argc; i += 2) {
		struct coll_entry *field = coll_patch_entry(patch, i);
		if (r.options & OPTIONS_TIME)
			set_until(call, field, call->argv[i + 1], expires_ms);
		else
			coll_entry_set_field(field, call->argv[i + 1],
					     r.options & OPTION_KEEPTTL ? field->item.expires_ms : 0);
	}
	resp_reply_integer(call->out, sets);
}

void coll_hgetex(struct coll_call *call)
{
	struct request r = {0};
	struct coll_view *view;
	struct coll_patch *patch;
	uint64_t expires_ms = 0;
	if (!parse_options(call, OPTIONS_OF_HGETEX, /* width= */ 1, &r) || !coll_open(call, 0, VALUE_HASH, &view))
		return;
	if (((r.options & OPTIONS_TIME) && !parse_time(call, &r, &expires_ms)) || !open_fields(&patch, call, &r))
		return;

	for (uint32_t i = r.first; i < call->argc && coll_may_reply(call); i++) {
		struct coll_entry *field = coll_patch_entry(patch, i);
		reply_value(call, field);
		if (r.options & OPTION_PERSIST)
			persist(field);
		else if ((r.options & OPTIONS_TIME) && field->present)
			set_until(call, field, field->item.value, expires_ms);
	}
}

void coll_hgetdel(struct coll_call *call)
{
	struct request r = {0};
	struct coll_patch *patch;
	if (!parse_only_fields(call, NUMFIELDS_ERROR, &r) || !open_fields(&patch, call, &r))
		return;
	for (uint32_t i = r.first; i < call->argc && coll_may_reply(call); i++) {
		reply_value(call, coll_patch_entry(patch, i));
		coll_entry_remove(coll_patch_entry(patch, i));
	}
}

/* ---- For nodes and tools ---- */

void coll_hload(struct coll_call *call)
{
	enum { FIRST = 2, WIDTH = 3 };
	struct coll_patch *patch;
	if ((call->argc - FIRST) % WIDTH != 0)
		coll_fail_arity(call);
	if (call->failed || !coll_patch_open(&patch, call, 0, VALUE_HASH, FIRST, WIDTH))
		return;

	for (uint32_t i = FIRST; i < call->argc; i += WIDTH) {
		int64_t expires_ms;
		if (!coll_at_least(call, i + 2, 0, COLL_NEGATIVE_ERROR, &expires_ms))
			return;
		if (expires_ms == 0)
			coll_entry_set_field(coll_patch_entry(patch, i), call->argv[i + 1], 0);
		else
			set_until(call, coll_patch_entry(patch, i), call->argv[i + 1], (uint64_t)expires_ms);
	}
	resp_reply_status(call->out, "OK");
}

/* It takes a prefix of the order by expiry, so the number in its reply says what it has made of a value. */
void coll_hreap(struct coll_call *call)
{
	struct coll_view *view;
	uint64_t until_ms = MIN(call->seed, call->now_ms);
	if (!coll_open(call, 0, VALUE_HASH, &view))
		return;
	uint32_t count = coll_view_expired(view, until_ms);
	if (view->paged)
		count = MIN(count, COLL_REAPED_MAX);
	if (!coll_find_expired(call, view, until_ms, count))
		return;

	for (uint32_t i = 0; i < count; i++) {
		uint32_t position = (uint32_t)call->progress->expired.tuples[i].prefix;
		coll_splice(call, 0, (struct coll_span){position, position + 1}, NULL);
	}
	if (view->paged && count > 0)
		coll_edits_splice(coll_edits_of(call, 0), TREE_INDEX, (struct coll_span){0, count}, NULL);
	resp_reply_integer(call->out, count);
}
