/* SPDX-License-Identifier: Apache-2.0 */
/* ctx add, use, ls, rm. */
#include <stdlib.h>

#include "cli/commands.h"
#include "cli/ctl/context.h"
#include "cli/ctl/output.h"
#include "cli/text/json.h"

/** Tells why the file could not be read or written, and gives the exit code. */
static int file_failed(const struct ctl *ctl, const struct error *err)
{
	ctl_say(ctl, "%s", err->message);
	return status_exit_code(err->status);
}

static int no_such_context(const struct ctl *ctl, const char *name)
{
	return ctl_usage(ctl, "context \"%s\" does not exist; kvctl ctx ls lists the contexts", name);
}

/** Says which of the current context's flags count for nothing, because a variable goes before them. */
static void tell_hidden(const struct ctl *ctl, const struct contexts *contexts)
{
	struct context *current = contexts->current ? contexts_find(contexts, contexts->current) : NULL;
	for (int flag = 0; current && flag < FLAG_COUNT; flag++) {
		if (!flags_have(CONTEXT_FLAGS, (enum flag)flag) || !*context_text(current, (enum flag)flag))
			continue;
		CLEANUP(buf_release) struct buf variable = BUF_INIT;
		flag_variable((enum flag)flag, &variable);
		const char *value = getenv(buf_cstr(&variable));
		if (value && *value && flag_info((enum flag)flag)->environment)
			ctl_say(ctl, "%s is set and overrides the context; unset it, or pass --context %s",
				buf_cstr(&variable), current->name);
	}
}

/** Stores what was changed, and gives the exit code. */
static int save(const struct ctl *ctl, const struct contexts *contexts)
{
	struct error err;
	return contexts_save(contexts, &err) == KV_OK ? 0 : file_failed(ctl, &err);
}

/** A context is used from any directory. A flag without value is kept as "true". */
static char *kept_text(const char *text, enum flag flag)
{
	char *path = flags_have(CONTEXT_PATHS, flag) ? realpath(text, NULL) : NULL;
	return path ? path : xstrdup(text ? text : "true");
}

int cmd_ctx_add(struct ctl *ctl)
{
	const char *name = ctl->operands[0];
	CLEANUP(contexts_release) struct contexts contexts = {0};
	struct error err;
	if (!context_name_is_good(name))
		return ctl_usage(
			ctl,
			"a context name must be 1 to 64 letters, digits, '-', '_' or '.', and cannot be \"%s\"",
			CONTEXT_DEFAULT);
	if (contexts_load(&contexts, &err) != KV_OK)
		return file_failed(ctl, &err);
	struct context *context = contexts_find(&contexts, name);
	if (!context && contexts.count == CONTEXTS_MAX)
		return ctl_usage(ctl, "the limit of %u contexts is reached; remove one with kvctl ctx rm",
				 contexts.count);
	if (!context) {
		context = contexts_add(&contexts, name);
		if (contexts.count == 1 && !contexts.current)
			contexts.current = xstrdup(name);
	}
	for (int flag = 0; flag < FLAG_COUNT; flag++) {
		if (!args_typed(&ctl->args, (enum flag)flag) || !flags_have(CONTEXT_FLAGS, (enum flag)flag))
			continue;
		char **text = context_text(context, (enum flag)flag);
		free(*text);
		*text = kept_text(ctl->args.texts[flag], (enum flag)flag);
	}
	return save(ctl, &contexts);
}

int cmd_ctx_use(struct ctl *ctl)
{
	const char *name = ctl->operands[0];
	CLEANUP(contexts_release) struct contexts contexts = {0};
	struct error err;
	if (contexts_load(&contexts, &err) != KV_OK)
		return file_failed(ctl, &err);
	bool none = strcmp(name, CONTEXT_DEFAULT) == 0;
	if (!none && !contexts_find(&contexts, name))
		return no_such_context(ctl, name);
	free(contexts.current);
	contexts.current = none ? NULL : xstrdup(name);
	tell_hidden(ctl, &contexts);
	return save(ctl, &contexts);
}

int cmd_ctx_rm(struct ctl *ctl)
{
	CLEANUP(contexts_release) struct contexts contexts = {0};
	struct error err;
	if (contexts_load(&contexts, &err) != KV_OK)
		return file_failed(ctl, &err);
	struct context *context = contexts_find(&contexts, ctl->operands[0]);
	if (!context)
		return no_such_context(ctl, ctl->operands[0]);
	contexts_remove(&contexts, context);
	return save(ctl, &contexts);
}

static void set_flag(json_t *row, enum flag flag, const char *text)
{
	char name[32];
	snprintf(name, sizeof name, "%s", flag_info(flag)->name);
	for (char *dash; (dash = strchr(name, '-'));)
		*dash = '_';
	json_set_text(row, name, text);
}

int cmd_ctx_ls(struct ctl *ctl)
{
	static const struct output_column columns[] = {{"CONTEXT", "name", COLUMN_RAW},
						       {"CURRENT", "current", 0},
						       {"ENDPOINTS", "endpoints", COLUMN_RAW},
						       {"ZONE", "zone", 0},
						       {"CA", "ca_file", COLUMN_RAW},
						       {"CONSISTENCY", "consistency", 0},
						       {"TIMEOUT", "timeout", 0},
						       {"OUTPUT", "output", 0}};
	CLEANUP(contexts_release) struct contexts contexts = {0};
	struct error err;
	if (contexts_load(&contexts, &err) != KV_OK)
		return file_failed(ctl, &err);
	struct output out;
	output_begin(&out, ctl->args.output, columns, ARRAY_SIZE(columns));
	for (unsigned i = 0; i < contexts.count; i++) {
		struct context *context = &contexts.list[i];
		json_t *row = json_object();
		json_set_text(row, "name", context->name);
		json_set_bool(row, "current", contexts.current && strcmp(contexts.current, context->name) == 0);
		for (int flag = 0; flag < FLAG_COUNT; flag++) {
			const char *text = flags_have(CONTEXT_FLAGS, (enum flag)flag)
						   ? *context_text(context, (enum flag)flag)
						   : NULL;
			if (text)
				set_flag(row, (enum flag)flag, text);
		}
		output_add(&out, row);
	}
	output_end(&out);
	return 0;
}
