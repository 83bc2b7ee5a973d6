/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/inspect/doctor.h"

#include <stdlib.h>

#include "cli/inspect/doctor_rules.h"

static const struct rule rules[] = {
	{"quorum.lost", DOCTOR_CRITICAL, "strong requests for their keys fail", check_majority},
	{"node.down", DOCTOR_WARNING, "its replicas fall behind, and one node less can be lost", check_down},
	{"node.not_ready", DOCTOR_WARNING, "its replicas count for no request", check_ready},
	{"link.bad", DOCTOR_WARNING, "nodes that cannot reach it count it as down", check_links},
	{"clock.skew", DOCTOR_WARNING,
	 "a node 500 ms off refuses strong requests, and eventual writes are ordered by clocks", check_clocks},
	{"record.damaged", DOCTOR_CRITICAL,
	 "what it promised may be lost with it, so it stops when it meets the record", check_damage},
	{"disk.full", DOCTOR_WARNING, "values are refused before a disk is full, and a node stops when it is",
	 check_room},
	{"disk.slow", DOCTOR_WARNING, "every acknowledged write waits for disks", check_disk_speed},
	{"settings.insecure", DOCTOR_WARNING, "whoever reaches its ports can read and change everything",
	 check_insecure},
	{"certificate.ends", DOCTOR_WARNING, "without a valid one it can neither connect nor be connected to",
	 check_certificate},
	{"settings.deletes_keep", DOCTOR_WARNING,
	 "an eventual write that a node missed for longer than that is refused when it is told of it", check_keep},
	{"settings.test", DOCTOR_WARNING, "they make a node behave as no node should outside of tests",
	 check_test_settings},
	{"settings.waiting", DOCTOR_NOTE, "the node runs with what it read at its start", check_waiting_settings},
	{"config.refused", DOCTOR_WARNING, "the node will not start with it", check_config},
	{"files.limit", DOCTOR_WARNING, "further connections are refused", check_files},
	{"copies.few", DOCTOR_NOTE, "with the node its keys are lost, or cannot be written strongly", check_copies},
	{"ownership.unbalanced", DOCTOR_WARNING, "the fullest node decides how much the cluster can take",
	 check_balance},
	{"hints.growing", DOCTOR_WARNING, "reads there are old, and hints are kept for three hours only",
	 check_hints},
	{"hints.overflowed", DOCTOR_NOTE, "it comes back into step by comparing, which takes longer",
	 check_hint_overflow},
	{"repair.late", DOCTOR_WARNING, "replicas may differ and nobody knows, and deletions are not removed",
	 check_unverified},
	{"purge.blocked", DOCTOR_WARNING, "deletions fill the disk", check_purge},
	{"ledger.dropped", DOCTOR_NOTE, "values that lost to concurrent ones can no longer be looked up",
	 check_ledger},
	{"moves.stuck", DOCTOR_WARNING, "the change of the cluster does not end", check_moves},
	{"moves.paused", DOCTOR_NOTE, "partitions stay where they are until then", check_paused},
	{"changes.staged", DOCTOR_NOTE, "nothing moves until it is committed", check_staged},
	{"load.refused", DOCTOR_WARNING, "clients see OVERLOADED and try again later", check_load},
	{"versions.mixed", DOCTOR_NOTE, "what is new is used only when every node knows it", check_versions},
};

struct doctor_finding *doctor_find(struct doctor *d, const struct rule *rule, const char *subject)
{
	if (d->count == d->capacity) {
		d->capacity = d->capacity ? 2 * d->capacity : 16;
		d->findings = xrealloc(d->findings, d->capacity * sizeof *d->findings);
	}
	struct doctor_finding *f = &d->findings[d->count++];
	*f = (struct doctor_finding){
		.rule = rule->name, .severity = rule->severity, .subject = subject, .why = rule->why};
	return f;
}

/** The order of insertion counts among equals. */
static void sort(struct doctor *d)
{
	for (size_t i = 1; i < d->count; i++) {
		struct doctor_finding f = d->findings[i];
		size_t at = i;
		for (; at > 0 && d->findings[at - 1].severity < f.severity; at--)
			d->findings[at] = d->findings[at - 1];
		d->findings[at] = f;
	}
}

void doctor_examine(struct doctor *d, const struct doctor_survey *s)
{
	*d = (struct doctor){0};
	for (size_t i = 0; i < ARRAY_SIZE(rules); i++)
		rules[i].check(s, &rules[i], d);
	sort(d);
}

void doctor_release(struct doctor *d)
{
	for (size_t i = 0; i < d->count; i++) {
		buf_release(&d->findings[i].what);
		buf_release(&d->findings[i].next);
	}
	free(d->findings);
}

size_t doctor_to_mend(const struct doctor *d)
{
	size_t count = 0;
	for (size_t i = 0; i < d->count; i++)
		count += d->findings[i].severity != DOCTOR_NOTE;
	return count;
}

const char *doctor_severity_name(enum doctor_severity severity)
{
	static const char *const names[] = {
		[DOCTOR_NOTE] = "note", [DOCTOR_WARNING] = "warning", [DOCTOR_CRITICAL] = "critical"};
	return names[severity];
}
