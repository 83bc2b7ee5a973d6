/* SPDX-License-Identifier: Apache-2.0 */
/* The pool, the limits and the confinement, with real processes. usage: test_script KVD_SCRIPT PROBE */
#include "tests/support/test.h"

#include <dirent.h>
#include <fcntl.h>
#include <limits.h>
#include <signal.h>
#include <spawn.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/wait.h>

#include "base/fd.h"
#include "tests/unit/server/script/fixture.h"

#define FOREVER "while true do end"

static char *program, *probe;
static struct fixture f;

/** The time limit is out of reach, however slow the machine is. */
static void open_pool(uint32_t processes)
{
	fixture_init(&f, (struct script_pool_options){
				 .program = program, .processes_max = processes, .time_max_us = USEC_PER_HOUR});
}

static int close_pool(void **state)
{
	fixture_release(&f);
	assert_int_equal(waitpid(-1, NULL, WNOHANG), -1);
	return 0;
}

static void answer_one(struct trial *t) { script_answer(t->run, slice_str(":1\r\n")); }

static void expect(const char *source, enum script_outcome outcome, const char *prefix)
{
	struct trial t = {.answer = answer_one};
	trial_start(&t, &f, source);
	trial_expect(&t, &f, outcome, prefix);
}

static void expect_reply(const char *source, const char *prefix) { expect(source, SCRIPT_REPLIED, prefix); }

static void start_and_wait(struct trial *t, const char *source)
{
	trial_start(t, &f, source);
	fixture_until(&f, t->commands == 1 || t->done);
	assert_false(t->done);
}

/** Static storage. */
static const char *read_proc(pid_t pid, const char *name)
{
	static char text[4096];
	snprintf(text, sizeof text, "/proc/%d/%s", (int)pid, name);
	int fd = open(text, O_RDONLY);
	ssize_t size = fd < 0 ? 0 : read(fd, text, sizeof text - 1);
	text[MAX(size, 0)] = '\0';
	if (fd >= 0)
		close(fd);
	return text;
}

static pid_t only_child(pid_t parent)
{
	char line[32];
	snprintf(line, sizeof line, "\nPPid:\t%d\n", (int)parent);
	DIR *all = opendir("/proc");
	assert_non_null(all);
	pid_t child = 0;
	for (struct dirent *entry; (entry = readdir(all));) {
		pid_t pid = (pid_t)strtol(entry->d_name, NULL, 10);
		if (pid > 0 && strstr(read_proc(pid, "status"), line)) {
			assert_int_equal(child, 0);
			child = pid;
		}
	}
	closedir(all);
	assert_true(child > 0);
	return child;
}

static void a_command_carries_its_arguments_and_flags(void **state)
{
	open_pool(1);
	struct slice key = slice_of("k\0y", 3), argument = slice_str("");
	struct trial t = {.request = {.keys = &key, .key_count = 1, .args = &argument, .arg_count = 1}};
	start_and_wait(&t,
		       "#!lua flags=no-writes\nredis.setresp(3) return redis.call('get', KEYS[1], ARGV[1], 2^53)");
	assert_int_equal(t.command->argc, 4);
	assert_slice_equal(t.command->argv[1], key);
	assert_slice_equal(t.command->argv[2], argument);
	assert_slice_equal(t.command->argv[3], slice_str("9007199254740992"));
	assert_true(t.command->resp3 && t.command->read_only && !t.command->check_only);
	script_answer(t.run, slice_str("%1\r\n+a\r\n,1.5\r\n"));
	trial_expect(&t, &f, SCRIPT_REPLIED, "*2\r\n+a\r\n$3\r\n1.5\r\n");

	start_and_wait(&t, "return redis.acl_check_cmd('set', 'k', 'v')");
	assert_true(!t.command->resp3 && !t.command->read_only && t.command->check_only);
	script_answer(t.run, slice_str(":0\r\n"));
	trial_expect(&t, &f, SCRIPT_REPLIED, "$-1\r\n");

	t.request.read_only = true;
	trial_start(&t, &f, "#!lua\nreturn 1");
	trial_expect(&t, &f, SCRIPT_REPLIED, "-ERR Can not execute a script with write flag");
}

static void compiling_runs_nothing(void **state)
{
	open_pool(1);
	struct trial t = {.request.compile_only = true};
	trial_start(&t, &f, FOREVER);
	trial_expect(&t, &f, SCRIPT_REPLIED, "+OK\r\n");
	for (int i = 0; i < 2; i++) {
		trial_start(&t, &f, "return (");
		trial_expect(&t, &f, SCRIPT_REPLIED, "-ERR Error compiling script (new function): user_script:1:");
	}
}

static void more_scripts_than_slots_stay_apart(void **state)
{
	open_pool(1);
	for (unsigned i = 0; i < 4 * SCRIPT_SLOTS; i++) {
		char source[32], reply[32];
		snprintf(source, sizeof source, "return %u", i % (2 * SCRIPT_SLOTS));
		snprintf(reply, sizeof reply, ":%u\r\n", i % (2 * SCRIPT_SLOTS));
		expect_reply(source, reply);
	}
	assert_int_equal(stats_get(&f.stats.script_process_starts), 1);
}

static void a_script_leaves_nothing_to_the_next(void **state)
{
	open_pool(1);
	expect_reply("cjson.encode_number_precision(2) collectgarbage('setpause', 9999) collectgarbage('stop') "
		     "redis.setresp(3) KEYS[1] = 'x' return cjson.encode(1.2345)",
		     "$3\r\n1.2\r\n");
	expect_reply("return {cjson.encode(1.2345), collectgarbage('setpause', 200), false, #KEYS}",
		     "*4\r\n$6\r\n1.2345\r\n:200\r\n$-1\r\n:0\r\n");
	/* Tries every way to write to every table that it can reach, and returns how many worked. */
	expect_reply("local seen, written, tables = {[KEYS] = true, [ARGV] = true}, 0, 0 "
		     "local function visit(t) "
		     "  if type(t) ~= 'table' or seen[t] then return end "
		     "  seen[t], tables = true, tables + 1 "
		     "  for _, write in ipairs{function() t.x = 1 end, function() rawset(t, 'x', 1) end, "
		     "      function() table.insert(t, 1) end, function() setmetatable(t, {}) end} do "
		     "    if pcall(write) then written = written + 1 end "
		     "  end "
		     "  visit(getmetatable(t)) visit(select(2, pairs(t))) visit(select(2, ipairs(t))) "
		     "  for k, v in pairs(t) do visit(v) visit(rawget(t, k)) end "
		     "end "
		     "visit(_G) visit(getmetatable('')) visit(loadstring('return _G')()) "
		     "visit(coroutine.wrap(function() return _G end)()) "
		     "return {written, tables}",
		     "*2\r\n:0\r\n:11\r\n");
	expect_reply("return loadstring(string.dump(function() end)) == nil", ":1\r\n");
	expect_reply("local code = string.dump(function() end) "
		     "return load(function() local piece = code code = nil return piece end) == nil",
		     ":1\r\n");
	expect_reply("\033Lua", "-ERR Error compiling script");

	struct trial first = {0}, second = {0};
	trial_start(&first, &f, "local r = tostring(math.random()) math.randomseed(1) return r");
	trial_start(&second, &f, "local r = tostring(math.random()) math.randomseed(1) return r");
	fixture_until(&f, first.done && second.done);
	assert_string_not_equal(buf_cstr(&first.reply), buf_cstr(&second.reply));
	trial_release(&first);
	trial_release(&second);
	assert_int_equal(stats_get(&f.stats.script_process_starts), 1);
}

static void odd_values_get_a_reply(void **state)
{
	open_pool(1);
	expect_reply("error({})", "-ERR unknown error script: ");
	expect_reply("error(redis)", "-ERR unknown error script: ");
	expect_reply("local a = {} a[1] = a return a", "*1\r\n*1\r\n");
	expect_reply("local a = {('x'):rep(2^20)} a[2] = a a[3] = a return a",
		     "-ERR the script's reply exceeds 64 MiB");
	expect_reply("local s = ('x'):rep(2^10):rep(2^14) return redis.pcall('set', s, s, s, s)",
		     "-ERR the command is too large");
	expect_reply("return {unpack({}, -2^31, 2^31 - 1)}", "-ERR user_script:1: too many results to unpack");
	expect_reply("return bit.tohex(65535, -2^31)", "$8\r\n0000FFFF\r\n");
	expect_reply("return cmsgpack.unpack(('\\145'):rep(20000))", "-ERR user_script:1: stack overflow");
	assert_int_equal(stats_get(&f.stats.scripts_crashed), 0);
}

static void large_values_pass_both_ways(void **state)
{
	open_pool(1);
	CLEANUP(buf_release) struct buf value = BUF_INIT;
	buf_printf(&value, "$%u\r\n", 8u << 20);
	memset(buf_extend(&value, 8u << 20), 'x', 8u << 20);
	buf_append_str(&value, "\r\n");
	struct slice argument = buf_slice(&value);
	struct trial t = {.request = {.args = &argument, .arg_count = 1}};
	start_and_wait(&t, "return redis.call('echo', ARGV[1])");
	assert_true(slice_equal(t.command->argv[1], argument));
	script_answer(t.run, argument);
	trial_expect(&t, &f, SCRIPT_REPLIED, buf_cstr(&value));
	assert_int_equal(stats_get(&f.stats.script_processes), 0);
}

static void endless_scripts_are_stopped(void **state)
{
	fixture_init(&f, (struct script_pool_options){.program = program, .time_max_us = 200 * USEC_PER_MSEC});
	static const char *const sources[] = {FOREVER, "while true do pcall(function() " FOREVER " end) end",
					      "return ('a'):rep(200):find(('a-'):rep(20) .. 'b')",
					      "while true do redis.call('ping') end"};
	for (size_t i = 0; i < ARRAY_SIZE(sources); i++)
		expect(sources[i], SCRIPT_STOPPED, "-BUSY the script was stopped at its limit of 200 ms");
	assert_int_equal(stats_get(&f.stats.scripts_timed_out), ARRAY_SIZE(sources));
}

static void time_without_a_processor_does_not_count(void **state)
{
	const usec_t limit_us = 200 * USEC_PER_MSEC;
	struct trial t = {0};
	fixture_init(&f, (struct script_pool_options){.program = program, .time_max_us = limit_us});
	start_and_wait(&t, "return redis.call('ping')");
	pid_t pid = only_child(getpid());
	assert_int_equal(kill(pid, SIGSTOP), 0);
	assert_int_equal(waitpid(pid, NULL, WUNTRACED), pid);
	answer_one(&t);
	fixture_until(&f, t.done || script_delay_us(t.run) > 2 * limit_us);
	assert_false(t.done);
	assert_int_equal(kill(pid, SIGCONT), 0);
	trial_expect(&t, &f, SCRIPT_REPLIED, ":1\r\n");
}

static void calls_that_were_answered_ahead_are_reported_before_anything_else(void **state)
{
	static const bool ahead[] = {false, true};
	static const char *const expected[] = {"del a", "series del b c", "del d",       "series del e",
					       "get f", "del g",          "series del h"};
	struct trial t = {0};
	open_pool(1);
	trial_start(&t, &f,
		    "local all = '' for key in ('abcdefgh'):gmatch('.') do "
		    "all = all .. redis.call(key == 'f' and 'get' or 'del', key) end return all");
	for (uint32_t i = 0; i < ARRAY_SIZE(expected); i++) {
		CLEANUP(buf_release) struct buf text = BUF_INIT;
		fixture_until(&f, t.commands > i || t.done);
		assert_false(t.done);
		buf_append_str(&text, t.command->is_series ? "series" : "");
		for (const struct slice *word = t.command->argv; word != t.command->argv + t.command->argc; word++)
			buf_printf(&text, "%s%.*s", text.size > 0 ? " " : "", (int)word->size,
				   (const char *)word->data);
		assert_string_equal(buf_cstr(&text), expected[i]);
		script_answer_ahead(t.run, slice_str(":7\r\n"), ahead, ARRAY_SIZE(ahead));
	}
	trial_expect(&t, &f, SCRIPT_REPLIED, "$8\r\n70170770\r\n");
}

static void expected_commands_need_no_exchange_until_another_one_comes(void **state)
{
	struct trial t = {0};
	open_pool(1);
	trial_start(&t, &f,
		    "local all = '' for key in ('abcxd'):gmatch('.') do all = all .. redis.call('get', key) end "
		    "return all");
	fixture_until(&f, t.commands == 1);
	for (const char *key = "bcd"; *key; key++)
		script_expect(t.run, (struct slice[]){slice_str("get"), slice_of(key, 1)}, 2, slice_str(":2\r\n"));
	script_answer(t.run, slice_str(":1\r\n"));
	for (uint32_t i = 0; i < 2; i++) {
		fixture_until(&f, t.commands == 2 + i || t.done);
		assert_false(t.done);
		assert_int_equal(t.command->argv[1].data[0], "xd"[i]);
		script_answer(t.run, slice_str(":3\r\n"));
	}
	trial_expect(&t, &f, SCRIPT_REPLIED, "$5\r\n12233\r\n");
}

static void endless_allocation_is_stopped(void **state)
{
	open_pool(1);
	expect("local s = 'x' while true do pcall(function() s = s .. s end) end", SCRIPT_STOPPED, "-OOM ");
	expect("local a = {('x'):rep(2^20)} for i = 2, 9 do a[i] = a end return cmsgpack.pack(a)", SCRIPT_STOPPED,
	       "-OOM ");
	expect_reply("return 1", ":1\r\n");
	assert_int_equal(stats_get(&f.stats.scripts_exhausted), 2);
}

static void a_stack_overflow_costs_only_its_process(void **state)
{
	open_pool(1);
	expect("return ('a'):rep(2^20):find(('a?'):rep(2^20))", SCRIPT_STOPPED, "-CRASHED ");
	expect_reply("return 1", ":1\r\n");
}

static void loops_delay_no_other_run(void **state)
{
	open_pool(2);
	struct trial first = {0}, second = {0};
	trial_start(&first, &f, FOREVER);
	pid_t pid = only_child(getpid());
	expect_reply("return 1", ":1\r\n");
	fixture_until(&f, getpriority(PRIO_PROCESS, (id_t)pid) ==
				  MIN(getpriority(PRIO_PROCESS, 0) + SCRIPT_SLOW_NICE, 19));
	trial_start(&second, &f, FOREVER);
	expect_reply("return 2", ":2\r\n");
	trial_expect(&second, &f, SCRIPT_STOPPED, "-BUSY the script was stopped because too many slow scripts");
	assert_false(first.done);
	script_cancel(first.run);
}

static void waiting_runs_are_parked_and_replayed(void **state)
{
	open_pool(2);
	struct trial trials[20] = {0};
	for (size_t i = 0; i < ARRAY_SIZE(trials); i++)
		trial_start(&trials[i], &f,
			    "local function get() return redis.call('get', math.random()) end "
			    "local sum = 0 for i = 1, 3 do "
			    "sum = sum + select(2, pcall(coroutine.wrap(get))) end return sum");
	for (uint32_t step = 1; step <= 3; step++) {
		for (size_t i = 0; i < ARRAY_SIZE(trials); i++)
			fixture_until(&f, trials[i].commands == step);
		for (size_t i = 0; i < ARRAY_SIZE(trials); i++) {
			char reply[16];
			snprintf(reply, sizeof reply, ":%zu\r\n", i * step);
			script_answer(trials[i].run, slice_str(reply));
		}
	}
	for (size_t i = 0; i < ARRAY_SIZE(trials); i++) {
		char reply[16];
		snprintf(reply, sizeof reply, ":%zu\r\n", i * 6);
		trial_expect(&trials[i], &f, SCRIPT_REPLIED, reply);
		assert_int_equal(trials[i].commands, 3);
	}
	assert_true(stats_get(&f.stats.script_replays) > 0);
}

/** KEYS[1] is a word that says what else it does. Returns the sum of two answers. */
static const char quick_script[] = "local sum = redis.call('a') "
				   "if KEYS[1] == 'loop' then " FOREVER " end "
				   "if KEYS[1] == 'crash' then ('a'):rep(2^20):find(('a?'):rep(2^20)) end "
				   "if KEYS[1] == 'grow' then local s = 'x' while true do s = s .. s end end "
				   "if KEYS[1] == 'large' then return ('x'):rep(2^17) end "
				   "return sum + select(2, pcall(redis.call, 'b'))";

enum { BUNDLED = SCRIPT_BUNDLE_RUNS + 6, ODD_ONE = 3 };

/** Starts runs of a script that has been quick. One of them gets WORD. */
static void start_bundled(struct trial trials[BUNDLED], const char *word)
{
	const struct slice key = slice_str(word);
	fixture_init(&f, (struct script_pool_options){
				 .program = program, .time_max_us = USEC_PER_HOUR, .quick_us = USEC_PER_HOUR});
	expect_reply(quick_script, ":2\r\n");
	for (size_t i = 0; i < BUNDLED; i++) {
		trials[i] =
			(struct trial){.answer = answer_one, .request = {.keys = &key, .key_count = i == ODD_ONE}};
		trial_start(&trials[i], &f, quick_script);
		trials[i].request.keys = NULL;
	}
}

static void expect_the_others(struct trial trials[BUNDLED])
{
	for (size_t i = 0; i < BUNDLED; i++) {
		if (i == ODD_ONE)
			continue;
		trial_expect(&trials[i], &f, SCRIPT_REPLIED, ":2\r\n");
		assert_int_equal(trials[i].commands, 2);
	}
}

static void quick_runs_share_a_process(void **state)
{
	struct trial trials[BUNDLED];
	start_bundled(trials, "large");
	expect_the_others(trials);
	trial_expect(&trials[ODD_ONE], &f, SCRIPT_REPLIED, "$131072\r\nxxx");
	assert_int_equal(stats_get(&f.stats.script_process_starts), 1);
}

static void a_bundled_run_that_fails_harms_no_other(void **state)
{
	static const char *const failures[][2] = {{"crash", "-CRASHED "}, {"grow", "-OOM "}};
	struct trial trials[BUNDLED];
	for (size_t i = 0; i < ARRAY_SIZE(failures); i++) {
		start_bundled(trials, failures[i][0]);
		expect_the_others(trials);
		trial_expect(&trials[ODD_ONE], &f, SCRIPT_STOPPED, failures[i][1]);
		close_pool(NULL);
	}
	start_bundled(trials, "loop");
	expect_the_others(trials);
	assert_false(trials[ODD_ONE].done);
	script_cancel(trials[ODD_ONE].run);
}

static void a_bundled_run_can_be_cancelled(void **state)
{
	struct trial trials[BUNDLED];
	start_bundled(trials, "");
	trials[ODD_ONE].answer = NULL;
	event_base_loop(f.loop.base, EVLOOP_ONCE | EVLOOP_NONBLOCK); /* sends the first bundle */
	script_cancel(trials[ODD_ONE].run);
	expect_the_others(trials);
	assert_int_equal(stats_get(&f.stats.script_process_starts), 1);
}

static void a_script_that_diverges_is_not_parked_again(void **state)
{
	open_pool(1);
	static const char source[] = "return redis.call('set', collectgarbage('count'))";
	struct trial t = {0}, other = {0};
	start_and_wait(&t, source);
	expect_reply("return #('x'):rep(99999)", ":99999\r\n");
	answer_one(&t);
	trial_expect(&t, &f, SCRIPT_DIVERGED, "-TRYAGAIN ");
	start_and_wait(&t, source);
	trial_start(&other, &f, "return 2");
	answer_one(&t);
	trial_expect(&t, &f, SCRIPT_REPLIED, ":1\r\n");
	trial_expect(&other, &f, SCRIPT_REPLIED, ":2\r\n");
}

static void a_speculative_run_never_keeps_a_process(void **state)
{
	fixture_init(&f, (struct script_pool_options){
				 .program = program, .processes_max = 1, .quick_us = USEC_PER_HOUR});
	static const char source[] = "return redis.call('set', collectgarbage('count'), ('x'):rep(#KEYS * 2e6))";
	struct trial first = {.answer = answer_one};
	struct trial early = {.request = {.speculative = true, .keys = &(struct slice){0}, .key_count = 1}};
	trial_start(&early, &f, source);
	assert_null(early.run); /* it may be slow */
	while (!early.run) {
		trial_start(&first, &f, source);
		trial_expect(&first, &f, SCRIPT_REPLIED, ":1\r\n");
		trial_start(&early, &f, source);
	}
	fixture_until(&f, early.commands == 1);
	expect_reply("return #('x'):rep(99999)", ":99999\r\n");
	answer_one(&early);
	trial_expect(&early, &f, SCRIPT_DIVERGED, "-TRYAGAIN ");
	trial_start(&early, &f, source);
	assert_null(early.run);
}

static void users_never_share_a_process(void **state)
{
	open_pool(1);
	struct trial ann = {.request.user = slice_str("ann")}, bob = {.request.user = slice_str("bob")};
	start_and_wait(&ann, "return redis.call('ping')");
	trial_start(&bob, &f, "return 2");
	trial_expect(&bob, &f, SCRIPT_REPLIED, ":2\r\n");
	answer_one(&ann);
	trial_expect(&ann, &f, SCRIPT_REPLIED, ":1\r\n");
	assert_int_equal(stats_get(&f.stats.script_process_starts), 3);
	assert_int_equal(stats_get(&f.stats.script_processes), 1);
}

static void cancel(struct trial *t) { script_cancel(t->run); }

static void a_run_can_be_cancelled_in_every_state(void **state)
{
	open_pool(1);
	struct trial asking = {.answer = cancel}, running = {0}, queued = {0}, failed = {0};
	start_and_wait(&asking, "pcall(redis.call, 'ping') " FOREVER);
	expect_reply("return 1", ":1\r\n");
	assert_int_equal(stats_get(&f.stats.script_process_starts), 1);
	trial_start(&running, &f, FOREVER);
	trial_start(&queued, &f, FOREVER);
	trial_start(&failed, &f, "#!perl\n");
	cancel(&queued);
	cancel(&failed);
	cancel(&running);
	expect_reply("return 2", ":2\r\n");
	assert_false(asking.done || running.done || queued.done || failed.done);
}

static void a_killed_process_is_replaced(void **state)
{
	open_pool(1);
	struct trial t = {0};
	start_and_wait(&t, "return redis.call('ping')");
	kill(only_child(getpid()), SIGKILL);
	fixture_until(&f, stats_get(&f.stats.scripts_crashed) == 1);
	answer_one(&t);
	trial_expect(&t, &f, SCRIPT_REPLIED, ":1\r\n");
}

static void an_error_waits_for_the_answer(void **state)
{
	open_pool(1);
	struct trial t = {0};
	start_and_wait(&t, "return redis.call('set', ('x'):rep(2^21))");
	kill(only_child(getpid()), SIGKILL);
	fixture_until(&f, stats_get(&f.stats.scripts_crashed) == 1);
	expect_reply("return 1", ":1\r\n");
	assert_false(t.done);
	answer_one(&t);
	trial_expect(&t, &f, SCRIPT_STOPPED, "-CRASHED ");
}

static void the_process_is_confined_and_inherits_nothing(void **state)
{
	open_pool(1);
	int inheritable = open(program, O_RDONLY);
	expect_reply("return 1", ":1\r\n");
	close(inheritable);
	pid_t pid = only_child(getpid());
	assert_non_null(strstr(read_proc(pid, "status"), "NoNewPrivs:\t1\nSeccomp:\t2\n"));
	assert_string_equal(read_proc(pid, "environ"), "");
	kill(pid, SIGTERM);
	expect_reply("return 2", ":2\r\n");
	/* Only a privileged user can list the descriptors of a process that is not dumpable. */
	char path[64];
	snprintf(path, sizeof path, "/proc/%d/fd", (int)pid);
	DIR *fds = opendir(path);
	for (struct dirent *entry; fds && (entry = readdir(fds));)
		if (entry->d_name[0] != '.')
			assert_string_equal(entry->d_name, "0");
	if (fds)
		closedir(fds);
}

static int run_probe(const char *attempt)
{
	CLEANUP(free_ptr) char *word = xstrdup(attempt);
	pid_t pid;
	int status;
	assert_int_equal(posix_spawn(&pid, probe, NULL, NULL, (char *[]){probe, word, NULL}, environ), 0);
	assert_int_equal(waitpid(pid, &status, 0), pid);
	return WIFSIGNALED(status) ? -WTERMSIG(status) : WEXITSTATUS(status);
}

static void a_confined_process_reaches_nothing(void **state)
{
	static const char *const refused[] = {"file", "socket", "memory", "advice", "protect", "reserve", "other"};
	static const char *const fatal[] = {"code", "unprotect", "socketpair", "exec", "fork", "signal", "limit"};
	for (size_t i = 0; i < ARRAY_SIZE(refused); i++)
		assert_int_equal(run_probe(refused[i]), 0);
	for (size_t i = 0; i < ARRAY_SIZE(fatal); i++)
		assert_int_equal(run_probe(fatal[i]), -SIGSYS);
}

static void no_process_outlives_a_killed_node(void **state)
{
	assert_int_equal(prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0), 0);
	pid_t node = fork();
	if (node == 0) {
		open_pool(1);
		struct trial t = {.answer = answer_one};
		start_and_wait(&t, "redis.call('ping') " FOREVER);
		kill(getpid(), SIGKILL);
	}
	int status;
	assert_int_equal(waitpid(node, &status, 0), node);
	assert_true(waitpid(-1, &status, 0) > 0);
	assert_true(WIFSIGNALED(status));
	assert_int_equal(WTERMSIG(status), SIGKILL);
}

/** Runs a script with the shell command LINE in the place of kvd-script. */
static void expect_of_substitute(const char *line, const char *prefix)
{
	CLEANUP(buf_release) struct buf path = BUF_INIT, text = BUF_INIT;
	buf_printf(&path, "%s.%d.sh", probe, (int)getpid());
	buf_printf(&text, "#!/bin/sh\n%s\n", line);
	int fd = open(buf_cstr(&path), O_WRONLY | O_CREAT | O_TRUNC, 0700);
	assert_true(fd_write_all(fd, buf_slice(&text)));
	close(fd);
	fixture_init(&f, (struct script_pool_options){.program = buf_cstr(&path), .time_max_us = USEC_PER_HOUR});
	expect("return 1", SCRIPT_STOPPED, prefix);
	close_pool(NULL);
	unlink(buf_cstr(&path));
}

static void scripts_are_refused_without_confinement(void **state)
{
	CLEANUP(buf_release) struct buf line = BUF_INIT;
	buf_printf(&line, "exec '%s' without-seccomp '%s'", probe, program);
	expect_of_substitute(buf_cstr(&line), "-MISCONF this node cannot run scripts: kvd-script did not start: "
					      "it cannot be confined (seccomp: Invalid argument)\r\n");
	fixture_init(&f, (struct script_pool_options){.program = "/nonexistent/kvd-script"});
	for (int i = 0; i < 2; i++)
		expect("return 1", SCRIPT_STOPPED,
		       "-MISCONF this node cannot run scripts: cannot start /nonexistent/");
	assert_int_equal(stats_get(&f.stats.scripts_refused), 2);
}

static void a_process_that_breaks_the_protocol_is_killed(void **state)
{
#define SEND(bytes)       "printf '" bytes "' >&0; exec cat >/dev/null"
#define READY_THEN(bytes) SEND("\\2\\0\\0\\0\\1\\1" bytes)
#define FAILED            "-CRASHED the script's process failed: it sent a "
	expect_of_substitute(SEND("\\2\\0\\0\\0\\1\\77"), "-MISCONF ");
	expect_of_substitute(SEND("\\5\\0\\0\\0\\5\\0+\\r\\n"), "-MISCONF ");
	expect_of_substitute(READY_THEN("\\377\\377\\377\\377"), FAILED "malformed message");
	expect_of_substitute(READY_THEN("\\6\\0\\0\\0\\3\\0\\1\\0\\0\\0"), FAILED "malformed message");
	expect_of_substitute(READY_THEN("\\10\\0\\0\\0\\5\\0+\\r\\n+\\r\\n"), FAILED "malformed reply");
	expect_of_substitute(READY_THEN("\\5\\0\\0\\0\\5\\0_\\r\\n"), FAILED "malformed reply");
	expect_of_substitute(READY_THEN("\\2\\0\\0\\0\\6\\0"), FAILED "message out of turn");
}

#define POOL_TEST(name) cmocka_unit_test_teardown(name, close_pool)

int main(int argc, char **argv)
{
	KV_ASSERT(argc == 3);
	program = argv[1];
	probe = argv[2];
	static const struct CMUnitTest tests[] = {
		POOL_TEST(a_command_carries_its_arguments_and_flags),
		POOL_TEST(compiling_runs_nothing),
		POOL_TEST(more_scripts_than_slots_stay_apart),
		POOL_TEST(a_script_leaves_nothing_to_the_next),
		POOL_TEST(odd_values_get_a_reply),
		POOL_TEST(large_values_pass_both_ways),
		POOL_TEST(endless_scripts_are_stopped),
		POOL_TEST(time_without_a_processor_does_not_count),
		POOL_TEST(calls_that_were_answered_ahead_are_reported_before_anything_else),
		POOL_TEST(expected_commands_need_no_exchange_until_another_one_comes),
		POOL_TEST(endless_allocation_is_stopped),
		POOL_TEST(a_stack_overflow_costs_only_its_process),
		POOL_TEST(loops_delay_no_other_run),
		POOL_TEST(waiting_runs_are_parked_and_replayed),
		POOL_TEST(quick_runs_share_a_process),
		POOL_TEST(a_bundled_run_that_fails_harms_no_other),
		POOL_TEST(a_bundled_run_can_be_cancelled),
		POOL_TEST(a_script_that_diverges_is_not_parked_again),
		POOL_TEST(a_speculative_run_never_keeps_a_process),
		POOL_TEST(users_never_share_a_process),
		POOL_TEST(a_run_can_be_cancelled_in_every_state),
		POOL_TEST(a_killed_process_is_replaced),
		POOL_TEST(an_error_waits_for_the_answer),
		POOL_TEST(the_process_is_confined_and_inherits_nothing),
		cmocka_unit_test(a_confined_process_reaches_nothing),
		cmocka_unit_test(no_process_outlives_a_killed_node),
		POOL_TEST(scripts_are_refused_without_confinement),
		cmocka_unit_test(a_process_that_breaks_the_protocol_is_killed),
	};
	return test_run("script", tests);
}
