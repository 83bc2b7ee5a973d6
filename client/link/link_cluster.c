/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Which cluster a client belongs to. An address may have passed to a node of another cluster, so the first to respond must not decide.
 *
 * If the configuration gives the cluster's ID, a node's HELLO decides. If it gives the name, the first link reads its node's map before it opens.
 * Otherwise the endpoints vote with their HELLO, and a link waits before its login. One further endpoint is greeted at once as a
 * witness, and that is enough if it agrees. If it does not, or is late, all are greeted. The cluster with the most votes wins when
 * all have responded, or after VOTE_MS. A tie is refused. A node that is in no cluster has no vote, and does not wait.
 */
#include "client/link/link_inside.h"

#include <stdarg.h>
#include <strings.h>

enum {
	VOTE_MS = 100,  /* from the first vote */
	VOTE_SHARE = 8, /* but no more than this part of the timeout of a request that waits */
};

static bool is_voting(const struct link *link)
{
	const struct link_set *set = link->set;
	return uuid_is_zero(&set->cluster) && !set->config->cluster[0] && set->endpoint_count > 1 &&
	       link->number < set->endpoint_count;
}

static bool awaits_vote(const struct link *link) { return link->hello && link->awaited == OP_HELLO; }

void link_reject(struct link *link, const char *format, ...)
{
	char why[sizeof link->why];
	va_list args;
	va_start(args, format);
	vsnprintf(why, sizeof why, format, args);
	va_end(args);
	if (!link->foreign)
		report_event(link->set->config, KV_LOG_ERROR, "cluster.mismatch", "%s", why);
	link->foreign = true;
	link_break(link, KV_WRONG_CLUSTER, "%s", why);
}

bool link_is_of_other_cluster(const struct link *link, const struct uuid *cluster)
{
	const struct uuid *own = &link->set->cluster;
	return !uuid_is_zero(own) && !uuid_is_zero(cluster) && !uuid_equal(own, cluster);
}

static void link_set_join(struct link_set *set, struct uuid cluster)
{
	if (!uuid_is_zero(&set->cluster))
		return;
	set->cluster = cluster;
	timer_clear(set, &set->vote_timer);
	for (uint32_t i = 0; i < set->count; i++) {
		struct link *link = set->all[i];
		if (link_is_of_other_cluster(link, &link->cluster))
			link_reject(link, OTHER_CLUSTER_TEXT, link->address);
		else if (awaits_vote(link))
			link_admit(link);
	}
}

bool link_check_hello(struct link *link)
{
	struct link_set *set = link->set;
	if (link_is_of_other_cluster(link, &link->cluster)) {
		link_reject(link, OTHER_CLUSTER_TEXT, link->address);
		return false;
	}

	struct uuid wanted;
	if (uuid_is_zero(&link->cluster) || !uuid_parse(set->config->cluster, &wanted))
		return true;

	if (uuid_equal(&wanted, &link->cluster)) {
		link_set_join(set, wanted);
		return true;
	}

	/* A name may look like an ID. Only the map would show that, which is not worth a password. */
	if (!set->config->user[0])
		return true;

	char id[KV_UUID_TEXT_SIZE];
	uuid_format(&link->cluster, id);
	link_reject(link, "%s belongs to the cluster %s, not to %s; correct the endpoints", link->address, id,
		    set->config->cluster);
	return false;
}

bool link_check_map(struct link *link, const struct map_desc *map)
{
	const char *wanted = link->set->config->cluster;
	char id[KV_UUID_TEXT_SIZE];
	uuid_format(&map->cluster, id);
	bool named = !wanted[0] || strcasecmp(id, wanted) == 0 || slice_equal(map->name, slice_str(wanted));
	if (!named)
		link_reject(link, "%s belongs to the cluster \"%.*s\", not to \"%s\"; correct the endpoints",
			    link->address, (int)map->name.size, map->name.size ? (const char *)map->name.data : "",
			    wanted);
	else if (link_is_of_other_cluster(link, &map->cluster))
		link_reject(link, OTHER_CLUSTER_TEXT, link->address);
	else
		link_set_join(link->set, map->cluster);
	return named && uuid_equal(&link->set->cluster, &map->cluster);
}

/* ---- The vote ---- */

static bool is_greeting(const struct link *link)
{
	return link->state == LINK_IDLE ? link->probe_wanted || link->dial_next
					: link->state != LINK_OPEN && !link->hello;
}

static void call_witness(struct link *link)
{
	if (link->state != LINK_IDLE || link->summoned)
		return;
	link->summoned = true;
	link->witness = !link->probe_wanted && link->queue.count == 0;
	link->probe_wanted = true;
	link_mark_dirty(link);
}

void link_vote_prepare(struct link *link)
{
	link->summoned = true;
	if (is_voting(link) && !link->witness)
		call_witness(link->set->all[(link->number + 1) % link->set->endpoint_count]);
}

struct vote_tally {
	const struct link *leader, *rival; /* of the cluster with the most votes, and of another with as many */
	uint32_t votes, votes_for_leader;
	bool pending; /* some endpoint is being greeted */
};

static struct vote_tally count_votes(const struct link_set *set)
{
	struct vote_tally t = {0};
	for (uint32_t i = 0; i < set->endpoint_count; i++) {
		const struct link *link = set->all[i];
		t.pending |= is_greeting(link);
		if (uuid_is_zero(&link->cluster))
			continue;
		uint32_t alike = 0;
		for (uint32_t j = i; j < set->endpoint_count; j++)
			alike += uuid_equal(&set->all[j]->cluster, &link->cluster);
		t.votes++;
		if (alike > t.votes_for_leader) {
			t.leader = link;
			t.rival = NULL;
			t.votes_for_leader = alike;
		} else if (alike == t.votes_for_leader) {
			t.rival = link;
		}
	}
	return t;
}

static void end_vote(struct link_set *set, const struct vote_tally *t)
{
	set->vote_end_us = 0;
	if (t->leader && !t->rival) {
		link_set_join(set, t->leader->cluster);
		return;
	}
	for (uint32_t i = 0; i < set->endpoint_count; i++) {
		set->all[i]->summoned = false;
		if (t->rival && awaits_vote(set->all[i]))
			link_reject(
				set->all[i],
				"%s and %s belong to different clusters; correct the endpoints, or name the cluster",
				t->leader->address, t->rival->address);
	}
}

static void on_vote_timer(struct timer *timer)
{
	struct link_set *set = container_of(timer, struct link_set, vote_timer);
	KV_ASSERT(uuid_is_zero(&set->cluster));
	usec_t now_us = clock_mono_us();
	struct vote_tally t = count_votes(set);
	bool confirmed = t.votes > 1 && t.votes == t.votes_for_leader;
	if (!confirmed && (!t.pending || now_us >= set->vote_widen_us)) {
		for (uint32_t i = 0; i < set->endpoint_count; i++)
			call_witness(set->all[i]);
		t = count_votes(set);
	}
	/* A tie would fail the requests, so they may as well wait for the remaining votes. */
	if (confirmed || !t.pending || (now_us >= set->vote_end_us && !t.rival))
		end_vote(set, &t);
	else if (now_us < set->vote_end_us)
		timer_set(set, timer, now_us < set->vote_widen_us ? set->vote_widen_us : set->vote_end_us);
}

void link_vote_changed(struct link *link)
{
	struct link_set *set = link->set;
	if (!is_voting(link) || set->vote_end_us == 0)
		return;
	set->vote_timer.fire = on_vote_timer;
	timer_set(set, &set->vote_timer, 0);
}

bool link_vote(struct link *link)
{
	struct link_set *set = link->set;
	bool votes = is_voting(link) && !uuid_is_zero(&link->cluster);
	if (votes && set->vote_end_us == 0) {
		usec_t now_us = clock_mono_us(), wait_us = VOTE_MS * USEC_PER_MSEC;
		const struct link_try *first = try_of(send_queue_first(&link->queue));
		if (first)
			wait_us = MIN(wait_us, first->timeout_ms * USEC_PER_MSEC / VOTE_SHARE);
		set->vote_widen_us = now_us + wait_us / 2;
		set->vote_end_us = now_us + wait_us;
	}
	link_vote_changed(link);
	return votes;
}
