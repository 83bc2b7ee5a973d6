/* SPDX-License-Identifier: Apache-2.0 */
/* user add, passwd, set, rm, grant, revoke, ls; auth enable, disable, whoami. */
#include <kv/catalog.h>

#include "cli/admin/commands.h"
#include "cli/admin/listing.h"
#include "cli/ctl/output.h"
#include "cli/ctl/password.h"
#include "cli/text/json.h"

int cmd_user_add(struct ctl *ctl)
{
	const char *name = ctl->operands[0];
	char password[PASSWORD_ROOM];
	struct kv_error err;
	if (!ctl_open(ctl, NULL) || !password_choose(ctl, name, password))
		return ctl_not_open();
	bool has_password = password[0] != '\0';
	enum kv_status status =
		kv_user_add(ctl->client, name, has_password ? password : NULL, ctl_timeout_ms(ctl), &err);
	explicit_bzero(password, sizeof password);
	if (status != KV_OK)
		return ctl_fail(ctl, NULL, &err);
	if (!has_password)
		ctl_say(ctl, "%s has no password and can log in only with a certificate; see kvctl user passwd",
			name);
	return 0;
}

int cmd_user_passwd(struct ctl *ctl)
{
	const char *name = ctl->operands[0];
	char password[PASSWORD_ROOM];
	struct kv_error err;
	if (!ctl_open(ctl, NULL) || !password_choose(ctl, name, password))
		return ctl_not_open();
	if (password[0] == '\0')
		return ctl_usage(ctl, "give the new password with --password-file, or type it on a terminal");
	enum kv_status status =
		args_given(&ctl->args, FLAG_KEEP_OLD)
			? kv_user_rotate_password(ctl->client, name, password, ctl->args.keep_old_ms,
						  ctl_timeout_ms(ctl), &err)
			: kv_user_set_password(ctl->client, name, password, ctl_timeout_ms(ctl), &err);
	explicit_bzero(password, sizeof password);
	return status == KV_OK ? 0 : ctl_fail(ctl, NULL, &err);
}

int cmd_user_set(struct ctl *ctl)
{
	struct kv_error err;
	if (!args_given(&ctl->args, FLAG_POLICY_RATE))
		return ctl_usage(ctl, "nothing to change: give --rate");
	if (!ctl_open(ctl, NULL))
		return ctl_not_open();
	enum kv_status status =
		kv_user_set_rate(ctl->client, ctl->operands[0], ctl->args.policy.rate, ctl_timeout_ms(ctl), &err);
	return status == KV_OK ? 0 : ctl_fail(ctl, NULL, &err);
}

int cmd_user_rm(struct ctl *ctl)
{
	struct kv_error err;
	if (!ctl_open(ctl, NULL))
		return ctl_not_open();
	enum kv_status status = kv_user_remove(ctl->client, ctl->operands[0], ctl_timeout_ms(ctl), &err);
	return status == KV_OK ? 0 : ctl_fail(ctl, NULL, &err);
}

static int change_roles(struct ctl *ctl, bool grants)
{
	struct kv_error err;
	if (!ctl_open(ctl, NULL))
		return ctl_not_open();
	enum kv_status status = (grants ? kv_user_grant : kv_user_revoke)(
		ctl->client, ctl->operands[0], ctl->operands[1], ctl_timeout_ms(ctl), &err);
	return status == KV_OK ? 0 : ctl_fail(ctl, NULL, &err);
}

int cmd_user_grant(struct ctl *ctl) { return change_roles(ctl, /* grants= */ true); }

int cmd_user_revoke(struct ctl *ctl) { return change_roles(ctl, /* grants= */ false); }

/** An array in JSON; in a table, names separated by commas. */
static void set_roles(const struct ctl *ctl, json_t *row, const char *const *roles, size_t count)
{
	CLEANUP(buf_release) struct buf text = BUF_INIT;
	CLEANUP(json_release) json_t *list = json_array();
	for (size_t i = 0; i < count; i++) {
		buf_printf(&text, "%s%s", i > 0 ? "," : "", roles[i]);
		json_array_append_new(list, json_string(roles[i]));
	}
	if (ctl->args.output & (OUTPUT_JSON | OUTPUT_JSONL))
		json_set(row, "roles", TAKE_PTR(list));
	else if (count > 0)
		json_set_text(row, "roles", buf_cstr(&text));
}

int cmd_user_ls(struct ctl *ctl)
{
	static const struct output_column columns[] = {{"USER", "name", COLUMN_RAW},
						       {"PASSWORD", "has_password", 0},
						       {"RATE", "rate", COLUMN_RIGHT},
						       {"ROLES", "roles", 0}};
	struct kv_catalog *catalog;
	int code = listing_get(ctl, KV_CATALOG_USERS, &catalog);
	if (code != 0)
		return code;
	struct output out;
	output_begin(&out, ctl->args.output, columns, ARRAY_SIZE(columns));
	for (size_t i = 0; i < catalog->user_count; i++) {
		const struct kv_user *user = &catalog->users[i];
		json_t *row = json_object();
		json_set_text(row, "name", user->name);
		json_set_bool(row, "has_password", user->has_password);
		if (user->rate)
			json_set_number(row, "rate", user->rate);
		set_roles(ctl, row, user->roles, user->role_count);
		output_add(&out, row);
	}
	output_end(&out);
	kv_catalog_free(catalog);
	return 0;
}

static int set_auth(struct ctl *ctl, bool enabled)
{
	struct kv_error err;
	if (!ctl_open(ctl, NULL))
		return ctl_not_open();
	enum kv_status status = kv_auth_set(ctl->client, enabled, ctl_timeout_ms(ctl), &err);
	return status == KV_OK ? 0 : ctl_fail(ctl, NULL, &err);
}

int cmd_auth_enable(struct ctl *ctl) { return set_auth(ctl, /* enabled= */ true); }

int cmd_auth_disable(struct ctl *ctl) { return set_auth(ctl, /* enabled= */ false); }

static int show_login(const struct ctl *ctl, const struct kv_login *login)
{
	static const struct output_column columns[] = {{"USER", "user", COLUMN_RAW},
						       {"LOGIN", "login", 0},
						       {"ROLES", "roles", 0},
						       {"ENABLED", "auth_enabled", 0}};
	if (*ctl->args.user && (!login->user || login->by_certificate)) {
		ctl_say(ctl, "DENIED: the login as %s failed, which other commands ignore while users are disabled",
			ctl->args.user);
		return status_exit_code(KV_DENIED);
	}
	if (!login->user && login->auth_enabled) {
		ctl_say(ctl, "DENIED: not logged in; give --user, or a certificate that names a user");
		return status_exit_code(KV_DENIED);
	}
	json_t *row = json_object();
	json_set(row, "user", login->user ? json_string(login->user) : json_null());
	json_set_text(row, "login",
		      !login->user            ? "anonymous"
		      : login->by_certificate ? "certificate"
					      : "password");
	set_roles(ctl, row, login->roles, login->role_count);
	json_set_bool(row, "auth_enabled", login->auth_enabled);
	output_one(ctl->args.output, columns, ARRAY_SIZE(columns), row);
	return 0;
}

int cmd_auth_whoami(struct ctl *ctl)
{
	struct kv_login *login;
	struct kv_error err;
	if (!ctl_open(ctl, NULL))
		return ctl_not_open();
	if (kv_whoami(ctl->client, ctl_timeout_ms(ctl), &login, &err) != KV_OK)
		return ctl_fail(ctl, NULL, &err);
	int code = show_login(ctl, login);
	kv_login_free(login);
	return code;
}
