/* SPDX-License-Identifier: Apache-2.0 */
#include "server/redis/program/resp_series.h"

enum { STREAK_MIN = 8 };

struct script_command resp_series_next(struct resp_series *s, const struct script_command *asked)
{
	struct script_command next = *asked;
	if (!asked->is_series || asked->argc < 2 || asked->argc - 1 > s->told_count)
		return next;
	KV_ASSERT(s->checked < asked->argc - 1);
	s->reported = asked;
	s->argv[0] = asked->argv[0];
	s->argv[1] = asked->argv[1 + s->checked];
	next.argv = s->argv;
	next.argc = ARRAY_SIZE(s->argv);
	return next;
}

static bool says(struct slice reply, bool existed)
{
	return slice_equal(reply, slice_str(existed ? ":1\r\n" : ":0\r\n"));
}

const struct script_command *resp_series_answer(struct resp_series *s, struct script_run *run,
						struct resp_deletions *d, struct slice reply)
{
	uint32_t deleted = d ? resp_deletions_count(d) : 0;
	s->streak = deleted == s->deleted + 1 && (says(reply, true) || says(reply, false)) ? s->streak + 1 : 0;
	s->deleted = deleted;
	if (s->reported) {
		KV_ASSERT(d);
		if (!says(reply, s->told[s->checked]))
			resp_deletions_mistold(d);
		if (++s->checked < s->reported->argc - 1)
			return s->reported;
	}
	uint32_t count = MIN(s->streak, SCRIPT_SERIES_MAX);
	bool tells = !s->reported && count >= STREAK_MIN && resp_deletions_forecast(d, count, s->told);
	s->told_count = tells ? count : 0;
	s->reported = NULL;
	s->checked = 0;
	script_answer_ahead(run, reply, s->told, s->told_count);
	return NULL;
}
