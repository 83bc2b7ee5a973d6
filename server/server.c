/* SPDX-License-Identifier: Apache-2.0 */
#include "server/server.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <sys/eventfd.h>
#include <sys/resource.h>
#include <sys/signalfd.h>
#include <unistd.h>

#include "backup/backup_dir.h"
#include "base/bytes.h"
#include "base/clock.h"
#include "base/klog.h"
#include "base/machine.h"
#include "base/rng.h"
#include "base/secret.h"
#include "schema/stored.h"
#include "server/access/audit.h"
#include "server/access/login.h"
#include "server/access/password.h"
#include "server/access/peer_gate.h"
#include "server/adoption.h"
#include "server/api/native.h"
#include "server/backup/backups.h"
#include "server/disk/catalog_store.h"
#include "server/disk/fatal.h"
#include "server/disk/map_store.h"
#include "server/disk/tree_store.h"
#include "server/disk/watchdog.h"
#include "server/redis/resp_port.h"
#include "server/shard/own_names.h"
#include "server/shard/progress.h"
#include "server/shard/rehash.h"
#include "server/shard/shard.h"
#include "server/shard/throttle.h"
#include "server/status/exporter.h"
#include "server/status/insight.h"
#include "server/status/overview.h"
#include "server/sys/crash_streak.h"
#include "server/sys/files.h"
#include "server/sys/release.h"
#include "storage/keyspace.h"
#include "storage/rocks_convert.h"
#include "storage/rocks_space.h"
#include "storage/store_rocks.h"

enum { DESCRIPTORS_RESERVED = 1024 }; /* for the engine's files, peers and threads */

/** Raises the limit of open files as far as allowed; tells it, and returns how many client connections fit into it. */
static uint64_t raise_descriptor_limit(uint64_t wanted, _Atomic uint64_t *ret_open_files)
{
	struct rlimit limit;
	*ret_open_files = 0;
	if (getrlimit(RLIMIT_NOFILE, &limit) != 0)
		return wanted;
	uint64_t need = wanted + DESCRIPTORS_RESERVED;
	if (limit.rlim_cur < limit.rlim_max) {
		limit.rlim_cur = limit.rlim_max;
		setrlimit(RLIMIT_NOFILE, &limit);
		getrlimit(RLIMIT_NOFILE, &limit);
	}
	*ret_open_files = limit.rlim_cur;
	if (limit.rlim_cur >= need)
		return wanted;
	uint64_t fits = limit.rlim_cur > 2 * DESCRIPTORS_RESERVED ? limit.rlim_cur - DESCRIPTORS_RESERVED
								  : limit.rlim_cur / 2;
	log_warn("connections.lowered", L_U64("limits_connections", wanted), L_U64("connections_max", fits),
		 L_U64("open_files_max", limit.rlim_cur), L_STR("action", "raise the open file limit (ulimit -n)"));
	return fits;
}

/** Earlier releases created files by the caller's umask. A new backup links to those files, and a copy of it keeps their modes. */
static void protect_old_files(const char *data_dir)
{
	CLEANUP(buf_release) struct buf store = BUF_INIT, backups = BUF_INIT;
	buf_printf(&store, "%s/store", data_dir);
	buf_printf(&backups, "%s/" BACKUPS_DIRECTORY, data_dir);
	secret_protect_tree(buf_cstr(&store));
	secret_protect_tree(buf_cstr(&backups));
}

static enum kv_status open_store(struct server *s, struct error *err)
{
	CLEANUP(master_keys_wipe) struct master_keys keys = {0};
	enum kv_status status = master_keys_add(&keys, s->config->storage_encryption_key_file, err);
	if (status == KV_OK)
		status = backup_dir_refuse(s->config->node_data_dir, err);
	if (status == KV_OK && files_is_read_only(s->config->node_data_dir))
		status = error_set(
			err, KV_IO,
			"node.data_dir: %.70s is read-only for kvd; under systemd, create it for kvd's user, "
			"outside /home and /tmp, and add it to ReadWritePaths (systemctl edit kvd)",
			s->config->node_data_dir);
	if (status == KV_OK)
		status = files_make_directory(s->config->node_data_dir, err);
	if (status == KV_OK)
		status = secret_claim_directory(s->config->node_data_dir, err);
	CLEANUP(buf_release) struct buf path = BUF_INIT;
	buf_printf(&path, "%s/store", s->config->node_data_dir);
	/* A link or a mount may put the store on another disk. */
	const char *disk = access(buf_cstr(&path), W_OK | X_OK) == 0 ? buf_cstr(&path) : s->config->node_data_dir;
	if (status == KV_OK)
		status = files_check_room(disk, err);
	if (status != KV_OK)
		return status;
	protect_old_files(s->config->node_data_dir);
	uint64_t headroom = MAX(commit_default_reserve(disk), s->config->limits_disk_reserve);
	brake_init(&s->upkeep.brake, s->config->node_data_dir, s->config->limits_disk_reserve);
	status = store_rocks_open(
		&(struct rocks_config){.path = buf_cstr(&path),
				       .memory = config_storage_memory(s->config),
				       .cache_size = s->config->storage_cache_size,
				       .write_buffer_size = s->config->storage_write_buffer_size,
				       .merge_memory = memory_bound_of(s->config).margin_size / BOUND_MERGE_SHARE,
				       .headroom = headroom,
				       .paused = s->upkeep.brake.paused,
				       .cores = (unsigned)machine_cores(),
				       .compression = s->config->storage_compression,
				       .create_if_missing = true,
				       .keys = &keys},
		&s->store, err);
	if (status == KV_OK)
		status = rocks_convert_clean(buf_cstr(&path), err);
	if (status == KV_OK) {
		fatal_set_store(s->store, store_rocks_failure);
		upkeep_init(&s->upkeep, s);
	}
	fatal_set_data_dir(s->config->node_data_dir);
	return status;
}

/** The greatest clock limit any core of this node ever made durable, whatever the number of shards was then. */
static enum kv_status load_hlc_limit(struct server *s, hlc_t *ret, struct error *err)
{
	struct store_scan *scan;
	enum kv_status status = store_scan_open(s->store, STORE_META, slice_str(META_PREFIX(META_HLC_LIMIT)),
						slice_str(META_END(META_HLC_LIMIT)), &scan);
	*ret = 0;
	if (status == KV_OK) {
		struct store_row row;
		while (store_scan_next(s->store, scan, &row, &status)) {
			if (row.value.size == sizeof(hlc_t))
				*ret = MAX(*ret, load_le64(row.value.data));
			else
				status = KV_CORRUPT;
			if (status != KV_OK)
				break;
		}
		store_scan_close(s->store, scan);
	}
	if (status != KV_OK)
		return error_set(err, status, "cannot read the stored clock limits: %s", status_text(status));
	return KV_OK;
}

static enum kv_status build_shards(struct server *s, hlc_t hlc_limit, struct error *err)
{
	const struct config *config = s->config;
	struct core_config core = {
		.shard_count = (uint32_t)config->shards,
		.node = s->identity.node,
		.incarnation = s->identity.incarnation,
		.boot_nonce = s->identity.boot_nonce,
		.name = slice_str(config->node_name),
		.peer_address = slice_str(doors_advertised(s, HELLO_PEER)),
		.client_address = slice_str(doors_advertised(s, HELLO_CLIENT)),
		.region = slice_str(config->node_region),
		.zone = slice_str(config->node_zone),
		.weight = (uint32_t)config->node_weight,
		.keeps_spare = resp_port_needs_spare(config),
		.redis_bucket = slice_str(config->redis_bucket),
		.features = release_features(),
		.seed_count = s->join.seed_count,
		.join_token = slice_str(s->join.token),
		.initial = s->join.initial,
		.join_automatic = config->join_automatic,
		.hlc_limit = hlc_limit,
		.map = s->in_cluster ? &s->map : NULL,
		.value_size_max = settings_unmapped_value_size(config),
		.new_value_size_max = (uint32_t)config->limits_value_size,
		.ops_max = (uint32_t)config->limits_operations,
		.page_size = (uint32_t)config->limits_collection_page_size,
		.hints_max = config->limits_hints,
		.transfer_rate = config->limits_transfer_rate,
		.record_cache_bytes = config_record_cache(config) / config->shards,
		.one_read = config->storage_one_read,
		.digest_secret = {.key = {rng_entropy(), rng_entropy()}, .drawn_us = clock_wall_us()},
		.exchange_interval_us = config->test_compare_interval_us,
		.slow_us = MAX(config->trace_slow_us, (usec_t)1),
		.gc_grace_ms = (uint32_t)(config->deletes_keep_us / USEC_PER_MSEC),
	};
	memcpy(core.seeds, s->join.seeds, sizeof core.seeds);
	s->shards = xcalloc(config->shards, sizeof *s->shards);
	for (; s->shard_count < config->shards; s->shard_count++) {
		core.seed = rng_entropy();
		core.shard = s->shard_count;
		enum kv_status status = shard_new(s, s->shard_count, &core, &native_conn_events,
						  &native_peer_events, &s->shards[s->shard_count], err);
		if (status != KV_OK)
			return status;
	}
	return KV_OK;
}

static enum kv_status open_tls(struct server *s, struct error *err)
{
	const struct config *c = s->config;
	if (!config_has_certificate(c))
		return KV_OK;
	const struct tls_files files = {.ca = c->tls_ca_file, .cert = c->tls_cert_file, .key = c->tls_key_file};
	s->tls_paths[0] = files.ca;
	s->tls_paths[1] = files.cert;
	s->tls_paths[2] = files.key;
	file_watch_init(&s->tls_watch, s->tls_paths, ARRAY_SIZE(s->tls_paths));
	return tls_new(&files, &s->tls, err);
}

/** New connections are made with what the files hold now. IS_RETRY: nothing has changed but the time. */
static void reload_tls(struct server *s, bool is_retry)
{
	if (!s->tls)
		return;

	CLEANUP(arena_release) struct arena arena = ARENA_INIT(SIZE_MAX / 2);
	const struct tls_node names = own_names(s->config, shard_map_copy(s->shards[0], &arena), &s->identity.node);
	struct error err;
	enum kv_status status = tls_reload(s->tls, &names, &err);
	s->tls_is_early = status == KV_AGAIN;

	if (status == KV_OK)
		log_info("certificate.read", L_STR("file", s->config->tls_cert_file),
			 L_U64("expires", tls_expires(s->tls)));
	else if (!is_retry)
		log_error("certificate.refused", L_STR("reason", err.message),
			  L_STR("action", "the previous one stays in use until the files are correct"));
}

/** A pipe gives its content only once. */
static bool can_reread_tls(const struct server *s)
{
	for (size_t i = 0; i < ARRAY_SIZE(s->tls_paths); i++) {
		if (!secret_is_rereadable(s->tls_paths[i]))
			return false;
	}
	return true;
}

/** Reloads the files if they have changed or become valid. Returns when to call again. */
static usec_t watch_tls(struct server *s)
{
	if (!s->tls)
		return USEC_NEVER;
	usec_t now_us = clock_mono_us();
	if (now_us >= s->tls_look_us) {
		s->tls_look_us = now_us + CERTIFICATE_LOOK_US;
		if (file_watch_look(&s->tls_watch))
			reload_tls(s, /* is_retry= */ false);
		else if (s->tls_is_early && can_reread_tls(s))
			reload_tls(s, /* is_retry= */ true);
	}
	return s->tls_look_us;
}

/** A directory inside the data directory is made with the first event. */
static enum kv_status open_audit(struct server *s, struct error *err)
{
	const struct config *c = s->config;
	CLEANUP(buf_release) struct buf path = BUF_INIT;
	if (strcmp(c->audit_dir, "off") == 0)
		return KV_OK;
	if (c->audit_dir[0] != '/')
		buf_printf(&path, "%s/", c->node_data_dir);
	else if (files_make_directory(c->audit_dir, NULL) != KV_OK || access(c->audit_dir, W_OK | X_OK) != 0)
		return error_set(
			err, KV_IO,
			"audit.dir: cannot write to %.100s; create that directory for kvd's user, and under "
			"systemd add it to ReadWritePaths (systemctl edit kvd)",
			c->audit_dir);
	buf_append_str(&path, c->audit_dir);
	s->audit = audit_new(&(struct audit_config){.directory = buf_cstr(&path),
						    .node = c->node_name,
						    .file_size = c->audit_file_size,
						    .keep = (uint32_t)c->audit_keep,
						    .stats = &s->stats});
	return KV_OK;
}

static enum kv_status load_first_admin(const struct config *c, struct join *join, struct error *err)
{
	char password[PASSWORD_SIZE_MAX + 1];
	if (c->auth_initial_password_file[0] == '\0')
		return KV_OK;
	enum kv_status status = secret_read_checked(c->auth_initial_password_file, password, sizeof password, err);
	if (status == KV_OK && !password_hash(slice_str(password), PASSWORD_PASSES, join->admin_hash))
		status = error_set(err, KV_INTERNAL, "cannot hash the first admin's password: %s",
				   password_failure());
	explicit_bzero(password, sizeof password);
	join->initial.admin = slice_str(c->auth_initial_admin);
	join->initial.admin_hash = slice_str(join->admin_hash);
	return status;
}

static enum kv_status open_peer_gate(struct server *s, struct error *err)
{
	const struct catalog *stored = NULL;
	enum kv_status status = catalog_store_load(s->store, &stored, err);
	if (status != KV_OK)
		return status;
	/* The catalog of a new cluster reaches the disk after its map. */
	bool awaits_users = stored->version == 0 && s->config->auth_initial_password_file[0] &&
			    (!s->in_cluster || s->map.catalog_version > 0);
	const struct peer_gate_config config = {.secret_file = s->config->peer_secret_file,
						.dials_tls = s->tls && s->config->tls_mode != TLS_OFFERED,
						.users_enabled = stored->auth_enabled || awaits_users};
	catalog_unref(stored);
	return peer_gate_new(&config, &s->peer_gate, err);
}

/** From now on compactions lose space, so the brake must look at once. */
static void on_backup_linked(void *owner)
{
	const struct server *s = owner;
	(void)eventfd_write(s->wake_fd, 1); /* the counter cannot be full */
}

static enum kv_status open_steps(struct server *s, bool moved, struct error *err)
{
	enum kv_status status = logins_check_library(err);
	if (status == KV_OK)
		status = open_tls(s, err);
	if (status == KV_OK)
		status = open_audit(s, err);
	bool checked = false;
	if (status == KV_OK)
		status = adoption_check_closed(s->config, &checked, err);
	if (status == KV_OK)
		status = open_store(s, err);
	if (status == KV_OK && !checked)
		status = adoption_check(s->config, s->store, err);
	if (status == KV_OK)
		status = identity_start(s->config->node_data_dir, s->store, &s->identity, err);
	if (status != KV_OK)
		return status;
	status = map_store_load(s->store, &s->map_arena, &s->map, err);
	s->in_cluster = status == KV_OK;
	if (status != KV_OK && status != KV_NOT_FOUND)
		return status;
	join_take_seeds(s->config, &s->join);
	s->join.initial.barred = !join_is_permitted(s->config);
	status = s->in_cluster ? map_store_check_level(&s->map, err) : join_load_token(s->config, &s->join, err);
	if (status == KV_OK && !s->in_cluster)
		status = load_first_admin(s->config, &s->join, err);
	if (status != KV_OK)
		return status;
	if (s->in_cluster) {
		join_spend_permit(s->config);
		map_log_changed(&s->map_log, &s->map);
		settings_take_map(&s->settings, &s->map.settings);
		settings_take_member(&s->settings, &s->map, &s->identity.node);
	}
	lives_init(&s->lives);
	status = lives_load(&s->lives, s->store, err);
	if (status == KV_OK)
		status = progress_new(s->store, s->identity.boot_nonce, &s->progress, err);
	if (status == KV_OK)
		status = open_peer_gate(s, err);
	if (status != KV_OK)
		return status;
	hlc_t hlc_limit = 0;
	status = load_hlc_limit(s, &hlc_limit, err);
	if (status == KV_OK)
		status = doors_open(s, moved, err);
	if (status == KV_OK && s->in_cluster)
		status = identity_check_map(&s->identity, &s->map, doors_advertised(s, HELLO_PEER), moved, err);
	if (status == KV_OK)
		status = doors_record(s, err);
	if (status == KV_OK && s->in_cluster)
		status = adoption_finish(s->store, &s->map, err);
	if (status != KV_OK)
		return status;
	status = tree_store_replay(s->store);
	if (status != KV_OK)
		fatal_store("scan.failed", status);
	s->commit = commit_new(s->store);
	commit_watch_room(s->commit, rocks_space_directory(s->store));
	commit_watch_backlog(s->commit, rocks_space_backlog);
	commit_keep_free(s->commit, s->config->limits_disk_reserve);
	brake_start(&s->upkeep.brake, s->store, s->commit, s->upkeep.reclaim);
	s->watchdog = watchdog_new(s->commit, DISK_STUCK_US);
	s->backups = backups_new(&(struct backups_config){.data_dir = s->config->node_data_dir,
							  .node_name = s->config->node_name,
							  .version = release.version,
							  .node = s->identity.node,
							  .store = s->store,
							  .commit = s->commit,
							  .room = commit_stats(s->commit),
							  .linked = on_backup_linked,
							  .owner = s});
	s->access = access_new(s->config->insecure);
	s->access->audit = s->audit;
	s->throttle = throttle_new();
	s->overview = overview_new();
	s->backup_reader = reader_new(1);
	s->reader = reader_new((unsigned)s->config->storage_reader_threads);
	if (!store_rocks_is_encrypted(s->store) || s->config->storage_compress_encrypted)
		s->packers =
			reader_new(MAX((unsigned)s->config->storage_reader_threads / READERS_PER_CHORE_THREAD, 1u));
	s->chores = chores_new(MAX((unsigned)s->config->storage_reader_threads / READERS_PER_CHORE_THREAD, 1u),
			       s->reader);
	status = build_shards(s, hlc_limit, err);
	if (status == KV_OK)
		rehash_start(s);
	return status;
}

/** Live settings come into force: here what is shared, and in each shard what is its own. */
static void apply_settings(void *owner, const struct config *now)
{
	struct server *s = owner;
	log_configure(now->log_level, now->log_format);
	atomic_store(&s->budget.limit, now->limits_memory);
	commit_keep_free(s->commit, now->limits_disk_reserve);
	atomic_store(&s->connections_wanted, now->limits_connections);
	atomic_store(&s->connections_max, raise_descriptor_limit(now->limits_connections, &s->open_files_max));
	for (uint32_t i = 0; i < s->shard_count; i++)
		shard_post_limits(s->shards[i], now);
}

void server_set_file(struct server *s, const char *file, const char *const *environment)
{
	settings_set_file(&s->settings, file, environment);
}

enum kv_status server_open(struct server *s, const struct config *config, bool moved, struct error *err)
{
	*s = (struct server){.config = config,
			     .client_door.fd = -1,
			     .peer_door.fd = -1,
			     .http_door.fd = -1,
			     .started_us = clock_mono_us()};
	s->wake_fd = eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC);
	KV_ASSERT(s->wake_fd >= 0);
	settings_init(&s->settings, config, apply_settings, s);
	budget_init(&s->budget, config->limits_memory);
	s->memory_bound = memory_bound_of(config);
	s->connections_wanted = config->limits_connections;
	s->connections_max = raise_descriptor_limit(config->limits_connections, &s->open_files_max);
	enum kv_status status = open_steps(s, moved, err);
	if (status != KV_OK)
		server_close(s);
	return status;
}

static void start_exporter(struct server *s)
{
	if (s->config->trace_collector[0] == '\0')
		return;
	CLEANUP(free_ptr) struct traces **traces = xcalloc(s->shard_count, sizeof(struct traces *));
	for (uint32_t i = 0; i < s->shard_count; i++)
		traces[i] = &s->shards[i]->traces;
	s->exporter = exporter_new(
		&(struct exporter_config){.collector = s->config->trace_collector,
					  .source = {.name = s->config->node_name, .version = release.version},
					  .traces = traces,
					  .count = s->shard_count,
					  .stats = &s->stats});
}

static void form_alone(struct server *s)
{
	const struct slice address = slice_str(doors_advertised(s, HELLO_PEER));
	const struct msg msg = {
		.opcode = OP_CLUSTER_INIT,
		.id = 1,
		.cluster_init = {.name = slice_str("dev"), .address_count = 1, .addresses = &address},
	};
	shard_post_request(s->shards[0], &(struct node_origin){.id = msg.id, .opcode = msg.opcode}, &msg);
}

static void start_http(struct server *s)
{
	struct error err;
	int fd = s->http_door.fd;
	s->http_door.fd = -1;
	if (fd >= 0 && insight_start(s, fd, &s->insight, &err) != KV_OK)
		log_error("http.unavailable", L_STR("reason", err.message),
			  L_STR("action", "the node runs without metrics and the status page; restart it"));
}

static void start_redis(struct server *s)
{
	if (config_redis_is_off(s->config))
		return;
	s->resp = resp_port_new(s);
	s->redis_door.stream = &s->resp->stream;
	log_info("redis.listening", L_STR("address", s->redis_door.address),
		 L_STR("bucket", s->config->redis_bucket));
}

/** A node that is listed under another spelling of its address would wait without a word. */
static void warn_if_unlisted(const struct server *s)
{
	const struct initial_cluster *initial = &s->join.initial;
	const char *own = doors_advertised(s, HELLO_PEER);
	bool listed = initial->count == 0;
	for (uint32_t i = 0; i < initial->count; i++)
		listed |= slice_equal(initial->nodes[i], slice_str(own));
	if (!listed && !s->in_cluster)
		log_warn(
			"join.unlisted", L_STR("address", own),
			L_STR("action",
			      "if this is an initial node, set advertise.peer to its entry in join.initial_nodes"));
}

void server_start(struct server *s, bool form)
{
	s->crash_streak = crash_streak_begin(s->config->node_data_dir);
	start_redis(s);
	/* The loop is nobody's yet: the first shard's thread begins with the doors open. */
	doors_listen(s);
	s->running = true;
	for (uint32_t i = 0; i < s->shard_count; i++)
		shard_start(s->shards[i]);
	start_exporter(s);
	start_http(s);
	char id[UUID_TEXT_SIZE];
	uuid_format(&s->identity.node, id);
	log_info("server.started", L_STR("version", release.version), L_STR("name", s->config->node_name),
		 L_STR("node", id), L_U64("incarnation", s->identity.incarnation),
		 L_STR("client", s->client_door.address), L_STR("peer", s->peer_door.address),
		 L_STR("http", s->http_door.address[0] ? s->http_door.address : "off"),
		 L_STR("data_dir", s->config->node_data_dir), L_U64("shards", s->shard_count),
		 L_U64("memory_bound_mib", memory_bound_size(&s->memory_bound, &s->budget) >> 20),
		 L_STR("encrypted", store_rocks_is_encrypted(s->store) ? "yes" : "no"),
		 L_U64("epoch", s->in_cluster ? s->map.epoch : 0));
	if (form && !s->in_cluster)
		form_alone(s);
	warn_if_unlisted(s);
	admin_reset_start(s);
}

/** Tells the service manager that the loops turn, if it is time to. */
static void watch_loops(struct server *s)
{
	uint64_t beats[SHARDS_MAX];
	for (uint32_t i = 0; i < s->shard_count; i++)
		beats[i] = atomic_load_explicit(&s->shards[i]->beat_us, memory_order_relaxed);
	notify_watch(&s->notify, beats);
}

/** Waits for a signal (true) or a word from a shard, until UNTIL_US or something is to be told to the service manager. */
static bool wait_for_signal(struct server *s, int signal_fd, usec_t until_us)
{
	watch_loops(s);
	until_us = MIN(until_us, s->notify.next_us);
	usec_t now_us = clock_mono_us();
	int timeout_ms = until_us == USEC_NEVER ? -1
			 : until_us > now_us    ? (int)((until_us - now_us) / USEC_PER_MSEC + 1)
						: 0;
	struct pollfd fds[] = {{.fd = signal_fd, .events = POLLIN}, {.fd = s->wake_fd, .events = POLLIN}};
	if (poll(fds, ARRAY_SIZE(fds), timeout_ms) <= 0)
		return false;
	uint64_t count;
	struct signalfd_siginfo info;
	if (fds[1].revents && read(s->wake_fd, &count, sizeof count) < 0)
		KV_ASSERT(errno == EAGAIN);
	if (!fds[0].revents || read(signal_fd, &info, sizeof info) != sizeof info)
		return false;
	if (info.ssi_signo == SIGHUP) {
		notify_reloading(&s->notify);
		settings_reload(&s->settings);
		reload_tls(s, /* is_retry= */ false);
		notify_reloaded(&s->notify);
		return false;
	}
	log_info("server.signalled", L_STR("signal", info.ssi_signo == SIGINT ? "SIGINT" : "SIGTERM"));
	return true;
}

/** A node serves once all its shards do; one that is in no cluster does what it can do at once. */
static void tell_if_ready(struct server *s)
{
	if (s->notify.ready)
		return;
	for (uint32_t i = 0; s->in_cluster && i < s->shard_count; i++) {
		struct shard_status status;
		shard_status_copy(s->shards[i], &status);
		if (!status.ready)
			return;
	}
	notify_ready(&s->notify, s->in_cluster ? "serving" : "waiting to join a cluster");
}

static bool all_quiet(const struct server *s)
{
	for (uint32_t i = 0; i < s->shard_count; i++) {
		if (!atomic_load(&s->shards[i]->quiet))
			return false;
	}
	return true;
}

static void drain(struct server *s, int signal_fd)
{
	usec_t start_us = clock_mono_us();
	usec_t until_us = start_us + settings_drain_us(&s->settings);
	atomic_store(&s->draining, true);
	for (uint32_t i = 0; i < s->shard_count; i++)
		shard_post_drain(s->shards[i]);
	bool cut = false;
	while (!all_quiet(s) && !cut && !atomic_load(&s->failed))
		cut = wait_for_signal(s, signal_fd, until_us) || clock_mono_us() >= until_us;
	log_info("server.drained", L_STR("complete", cut ? "no" : "yes"),
		 L_U64("took_us", clock_mono_us() - start_us));
}

int server_run(struct server *s)
{
	sigset_t signals;
	sigemptyset(&signals);
	sigaddset(&signals, SIGTERM);
	sigaddset(&signals, SIGINT);
	sigaddset(&signals, SIGHUP);
	int signal_fd = signalfd(-1, &signals, SFD_NONBLOCK | SFD_CLOEXEC);
	KV_ASSERT(signal_fd >= 0);
	notify_init(&s->notify, s->shard_count);
	bool signalled = false, settled = false;
	while (!signalled && !atomic_load(&s->failed) && !atomic_load(&s->retired)) {
		tell_if_ready(s);
		if (!settled && clock_mono_us() > s->started_us + CRASH_STREAK_US) {
			settled = true;
			s->crash_streak = 0;
			crash_streak_end(s->config->node_data_dir);
		}
		usec_t until_us = s->notify.ready ? USEC_NEVER : clock_mono_us() + SHARD_PUBLISH_US;
		usec_t tls_us = watch_tls(s);
		until_us = MIN(until_us, tls_us);
		usec_t upkeep_us = upkeep_tick(&s->upkeep, s);
		signalled = wait_for_signal(s, signal_fd, MIN(until_us, upkeep_us));
	}
	notify_stopping(&s->notify, settings_drain_us(&s->settings));
	if (!atomic_load(&s->failed)) {
		drain(s, signal_fd);
		crash_streak_end(s->config->node_data_dir);
	}
	close(signal_fd);
	notify_release(&s->notify);
	return !atomic_load(&s->failed) ? 0 : atomic_load(&s->refused) ? SERVER_REFUSED : SERVER_FAILED;
}

void server_close(struct server *s)
{
	if (s->running) {
		for (uint32_t i = 0; i < s->shard_count; i++)
			shard_post_stop(s->shards[i]);
		for (uint32_t i = 0; i < s->shard_count; i++)
			shard_join(s->shards[i]);
	}
	exporter_free(s->exporter);
	insight_stop(s->insight);
	watchdog_free(s->watchdog);
	access_free(s->access);
	insight_free(s->insight);
	throttle_free(s->throttle);
	chores_free(s->chores);
	reader_free(s->reader);
	reader_free(s->packers);
	reader_free(s->backup_reader);
	backups_free(s->backups);
	brake_stop(&s->upkeep.brake);
	commit_free(s->commit);
	upkeep_release(&s->upkeep);
	doors_close(s);
	resp_port_stop(s->resp);
	for (uint32_t i = 0; i < s->shard_count; i++)
		shard_free(s->shards[i]);
	free(s->shards);
	progress_free(s->progress);
	overview_free(s->overview);
	resp_port_free(s->resp);
	KV_VERIFY_ASSERT(budget_used(&s->budget) == 0);
	audit_free(s->audit);
	peer_gate_free(s->peer_gate);
	tls_free(s->tls);
	arena_release(&s->map_arena);
	map_log_release(&s->map_log);
	settings_release(&s->settings);
	pages_release(&s->pages);
	pages_release(&s->redis_ports);
	fatal_set_store(NULL, NULL);
	fatal_set_data_dir(NULL);
	store_close(s->store);
	if (s->wake_fd > 0)
		close(s->wake_fd);
	if (s->running)
		log_info("server.stopped", L_U64("uptime_ms", (clock_mono_us() - s->started_us) / USEC_PER_MSEC));
	*s = (struct server){.client_door.fd = -1, .peer_door.fd = -1, .http_door.fd = -1, .wake_fd = -1};
}
