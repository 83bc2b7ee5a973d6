/* SPDX-License-Identifier: Apache-2.0 */
#include "server/shard/restart_check.h"

#include <errno.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/klog.h"
#include "base/secret.h"
#include "net/tls.h"
#include "server/access/peer_gate.h"
#include "server/shard/server_state.h"
#include "server/sys/files.h"
#include "storage/store_rocks.h"

/* For what the watch misses: directories, and files that only a changed configuration names. */
#define READ_AGAIN_US USEC_PER_MINUTE

/** Reading it could block, and whoever starts the node fills it again. */
static bool is_pipe(const char *path) { return access(path, F_OK) == 0 && !secret_is_rereadable(path); }

static bool has_tls_files(const struct config *c, struct error *err)
{
	const struct tls_files files = {.ca = c->tls_ca_file, .cert = c->tls_cert_file, .key = c->tls_key_file};
	if (!config_has_certificate(c) || is_pipe(files.ca) || is_pipe(files.cert) || is_pipe(files.key))
		return true;

	struct tls *tls = NULL;
	enum kv_status status = tls_new(&files, &tls, err);
	tls_free(tls);
	return status == KV_OK;
}

static bool has_encryption_key(const struct config *c, struct store *store, struct error *err)
{
	if (is_pipe(c->storage_encryption_key_file))
		return true;

	CLEANUP(master_keys_wipe) struct master_keys keys = {0};
	if (master_keys_add(&keys, c->storage_encryption_key_file, err) != KV_OK)
		return false;

	CLEANUP(keyring_wipe) struct keyring ring = {0};
	if (store_rocks_is_encrypted(store))
		return keyring_load(rocks_space_directory(store), &keys, &ring, err) == KV_OK;

	if (keys.count == 0)
		return true;
	(void)!error_set(err, KV_REFUSED, "a key is configured, but the store is not encrypted; see kvd --encrypt");
	return false;
}

static bool has_peer_secret(const struct config *c, struct error *err)
{
	if (is_pipe(c->peer_secret_file))
		return true;

	struct peer_gate *gate = NULL;
	enum kv_status status =
		peer_gate_new(&(struct peer_gate_config){.secret_file = c->peer_secret_file}, &gate, err);
	peer_gate_free(gate);
	return status == KV_OK;
}

/** A start creates a directory that is missing. */
static bool is_writable(const char *directory, struct error *err)
{
	if (access(directory, W_OK | X_OK) == 0 || errno == ENOENT)
		return true;
	(void)!error_set(err, KV_IO, "cannot write to %.150s: %s", directory, strerror(errno));
	return false;
}

static enum restart_obstacle judge_config(const struct config *c, struct store *store, struct error *err)
{
	if (!has_tls_files(c, err))
		return RESTART_TLS;
	if (!has_encryption_key(c, store, err))
		return RESTART_ENCRYPTION_KEY;
	if (!has_peer_secret(c, err))
		return RESTART_PEER_SECRET;
	if (!is_writable(c->node_data_dir, err))
		return RESTART_DIRECTORY;
	if (c->audit_dir[0] == '/' && !is_writable(c->audit_dir, err))
		return RESTART_DIRECTORY;
	return RESTART_POSSIBLE;
}

static enum restart_obstacle read_files(struct server *s, struct error *err)
{
	const char *file = settings_file(&s->settings);
	if (!file || is_pipe(file))
		return judge_config(s->config, s->store, err);

	CLEANUP(config_release) struct config next = {0};
	CLEANUP(buf_release) struct buf why = BUF_INIT;
	if (settings_preview(&s->settings, &next, &why) != KV_OK) {
		(void)!error_set(err, KV_INVALID, "%.230s", buf_cstr(&why));
		return RESTART_CONFIG;
	}
	return judge_config(&next, s->store, err);
}

static void watch_files(struct restart_check *r, const struct server *s)
{
	const struct config *c = s->config;
	const char *file = settings_file(&s->settings);
	const char *const paths[] = {file ? file : "",
				     c->tls_ca_file,
				     c->tls_cert_file,
				     c->tls_key_file,
				     c->storage_encryption_key_file,
				     c->peer_secret_file};
	_Static_assert(sizeof paths == sizeof r->paths, "all are watched");
	memcpy(r->paths, paths, sizeof paths);
	file_watch_init(&r->watch, r->paths, ARRAY_SIZE(r->paths));
}

static bool must_read_files(struct restart_check *r, struct server *s, usec_t now_us)
{
	if (r->read_us == 0 || now_us >= r->read_us + READ_AGAIN_US)
		return true;

	/* The cure may be in a file that is not watched. */
	if (atomic_load(&r->obstacle) != RESTART_POSSIBLE)
		return true;

	if (s->tls && tls_expires(s->tls) <= clock_wall_us() / USEC_PER_SEC)
		return true;

	return file_watch_differs(&r->watch);
}

static bool has_room(const struct server *s, uint64_t replay_size, struct error *err)
{
	struct disk_room room;
	uint64_t needed = FILES_ROOM + replay_size;
	if (!commit_measure_room(s->commit, &room) || room.free >= needed)
		return true;
	(void)!error_set(err, KV_NO_SPACE, "a start needs up to %ju bytes of disk space, and %ju are free",
			 (uintmax_t)needed, (uintmax_t)room.free);
	return false;
}

void restart_check_look(struct restart_check *r, struct server *s, uint64_t replay_size, usec_t now_us)
{
	struct error err = {0};
	enum restart_obstacle found = RESTART_POSSIBLE;
	if (!has_room(s, replay_size, &err)) {
		found = RESTART_DISK;
	} else if (must_read_files(r, s, now_us)) {
		r->read_us = now_us;
		watch_files(r, s);
		found = read_files(s, &err);
	}

	if (found == atomic_load(&r->obstacle))
		return;
	if (found == RESTART_POSSIBLE)
		log_info("restart.possible", L_STR("name", s->config->node_name));
	else
		log_warn("restart.blocked", L_STR("reason", err.message),
			 L_STR("action",
			       "the node runs on, but could not start again; fix this before you stop it"));
	atomic_store(&r->obstacle, found);
}
