/* SPDX-License-Identifier: Apache-2.0 */
#include "client/engine/progress.h"

enum { DOUBLINGS_MAX = 2 };

/* How much of a wait each sign may account for. */
static const usec_t limits_us[PROGRESS_SIGNS] = {
	[PROGRESS_AHEAD] = USEC_NEVER,
	[PROGRESS_BYTES] = 5 * USEC_PER_MINUTE,
	[PROGRESS_LOGIN] = 10 * USEC_PER_SEC,
	[PROGRESS_BUSY] = 30 * USEC_PER_SEC,
};

bool progress_note(struct progress *p, enum progress_sign sign, usec_t at_us)
{
	KV_ASSERT(sign < PROGRESS_SIGNS);
	if (at_us <= p->moved_us)
		return false;

	if (p->spent_us[sign] >= limits_us[sign])
		return false;

	p->spent_us[sign] += at_us - p->moved_us;
	p->moved_us = p->earned_us = at_us;
	p->lost_us = 0;
	if (p->kind == TIMEOUT_FIXED_BUT_FOR_BYTES)
		return sign == PROGRESS_BYTES;
	return p->kind == TIMEOUT_DEFAULT;
}

struct progress_credit progress_credit_without_quorum(const struct progress *p, usec_t at_us, usec_t timeout_us)
{
	usec_t earned_us = MIN(at_us, MAX(p->earned_us, at_us - MIN(at_us, p->lost_us)));
	return (struct progress_credit){.moved_us = MIN(at_us, earned_us + timeout_us), .earned_us = earned_us};
}

bool progress_note_credit(struct progress *p, struct progress_credit credit)
{
	KV_ASSERT(credit.earned_us <= credit.moved_us);
	usec_t earned_us = MAX(p->earned_us, credit.earned_us), lost_us = p->lost_us;
	bool starts_again = progress_note(p, PROGRESS_AHEAD, credit.moved_us);

	p->earned_us = earned_us;
	if (credit.earned_us < credit.moved_us)
		p->lost_us = lost_us;
	return starts_again;
}

bool progress_note_wasted_try(struct progress *p, usec_t took_us, usec_t timeout_us)
{
	KV_ASSERT(p->doublings <= DOUBLINGS_MAX);
	if (p->kind != TIMEOUT_DEFAULT || p->doublings == DOUBLINGS_MAX)
		return false;

	/* It was not the timeout that ended this try. */
	if (took_us < timeout_us / 2)
		return false;

	p->doublings++;
	return true;
}
