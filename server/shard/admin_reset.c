/* SPDX-License-Identifier: Apache-2.0 */
#include "server/shard/admin_reset.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/klog.h"
#include "base/secret.h"
#include "replication/model/catalog_image.h"
#include "server/access/audit_event.h"
#include "server/access/login.h"
#include "server/shard/shard.h"
#include "server/sys/files.h"

#define RESET_FILE "reset-admin"

static const char *path_of(const struct server *server, struct buf *path)
{
	buf_printf(path, "%s/%s", server->config->node_data_dir, RESET_FILE);
	return buf_cstr(path);
}

static void log_failure(const char *why) { log_error("admin.reset_failed", L_STR("why", why)); }

static void submit(struct server *server)
{
	const struct admin_reset *reset = &server->admin_reset;
	const struct msg msg = {.opcode = OP_CATALOG_CHANGE,
				.id = 1,
				.catalog_change.standby_token = STANDBY_TOKEN_RESET,
				.catalog_change.change = {.kind = CATALOG_ADMIN_RESET,
							  .name = slice_str(reset->name),
							  .hash = slice_str(reset->hash)}};
	const struct caller caller = {.access = server->access, .address = RESET_FILE, .port = "file"};
	const struct node_origin origin = {.id = msg.id, .opcode = msg.opcode, .audit = audit_act(&caller, &msg)};
	shard_post_request(server->shards[0], &origin, &msg);
}

/** Takes the next line of *REST, without its end. */
static struct slice take_line(struct slice *rest)
{
	const uint8_t *end = rest->size > 0 ? memchr(rest->data, '\n', rest->size) : NULL;
	struct slice line = slice_of(rest->data, end ? (size_t)(end - rest->data) : rest->size);
	*rest = end ? slice_of(end + 1, rest->size - line.size - 1) : slice_of(NULL, 0);
	line.size -= line.size > 0 && line.data[line.size - 1] == '\r';
	return line;
}

static enum kv_status parse(struct slice text, struct admin_reset *ret, struct error *err)
{
	struct slice name = take_line(&text), password = take_line(&text);
	if (catalog_name_fault(name) || password.size == 0 || password.size > PASSWORD_SIZE_MAX || text.size > 0)
		return error_set(err, KV_INVALID, RESET_FILE " must have two lines: a user name and a password");
	memcpy(ret->name, name.data, name.size);
	ret->name[name.size] = '\0';
	return password_hash(password, PASSWORD_PASSES, ret->hash)
		       ? KV_OK
		       : error_set(err, KV_INTERNAL, "%s", password_failure());
}

/** The file is a command as well as a secret, so it must also come from kvd's own user. */
static enum kv_status check_file(const char *path, const struct stat *file, struct error *err)
{
	int fd = S_ISREG(file->st_mode) && file->st_uid == geteuid() ? open(path, O_RDONLY | O_CLOEXEC) : -1;
	bool good = fd >= 0 && secret_check(fd, path, "password", NULL) == KV_OK;
	if (fd >= 0)
		close(fd);
	return good ? KV_OK
		    : error_set(err, KV_REFUSED, RESET_FILE " must be a regular file of kvd's user with mode 0600");
}

void admin_reset_start(struct server *server)
{
	CLEANUP(buf_release) struct buf path = BUF_INIT, text = BUF_INIT;
	struct error err;
	struct stat file;
	if (lstat(path_of(server, &path), &file) != 0)
		return;
	enum kv_status status = check_file(buf_cstr(&path), &file, &err);
	if (status == KV_OK)
		status = files_read(server->config->node_data_dir, RESET_FILE, &text, &err);
	if (status == KV_OK)
		status = parse(buf_slice(&text), &server->admin_reset, &err);
	if (text.size > 0)
		explicit_bzero(text.data, text.size);
	if (status == KV_OK)
		submit(server);
	else
		log_failure(err.message);
}

void admin_reset_answered(struct server *server, const struct msg_result *result)
{
	CLEANUP(buf_release) struct buf text = BUF_INIT;
	struct error err;
	if (result->status == KV_OK) {
		if (unlink(path_of(server, &text)) != 0 && errno != ENOENT)
			log_failure("the password is set, but " RESET_FILE
				    " cannot be removed; remove it before the next start");
		else if (files_sync_directory(server->config->node_data_dir, &err) != KV_OK)
			log_failure(err.message);
		log_warn("admin.reset", L_STR("user", server->admin_reset.name));
		return;
	}
	buf_append_slice(&text, result->message);
	log_failure(buf_cstr(&text));
	/* Both come only after the request's deadline, so this does not spin. */
	if ((result->status == KV_UNAVAILABLE || result->status == KV_IN_DOUBT) && !atomic_load(&server->draining))
		submit(server);
}
