/* SPDX-License-Identifier: Apache-2.0 */
#include <lua.h> /* before base/, which bans a function that it names */

#include "server/script/helper/run.h"

#include <setjmp.h>

#include "server/script/helper/channel.h"
#include "server/script/helper/convert.h"
#include "server/script/helper/libraries.h"
#include "server/script/helper/sandbox.h"
#include "server/script/script_source.h"

/* The stack of the main Lua thread. */
enum { AT_SLOTS = 1, AT_THREAD };

/* The stack of a run's thread. */
enum { AT_HANDLER = 1, AT_RESULT };

static struct {
	lua_State *main;
	lua_State *thread; /* NULL after a run was abandoned */
	size_t heap_size, heap_peak;
	size_t report_size; /* the size of the heap at which the node is told next; 0: never */
	uint8_t growth;     /* that it was last told */
	jmp_buf abandon;
	struct slice next;      /* the RUN that abandoned the last run */
	struct reader journal;  /* in the channel's input, which is not read while entries are left */
	struct reader expected; /* likewise: the commands that were answered in advance (script_expect) */
	char sha[SCRIPT_SHA_SIZE + 1];
	struct buf place; /* where the run's error was raised */
} state;

/** The commands that were answered in advance (script_answer_ahead). */
static struct {
	struct slice answers; /* in the channel's input */
	struct buf
		message; /* the COMMAND that will report them. Until then it has the number of arguments that each had */
	size_t shared_size; /* of the start of its draft, up to the name, which all have in common */
	uint32_t count;
} series;

enum { DRAFT_ARGC_AT = 2, DRAFT_NAME_AT = DRAFT_ARGC_AT + sizeof(uint32_t) };

static void report_growth(void)
{
	_Static_assert(SCRIPT_HEAP_SIZE_MAX / SCRIPT_GROWTH_SIZE <= UINT8_MAX, "a byte holds any growth");
	for (; state.heap_size >= state.report_size; state.report_size += SCRIPT_GROWTH_SIZE)
		state.growth++;

	const uint8_t message[] = {2, 0, 0, 0, SCRIPT_MSG_GROWN, state.growth};
	channel_send_other(slice_of(message, sizeof message));
}

static void *allocate(void *data, void *old, size_t old_size, size_t size)
{
	state.heap_size = state.heap_size - old_size + size;
	if (size == 0) {
		free(old);
		return NULL;
	}
	state.heap_peak = MAX(state.heap_peak, state.heap_size);
	bool allowed = size <= SCRIPT_HEAP_SIZE_MAX && state.heap_size <= SCRIPT_HEAP_SIZE_MAX;
	void *moved = allowed ? realloc(old, size) : NULL;
	if (!moved)
		channel_exhausted();
	if (state.report_size > 0 && state.heap_size >= state.report_size)
		report_growth();
	return moved;
}

bool run_is_replaying(void) { return state.journal.rest.size > 0; }

static NORETURN void abandon(struct slice next)
{
	state.thread = NULL;
	state.next = next;
	longjmp(state.abandon, 1);
}

static NORETURN void diverge(void)
{
	channel_begin(SCRIPT_MSG_DIVERGED, 0);
	channel_send();
	abandon(channel_receive());
}

static struct slice receive_answer(void)
{
	struct slice message = channel_receive();
	if (message.data[0] != SCRIPT_MSG_ANSWER && message.data[0] != SCRIPT_MSG_ANSWERS)
		abandon(message);
	return message;
}

static void begin_series(struct slice draft, struct slice answers)
{
	KV_ASSERT(series.count == 0);
	if (answers.size == 0 || load_le32(draft.data + DRAFT_ARGC_AT) != 2)
		return;
	series.answers = answers;
	series.shared_size = DRAFT_NAME_AT + sizeof(uint32_t) + load_le32(draft.data + DRAFT_NAME_AT);
	buf_clear(&series.message);
	buf_extend(&series.message, SCRIPT_HEADER_SIZE);
	buf_append(&series.message, draft.data, series.shared_size);
}

static bool join_series(struct slice draft)
{
	if (series.count == series.answers.size || draft.size < series.shared_size ||
	    series.message.size + draft.size > SCRIPT_SERIES_SIZE_MAX ||
	    memcmp(draft.data, series.message.data + SCRIPT_HEADER_SIZE, series.shared_size) != 0)
		return false;
	buf_append(&series.message, draft.data + series.shared_size, draft.size - series.shared_size);
	series.count++;
	return true;
}

static void end_series(void)
{
	uint32_t count = series.count;
	series.answers.size = series.count = 0;
	if (count == 0)
		return;
	uint8_t *draft = series.message.data + SCRIPT_HEADER_SIZE;
	draft[1] |= SCRIPT_FLAG_SERIES;
	store_le32(draft + DRAFT_ARGC_AT, 1 + count);
	script_message_end(&series.message, 0);
	channel_send_other(buf_slice(&series.message));
	receive_answer();
}

struct slice run_ask(void)
{
	if (run_is_replaying()) {
		if (!slice_equal(script_take_string(&state.journal), channel_draft()))
			diverge();
		return script_take_string(&state.journal);
	}
	if (state.expected.rest.size > 0 && slice_equal(script_take_string(&state.expected), channel_draft()))
		return script_take_string(&state.expected);
	state.expected.rest.size = 0;
	if (join_series(channel_draft()))
		return slice_str(series.answers.data[series.count - 1] ? ":1\r\n" : ":0\r\n");
	end_series();
	channel_send();
	struct slice message = receive_answer();
	if (message.data[0] == SCRIPT_MSG_ANSWERS) {
		state.expected = reader_of(slice_of(message.data + 2, message.size - 2));
		return script_take_string(&state.expected);
	}
	size_t ahead = message.data[1];
	KV_ASSERT(message.size > 2 + ahead);
	begin_series(channel_draft(), slice_of(message.data + message.size - ahead, ahead));
	return slice_of(message.data + 2, message.size - 2 - ahead);
}

/** The message handler: notes the innermost place in Lua code, while the stack still has it. */
static int note_place(lua_State *lua)
{
	lua_Debug frame;
	bool found = lua_getstack(lua, 1, &frame) && lua_getinfo(lua, "Sl", &frame);
	if (found && strcmp(frame.what, "C") == 0)
		found = lua_getstack(lua, 2, &frame) && lua_getinfo(lua, "Sl", &frame);
	buf_clear(&state.place);
	if (found)
		buf_printf(&state.place, " script: %s, on %s:%d.", state.sha, frame.source, frame.currentline);
	return 1;
}

/** Appends the reply for the error on top of the stack. */
static void put_error(lua_State *lua, const char *context, struct buf *out)
{
	const char *code = "ERR ";
	if (lua_istable(lua, -1)) {
		bool has_text = convert_field(lua, "err", LUA_TSTRING);
		code = has_text ? "" : code;
		if (!has_text)
			lua_pushliteral(lua, "unknown error");
	} else if (lua_isboolean(lua, -1)) {
		lua_pushstring(lua, lua_toboolean(lua, -1) ? "true" : "false");
	} else if (!lua_isstring(lua, -1)) {
		lua_pushstring(lua, luaL_typename(lua, -1));
	}
	const char *text =
		lua_pushfstring(lua, "%s%s%s%s", code, context, lua_tostring(lua, -1), buf_cstr(&state.place));
	convert_put_line(out, '-', slice_str(text));
}

static void set_list(lua_State *lua, const char *name, struct reader *r)
{
	uint32_t count = reader_le32(r);
	lua_createtable(lua, (int)count, 0);
	for (uint32_t i = 0; i < count; i++) {
		convert_push_slice(lua, script_take_string(r));
		lua_rawseti(lua, -2, (int)i + 1);
	}
	sandbox_set_global(lua, name);
}

/** The run's thread, with the message handler on its stack, in a state that shows nothing of earlier runs. */
static lua_State *prepare(uint64_t seed)
{
	if (!state.thread) {
		lua_settop(state.main, AT_SLOTS);
		state.thread = lua_newthread(state.main);
		lua_pushcfunction(state.thread, note_place);
	}
	lua_settop(state.thread, AT_HANDLER);
	sandbox_reset(state.thread, seed);
	lib_redis_reset();
	if (state.heap_size > SCRIPT_KEPT_SIZE_MAX)
		lua_gc(state.thread, LUA_GCCOLLECT, 0);
	buf_clear(&state.place);
	return state.thread;
}

/** Pushes the script's function, or the compiler's error. */
static bool push_script(lua_State *lua, int slot, bool cached, struct slice source)
{
	if (cached) {
		lua_rawgeti(state.main, AT_SLOTS, slot);
		lua_xmove(state.main, lua, 1);
		KV_ASSERT(lua_isfunction(lua, -1));
		return true;
	}
	if (!sandbox_compile(lua, source, "@user_script"))
		return false;
	lua_pushvalue(lua, -1);
	lua_xmove(lua, state.main, 1);
	lua_rawseti(state.main, AT_SLOTS, slot);
	return true;
}

static struct buf *begin_done(bool cached)
{
	bool large = state.heap_peak > SCRIPT_KEPT_SIZE_MAX;
	return channel_begin(SCRIPT_MSG_DONE,
			     (uint8_t)((cached ? SCRIPT_FLAG_CACHED : 0) | (large ? SCRIPT_FLAG_RETIRE : 0)));
}

/** Drafts the DONE for MESSAGE, unless the run is abandoned. */
static void execute(struct slice message)
{
	struct reader r = reader_of(message);
	uint8_t kind = reader_u8(&r), flags = reader_u8(&r);
	KV_ASSERT(kind == SCRIPT_MSG_RUN);
	int slot = (int)reader_le32(&r) + 1;
	state.report_size = 0;
	lua_State *lua = prepare(reader_le64(&r));
	state.report_size = flags & SCRIPT_FLAG_GROWTH ? state.heap_size + SCRIPT_GROWTH_SIZE : 0;
	state.growth = 0;
	const uint8_t *sha = reader_take(&r, SCRIPT_SHA_SIZE);
	KV_ASSERT(sha);
	memcpy(state.sha, sha, SCRIPT_SHA_SIZE);
	set_list(lua, "KEYS", &r);
	set_list(lua, "ARGV", &r);
	struct slice source = script_take_string(&r);
	KV_ASSERT(!r.failed);
	state.journal = r;
	state.expected.rest.size = 0;

	if (!push_script(lua, slot, flags & SCRIPT_FLAG_CACHED, source)) {
		put_error(lua, "Error compiling script (new function): ", begin_done(/* cached: */ false));
		return;
	}
	if (flags & SCRIPT_FLAG_COMPILE_ONLY) {
		convert_put_line(begin_done(/* cached: */ true), '+', slice_str("OK"));
		return;
	}
	bool failed = lua_pcall(lua, 0, 1, AT_HANDLER) != 0;
	KV_ASSERT(lua_gettop(lua) == AT_RESULT);
	if (run_is_replaying())
		diverge();
	struct buf *out = begin_done(/* cached: */ true);
	if (failed)
		put_error(lua, "", out);
	else
		convert_put_value(lua, flags & SCRIPT_FLAG_RESP3, lib_redis_is_resp3(), out);
	if (channel_draft().size > SCRIPT_MESSAGE_SIZE_MAX)
		buf_printf(begin_done(/* cached: */ true), "-ERR the script's reply exceeds %u MiB\r\n",
			   SCRIPT_MESSAGE_SIZE_MAX >> 20);
}

void run_serve(void)
{
	state.main = lua_newstate(allocate, NULL);
	sandbox_open(state.main);
	lua_settop(state.main, 0);
	lua_createtable(state.main, SCRIPT_SLOTS, 0);
	state.next = channel_receive();
	(void)setjmp(state.abandon);
	for (;;) {
		execute(state.next);
		end_series();
		channel_send();
		state.next = channel_receive();
	}
}
