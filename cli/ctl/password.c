/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/ctl/password.h"

#include <signal.h>
#include <termios.h>
#include <unistd.h>

#include "base/secret.h"

static void on_interrupt(int number) {}

/** Reads a line from the terminal without echo. Ctrl-C ends the read, so that the echo is always restored. */
static bool ask(const struct ctl *ctl, const char *question, const char *user, char ret[PASSWORD_ROOM])
{
	struct termios before = {0};
	struct sigaction interrupt = {.sa_handler = on_interrupt}, handler;
	bool is_terminal = tcgetattr(STDIN_FILENO, &before) == 0;
	struct termios quiet = before;
	quiet.c_lflag = (quiet.c_lflag & ~(tcflag_t)ECHO) | ICANON;
	sigaction(SIGINT, &interrupt, &handler);
	ssize_t size = -1;
	if (is_terminal && tcsetattr(STDIN_FILENO, TCSANOW, &quiet) == 0) {
		fprintf(stderr, "%s for %s: ", question, user);
		size = read(STDIN_FILENO, ret, PASSWORD_ROOM);
		tcsetattr(STDIN_FILENO, size > 0 && ret[size - 1] == '\n' ? TCSANOW : TCSAFLUSH, &before);
		putc('\n', stderr);
	}
	sigaction(SIGINT, &handler, NULL);
	if (size <= 0 || ret[size - 1] != '\n') {
		ctl_say(ctl, "no password was entered, or it is longer than %u bytes", PASSWORD_ROOM - 1);
		return false;
	}
	ret[size - 1] = '\0';
	return true;
}

static bool read_file(const struct ctl *ctl, const char *path, char ret[PASSWORD_ROOM])
{
	struct error err;
	if (secret_read(path, ret, PASSWORD_ROOM, &err) == KV_OK)
		return true;
	ctl_say(ctl, "%s", err.message);
	return false;
}

static bool obtain(const struct ctl *ctl, char ret[PASSWORD_ROOM])
{
	const struct args *args = &ctl->args;
	if (*args->password_file)
		return read_file(ctl, args->password_file, ret);
	if (isatty(STDIN_FILENO))
		return ask(ctl, "Password", args->user, ret);
	ctl_say(ctl, "--user needs --password-file when standard input is not a terminal");
	return false;
}

bool password_for_login(const struct ctl *ctl, struct password_source *ret)
{
	static struct buf known_for;
	static char known[PASSWORD_ROOM];
	const struct args *args = &ctl->args;
	*ret = (struct password_source){"", ""};
	if (!*args->user && args_typed(args, FLAG_PASSWORD_FILE)) {
		ctl_say(ctl, "--password-file needs --user");
		return false;
	}
	if (!*args->user)
		return true;
	if (secret_is_rereadable(args->password_file)) {
		ret->file = args->password_file;
		return true;
	}
	CLEANUP(buf_release) struct buf wanted = BUF_INIT;
	buf_printf(&wanted, "%s\n%s", args->user, args->password_file);
	ret->text = known;
	if (slice_equal(buf_slice(&wanted), buf_slice(&known_for)))
		return true;
	buf_clear(&known_for);
	if (!obtain(ctl, known))
		return false;
	buf_append_slice(&known_for, buf_slice(&wanted));
	return true;
}

bool password_choose(const struct ctl *ctl, const char *user, char ret[PASSWORD_ROOM])
{
	char again[PASSWORD_ROOM];
	ret[0] = '\0';
	if (ctl->args.new_password_file)
		return read_file(ctl, ctl->args.new_password_file, ret);
	if (!isatty(STDIN_FILENO))
		return true;
	if (!ask(ctl, "New password", user, ret) || !ask(ctl, "Repeat the new password", user, again))
		return false;
	bool same = strcmp(ret, again) == 0;
	explicit_bzero(again, sizeof again);
	if (!same)
		ctl_say(ctl, "the passwords differ; nothing was changed");
	return same;
}
