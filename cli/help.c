/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/help.h"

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

static void append_command(const struct command *command, struct buf *out)
{
	char left[64];
	snprintf(left, sizeof left, "%s %s", command->name, command->operands);
	buf_append_str(out, "  ");
	append_padded(out, left, 30);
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
		append_command(&table[i], out);
	}
	if (found > 0)
		buf_printf(out, "\nRun kvctl help %s COMMAND for details.\n", noun);
	return found > 0;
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
		append_command(&table[i], out);
	}
	buf_append_str(out,
		       "\n"
		       "Run kvctl help COMMAND for details, or kvctl --version for the version.\n"
		       "Many flags can also be set in the environment, like KVCTL_ENDPOINTS for --endpoints.\n");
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

void help_flag(const struct command *command, enum flag flag, struct buf *out)
{
	const struct flag_info *info = flag_info(flag);
	if (flag == FLAG_OUTPUT)
		append_outputs(command, out);
	else
		buf_append_str(out, info->help);
	if (flag == FLAG_TIMEOUT)
		buf_printf(out, " (default %us)", command->timeout_ms ? command->timeout_ms / 1000 : 1);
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

void command_help(const struct command *command, struct buf *out)
{
	buf_printf(out, "usage: kvctl %s [FLAGS]%s%s\n\n", command->name, *command->operands ? " " : "",
		   command->operands);
	buf_printf(out, "%c%s.\n", command->summary[0] - 'a' + 'A', command->summary + 1);
	if (*command->details)
		buf_printf(out, "\n%s", command->details);
	buf_append_str(out, "\nFlags\n");
	for (int flag = 0; flag < FLAG_COUNT; flag++) {
		if (flag_set_has(command->flags | FLAG_BIT(FLAG_HELP), (enum flag)flag))
			append_flag(command, (enum flag)flag, out);
	}
}
