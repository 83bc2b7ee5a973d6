/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/restore/restore_settings.h"

#include <kv/admin.h>
#include <poll.h>

#include "base/clock.h"
#include "cli/cluster/each_node.h"
#include "cli/restore/restore_catalog.h"
#include "cli/text/text.h"

enum { POLL_MS = 20, ASK_MS = 2000, VALUE_SIZE_HIGHEST = 16 << 20 };

static const char value_size_name[] = "limits.value_size";

static bool is_value_size(const char *name) { return strcmp(name, value_size_name) == 0; }

/** In bytes or milliseconds; 0 if TEXT is neither. */
static uint64_t parse(const char *name, const char *text)
{
	uint64_t value = 0;
	bool good = is_value_size(name) ? text_size(text, 1, UINT64_MAX, &value) : text_duration_ms(text, &value);
	return good ? value : 0;
}

struct restore_settings_reading {
	uint64_t value, fallback; /* 0: the node has no such cluster-wide setting */
};

static enum kv_status read_setting(struct kv_client *client, const char *target, const char *name,
				   unsigned timeout_ms, struct restore_settings_reading *ret, struct kv_error *err)
{
	struct kv_settings *all;
	enum kv_status status = kv_settings_get(client, target, timeout_ms, &all, err);
	if (status != KV_OK)
		return status;
	*ret = (struct restore_settings_reading){0};
	for (const struct kv_setting *s = all->settings; s != all->settings + all->count; s++) {
		if (strcmp(s->name, name) == 0 && s->scope == KV_SETTING_CLUSTER)
			*ret = (struct restore_settings_reading){parse(name, s->value), parse(name, s->fallback)};
	}
	kv_settings_free(all);
	return KV_OK;
}

struct awaited {
	struct kv_client *client;
	const struct kv_node *nodes;
	const char *name;
	uint64_t value;
	usec_t until_us;
};

/** A node that does not respond gets the setting with the map when it returns. */
static void await_node(void *arg, size_t i)
{
	const struct awaited *a = arg;
	struct restore_settings_reading now;
	while (a->nodes[i].state != KV_NODE_REMOVED &&
	       read_setting(a->client, a->nodes[i].uuid, a->name, ASK_MS, &now, NULL) == KV_OK &&
	       now.value != a->value && clock_mono_us() < a->until_us)
		poll(NULL, 0, POLL_MS);
}

static int change(struct ctl *ctl, const char *name, uint64_t value)
{
	CLEANUP(buf_release) struct buf text = BUF_INIT;
	struct kv_error err;
	struct kv_node *nodes;
	size_t count;
	buf_printf(&text, "%llu%s", (unsigned long long)value, is_value_size(name) ? "B" : "ms");
	if (kv_setting_set(ctl->client, NULL, name, buf_cstr(&text), ctl_timeout_ms(ctl), &err) != KV_OK ||
	    kv_nodes(ctl->client, &nodes, &count, &err) != KV_OK)
		return ctl_fail(ctl, name, &err);
	struct awaited awaited = {.client = ctl->client,
				  .nodes = nodes,
				  .name = name,
				  .value = value,
				  .until_us = clock_mono_us() + ctl_timeout_ms(ctl) * USEC_PER_MSEC};
	each_node(count, await_node, &awaited);
	kv_nodes_free(nodes);
	return 0;
}

static void say_setting(const struct ctl *ctl, const char *before, const char *name, uint64_t value,
			const char *after)
{
	CLEANUP(buf_release) struct buf text = BUF_INIT;
	if (is_value_size(name))
		text_append_size(&text, value);
	else
		text_append_ms(&text, value);
	ctl_say(ctl, "%s %s to %s%s", before, name, buf_cstr(&text), after);
}

static int apply_entry(struct ctl *ctl, const json_t *entry)
{
	const char *name = restore_entry_text(entry, "name");
	uint64_t wanted = restore_entry_number(entry, "value");
	struct restore_settings_reading now;
	struct kv_error err;
	if (read_setting(ctl->client, NULL, name, ctl_timeout_ms(ctl), &now, &err) != KV_OK)
		return ctl_fail(ctl, name, &err);
	bool replaces = now.value == now.fallback || (is_value_size(name) && now.value < wanted);
	if (now.value == 0 || now.value == wanted || !replaces)
		return 0;
	int code = ctl->args.dry_run ? 0 : change(ctl, name, wanted);
	if (code == 0)
		say_setting(ctl, ctl->args.dry_run ? "would set" : "set", name, wanted, "");
	return code;
}

int restore_settings_apply(struct restore_settings *s, struct ctl *ctl, const json_t *entries)
{
	int code = 0;
	for (size_t i = 0; i < json_array_size(entries) && code == 0; i++) {
		if (restore_entry_is(json_array_get(entries, i), "setting"))
			code = apply_entry(ctl, json_array_get(entries, i));
	}
	if (code != 0 || ctl->args.dry_run)
		return code;
	struct restore_settings_reading limit;
	struct kv_error err;
	if (read_setting(ctl->client, NULL, value_size_name, ctl_timeout_ms(ctl), &limit, &err) != KV_OK)
		return ctl_fail(ctl, value_size_name, &err);
	s->value_size = s->value_size_raised = limit.value;
	return 0;
}

uint64_t restore_settings_value(const json_t *entries, const char *name)
{
	for (size_t i = 0; i < json_array_size(entries); i++) {
		const json_t *entry = json_array_get(entries, i);
		if (restore_entry_is(entry, "setting") && strcmp(restore_entry_text(entry, "name"), name) == 0)
			return restore_entry_number(entry, "value");
	}
	return 0;
}

int restore_settings_update(struct ctl *ctl, const json_t *before, const json_t *after)
{
	int code = 0;
	for (size_t i = 0; i < json_array_size(before) && code == 0; i++) {
		const json_t *entry = json_array_get(before, i);
		const char *name = restore_entry_text(entry, "name");
		struct restore_settings_reading now;
		struct kv_error err;
		if (!restore_entry_is(entry, "setting") ||
		    restore_settings_value(after, name) == restore_entry_number(entry, "value"))
			continue;
		if (read_setting(ctl->client, NULL, name, ctl_timeout_ms(ctl), &now, &err) != KV_OK)
			return ctl_fail(ctl, name, &err);
		uint64_t wanted = restore_settings_value(after, name) != 0 ? restore_settings_value(after, name)
									   : now.fallback;
		if (now.value != 0 && now.value != wanted && (code = change(ctl, name, wanted)) == 0)
			say_setting(ctl, "set", name, wanted, "");
	}
	return code;
}

void restore_settings_admit(struct restore_settings *s, struct ctl *ctl, size_t size)
{
	if (s->value_size == 0 || size <= s->value_size_raised)
		return;
	if (ctl->args.shares > 0) {
		ctl_say(ctl,
			"a value of %zu bytes exceeds %s, which a share does not raise; raise it with kvctl config set, or finish the restore without --share",
			size, value_size_name);
		*s = (struct restore_settings){0}; /* says it once */
		return;
	}
	while (s->value_size_raised < size)
		s->value_size_raised *= 2;
	uint64_t limit = MIN(s->value_size_raised, (uint64_t)VALUE_SIZE_HIGHEST);
	if (change(ctl, value_size_name, limit) == 0)
		say_setting(ctl, "raised", value_size_name, limit, " until the restore ends");
}

int restore_settings_finish(struct restore_settings *s, struct ctl *ctl)
{
	KV_ASSERT(s->value_size_raised >= s->value_size);
	int code = s->value_size_raised == s->value_size ? 0 : change(ctl, value_size_name, s->value_size);
	if (code == 0)
		s->value_size_raised = s->value_size;
	return code;
}
