/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/cluster/background.h"

#include "cli/text/json.h"
#include "cli/text/text.h"

enum {
	START_MS = 5000,
	SCRUB_KEYS_MIN = 100000, /* fewer are scrubbed within a minute */
};

static const struct background_task {
	const char *name;
	const char *counter; /* of the partitions that are left */
	const char *less;    /* a counter that it includes; NULL: none */
	const char *words;
	bool delays_stops;
	uint64_t keys_min; /* of a node on which it is shown */
} tasks[] = {
	{"trees", "trees_building", NULL, "building Merkle trees", true, 0},
	{"key_index", "index_building", "due_building", "building the key index", true, 0},
	{"due_index", "due_building", NULL, "indexing expiries and tombstones", false, 0},
	{"scrub", "scrub_left", NULL, "scrubbing its records", false, SCRUB_KEYS_MIN},
};

static uint64_t left_of(const struct kv_node_status *answer, const struct background_task *t)
{
	uint64_t count = survey_counter(answer, t->counter);
	return count - MIN(count, t->less ? survey_counter(answer, t->less) : 0);
}

bool background_is_building(const struct kv_node_status *answer)
{
	bool building = false;
	for (const struct background_task *t = tasks; t < tasks + ARRAY_SIZE(tasks); t++)
		building |= t->delays_stops && left_of(answer, t) > 0;
	return building;
}

static bool is_shown(const struct kv_node_status *answer, const struct background_task *t)
{
	return left_of(answer, t) > 0 && answer->uptime_ms >= START_MS &&
	       survey_counter(answer, "keys") >= t->keys_min;
}

void background_describe(const struct kv_node_status *answer, json_t *row)
{
	CLEANUP(json_release) json_t *all = json_array();
	for (const struct background_task *t = tasks; t < tasks + ARRAY_SIZE(tasks); t++) {
		if (!is_shown(answer, t))
			continue;
		json_t *task = json_object();
		json_set_text(task, "task", t->name);
		json_set_number(task, "partitions_left", left_of(answer, t));
		json_array_append_new(all, task);
	}
	if (json_array_size(all) > 0)
		json_set(row, "background", json_incref(all));
	if (background_wait_ms(answer) >= BACKGROUND_BEHIND_MS)
		json_set_number(row, "background_wait_ms", background_wait_ms(answer));
}

void background_words(const struct kv_node_status *answer, const struct kv_node_status *before, struct buf *out)
{
	size_t start = out->size;
	for (const struct background_task *t = tasks; t < tasks + ARRAY_SIZE(tasks); t++) {
		uint64_t left = left_of(answer, t);
		if (is_shown(answer, t) && (!before || left_of(before, t) > 0))
			buf_printf(out, "%s%s (%llu partition%s left)", out->size > start ? " and " : "", t->words,
				   (unsigned long long)left, text_plural(left));
	}
}

uint64_t background_wait_ms(const struct kv_node_status *answer)
{
	return survey_counter(answer, "background_wait_us") / USEC_PER_MSEC;
}
