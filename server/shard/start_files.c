/* SPDX-License-Identifier: Apache-2.0 */
#include "server/shard/start_files.h"

#include <errno.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/secret.h"
#include "net/tls.h"
#include "proto/codec.h"
#include "server/access/peer_gate.h"
#include "server/shard/own_names.h"
#include "server/shard/server_state.h"
#include "server/shard/shard.h"
#include "server/sys/files.h"
#include "server/sys/unit_sandbox.h"
#include "storage/store_rocks.h"

/* For what the watch misses: directories, and files that only a changed configuration names. */
#define READ_AGAIN_US USEC_PER_MINUTE

/** Reading it could block, and whoever starts the node fills it again. */
static bool is_pipe(const char *path) { return access(path, F_OK) == 0 && !secret_is_rereadable(path); }

/** NULL if the node is in no cluster. */
static const struct map_desc *decode_map(const struct start_files *f, struct arena *arena, struct map_desc *map)
{
	if (f->map.size == 0)
		return NULL;
	enum kv_status status = codec_map_decode(buf_slice(&f->map), arena, map);
	KV_ASSERT(status == KV_OK); /* this process encoded it */
	return map;
}

static bool has_peers(const struct map_desc *map)
{
	uint32_t members = 0;
	for (uint32_t i = 0; map && i < map->node_count; i++) {
		if (map->nodes[i].state != NODE_REMOVED)
			members++;
	}
	return members > 1;
}

/** The flaws of a certificate that make a start with C no worse than the present one. */
static unsigned tolerated_flaws(const struct start_files *f, const struct config *c, const struct map_desc *map)
{
	/* Only experience shows which name clients expect. */
	unsigned flaws = TLS_NO_HOSTS | TLS_PEER_FLAWS;
	if (f->tls) {
		const struct tls_node names = own_names(&f->config, map, &f->identity.node);
		flaws = tls_flaws(f->tls, &names);
	}

	/* While TLS is being turned on, the peers may not have seen the certificate yet. */
	bool is_proven = f->tls && c->tls_mode == f->config.tls_mode;
	if (!is_proven && has_peers(map))
		flaws &= ~(unsigned)TLS_PEER_FLAWS;
	return flaws;
}

static bool has_tls_files(const struct start_files *f, const struct config *c, struct error *err)
{
	const struct tls_files files = {.ca = c->tls_ca_file, .cert = c->tls_cert_file, .key = c->tls_key_file};
	if (!config_has_certificate(c) || is_pipe(files.ca) || is_pipe(files.cert) || is_pipe(files.key))
		return true;

	struct tls *tls = NULL;
	if (tls_new(&files, &tls, err) != KV_OK)
		return false;

	CLEANUP(arena_release) struct arena arena = ARENA_INIT(SIZE_MAX / 2);
	struct map_desc decoded;
	const struct map_desc *map = decode_map(f, &arena, &decoded);
	const struct tls_node names = own_names(c, map, &f->identity.node);
	enum kv_status status = tls_check_flaws(tls, &names, tolerated_flaws(f, c, map), err);
	tls_free(tls);
	return status == KV_OK;
}

static bool has_encryption_key(const struct start_files *f, const struct config *c, struct error *err)
{
	if (is_pipe(c->storage_encryption_key_file))
		return true;

	CLEANUP(master_keys_wipe) struct master_keys keys = {0};
	if (master_keys_add(&keys, c->storage_encryption_key_file, err) != KV_OK)
		return false;

	CLEANUP(keyring_wipe) struct keyring ring = {0};
	if (f->encrypted_store)
		return keyring_load(f->encrypted_store, &keys, &ring, err) == KV_OK;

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

/** IN_USE is the directory that the running node has for KEY, or "". If that has become read-only, the sandbox is not the cause. */
static bool is_writable(const char *key, const char *directory, const char *in_use, struct error *err)
{
	int failure = unit_sandbox_predict(directory);
	if (strcmp(directory, in_use) == 0 && files_is_read_only(directory))
		failure = EROFS;
	if (failure == 0)
		return true;

	(void)!error_set(
		err, KV_IO,
		"%s: cannot write to %.80s: %.30s; create it for kvd's user, and under systemd add it to ReadWritePaths",
		key, directory, strerror(failure));
	return false;
}

/** RUNNING may be NULL. */
static bool has_directories(const struct config *c, const struct config *running, struct error *err)
{
	if (!is_writable("node.data_dir", c->node_data_dir, running ? running->node_data_dir : "", err))
		return false;
	return c->audit_dir[0] != '/' ||
	       is_writable("audit.dir", c->audit_dir, running ? running->audit_dir : "", err);
}

bool start_files_check_paths(const struct config *c, struct error *err)
{
	return has_peer_secret(c, err) && has_directories(c, /* running= */ NULL, err);
}

bool start_files_check_addresses(const struct config *c, struct error *err)
{
	struct door_ports ports;
	return door_ports_try(c, /* holder= */ NULL, &ports, err) == KV_OK;
}

static bool has_same_addresses(const struct config *a, const struct config *b)
{
	return strcmp(a->listen_client, b->listen_client) == 0 && strcmp(a->listen_peer, b->listen_peer) == 0 &&
	       strcmp(a->listen_redis, b->listen_redis) == 0 && strcmp(a->advertise_peer, b->advertise_peer) == 0;
}

static bool is_known_at(const struct start_files *f, const char *peer_address, struct error *err)
{
	CLEANUP(arena_release) struct arena arena = ARENA_INIT(SIZE_MAX / 2);
	struct map_desc map;
	return identity_check_map(&f->identity, decode_map(f, &arena, &map), peer_address, /* moved= */ false,
				  err) == KV_OK;
}

static bool has_addresses(const struct start_files *f, const struct config *c, struct error *err)
{
	/* The node listens on them. To look their names up again would let one outage of DNS block every node. */
	if (has_same_addresses(c, &f->config))
		return true;

	bool in_cluster = f->map.size > 0;
	const struct door_holder holder = {
		.data_dir = f->config.node_data_dir, .keep_peer = in_cluster, .ports = f->held};
	struct door_ports next;
	if (door_ports_try(c, &holder, &next, err) != KV_OK)
		return false;

	return !in_cluster || is_known_at(f, door_ports_advertised_peer(c, next.of[DOOR_PEER].address), err);
}

static enum restart_obstacle judge_config(const struct start_files *f, const struct config *c, struct error *err)
{
	if (!has_tls_files(f, c, err))
		return RESTART_TLS;
	if (!has_encryption_key(f, c, err))
		return RESTART_ENCRYPTION_KEY;
	if (!has_peer_secret(c, err))
		return RESTART_PEER_SECRET;
	if (!has_directories(c, &f->config, err))
		return RESTART_DIRECTORY;
	if (!has_addresses(f, c, err))
		return RESTART_CONFIG;
	return RESTART_POSSIBLE;
}

static enum restart_obstacle read_files(struct start_files *f, struct error *err)
{
	if (!f->config_file || is_pipe(f->config_file))
		return judge_config(f, &f->config, err);

	CLEANUP(config_release) struct config next = {0};
	CLEANUP(buf_release) struct buf why = BUF_INIT;
	if (config_load(f->config_file, f->environment, &next, &why) != KV_OK) {
		(void)!error_set(err, KV_INVALID, "%.230s", buf_cstr(&why));
		return RESTART_CONFIG;
	}

	f->has_new_addresses = !has_same_addresses(&next, &f->config);
	return judge_config(f, &next, err);
}

enum restart_obstacle start_files_judge(struct start_files *f, bool has_expired, struct error *err)
{
	usec_t now_us = clock_mono_us();
	if (now_us < f->good_until_us && !has_expired && !file_watch_differs(&f->watch))
		return RESTART_POSSIBLE;

	file_watch_init(&f->watch, f->paths, ARRAY_SIZE(f->paths));
	enum restart_obstacle found = read_files(f, err);

	/* The cure for an obstacle may be in a file that is not watched. */
	f->good_until_us = found == RESTART_POSSIBLE ? now_us + READ_AGAIN_US : 0;
	return found;
}

void start_files_follow(struct start_files *f, const struct server *s)
{
	tls_free(f->tls);
	f->tls = s->tls ? tls_snapshot(s->tls) : NULL;

	bool was_in_cluster = f->map.size > 0;
	shard_told_copy(s->shards[0], SHARD_MAP, &f->map);

	/* A node that has joined is bound to its peer address. */
	if (!was_in_cluster && f->map.size > 0 && f->has_new_addresses)
		f->good_until_us = 0;
}

void start_files_init(struct start_files *f, const struct server *s)
{
	const char *file = settings_file(&s->settings);
	*f = (struct start_files){
		.environment = settings_environment(&s->settings), .identity = s->identity, .map = BUF_INIT};
	config_copy(s->config, &f->config);
	if (file)
		f->config_file = xstrdup(file);
	if (store_rocks_is_encrypted(s->store))
		f->encrypted_store = xstrdup(rocks_space_directory(s->store));

	const struct server_door *const doors[DOOR_COUNT] = {[DOOR_CLIENT] = &s->client_door,
							     [DOOR_PEER] = &s->peer_door,
							     [DOOR_REDIS] = &s->redis_door,
							     [DOOR_HTTP] = &s->http_door};
	for (enum door_name door = 0; door < DOOR_COUNT; door++)
		snprintf(f->held.of[door].address, sizeof f->held.of[door].address, "%s", doors[door]->address);

	const struct config *c = &f->config;
	const char *const paths[] = {
		file ? f->config_file : "",     c->tls_ca_file,     c->tls_cert_file, c->tls_key_file,
		c->storage_encryption_key_file, c->peer_secret_file};
	_Static_assert(sizeof paths == sizeof f->paths, "all are watched");
	memcpy(f->paths, paths, sizeof paths);
}

void start_files_release(struct start_files *f)
{
	config_release(&f->config);
	free(f->config_file);
	free(f->encrypted_store);
	buf_release(&f->map);
	tls_free(f->tls);
}
