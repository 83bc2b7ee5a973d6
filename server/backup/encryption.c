/* SPDX-License-Identifier: Apache-2.0 */
#include "server/backup/encryption.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <sys/file.h>
#include <sys/resource.h>
#include <unistd.h>

#include "backup/backup_dir.h"
#include "base/secret.h"
#include "server/backup/backups.h"
#include "server/disk/commit.h"
#include "server/disk/map_store.h"
#include "server/sys/files.h"
#include "storage/rocks_convert.h"

enum { EXIT_FAILED = 1, EXIT_REFUSED = 11 };

struct encryption_job {
	const struct config *config;
	struct master_keys keys; /* the configured one first */
	struct buf store_path;
	int lock; /* the data directory; -1: not open */
};

static enum kv_status job_begin(struct encryption_job *j, const struct config *config, struct error *err)
{
	const char *data_dir = config->node_data_dir;
	*j = (struct encryption_job){.config = config, .lock = -1};
	buf_printf(&j->store_path, "%s/store", data_dir);
	enum kv_status status = master_keys_add(&j->keys, config->storage_encryption_key_file, err);
	if (status != KV_OK)
		return status;
	if (j->keys.count == 0)
		return error_set(err, KV_REFUSED, "this command needs a key; set storage.encryption_key_file");
	j->lock = open(data_dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	if (j->lock < 0)
		return error_set(err, KV_REFUSED, "cannot open node.data_dir %.150s: %s", data_dir,
				 strerror(errno));
	if (flock(j->lock, LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK)
		return error_set(err, KV_REFUSED,
				 "another conversion or key rotation is running in %.150s; wait for it", data_dir);
	status = backup_dir_refuse(data_dir, err);
	return status == KV_OK ? secret_claim_directory(data_dir, err) : status;
}

/** Returns the exit code. */
static int job_end(struct encryption_job *j, enum kv_status status, const struct error *err)
{
	master_keys_wipe(&j->keys);
	buf_release(&j->store_path);
	if (j->lock >= 0)
		close(j->lock);
	if (status == KV_OK)
		return 0;
	fprintf(stderr, "kvd: %s\n", err->message);
	return status == KV_REFUSED || status == KV_IDENTITY || status == KV_NOT_FOUND ? EXIT_REFUSED : EXIT_FAILED;
}

/** A backup keeps links to the store's old files, so its values would stay readable on this disk. */
static enum kv_status refuse_unencrypted_backups(const char *data_dir, struct error *err)
{
	CLEANUP(buf_release) struct buf path = BUF_INIT, keyring = BUF_INIT;
	buf_printf(&path, "%s/" BACKUPS_DIRECTORY, data_dir);
	DIR *directory = opendir(buf_cstr(&path));
	if (!directory)
		return errno == ENOENT
			       ? KV_OK
			       : error_set(err, KV_IO, "cannot read %.150s: %s", buf_cstr(&path), strerror(errno));
	enum kv_status status = KV_OK;
	for (const struct dirent *entry; status == KV_OK && (entry = readdir(directory));) {
		const char *name = entry->d_name;
		if (strcmp(name, ".") == 0 || strcmp(name, "..") == 0 || strcmp(name, "lost+found") == 0)
			continue;
		buf_clear(&keyring);
		buf_printf(&keyring, "%s/" KEYRING_FILE, name);
		if (faccessat(dirfd(directory), buf_cstr(&keyring), F_OK, 0) != 0)
			status = error_set(
				err, KV_REFUSED,
				"the backup %.80s/%.64s is not encrypted; move it off this disk or delete "
				"it, then run this command again",
				buf_cstr(&path), name);
	}
	closedir(directory);
	return status;
}

/** A copy could lose what a later release stores. What keeps the store from being read is left to rocks_convert. */
static enum kv_status refuse_later_level(struct rocks_config config, struct error *err)
{
	struct store *store;
	struct error why;
	config.read_only = config.accept_unencrypted = true;
	if (store_rocks_open(&config, &store, &why) != KV_OK)
		return KV_OK;

	CLEANUP(arena_release) struct arena arena = {0};
	struct map_desc map;
	enum kv_status status = map_store_load(store, &arena, &map, err);
	store_close(store);
	if (status == KV_OK)
		return map_store_check_level(&map, err);
	return status == KV_UNSUPPORTED ? status : KV_OK;
}

static enum kv_status convert(struct encryption_job *j, bool encrypt, struct error *err)
{
	const struct config *c = j->config;
	struct rlimit limit;
	if (getrlimit(RLIMIT_NOFILE, &limit) == 0) { /* both stores keep all their files open */
		limit.rlim_cur = limit.rlim_max;
		setrlimit(RLIMIT_NOFILE, &limit);
	}
	const struct rocks_config store = {
		.path = buf_cstr(&j->store_path),
		.memory = config_storage_memory(c),
		.cache_size = c->storage_cache_size,
		.write_buffer_size = c->storage_write_buffer_size,
		.headroom = MAX(commit_default_reserve(c->node_data_dir), c->limits_disk_reserve),
		.compression = c->storage_compression,
		.compress_encrypted = c->storage_compress_encrypted,
		.keys = &j->keys,
	};
	struct rocks_conversion done;
	enum kv_status status = encrypt ? refuse_unencrypted_backups(c->node_data_dir, err) : KV_OK;
	if (status == KV_OK)
		status = files_check_room(c->node_data_dir, err);
	if (status == KV_OK)
		status = refuse_later_level(store, err);
	if (status == KV_OK)
		status = rocks_convert(&store, encrypt, &done, err);
	if (status != KV_OK)
		return status;
	if (done.changed)
		printf("converted %" PRIu64 " rows and deleted the old files\n", done.rows);
	if (encrypt)
		printf("%s is encrypted with key ID %016" PRIx64 "\n", store.path, cipher_key_id(&j->keys.keys[0]));
	else
		printf("%s is not encrypted; remove storage.encryption_key_file before you start the node\n",
		       store.path);
	return KV_OK;
}

int encryption_convert(const struct config *config, bool encrypt)
{
	struct encryption_job j;
	struct error err;
	enum kv_status status = job_begin(&j, config, &err);
	if (status == KV_OK)
		status = convert(&j, encrypt, &err);
	return job_end(&j, status, &err);
}

static enum kv_status rotate(struct encryption_job *j, const char *old_key_file, struct error *err)
{
	CLEANUP(keyring_wipe) struct keyring ring = {0};
	const char *path = buf_cstr(&j->store_path);
	enum kv_status status = master_keys_add(&j->keys, old_key_file, err);
	if (status != KV_OK)
		return status;
	uint64_t new_id = cipher_key_id(&j->keys.keys[0]);
	uint64_t old_id = cipher_key_id(&j->keys.keys[j->keys.count - 1]);
	if (old_id == new_id)
		return error_set(err, KV_REFUSED,
				 "--rotate-key needs the file of the old key, and storage.encryption_key_file must "
				 "hold a different, new key");
	status = keyring_load(path, &j->keys, &ring, err);
	if (status == KV_NOT_FOUND)
		return error_set(err, KV_REFUSED, "%.150s is not encrypted; use kvd --encrypt", path);
	if (status == KV_REFUSED)
		return error_set(err, KV_REFUSED,
				 "wrong old key: %.80s needs key ID %016" PRIx64 ", and %.70s has %016" PRIx64,
				 path, ring.master_id, old_key_file, old_id);
	/* Also if it has the new key already: an interrupted run may not have made that durable. */
	if (status == KV_OK)
		status = keyring_store(path, &ring.data_key, &j->keys.keys[0], err);
	if (status == KV_OK)
		printf("%s is encrypted with key ID %016" PRIx64 "\n"
		       "Keep the old key (ID %016" PRIx64 ") as long as you keep backups that were made with it.\n",
		       path, new_id, old_id);
	return status;
}

int encryption_rotate(const struct config *config, const char *old_key_file)
{
	struct encryption_job j;
	struct error err;
	enum kv_status status = job_begin(&j, config, &err);
	if (status == KV_OK)
		status = rotate(&j, old_key_file, &err);
	return job_end(&j, status, &err);
}
