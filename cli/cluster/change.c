/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/cluster/change.h"

#include <poll.h>

#include "base/clock.h"
#include "cli/cluster/region_view.h"
#include "cli/cluster/staged.h"
#include "cli/ctl/output.h"
#include "cli/ctl/progress.h"
#include "cli/text/interrupt.h"
#include "cli/text/json.h"
#include "cli/text/text.h"

enum { POLL_MS = 250 };

#define TROUBLE_US (60 * USEC_PER_SEC) /* without an answer before the waiting ends */
#define STILL_US   (5 * USEC_PER_SEC)  /* without anything moved: something may be in the way */

const char *change_node_word(enum kv_node_state state)
{
	switch (state) {
	case KV_NODE_JOINING:
		return "joining";
	case KV_NODE_NORMAL:
		return "normal";
	case KV_NODE_LEAVING:
		return "leaving";
	case KV_NODE_REMOVED:
		return "removed";
	case KV_NODE_STAGED:
		return "staged";
	}
	return "unknown"; /* of a newer node */
}

const char *change_node_name(const struct kv_node *nodes, size_t count, uint16_t index)
{
	for (size_t i = 0; i < count; i++) {
		if (nodes[i].index == index)
			return nodes[i].name;
	}
	return "?";
}

/* ---- Plans -------------------------------------------------------------------------------------------------------- */

/** A plan, and what is shown with it. */
struct shown {
	const struct kv_plan *plan;
	bool dry; /* the change is neither staged nor running */
	struct region_view view;
	struct disk_reports disks;
	struct buf shortage;
};

void change_append_shortage(struct ctl *ctl, const struct disk_reports *disks, const struct kv_plan *plan,
			    struct buf *out)
{
	struct kv_node *nodes;
	size_t count;
	const char *before = "the data will not fit on the disks: ";
	if (kv_nodes(ctl->client, &nodes, &count, NULL) != KV_OK)
		count = 0, nodes = NULL;
	for (size_t i = 0; i < plan->node_count; i++) {
		uint64_t missing = disk_forecast_missing(disks, plan, &plan->nodes[i]);
		if (missing == 0)
			continue;
		buf_printf(out, "%s%s lacks ", before, change_node_name(nodes, count, plan->nodes[i].node));
		text_append_size(out, missing);
		before = ", ";
	}
	kv_nodes_free(nodes);
}

/** Sets FIELD to BYTES, and TEXT_FIELD to their share of DISK. */
static void set_disk_share(json_t *row, const char *field, const char *text_field, uint64_t bytes,
			   const struct disk_report *disk)
{
	char text[32] = "unknown";
	if (disk->size > 0) {
		json_set_number(row, field, bytes);
		snprintf(text, sizeof text, "%.0f%%", 100 * (double)bytes / (double)disk->size);
	}
	json_set_text(row, text_field, text);
}

static json_t *plan_node_row(const struct shown *s, const struct kv_plan_node *n)
{
	const struct disk_report *disk = &s->disks.of[n->node];
	CLEANUP(buf_release) struct buf in = BUF_INIT, out = BUF_INIT;
	json_t *row = json_object();
	text_append_size(&in, n->bytes_in);
	text_append_size(&out, n->bytes_out);
	json_set_text(row, "name", change_node_name(s->view.nodes, s->view.node_count, n->node));
	json_set_number(row, "index", n->node);
	if (n->node < s->view.node_count)
		json_set_text(row, "state", change_node_word(s->view.nodes[n->node].state));
	if (region_view_has_regions(&s->view))
		json_set_text(row, "region", region_view_region_of(&s->view, n->node));
	json_set_number(row, "partitions_before", n->before);
	json_set_number(row, "partitions_after", n->after);
	json_set_number(row, "moves_in", n->moves_in);
	json_set_number(row, "moves_out", n->moves_out);
	json_set_number(row, "bytes_in", n->bytes_in);
	json_set_number(row, "bytes_out", n->bytes_out);
	json_set_text(row, "size_in", buf_cstr(&in));
	json_set_text(row, "size_out", buf_cstr(&out));
	set_disk_share(row, "disk_bytes_before", "disk_before", disk->used, disk);
	set_disk_share(row, "disk_bytes_after", "disk_after", disk_forecast_used(&s->disks, s->plan, n), disk);
	set_disk_share(row, "disk_bytes_limit", "disk_limit", disk->limit, disk);
	return row;
}

/** One sentence: what moves, how long, what may fail meanwhile. */
static void append_words(struct buf *out, struct shown *s)
{
	const struct kv_plan *plan = s->plan;
	if (!s->dry && !plan->staged && plan->moves == 0) {
		buf_append_str(out, "no change is staged and no partitions are moving");
		return;
	}
	buf_printf(out, "%s: %u partition%s move%s, ",
		   s->dry         ? "dry run"
		   : plan->staged ? "staged"
				  : "in progress",
		   plan->moves, plan->moves == 1 ? "" : "s", plan->moves == 1 ? "s" : "");
	text_append_size(out, plan->bytes);
	buf_append_str(out, " to copy");
	if (plan->duration_ms > 0) {
		buf_append_str(out, ", about ");
		text_append_ms(out, plan->duration_ms);
	}
	if (plan->duration_busy_ms > plan->duration_ms) {
		buf_append_str(out, ", up to ");
		text_append_ms(out, plan->duration_busy_ms);
		buf_append_str(out, " under client load");
	}
	buf_printf(out, "; during the change, %u node%s can fail without losing an acknowledged strong write",
		   plan->survives, plan->survives == 1 ? "" : "s");
	if (plan->message[0])
		buf_printf(out, "\n%s", plan->message);
	if (s->shortage.size > 0)
		buf_printf(out, "\n%s; free disk space or add a node", buf_cstr(&s->shortage));
	else if (plan->staged)
		buf_printf(out, "\nto start exactly this change, run kvctl cluster commit --epoch %llu",
			   (unsigned long long)plan->epoch);
}

static json_t *region_rows(const struct kv_regions *regions)
{
	json_t *list = json_array();
	for (size_t i = 0; i < regions->count; i++)
		json_array_append_new(list, region_view_row(regions->regions[i]));
	return list;
}

static json_t *plan_document(const struct shown *s)
{
	const struct kv_plan *plan = s->plan;
	json_t *row = json_object(), *list = json_array();
	json_set_number(row, "map_epoch", plan->epoch);
	json_set_bool(row, "staged", plan->staged);
	json_set_number(row, "moves", plan->moves);
	json_set_number(row, "bytes", plan->bytes);
	json_set_number(row, "duration_ms", plan->duration_ms);
	json_set_number(row, "duration_busy_ms", plan->duration_busy_ms);
	json_set_number(row, "nodes_losable", plan->survives);
	json_set_bool(row, "fits", s->shortage.size == 0);
	json_set_text(row, "message", plan->message);
	for (size_t i = 0; i < plan->node_count; i++)
		json_array_append_new(list, plan_node_row(s, &plan->nodes[i]));
	json_set(row, "nodes", list);
	if (region_view_has_regions(&s->view))
		json_set(row, "regions", region_rows(s->view.regions));
	return row;
}

static void print_plan(struct shown *s)
{
	static const struct output_column columns[] = {{"NODE", "name", 0},
						       {"STATE", "state", 0},
						       {"PARTITIONS", "partitions_before", COLUMN_RIGHT},
						       {"AFTER", "partitions_after", COLUMN_RIGHT},
						       {"IN", "moves_in", COLUMN_RIGHT},
						       {"OUT", "moves_out", COLUMN_RIGHT},
						       {"COPIED_IN", "size_in", COLUMN_RIGHT},
						       {"COPIED_OUT", "size_out", COLUMN_RIGHT},
						       {"DISK", "disk_before", COLUMN_RIGHT},
						       {"DISK_AFTER", "disk_after", COLUMN_RIGHT},
						       {"LIMIT", "disk_limit", COLUMN_RIGHT},
						       {"REGION", "region", 0}};
	const struct kv_plan *plan = s->plan;
	CLEANUP(buf_release) struct buf words = BUF_INIT;
	append_words(&words, s);
	printf("%s\n", buf_cstr(&words));
	struct output out;
	if (plan->node_count > 0) {
		printf("\n");
		output_begin(&out, OUTPUT_TABLE, columns, region_view_columns(&s->view, ARRAY_SIZE(columns)));
		for (size_t i = 0; i < plan->node_count; i++)
			output_add(&out, plan_node_row(s, &plan->nodes[i]));
		output_end(&out);
	}
}

static int show_plan(struct ctl *ctl, const struct kv_plan *plan, bool dry)
{
	struct shown s = {.plan = plan, .dry = dry};
	CLEANUP(staged_release) struct staged staged = {0};
	struct kv_error err;
	if (staged_read(ctl, plan->epoch, &staged, &err) != KV_OK ||
	    region_view_read(ctl, &s.view, &err) != KV_OK) {
		region_view_release(&s.view);
		return ctl_fail(ctl, NULL, &err);
	}
	disk_reports_take(ctl, &s.disks);
	change_append_shortage(ctl, &s.disks, plan, &s.shortage);
	if (ctl->args.output != OUTPUT_TABLE) {
		output_one(ctl->args.output, NULL, 0, plan_document(&s));
	} else {
		if (plan->staged)
			printf("changes: %s\n", buf_cstr(&staged.words));
		print_plan(&s);
	}
	buf_release(&s.shortage);
	region_view_release(&s.view);
	return 0;
}

int change_show_plan(struct ctl *ctl, const struct kv_plan *plan) { return show_plan(ctl, plan, /* dry= */ false); }

int change_tell_plan(struct ctl *ctl)
{
	struct kv_plan *plan;
	struct kv_error err;
	if (kv_plan_get(ctl->client, ctl_timeout_ms(ctl), &plan, &err) != KV_OK)
		return ctl_fail(ctl, NULL, &err);
	int code = change_show_plan(ctl, plan);
	if (code == 0 && plan->staged && ctl->args.epoch != 0 && ctl->args.epoch != plan->epoch) {
		ctl_say(ctl,
			"the map has changed since that --epoch, so the commit would be refused; review this plan");
		code = status_exit_code(KV_CONFLICT);
	}
	kv_plan_free(plan);
	return code;
}

int change_tell_staged(struct ctl *ctl, const char *otherwise)
{
	struct kv_plan *plan;
	struct kv_error err;
	if (kv_plan_get(ctl->client, ctl_timeout_ms(ctl), &plan, &err) != KV_OK)
		return ctl_fail(ctl, NULL, &err);
	ctl_say(ctl, "%s", plan->staged ? "no data moves until you run kvctl cluster commit" : otherwise);
	int code = change_show_plan(ctl, plan);
	kv_plan_free(plan);
	return code;
}

int change_tell_drain_plan(struct ctl *ctl, uint16_t node)
{
	struct kv_plan *plan;
	struct kv_error err;
	if (kv_plan_drain(ctl->client, node, ctl_timeout_ms(ctl), &plan, &err) != KV_OK)
		return ctl_fail(ctl, NULL, &err);
	int code = show_plan(ctl, plan, /* dry= */ true);
	kv_plan_free(plan);
	return code;
}

/* ---- Waiting ------------------------------------------------------------------------------------------------------ */

/** What one look at the cluster shows. */
struct look {
	bool done;
	bool paused;
	uint32_t left;        /* partitions that move or have to */
	uint64_t thousandths; /* of the partitions that move: how much of them is copied */
	uint64_t bytes_done;
	uint64_t bytes_per_sec;
};

/** No node is arriving or leaving, by a map that is not older than EPOCH. */
static bool all_arrived(struct ctl *ctl, uint64_t epoch)
{
	struct kv_cluster_info info;
	struct kv_node *nodes;
	size_t count;
	if (kv_cluster_info(ctl->client, &info, NULL) != KV_OK || info.epoch < epoch || info.move_count > 0 ||
	    kv_nodes(ctl->client, &nodes, &count, NULL) != KV_OK)
		return false;
	bool arrived = true;
	for (size_t i = 0; i < count; i++)
		arrived &= nodes[i].state != KV_NODE_JOINING && nodes[i].state != KV_NODE_LEAVING;
	kv_nodes_free(nodes);
	return arrived;
}

static enum kv_status take_look(struct ctl *ctl, uint64_t epoch, struct look *ret, struct kv_error *err)
{
	struct kv_moves *list;
	enum kv_status status = kv_moves_get(ctl->client, NULL, ctl_timeout_ms(ctl), &list, err);
	if (status != KV_OK)
		return status;
	*ret = (struct look){.paused = list->paused, .left = list->waiting};
	uint32_t last = UINT32_MAX;
	for (size_t i = 0; i < list->count; i++) {
		const struct kv_move *move = &list->moves[i];
		ret->bytes_per_sec += move->bytes_per_sec;
		ret->bytes_done += move->bytes_done;
		if (move->partition == last)
			continue; /* another new replica of it */
		last = move->partition;
		ret->left++;
		if (move->stage >= KV_MOVE_CHECKING)
			ret->thousandths += 990;
		else if (move->bytes > 0)
			ret->thousandths += MIN(move->bytes_done, move->bytes) * 990 / move->bytes;
	}
	ret->done = ret->left == 0 && list->epoch >= epoch && all_arrived(ctl, list->epoch);
	kv_moves_free(list);
	return KV_OK;
}

/** Tells how far it is; *total grows if more turns out to move. */
static void tell(struct progress *progress, const struct look *look, uint32_t *total)
{
	*total = MAX(*total, look->left);
	uint32_t moved = *total - look->left;
	uint64_t part = (uint64_t)moved * 1000 + look->thousandths;
	progress_update(progress, moved, part, (uint64_t)*total * 1000);
}

static int end_well(struct ctl *ctl, struct progress *progress, uint32_t total)
{
	CLEANUP(buf_release) struct buf took = BUF_INIT;
	text_append_us(&took, progress_elapsed_us(progress));
	progress_clear(progress);
	ctl_say(ctl, "done in %s: %u partition%s moved", buf_cstr(&took), total, text_plural(total));
	return 0;
}

bool change_say_obstacles(struct ctl *ctl)
{
	bool said = false;
	struct kv_node_status *status;
	struct kv_node *nodes;
	size_t count;
	if (kv_status_get(ctl->client, NULL, ctl_timeout_ms(ctl), &status, NULL) != KV_OK)
		return false;
	if (kv_nodes(ctl->client, &nodes, &count, NULL) != KV_OK)
		count = 0, nodes = NULL;
	for (size_t i = 0; i < status->peer_count; i++) {
		const struct kv_peer_status *peer = &status->peers[i];
		const struct kv_node *node = peer->node < count ? &nodes[peer->node] : NULL;
		if (peer->state != KV_PEER_DOWN || !node || node->state == KV_NODE_REMOVED)
			continue;
		ctl_say(ctl, "node %s is not responding; the moves that need it are waiting", node->name);
		said = true;
	}
	kv_nodes_free(nodes);
	kv_node_status_free(status);
	return said;
}

/** The first reason that NODE gives for an unfinished move to it, or NULL. */
static const char *reason_of(const struct kv_moves *list, uint16_t node)
{
	for (size_t i = 0; i < list->count; i++) {
		const struct kv_move *move = &list->moves[i];
		if (move->node == node && move->stage != KV_MOVE_DONE && move->message[0])
			return move->message;
	}
	return NULL;
}

/** Says why the change makes no progress. */
static void say_why_still(struct ctl *ctl)
{
	struct kv_moves *list;
	struct kv_node *nodes;
	size_t count;
	bool any_down = change_say_obstacles(ctl);
	if (kv_moves_get(ctl->client, NULL, ctl_timeout_ms(ctl), &list, NULL) != KV_OK)
		return;
	if (kv_nodes(ctl->client, &nodes, &count, NULL) != KV_OK)
		count = 0, nodes = NULL;
	bool all_moved = list->count + list->waiting == 0;
	for (size_t i = 0; i < count; i++) {
		const char *reason = reason_of(list, nodes[i].index);
		if (reason)
			ctl_say(ctl, "the moves to %s are waiting: %s", nodes[i].name, reason);
		else if (all_moved && nodes[i].state == KV_NODE_LEAVING)
			ctl_say(ctl, "%s is handing off its last writes and hints; see kvctl hint ls",
				nodes[i].name);
	}
	if (!any_down && !all_moved)
		ctl_say(ctl, "no data is moving; see kvctl move ls, kvctl cluster plan and kvctl doctor");
	kv_nodes_free(nodes);
	kv_moves_free(list);
}

/** What a change that is waited for did last. */
struct motion {
	struct look last;
	usec_t since_us; /* it has looked like that */
	bool told;       /* what is in its way */
};

static void watch_motion(struct ctl *ctl, struct progress *progress, struct motion *motion, const struct look *look)
{
	usec_t now_us = clock_mono_us();
	if (look->paused || look->left != motion->last.left || look->bytes_done != motion->last.bytes_done) {
		*motion = (struct motion){.last = *look, .since_us = now_us};
	} else if (!motion->told && now_us - motion->since_us >= STILL_US) {
		motion->told = true;
		progress_clear(progress);
		say_why_still(ctl);
	}
}

int change_wait(struct ctl *ctl, uint64_t epoch, uint32_t moves)
{
	struct progress progress;
	struct kv_error err;
	struct look look;
	uint32_t total = moves;
	struct motion motion = {.since_us = clock_mono_us()};
	usec_t answered_us = motion.since_us;
	bool told_pause = false;
	progress_start(&progress, "moving", "partitions");
	interrupt_defer();
	for (;; poll(NULL, 0, POLL_MS)) {
		if (interrupt_pending()) {
			progress_clear(&progress);
			ctl_say(ctl, "the change continues in the background; follow it with kvctl move ls");
			return INTERRUPT_EXIT_CODE;
		}
		if (take_look(ctl, epoch, &look, &err) != KV_OK) {
			if (clock_mono_us() - answered_us < TROUBLE_US)
				continue;
			progress_clear(&progress);
			return ctl_fail(
				ctl,
				"the change continues, but no node is reporting its progress; check kvctl status",
				&err);
		}
		answered_us = clock_mono_us();
		if (look.done)
			return end_well(ctl, &progress, total);
		if (look.paused && !told_pause)
			ctl_say(ctl, "partition moves are paused; run kvctl cluster resume to continue");
		told_pause = look.paused;
		watch_motion(ctl, &progress, &motion, &look);
		if (!motion.told) /* otherwise the reason stays the last line */
			tell(&progress, &look, &total);
	}
}
