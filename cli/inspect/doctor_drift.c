/* SPDX-License-Identifier: Apache-2.0 */
/* Configuration drift: settings in which nodes differ from the cluster map, or from each other although their machines do not explain it. */
#include <kv/admin.h>

#include "cli/cluster/own_setting.h"
#include "cli/inspect/doctor_rules.h"
#include "health/first_start.h"

static bool begins(const char *name, const char *prefix) { return strncmp(name, prefix, strlen(prefix)) == 0; }

/** A place that is the node's own, but that can also be "off". */
static bool is_switch(const char *name)
{
	return strcmp(name, "listen.redis") == 0 || strcmp(name, "listen.http") == 0 ||
	       strcmp(name, "audit.dir") == 0;
}

/** Other rules look at certificates, encryption and test settings. */
static bool is_compared(const struct kv_setting *s)
{
	const char *suffix = strrchr(s->name, '_');
	if (s->scope != KV_SETTING_STATIC && s->scope != KV_SETTING_LIVE)
		return false;
	return is_switch(s->name) ||
	       !(own_setting(s->name) || strcmp(s->name, "node.weight") == 0 || begins(s->name, "test.") ||
		 begins(s->name, "auth.initial_") || (suffix && strcmp(suffix, "_file") == 0));
}

/** With these, a request that works on one node fails on another, or reaches other data. */
static bool affects_clients(const char *name)
{
	return begins(name, "redis.") || begins(name, "tls.") || strcmp(name, "listen.redis") == 0;
}

/** NULL if the node did not respond, or its release lacks the key. */
static const struct kv_setting *find(const struct doctor_node *n, const char *name)
{
	for (size_t i = 0; n->settings && i < n->settings->count; i++) {
		if (strcmp(n->settings->settings[i].name, name) == 0)
			return &n->settings->settings[i];
	}
	return NULL;
}

static const char *value_of(const struct kv_setting *s)
{
	if (is_switch(s->name))
		return s->value[0] == '\0' || strcmp(s->value, "off") == 0 ? "off" : "on";
	return s->value[0] ? s->value : "empty";
}

/** VALUE NULL: any. */
static bool has(const struct doctor_node *n, const char *name, const char *value)
{
	const struct kv_setting *s = find(n, name);
	return s && (!value || strcmp(value_of(s), value) == 0);
}

/** No node before N has it. */
static bool is_first(const struct doctor_survey *s, const struct doctor_node *n, const char *name,
		     const char *value)
{
	KV_ASSERT(has(n, name, value));
	const struct doctor_node *first = s->nodes;
	while (!has(first, name, value))
		first++;
	return first == n;
}

/** Defaults follow the machine and the release, so they may differ. */
static bool has_drifted(const struct doctor_survey *s, const struct kv_setting *one)
{
	bool differs = false, is_set = false;
	EACH_ANSWERING(n, s)
	{
		const struct kv_setting *other = find(n, one->name);
		differs |= other && strcmp(value_of(other), value_of(one)) != 0;
		is_set |= other && other->source != KV_SETTING_DEFAULT;
	}
	return differs && is_set;
}

static void append_holders(const struct doctor_survey *s, const char *name, const char *value, struct buf *out)
{
	buf_append_str(out, value);
	EACH_ANSWERING(n, s)
	{
		if (has(n, name, value))
			buf_printf(out, "%s%s", is_first(s, n, name, value) ? " (" : ", ", n->name);
	}
	buf_append_str(out, ")");
}

static void describe(const struct doctor_survey *s, const char *name, struct doctor_finding *f)
{
	buf_printf(&f->what, "the nodes differ in %s", name);
	EACH_ANSWERING(n, s)
	{
		const struct kv_setting *own = find(n, name);
		if (!own || !is_first(s, n, name, value_of(own)))
			continue;
		buf_append_str(&f->what, is_first(s, n, name, NULL) ? ": " : ", ");
		append_holders(s, name, value_of(own), &f->what);
	}
	if (affects_clients(name))
		f->severity = DOCTOR_WARNING;
	buf_printf(&f->next, "unless that is intended, configure all nodes alike (see kvctl config get %s)", name);
}

void check_drift(const struct doctor_survey *s, const struct rule *rule, struct doctor *d)
{
	EACH_ANSWERING(n, s)
	{
		for (size_t i = 0; n->settings && i < n->settings->count; i++) {
			const struct kv_setting *one = &n->settings->settings[i];
			if (is_compared(one) && is_first(s, n, one->name, NULL) && has_drifted(s, one))
				describe(s, one->name, doctor_find(d, rule, "cluster"));
		}
	}
}

void check_ignored_settings(const struct doctor_survey *s, const struct rule *rule, struct doctor *d)
{
	EACH_ANSWERING(n, s)
	{
		for (enum first_start_key key = 0; key < FIRST_START_COUNT; key++) {
			if ((n->ignored_settings >> key & 1) == 0)
				continue;

			const struct first_start_about *about = first_start_about(key);
			struct doctor_finding *f = doctor_find(d, rule, n->name);
			buf_printf(&f->what, "the cluster ignores %s in the configuration of %s", about->name,
				   n->name);
			buf_append_str(&f->next, about->action);

			/* The operator counts on surviving the loss of a zone or region, and placement knows of none. */
			const struct kv_setting *in_force = find(n, about->name);
			bool is_place = key == FIRST_START_ZONE || key == FIRST_START_REGION;
			if (is_place && in_force && !*in_force->value)
				f->severity = DOCTOR_WARNING;
		}
	}
}
