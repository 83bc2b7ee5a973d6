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

static void warn_of_repetition(const struct ctl *ctl, enum flag flag)
{
	const char *earlier = ctl->args.replaced[flag], *name = flag_info(flag)->name;
	if (earlier)
		ctl_say(ctl, "warning: --%s %s overrides --%s %s; give only one", name, ctl->args.texts[flag], name,
			earlier);
}

/** As from a shell variable that is not set. It also turns off KVCTL_CONTEXT and the current context. */
static void warn_of_empty_context(const struct ctl *ctl)
{
	CLEANUP(buf_release) struct buf source = BUF_INIT;
	if (args_given(&ctl->args, FLAG_ENDPOINTS))
		append_source(&ctl->args, FLAG_ENDPOINTS, &source);
	else
		buf_printf(&source, "the default endpoint %s", ctl->args.endpoints);
	ctl_say(ctl,
		"warning: --context is empty, so no context is used, and %s decides the cluster; name a context, or \"%s\" for none",
		buf_cstr(&source), CONTEXT_DEFAULT);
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

static void warn_of_override(const struct ctl *ctl, struct context *context, enum flag flag)
{
	const struct args *args = &ctl->args;
	const char *saved = *context_text(context, flag);
	if (!is_surprise(args, flag, saved))
		return;

	CLEANUP(buf_release) struct buf source = BUF_INIT;
	append_source(args, flag, &source);
	ctl_say(ctl, "warning: %s overrides the context \"%s\", which has %s %s; %s", buf_cstr(&source),
		context->name, flag_info(flag)->name, saved,
		args->origins[flag] == ARGS_VARIABLE ? "unset the variable, or choose with --context"
						     : "give only one");
}

void conflicts_warn(const struct ctl *ctl, const struct contexts *contexts)
{
	const struct args *args = &ctl->args;
	if (!flags_have(ctl->command->flags, FLAG_CONTEXT))
		return;

	const char *name = args->context ? args->context : contexts->current;
	if (args->context && !*args->context)
		warn_of_empty_context(ctl);

	struct context *context = name ? contexts_find(contexts, name) : NULL;
	for (const enum flag *flag = DECISIVE_FLAGS; *flag != FLAG_COUNT; flag++) {
		if (!flags_have(ctl->command->flags, *flag))
			continue;
		warn_of_repetition(ctl, *flag);
		if (context && flags_have(CONTEXT_FLAGS, *flag))
			warn_of_override(ctl, context, *flag);
	}
}
