/* SPDX-License-Identifier: Apache-2.0 */
#include "client/link/snitch.h"

#include "client/model/options.h"
#include "proto/limits.h"

#define MARGIN_US     (4 * USEC_PER_MSEC)   /* smaller differences are those between zones */
#define SAMPLE_MAX_US (250 * USEC_PER_MSEC) /* one long pause must not outweigh the other samples */
#define HOLD_US       (2 * USEC_PER_SEC)
#define RELAPSE_US (60 * USEC_PER_SEC) /* a node that stays fine for so long starts with the shortest hold again */
#define ROUND_US   (20 * USEC_PER_MSEC)
#define ROUND_SLOW_US  (100 * USEC_PER_MSEC) /* while a node is slow, and only its recovery is awaited */
#define SURVEY_REST_US (5 * USEC_PER_SEC)

enum {
	SUSPECT_FACTOR = 2,
	SLOW_FACTOR = 4,
	LATE_MIN = 3,   /* samples above the limit: fewer are a hiccup */
	MEDIAN_MIN = 8, /* samples of the median node: fewer may all have been lucky */
	RELAPSES_MAX = 5,
	SURVEY_ROUNDS = 2 * SNITCH_SAMPLES,
	CREDIT_ROUNDS = 16, /* enough for the time in which all requests wait for the slow node */
	ROUND_NODES = 4,    /* more nodes get proportionally fewer rounds */
};

bool snitch_suspects(usec_t mean_us, usec_t others_us)
{
	return mean_us > (others_us == 0 ? FAR_US : SUSPECT_FACTOR * others_us + MARGIN_US);
}

void snitch_add(struct snitch *s, usec_t took_us, usec_t distance_us)
{
	KV_ASSERT(s->next < SNITCH_SAMPLES);
	usec_t allowed_us = distance_us + distance_us / 4; /* a long path varies more */
	if (s->count == SNITCH_SAMPLES)
		s->sum_us -= s->samples_us[s->next];
	s->samples_us[s->next] = (uint32_t)MIN(took_us - MIN(took_us, allowed_us), SAMPLE_MAX_US);
	s->sum_us += s->samples_us[s->next];
	s->next = (s->next + 1) % SNITCH_SAMPLES;
	s->count += s->count < SNITCH_SAMPLES;
}

static usec_t mean_of(const struct snitch *s)
{
	KV_ASSERT(s->count > 0);
	return s->sum_us / s->count;
}

static bool is_often_above(const struct snitch *s, usec_t limit_us)
{
	uint32_t late = 0;
	for (uint32_t i = 0; i < s->count; i++)
		late += s->samples_us[i] > limit_us;
	return late >= LATE_MIN;
}

static void begin_hold(struct snitch *s, usec_t now_us)
{
	bool relapsed = s->changed_us != 0 && now_us < s->changed_us + RELAPSE_US;
	s->relapses = relapsed ? MIN(s->relapses + 1, (uint32_t)RELAPSES_MAX) : 0;
	s->grade = SNITCH_SLOW;
	s->changed_us = now_us;
}

void snitch_condemn(struct snitch *s, struct snitch_survey *v, usec_t now_us)
{
	if (s->grade == SNITCH_FINE)
		begin_hold(s, now_us);
	s->grade = SNITCH_VERY_SLOW;
	snitch_forget(s);

	if (!snitch_survey_runs(v))
		*v = (struct snitch_survey){.rounds_left = SURVEY_ROUNDS};
}

static void grade(struct snitch *s, usec_t median_us, usec_t now_us)
{
	usec_t limit_us = SLOW_FACTOR * median_us + MARGIN_US;
	if (s->grade == SNITCH_FINE) {
		if (!is_often_above(s, limit_us) || mean_of(s) <= limit_us)
			return;
		begin_hold(s, now_us);
	}

	/* A lossy link answers most PINGs at once, but a transaction takes so many messages that it meets a loss. */
	if (is_often_above(s, SLOW_FACTOR * median_us + FAR_US)) {
		s->grade = SNITCH_VERY_SLOW;
	} else if (mean_of(s) <= limit_us / 2 && now_us >= s->changed_us + (HOLD_US << s->relapses)) {
		s->grade = SNITCH_FINE;
		s->changed_us = now_us;
	}
}

bool snitch_judge(struct snitch *const *nodes, uint32_t count, usec_t now_us)
{
	KV_ASSERT(count <= LINKS_MAX);
	const struct snitch *sorted[LINKS_MAX];
	uint32_t known = 0;
	for (uint32_t i = 0; i < count; i++) {
		if (nodes[i]->count < LATE_MIN)
			continue;
		usec_t mean_us = mean_of(nodes[i]);
		uint32_t at = known++;
		for (; at > 0 && mean_of(sorted[at - 1]) > mean_us; at--)
			sorted[at] = sorted[at - 1];
		sorted[at] = nodes[i];
	}
	const struct snitch *median = known > 0 ? sorted[(known - 1) / 2] : NULL;
	bool any_slow = false;
	for (uint32_t i = 0; i < count; i++) {
		if (median && median->count >= MEDIAN_MIN && nodes[i]->count >= LATE_MIN)
			grade(nodes[i], mean_of(median), now_us);
		any_slow |= nodes[i]->grade != SNITCH_FINE;
	}
	return any_slow;
}

usec_t snitch_survey_feed(struct snitch_survey *v, bool suspected, usec_t now_us)
{
	if (suspected && !snitch_survey_runs(v) && now_us >= v->due_us) {
		v->rounds_left = SURVEY_ROUNDS;
		v->credit = 0;
	}
	if (!snitch_survey_runs(v))
		return USEC_NEVER;
	bool waited = v->credit == 0;
	v->credit = CREDIT_ROUNDS;
	/* Not at once: a throttled node is awake just after it has responded. */
	return waited ? MAX(v->due_us, now_us + ROUND_US) : USEC_NEVER;
}

usec_t snitch_survey_step(struct snitch_survey *v, uint32_t count, bool any_slow, usec_t now_us)
{
	KV_ASSERT(v->rounds_left > 0 && v->credit > 0);
	uint32_t left = count > 1 && v->overloaded > count / 2 ? 0 : v->rounds_left - 1;
	v->rounds_left = any_slow ? SURVEY_ROUNDS : left;
	if (v->rounds_left == 0) {
		v->due_us = now_us + SURVEY_REST_US;
		return USEC_NEVER;
	}
	v->credit = any_slow ? 0 : v->credit - 1;
	v->due_us = now_us + (any_slow ? ROUND_SLOW_US : ROUND_US) * MAX(count / ROUND_NODES, 1u);
	return v->credit > 0 ? v->due_us : USEC_NEVER;
}
