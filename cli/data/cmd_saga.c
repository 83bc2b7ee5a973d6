/* SPDX-License-Identifier: Apache-2.0 */
/* saga ls, saga show. */
#include <kv/recipes.h>

#include "cli/cluster/cluster_time.h"
#include "cli/ctl/output.h"
#include "cli/data/commands.h"
#include "cli/text/json.h"
#include "cli/text/text.h"

static const struct output_column columns[] = {
	{"TYPE", "type", COLUMN_RAW}, {"ID", "id", COLUMN_RAW},     {"STATE", "state", COLUMN_RAW},
	{"STEP", "step", COLUMN_RAW}, {"FOR", "for", COLUMN_RIGHT}, {"ATTEMPTS", "attempts", COLUMN_RIGHT},
	{"WORKER", "worker", 0},      {"ERROR", "error", 0},
};

static void set_text_or_null(json_t *row, const char *name, const char *text)
{
	if (text[0])
		json_set_text(row, name, text);
	else
		json_set(row, name, json_null());
}

static json_t *saga_row(struct ctl *ctl, struct cluster_time *now, const struct kv_saga *saga)
{
	json_t *row = json_object();
	json_set_text(row, "type", saga->type);
	json_set_text(row, "id", saga->id);
	json_set_text(row, "state", kv_saga_state_name(saga->state));
	set_text_or_null(row, "step", saga->step < saga->step_count ? saga->step_names[saga->step] : "");
	json_set_number(row, "attempts", saga->attempts);
	set_text_or_null(row, "worker", saga->worker);
	set_text_or_null(row, "error", saga->error);
	set_text_or_null(row, "failure", saga->failure);
	set_text_or_null(row, "failed_step",
			 saga->failed_step < saga->step_count ? saga->step_names[saga->failed_step] : "");
	json_set_number(row, "started_ms", saga->started_ms);
	json_set_number(row, "step_ms", saga->step_ms);
	if (ctl->args.output == OUTPUT_TABLE) {
		CLEANUP(buf_release) struct buf age = BUF_INIT;
		uint64_t now_ms = cluster_time_now_ms(now, ctl);
		text_append_ms(&age, now_ms - MIN(now_ms, saga->step_ms));
		json_set_bytes(row, "for", buf_slice(&age));
	}
	return row;
}

struct saga_listing {
	struct ctl *ctl;
	struct cluster_time time;
	struct output out;
	uint64_t left;
};

static bool list_one(const struct kv_saga *saga, void *arg)
{
	struct saga_listing *listing = arg;
	output_add(&listing->out, saga_row(listing->ctl, &listing->time, saga));
	return --listing->left > 0 && !output_has_failed();
}

int cmd_saga_ls(struct ctl *ctl)
{
	struct saga_listing listing = {.ctl = ctl, .left = ctl->args.limit ? ctl->args.limit : UINT64_MAX};
	struct kv_error err;
	if (!ctl_open(ctl, NULL))
		return ctl_not_open();
	struct kv_options options = ctl_options(ctl);
	output_begin(&listing.out, ctl->args.output, columns, ARRAY_SIZE(columns));
	enum kv_status status = kv_saga_list(ctl->client, &options, ctl->operand_count ? ctl->operands[0] : NULL,
					     /* finished= */ false, list_one, &listing, &err);
	output_end(&listing.out);
	return status == KV_OK ? 0 : ctl_fail(ctl, NULL, &err);
}

static const char *step_state(const struct kv_saga *saga, uint32_t step)
{
	if (step == saga->step)
		return kv_saga_state_name(saga->state);
	if (saga->state == KV_SAGA_RUNNING)
		return step < saga->step ? "done" : "pending";
	if (saga->state == KV_SAGA_COMPLETED || (saga->state == KV_SAGA_COMPENSATING && step < saga->step))
		return "done";
	return step <= saga->failed_step ? "compensated" : "skipped";
}

static json_t *step_row(const struct kv_saga *saga, uint32_t step)
{
	json_t *row = json_object();
	json_set_text(row, "name", saga->step_names[step]);
	json_set_text(row, "state", step_state(saga, step));
	json_set_bytes(row, "output", ctl_bytes(saga->outputs[step]));
	return row;
}

static void print_details(const struct kv_saga *saga)
{
	static const struct output_column step_columns[] = {
		{"STEP", "name", 0}, {"STATE", "state", 0}, {"OUTPUT", "output", 0}};
	CLEANUP(buf_release) struct buf text = BUF_INIT;
	struct output out;
	buf_append_str(&text, "\nInput: ");
	text_escape_all(&text, ctl_bytes(saga->input));
	if (saga->failed_step < saga->step_count) {
		buf_append_str(&text, "\nFailed at ");
		text_escape_all(&text, slice_str(saga->step_names[saga->failed_step]));
		buf_append_str(&text, ": ");
		text_escape_all(&text, slice_str(saga->failure));
	}
	buf_append_str(&text, "\n\n");
	output_bytes(buf_slice(&text));
	output_begin(&out, OUTPUT_TABLE, step_columns, ARRAY_SIZE(step_columns));
	for (uint32_t i = 0; i < saga->step_count; i++)
		output_add(&out, step_row(saga, i));
	output_end(&out);
}

int cmd_saga_show(struct ctl *ctl)
{
	struct kv_saga *saga;
	struct kv_error err;
	if (!ctl_open(ctl, NULL))
		return ctl_not_open();
	struct kv_options options = ctl_options(ctl);
	if (kv_saga_get(ctl->client, &options, ctl->operands[0], ctl->operands[1], &saga, &err) != KV_OK)
		return ctl_fail(ctl, ctl->operands[1], &err);
	json_t *row = saga_row(ctl, &(struct cluster_time){0}, saga), *steps = json_array();
	for (uint32_t i = 0; i < saga->step_count; i++)
		json_array_append_new(steps, step_row(saga, i));
	json_set_bytes(row, "input", ctl_bytes(saga->input));
	json_set(row, "steps", steps);
	output_one(ctl->args.output, columns, ARRAY_SIZE(columns), row);
	if (ctl->args.output == OUTPUT_TABLE)
		print_details(saga);
	kv_saga_free(saga);
	return 0;
}
