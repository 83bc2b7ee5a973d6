/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/cluster/survey.h"

#include <kv/admin.h>
#include <poll.h>

#include "base/clock.h"
#include "cli/cluster/each_node.h"
#include "health/skew.h"
#include "schema/stored.h"

enum {
	NOTICE_MS = 2500, /* within which nodes suspect a peer that has failed, and report that */
	ASK_AGAIN_MS = 200,
	GLANCE_MS = 500,
};

struct asking {
	struct ctl *ctl;
	struct survey *survey;
};

static void ask(void *arg, size_t i)
{
	const struct asking *asking = arg;
	struct survey *s = asking->survey;
	struct kv_node_status *answer = NULL;
	s->errors[i].status = KV_UNAVAILABLE;
	if (s->nodes[i].state == KV_NODE_REMOVED)
		return; /* nobody is there any more */
	s->asked_us[i] = clock_wall_us();
	if (kv_status_get(asking->ctl->client, s->nodes[i].uuid, ctl_timeout_ms(asking->ctl), &answer,
			  &s->errors[i]) == KV_OK)
		s->answers[i] = answer;
	s->answered_us[i] = clock_wall_us();
}

/** A node that has cost a timeout is not asked again. */
static void ask_again(void *arg, size_t i)
{
	struct survey *s = ((const struct asking *)arg)->survey;
	if (!s->answers[i] && s->answered_us[i] - s->asked_us[i] > ASK_AGAIN_MS * USEC_PER_MSEC)
		return;
	kv_node_status_free(TAKE_PTR(s->answers[i]));
	ask(arg, i);
}

/** True if some node has the one at place AT up, or at least gets its heartbeats. */
static bool is_heard(const struct survey *s, size_t at)
{
	for (size_t i = 0; i < s->node_count; i++) {
		if (survey_peer_counter(s, i, at, "one_way") != 0)
			return true;

		for (size_t j = 0; s->answers[i] && j < s->answers[i]->peer_count; j++) {
			const struct kv_peer_status *peer = &s->answers[i]->peers[j];
			if (peer->node == s->nodes[at].index && peer->state == KV_PEER_UP)
				return true;
		}
	}
	return false;
}

/** Returns whether there are any. */
static bool find_out_of_reach(struct survey *s)
{
	bool any = false;
	for (size_t i = 0; i < s->node_count; i++) {
		bool silent = !s->answers[i] && s->errors[i].status != KV_NOT_READY;
		s->out_of_reach[i] = silent && s->nodes[i].state != KV_NODE_REMOVED && is_heard(s, i);
		any |= s->out_of_reach[i];
	}
	return any;
}

static void ask_all(struct ctl *ctl, struct survey *s)
{
	struct asking asking = {.ctl = ctl, .survey = s};
	usec_t asked_us = clock_mono_us(), noticed_us = asked_us + NOTICE_MS * USEC_PER_MSEC;
	each_node(s->node_count, ask, &asking);
	while (find_out_of_reach(s) && asked_us < noticed_us) {
		poll(NULL, 0, ASK_AGAIN_MS);
		asked_us = clock_mono_us();
		each_node(s->node_count, ask_again, &asking);
	}
}

void survey_reach_words(const struct survey *s, size_t i, struct buf *out)
{
	KV_ASSERT(s->out_of_reach[i]);
	buf_printf(out, "%s is up, as other nodes report, but kvctl cannot reach it at %s", s->nodes[i].name,
		   s->nodes[i].client_address);
}

/** The error of a node that denied the request, if none answered. Such a cluster must not be shown as down. */
static const struct kv_error *find_denial(const struct survey *s)
{
	const struct kv_error *denial = NULL;
	for (size_t i = 0; i < s->node_count; i++) {
		if (s->answers[i])
			return NULL;
		if (s->errors[i].status == KV_DENIED)
			denial = &s->errors[i];
	}
	return denial;
}

/** True, with the error in RET, if the nodes seem down because another cluster has taken their place. */
static bool is_replaced(struct ctl *ctl, const struct survey *s, struct kv_error *ret)
{
	bool suspected = false;
	for (size_t i = 0; i < s->node_count; i++) {
		if (s->answers[i])
			return false;
		suspected |= s->errors[i].status == KV_WRONG_CLUSTER;
	}
	return suspected && kv_ping(ctl->client, NULL, ctl_timeout_ms(ctl), NULL, ret) == KV_WRONG_CLUSTER;
}

/** A node refuses its map with NOT_READY also while it loads its catalog. Only one in no cluster then answers STATUS. */
static enum kv_status explain_no_map(struct ctl *ctl, struct kv_error *err)
{
	struct kv_node_status *answer = NULL;
	bool alone = kv_status_get(ctl->client, NULL, ctl_timeout_ms(ctl), &answer, NULL) == KV_OK &&
		     answer->map_epoch == 0;
	kv_node_status_free(answer);
	if (alone)
		return KV_NOT_READY;
	if (err)
		*err = (struct kv_error){.status = KV_UNAVAILABLE,
					 .message = "the node is still starting; try again shortly"};
	return KV_UNAVAILABLE;
}

enum kv_status survey_take(struct ctl *ctl, struct survey *ret, struct kv_error *err)
{
	struct survey s = {0};
	enum kv_status status = kv_cluster_info(ctl->client, &s.cluster, err);
	if (status == KV_NOT_READY)
		return explain_no_map(ctl, err);
	if (status == KV_OK)
		status = kv_nodes(ctl->client, &s.nodes, &s.node_count, err);
	if (status == KV_OK)
		status = kv_regions_get(ctl->client, &s.regions, err);
	if (status != KV_OK) {
		kv_nodes_free(s.nodes);
		return status;
	}
	s.answers = xcalloc(s.node_count, sizeof(struct kv_node_status *));
	s.errors = xcalloc(s.node_count, sizeof *s.errors);
	s.asked_us = xcalloc(s.node_count, sizeof *s.asked_us);
	s.answered_us = xcalloc(s.node_count, sizeof *s.answered_us);
	s.out_of_reach = xcalloc(s.node_count, sizeof *s.out_of_reach);
	ask_all(ctl, &s);
	struct kv_error replaced;
	const struct kv_error *refusal = is_replaced(ctl, &s, &replaced) ? &replaced : find_denial(&s);
	if (refusal) {
		status = refusal->status;
		if (err)
			*err = *refusal;
		survey_release(&s);
		return status;
	}
	*ret = s;
	return KV_OK;
}

bool survey_tell_reach(struct ctl *ctl)
{
	CLEANUP(survey_release) struct survey s = {0};
	bool any = false, known = survey_take(ctl, &s, NULL) == KV_OK;
	for (size_t i = 0; known && i < s.node_count; i++) {
		if (!s.out_of_reach[i])
			continue;
		CLEANUP(buf_release) struct buf words = BUF_INIT;
		survey_reach_words(&s, i, &words);
		ctl_say(ctl, "%s; this command needs that address", buf_cstr(&words));
		any = true;
	}
	return any;
}

static void glance(void *arg, size_t i)
{
	const struct asking *asking = arg;
	struct survey *s = asking->survey;
	s->asked_us[i] = clock_wall_us();
	if (kv_status_get(asking->ctl->client, s->nodes[i].uuid, GLANCE_MS, &s->answers[i], NULL) != KV_OK)
		s->answers[i] = NULL;
	s->answered_us[i] = clock_wall_us();
}

/** A survey of the nodes that respond at once, without errors and out_of_reach. S is zeroed. */
static bool glance_at_all(struct ctl *ctl, struct survey *s)
{
	if (kv_cluster_info(ctl->client, &s->cluster, NULL) != KV_OK ||
	    kv_nodes(ctl->client, &s->nodes, &s->node_count, NULL) != KV_OK)
		return false;
	s->answers = xcalloc(s->node_count, sizeof(struct kv_node_status *));
	s->asked_us = xcalloc(s->node_count, sizeof *s->asked_us);
	s->answered_us = xcalloc(s->node_count, sizeof *s->answered_us);
	each_node(s->node_count, glance, &(struct asking){.ctl = ctl, .survey = s});
	return true;
}

/** Asking the nodes would tell as well, but each would audit a denial. */
static bool may_see_status(struct ctl *ctl)
{
	struct kv_login *login = NULL;
	if (kv_whoami(ctl->client, ctl_timeout_ms(ctl), &login, NULL) != KV_OK)
		return true;

	bool may = !login->auth_enabled;
	for (size_t i = 0; i < login->role_count; i++) {
		const char *role = login->roles[i];
		may |= strcmp(role, "admin") == 0 || strcmp(role, "backup") == 0 || strcmp(role, "monitor") == 0;
	}
	kv_login_free(login);
	return may;
}

void survey_warn_of_lone_writes(struct ctl *ctl)
{
	if (!may_see_status(ctl)) {
		ctl_say(ctl,
			"warning: during or just after an outage, acknowledged writes that one node holds may be missing; kvctl can check that only with the role monitor");
		return;
	}

	CLEANUP(survey_release) struct survey s = {0};
	if (!glance_at_all(ctl, &s))
		return;
	for (size_t i = 0; i < s.node_count; i++) {
		const struct kv_node_status *answer = s.answers[i];
		uint32_t owed = 0;
		for (size_t j = 0; answer && j < answer->peer_count; j++)
			owed += answer->peers[j].hints_pending > 0 || answer->peers[j].partitions_dirty > 0;
		if (2 * owed > s.cluster.replicas || survey_waiting_writes(answer) > 0)
			ctl_say(ctl,
				"warning: %s is still handing over acknowledged writes, which may be missing; repeat this when kvctl status shows no hints and no held writes",
				s.nodes[i].name);
	}
}

void survey_release(struct survey *s)
{
	for (size_t i = 0; i < s->node_count; i++)
		kv_node_status_free(s->answers[i]);
	free(s->answers);
	free(s->errors);
	free(s->out_of_reach);
	free(s->asked_us);
	free(s->answered_us);
	kv_nodes_free(s->nodes);
	kv_regions_free(s->regions);
}

const char *survey_region(const struct survey *s, size_t i)
{
	uint16_t index = s->nodes[i].index;
	return s->regions && index < s->regions->node_count ? s->regions->node_regions[index] : "";
}

size_t survey_position(const struct survey *s, uint16_t index)
{
	size_t i = 0;
	while (i < s->node_count && s->nodes[i].index != index)
		i++;
	return i;
}

uint64_t survey_counter(const struct kv_node_status *answer, const char *name)
{
	for (size_t i = 0; answer && i < answer->counter_count; i++) {
		if (strcmp(answer->counters[i].name, name) == 0)
			return answer->counters[i].value;
	}
	return 0;
}

uint64_t survey_peer_counter(const struct survey *s, size_t i, size_t peer, const char *what)
{
	char name[64];
	snprintf(name, sizeof name, "peer_%u_%s", s->nodes[peer].index, what);
	return survey_counter(s->answers[i], name);
}

uint64_t survey_waiting_writes(const struct kv_node_status *answer)
{
	uint64_t count = 0;
	for (enum stored_kind kind = 0; kind < STORED_UNKNOWN; kind++) {
		if (stored_rules(kind)->backup == ON_BACKUP_HOLD)
			count += survey_counter(answer, stored_rules(kind)->health);
	}
	return count;
}

uint64_t survey_silent_ms(const struct survey *s, size_t i)
{
	uint64_t silent_ms = 0;
	for (size_t other = 0; other < s->node_count; other++)
		silent_ms = MAX(silent_ms, survey_peer_counter(s, other, i, "silent_ms"));
	return silent_ms;
}

bool survey_clock(const struct survey *s, size_t i, int64_t *ret_ms, uint64_t *ret_error_ms)
{
	uint64_t told_ms = survey_counter(s->answers[i], "wall_clock_ms");
	uint64_t took_us = s->answered_us[i] - s->asked_us[i];
	uint64_t middle_ms = (s->asked_us[i] + took_us / 2) / USEC_PER_MSEC;
	if (told_ms == 0 || s->answered_us[i] < s->asked_us[i])
		return false;
	*ret_ms = (int64_t)(told_ms - middle_ms);
	*ret_error_ms = took_us / 2 / USEC_PER_MSEC + 1;
	return true;
}

bool survey_agreed_clock(struct ctl *ctl, struct agreed_clock *ret)
{
	CLEANUP(survey_release) struct survey s = {0};
	if (!may_see_status(ctl) || !glance_at_all(ctl, &s))
		return false;

	CLEANUP(free_ptr) int64_t *clocks = xcalloc(s.node_count, sizeof *clocks);
	size_t count = 0, members = 0;
	for (size_t i = 0; i < s.node_count; i++) {
		if (s.nodes[i].state != KV_NODE_REMOVED)
			members++;
		if (survey_clock(&s, i, &clocks[count], &(uint64_t){0}))
			count++;
	}
	if (count == 0)
		return false;

	int64_t ahead_ms = skew_agreed(clocks, count, KV_CLOCK_DRIFT_MAX_MS, /* preferred_ms= */ 0);
	size_t agreeing = 0;
	for (size_t i = 0; i < count; i++) {
		if (llabs(clocks[i] - ahead_ms) <= KV_CLOCK_DRIFT_MAX_MS)
			agreeing++;
	}

	*ret = (struct agreed_clock){.ahead_ms = ahead_ms, .has_quorum = agreeing > 1 && agreeing > members / 2};
	return true;
}

const struct kv_peer_status *survey_myself(const struct kv_node_status *answer)
{
	for (size_t i = 0; answer && i < answer->peer_count; i++) {
		if (answer->peers[i].state == KV_PEER_MYSELF)
			return &answer->peers[i];
	}
	return NULL;
}
