/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/cluster/change_start.h"

#include "cli/cluster/change.h"
#include "cli/cluster/staged.h"
#include "cli/text/text.h"

enum { COMMIT_TRIES = 20 }; /* running moves change the map several times a second */

/** What change_wait needs to know of a change that has begun. */
struct started {
	uint64_t epoch; /* 0: nothing was staged */
	uint32_t moves;
};

static void plan_free_ptr(struct kv_plan **plan) { kv_plan_free(*plan); }

/** Reads the newest plan and what is staged in it. *PLAN is replaced, and is the caller's even after an error. */
static enum kv_status look(struct ctl *ctl, struct kv_plan **plan, struct staged *staged, struct kv_error *err)
{
	kv_plan_free(TAKE_PTR(*plan));
	enum kv_status status = kv_plan_get(ctl->client, ctl_timeout_ms(ctl), plan, err);
	return status == KV_OK ? staged_read(ctl, (*plan)->epoch, staged, err) : status;
}

static int refuse_others(struct ctl *ctl, struct staged *staged)
{
	ctl_say(ctl,
		"other changes are staged (%s), so nothing was committed; review them with kvctl cluster plan, then commit or discard them",
		buf_cstr(&staged->words));
	return status_exit_code(KV_REFUSED);
}

static int check_room(struct ctl *ctl, const struct disk_reports *disks, const struct kv_plan *plan)
{
	CLEANUP(buf_release) struct buf shortage = BUF_INIT;
	change_append_shortage(ctl, disks, plan, &shortage);
	if (shortage.size == 0 || ctl->args.force)
		return 0;
	ctl_say(ctl,
		"%s; nothing was committed. Free disk space or add a node first. With --force the change starts, and its moves wait for space",
		buf_cstr(&shortage));
	return status_exit_code(KV_REFUSED);
}

static struct started announce(struct ctl *ctl, const struct disk_reports *disks, const struct kv_plan *plan)
{
	CLEANUP(buf_release) struct buf size = BUF_INIT;
	unsigned unknown = 0;
	for (size_t i = 0; i < plan->node_count; i++)
		unknown += plan->nodes[i].moves_in > 0 && disks->of[plan->nodes[i].node].size == 0;
	text_append_size(&size, plan->bytes);
	ctl_say(ctl, "committed: %u partition%s to move, %s to copy", plan->moves, text_plural(plan->moves),
		buf_cstr(&size));
	if (unknown > 0)
		ctl_say(ctl, "the disk space of %u receiving node%s is unknown, and was not checked", unknown,
			text_plural(unknown));
	return (struct started){.epoch = plan->epoch + 1, .moves = plan->moves};
}

/** OWN is what must be staged, or NULL for whatever is staged now. */
static int commit(struct ctl *ctl, const char *own, struct started *ret)
{
	CLEANUP(plan_free_ptr) struct kv_plan *plan = NULL;
	CLEANUP(staged_release) struct staged shown = {0}, now = {0};
	struct disk_reports disks;
	struct kv_error err;
	*ret = (struct started){0};
	if (look(ctl, &plan, &shown, &err) != KV_OK)
		return ctl_fail(ctl, NULL, &err);
	if (shown.words.size == 0) {
		ctl_say(ctl, "no change is staged");
		return 0;
	}
	if (own && !slice_equal(slice_str(own), slice_of(shown.words.data, shown.own_size)))
		return refuse_others(ctl, &shown);
	ctl_say(ctl, "changes: %s", buf_cstr(&shown.words));
	disk_reports_take(ctl, &disks);
	for (int tries = 1;; tries++) {
		int code = check_room(ctl, &disks, plan);
		if (code != 0)
			return code;
		uint64_t epoch = ctl->args.epoch ? ctl->args.epoch : plan->epoch;
		if (kv_changes_commit(ctl->client, epoch, ctl_timeout_ms(ctl), &err) == KV_OK)
			break;
		if (err.status != KV_CONFLICT || ctl->args.epoch || tries == COMMIT_TRIES)
			return ctl_fail(ctl, NULL, &err);
		const struct kv_error conflict = err;
		if (look(ctl, &plan, &now, &err) != KV_OK)
			return ctl_fail(ctl, NULL, &err);
		if (!slice_equal(buf_slice(&now.words), buf_slice(&shown.words)))
			return ctl_fail(ctl, NULL, &conflict);
	}
	*ret = announce(ctl, &disks, plan);
	return 0;
}

int change_commit(struct ctl *ctl)
{
	struct started started;
	int code = commit(ctl, /* own= */ NULL, &started);
	if (code == 0 && ctl->args.wait)
		return change_wait(ctl, started.epoch, started.moves);
	if (code == 0 && started.epoch != 0)
		ctl_say(ctl, "follow the progress with kvctl move ls");
	return code;
}

int change_commit_own(struct ctl *ctl, const char *own)
{
	struct started started;
	int code = commit(ctl, own, &started);
	return code != 0 ? code : change_wait(ctl, started.epoch, started.moves);
}

int change_check_none_staged(struct ctl *ctl)
{
	CLEANUP(plan_free_ptr) struct kv_plan *plan = NULL;
	CLEANUP(staged_release) struct staged staged = {0};
	struct kv_error err;
	if (look(ctl, &plan, &staged, &err) != KV_OK)
		return ctl_fail(ctl, NULL, &err);
	return staged.words.size > 0 ? refuse_others(ctl, &staged) : 0;
}

/** For a dead node. */
static int stage_and_commit(struct ctl *ctl, uint16_t node, const char *name, struct started *ret)
{
	CLEANUP(buf_release) struct buf own = BUF_INIT;
	struct kv_error err;
	int code = change_check_none_staged(ctl);
	if (code != 0)
		return code;
	if (kv_node_remove(ctl->client, node, /* gone= */ true, ctl_timeout_ms(ctl), &err) != KV_OK)
		return ctl_fail(ctl, name, &err);
	buf_printf(&own, "%s is gone", name);
	code = commit(ctl, buf_cstr(&own), ret);
	if (code != 0)
		ctl_say(ctl, "the removal of %s may still be staged; kvctl node keep %s cancels it", name, name);
	return code;
}

static int drain(struct ctl *ctl, uint16_t node, const char *name, struct started *ret)
{
	CLEANUP(plan_free_ptr) struct kv_plan *plan = NULL;
	struct disk_reports disks;
	struct kv_error err;
	enum kv_status status = KV_CONFLICT;
	disk_reports_take(ctl, &disks);
	for (int tries = 0; tries < COMMIT_TRIES && status == KV_CONFLICT; tries++) {
		kv_plan_free(TAKE_PTR(plan));
		status = kv_plan_drain(ctl->client, node, ctl_timeout_ms(ctl), &plan, &err);
		if (status != KV_OK)
			break;
		int code = check_room(ctl, &disks, plan);
		if (code != 0)
			return code;
		status = kv_node_drain(ctl->client, node, plan->epoch, ctl_timeout_ms(ctl), &err);
	}
	if (status != KV_OK)
		return ctl_fail(ctl, name, &err);
	*ret = announce(ctl, &disks, plan);
	/* A plan leaves out a node that has left already, and then no further map follows. */
	bool listed = false;
	for (size_t i = 0; i < plan->node_count; i++)
		listed |= plan->nodes[i].node == node;
	ret->epoch -= !listed;
	return 0;
}

/** The moves also end if another operator keeps the node. */
static int check_left(struct ctl *ctl, uint16_t node, const char *name)
{
	struct kv_node *nodes;
	size_t count;
	struct kv_error err;
	if (kv_nodes(ctl->client, &nodes, &count, &err) != KV_OK)
		return ctl_fail(ctl, NULL, &err);
	bool stays = node < count && nodes[node].state != KV_NODE_REMOVED && ctl_names_node(name, &nodes[node]);
	kv_nodes_free(nodes);
	if (stays)
		ctl_say(ctl, "%s is still in the cluster: its removal was cancelled meanwhile; see kvctl node ls",
			name);
	return stays ? status_exit_code(KV_REFUSED) : 0;
}

int change_remove(struct ctl *ctl, uint16_t node, const char *name, bool gone)
{
	struct started started = {0};
	int code = gone ? stage_and_commit(ctl, node, name, &started) : drain(ctl, node, name, &started);
	if (code == 0)
		code = change_wait(ctl, started.epoch, started.moves);
	return code != 0 ? code : check_left(ctl, node, name);
}
