/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/cluster/archive_health.h"

#include "cli/cluster/survey.h"

struct archive_health archive_health_of(const struct survey *s)
{
	struct archive_health h = {0};
	uint64_t epoch = 0;
	for (size_t i = 0; i < s->node_count; i++)
		epoch = MAX(epoch, s->answers[i] ? s->answers[i]->map_epoch : 0);
	for (size_t i = 0; i < s->node_count; i++) {
		const struct kv_node_status *answer = s->answers[i];
		if (!answer || answer->map_epoch < epoch)
			continue;
		uint64_t age_ms = survey_counter(answer, "archive_age_ms");
		uint64_t standby_age_ms = survey_counter(answer, "standby_age_ms");
		if (survey_counter(answer, "archived"))
			h.missing = (!h.archived || h.missing) && survey_counter(answer, "archive_missing");
		if (survey_counter(answer, "archived") && (!h.archived || age_ms < h.age_ms)) {
			h.archived = true;
			h.age_ms = age_ms;
			h.marked = survey_counter(answer, "archive_marked") != 0;
			h.interval_ms = survey_counter(answer, "archive_interval_ms");
		}
		h.restore_incomplete |= survey_counter(answer, "restore_incomplete") != 0;
		h.standby |= survey_counter(answer, "standby") != 0;
		if (standby_age_ms != 0 && (h.standby_age_ms == 0 || standby_age_ms < h.standby_age_ms))
			h.standby_age_ms = standby_age_ms;
	}
	return h;
}
