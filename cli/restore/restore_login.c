/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/restore/restore_login.h"

#include <errno.h>
#include <fcntl.h>
#include <kv/catalog.h>
#include <unistd.h>

#include "base/base64.h"
#include "base/rng.h"
#include "base/secret.h"
#include "cli/ctl/password.h"
#include "cli/text/user_dir.h"

enum { PASSWORD_ENTROPY_SIZE = 24 };

static const char admin_role[] = "admin";

static bool has_admin_role(const char *const *roles, size_t count)
{
	return count > 0 && strcmp(roles[0], admin_role) == 0;
}

/* ---- Clients ---- */

/** KV_DENIED if CLIENT is not logged in as an admin. */
static enum kv_status check_admin(const struct ctl *ctl, struct kv_client *client, struct kv_error *err)
{
	struct kv_login *login = NULL;
	enum kv_status status = kv_whoami(client, ctl_timeout_ms(ctl), &login, err);
	if (status == KV_OK && !has_admin_role(login->roles, login->role_count)) {
		*err = (struct kv_error){.status = status = KV_DENIED};
		snprintf(err->message, sizeof err->message, "the client is not logged in as an admin");
	}
	kv_login_free(login);
	return status;
}

/** Opens a client as RESTORE_USER with PASSWORD, or for NULL as the flags say. */
static enum kv_status open_client(struct ctl *ctl, const char *password, struct kv_client **ret,
				  struct kv_error *err)
{
	struct kv_config *config = ctl_config(ctl);
	KV_ASSERT(config); /* the same flags have opened ctl->client */
	CLEANUP(buf_release) struct buf timeout = BUF_INIT;
	buf_printf(&timeout, "%u", ctl_timeout_ms(ctl));
	const char *const settings[][2] = {{"timeout_ms", buf_cstr(&timeout)},
					   {"user", RESTORE_USER},
					   {"password_file", ""},
					   {"password", password}};
	enum kv_status status = KV_OK;
	for (size_t i = 0; i < (password ? ARRAY_SIZE(settings) : 1) && status == KV_OK; i++)
		status = kv_config_set(config, settings[i][0], settings[i][1], err);
	if (status == KV_OK)
		status = kv_open(config, ret, err);
	kv_config_free(config);
	return status;
}

/** Replaces ctl->client with a new one, if that is an admin. PASSWORD is as for open_client. */
static enum kv_status log_in(struct restore_login *l, struct ctl *ctl, const char *password, struct kv_error *err)
{
	struct kv_client *client = NULL;
	KV_ASSERT(!l->first);
	enum kv_status status = open_client(ctl, password, &client, err);
	if (status == KV_OK)
		status = check_admin(ctl, client, err);
	if (status != KV_OK) {
		kv_close(client, 0);
		return status;
	}
	l->first = ctl->client;
	l->temporary = password != NULL;
	ctl->client = client;
	return KV_OK;
}

/* ---- The saved password ---- */

/** One file for each source and list of endpoints. The cluster's ID would do better, but only a login shows it. */
static void locate_file(struct restore_login *l, const struct ctl *ctl, const char *source)
{
	if (user_dir("XDG_STATE_HOME", ".local/state", &l->folder))
		buf_printf(&l->file, "%s/restore-%s-%016llx", buf_cstr(&l->folder), source,
			   (unsigned long long)kv_hash(kv_slice_str(ctl->args.endpoints)));
}

static bool save_password(struct restore_login *l, const char *password)
{
	if (l->file.size == 0 || user_dir_make(buf_cstr(&l->folder), NULL) != KV_OK)
		return false;
	unlink(buf_cstr(&l->file));
	int fd = open(buf_cstr(&l->file), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
	if (fd < 0)
		return false;
	bool saved = dprintf(fd, "%s\n", password) > 0 && fsync(fd) == 0;
	close(fd);
	return saved;
}

static bool resume(struct restore_login *l, struct ctl *ctl)
{
	char password[PASSWORD_ROOM];
	struct kv_error err;
	bool resumed = l->file.size > 0 &&
		       secret_read(buf_cstr(&l->file), password, sizeof password, NULL) == KV_OK &&
		       log_in(l, ctl, password, &err) == KV_OK;
	explicit_bzero(password, sizeof password);
	return resumed;
}

int restore_login_begin(struct restore_login *l, struct ctl *ctl, const char *source, bool needs_admin)
{
	struct kv_login *login = NULL;
	struct kv_error err;
	*l = (struct restore_login){.manages = needs_admin && !ctl->args.dry_run};
	locate_file(l, ctl, source);
	enum kv_status status = kv_whoami(ctl->client, ctl_timeout_ms(ctl), &login, &err);
	l->required = status == KV_DENIED || (status == KV_OK && login->auth_enabled);
	bool is_admin = status == KV_OK && has_admin_role(login->roles, login->role_count);
	kv_login_free(login);
	if (needs_admin && l->required && !is_admin && resume(l, ctl))
		return 0;
	if (status != KV_OK)
		return ctl_fail(ctl, NULL, &err);
	if (!needs_admin || !l->required || is_admin)
		return 0;
	ctl_say(ctl,
		"DENIED: this cluster requires a login, and a full restore needs the role admin; pass --user. If "
		"an earlier restore was interrupted, the admins are those of the backup");
	return status_exit_code(KV_DENIED);
}

/* ---- The temporary admin ---- */

static enum kv_status add_temporary_admin(struct restore_login *l, struct ctl *ctl, struct kv_error *err)
{
	CLEANUP(buf_release) struct buf text = BUF_INIT;
	uint8_t entropy[PASSWORD_ENTROPY_SIZE];
	rng_entropy_bytes(entropy, sizeof entropy);
	base64_encode(&text, slice_of(entropy, sizeof entropy));
	const char *password = buf_cstr(&text);
	if (!save_password(l, password))
		buf_clear(&l->file);
	enum kv_status status = kv_user_add(ctl->client, RESTORE_USER, password, 0, err);
	if (status == KV_CONDITION_FAILED)
		status = kv_user_set_password(ctl->client, RESTORE_USER, password, 0, err);
	if (status == KV_OK)
		status = kv_user_grant(ctl->client, RESTORE_USER, admin_role, 0, err);
	if (status == KV_OK)
		status = log_in(l, ctl, password, err);
	explicit_bzero(entropy, sizeof entropy);
	explicit_bzero(text.data, text.size);
	return status;
}

/** The nodes check this too, but would count the temporary admin. */
static enum kv_status check_lasting_admin(const struct ctl *ctl, struct kv_error *err)
{
	struct kv_catalog *catalog;
	enum kv_status status = kv_catalog_get(ctl->client, KV_CATALOG_USERS, /* name= */ NULL, 0, &catalog, err);
	if (status != KV_OK)
		return status;
	bool has_tls = ctl->args.tls || *ctl->args.ca_file || *ctl->args.cert_file, found = false;
	for (const struct kv_user *u = catalog->users; u != catalog->users + catalog->user_count; u++)
		found |= has_admin_role(u->roles, u->role_count) && (u->has_password || has_tls) &&
			 strcmp(u->name, RESTORE_USER) != 0;
	kv_catalog_free(catalog);
	if (found)
		return KV_OK;
	*err = (struct kv_error){.status = KV_REFUSED};
	snprintf(
		err->message, sizeof err->message,
		"no admin has a password, and without TLS none could log in; run 'kvctl user passwd' and restore again");
	return KV_REFUSED;
}

int restore_login_require(struct restore_login *l, struct ctl *ctl)
{
	struct kv_error err;
	if (l->required)
		return 0;
	if (ctl->args.dry_run) {
		ctl_say(ctl, "would make this cluster require a login");
		return 0;
	}
	/* The user of the flags may have come with the backup, after the first client had connected. */
	bool has_login = *ctl->args.user || *ctl->args.cert_file;
	enum kv_status status = check_lasting_admin(ctl, &err);
	if (status == KV_OK && !(has_login && log_in(l, ctl, /* password= */ NULL, &err) == KV_OK))
		status = add_temporary_admin(l, ctl, &err);
	if (status == KV_OK) /* a standby accepts this only from its writer, which is still the first client */
		status = kv_auth_set(l->first, true, 0, &err);
	l->required = status == KV_OK || err.in_doubt;
	if (status != KV_OK)
		return ctl_fail(ctl, "the keys need a login, which this cluster cannot require yet", &err);
	ctl_say(ctl, "this cluster requires a login from here on, as the one that was backed up did");
	return 0;
}

static int remove_temporary_admin(struct restore_login *l, struct ctl *ctl)
{
	struct kv_catalog *catalog = NULL;
	struct kv_error err;
	enum kv_status status = kv_catalog_get(ctl->client, KV_CATALOG_USERS, RESTORE_USER, 0, &catalog, &err);
	if (status == KV_OK && catalog->user_count > 0)
		status = kv_user_remove(ctl->client, RESTORE_USER, 0, &err);
	kv_catalog_free(catalog);
	if (status != KV_OK)
		return ctl_fail(ctl, "the temporary admin may remain; run kvctl user rm " RESTORE_USER, &err);
	if (l->file.size > 0)
		unlink(buf_cstr(&l->file));
	return 0;
}

int restore_login_end(struct restore_login *l, struct ctl *ctl, bool complete)
{
	int code = 0;
	bool saved = l->file.size > 0 && access(buf_cstr(&l->file), F_OK) == 0;
	bool is_needed = !complete && l->required && saved;
	bool may_exist = l->temporary || saved || (complete && l->required);
	if (l->manages && may_exist && !is_needed)
		code = remove_temporary_admin(l, ctl);
	if (l->manages && l->temporary && is_needed)
		ctl_say(ctl,
			"the temporary admin " RESTORE_USER
			" stays until the restore is complete; its password is in %s",
			buf_cstr(&l->file));
	else if (l->manages && l->required && l->temporary && !complete)
		ctl_say(ctl, "to run the restore again, pass --user with an admin of the backup");
	if (l->first) {
		kv_close(ctl->client, 0);
		ctl->client = l->first;
	}
	buf_release(&l->folder);
	buf_release(&l->file);
	return code;
}

int restore_login_abandon(struct ctl *ctl, const char *source)
{
	struct restore_login l = {0};
	locate_file(&l, ctl, source);
	int code = remove_temporary_admin(&l, ctl);
	buf_release(&l.folder);
	buf_release(&l.file);
	return code;
}
