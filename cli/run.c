/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/run.h"

#include <unistd.h>

#include "cli/ctl/conflicts.h"
#include "cli/ctl/context.h"
#include "cli/ctl/output.h"
#include "cli/ctl/session_file.h"
#include "cli/help.h"

static int refuse(const char *where, struct buf *why)
{
	fprintf(stderr, "kvctl%s%s: %s\nsee kvctl help%s%s\n", where ? " " : "", where ? where : "", buf_cstr(why),
		where ? " " : "", where ? where : "");
	return 2;
}

static int print(struct buf *text)
{
	output_bytes(buf_slice(text));
	return output_flush() ? 0 : 1;
}

static int show_help(int argc, char **argv)
{
	CLEANUP(buf_release) struct buf text = BUF_INIT;
	if (argc == 0)
		overview_help(&text);
	else if (argc == 1 && strcmp(argv[0], "all") == 0)
		commands_help(&text);
	else if (argc == 1 && strcmp(argv[0], "flags") == 0)
		flags_help(&text);
	if (text.size > 0 || (argc == 1 && noun_help(argv[0], &text)))
		return print(&text);
	int words;
	const struct command *command = commands_find(argc, argv, &words, &text);
	if (!command)
		return refuse(NULL, &text);
	command_help(command, &text);
	return print(&text);
}

/** The format asked for on the command line must be one of the command's; one from the environment gives way. */
static int choose_output(struct ctl *ctl)
{
	const struct command *command = ctl->command;
	if (args_given(&ctl->args, FLAG_OUTPUT) && (command->outputs & ctl->args.output))
		return 0;
	if (args_typed(&ctl->args, FLAG_OUTPUT))
		return ctl_usage(ctl, "this command does not support that output format");
	ctl->args.output = command->output;
	return 0;
}

static int check_operands(const struct ctl *ctl)
{
	const struct command *command = ctl->command;
	if (ctl->operand_count < command->operands_min)
		return ctl_usage(
			ctl, "%s",
			strcmp(command->name, "cluster init") == 0
				? "missing argument: give the peer address of each node, like 10.0.0.1:7101"
				: "missing argument");
	if (command->operands_max >= 0 && ctl->operand_count > command->operands_max)
		return ctl_usage(ctl, "unexpected argument \"%s\"", ctl->operands[command->operands_max]);
	return 0;
}

/** Runs the command with the session of --session-file, which keeps what it saw. */
static int run_in_session(struct ctl *ctl)
{
	const char *path = ctl->args.session_file;
	struct error err;

	/* A scan needs no session, and takes none from the environment unless its level asks for one. */
	bool is_scan = strcmp(ctl->command->name, "scan") == 0;
	if (is_scan && !args_typed(&ctl->args, FLAG_SESSION_FILE) && ctl->args.level != KV_LEVEL_SESSION)
		return ctl->command->run(ctl);

	bool keeps = flags_have(ctl->command->flags, FLAG_SESSION_FILE) && !is_scan;
	if (!path && keeps && ctl->args.level == KV_LEVEL_SESSION && args_typed(&ctl->args, FLAG_CONSISTENCY))
		return ctl_usage(ctl, "-c session needs --session-file PATH to store the session between runs");
	if (!path)
		return ctl->command->run(ctl);
	ctl->session = kv_session_new();
	int code = 0;
	if (session_file_load(path, ctl->session, &err) != KV_OK) {
		ctl_say(ctl, "%s", err.message);
		code = err.status == KV_INVALID ? 2 : 1;
	}
	if (code == 0) {
		code = ctl->command->run(ctl);
		if (!is_scan && session_file_save(path, ctl->session, &err) != KV_OK) {
			ctl_say(ctl, "%s", err.message);
			code = ctl_worse(code, 1);
		}
	}
	kv_session_free(ctl->session);
	return code;
}

/** An unknown bucket is a usage error, since exit code 3 would say that a key does not exist. */
static int find_bucket(struct ctl *ctl)
{
	struct kv_error err;
	if (!ctl->args.bucket_name || !flags_have(ctl->command->flags, FLAG_CONTEXT))
		return 0;
	if (!ctl_open(ctl, NULL))
		return ctl_not_open();
	const char *name = ctl->args.bucket_name;
	enum kv_status status = ctl_find_bucket(ctl, &err);
	if (status == KV_NOT_FOUND)
		return ctl_usage(ctl, "there is no bucket \"%s\"; kvctl bucket ls lists them", name);
	return status == KV_OK ? 0 : ctl_fail(ctl, NULL, &err);
}

/** What ARGS lack comes from the context. Gives the exit code. */
static int take_context(struct ctl *ctl, struct contexts *contexts, const enum flag *allowed)
{
	CLEANUP(buf_release) struct buf why = BUF_INIT;
	struct error err;
	if (!flags_have(allowed, FLAG_CONTEXT))
		return 0;
	if (contexts_load(contexts, &err) != KV_OK) {
		ctl_say(ctl, "%s", err.message);
		return status_exit_code(err.status);
	}
	return contexts_apply(contexts, &ctl->args, allowed, &why) ? 0 : refuse(ctl->command->name, &why);
}

/**
 * What the command line does not say comes from variables, then from the context. One that was asked for by --context goes first:
 * whoever names a cluster means that one. Gives the exit code.
 */
static int fill_in(struct ctl *ctl, struct contexts *contexts, const enum flag *allowed)
{
	CLEANUP(buf_release) struct buf why = BUF_INIT;
	bool named = args_given(&ctl->args, FLAG_CONTEXT);
	int code = named ? take_context(ctl, contexts, allowed) : 0;
	if (code != 0)
		return code;
	if (!args_environment(&ctl->args, allowed, &why))
		return refuse(ctl->command->name, &why);
	return named ? 0 : take_context(ctl, contexts, allowed);
}

/** A prefix is no pattern, but those who know Redis write user:* for user:. */
static void warn_of_pattern(const struct ctl *ctl)
{
	const char *name = ctl->command->name, *prefix = ctl->args.prefix;
	bool is_operand = strcmp(name, "scan") == 0 || (strcmp(name, "watch") == 0 && !ctl->args.one_key);
	if (is_operand && !*prefix && ctl->operand_count > 0)
		prefix = ctl->operands[0];

	/* Revoking such a grant is the cure. */
	if (!strchr(prefix, '*') || strcmp(name, "role revoke") == 0)
		return;

	CLEANUP(buf_release) struct buf meant = BUF_INIT;
	if (*prefix == '*')
		buf_append_str(&meant, "for all keys, give no prefix");
	else
		buf_printf(&meant, "did you mean the prefix \"%.*s\"?", (int)strcspn(prefix, "*"), prefix);
	ctl_say(ctl, "warning: a prefix is not a pattern, so \"%s\" matches only keys with a literal *; %s", prefix,
		buf_cstr(&meant));
}

/** argv[0] is the command's last word. */
static int run_command(struct ctl *ctl, int argc, char **argv)
{
	CLEANUP(buf_release) struct buf why = BUF_INIT;
	CLEANUP(contexts_release) struct contexts contexts = {0}; /* lends texts to the args */
	const enum flag *allowed = ctl->command->flags;
	int first = args_parse(&ctl->args, argc, argv, allowed, /* leading: */ false, &why);
	if (first == 0)
		return refuse(ctl->command->name, &why);
	if (ctl->args.help) {
		command_help(ctl->command, &why);
		return print(&why);
	}
	ctl->operands = argv + first;
	ctl->operand_count = argc - first;
	int code = fill_in(ctl, &contexts, allowed);
	if (code == 0)
		code = conflicts_check(ctl, &contexts);
	if (code == 0) {
		warn_of_pattern(ctl);
		code = choose_output(ctl);
	}
	if (code == 0)
		code = check_operands(ctl);
	if (code == 0)
		code = find_bucket(ctl);
	if (code == 0)
		code = run_in_session(ctl);
	ctl_close(ctl);
	return output_flush() ? code : ctl_worse(code, 1);
}

/** Commands mean different things by --bucket. Before the command it was read as FLAG_GRANT_BUCKET, which takes any text. */
static bool pass_bucket_on(struct ctl *ctl, struct buf *why)
{
	struct args *args = &ctl->args;
	if (!args_typed(args, FLAG_GRANT_BUCKET))
		return true;

	for (const enum flag *flag = FLAGS(FLAG_BUCKET, FLAG_SOURCE_BUCKET); *flag != FLAG_COUNT; flag++) {
		if (!flags_have(ctl->command->flags, *flag))
			continue;
		args->origins[FLAG_GRANT_BUCKET] = ARGS_ABSENT;
		args->replaced[*flag] = args->replaced[FLAG_GRANT_BUCKET];
		return args_type(args, *flag, TAKE_PTR(args->grant_bucket), why);
	}
	return true;
}

/** Flags before the command that it does not take are mistakes, as behind it. */
static bool takes_flags(const struct ctl *ctl, struct buf *why)
{
	for (int flag = 0; flag < FLAG_COUNT; flag++) {
		if (args_typed(&ctl->args, (enum flag)flag) &&
		    !args_accepts(ctl->command->flags, (enum flag)flag)) {
			buf_printf(why, "this command does not accept --%s", flag_info((enum flag)flag)->name);
			return false;
		}
	}
	return true;
}

void run_inherit(struct args *args, const struct args *origin)
{
	args_init(args);
	for (int flag = 0; flag < FLAG_COUNT; flag++) {
		if (args_typed(origin, (enum flag)flag) && args_default(args, (enum flag)flag, origin->texts[flag]))
			KV_UNREACHABLE("it was read before");
	}
}

int run_line(const struct args *base, struct ctl_shared *shared, int argc, char **argv)
{
	const enum flag *leading = FLAGS(FLAG_OUTPUT, FLAGS_CONNECTION, FLAG_CONSISTENCY, FLAG_ACKS, FLAG_REPLIES,
					 FLAG_RECEIPT, FLAG_TRACE, FLAG_TRACEPARENT, FLAG_VERSION,
					 FLAG_GRANT_BUCKET, FLAG_SESSION_FILE, FLAG_MAY_HOLD);
	static char *alone[] = {(char *)"shell", NULL};
	struct ctl ctl = {.args = *base, .shared = shared};
	CLEANUP(buf_release) struct buf text = BUF_INIT;
	int first = args_parse(&ctl.args, argc, argv, leading, /* leading: */ true, &text);
	if (first == 0)
		return refuse(NULL, &text);
	argc -= first;
	argv += first;
	if (ctl.args.version) {
		buf_printf(&text, "kvctl %s\n", KVD_VERSION);
		return print(&text);
	}
	if (argc > 0 && strcmp(argv[0], "help") == 0)
		return show_help(argc - 1, argv + 1);
	bool asks = argc == 2 && (strcmp(argv[1], "--help") == 0 || strcmp(argv[1], "-h") == 0);
	if (asks && noun_help(argv[0], &text))
		return print(&text);
	if (argc == 0 && !ctl.args.help && !shared && isatty(STDIN_FILENO) && output_is_terminal()) {
		argc = 1;
		argv = alone;
	}
	if (argc == 0) {
		overview_help(&text);
		if (ctl.args.help)
			return print(&text);
		fwrite(text.data, 1, text.size, stderr);
		return 2;
	}
	int words;
	ctl.command = commands_find(argc, argv, &words, &text);
	if (!ctl.command || !pass_bucket_on(&ctl, &text) || !takes_flags(&ctl, &text))
		return refuse(ctl.command ? ctl.command->name : NULL, &text);
	return run_command(&ctl, argc - words + 1, argv + words - 1);
}
