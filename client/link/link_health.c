/* SPDX-License-Identifier: Apache-2.0 */
/* A link's failure detector: pauses after failures, suspicion, probes, the keep-alive of parked polls, and verifying quiet connections. */
#include "client/link/link_inside.h"

#include <netinet/in.h>
#include <netinet/tcp.h>

enum {
	PAUSE_FIRST_MS = 100,
	PAUSE_MAX_MS = 2000,
	GIVE_UP_COUNTS_MS = 100, /* who waits less learns nothing about the node */
	POLL_SILENCE_MS = 1000,  /* of a node until it is pinged, and again until its polls move on */
	PATIENCE_MIN_MS = 100,   /* silence of a node that owes an answer, until it is suspect */
	QUORUMS_ASK_MS = 50,     /* between two rounds of PINGs for the quorums */
	ESTABLISHED_OPERATIONS = 3,
	QUICK_IN_FLIGHT_MAX = 32,
	TRANSFER_STILL_MS = 500, /* without progress, until a transfer has stalled */
	UPLOAD_FRESH_MS = 20,    /* the kernel is not asked again sooner */
};

usec_t link_backoff_until_us(struct link *link, uint32_t doublings)
{
	usec_t cap_us = MIN((usec_t)PAUSE_FIRST_MS << MIN(doublings, 8u), (usec_t)PAUSE_MAX_MS) * USEC_PER_MSEC;
	return clock_mono_us() + cap_us / 2 + rng_below(&link->set->rng, cap_us / 2);
}

void link_pause(struct link *link, uint32_t doublings)
{
	link->paused_until_us = link_backoff_until_us(link, doublings);
}

void link_note_failure(struct link *link)
{
	link->failures++;
	if (link->failures >= LINK_FAILURES_MAX)
		link_pause(link, link->failures - LINK_FAILURES_MAX);
}

void link_note_silence(struct link *link, usec_t since_us)
{
	usec_t now_us = clock_mono_us();
	if (now_us - since_us >= GIVE_UP_COUNTS_MS * USEC_PER_MSEC)
		link_note_failure(link);
	link->suspect = true;
	link_probe(link, now_us);
}

usec_t link_patience_us(const struct link *link)
{
	return MAX(latency_high_us(&link->latency), PATIENCE_MIN_MS * USEC_PER_MSEC);
}

static bool is_suspect(const struct link *link, usec_t now_us)
{
	return link->suspect || (link->owed_since_us != 0 && now_us > link->owed_since_us + link_patience_us(link));
}

static enum link_health health_by_speed(const struct link *link)
{
	if (link->snitch.grade == SNITCH_FINE || !link_is_open(link))
		return LINK_HEALTHY;
	return link_lags(link) ? LINK_LATE : LINK_SLOW;
}

enum link_health link_health(const struct link *link, usec_t now_us)
{
	if (link->draining || now_us < link->paused_until_us)
		return LINK_FAILING;
	if (!is_suspect(link, now_us))
		return health_by_speed(link);
	bool missed_probe = link->pinged_us != 0 && now_us > link->pinged_us + link_patience_us(link);
	return missed_probe || (link->suspect && !link_is_open(link)) ? LINK_FAILING : LINK_LATE;
}

static bool probe_is_due(const struct link *link, usec_t now_us)
{
	if (!link_is_open(link))
		return link->state == LINK_IDLE && now_us >= link->probe_at_us;
	/* A proxy may keep a connection open that leads nowhere: after a long silence a new one is tried. */
	return link->pinged_us == 0 ||
	       (link->sent.count == 0 && now_us > link->pinged_us + LINK_DEAD_PEER_MS * USEC_PER_MSEC);
}

void link_probe(struct link *link, usec_t now_us)
{
	if (!is_suspect(link, now_us) || !probe_is_due(link, now_us))
		return;
	link->suspect = true;
	link->probe_wanted = true;
	link_mark_dirty(link);
}

bool link_keep_alive(struct link *link, usec_t now_us)
{
	usec_t silence_us = MAX(POLL_SILENCE_MS * USEC_PER_MSEC, link_patience_us(link));
	if (link->pinged_us != 0)
		return now_us <= link->pinged_us + silence_us;
	if (now_us > link->heard_us + silence_us) {
		link->probe_wanted = true;
		link_mark_dirty(link);
	}
	return link_is_open(link) || now_us <= link->heard_us + 2 * silence_us; /* a draining link is not pinged */
}

static void on_unverified(struct timer *timer)
{
	struct link *link = container_of(timer, struct link, timer);
	KV_ASSERT(link->verifying);
	for (struct hmap_node *node; (node = hmap_first(&link->sent));) {
		struct link_try *t = container_of(node, struct link_try, by_id);
		KV_ASSERT(!t->writes);
		link_forget_sent(link, t);
		link->set->events->returned(t);
	}
	link_requeue(link);
	link_break(link, KV_UNAVAILABLE, "the idle connection to %s no longer responds", link->address);
	link->suspect = link->probe_wanted = true;
	link_mark_dirty(link);
}

static bool is_quiet(const struct link *link)
{
	return link->sent.count == 0 && link_is_open(link) && !link->verifying && link->abandoned == 0 &&
	       clock_mono_us() > link->heard_us + LINK_QUIET_MS * USEC_PER_MSEC;
}

/* A firewall that has forgotten one has probably forgotten all, and trying them in turn would use up the timeout. */
void link_verify(struct link *link)
{
	struct link_set *set = link->set;
	if (!is_quiet(link))
		return;
	for (uint32_t i = 0; i < set->count; i++) {
		struct link *each = set->all[i];
		if (!is_quiet(each))
			continue;
		each->verifying = true;
		each->timer.fire = on_unverified;
		timer_set(set, &each->timer, clock_mono_us() + 2 * link_patience_us(each));
		link_check(each);
	}
}

bool link_is_stuck(const struct link *link, const struct link_try *t)
{
	return link_is_open(link) && link->moved_us < t->queued_us;
}

bool link_is_silent(const struct link *link, usec_t least_us, usec_t now_us)
{
	usec_t usual_us = MAX(link_patience_us(link), latency_high_us(&link->operation_latency));
	usec_t since_us = MAX(link->heard_us, link->owed_since_us);
	return link_is_open(link) && link_owed_count(link) + link->abandoned > 0 &&
	       now_us > since_us + MAX(least_us, usual_us);
}

static bool is_uploading(const struct link *link)
{
	struct tcp_info info;
	socklen_t size = sizeof info;
	if (transport_unacked_size(&link->transport) < LINK_TRANSFER_SIZE_MIN)
		return false;
	if (getsockopt(link->transport.fd, IPPROTO_TCP, TCP_INFO, &info, &size) != 0)
		return false;

	/* A frozen node closes its window, and then no segment is in flight. */
	return info.tcpi_unacked > 0 && info.tcpi_last_ack_recv < TRANSFER_STILL_MS;
}

bool link_check_upload(struct link *link, usec_t now_us)
{
	if (link->state != LINK_OPEN)
		return false;

	if (now_us >= link->upload_checked_us + UPLOAD_FRESH_MS * USEC_PER_MSEC) {
		link->upload_checked_us = now_us;
		link->is_uploading = is_uploading(link);
	}
	if (link->is_uploading)
		link->bytes_moved_us = now_us;
	return link->is_uploading;
}

bool link_is_sound(const struct link *link, usec_t since_us)
{
	return link_is_open(link) && link->unsound_us <= since_us;
}

bool link_lacks_quorum(const struct link *link)
{
	return link->unsound_us != 0 && link->quorum_us == 0 && link_is_open(link);
}

bool link_serves_only_some_keys(const struct link *link)
{
	const struct map_desc *map = link->set->map;
	return link_lacks_quorum(link) && map && map->node_count > map->replicas;
}

void link_ask_quorums(struct link_set *set, usec_t now_us)
{
	if (now_us < set->quorums_asked_us + QUORUMS_ASK_MS * USEC_PER_MSEC)
		return;

	set->quorums_asked_us = now_us;
	for (uint32_t i = 0; i < set->count; i++) {
		if (!set->all[i]->aside && link_is_open(set->all[i]))
			link_check(set->all[i]);
	}
}

void link_note_quorum(struct link *link, const struct msg_result *pong)
{
	bool has_quorum = !pong->try_other || pong->busy;
	link->unsound_us = pong->try_other ? link->heard_us : 0;
	link->quorum_us = has_quorum && link_is_open(link) ? link->heard_us : 0;

	struct link_set *set = link->set;
	set->quorum_us = 0;
	for (uint32_t i = 0; i < set->count; i++)
		set->quorum_us = MAX(set->quorum_us, set->all[i]->aside ? 0 : set->all[i]->quorum_us);
}

bool link_is_established(const struct link *link)
{
	const struct link *first = link->is_bypass ? link->twin : link;
	return first->operations >= ESTABLISHED_OPERATIONS;
}

bool link_is_quick(const struct link *link, usec_t now_us)
{
	if (!link_is_established(link) || link->set->spread)
		return false;
	return link_owed_count(link) < QUICK_IN_FLIGHT_MAX && !link_is_overloaded(link, now_us);
}
