/* SPDX-License-Identifier: Apache-2.0 */
/* config get, set, diff, check; log level. */
#include <errno.h>
#include <unistd.h>

#include "cli/admin/commands.h"
#include "cli/cluster/change.h"
#include "cli/cluster/each_node.h"
#include "cli/cluster/own_setting.h"
#include "cli/cluster/survey.h"
#include "cli/ctl/output.h"
#include "cli/dev/dev_node.h"
#include "cli/text/json.h"
#include "cli/text/text.h"

static const char log_level_key[] = "log.level";

/** The settings of the nodes that are asked: all of the cluster, or the one of --node. */
struct panel {
	struct ctl *ctl;
	struct kv_node *nodes;
	size_t count;
	struct kv_settings **settings; /* one a node; NULL: not asked, or no answer */
	struct kv_error *errors;
	const char *change_name, *change_value; /* what is to be set; NULL: nothing */
};

static void panel_release(struct panel *p)
{
	for (size_t i = 0; p->settings && i < p->count; i++)
		kv_settings_free(p->settings[i]);
	free(p->settings);
	free(p->errors);
	kv_nodes_free(p->nodes);
}

static bool is_asked(const struct panel *p, size_t i)
{
	const char *only = p->ctl->args.node;
	return p->nodes[i].state != KV_NODE_REMOVED && (!only || ctl_names_node(only, &p->nodes[i]));
}

static void ask(void *arg, size_t i)
{
	struct panel *p = arg;
	struct kv_client *client = p->ctl->client;
	const char *target = p->nodes[i].uuid;
	unsigned timeout_ms = ctl_timeout_ms(p->ctl);
	struct kv_settings *settings = NULL;
	if (!is_asked(p, i))
		return;
	enum kv_status status = KV_OK;
	if (p->change_name)
		status = kv_setting_set(client, target, p->change_name, p->change_value, timeout_ms, &p->errors[i]);
	if (status == KV_OK)
		status = kv_settings_get(client, target, timeout_ms, &settings, &p->errors[i]);
	p->settings[i] = status == KV_OK ? settings : NULL;
}

/** Asks, and tells of nodes that gave no answer. Gives the exit code so far; P is to be released. */
static int panel_ask(struct panel *p)
{
	struct ctl *ctl = p->ctl;
	struct kv_error err;
	int code = 0;
	if (!ctl_open(ctl, NULL))
		return ctl_not_open();
	if (ctl->args.node && ctl_find_node(ctl, ctl->args.node, &code) == KV_NODE_NONE)
		return code;
	if (kv_nodes(ctl->client, &p->nodes, &p->count, &err) != KV_OK)
		return ctl_fail(ctl, NULL, &err);
	p->settings = xcalloc(p->count, sizeof(struct kv_settings *));
	p->errors = xcalloc(p->count, sizeof *p->errors);
	each_node(p->count, ask, p);
	enum kv_status mistake = KV_OK; /* one in what was asked is the same everywhere: told once */
	for (size_t i = 0; i < p->count; i++) {
		if (!is_asked(p, i) || p->settings[i] || (mistake != KV_OK && p->errors[i].status == mistake))
			continue;
		if (p->errors[i].status == KV_INVALID || p->errors[i].status == KV_REFUSED)
			mistake = p->errors[i].status;
		code = ctl_worse(code, ctl_fail(ctl, p->nodes[i].name, &p->errors[i]));
	}
	return code;
}

/** Any node's list: they have the same keys, unless their versions differ. */
static const struct kv_settings *panel_any(const struct panel *p)
{
	for (size_t i = 0; i < p->count; i++) {
		if (p->settings[i])
			return p->settings[i];
	}
	return NULL;
}

static const struct kv_setting *find(const struct kv_settings *s, const char *name)
{
	for (size_t i = 0; s && i < s->count; i++) {
		if (strcmp(s->settings[i].name, name) == 0)
			return &s->settings[i];
	}
	return NULL;
}

/* ---- Rows ---- */

static const char *scope_word(enum kv_setting_scope scope)
{
	switch (scope) {
	case KV_SETTING_STATIC:
		return "restart";
	case KV_SETTING_LIVE:
		return "live";
	case KV_SETTING_FORMED:
		return "never";
	case KV_SETTING_CLUSTER:
		return "cluster";
	}
	return "unknown"; /* of a newer node */
}

static const char *source_word(enum kv_setting_source source)
{
	switch (source) {
	case KV_SETTING_DEFAULT:
		return "default";
	case KV_SETTING_FILE:
		return "file";
	case KV_SETTING_ENVIRONMENT:
		return "environment";
	case KV_SETTING_SET:
		return "set";
	case KV_SETTING_MAP:
		return "cluster";
	}
	return "unknown"; /* of a newer node */
}

static json_t *setting_row(const char *node, const struct kv_setting *s)
{
	json_t *row = json_object();
	json_set_text(row, "key", s->name);
	json_set_text(row, "node", node);
	json_set_text(row, "value", s->value);
	json_set_text(row, "default", s->fallback);
	json_set_text(row, "changes", scope_word(s->scope));
	json_set_text(row, "source", source_word(s->source));
	if (s->waits)
		json_set_text(row, "waits", s->waits);
	return row;
}

static const struct output_column columns[] = {{"KEY", "key", COLUMN_RAW},     {"NODE", "node", COLUMN_RAW},
					       {"VALUE", "value", COLUMN_RAW}, {"DEFAULT", "default", 0},
					       {"CHANGES", "changes", 0},      {"SOURCE", "source", 0},
					       {"WAITS", "waits", 0}};

static bool same(const struct kv_setting *a, const struct kv_setting *b)
{
	bool waits_alike = !a->waits == !b->waits && (!a->waits || strcmp(a->waits, b->waits) == 0);
	return strcmp(a->value, b->value) == 0 && a->source == b->source && waits_alike;
}

/** True if all that answered have the same of the key. */
static bool is_same_everywhere(const struct panel *p, const char *name)
{
	const struct kv_setting *first = NULL;
	for (size_t i = 0; i < p->count; i++) {
		const struct kv_setting *s = find(p->settings[i], name);
		if (!s)
			continue;
		if (first && !same(first, s))
			return false;
		first = first ? first : s;
	}
	return true;
}

/** One row for all nodes where they have the same, else one for each. */
static void add_rows(const struct panel *p, const char *name, struct output *out)
{
	bool together = is_same_everywhere(p, name);
	size_t answering = 0;
	for (size_t i = 0; i < p->count; i++)
		answering += p->settings[i] != NULL;
	for (size_t i = 0; i < p->count; i++) {
		const struct kv_setting *s = find(p->settings[i], name);
		if (!s)
			continue;
		output_add(out, setting_row(together && answering > 1 ? "all" : p->nodes[i].name, s));
		if (together)
			return;
	}
}

/** NAME is the key WANTED, or in the section of that name. NULL wants all. */
static bool is_wanted(const char *name, const char *wanted)
{
	size_t size = wanted ? strlen(wanted) : 0;
	return !wanted || (strncmp(name, wanted, size) == 0 && (name[size] == '\0' || name[size] == '.'));
}

static int no_such_key(const struct ctl *ctl, const struct kv_settings *s, const char *wanted)
{
	CLEANUP(free_ptr) const char **names = xcalloc(s->count + 1, sizeof *names);
	for (size_t i = 0; i < s->count; i++)
		names[i] = s->settings[i].name;
	const char *nearest = text_nearest(wanted, names, s->count);
	if (nearest)
		return ctl_usage(ctl, "unknown setting \"%s\"; did you mean \"%s\"?", wanted, nearest);
	return ctl_usage(ctl, "unknown setting \"%s\"; kvctl config get lists all settings", wanted);
}

int cmd_config_get(struct ctl *ctl)
{
	const char *wanted = ctl->operand_count > 0 ? ctl->operands[0] : NULL;
	CLEANUP(panel_release) struct panel p = {.ctl = ctl};
	int code = panel_ask(&p);
	const struct kv_settings *any = panel_any(&p);
	if (!any)
		return code ? code : 1;
	bool exists = false;
	for (size_t i = 0; i < any->count; i++)
		exists |= is_wanted(any->settings[i].name, wanted);
	if (!exists)
		return no_such_key(ctl, any, wanted);
	struct output out;
	output_begin(&out, ctl->args.output, columns, ARRAY_SIZE(columns));
	for (size_t i = 0; i < any->count; i++) {
		if (is_wanted(any->settings[i].name, wanted))
			add_rows(&p, any->settings[i].name, &out);
	}
	output_end(&out);
	return code;
}

/** Nodes run with different values of the key, wherever they have them from. */
static bool has_several_values(const struct panel *p, const char *name)
{
	const struct kv_setting *first = NULL;
	for (size_t i = 0; i < p->count; i++) {
		const struct kv_setting *s = find(p->settings[i], name);
		if (s && first && strcmp(s->value, first->value) != 0)
			return true;
		first = first ? first : s;
	}
	return false;
}

/** Something of the key is worth a look: a value other than the default's, a difference, a change that waits. */
static bool differs(const struct panel *p, const char *name)
{
	if (!own_setting(name) && has_several_values(p, name))
		return true;
	for (size_t i = 0; i < p->count; i++) {
		const struct kv_setting *s = find(p->settings[i], name);
		bool changed = s && s->source != KV_SETTING_DEFAULT && strcmp(s->value, s->fallback) != 0;
		if (s && (s->waits || (changed && s->scope != KV_SETTING_FORMED && !own_setting(name))))
			return true;
	}
	return false;
}

int cmd_config_diff(struct ctl *ctl)
{
	CLEANUP(panel_release) struct panel p = {.ctl = ctl};
	int code = panel_ask(&p);
	const struct kv_settings *any = panel_any(&p);
	if (!any)
		return code ? code : 1;
	struct output out;
	size_t count = 0;
	output_begin(&out, ctl->args.output, columns, ARRAY_SIZE(columns));
	for (size_t i = 0; i < any->count; i++) {
		if (!differs(&p, any->settings[i].name))
			continue;
		add_rows(&p, any->settings[i].name, &out);
		count++;
	}
	output_end(&out);
	if (count == 0)
		ctl_say(ctl,
			"all nodes use the default settings, apart from their names, addresses and directories");
	return code;
}

/* ---- Changing ---- */

/** Tells where it is in force and for how long. */
static void tell_set(const struct panel *p)
{
	CLEANUP(buf_release) struct buf names = BUF_INIT;
	const char *file = NULL;
	size_t count = 0;
	for (size_t i = 0; i < p->count; i++) {
		if (!p->settings[i])
			continue;
		buf_printf(&names, "%s%s", names.size ? ", " : "", p->nodes[i].name);
		file = p->settings[i]->file[0] ? p->settings[i]->file : file;
		count++;
	}
	if (count == 0)
		return;
	ctl_say(p->ctl,
		"in effect on %s until %s restarts or reloads its configuration file (SIGHUP); to make it"
		" permanent, add it to %s%s%s",
		buf_cstr(&names), count > 1 ? "each" : "it", count > 1 ? "each node's file" : "that file",
		!file       ? ""
		: count > 1 ? ", like "
			    : ": ",
		file ? file : "");
}

static int change_nodes(struct ctl *ctl, const char *name, const char *value)
{
	CLEANUP(panel_release) struct panel p = {.ctl = ctl, .change_name = name, .change_value = value};
	int code = panel_ask(&p);
	tell_set(&p);
	if (panel_any(&p)) {
		struct output out;
		output_begin(&out, ctl->args.output, columns, ARRAY_SIZE(columns));
		add_rows(&p, name, &out);
		output_end(&out);
	}
	return code;
}

/** A node allows as much clock.offset as it needs itself, so the one that waits longest is asked. NULL: any node. */
static const char *longest_clock_wait(struct ctl *ctl, struct survey *survey)
{
	const char *target = NULL;
	uint64_t longest_ms = 0;
	struct kv_error err;
	if (survey_take(ctl, survey, &err) != KV_OK)
		return NULL;
	for (size_t i = 0; i < survey->node_count; i++) {
		uint64_t wait_ms = survey_counter(survey->answers[i], "clock_wait_ms");
		if (wait_ms > longest_ms) {
			longest_ms = wait_ms;
			target = survey->nodes[i].uuid;
		}
	}
	return target;
}

/** S belongs to the whole cluster: any node takes the change to the map. */
static int change_everywhere(struct ctl *ctl, const struct kv_setting *s, const char *value)
{
	struct kv_error err;
	if (ctl->args.node)
		return ctl_usage(ctl, "%s is a cluster-wide setting; omit --node", s->name);
	CLEANUP(survey_release) struct survey survey = {0};
	const char *target = strcmp(s->name, "clock.offset") == 0 ? longest_clock_wait(ctl, &survey) : NULL;
	if (kv_setting_set(ctl->client, target, s->name, value, ctl_timeout_ms(ctl), &err) != KV_OK)
		return ctl_fail(ctl, NULL, &err);
	ctl_say(ctl, "in effect on the whole cluster and stored in the cluster map; nodes that are down apply "
		     "it when they return");
	struct kv_setting now = *s;
	now.value = value;
	now.source = KV_SETTING_MAP;
	struct output out;
	output_begin(&out, ctl->args.output, columns, ARRAY_SIZE(columns));
	output_add(&out, setting_row("all", &now));
	output_end(&out);
	return 0;
}

int cmd_config_set(struct ctl *ctl)
{
	const char *name = ctl->operands[0], *value = ctl->operands[1];
	struct kv_settings *any;
	struct kv_error err;
	if (!ctl_open(ctl, NULL))
		return ctl_not_open();
	if (kv_settings_get(ctl->client, NULL, ctl_timeout_ms(ctl), &any, &err) != KV_OK)
		return ctl_fail(ctl, NULL, &err);
	const struct kv_setting *s = find(any, name);
	int code;
	if (strcmp(name, "cluster.replicas") == 0)
		code = ctl_usage(ctl, "changing %s moves data; stage it with kvctl cluster replicas", name);
	else if (s && s->scope == KV_SETTING_FORMED)
		code = ctl_usage(ctl, "%s was fixed when the cluster was formed and cannot be changed", name);
	else if (s && s->scope == KV_SETTING_CLUSTER)
		code = change_everywhere(ctl, s, value);
	else
		code = change_nodes(ctl, name, value);
	kv_settings_free(any);
	return code;
}

int cmd_log_level(struct ctl *ctl)
{
	if (ctl->operand_count > 0)
		return change_nodes(ctl, log_level_key, ctl->operands[0]);
	CLEANUP(panel_release) struct panel p = {.ctl = ctl};
	int code = panel_ask(&p);
	if (!panel_any(&p))
		return code ? code : 1;
	struct output out;
	output_begin(&out, ctl->args.output, columns, ARRAY_SIZE(columns));
	for (size_t i = 0; i < p.count; i++) {
		const struct kv_setting *s = find(p.settings[i], log_level_key);
		if (s)
			output_add(&out, setting_row(p.nodes[i].name, s));
	}
	output_end(&out);
	return code;
}

/** The file is kvd's: so it is kvd that checks it. */
int cmd_config_check(struct ctl *ctl)
{
	char kvd[DEV_PATH_SIZE];
	struct error err;
	if (dev_find_kvd(kvd, &err) != KV_OK) {
		ctl_say(ctl, "%s", err.message);
		return 1;
	}
	const char *arguments[] = {"kvd", "--config", ctl->operands[0], "--check-config", NULL};
	execv(kvd, (char *const *)(uintptr_t)arguments);
	ctl_say(ctl, "%s: %s", kvd, strerror(errno));
	return 1;
}
