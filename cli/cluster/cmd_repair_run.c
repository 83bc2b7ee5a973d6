/* SPDX-License-Identifier: Apache-2.0 */
/* repair run. With --scrub --wait, the replicas are compared after the scrub, because a scrub may correct their Merkle trees. */
#include <poll.h>

#include "base/clock.h"
#include "cli/cluster/change.h"
#include "cli/cluster/commands.h"
#include "cli/cluster/repair_sum.h"
#include "cli/cluster/survey.h"
#include "cli/text/interrupt.h"
#include "cli/text/text.h"

enum {
	POLL_MS = 500,
	/* How long a node may be out of reach, in multiples of --timeout. A repair outlasts a restart, and a scrub does not. */
	REPAIR_PATIENCE = 12,
	SCRUB_PATIENCE = 2,
	/* A node publishes its counters a moment late, so one look may still show those from before the request. */
	SCRUB_IDLE_LOOKS = 2,
};

struct awaited_node {
	const struct kv_node *node;
	uint64_t incarnation; /* when it was asked to scrub */
	usec_t reached_us;
	bool scrubs_all; /* a scrub skips the partitions whose trees are being built */
	unsigned idle_looks;
	bool done;
};

struct repair_run {
	struct ctl *ctl;
	enum kv_repair_what what;
	struct kv_node *nodes;
	size_t node_count;
	struct awaited_node *awaited;
	size_t count;
	usec_t began_us;
};

static void status_free_ptr(struct kv_node_status **status) { kv_node_status_free(*status); }

/* Here and below, an int is 0 or an exit code whose reason was reported. */
static int start_node(const struct repair_run *r, struct awaited_node *a)
{
	CLEANUP(status_free_ptr) struct kv_node_status *status = NULL;
	struct repair_sum sum;
	struct kv_error err;
	*a = (struct awaited_node){.node = a->node, .reached_us = clock_mono_us()};
	if (r->what == KV_REPAIR_SCRUB && r->ctl->args.wait) {
		if (kv_status_get(r->ctl->client, a->node->uuid, ctl_timeout_ms(r->ctl), &status, &err) != KV_OK)
			return ctl_fail(r->ctl, a->node->name, &err);
		a->incarnation = status->incarnation;
	}

	if (repair_ask_node(r->ctl, a->node, r->what, &sum, &err) != KV_OK)
		return ctl_fail(r->ctl, a->node->name, &err);
	a->scrubs_all = sum.sum.building == 0;
	return 0;
}

static bool is_overdue(const struct repair_run *r, const struct awaited_node *a)
{
	usec_t patience = r->what == KV_REPAIR_SCRUB ? SCRUB_PATIENCE : REPAIR_PATIENCE;
	return clock_mono_us() > a->reached_us + patience * ctl_timeout_ms(r->ctl) * USEC_PER_MSEC;
}

static int judge_silence(const struct repair_run *r, const struct awaited_node *a)
{
	struct kv_error err;
	if (kv_ping(r->ctl->client, NULL, ctl_timeout_ms(r->ctl), NULL, &err) == KV_WRONG_CLUSTER)
		return ctl_fail(r->ctl, NULL, &err);
	if (!is_overdue(r, a))
		return 0;

	ctl_say(r->ctl,
		"%s no longer responds, so the repair is incomplete. A node stops when it finds a damaged record: "
		"check its log, and run this again when kvctl status is healthy",
		a->node->name);
	return status_exit_code(KV_UNAVAILABLE);
}

static int judge_scrub(const struct repair_run *r, struct awaited_node *a, const struct kv_repair *repair,
		       const struct kv_node_status *status)
{
	if (repair->corrupt > 0) {
		ctl_say(r->ctl, "%s has a damaged record; see kvctl doctor", a->node->name);
		return status_exit_code(KV_CHECK_FAILED);
	}
	if (status->incarnation != a->incarnation) {
		ctl_say(r->ctl, "%s has restarted during the scrub; check its log, and run this again",
			a->node->name);
		return status_exit_code(KV_UNAVAILABLE);
	}

	a->reached_us = clock_mono_us();
	if (!a->scrubs_all)
		return repair->building == 0 ? start_node(r, a) : 0;

	a->idle_looks = survey_counter(status, "scrub_left") == 0 ? a->idle_looks + 1 : 0;
	a->done = a->idle_looks >= SCRUB_IDLE_LOOKS;
	return 0;
}

/** Two live replicas that cannot reach each other would be waited for forever. */
static int judge_links(const struct repair_run *r, struct awaited_node *a, const struct kv_node_status *status)
{
	for (size_t i = 0; i < status->peer_count && !a->done; i++) {
		const struct kv_peer_status *peer = &status->peers[i];
		if (peer->state != KV_PEER_DOWN || peer->node >= r->node_count ||
		    !repair_includes(&r->nodes[peer->node]))
			continue;
		if (!is_overdue(r, a))
			return 0;

		ctl_say(r->ctl,
			"%s cannot reach %s, so the repair is incomplete; run this again when kvctl status is healthy",
			a->node->name, change_node_name(r->nodes, r->node_count, peer->node));
		return status_exit_code(KV_UNAVAILABLE);
	}
	a->reached_us = clock_mono_us();
	return 0;
}

static int look_at(const struct repair_run *r, struct awaited_node *a)
{
	CLEANUP(status_free_ptr) struct kv_node_status *status = NULL;
	struct repair_sum sum;
	uint64_t since_ms = (clock_mono_us() - r->began_us) / USEC_PER_MSEC;
	a->done = false;
	if (repair_ask_node(r->ctl, a->node, KV_REPAIR_ASK, &sum, NULL) != KV_OK ||
	    kv_status_get(r->ctl->client, a->node->uuid, ctl_timeout_ms(r->ctl), &status, NULL) != KV_OK)
		return judge_silence(r, a);

	if (r->what == KV_REPAIR_SCRUB)
		return judge_scrub(r, a, &sum.sum, status);

	a->done = sum.sum.building == 0 && sum.sum.oldest_ms <= since_ms;
	return judge_links(r, a, status);
}

static int wait_for_nodes(const struct repair_run *r)
{
	interrupt_defer();
	for (size_t last = SIZE_MAX; !interrupt_pending(); poll(NULL, 0, POLL_MS)) {
		size_t done = 0;
		for (size_t i = 0; i < r->count; i++) {
			int code = look_at(r, &r->awaited[i]);
			if (code != 0)
				return code;
			if (r->awaited[i].done)
				done++;
		}

		if (done != last)
			ctl_say(r->ctl, "%zu of %zu node%s %s", done, r->count, text_plural(r->count),
				r->what == KV_REPAIR_SCRUB ? "scrubbed" : "repaired and in sync");
		if (done == r->count)
			return 0;
		last = done;
	}
	ctl_say(r->ctl, "repair continues in the background; follow it with kvctl repair status");
	return INTERRUPT_EXIT_CODE;
}

static int run(struct repair_run *r, enum kv_repair_what what)
{
	int code = 0;
	r->what = what;
	r->began_us = clock_mono_us();
	for (size_t i = 0; i < r->count; i++)
		code = ctl_worse(code, start_node(r, &r->awaited[i]));
	return code == 0 && r->ctl->args.wait ? wait_for_nodes(r) : code;
}

int cmd_repair_run(struct ctl *ctl)
{
	struct repair_run r = {.ctl = ctl};
	struct kv_error err;
	if (!ctl_open(ctl, NULL))
		return ctl_not_open();
	if (kv_nodes(ctl->client, &r.nodes, &r.node_count, &err) != KV_OK)
		return ctl_fail(ctl, NULL, &err);

	r.awaited = xcalloc(r.node_count, sizeof *r.awaited);
	for (size_t i = 0; i < r.node_count; i++) {
		if (repair_includes(&r.nodes[i]))
			r.awaited[r.count++].node = &r.nodes[i];
	}

	int code = run(&r, ctl->args.scrub ? KV_REPAIR_SCRUB : KV_REPAIR_RUN);
	if (code == 0 && !ctl->args.wait)
		ctl_say(ctl, "repair has started on all nodes; follow it with kvctl repair status");
	else if (code == 0 && ctl->args.scrub)
		code = run(&r, KV_REPAIR_RUN);

	free(r.awaited);
	kv_nodes_free(r.nodes);
	return code;
}
