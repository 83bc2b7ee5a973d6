/* SPDX-License-Identifier: Apache-2.0 */
#include "server/status/readiness.h"

static bool is(struct slice value, const char *text) { return slice_equal(value, slice_str(text)); }

/** False unless the parameter NAME is 0, 1 or absent. */
static bool parse_switch(const struct http_request *request, const char *name, bool *ret)
{
	struct slice value;
	if (!http_request_parameter(request, name, &value))
		return true;

	*ret = is(value, "1");
	return *ret || is(value, "0");
}

const char *readiness_parse(const struct http_request *request, struct readiness_query *ret)
{
	struct readiness_query query = {.level = LEVEL_DEFAULT};
	struct slice value;
	if (http_request_parameter(request, "level", &value)) {
		if (!is(value, "strong") && !is(value, "eventual") && !is(value, "available"))
			return "level must be strong, eventual or available";
		query.level = is(value, "strong") ? LEVEL_STRONG : LEVEL_EVENTUAL;
	}
	if (!parse_switch(request, "writes", &query.writes))
		return "writes must be 1 or 0";
	if (!parse_switch(request, "local", &query.local))
		return "local must be 1 or 0";

	/* Local requests are eventual ones. */
	if (query.local && query.level == LEVEL_DEFAULT)
		query.level = LEVEL_EVENTUAL;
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

/** Appends the reason if local requests fail here, or miss what another region wrote during an outage. */
static bool fails_locally(const struct status *s, struct buf *out)
{
	KV_ASSERT(s->joined);
	uint32_t unserved = cluster_health_unserved_locally(&s->health, s->index);
	if (unserved > 0) {
		buf_printf(out, "%u of %u partitions have no local quorum", unserved, s->health.partitions);
		return true;
	}

	for (const struct status_peer *peer = s->core.peers; peer < s->core.peers + s->core.peer_count; peer++) {
		if (peer->owes_region) {
			buf_append_str(out, "the node's region is catching up with region ");
			buf_append_slice(out, s->nodes[peer->index].region);
			return true;
		}
	}
	return false;
}

/** A node that starts has not heard yet what its region has missed, so it is not offered for local requests. */
static bool may_skip_peers(const struct status *s, struct readiness_query query)
{
	return query.level == LEVEL_EVENTUAL && !query.local && readiness_serves_eventual(s);
}

bool readiness_judge(const struct status *s, struct readiness_query query, struct buf *out)
{
	const char *why;
	if (!status_is_fit(s, &why) && !may_skip_peers(s, query)) {
		const struct map_node *awaited = s->core.starting ? status_node(s, s->core.awaited) : NULL;
		buf_append_str(out, why);
		if (awaited)
			buf_printf(out, " (waiting for %.*s)", (int)awaited->name.size,
				   (const char *)awaited->name.data);
		return false;
	}
	if (query.level == LEVEL_STRONG && s->stranded) {
		buf_append_str(out, s->stranded);
		return false;
	}
	if (query.local && fails_locally(s, out))
		return false;
	if (query.writes && refuses_writes(s, query.level, out))
		return false;
	buf_append_str(out, "ready");
	return true;
}
