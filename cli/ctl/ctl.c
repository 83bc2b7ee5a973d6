/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/ctl/ctl.h"

#include <unistd.h>

#include <stdarg.h>

#include "base/advice.h"
#include "cli/ctl/password.h"
#include "cli/ctl/policy.h"
#include "cli/ctl/receipt.h"

/** What a client is opened with: keys and values of kv_config_set. Empty values are left out. */
struct setting {
	const char *key, *value;
};

enum { SETTINGS = 18 };

/** The variable NAME, or "". It is a choice of consistency for reads and writes alike, although its flag is for only one of them. */
static const char *choice_variable(const struct ctl *ctl, const char *name)
{
	bool has_levels = ctl->command && flags_have(ctl->command->flags, FLAG_CONSISTENCY);
	const char *text = has_levels || ctl->shared ? getenv(name) : NULL;
	return text ? text : "";
}

/** The client's setting `acks`, or "". A scan ignores the session of the environment, but whoever has one has chosen. */
static const char *default_acks(const struct ctl *ctl)
{
	const char *text = choice_variable(ctl, "KVCTL_ACKS");
	return !*text && ctl->args.session_file && !ctl->session ? "1" : text;
}

/** The client's setting `replies`, or "". All lines of a shell have the same, so that they share its client. */
static const char *default_replies(const struct ctl *ctl)
{
	if (!args_given(&ctl->args, FLAG_REPLIES) || args_typed(&ctl->args, FLAG_REPLIES))
		return choice_variable(ctl, "KVCTL_REPLIES");

	bool reads = ctl->command && flags_have(ctl->command->flags, FLAG_REPLIES);
	return reads || ctl->shared ? replies_name(ctl->args.replies) : "";
}

/** False after an error, which it has told. */
static bool collect(const struct ctl *ctl, const char *endpoints, struct setting ret[SETTINGS])
{
	const struct args *args = &ctl->args;
	struct password_source password;
	if (!password_for_login(ctl, &password))
		return false;
	const char *command = ctl->command ? ctl->command->name : ""; /* none while a word is completed */
	bool loads = strcmp(command, "load") == 0 || strcmp(command, "backup restore") == 0 ||
		     strncmp(command, "archive ", strlen("archive ")) == 0;
	const struct setting settings[SETTINGS] = {
		{"endpoints", endpoints ? endpoints : args->endpoints},
		{"cluster", args->own_cluster ? args->own_cluster : ""},
		{"name", "kvctl"},
		{"zone", args->zone ? args->zone : ""},
		{"region", args->region ? args->region : ""},
		{"tls", args->tls ? "on" : "off"},
		{"ca_file", args->ca_file},
		{"cert_file", args->cert_file},
		{"key_file", args->key_file},
		{"user", args->user},
		{"password_file", password.file},
		{"password", password.text},
		{"insecure", args->insecure ? "true" : "false"},
		{"types", "true"},
		{"omit_large", "true"},
		{"acks", default_acks(ctl)},
		{"replies", default_replies(ctl)},
		{"wait_throttled", loads ? "true" : "false"},
	};
	memcpy(ret, settings, sizeof settings);
	return true;
}

static struct kv_config *configure(const struct setting settings[SETTINGS], struct kv_error *err)
{
	struct kv_config *config = kv_config_new();
	for (int i = 0; i < SETTINGS; i++) {
		if (*settings[i].value && kv_config_set(config, settings[i].key, settings[i].value, err) != KV_OK) {
			kv_config_free(config);
			return NULL;
		}
	}
	return config;
}

struct kv_config *ctl_config(struct ctl *ctl)
{
	struct kv_error err;
	struct setting settings[SETTINGS];
	if (!collect(ctl, NULL, settings))
		return NULL;
	struct kv_config *config = configure(settings, &err);
	if (!config)
		ctl_fail(ctl, NULL, &err);
	return config;
}

/**
 * Calls that take no timeout, such as kv_nodes, use the client's. A longer --timeout applies to them too, and any
 * --timeout keeps them from waiting longer for a login or a slow connection.
 */
static enum kv_status extend_timeout(const struct ctl *ctl, struct kv_config *config, struct kv_error *err)
{
	enum { LIBRARY_DEFAULT_MS = 1000 };
	char text[16];
	if (ctl->shared)
		return KV_OK;
	if (ctl->args.timeout_ms == 0)
		return kv_config_set(config, "wait_transfers", "true", err);
	snprintf(text, sizeof text, "%u", MAX(ctl->args.timeout_ms, (uint32_t)LIBRARY_DEFAULT_MS));
	return kv_config_set(config, "timeout_ms", text, err);
}

static void warn_of_other_cluster(enum kv_log_level level, const char *event, const char *message, void *arg)
{
	if (strcmp(event, "cluster.mismatch") == 0)
		fprintf(stderr, "kvctl: warning: %s\n", message);
}

static enum kv_status open_client(struct ctl *ctl, const struct setting settings[SETTINGS], struct kv_error *err)
{
	struct kv_config *config = configure(settings, err);
	enum kv_status status = config ? extend_timeout(ctl, config, err) : err->status;
	if (status == KV_OK && ctl->command)
		kv_config_set_log(config, warn_of_other_cluster, NULL);
	if (status == KV_OK)
		status = kv_open(config, &ctl->client, err);
	kv_config_free(config);
	return status;
}

bool ctl_open(struct ctl *ctl, const char *endpoints)
{
	struct kv_error err;
	struct setting settings[SETTINGS];
	CLEANUP(buf_release) struct buf where = BUF_INIT;
	if (ctl->client)
		return true;
	if (!collect(ctl, endpoints, settings))
		return false;
	for (int i = 0; i < SETTINGS; i++)
		buf_printf(&where, "%s\n", settings[i].value);
	if (ctl->shared && ctl->shared->client && strcmp(ctl->shared->where, buf_cstr(&where)) == 0) {
		ctl->client = ctl->shared->client;
		return true;
	}
	if (open_client(ctl, settings, &err) != KV_OK) {
		ctl_fail(ctl, NULL, &err);
		return false;
	}
	if (ctl->shared && !ctl->shared->client)
		*ctl->shared = (struct ctl_shared){ctl->client, xstrdup(buf_cstr(&where))};
	return true;
}

int ctl_not_open(void) { return status_exit_code(KV_INVALID); }

void ctl_close(struct ctl *ctl)
{
	if (!ctl->shared || ctl->client != ctl->shared->client)
		kv_close(ctl->client, 0);
	ctl->client = NULL;
}

void ctl_shared_release(struct ctl_shared *shared)
{
	kv_close(shared->client, 0);
	free(shared->where);
	*shared = (struct ctl_shared){0};
}

unsigned ctl_timeout_ms(const struct ctl *ctl)
{
	enum { WITH_LOGIN_MIN_MS = 5000 }; /* the library gives a login time of its own only without a timeout */
	uint32_t usual_ms = ctl->command->timeout_ms;
	if (usual_ms != 0 && *ctl->args.user)
		usual_ms = MAX(usual_ms, (uint32_t)WITH_LOGIN_MIN_MS);
	return ctl->args.timeout_ms ? ctl->args.timeout_ms : usual_ms;
}

enum kv_replies ctl_replies(const struct ctl *ctl)
{
	return args_typed(&ctl->args, FLAG_REPLIES) ? ctl->args.replies : KV_REPLIES_DEFAULT;
}

/** True if the user has said anything about consistency. */
static bool has_choice(const struct ctl *ctl)
{
	const struct args *args = &ctl->args;
	return args->level != KV_LEVEL_DEFAULT || args->acks != KV_ACKS_DEFAULT ||
	       args->replies != KV_REPLIES_DEFAULT || args->no_sync || ctl->session;
}

struct kv_options ctl_options(const struct ctl *ctl)
{
	struct kv_options options = KV_OPTIONS_INIT;
	options.bucket = ctl->args.bucket;
	options.level = ctl->args.level;
	/* bench reports its level, so it leaves that to a bucket only if it is given one. */
	bool pinned = flags_have(ctl->command->flags, FLAG_MIX) && !args_given(&ctl->args, FLAG_BUCKET);
	if (pinned && options.level == KV_LEVEL_DEFAULT)
		options.level = has_choice(ctl) ? KV_LEVEL_EVENTUAL : KV_LEVEL_STRONG;
	options.acks = ctl->args.acks;
	options.replies = ctl_replies(ctl);
	/* --acks refines a level that comes from the environment or a context. */
	if (options.level == KV_LEVEL_AVAILABLE && options.acks && !args_typed(&ctl->args, FLAG_CONSISTENCY))
		options.level = KV_LEVEL_EVENTUAL;
	options.timeout_ms = ctl_timeout_ms(ctl);
	options.receipt = ctl->args.receipt;
	options.timeline = ctl->args.trace;
	options.traceparent = ctl->args.traceparent;
	options.ttl_ms = ctl->args.ttl_ms;
	options.staleness_ms = ctl->args.staleness_ms;
	options.session = ctl->session;
	options.may_hold = ctl->args.may_hold;
	return options;
}

int ctl_fail_with_cure(struct ctl *ctl, const char *what, const struct kv_error *err, const char *cure)
{
	int code = ctl_fail(ctl, what, err);
	if (cure && (err->status == KV_UNAVAILABLE || err->status == KV_DEADLINE))
		ctl_say(ctl, "%s", cure);
	return code;
}

bool ctl_has_condition(const struct ctl *ctl)
{
	const struct args *args = &ctl->args;
	return args->if_absent || args->if_present || args_given(args, FLAG_IF_VERSION) || args->if_value ||
	       args_given(args, FLAG_IF_HASH);
}

static void set_conditions(const struct args *args, struct kv_options *options)
{
	options->if_absent = args->if_absent;
	options->if_present = args->if_present;
	options->fence = args->fence;
	if (args_given(args, FLAG_IF_VERSION))
		options->expected = &args->if_version;
	if (args_given(args, FLAG_IF_HASH) || args->if_value)
		options->expected_hash = &args->if_hash;
}

bool ctl_allows_strong(const struct ctl *ctl, const char *what)
{
	if (!args_typed(&ctl->args, FLAG_CONSISTENCY) || ctl->args.level == KV_LEVEL_STRONG)
		return true;
	if (ctl->args.level != KV_LEVEL_AVAILABLE) {
		ctl_usage(ctl, "%s is always strong; omit -c, or use -c strong", what);
		return false;
	}
	ctl_say(ctl, "warning: -c available has no effect: %s is always strong, and needs a quorum%s", what,
		flags_have(ctl->command->flags, FLAG_MAY_HOLD) ? " unless you pass --may-hold" : "");
	return true;
}

bool ctl_write_options(struct ctl *ctl, bool strong_only, struct kv_options *ret)
{
	const struct args *args = &ctl->args;
	bool conditional = ctl_has_condition(ctl) || args->fence;
	struct kv_options options = ctl_options(ctl);
	options.no_sync = args->no_sync; /* the library says what it does not go with */
	set_conditions(args, &options);
	if (args->if_value && args_given(args, FLAG_IF_HASH)) {
		ctl_usage(ctl, "--if-value cannot be combined with --if-hash");
		return false;
	}
	if (args->if_absent && (args->if_present || options.expected || options.expected_hash)) {
		ctl_usage(ctl, "--if-absent cannot be combined with another condition");
		return false;
	}
	if (strong_only || conditional) {
		if (!(options.may_hold && options.level == KV_LEVEL_AVAILABLE) &&
		    !ctl_allows_strong(ctl, conditional ? "a write with a condition or a fencing token"
							: "this command"))
			return false;
		options.level = KV_LEVEL_STRONG;
	} else if (options.level == KV_LEVEL_BOUNDED) {
		if (args_typed(args, FLAG_CONSISTENCY)) {
			ctl_usage(ctl, "-c bounded applies only to reads");
			return false;
		}
		options.level = KV_LEVEL_DEFAULT;
	}
	if (options.level == KV_LEVEL_STRONG && args_typed(args, FLAG_ACKS))
		ctl_say(ctl, "warning: --acks %s has no effect: the write is strong, and waits for a quorum",
			args->texts[FLAG_ACKS]);
	else if (options.level != KV_LEVEL_STRONG && flags_have(ctl->command->flags, FLAG_RECEIPT))
		options.receipt = true; /* to say whether the write is held, or was made strong */
	bool by_policy = policy_writes_are_strong(&ctl->policy) || (ctl->policy.strong_writes && options.acks);
	bool prefers = by_policy && (ctl->policy.strong_writes || !options.session) && options.acks != KV_ACKS_ANY;
	prefers |= !has_choice(ctl) && ctl->policy.level == KV_LEVEL_DEFAULT && ctl->policy.acks == KV_ACKS_DEFAULT;
	ctl->always_strong = options.level == KV_LEVEL_STRONG;
	ctl->strong_write =
		ctl->always_strong || (options.level == KV_LEVEL_DEFAULT && !options.no_sync && prefers);
	/* The library makes these commands strong by itself, and holds one only if nobody has asked for that level. */
	enum kv_level chosen = ctl_options(ctl).level;
	if (ctl->always_strong && flags_have(ctl->command->flags, FLAG_MAY_HOLD) &&
	    (chosen == KV_LEVEL_DEFAULT || chosen == KV_LEVEL_AVAILABLE)) {
		options.level = chosen;
		options.receipt |= args->may_hold;
	}
	*ret = options;
	return true;
}

void ctl_say(const struct ctl *ctl, const char *format, ...)
{
	va_list arguments;
	va_start(arguments, format);
	flockfile(stderr);
	fprintf(stderr, "kvctl %s: ", ctl->command->name);
	vfprintf(stderr, format, arguments);
	putc('\n', stderr);
	funlockfile(stderr);
	va_end(arguments);
}

bool ctl_may_read_stdin(const struct ctl *ctl)
{
	if (!ctl->shared || isatty(STDIN_FILENO))
		return true;
	ctl_usage(ctl, "the shell reads its commands from standard input; give a file name instead of -");
	return false;
}

int ctl_usage(const struct ctl *ctl, const char *format, ...)
{
	va_list arguments;
	va_start(arguments, format);
	fprintf(stderr, "kvctl %s: ", ctl->command->name);
	vfprintf(stderr, format, arguments);
	fprintf(stderr, "\nusage: kvctl %s%s%s; see kvctl help %s\n", ctl->command->name,
		*ctl->command->operands ? " " : "", ctl->command->operands, ctl->command->name);
	va_end(arguments);
	return 2;
}

int ctl_exit_code(const struct kv_error *err)
{
	return status_exit_code(err->in_doubt ? KV_IN_DOUBT : err->status);
}

static bool has_reached_a_node(const struct ctl *ctl)
{
	if (!ctl->client)
		return false;

	size_t count = kv_counters(ctl->client, NULL, 0);
	CLEANUP(free_ptr) struct kv_counter *counters = xcalloc(count, sizeof *counters);
	kv_counters(ctl->client, counters, count);
	for (size_t i = 0; i < count; i++) {
		if (strcmp(counters[i].name, "connections_opened") == 0)
			return counters[i].value > 0;
	}
	return false;
}

/** Who has not said where the nodes are may not know who was asked. Told once, however many keys fail. */
static void tell_default(const struct ctl *ctl)
{
	static bool told;
	if (told || !flags_have(ctl->command->flags, FLAG_ENDPOINTS) || args_given(&ctl->args, FLAG_ENDPOINTS))
		return;
	told = true;
	ctl_say(ctl, "no endpoints are configured, so kvctl tried %s; pass -e or set KVCTL_ENDPOINTS",
		ctl->args.endpoints);
}

void ctl_advise_of_level(const struct ctl *ctl, const struct kv_error *err)
{
	static bool told;
	if (told || !strstr(err->message, ADVICE_DEFAULT_LEVEL) ||
	    !flags_have(ctl->command->flags, FLAG_CONSISTENCY))
		return;
	told = true;
	ctl_say(ctl,
		"to do without a quorum, and risk stale reads and lost writes, pass -c eventual or set KVCTL_CONSISTENCY=eventual. "
		"For all clients, once there is a quorum again, run kvctl bucket set NAME -c eventual, or if the bucket has no name, kvctl bucket create NAME --number %u -c eventual",
		ctl->args.bucket);
}

int ctl_fail(const struct ctl *ctl, const char *what, const struct kv_error *err)
{
	fprintf(stderr, "kvctl %s: ", ctl->command->name);
	if (what)
		fprintf(stderr, "%s: ", what);
	const char *text = *err->message ? err->message : kv_status_text(err->status);
	bool add_doubt = err->in_doubt && !strstr(text, "may have been applied");
	fprintf(stderr, "%s: %s%s\n", kv_status_name(err->status), text,
		add_doubt ? " (the write may have been applied, or may still be)" : "");
	if (err->status == KV_UNAVAILABLE && !has_reached_a_node(ctl))
		tell_default(ctl);
	ctl_advise_of_level(ctl, err);
	return ctl_exit_code(err);
}

int ctl_worse(int a, int b)
{
	/* From bad to harmless; codes that are not named come after them in the order of their numbers. */
	static const int order[] = {130, 8, 10, 11, 1, 9, 2, 5, 6, 7, 4, 3, 0};
	for (size_t i = 0; i < ARRAY_SIZE(order); i++) {
		if (a == order[i] || b == order[i])
			return order[i];
	}
	return MAX(a, b);
}

bool ctl_names_node(const char *name, const struct kv_node *node)
{
	return strcmp(node->name, name) == 0 || strcmp(node->uuid, name) == 0;
}

uint16_t ctl_find_node(struct ctl *ctl, const char *name, int *ret_exit_code)
{
	struct kv_node *nodes;
	size_t count;
	struct kv_error err;
	if (kv_nodes(ctl->client, &nodes, &count, &err) != KV_OK) {
		*ret_exit_code = ctl_fail(ctl, NULL, &err);
		return KV_NODE_NONE;
	}
	uint16_t found = KV_NODE_NONE;
	bool was_removed = false;
	unsigned matches = 0;
	CLEANUP(buf_release) struct buf choices = BUF_INIT;
	/* A staged node yields its name to the member that it replaces. */
	for (int staged = 0; staged <= 1 && matches == 0; staged++) {
		for (const struct kv_node *node = nodes; node < nodes + count; node++) {
			bool named = ctl_names_node(name, node);
			was_removed |= named && node->state == KV_NODE_REMOVED;
			if (!named || node->state == KV_NODE_REMOVED || (node->state == KV_NODE_STAGED) != staged)
				continue;
			found = node->index;
			buf_printf(&choices, "%s%s (at %s)", matches++ ? ", " : "", node->uuid, node->peer_address);
		}
	}
	kv_nodes_free(nodes);
	if (matches > 1) {
		*ret_exit_code = ctl_usage(ctl, "%u nodes are named \"%s\"; give the UUID of one instead: %s",
					   matches, name, buf_cstr(&choices));
		return KV_NODE_NONE;
	}
	if (found == KV_NODE_NONE && was_removed)
		*ret_exit_code = ctl_usage(ctl, "node \"%s\" was permanently removed from the cluster", name);
	else if (found == KV_NODE_NONE)
		*ret_exit_code = ctl_usage(ctl, "unknown node \"%s\"; kvctl node ls lists the nodes", name);
	return found;
}

enum kv_status ctl_find_bucket(struct ctl *ctl, struct kv_error *err)
{
	struct args *args = &ctl->args;
	if (!args->bucket_name)
		return KV_OK;
	const char *name = TAKE_PTR(args->bucket_name);
	struct kv_catalog *found;
	enum kv_status status = kv_catalog_get(ctl->client, KV_CATALOG_BUCKETS | KV_CATALOG_LOCAL, name,
					       args->timeout_ms, &found, err);
	if (status != KV_OK)
		return status;
	if (found->bucket_count > 0) {
		args->bucket = found->buckets[0].number;
		ctl->policy = *found->buckets[0].policy;
	}
	status = found->bucket_count > 0 ? KV_OK : KV_NOT_FOUND;
	kv_catalog_free(found);
	return status;
}
