/* SPDX-License-Identifier: Apache-2.0 */
/* node add, replace, remove, drain, keep, weight, zone; cluster replicas, plan, commit, discard, pause, resume, token; unsafe recover. */
#include <errno.h>
#include <unistd.h>

#include "cli/admin/commands.h"
#include "cli/cluster/change.h"
#include "cli/cluster/change_start.h"
#include "cli/cluster/survey.h"
#include "cli/ctl/output.h"
#include "cli/dev/dev_node.h"
#include "cli/text/json.h"
#include "cli/text/text.h"

/** No other node knows what NAME holds, so it is asked, although it rarely responds. */
static void warn_of_held_writes(struct ctl *ctl, const char *name)
{
	enum { ASK_MS = 500 };
	struct kv_node_status *status = NULL;
	bool known = kv_status_get(ctl->client, name, ASK_MS, &status, NULL) == KV_OK && status->ready;
	uint64_t held = survey_counter(status, "held_writes"), waiting = survey_waiting_writes(status);
	kv_node_status_free(status);
	if (held > 0)
		ctl_say(ctl,
			"%s holds %llu write%s with acks=any, which the commit will lose; to avoid that, let it reach the other nodes and drain it",
			name, (unsigned long long)held, text_plural(held));
	else if (waiting > 0)
		ctl_say(ctl,
			"%s has %llu acknowledged write%s that no quorum has yet, which the commit may lose; to avoid that, let it reach the other nodes and drain it",
			name, (unsigned long long)waiting, text_plural(waiting));
	else if (!known)
		ctl_say(ctl,
			"if %s holds writes with acks=any, the commit will lose them; if its disk is intact, start it and drain it instead",
			name);
}

/** OLD: the name of a dead node in whose place it comes; NULL: beside the others. */
static int add_node(struct ctl *ctl, const char *address, const char *old)
{
	uint16_t replaces = KV_NODE_NONE;
	struct kv_error err;
	int code = 0;
	if (!ctl_open(ctl, NULL))
		return ctl_not_open();
	if (old) {
		replaces = ctl_find_node(ctl, old, &code);
		if (replaces == KV_NODE_NONE)
			return code;
	}
	if (kv_node_add(ctl->client, address, replaces, ctl_timeout_ms(ctl), &err) != KV_OK)
		return ctl_fail(ctl, address, &err);
	if (old)
		warn_of_held_writes(ctl, old);
	ctl_say(ctl, "%s is staged; no data moves until you run kvctl cluster commit", address);
	return change_tell_plan(ctl);
}

int cmd_node_add(struct ctl *ctl) { return add_node(ctl, ctl->operands[0], ctl->args.replace); }

int cmd_node_replace(struct ctl *ctl) { return add_node(ctl, ctl->operands[1], ctl->operands[0]); }

/** Opens the client; gives the node of the first operand, or KV_NODE_NONE with what was said as the exit code. */
static uint16_t open_and_find(struct ctl *ctl, int *ret_code)
{
	*ret_code = 1;
	return ctl_open(ctl, NULL) ? ctl_find_node(ctl, ctl->operands[0], ret_code) : KV_NODE_NONE;
}

int cmd_node_remove(struct ctl *ctl)
{
	struct kv_error err;
	int code = 0;
	uint16_t node = open_and_find(ctl, &code);
	if (node == KV_NODE_NONE)
		return code;
	if (kv_node_remove(ctl->client, node, ctl->args.gone, ctl_timeout_ms(ctl), &err) != KV_OK)
		return ctl_fail(ctl, ctl->operands[0], &err);
	if (ctl->args.gone)
		warn_of_held_writes(ctl, ctl->operands[0]);
	ctl_say(ctl, "the removal of %s is staged; no data moves until you run kvctl cluster commit",
		ctl->operands[0]);
	return change_tell_plan(ctl);
}

int cmd_node_drain(struct ctl *ctl)
{
	int code = 0;
	uint16_t node = open_and_find(ctl, &code);
	if (node == KV_NODE_NONE)
		return code;
	if (ctl->args.plan)
		return change_tell_drain_plan(ctl, node);
	return change_remove(ctl, node, ctl->operands[0], /* gone= */ false);
}

int cmd_node_keep(struct ctl *ctl)
{
	struct kv_error err;
	int code = 0;
	uint16_t node = open_and_find(ctl, &code);
	if (node == KV_NODE_NONE)
		return code;
	if (kv_node_keep(ctl->client, node, ctl_timeout_ms(ctl), &err) != KV_OK)
		return ctl_fail(ctl, ctl->operands[0], &err);
	struct kv_plan *plan;
	if (kv_plan_get(ctl->client, ctl_timeout_ms(ctl), &plan, &err) != KV_OK)
		return ctl_fail(ctl, NULL, &err);
	if (plan->staged)
		ctl_say(ctl, "%s will stay in the cluster once you run kvctl cluster commit", ctl->operands[0]);
	else
		ctl_say(ctl, "%s stays in the cluster", ctl->operands[0]);
	code = change_show_plan(ctl, plan);
	kv_plan_free(plan);
	return code;
}

int cmd_node_weight(struct ctl *ctl)
{
	struct kv_error err;
	uint64_t weight;
	int code = 0;
	if (!text_count(ctl->operands[1], 1, 10000, &weight))
		return ctl_usage(ctl, "\"%s\" is not a weight: expected a number from 1 to 10000",
				 ctl->operands[1]);
	uint16_t node = open_and_find(ctl, &code);
	if (node == KV_NODE_NONE)
		return code;
	if (kv_node_set_weight(ctl->client, node, (uint32_t)weight, ctl_timeout_ms(ctl), &err) != KV_OK)
		return ctl_fail(ctl, ctl->operands[0], &err);
	return change_tell_staged(ctl, CHANGE_SAME_VALUE);
}

int cmd_node_zone(struct ctl *ctl)
{
	struct kv_error err;
	int code = 0;
	uint16_t node = open_and_find(ctl, &code);
	if (node == KV_NODE_NONE)
		return code;
	if (kv_node_set_zone(ctl->client, node, ctl->operands[1], ctl_timeout_ms(ctl), &err) != KV_OK)
		return ctl_fail(ctl, ctl->operands[0], &err);
	return change_tell_staged(ctl, CHANGE_SAME_VALUE);
}

int cmd_cluster_replicas(struct ctl *ctl)
{
	struct kv_error err;
	uint64_t replicas;
	if (!text_count(ctl->operands[0], 1, 7, &replicas) || replicas % 2 == 0)
		return ctl_usage(
			ctl,
			"\"%s\" is not a replication factor: expected 1, 3, 5 or 7. An even number tolerates "
			"no more failures than the odd number below it",
			ctl->operands[0]);
	if (!ctl_open(ctl, NULL))
		return ctl_not_open();
	if (kv_cluster_set_replicas(ctl->client, (uint32_t)replicas, ctl_timeout_ms(ctl), &err) != KV_OK)
		return ctl_fail(ctl, NULL, &err);
	return change_tell_staged(ctl, CHANGE_SAME_VALUE);
}

int cmd_cluster_plan(struct ctl *ctl) { return ctl_open(ctl, NULL) ? change_tell_plan(ctl) : 1; }

int cmd_cluster_commit(struct ctl *ctl)
{
	if (!ctl_open(ctl, NULL))
		return ctl_not_open();
	if (ctl->args.plan)
		return change_tell_plan(ctl);
	return change_commit(ctl);
}

int cmd_cluster_discard(struct ctl *ctl)
{
	struct kv_error err;
	if (!ctl_open(ctl, NULL))
		return ctl_not_open();
	if (ctl->args.plan)
		return change_tell_plan(ctl);
	if (kv_changes_discard(ctl->client, ctl_timeout_ms(ctl), &err) != KV_OK)
		return ctl_fail(ctl, NULL, &err);
	ctl_say(ctl, "no change is staged any longer");
	return 0;
}

static int pause_moves(struct ctl *ctl, bool pause)
{
	struct kv_error err;
	if (!ctl_open(ctl, NULL))
		return ctl_not_open();
	if (ctl->args.plan)
		return change_tell_plan(ctl);
	if (kv_moves_pause(ctl->client, pause, ctl_timeout_ms(ctl), &err) != KV_OK)
		return ctl_fail(ctl, NULL, &err);
	ctl_say(ctl, pause ? "partition moves are paused; every key stays on its current replicas"
			   : "partition moves have resumed");
	return 0;
}

int cmd_cluster_pause(struct ctl *ctl) { return pause_moves(ctl, true); }

int cmd_cluster_resume(struct ctl *ctl) { return pause_moves(ctl, false); }

int cmd_cluster_token(struct ctl *ctl)
{
	static const struct output_column columns[] = {{"TOKEN", "token", COLUMN_RAW}};
	char token[KV_TOKEN_SIZE];
	struct kv_error err;
	if (!ctl_open(ctl, NULL))
		return ctl_not_open();
	if (kv_join_token(ctl->client, ctl->args.ttl_ms, token, ctl_timeout_ms(ctl), &err) != KV_OK)
		return ctl_fail(ctl, NULL, &err);
	json_t *row = json_object();
	json_set_text(row, "token", token);
	output_one(ctl->args.output, columns, ARRAY_SIZE(columns), row);
	return 0;
}

int cmd_unsafe_recover(struct ctl *ctl)
{
	const struct args *args = &ctl->args;
	if (!args->config || !args->survivors || !args->cluster)
		return ctl_usage(ctl, "--config, --survivors and --cluster are all required");
	char kvd[DEV_PATH_SIZE];
	struct error err;
	if (dev_find_kvd(kvd, &err) != KV_OK) {
		ctl_say(ctl, "%s", err.message);
		return 1;
	}
	const char *arguments[] = {
		"kvd",           "--config",  args->config,  "--unsafe-recover",         "--survivors",
		args->survivors, "--cluster", args->cluster, args->yes ? "--yes" : NULL, NULL};
	execv(kvd, (char *const *)(uintptr_t)arguments);
	ctl_say(ctl, "%s: %s", kvd, strerror(errno));
	return 1;
}
