/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/ctl/conflicts.h"

/** The flags that decide where a request goes, for whom, and with which guarantee. */
#define DECISIVE_FLAGS                                                                                             \
	FLAGS(FLAG_ENDPOINTS, FLAG_OWN_CLUSTER, FLAG_CONTEXT, FLAG_BUCKET, FLAG_GRANT_BUCKET, FLAG_SOURCE_BUCKET,  \
	      FLAGS_TLS, FLAG_USER, FLAG_CONSISTENCY)

/** Writes what has given FLAG its value: "KVCTL_USER=ann", or "--user ann". */
static void append_source(const struct args *args, enum flag flag, struct buf *out)
{
	const char *text = args->texts[flag] ? args->texts[flag] : "";
	if (args->origins[flag] == ARGS_VARIABLE) {
		flag_variable(flag, out);
		buf_printf(out, "=%s", text);
	} else {
		buf_printf(out, "--%s%s%s", flag_info(flag)->name, *text ? " " : "", text);
	}
}

/** True if the variable of FLAG is that of another flag with its name, as KVCTL_ACKS is for requests and not for a bucket's policy. */
static bool has_namesake_with_variable(enum flag flag)
{
	for (enum flag other = 0; other < FLAG_COUNT; other++) {
		if (flag_info(other)->environment && strcmp(flag_info(other)->name, flag_info(flag)->name) == 0)
			return true;
	}
	return false;
}

/** Most flags have no variable. Without the flag, KVCTL_PREFIX would leave all keys selected, and KVCTL_DRY_RUN would change them. */
static int check_variable(const struct ctl *ctl, enum flag flag)
{
	if (flag_info(flag)->environment || args_typed(&ctl->args, flag))
		return 0;

	/* A restore without --bucket restores every bucket, which whoever has set KVCTL_BUCKET may not expect. */
	if (has_namesake_with_variable(flag) && flag != FLAG_SOURCE_BUCKET)
		return 0;

	CLEANUP(buf_release) struct buf name = BUF_INIT;
	flag_variable(flag, &name);
	const char *text = getenv(buf_cstr(&name));
	if (!text || !*text)
		return 0;
	return ctl_usage(ctl,
			 "%s is set, but this command takes --%s only as a flag; pass that, or unset the variable",
			 buf_cstr(&name), flag_info(flag)->name);
}

static int check_repetition(const struct ctl *ctl, enum flag flag)
{
	const char *earlier = ctl->args.replaced[flag], *name = flag_info(flag)->name;
	if (!earlier)
		return 0;

	/* It reads like a list, and all but the last bucket would be left out. */
	if (flag == FLAG_BUCKET || flag == FLAG_GRANT_BUCKET || flag == FLAG_SOURCE_BUCKET)
		return ctl_usage(ctl, "--bucket is given as %s and as %s; run one command for each bucket", earlier,
				 ctl->args.texts[flag]);

	ctl_say(ctl, "warning: --%s %s overrides --%s %s; give only one", name, ctl->args.texts[flag], name,
		earlier);
	return 0;
}

/** True if each address of the list PART is in the list WHOLE. */
static bool lists_all(const char *whole, const char *part)
{
	CLEANUP(buf_release) struct buf list = BUF_INIT, address = BUF_INIT;
	buf_printf(&list, ",%s,", whole);
	for (size_t size; *part; part += size + strspn(part + size, ",")) {
		size = strcspn(part, ",");
		buf_clear(&address);
		buf_printf(&address, ",%.*s,", (int)size, part);
		if (!strstr(buf_cstr(&list), buf_cstr(&address)))
			return false;
	}
	return true;
}

/** True if the user may not expect that FLAG has another value than SAVED, which is the context's. */
static bool is_surprise(const struct args *args, enum flag flag, const char *saved)
{
	const char *used = args->texts[flag];
	if (!saved || !*saved || !used || strcmp(saved, used) == 0)
		return false;

	/* Some of the context's nodes are still its cluster. */
	if (flag == FLAG_ENDPOINTS && lists_all(saved, used))
		return false;

	/* A flag is meant to refine a context. But a line that names two clusters means only one of them. */
	if (args->origins[flag] != ARGS_VARIABLE)
		return flag == FLAG_ENDPOINTS && args_typed(args, FLAG_CONTEXT);

	/* The current context is only a default, which variables are meant to refine. */
	return flag == FLAG_ENDPOINTS || args->context;
}

static int check_override(const struct ctl *ctl, struct context *context, enum flag flag)
{
	const struct args *args = &ctl->args;
	const char *saved = *context_text(context, flag);
	if (!is_surprise(args, flag, saved))
		return 0;

	CLEANUP(buf_release) struct buf source = BUF_INIT;
	append_source(args, flag, &source);

	/* Of two variables, either may be the one that was exported long ago. */
	bool are_variables = args->origins[flag] == ARGS_VARIABLE && args->origins[FLAG_CONTEXT] == ARGS_VARIABLE;
	if (are_variables && (flag == FLAG_ENDPOINTS || flag == FLAG_BUCKET))
		return ctl_usage(
			ctl, "%s contradicts KVCTL_CONTEXT=%s, which has %s %s; unset one, or choose with a flag",
			buf_cstr(&source), context->name, flag_info(flag)->name, saved);

	ctl_say(ctl, "warning: %s overrides the context \"%s\", which has %s %s; %s", buf_cstr(&source),
		context->name, flag_info(flag)->name, saved,
		args->origins[flag] == ARGS_VARIABLE ? "unset the variable, or choose with --context"
						     : "give only one");
	return 0;
}

static int check_destination(const struct ctl *ctl, const struct contexts *contexts)
{
	const struct args *args = &ctl->args;

	/* As from a shell variable that is not set. The command would go to whatever cluster is the default. */
	if (args->context && !*args->context)
		return ctl_usage(ctl, "--context is empty; name a context, or \"%s\" for none", CONTEXT_DEFAULT);

	const char *name = args->context ? args->context : contexts->current;
	struct context *context = name ? contexts_find(contexts, name) : NULL;
	int code = 0;
	for (const enum flag *flag = DECISIVE_FLAGS; code == 0 && *flag != FLAG_COUNT; flag++) {
		if (!flags_have(ctl->command->flags, *flag))
			continue;
		code = check_repetition(ctl, *flag);
		if (code == 0 && context && flags_have(CONTEXT_FLAGS, *flag))
			code = check_override(ctl, context, *flag);
	}
	return code;
}

int conflicts_check(const struct ctl *ctl, const struct contexts *contexts)
{
	int code = 0;
	for (const enum flag *flag = ctl->command->flags; code == 0 && *flag != FLAG_COUNT; flag++)
		code = check_variable(ctl, *flag);

	if (code == 0 && flags_have(ctl->command->flags, FLAG_CONTEXT))
		code = check_destination(ctl, contexts);
	return code;
}
