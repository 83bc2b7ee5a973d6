/* SPDX-License-Identifier: Apache-2.0 */
/*
 * repair collections: replaces each large collection that has lost pages by the items that are left (collection/salvage.h).
 *
 * The items are loaded like any others (staging.h), on the condition that the key still has the version that was read. So an
 * interruption changes nothing, and neither a client's write nor another repair is overwritten.
 */
#include <kv/admin.h>
#include <kv/types.h>

#include "cli/cluster/cluster_time.h"
#include "cli/cluster/commands.h"
#include "cli/ctl/output.h"
#include "cli/ctl/rate_limit.h"
#include "cli/data/bucket_list.h"
#include "cli/data/commands.h"
#include "cli/data/setting.h"
#include "cli/data/snapshot.h"
#include "cli/data/staging.h"
#include "cli/text/interrupt.h"
#include "cli/text/json.h"
#include "cli/text/text.h"
#include "collection/page_key.h"

enum { TRIES_MAX = 5 }; /* for a key that is written meanwhile, and for a page of the scan */

static const char keep_pages[] = "deletes.keep_pages";

struct repair_collections_state {
	struct ctl *ctl;
	struct output out;
	struct bucket_list buckets;
	unsigned long long checked, damaged;
	int code;
};

/* ---- One key ---- */

static enum kv_status store(struct ctl *ctl, struct kv_options options, struct kv_slice key, struct snapshot *s,
			    struct kv_error *err)
{
	CLEANUP(buf_release) struct buf part = BUF_INIT;
	CLEANUP(staging_end) struct staging staging;
	staging_begin(&staging, ctl->client, &options, ctl_bytes(key), s->parts.type);
	do {
		if (!coll_parts_next(&s->parts, COLL_PART_SIZE, &part)) {
			*err = (struct kv_error){.status = KV_IO,
						 .message =
							 "cannot read a temporary file; check the disk of $TMPDIR"};
			return err->status;
		}
		staging_add(&staging, slice_of(part.data + COLL_HEADER_SIZE, part.size - COLL_HEADER_SIZE));
	} while (s->parts.more && staging.error.status == KV_OK);
	options.ttl_ms = s->item.expires_ms ? cluster_time_left_ms(&(struct cluster_time){0}, ctl,
								   s->item.expires_ms, s->item.version)
					    : KV_TTL_NEVER;
	staging_commit(&staging, &options);
	*err = staging.error;
	return err->status;
}

static void report(struct repair_collections_state *r, uint32_t bucket, struct kv_slice key, enum value_type type,
		   const struct coll_salvage *salvage)
{
	const struct kv_bucket *named = bucket_list_find(&r->buckets, r->ctl, bucket);
	json_t *row = json_object();
	if (named)
		json_set_text(row, "bucket", named->name);
	else
		json_set_number(row, "bucket", bucket);
	json_set_bytes(row, "key", ctl_bytes(key));
	json_set_text(row, "type", value_type_name(type));
	json_set_number(row, "items", salvage->expected);
	json_set_number(row, "kept", salvage->kept);
	json_set_number(row, "uncertain", salvage->uncertain);
	output_add(&r->out, row);
	r->damaged++;
}

static enum kv_status try_key(struct repair_collections_state *r, uint32_t bucket, struct kv_slice key,
			      struct error *why)
{
	CLEANUP(snapshot_release) struct snapshot s = {.thorough = true};
	struct ctl *ctl = r->ctl;
	struct coll_salvage salvage;
	struct kv_error err;
	struct kv_options options = KV_OPTIONS_INIT;
	options.bucket = bucket;
	options.level = KV_LEVEL_STRONG;
	options.timeout_ms = ctl_timeout_ms(ctl);
	enum kv_status status = snapshot_take(&s, ctl->client, &options, key, why);
	if (status != KV_CHECK_FAILED ||
	    (status = snapshot_salvage(&s, ctl->client, &options, key, &salvage, why)) != KV_OK)
		return status;
	options.expected = &s.item.version;
	if (!ctl->args.dry_run)
		status = salvage.kept > 0 ? store(ctl, options, key, &s, &err)
					  : RATE_LIMIT_RETRY(&err, kv_del(ctl->client, &options, key, NULL, &err));
	if (status == KV_CONDITION_FAILED)
		return error_set(why, KV_CONFLICT, "clients keep writing it; stop them, and run this again");
	if (status != KV_OK)
		return error_set(why, status, "%s", err.message);
	report(r, bucket, key, s.parts.type, &salvage);
	if (!ctl->args.dry_run && kv_repair_record(ctl->client, bucket, key, options.timeout_ms, &err) != KV_OK)
		r->code = ctl_worse(r->code,
				    ctl_fail(ctl, "a collection was rebuilt, but the audit log may lack it", &err));
	return KV_OK;
}

static void repair_key(struct repair_collections_state *r, uint32_t bucket, struct kv_slice key)
{
	CLEANUP(buf_release) struct buf name = BUF_INIT;
	struct error why;
	enum kv_status status = KV_CONFLICT;
	for (int i = 0; i < TRIES_MAX && status == KV_CONFLICT; i++)
		status = try_key(r, bucket, key, &why);
	r->checked += status == KV_OK;
	if (status == KV_OK || interrupt_pending() || (status == KV_NOT_FOUND && r->ctl->operand_count == 0))
		return;
	text_escape_all(&name, ctl_bytes(key));
	ctl_say(r->ctl, "\"%s\" in bucket %u was not repaired: %s", buf_cstr(&name), bucket, why.message);
	r->code = ctl_worse(r->code, status_exit_code(status));
}

/* ---- All keys ---- */

static void repair_all(struct repair_collections_state *r)
{
	struct kv_scan_options options = KV_SCAN_OPTIONS_INIT;
	struct kv_scan *scan = NULL;
	struct kv_entry entry;
	struct kv_error err;
	options.bucket = r->ctl->args.bucket;
	options.all_buckets = !args_given(&r->ctl->args, FLAG_BUCKET);
	options.level = KV_LEVEL_STRONG;
	options.keys_only = true;
	options.timeout_ms = ctl_timeout_ms(r->ctl);
	enum kv_status status = kv_scan_open(r->ctl->client, &options, &scan, &err);
	for (int failures = 0; scan && status != KV_NOT_FOUND && failures < TRIES_MAX && !interrupt_pending();) {
		status = kv_scan_next(scan, &entry, &err);
		failures = status == KV_OK ? 0 : failures + 1;
		if (status == KV_OK && kv_scan_type(scan) != KV_TYPE_STRING)
			repair_key(r, kv_scan_bucket(scan), entry.key);
	}
	if (status != KV_OK && status != KV_NOT_FOUND)
		r->code = ctl_worse(r->code, ctl_fail(r->ctl, "not all keys were checked", &err));
	kv_scan_close(scan);
}

/** After an unsafe recovery, a strong read may miss a page until anti-entropy has filled the new replicas. */
static int prepare(struct ctl *ctl, bool *ret_keeps_pages)
{
	CLEANUP(buf_release) struct buf value = BUF_INIT;
	struct kv_error err;
	if (setting_read(ctl, keep_pages, &value, &err) != KV_OK)
		return ctl_fail(ctl, NULL, &err);
	ctl->args.wait = *ret_keeps_pages = strcmp(buf_cstr(&value), "true") == 0;
	return *ret_keeps_pages ? cmd_repair_run(ctl) : 0;
}

/** Lets the sweeper work again, if every collection is known to have its anchor. */
static int release_pages(struct ctl *ctl)
{
	struct kv_error err;
	if (ctl->operand_count > 0 || args_given(&ctl->args, FLAG_BUCKET)) {
		ctl_say(ctl, "%s stays on until this has run over all buckets", keep_pages);
		return 0;
	}
	return kv_setting_set(ctl->client, NULL, keep_pages, "false", ctl_timeout_ms(ctl), &err) == KV_OK
		       ? 0
		       : ctl_fail(ctl, keep_pages, &err);
}

int cmd_repair_collections(struct ctl *ctl)
{
	static const struct output_column columns[] = {{"BUCKET", "bucket", 0},
						       {"KEY", "key", 0},
						       {"TYPE", "type", 0},
						       {"ITEMS", "items", COLUMN_RIGHT},
						       {"KEPT", "kept", COLUMN_RIGHT},
						       {"UNCERTAIN", "uncertain", COLUMN_RIGHT}};
	bool keeps_pages = false;
	if (!ctl_open(ctl, NULL))
		return ctl_not_open();
	struct repair_collections_state r = {.ctl = ctl, .code = prepare(ctl, &keeps_pages)};
	if (r.code != 0)
		return r.code;
	interrupt_defer();
	output_begin(&r.out, ctl->args.output, columns, ARRAY_SIZE(columns));
	for (int i = 0; i < ctl->operand_count; i++)
		repair_key(&r, ctl->args.bucket, kv_slice_str(ctl->operands[i]));
	if (ctl->operand_count == 0)
		repair_all(&r);
	output_end(&r.out);
	bucket_list_release(&r.buckets);
	ctl_say(ctl, "%llu collection%s checked, %llu %s", r.checked, text_plural(r.checked), r.damaged,
		ctl->args.dry_run ? "damaged; this was a dry run" : "rebuilt");
	if (interrupt_pending() || r.code != 0)
		return interrupt_pending() ? INTERRUPT_EXIT_CODE : r.code;
	if (ctl->args.dry_run)
		return r.damaged > 0 ? status_exit_code(KV_CHECK_FAILED) : 0;
	return keeps_pages ? release_pages(ctl) : 0;
}
