/* SPDX-License-Identifier: Apache-2.0 */
#include "server/status/readiness.h"

static bool is(struct slice value, const char *text) { return slice_equal(value, slice_str(text)); }

const char *readiness_parse(const struct http_request *request, struct readiness_query *ret)
{
	struct readiness_query query = {.level = LEVEL_DEFAULT};
	struct slice value;
	if (http_request_parameter(request, "level", &value)) {
		if (!is(value, "strong") && !is(value, "eventual") && !is(value, "available"))
			return "level must be strong, eventual or available";
		query.level = is(value, "strong") ? LEVEL_STRONG : LEVEL_EVENTUAL;
	}
	if (http_request_parameter(request, "writes", &value)) {
		if (!is(value, "0") && !is(value, "1"))
			return "writes must be 1 or 0";
		query.writes = is(value, "1");
	}
	*ret = query;
	return NULL;
}

bool readiness_serves_eventual(const struct status *s)
{
	const char *why;
	return status_is_fit(s, &why) || (s->stranded && s->joined && s->ready && !s->draining && !s->map_old);
}

/** Appends the reason if some writes at LEVEL are refused. */
static bool refuses_writes(const struct status *s, enum msg_level level, struct buf *out)
{
	KV_ASSERT(s->joined);
	const struct cluster_health *h = &s->health;
	bool is_eventual = level == LEVEL_EVENTUAL;
	/* The node itself holds the writes whose replicas are all away. */
	uint32_t full =
		is_eventual ? h->full + (s->nodes[s->index].disk_low ? h->unreachable : 0) : h->without_room;
	if (s->core.standby)
		buf_append_str(out, HEALTH_STANDBY_TEXT);
	else if (s->numbers.writes_stalled)
		buf_append_str(out, "the node " HEALTH_STALLED_TEXT);
	else if (full > 0)
		cluster_health_room_words(h, full, out);
	else if (!is_eventual && h->without_quorum > 0)
		buf_printf(out, "%u of %u partitions have no quorum", h->without_quorum, h->partitions);
	else
		return false;
	return true;
}

bool readiness_judge(const struct status *s, struct readiness_query query, struct buf *out)
{
	const char *why;
	if (!status_is_fit(s, &why) && !(query.level == LEVEL_EVENTUAL && readiness_serves_eventual(s))) {
		buf_append_str(out, why);
		if (s->core.starting && s->core.awaited != NODE_NONE)
			buf_printf(out, " (waiting for the node with index %u)", s->core.awaited);
		return false;
	}
	if (query.level == LEVEL_STRONG && s->stranded) {
		buf_append_str(out, s->stranded);
		return false;
	}
	if (query.writes && refuses_writes(s, query.level, out))
		return false;
	buf_append_str(out, "ready");
	return true;
}
