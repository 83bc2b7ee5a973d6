/* SPDX-License-Identifier: Apache-2.0 */
/* Rules about zones and regions. */
#include "cli/inspect/doctor_rules.h"

#include "cli/text/text.h"

/** A finding whose text begins with the region's name. */
static struct doctor_finding *find_in_region(struct doctor *d, const struct rule *rule,
					     const struct region_health *region)
{
	struct doctor_finding *f = doctor_find(d, rule, "cluster");
	buf_append_str(&f->what, "region ");
	buf_append_slice(&f->what, region->name);
	return f;
}

void check_local_quorums(const struct doctor_survey *s, const struct rule *rule, struct doctor *d)
{
	if (s->region_count < 2)
		return; /* quorum.lost says the same */

	for (const struct region_health *r = s->regions; r < s->regions + s->region_count; r++) {
		if (r->without_local_quorum == 0)
			continue;

		struct doctor_finding *f = find_in_region(d, rule, r);
		buf_printf(&f->what, " has no local quorum in %u of %u partitions", r->without_local_quorum,
			   s->partitions);
		buf_append_str(&f->next, "start its nodes; if they are permanently lost, ");
		if (s->without_majority > 0 || s->lacks_voters)
			buf_append_str(&f->next, "see kvctl help unsafe recover");
		else
			buf_append_str(&f->next,
				       "replace them, or give the region up with kvctl region remove --gone");
	}
}

static void append_stops(const struct region_health *r, struct buf *out)
{
	const char *stops[REGION_STOPS_MAX];
	size_t count = 0;
	if (r->stops_strong)
		stops[count++] = "strong requests";
	if (r->stops_each)
		stops[count++] = "writes with acks=each";
	if (r->stops_map)
		stops[count++] = "changes of the cluster map";

	for (size_t i = 0; i < count; i++) {
		if (i > 0)
			buf_append_str(out, i + 1 == count ? " and " : ", ");
		buf_append_str(out, stops[i]);
	}
	buf_append_str(out, count == 0 ? "nothing would stop" : " would stop");
}

void check_region_loss(const struct doctor_survey *s, const struct rule *rule, struct doctor *d)
{
	if (s->region_count < 2 || s->without_majority > 0)
		return; /* nothing is left to lose */

	for (const struct region_health *r = s->regions; r < s->regions + s->region_count; r++) {
		struct doctor_finding *f = find_in_region(d, rule, r);
		buf_append_str(&f->what, r->losable ? " can be lost: " : " cannot be lost: ");
		append_stops(r, &f->what);
		if (r->replicas > 0 && r->replicas < HEALTH_SPARING_REPLICAS)
			buf_printf(&f->what,
				   "; with %u replica%s, its local requests do not survive a node failure",
				   r->replicas, text_plural(r->replicas));

		if (r->replicas == 0)
			buf_append_str(
				&f->next,
				"it has no replicas and serves no local request; give it some with kvctl region replicas");
		else if (r->losable)
			buf_append_str(&f->next,
				       "if it is lost for good, give it up with kvctl region remove --gone");
		else
			buf_append_str(
				&f->next,
				"to survive its loss, keep most replicas up in other regions, as 3+3+1 does; see docs/guide/regions.md");
	}
}

void check_two_zones(const struct doctor_survey *s, const struct rule *rule, struct doctor *d)
{
	if (s->zone_count != 2 || s->region_count > 1 || s->replicas < 3)
		return;

	const struct doctor_zone *a = &s->zones[0], *b = &s->zones[1];
	if (a->quorums == 0 || b->quorums == 0)
		return; /* the other zone can be lost */

	struct doctor_finding *f = doctor_find(d, rule, "cluster");
	buf_printf(
		&f->what,
		"zone \"%s\" has the quorum of %u partition%s and zone \"%s\" that of %u, so neither zone can be lost",
		a->name, a->quorums, text_plural(a->quorums), b->name, b->quorums);
	buf_append_str(&f->next,
		       "add a third zone; for two sites that each work alone, use regions (docs/guide/regions.md)");
}
