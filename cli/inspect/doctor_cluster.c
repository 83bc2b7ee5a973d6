/* SPDX-License-Identifier: Apache-2.0 */
/* Rules about the cluster as a whole: copies of the data, changes, load. */
#include "cli/inspect/doctor_rules.h"

#include "base/types.h"
#include "cli/text/text.h"

/* What the rules hold for too much. */
enum {
	UNBALANCED_PCT = 15,
	UNVERIFIED_MS = 3600 * 1000,
	HINTS_MANY = 100000,
	HINTS_GROWING = 1000, /* fewer come and go wherever a node is busy, or joins */
	MOVE_SILENT_MS = 60 * 1000,
	MOVE_RETRIES = 20,
};

/* ---- Copies ---- */

void check_copies(const struct doctor_survey *s, const struct rule *rule, struct doctor *d)
{
	if (s->replicas == 0 || s->replicas >= 3 || s->losable > 0 || s->without_majority > 0)
		return;
	bool all_up = true;
	for (size_t i = 0; i < s->node_count; i++)
		all_up &= s->nodes[i].answers;
	if (!all_up)
		return; /* that is told already */
	struct doctor_finding *f = doctor_find(d, rule, "cluster");
	buf_printf(&f->what, "every key has %u replica%s: no node can be lost", s->replicas,
		   s->replicas == 1 ? "" : "s");
	buf_append_str(&f->next, "three replicas survive one node; the number is chosen when a cluster is formed");
}

void check_balance(const struct doctor_survey *s, const struct rule *rule, struct doctor *d)
{
	uint64_t weights = 0, held = 0;
	for (size_t i = 0; i < s->node_count; i++) {
		weights += s->nodes[i].normal ? s->nodes[i].weight : 0;
		held += s->nodes[i].normal ? s->nodes[i].partitions : 0;
	}
	if (weights == 0 || s->move_count > 0 || s->moves_waiting > 0)
		return; /* it is being put right */
	for (size_t i = 0; i < s->node_count; i++) {
		const struct doctor_node *n = &s->nodes[i];
		uint64_t share = held * n->weight / weights;
		uint64_t off = n->partitions > share ? n->partitions - share : share - n->partitions;
		if (!n->normal || off <= 2 || off * 100 <= share * UNBALANCED_PCT)
			continue;
		struct doctor_finding *f = doctor_find(d, rule, n->name);
		buf_printf(&f->what, "%s holds %u partitions; its share by weight is %llu", n->name, n->partitions,
			   (unsigned long long)share);
		buf_append_str(
			&f->next,
			"see kvctl cluster plan; zones of unequal size cannot be balanced, add nodes to the small ones");
	}
}

void check_hints(const struct doctor_survey *s, const struct rule *rule, struct doctor *d)
{
	EACH_ANSWERING(n, s)
	{
		uint64_t most = n->hints_growth > 0 ? HINTS_GROWING : HINTS_MANY;
		if (!n->ready || n->hints_pending < most)
			continue;
		struct doctor_finding *f = doctor_find(d, rule, n->name);
		buf_printf(&f->what, "%llu changes wait to be told to %s, which is up",
			   (unsigned long long)n->hints_pending, n->name);
		if (n->hints_growth > 0)
			buf_printf(&f->what, ", and %lld more than a second ago", (long long)n->hints_growth);
		buf_printf(&f->next, "see kvctl hint ls; %s cannot keep up: look at its load and disk", n->name);
	}
}

void check_hint_overflow(const struct doctor_survey *s, const struct rule *rule, struct doctor *d)
{
	for (size_t i = 0; i < s->node_count; i++) {
		const struct doctor_node *n = &s->nodes[i];
		if (n->partitions_dirty == 0 && n->hints_overflowed == 0)
			continue;
		struct doctor_finding *f = doctor_find(d, rule, n->name);
		if (n->partitions_dirty > 0) /* too many, too old, or what it copies was owed to another */
			buf_printf(&f->what, "%s may lack changes of %u partition%s that no hint names", n->name,
				   n->partitions_dirty, n->partitions_dirty == 1 ? "" : "s");
		else
			buf_printf(&f->what, "%s has no room for hints", n->name);
		buf_append_str(&f->next,
			       n->answers ? "wait: these partitions are compared as a whole (kvctl repair status)"
					  : "start it; these partitions are then compared as a whole");
	}
}

void check_unverified(const struct doctor_survey *s, const struct rule *rule, struct doctor *d)
{
	EACH_ANSWERING(n, s)
	{
		bool never = n->unverified_ms == DOCTOR_NEVER;
		uint64_t age_ms = never ? n->uptime_ms : n->unverified_ms;
		if (!n->repair_known || age_ms < UNVERIFIED_MS)
			continue;
		struct doctor_finding *f = doctor_find(d, rule, n->name);
		buf_printf(&f->what, "a partition of %s was not compared", n->name);
		if (n->unverified_peer)
			buf_printf(&f->what, " with %s", n->unverified_peer);
		buf_append_str(&f->what, " for ");
		text_append_ms(&f->what, age_ms);
		if (n->building > 0)
			buf_printf(&f->what, "; %u cannot be yet", n->building);
		buf_append_str(&f->next, "kvctl repair run --wait");
	}
}

void check_purge(const struct doctor_survey *s, const struct rule *rule, struct doctor *d)
{
	EACH_ANSWERING(n, s)
	{
		if (n->purge_blocked == 0)
			continue;
		struct doctor_finding *f = doctor_find(d, rule, n->name);
		buf_printf(&f->what, "old deletions in %u partition%s of %s cannot be removed", n->purge_blocked,
			   n->purge_blocked == 1 ? "" : "s", n->name);
		if (n->purge_blocked_by)
			buf_printf(&f->what, ": they wait for %s", n->purge_blocked_by);
		buf_printf(&f->next, "start or replace %s; all replicas must take part",
			   n->purge_blocked_by ? n->purge_blocked_by : "the node that is down");
	}
}

void check_ledger(const struct doctor_survey *s, const struct rule *rule, struct doctor *d)
{
	EACH_ANSWERING(n, s)
	{
		if (n->ledger_dropped == 0)
			continue;
		struct doctor_finding *f = doctor_find(d, rule, n->name);
		buf_printf(&f->what, "%s has dropped %llu values from its ledger before their time; %llu are kept",
			   n->name, (unsigned long long)n->ledger_dropped, (unsigned long long)n->ledger_entries);
		buf_append_str(
			&f->next,
			"see kvctl ledger ls for the keys; write keys that several clients write with -c strong");
	}
}

/* ---- Changes and load ---- */

void check_moves(const struct doctor_survey *s, const struct rule *rule, struct doctor *d)
{
	for (size_t i = 0; i < s->move_count; i++) {
		const struct doctor_move *m = &s->moves[i];
		bool silent = m->age_ms >= MOVE_SILENT_MS;
		if (!silent && (m->retries < MOVE_RETRIES || !m->error || !m->error[0]))
			continue;
		struct doctor_finding *f = doctor_find(d, rule, m->node);
		buf_printf(&f->what, "partition %u gets no further on its way to %s", m->partition, m->node);
		if (silent) {
			buf_append_str(&f->what, ": nothing heard for ");
			text_append_ms(&f->what, m->age_ms);
		} else if (m->error && m->error[0]) {
			buf_printf(&f->what, ": %s (%u tries)", m->error, m->retries);
		}
		buf_printf(&f->next, "kvctl move ls; look at %s and at the nodes it copies from", m->node);
	}
}

void check_paused(const struct doctor_survey *s, const struct rule *rule, struct doctor *d)
{
	if (!s->moves_paused)
		return;
	struct doctor_finding *f = doctor_find(d, rule, "cluster");
	buf_printf(&f->what, "moves are paused; %u partition%s", s->moves_waiting,
		   s->moves_waiting == 1 ? " waits" : "s wait");
	buf_append_str(&f->next, "kvctl cluster resume");
}

void check_staged(const struct doctor_survey *s, const struct rule *rule, struct doctor *d)
{
	if (!s->staged || !s->staged[0])
		return;
	struct doctor_finding *f = doctor_find(d, rule, "cluster");
	buf_printf(&f->what, "a change is staged and not begun: %s", s->staged);
	buf_append_str(&f->next, "kvctl cluster plan, then kvctl cluster commit or kvctl cluster discard");
}

void check_load(const struct doctor_survey *s, const struct rule *rule, struct doctor *d)
{
	EACH_ANSWERING(n, s)
	{
		if (n->overloaded == 0)
			continue;
		struct doctor_finding *f = doctor_find(d, rule, n->name);
		buf_printf(&f->what, "%s refused %llu requests within the last second: it has too much to do",
			   n->name, (unsigned long long)n->overloaded);
		buf_append_str(&f->next, "kvctl top shows what it is asked for; slow clients down, or add nodes");
	}
}
