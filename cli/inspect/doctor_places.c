/* SPDX-License-Identifier: Apache-2.0 */
/* Rules about zones and regions. */
#include "cli/inspect/doctor_rules.h"

#include <kv/admin.h>

#include "base/region_list.h"
#include "cli/text/text.h"
#include "health/first_start.h"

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
		if (doctor_advise_if_all_run(s, &f->next))
			continue;

		buf_append_str(&f->next, "start its nodes; if they are permanently lost, ");
		if (s->without_majority > 0 || s->lacks_voters)
			buf_append_str(&f->next, "see kvctl help unsafe recover");
		else
			buf_append_str(&f->next,
				       "replace them, or give the region up with kvctl region remove --gone");
	}
}

void check_catching_up(const struct doctor_survey *s, const struct rule *rule, struct doctor *d)
{
	for (const struct region_health *r = s->regions; r < s->regions + s->region_count; r++) {
		const char *awaited = NULL;
		EACH_ANSWERING(n, s)
		{
			if (n->awaits_region && slice_equal(n->region, r->name))
				awaited = n->awaits_region;
		}
		if (!awaited)
			continue;

		struct doctor_finding *f = find_in_region(d, rule, r);
		buf_printf(&f->what, " is catching up with region %s", awaited);
		buf_append_str(&f->next,
			       "wait, and see kvctl hint ls; a higher limits.transfer_rate shortens that");
	}
}

/** True if the join.initial_regions of some node gives region R its replicas. */
static bool is_asked_for(const struct doctor_survey *s, const struct region_health *r)
{
	char name[REGION_NAME_SIZE_MAX + 1];
	snprintf(name, sizeof name, "%.*s", (int)r->name.size, (const char *)r->name.data);
	EACH_ANSWERING(n, s)
	{
		for (size_t i = 0; n->settings && i < n->settings->count; i++) {
			const struct kv_setting *setting = &n->settings->settings[i];
			struct region_list wish;
			struct error err;
			if (strcmp(setting->name, first_start_about(FIRST_START_REGIONS)->name) == 0 &&
			    region_list_parse(setting->value, REGION_REPLICAS_MAX, "replicas", &wish, &err) ==
				    KV_OK &&
			    region_list_number(&wish, name) == r->replicas)
				return true;
		}
	}
	return false;
}

void check_region_layout(const struct doctor_survey *s, const struct rule *rule, struct doctor *d)
{
	for (const struct region_health *r = s->regions; r < s->regions + s->region_count; r++) {
		for (const struct region_health *other = s->regions; other < r; other++) {
			if (!region_names_clash(r->name, other->name))
				continue;

			struct doctor_finding *f = find_in_region(d, rule, r);
			buf_printf(&f->what, " differs from region %.*s only in case", (int)other->name.size,
				   (const char *)other->name.data);
			buf_append_str(
				&f->next,
				"if they are one site, run kvctl region remove for one, and add its nodes again with the other name");
		}

		/* The map does not record who chose the number. But a single node that breaks ties is usual, and two get one replica by default. */
		if (s->region_count < 2 || r->replicas != 1 || r->members == 1 || is_asked_for(s, r))
			continue;

		struct doctor_finding *f = find_in_region(d, rule, r);
		buf_printf(&f->what, " has %u nodes but one replica, so its local writes are on one disk",
			   r->members);
		buf_append_str(
			&f->next,
			"unless that is meant, look for a stray region in kvctl region ls, and run kvctl region replicas");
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

void check_slow_start(const struct doctor_survey *s, const struct rule *rule, struct doctor *d)
{
	EACH_ANSWERING(n, s)
	{
		if (!n->slow_start_hurts)
			continue;

		struct doctor_finding *f = doctor_find(d, rule, n->name);
		buf_printf(&f->what, "%s has distant peers, and its kernel restarts TCP's slow start after a pause",
			   n->name);
		buf_append_str(&f->next,
			       "set net.ipv4.tcp_slow_start_after_idle to 0, and the other settings under "
			       "\"Between regions\" in the guide for deployments");
	}
}
