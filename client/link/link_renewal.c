/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A node knows only the certificate that a connection began with, so it would warn of its expiry long after a renewal. This replaces
 * such connections, one at a time. A connection closes only when no response is owed, so no write comes into doubt.
 */
#include "client/link/link_inside.h"

#define LOOK_US      (10 * USEC_PER_SEC)
#define NEXT_LINK_US (2 * USEC_PER_SEC)
#define HOLD_US      (200 * USEC_PER_MSEC) /* how long new requests may wait for the responses to earlier ones */
#define HOLD_STEP_US (2 * USEC_PER_MSEC)

static struct link *find_outdated(struct link_set *set)
{
	for (uint32_t i = 0; i < set->count; i++) {
		struct link *link = set->all[set->renewal_next++ % set->count];
		if (link_is_open(link) && tls_is_renewed(set->tls, &link->transport))
			return tls_reload(set->tls, /* node= */ NULL, NULL) == KV_OK ? link : NULL;
	}
	return NULL;
}

/** The queued requests wait for the new connection. */
static void reconnect(struct link *link)
{
	for (struct hmap_node *node; (node = hmap_first(&link->sent));) {
		struct link_try *t = container_of(node, struct link_try, by_id);
		KV_ASSERT(is_poll(t));
		link_forget_sent(link, t);
		link->set->events->returned(t);
	}

	report_event(link->set->config, KV_LOG_INFO, "connection.closed",
		     "connecting to %s again, with the renewed certificate", link->address);
	link_close(link);
	link->probe_wanted = true;
}

static void on_look(struct timer *timer)
{
	struct link_set *set = container_of(timer, struct link_set, renewal_timer);
	if (!set->renewing) {
		set->renewing = find_outdated(set);
		set->renewing_until_us = clock_mono_us() + HOLD_US;
	}

	struct link *link = set->renewing;
	usec_t now_us = clock_mono_us();
	if (!link) {
		timer_set(set, timer, now_us + LOOK_US);
		return;
	}

	bool is_quiet = link_is_open(link) && link_owed_count(link) == 0 && link->output.size == 0;
	if (!is_quiet && link_is_open(link) && now_us < set->renewing_until_us) {
		timer_set(set, timer, now_us + HOLD_STEP_US);
		return;
	}

	if (is_quiet)
		reconnect(link);
	set->renewing = NULL;
	link_mark_dirty(link);
	timer_set(set, timer, now_us + (is_quiet ? NEXT_LINK_US : LOOK_US));
}

void link_watch_renewal(struct link_set *set)
{
	if (!set->config->cert_file[0] || set->renewal_timer.fire)
		return;
	set->renewal_timer.fire = on_look;
	timer_set(set, &set->renewal_timer, clock_mono_us() + LOOK_US);
}
