/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Each line of CASES is a script that must give the same bytes here and in Valkey 9.1, in RESP2 and in RESP3. The
 * commands of a script go to the same Valkey. In a line, "<LF>" stands for a line break.
 *
 * usage: test_script_redis KVD_SCRIPT CASES
 */
#include "tests/support/test.h"

#include <poll.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <sys/wait.h>

#include "base/fd.h"
#include "resp/resp_reply.h"
#include "server/script/script_source.h"
#include "tests/unit/server/script/fixture.h"

#define END_MARK "end of the reply"

static char *program, *cases;
static char directory[] = "/tmp/kvd-script-XXXXXX";
static struct sockaddr_un address = {.sun_family = AF_UNIX};
static pid_t redis;
static int connections[2]; /* RESP2 and RESP3 */
static struct buf reply;

/** Returns Valkey's reply, in `reply`. */
static struct slice ask(bool resp3, const struct slice *argv, uint32_t argc)
{
	static const char end[] = "$16\r\n" END_MARK "\r\n";
	buf_clear(&reply);
	resp_reply_array(&reply, argc);
	for (uint32_t i = 0; i < argc; i++)
		resp_reply_bulk(&reply, argv[i]);
	buf_append_str(&reply, "ECHO '" END_MARK "'\r\n");
	assert_true(fd_write_all(connections[resp3], buf_slice(&reply)));
	buf_clear(&reply);
	while (reply.size < strlen(end) || memcmp(reply.data + reply.size - strlen(end), end, strlen(end)) != 0) {
		char piece[4096];
		ssize_t size = read(connections[resp3], piece, sizeof piece);
		assert_true(size > 0);
		buf_append(&reply, piece, (size_t)size);
	}
	return slice_of(reply.data, reply.size - strlen(end));
}

static void forward(struct trial *t)
{
	script_answer(t->run, ask(t->command->resp3, t->command->argv, t->command->argc));
}

static void flush_all(void) { ask(false, (struct slice[]){slice_str("FLUSHALL")}, 1); }

static int start_redis(void **state)
{
	assert_non_null(mkdtemp(directory));
	snprintf(address.sun_path, sizeof address.sun_path, "%s/socket", directory);
	redis = fork();
	if (redis == 0) {
		prctl(PR_SET_PDEATHSIG, SIGKILL, 0, 0, 0);
		execlp("valkey-server", "valkey-server", "--port", "0", "--unixsocket", address.sun_path, "--dir",
		       directory, "--save", "", "--logfile", "/dev/null", NULL);
		_exit(1);
	}
	for (size_t i = 0; i < ARRAY_SIZE(connections); i++) {
		connections[i] = socket(AF_UNIX, SOCK_STREAM, 0);
		while (connect(connections[i], (struct sockaddr *)&address, sizeof address) != 0) {
			assert_int_equal(waitpid(redis, NULL, WNOHANG), 0);
			poll(NULL, 0, 10);
		}
	}
	ask(true, (struct slice[]){slice_str("HELLO"), slice_str("3")}, 2);
	return 0;
}

static int stop_redis(void **state)
{
	for (size_t i = 0; i < ARRAY_SIZE(connections); i++)
		close(connections[i]);
	kill(redis, SIGKILL);
	waitpid(redis, NULL, 0);
	unlink(address.sun_path);
	rmdir(directory);
	buf_release(&reply);
	return 0;
}

/** The error of a script has its SHA-1 only in kvd, where it helps to find the script. */
static void drop_sha(struct buf *text, const char *source)
{
	char sha[SCRIPT_SHA_SIZE + 1], words[sizeof sha + sizeof ", "];
	script_sha1(slice_str(source), sha);
	size_t size = (size_t)snprintf(words, sizeof words, "%s, ", sha);
	uint8_t *at = memmem(text->data, text->size, words, size);
	if (!at)
		return;
	text->size -= size;
	memmove(at, at + size, text->size - (size_t)(at - text->data));
}

static bool agrees(struct fixture *f, const char *source, bool resp3)
{
	struct slice eval[] = {slice_str("EVAL"), slice_str(source),   slice_str("1"),
			       slice_str("key"),  slice_of("a\0b", 3), slice_str("12")};
	struct trial t = {
		.answer = forward,
		.request = {.keys = &eval[3], .key_count = 1, .args = &eval[4], .arg_count = 2, .resp3 = resp3}};
	flush_all();
	trial_start(&t, f, source);
	fixture_until(f, t.done);
	flush_all();
	struct slice expected = ask(resp3, eval, ARRAY_SIZE(eval));
	drop_sha(&t.reply, source);
	bool same = slice_equal(expected, buf_slice(&t.reply));
	if (!same)
		fprintf(stderr, "RESP%d: %s\n  Valkey: %.*s\n  kvd:    %.400s\n", 2 + resp3, source,
			(int)MIN(expected.size, (size_t)400), (const char *)expected.data, buf_cstr(&t.reply));
	trial_release(&t);
	return same;
}

static void scripts_reply_as_in_valkey(void **state)
{
	ask(false, (struct slice[]){slice_str("INFO"), slice_str("server")}, 2);
	assert_non_null(strstr(buf_cstr(&reply), "valkey_version:9.1."));
	struct fixture f;
	fixture_init(&f, (struct script_pool_options){.program = program, .time_max_us = USEC_PER_HOUR});
	FILE *file = fopen(cases, "r");
	assert_non_null(file);
	unsigned count = 0, wrong = 0;
	for (char line[1024]; fgets(line, sizeof line, file);) {
		line[strcspn(line, "\n")] = '\0';
#ifndef __x86_64__
		/* Valkey casts a number that is out of range here. kvd gives the result of x86-64 everywhere. */
		if (strstr(line, "-- x86-64"))
			continue;
#endif
		for (char *at; (at = strstr(line, "<LF>"));) {
			*at = '\n';
			memmove(at + 1, at + 4, strlen(at + 4) + 1);
		}
		wrong += !agrees(&f, line, false) || !agrees(&f, line, true);
		count++;
	}
	fclose(file);
	fixture_release(&f);
	assert_true(count > 50);
	assert_int_equal(wrong, 0);
}

int main(int argc, char **argv)
{
	KV_ASSERT(argc == 3);
	program = argv[1];
	cases = argv[2];
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(scripts_reply_as_in_valkey, start_redis, stop_redis)};
	return test_run("script_redis", tests);
}
