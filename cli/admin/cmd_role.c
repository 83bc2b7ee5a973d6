/* SPDX-License-Identifier: Apache-2.0 */
/* role add, rm, grant, revoke, ls. */
#include <kv/catalog.h>

#include "cli/admin/commands.h"
#include "cli/admin/listing.h"
#include "cli/ctl/output.h"
#include "cli/text/json.h"

static const char *const access_names[] = {
	[KV_ACCESS_READ] = "read", [KV_ACCESS_WRITE] = "write", [KV_ACCESS_READ | KV_ACCESS_WRITE] = "readwrite"};

static int change_role(struct ctl *ctl, bool adds)
{
	struct kv_error err;
	if (!ctl_open(ctl, NULL))
		return ctl_not_open();
	enum kv_status status =
		(adds ? kv_role_add : kv_role_remove)(ctl->client, ctl->operands[0], ctl_timeout_ms(ctl), &err);
	return status == KV_OK ? 0 : ctl_fail(ctl, NULL, &err);
}

int cmd_role_add(struct ctl *ctl) { return change_role(ctl, /* adds= */ true); }

int cmd_role_rm(struct ctl *ctl) { return change_role(ctl, /* adds= */ false); }

static int change_grant(struct ctl *ctl, bool grants)
{
	const char *bucket = ctl->args.grant_bucket, *prefix = ctl->args.prefix ? ctl->args.prefix : "";
	unsigned access = KV_ACCESS_READ;
	while (access < ARRAY_SIZE(access_names) && strcmp(ctl->operands[1], access_names[access]) != 0)
		access++;
	if (access == ARRAY_SIZE(access_names))
		return ctl_usage(ctl, "expected read, write or readwrite, not \"%s\"", ctl->operands[1]);
	if (!bucket)
		return ctl_usage(ctl, "--bucket is required: a name, a number, or '*' for all buckets");
	if (!ctl_open(ctl, NULL))
		return ctl_not_open();
	struct kv_error err;
	enum kv_status status =
		(grants ? kv_role_grant : kv_role_revoke)(ctl->client, ctl->operands[0], access, bucket,
							  ctl_slice(slice_str(prefix)), ctl_timeout_ms(ctl), &err);
	return status == KV_OK ? 0 : ctl_fail(ctl, NULL, &err);
}

int cmd_role_grant(struct ctl *ctl) { return change_grant(ctl, /* grants= */ true); }

int cmd_role_revoke(struct ctl *ctl) { return change_grant(ctl, /* grants= */ false); }

static json_t *row_of(const char *name, bool built_in)
{
	json_t *row = json_object();
	json_set_text(row, "name", name);
	json_set_bool(row, "built_in", built_in);
	return row;
}

static void add_role(struct output *out, const struct kv_role *role)
{
	if (role->grant_count == 0)
		output_add(out, row_of(role->name, /* built_in= */ false));
	for (size_t i = 0; i < role->grant_count; i++) {
		const struct kv_grant *grant = &role->grants[i];
		bool known = grant->access > 0 && grant->access < ARRAY_SIZE(access_names);
		json_t *row = row_of(role->name, /* built_in= */ false);
		json_set_text(row, "access", known ? access_names[grant->access] : "unknown");
		json_set_text(row, "bucket", grant->bucket);
		if (grant->prefix.size > 0)
			json_set_bytes(row, "prefix", ctl_bytes(grant->prefix));
		output_add(out, row);
	}
}

/** A role of that name that somebody has added takes its place. */
static bool has_built_in_backup(const struct kv_catalog *catalog)
{
	for (size_t i = 0; i < catalog->role_count; i++) {
		if (strcmp(catalog->roles[i].name, "backup") == 0)
			return false;
	}
	return true;
}

int cmd_role_ls(struct ctl *ctl)
{
	static const struct output_column columns[] = {{"ROLE", "name", COLUMN_RAW},
						       {"BUILT-IN", "built_in", 0},
						       {"ACCESS", "access", COLUMN_RAW},
						       {"BUCKET", "bucket", COLUMN_RAW},
						       {"PREFIX", "prefix", COLUMN_RAW}};
	struct kv_catalog *catalog;
	int code = listing_get(ctl, KV_CATALOG_ROLES, &catalog);
	if (code != 0)
		return code;
	struct output out;
	output_begin(&out, ctl->args.output, columns, ARRAY_SIZE(columns));
	output_add(&out, row_of("admin", /* built_in= */ true));
	output_add(&out, row_of("monitor", /* built_in= */ true));
	if (has_built_in_backup(catalog))
		output_add(&out, row_of("backup", /* built_in= */ true));
	for (size_t i = 0; i < catalog->role_count; i++)
		add_role(&out, &catalog->roles[i]);
	output_end(&out);
	kv_catalog_free(catalog);
	return 0;
}
