/* SPDX-License-Identifier: Apache-2.0 */
/* Runs the surveys of snitch.h on a set's links: the timer, the PINGs, and connections to nodes to compare with. */
#include "client/link/link_inside.h"

enum {
	OPERATIONS_MIN = 16, /* of a link, before their mean is believed */
	COMPARED_MIN = 3,    /* nodes, so that there is a median */
};

/* A client that prefers its zone may have used one node only. */
static void connect_more(struct link_set *set, uint32_t open_count, usec_t now_us)
{
	if (set->config->route == ROUTE_TO_ENDPOINT)
		return;
	for (uint32_t i = 0; i < set->count && open_count < COMPARED_MIN; i++) {
		struct link *link = set->all[i];
		if (link->aside || link->expected == NODE_NONE || link->state == LINK_OPEN || link->suspect)
			continue;
		link_reach(link, now_us);
		open_count++;
	}
}

void link_survey_others(struct link *except, usec_t now_us)
{
	struct link_set *set = except->set;
	uint32_t count = 1;
	for (uint32_t i = 0; i < set->count && count < COMPARED_MIN; i++) {
		struct link *link = set->all[i];
		if (link == except || link->aside || !link_is_open(link) || link_is_paused(link, now_us))
			continue;
		if (!link->distance.unanswered && link->distance.ponged_us < except->compared_us)
			link_check(link);
		count++;
	}
	connect_more(set, count, now_us);
}

static void run_round(struct timer *timer)
{
	struct link_set *set = container_of(timer, struct link_set, survey_timer);
	usec_t now_us = clock_mono_us();
	struct snitch *nodes[LINKS_MAX];
	uint32_t count = 0;
	set->survey.overloaded = 0;
	for (uint32_t i = 0; i < set->count; i++) {
		struct link *link = set->all[i];
		if (link->aside || !link_is_open(link))
			continue;
		nodes[count++] = &link->snitch;
		set->survey.overloaded += link_is_overloaded(link, now_us);
		if (!link->distance.unanswered)
			link_check(link);
	}
	connect_more(set, count, now_us);
	usec_t next_us = snitch_survey_step(&set->survey, count, snitch_judge(nodes, count, now_us), now_us);
	if (next_us != USEC_NEVER)
		timer_set(set, timer, next_us);
	else
		timer_clear(set, timer);
	for (uint32_t i = 0; i < set->count && !snitch_survey_runs(&set->survey); i++)
		snitch_forget(&set->all[i]->snitch);
}

static bool is_suspected(const struct link *link)
{
	const struct link_set *set = link->set;
	usec_t mean_us = latency_mean_us(&link->operation_latency), others_us = 0;
	if (link->operations < OPERATIONS_MIN || set->count < 2 || !snitch_suspects(mean_us, /* others_us= */ 1))
		return false;
	for (uint32_t i = 0; i < set->count; i++) {
		usec_t us = latency_mean_us(&set->all[i]->operation_latency);
		if (set->all[i] != link && us != 0 && (others_us == 0 || us < others_us))
			others_us = us;
	}
	return snitch_suspects(mean_us, others_us);
}

void link_survey_operation(struct link *link, usec_t now_us)
{
	struct link_set *set = link->set;
	link->operations += link->operations < OPERATIONS_MIN;
	usec_t due_us = snitch_survey_feed(&set->survey, is_suspected(link), now_us);
	if (due_us == USEC_NEVER)
		return;
	set->survey_timer.fire = run_round;
	timer_set(set, &set->survey_timer, due_us);
}
