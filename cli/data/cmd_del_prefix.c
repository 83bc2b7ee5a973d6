/* SPDX-License-Identifier: Apache-2.0 */
/* del --prefix: one scan counts the keys, the user confirms, and a second scan deletes them in batches. */
#include <unistd.h>

#include "cli/ctl/output.h"
#include "cli/ctl/progress.h"
#include "cli/ctl/rate_limit.h"
#include "cli/ctl/write.h"
#include "cli/data/commands.h"
#include "cli/data/key_batch.h"
#include "cli/text/confirm.h"
#include "cli/text/interrupt.h"
#include "cli/text/json.h"
#include "cli/text/text.h"

enum { BATCH_KEYS = 256, BULK_TIMEOUT_MS = 10000 };

struct purge {
	struct ctl *ctl;
	struct kv_options options;
	uint64_t matched; /* by the first scan */
	uint64_t deleted;
	uint64_t held; /* of the deleted */
	uint64_t kept; /* because a condition failed */
	struct buf keys[BATCH_KEYS];
	size_t key_count;
};

/** Strong unless the user asks for less, because one replica may not list every acknowledged key. */
static enum kv_status open_scan(const struct ctl *ctl, struct kv_scan **ret, struct kv_error *err)
{
	struct kv_scan_options o = KV_SCAN_OPTIONS_INIT;
	bool eventual = args_typed(&ctl->args, FLAG_CONSISTENCY) &&
			(ctl->args.level == KV_LEVEL_EVENTUAL || ctl->args.level == KV_LEVEL_AVAILABLE);
	o.bucket = ctl->args.bucket;
	o.timeout_ms = ctl_timeout_ms(ctl);
	o.prefix = kv_slice_str(ctl->args.prefix);
	o.level = eventual ? KV_LEVEL_EVENTUAL : KV_LEVEL_STRONG;
	if (eventual && ctl->args.level == KV_LEVEL_AVAILABLE)
		o.replies = KV_REPLIES_ONE;
	o.order = KV_SCAN_ANY_ORDER;
	o.keys_only = 1;
	return kv_scan_open(ctl->client, &o, ret, err);
}

static const char *cure_of(const struct ctl *ctl)
{
	if (args_typed(&ctl->args, FLAG_CONSISTENCY) && ctl->args.level == KV_LEVEL_AVAILABLE)
		return NULL;

	if (args_typed(&ctl->args, FLAG_CONSISTENCY) && ctl->args.level == KV_LEVEL_EVENTUAL)
		return "-c eventual lists the keys with the bucket's default replies; without -c a quorum lists them, and with -c available one replica";

	return "without a quorum, -c available deletes the keys that the nodes in reach have; repeat it when all are back";
}

static int count_keys(struct purge *p)
{
	struct kv_scan *scan = NULL;
	struct kv_entry entry;
	struct kv_error err;
	struct progress progress;
	progress_start(&progress, "count", "keys");
	enum kv_status status = open_scan(p->ctl, &scan, &err);
	while (status == KV_OK && !interrupt_pending() && (status = kv_scan_next(scan, &entry, &err)) == KV_OK)
		progress_update(&progress, ++p->matched, 0, 0);
	progress_clear(&progress);
	kv_scan_close(scan);
	if (interrupt_pending())
		return INTERRUPT_EXIT_CODE;
	return status == KV_NOT_FOUND ? 0
				      : ctl_fail_with_cure(p->ctl, "nothing was deleted", &err, cure_of(p->ctl));
}

static bool is_confirmed(const struct ctl *ctl)
{
	if (!isatty(STDIN_FILENO)) {
		ctl_say(ctl, "nothing was deleted; pass --yes to delete without a prompt");
		return false;
	}
	bool yes = confirm_ask("Delete permanently?");
	if (!yes)
		ctl_say(ctl, "nothing was deleted");
	return yes;
}

/** Deletes the collected keys. *RET_FAILURE is set if a deletion failed, and prefers one that is in doubt. */
static void delete_batch(struct purge *p, struct kv_error *ret_failure)
{
	struct kv_pair pairs[BATCH_KEYS];
	size_t count = p->key_count;
	for (size_t i = 0; i < count; i++)
		pairs[i] = (struct kv_pair){.key = ctl_slice(buf_slice(&p->keys[i]))};

	CLEANUP(free_ptr)
	struct kv_outcome *outcomes = key_batch_run(p->ctl, KEY_BATCH_DELETE, &p->options, pairs, count);

	for (size_t i = 0; i < count; i++) {
		const struct kv_error *err = &outcomes[i].error;
		if (err->status == KV_OK) {
			p->deleted++;
			p->held += write_is_held(&outcomes[i].item);
		} else if (err->status == KV_CONDITION_FAILED) {
			p->kept++;
		} else if (!ret_failure->in_doubt) {
			*ret_failure = *err;
		}
		buf_clear(&p->keys[i]);
	}
	p->key_count = 0;
	kv_outcomes_release(outcomes, count);
}

static int delete_keys(struct purge *p)
{
	struct kv_scan *scan = NULL;
	struct kv_error err, failure = {0};
	struct progress progress;
	progress_start(&progress, "del", "keys");
	enum kv_status status = open_scan(p->ctl, &scan, &err);
	while ((status == KV_OK || p->key_count > 0) && failure.status == KV_OK && !interrupt_pending()) {
		struct kv_entry entry;
		if (status == KV_OK)
			status = kv_scan_next(scan, &entry, &err);
		if (status == KV_OK)
			buf_append_slice(&p->keys[p->key_count++], ctl_bytes(entry.key));
		if (p->key_count == BATCH_KEYS || (status != KV_OK && p->key_count > 0)) {
			delete_batch(p, &failure);
			progress_update(&progress, p->deleted, p->deleted + p->kept, p->matched);
		}
	}
	progress_clear(&progress);
	kv_scan_close(scan);
	for (size_t i = 0; i < BATCH_KEYS; i++)
		buf_release(&p->keys[i]);
	if (rate_limit_refused(&failure) && interrupt_pending())
		return INTERRUPT_EXIT_CODE;
	if (failure.status != KV_OK)
		return ctl_fail(p->ctl, NULL, &failure);
	if (status != KV_OK && status != KV_NOT_FOUND)
		return ctl_fail_with_cure(p->ctl, NULL, &err, cure_of(p->ctl));
	return status == KV_OK || p->key_count > 0 ? INTERRUPT_EXIT_CODE : 0;
}

static void show_result(const struct purge *p)
{
	static const struct output_column columns[] = {{"PREFIX", "prefix", 0},
						       {"MATCHED", "matched", COLUMN_RIGHT},
						       {"DELETED", "deleted", COLUMN_RAW | COLUMN_RIGHT}};
	json_t *row = json_object();
	json_set_bytes(row, "prefix", slice_str(p->ctl->args.prefix));
	json_set_number(row, "matched", p->matched);
	json_set_number(row, "deleted", p->deleted);
	output_one(p->ctl->args.output, columns, ARRAY_SIZE(columns), row);
}

int cmd_del_prefix(struct ctl *ctl)
{
	struct purge p = {.ctl = ctl};
	if (ctl->operand_count > 0 || ctl->args.get)
		return ctl_usage(ctl, "--prefix cannot be combined with keys or with --get");
	if (args_repeated(&ctl->args, FLAG_PREFIX))
		return ctl_usage(ctl, "--prefix is given more than once; run one command for each prefix");
	if (!*ctl->args.prefix)
		return ctl_usage(ctl, "the prefix is empty; to delete all keys of a bucket, use kvctl bucket drop");
	if (!args_given(&ctl->args, FLAG_TIMEOUT))
		ctl->args.timeout_ms = BULK_TIMEOUT_MS;
	if (!ctl_write_options(ctl, /* strong_only= */ false, &p.options))
		return 2;
	if (!ctl_open(ctl, NULL))
		return ctl_not_open();
	int code = count_keys(&p);
	if (code != 0)
		return code;
	ctl_say(ctl, "%llu key%s with the prefix \"%.200s\"", (unsigned long long)p.matched, text_plural(p.matched),
		ctl->args.prefix);
	if (p.matched == 0 && strchr(ctl->args.prefix, '*'))
		return status_exit_code(
			KV_NOT_FOUND); /* it is likely meant as a pattern, whose keys are all still there */
	if (p.matched > 0 && !ctl->args.yes && !is_confirmed(ctl))
		return status_exit_code(KV_REFUSED);
	interrupt_defer();
	code = p.matched > 0 ? delete_keys(&p) : 0;
	show_result(&p);
	write_say_held(ctl, p.held);
	if (p.kept > 0)
		ctl_say(ctl, "kept %llu key%s for which the condition failed", (unsigned long long)p.kept,
			text_plural(p.kept));
	bool is_final = code == status_exit_code(KV_DENIED) || code == status_exit_code(KV_REFUSED) ||
			code == status_exit_code(KV_INVALID);
	if (code != 0)
		ctl_say(ctl, "stopped after %llu of %llu keys%s", (unsigned long long)p.deleted,
			(unsigned long long)p.matched,
			is_final ? "" : "; run the command again to delete the rest");
	return code == 0 && p.kept > 0 ? status_exit_code(KV_CONDITION_FAILED) : code;
}
