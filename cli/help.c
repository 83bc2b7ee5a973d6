/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/help.h"

enum { OVERVIEW_WIDTH = 80, OVERVIEW_INDENT = 23 };

static void append_padded(struct buf *out, const char *text, size_t width)
{
	buf_printf(out, "%-*s", (int)width, text);
}

void help_exit_codes(struct buf *out)
{
	buf_append_str(
		out,
		"Exit codes: 0 success, 1 other error, 2 usage error, 3 not found, 4 condition failed, 5 unavailable,\n"
		"6 timeout, 7 overloaded, 8 in doubt (a write may or may not have been applied), 9 not allowed,\n"
		"10 check failed, 11 refused for safety, 130 interrupted.\n");
}

static void append_command(const struct command *command, size_t width, struct buf *out)
{
	char left[64];
	snprintf(left, sizeof left, "%s %s", command->name, command->operands);
	buf_append_str(out, "  ");
	append_padded(out, left, width);
	buf_printf(out, " %s\n", command->summary);
}

bool noun_help(const char *noun, struct buf *out)
{
	size_t count, found = 0;
	const struct command *table = commands_all(&count);
	for (size_t i = 0; i < count; i++) {
		if (!command_has_noun(table[i].name, noun))
			continue;
		if (found++ == 0)
			buf_printf(out, "usage: kvctl %s COMMAND [FLAGS] [OPERANDS]\n\n", noun);
		append_command(&table[i], 30, out);
	}
	if (found > 0)
		buf_printf(out, "\nRun kvctl help %s COMMAND for details.\n", noun);
	return found > 0;
}

static bool is_common(const struct command *command)
{
	static const char *const common[] = {"get", "put", "del", "scan", "load", "status", "doctor", "dev up"};
	for (size_t i = 0; i < ARRAY_SIZE(common); i++) {
		if (strcmp(command->name, common[i]) == 0)
			return true;
	}
	return false;
}

/** Whether one of the first COUNT commands of TABLE begins with the word NOUN and is not a common one. */
static bool noun_is_listed(const struct command *table, size_t count, const char *noun)
{
	for (size_t i = 0; i < count; i++) {
		if (!is_common(&table[i]) && command_has_noun(table[i].name, noun))
			return true;
	}
	return false;
}

/** For each group, the first words of its other commands, wrapped to the width of the overview. */
static void append_groups(const struct command *table, size_t count, struct buf *out)
{
	const char *group = "";
	size_t column = 0;
	for (size_t i = 0; i < count; i++) {
		char word[32];
		snprintf(word, sizeof word, "%.*s", (int)strcspn(table[i].name, " "), table[i].name);
		if (!*table[i].group || is_common(&table[i]) || noun_is_listed(table, i, word))
			continue;
		bool first = strcmp(group, table[i].group) != 0;
		group = table[i].group;
		if (first || column + 1 + strlen(word) >= OVERVIEW_WIDTH) {
			buf_append_str(out, "\n  ");
			append_padded(out, first ? group : "", OVERVIEW_INDENT - 3);
			column = OVERVIEW_INDENT - 1;
		}
		buf_printf(out, " %s", word);
		column += 1 + strlen(word);
	}
	buf_append_u8(out, '\n');
}

void overview_help(struct buf *out)
{
	size_t count;
	const struct command *table = commands_all(&count);
	buf_append_str(out, "usage: kvctl COMMAND [FLAGS] [OPERANDS]\n\n");
	for (size_t i = 0; i < count; i++) {
		if (is_common(&table[i]))
			append_command(&table[i], OVERVIEW_INDENT - 3, out);
	}
	buf_append_str(out, "\nMore commands");
	append_groups(table, count, out);
	buf_append_str(out, "\nSee kvctl help COMMAND, kvctl help all (with exit codes) and kvctl help flags.\n");
}

void commands_help(struct buf *out)
{
	const char *group = "";
	buf_append_str(out, "usage: kvctl COMMAND [FLAGS] [OPERANDS]\n");
	size_t count;
	const struct command *table = commands_all(&count);
	for (size_t i = 0; i < count; i++) {
		if (!*table[i].group)
			continue;
		if (strcmp(group, table[i].group) != 0) {
			group = table[i].group;
			buf_printf(out, "\n%s\n", group);
		}
		append_command(&table[i], 30, out);
	}
	buf_append_str(out, "\nRun kvctl help COMMAND for details, and kvctl help flags for the shared flags.\n");
	help_exit_codes(out);
}

/** The formats of a command, for the line of --output. */
static void append_outputs(const struct command *command, struct buf *out)
{
	static const char *const names[] = {"table", "json", "jsonl", "raw"};
	const char *separator = "";
	for (size_t i = 0; i < ARRAY_SIZE(names); i++) {
		if (!(command->outputs & 1u << i))
			continue;
		buf_printf(out, "%s%s", separator, names[i]);
		separator = ", ";
	}
	for (size_t i = 0; i < ARRAY_SIZE(names); i++) {
		if (command->output == 1u << i)
			buf_printf(out, " (default %s)", names[i]);
	}
}

unsigned help_timeout_s(const struct command *command)
{
	return command->timeout_ms ? command->timeout_ms / 1000 : 1;
}

bool help_connects(const struct command *command)
{
	for (const enum flag *flag = FLAGS(FLAGS_CONNECTION); *flag != FLAG_COUNT; flag++) {
		if (!flags_have(command->flags, *flag))
			return false;
	}
	return true;
}

bool help_describes(const struct command *command, enum flag flag)
{
	bool is_connection_flag = flags_have(FLAGS(FLAGS_CONNECTION), flag);
	if (!command)
		return is_connection_flag;
	if (is_connection_flag && help_connects(command))
		return false;
	return command_documents(command, flag);
}

/** The flags that a command shares with others, but whose default is its own. NULL if FLAG is none of them. */
static const char *own_help(const struct command *command, enum flag flag)
{
	static const struct {
		const char *command;
		enum flag flag;
		const char *help;
	} texts[] = {
		{"export", FLAG_BUCKET, "name or number of the bucket (default: all buckets)"},
		{"export", FLAG_CONSISTENCY, "strong (default), eventual or available"},
		{"export", FLAG_REPLIES, "make the export eventual, from 1, local, majority or all replicas"},
	};
	for (size_t i = 0; command && i < ARRAY_SIZE(texts); i++) {
		if (texts[i].flag == flag && strcmp(texts[i].command, command->name) == 0)
			return texts[i].help;
	}
	return NULL;
}

void help_flag(const struct command *command, enum flag flag, struct buf *out)
{
	const struct flag_info *info = flag_info(flag);
	const char *own = own_help(command, flag);
	if (own) {
		buf_append_str(out, own);
		return;
	}

	if (command && flag == FLAG_OUTPUT)
		append_outputs(command, out);
	else
		buf_append_str(out, info->help);
	if (command && flag == FLAG_TIMEOUT)
		buf_printf(out, " (default %us)", help_timeout_s(command));
	if (info->environment) {
		buf_append_str(out, "; ");
		flag_variable(flag, out);
	}
}

static void append_flag(const struct command *command, enum flag flag, struct buf *out)
{
	const struct flag_info *info = flag_info(flag);
	CLEANUP(buf_release) struct buf left = BUF_INIT;
	if (info->letter)
		buf_printf(&left, "-%c, ", info->letter);
	else
		buf_append_str(&left, "    ");
	buf_printf(&left, "--%s%s%s", info->name, info->value ? " " : "", info->value ? info->value : "");
	buf_append_str(out, "  ");
	append_padded(out, buf_cstr(&left), 26);
	buf_append_u8(out, ' ');
	help_flag(command, flag, out);
	buf_append_u8(out, '\n');
}

static void append_flags(const struct command *command, struct buf *out)
{
	for (int flag = 0; flag < FLAG_COUNT; flag++) {
		if (help_describes(command, (enum flag)flag))
			append_flag(command, (enum flag)flag, out);
	}
}

void flags_help(struct buf *out)
{
	buf_append_str(out, "Connection flags, for every command that connects to a cluster\n");
	append_flags(NULL, out);
	buf_append_str(out, "\nOther flags\n");
	append_flag(NULL, FLAG_HELP, out);
	append_flag(NULL, FLAG_VERSION, out);
	buf_append_str(out, "\n"
			    "A flag overrides its environment variable, which overrides the current context\n"
			    "(kvctl help ctx).\n");
}

void command_help(const struct command *command, struct buf *out)
{
	buf_printf(out, "usage: kvctl %s [FLAGS]%s%s\n\n", command->name, *command->operands ? " " : "",
		   command->operands);
	buf_printf(out, "%c%s.\n", command->summary[0] - 'a' + 'A', command->summary + 1);
	if (*command->details)
		buf_printf(out, "\n%s", command->details);
	CLEANUP(buf_release) struct buf flags = BUF_INIT;
	append_flags(command, &flags);
	if (flags.size > 0)
		buf_printf(out, "\nFlags\n%s", buf_cstr(&flags));
	if (help_connects(command))
		buf_printf(out, "\nConnection flags: see kvctl help flags. The default --timeout is %us.\n",
			   help_timeout_s(command));
}
