/* SPDX-License-Identifier: Apache-2.0 */
/* health, node ok-to-stop: one line and an exit code, for scripts and probes. */
#include "cli/cluster/archive_health.h"
#include "cli/cluster/commands.h"
#include "cli/cluster/survey_health.h"
#include "cli/ctl/output.h"
#include "cli/text/json.h"

static int show(struct ctl *ctl, const char *state, const char *words, int code)
{
	if (ctl->args.output == OUTPUT_TABLE) {
		printf("%s: %s\n", state, words);
		return code;
	}
	json_t *row = json_object();
	json_set_text(row, "state", state);
	json_set_text(row, "words", words);
	output_one(ctl->args.output, NULL, 0, row);
	return code;
}

static int show_standby(struct ctl *ctl)
{
	return show(ctl, "standby", HEALTH_STANDBY_TEXT, status_exit_code(KV_REFUSED));
}

static bool has_full_disk(const struct kv_node_status *answer)
{
	bool full = false;
	for (size_t i = 0; i < answer->peer_count; i++)
		full |= answer->peers[i].state == KV_PEER_MYSELF && answer->peers[i].disk_low;
	return full;
}

/** True, with the reason in WORDS, if the node of --node is up although it has not answered. */
static bool is_out_of_reach(struct ctl *ctl, struct buf *words)
{
	CLEANUP(survey_release) struct survey s = {0};
	bool is_address = strchr(ctl->args.node, ':') != NULL;
	if (is_address || survey_take(ctl, &s, NULL) != KV_OK)
		return false;
	for (size_t i = 0; i < s.node_count; i++) {
		if (s.out_of_reach[i] && ctl_names_node(ctl->args.node, &s.nodes[i]))
			survey_reach_words(&s, i, words);
	}
	return words->size > 0;
}

/** Whether that one node answers and serves. */
static int one_node(struct ctl *ctl)
{
	struct kv_node_status *answer;
	struct kv_error err;
	CLEANUP(buf_release) struct buf words = BUF_INIT;
	int unavailable = status_exit_code(KV_UNAVAILABLE);
	if (kv_status_get(ctl->client, ctl->args.node, ctl_timeout_ms(ctl), &answer, &err) != KV_OK) {
		if (err.status == KV_INVALID)
			return ctl_fail(ctl, NULL, &err);
		if (err.status == KV_NOT_READY) {
			buf_printf(&words, "%s is not ready yet", ctl->args.node);
			return show(ctl, "not_ready", buf_cstr(&words), unavailable);
		}
		if (is_out_of_reach(ctl, &words))
			return show(ctl, "out_of_reach", buf_cstr(&words), unavailable);
		buf_printf(&words, "%s is not responding (%s)", ctl->args.node, kv_status_name(err.status));
		return show(ctl, "down", buf_cstr(&words), unavailable);
	}
	bool ready = answer->ready;
	bool asks_writes = ready && ctl->args.writes;
	bool is_standby = asks_writes && survey_counter(answer, "standby") != 0,
	     is_full = asks_writes && has_full_disk(answer),
	     is_stalled = asks_writes && survey_counter(answer, "writes_stalled") != 0;
	buf_printf(&words, "%s %s", answer->name,
		   is_full      ? "has a nearly full disk and refuses writes that need more space"
		   : is_stalled ? HEALTH_STALLED_TEXT
		   : ready      ? "is ready"
				: "is not ready yet");
	kv_node_status_free(answer);
	if (is_standby)
		return show_standby(ctl);
	if (is_full)
		return show(ctl, "no_space", buf_cstr(&words), status_exit_code(KV_NO_SPACE));
	if (is_stalled)
		return show(ctl, "stalled", buf_cstr(&words), unavailable);
	return show(ctl, ready ? "up" : "not_ready", buf_cstr(&words), ready ? 0 : unavailable);
}

int cmd_health(struct ctl *ctl)
{
	if (!ctl_open(ctl, NULL))
		return ctl_not_open();
	if (ctl->args.node)
		return one_node(ctl);
	CLEANUP(survey_release) struct survey s = {0};
	CLEANUP(buf_release) struct buf words = BUF_INIT;
	struct kv_error err;
	struct cluster_health h;
	enum kv_status status = survey_take(ctl, &s, &err);
	if (status != KV_OK && status != KV_NOT_READY)
		return ctl_fail(ctl, status == KV_DENIED ? NULL : "cannot reach any node", &err);
	if (status == KV_NOT_READY) {
		cluster_health_init(&h, NULL, 0, 0);
		cluster_health_judge(&h);
		cluster_health_words(&h, &words);
		return show(ctl, cluster_state_name(h.state), buf_cstr(&words), survey_exit_code(h.state));
	}
	CLEANUP(free_ptr) struct node_health *nodes = xcalloc(s.node_count, sizeof *nodes);
	if (survey_health(ctl, &s, nodes, &h, &err) != KV_OK)
		return ctl_fail(ctl, NULL, &err);
	bool asks_writes = ctl->args.writes && survey_exit_code(h.state) == 0;
	if (asks_writes && archive_health_of(&s).standby)
		return show_standby(ctl);
	bool is_full = asks_writes && h.without_room > 0;
	if (is_full) {
		cluster_health_room_words(&h, h.without_room, &words);
		buf_append_str(&words, "; ");
	}
	cluster_health_words(&h, &words);
	if (is_full)
		return show(ctl, "no_space", buf_cstr(&words), status_exit_code(KV_NO_SPACE));
	if (asks_writes && h.stalled > 0)
		return show(ctl, "stalled", buf_cstr(&words), status_exit_code(KV_UNAVAILABLE));
	return show(ctl, cluster_state_name(h.state), buf_cstr(&words), survey_exit_code(h.state));
}

int cmd_node_ok_to_stop(struct ctl *ctl)
{
	if (!ctl_open(ctl, NULL))
		return ctl_not_open();
	CLEANUP(survey_release) struct survey s = {0};
	struct kv_error err;
	if (survey_take(ctl, &s, &err) != KV_OK)
		return ctl_fail(ctl, NULL, &err);
	const char *name = ctl->operands[0];
	int code = 0;
	size_t at = survey_position(&s, ctl_find_node(ctl, name, &code));
	if (code != 0)
		return code;
	if (at == s.node_count)
		return ctl_usage(ctl, "there is no node \"%.64s\"; kvctl node ls lists them", name);
	CLEANUP(free_ptr) struct node_health *nodes = xcalloc(s.node_count, sizeof *nodes);
	struct cluster_health h;
	if (survey_health_stopping(ctl, &s, nodes, &nodes[at], &h, &err) != KV_OK)
		return ctl_fail(ctl, NULL, &err);
	CLEANUP(buf_release) struct buf words = BUF_INIT;
	cluster_health_stop_words(&h, /* names= */ true, &words);
	for (size_t i = 0; h.stop_harms > 0 && i < s.node_count; i++) {
		if (i != at && s.out_of_reach[i]) {
			buf_append_str(&words, "; ");
			survey_reach_words(&s, i, &words);
		}
	}
	if (ctl->args.output == OUTPUT_TABLE) {
		printf("%s is %s\n", name, buf_cstr(&words));
	} else {
		json_t *row = json_object();
		json_set_text(row, "node", name);
		json_set_bool(row, "ok_to_stop", cluster_health_may_stop(&h));
		json_set_number(row, "partitions_at_risk", h.stop_harms);
		json_set_text(row, "words", buf_cstr(&words));
		output_one(ctl->args.output, NULL, 0, row);
	}
	return cluster_health_may_stop(&h) ? 0 : status_exit_code(KV_UNAVAILABLE);
}
