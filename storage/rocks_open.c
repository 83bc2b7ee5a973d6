/* SPDX-License-Identifier: Apache-2.0 */
/* Opening the engine on disk: its tables, what a failure means, and a test of its reads from memory. */
#include <errno.h>
#include <sys/stat.h>

#include "storage/rocks_dir.h"
#include "storage/rocks_inside.h"
#include "storage/rocks_options.h"
#include "storage/rocks_space.h"
#include "storage/rocks_verify.h"

/* The column family "default" holds this row, for the test at start-up. */
#define PROBE_KEY   "probe"
#define PROBE_VALUE "a value that a read from memory alone must not shorten"

static enum kv_status keyring_lost(const char *path, struct error *err)
{
	return error_set(err, KV_CORRUPT,
			 "the store in %.90s is encrypted, but its file " KEYRING_FILE
			 " is missing; copy it from a backup of this node, or replace the node",
			 path);
}

/** Says what a failure to open means and frees RocksDB's text. */
static enum kv_status open_error(const char *path, char *message, struct error *err)
{
	enum kv_status status = rocks_status_of(message);
	rocks_dir_strip(path, message);
	if (strstr(message, "While lock file") || strstr(message, "lock hold by current process"))
		status = error_set(err, KV_REFUSED,
				   "the store in %s is open in another process; stop that process first", path);
	else if (strstr(message, "Column families not opened: " ROCKS_GUARD_FAMILY))
		status = keyring_lost(path, err);
	else if (strstr(message, "Column families not opened"))
		status = error_set(err, KV_VERSION, "the store in %s was written by a newer version (%.80s)", path,
				   message);
	else if (status == KV_CORRUPT || strstr(message, "No such file"))
		status = rocks_dir_damaged(path, message, err);
	else
		status = error_set(err, KV_IO, "cannot open the store in %.100s: %s", path, message);
	rocksdb_free(message);
	return status;
}

/** Of the table files in DIRECTORY. What cannot be read counts as empty, and RocksDB reports it. */
static uint64_t tables_size(int directory)
{
	CLEANUP(rocks_files_release) struct rocks_files files = {0};
	uint64_t size = 0;
	if (!rocks_dir_list(directory, ".sst", &files))
		return 0;
	for (size_t i = 0; i < files.count; i++) {
		char name[ROCKS_NAME_SIZE];
		struct stat about;
		rocks_file_name(files.numbers[i], ".sst", name);
		if (fstatat(directory, name, &about, 0) == 0)
			size += (uint64_t)about.st_size;
	}
	return size;
}

static enum kv_status database_open(struct store_rocks *r, const struct rocks_config *config, struct error *err)
{
	enum { DEFAULT = STORE_TABLE_COUNT, GUARD, COUNT };
	struct rocks_options options;
	rocks_options_init(&options, config, r->pace.filter);
	rocks_options_cache_metadata(&options, config, tables_size(r->directory));
	cache_admission_init(&r->admission, config->cache_size / ROCKS_DATA_BLOCK_SIZE);
	if (r->cipher)
		rocks_options_skip_compression(&options);
	char *message = NULL;
	if (config->changes && !rocks_options_change(&options, config->changes, &message)) {
		rocks_options_release(&options);
		return open_error(config->path, message, err);
	}
	const char *names[COUNT] = {[DEFAULT] = "default", [GUARD] = ROCKS_GUARD_FAMILY};
	const rocksdb_options_t *each[COUNT] = {[DEFAULT] = options.db, [GUARD] = options.db};
	int count = r->cipher ? COUNT : GUARD;
	for (size_t i = 0; i < STORE_TABLE_COUNT; i++) {
		names[i] = rocks_table_name((enum store_table)i);
		each[i] = options.tables[i];
	}
	rocksdb_column_family_handle_t *handles[COUNT] = {0};
	r->db = config->read_only
			? rocksdb_open_for_read_only_column_families(options.db, config->path, count, names, each,
								     handles,
								     /* error_if_wal_file_exists= */ 0, &message)
			: rocksdb_open_column_families(options.db, config->path, count, names, each, handles,
						       &message);
	r->cache = message ? NULL : TAKE_PTR(options.cache);
	r->cache_size = config->cache_size;
	rocks_throttle_init(&r->throttle, config, &options);
	rocks_options_release(&options);
	if (message)
		return open_error(config->path, message, err);
	memcpy(r->tables, handles, sizeof r->tables);
	r->probe = handles[DEFAULT];
	r->guard = handles[GUARD];
	rocks_pace_start(&r->pace, r->db, r->tables[STORE_DATA], rocks_data_files(config));
	r->step_limit = rocks_step_limit(config);
	rocks_sizing_init(&r->sizing, config);
	rocks_space_fit_cache(&r->store);
	return KV_OK;
}

/** The other tables' files stay closed, and their records in the log are skipped. */
static enum kv_status database_open_meta(struct store_rocks *r, const struct rocks_config *config,
					 struct error *err)
{
	KV_ASSERT(config->read_only);
	struct rocks_options options;
	rocks_options_init(&options, config, r->pace.filter);
	const char *names[] = {"default", rocks_table_name(STORE_META)};
	const rocksdb_options_t *each[] = {options.db, options.tables[STORE_META]};
	rocksdb_column_family_handle_t *handles[ARRAY_SIZE(names)] = {0};
	char *message = NULL;
	r->db = rocksdb_open_for_read_only_column_families(options.db, config->path, ARRAY_SIZE(names), names, each,
							   handles, /* error_if_wal_file_exists= */ 0, &message);
	rocks_options_release(&options);
	if (message)
		return open_error(config->path, message, err);
	r->probe = handles[0];
	r->tables[STORE_META] = handles[1];
	return KV_OK;
}

/** Reads the probe: KV_OK if it is as written, KV_INTERNAL if it is not, KV_NOT_FOUND, KV_AGAIN or an error. */
static enum kv_status probe_read(struct store_rocks *r, const rocksdb_readoptions_t *options)
{
	char *message = NULL;
	rocksdb_pinnableslice_t *pinned =
		rocksdb_get_pinned_cf(r->db, options, r->probe, PROBE_KEY, strlen(PROBE_KEY), &message);
	if (message && options == r->read_cached && rocks_is_cache_miss(message)) {
		rocksdb_free(message);
		return KV_AGAIN;
	}
	if (message)
		return store_rocks_fail(r, "read of the probe", message);
	if (!pinned)
		return KV_NOT_FOUND;
	size_t size;
	const char *value = rocksdb_pinnableslice_value(pinned, &size);
	bool right = slice_equal(slice_of(value, size), slice_str(PROBE_VALUE));
	rocksdb_pinnableslice_destroy(pinned);
	return right ? KV_OK : KV_INTERNAL;
}

/** Writes the probe and moves it into a table file, where a cache-only read could go wrong. */
static enum kv_status probe_write(struct store_rocks *r)
{
	char *message = NULL;
	rocksdb_put_cf(r->db, r->write_synced, r->probe, PROBE_KEY, strlen(PROBE_KEY), PROBE_VALUE,
		       strlen(PROBE_VALUE), &message);
	if (message)
		return store_rocks_fail(r, "write of the probe", message);
	rocksdb_flushoptions_t *flush = rocksdb_flushoptions_create();
	rocksdb_flush_cf(r->db, flush, r->probe, &message);
	rocksdb_flushoptions_destroy(flush);
	return message ? store_rocks_fail(r, "flush of the probe", message) : KV_OK;
}

/**
 * Tests that a cache-only read tells the truth or KV_AGAIN. Some versions of RocksDB answer an empty value when a table
 * file is not open; options rule that out, and this sees to it that they still do.
 */
static enum kv_status probe_check(struct store_rocks *r, bool read_only)
{
	enum kv_status cached = probe_read(r, r->read_cached);
	enum kv_status any = probe_read(r, r->read_any);
	if (any == KV_NOT_FOUND && !read_only) { /* new store */
		any = probe_write(r);
		if (any != KV_OK)
			return any;
		cached = probe_read(r, r->read_cached);
		any = probe_read(r, r->read_any);
	}
	if (any == KV_OK && cached == KV_OK)
		cached = probe_read(r, r->read_cached);
	if (any == KV_OK && (cached == KV_OK || cached == KV_AGAIN))
		return KV_OK;
	return any == KV_IO || any == KV_CORRUPT ? any : KV_INTERNAL;
}

static enum kv_status find_packed_rows(struct store_rocks *r)
{
	char *message = NULL;
	rocksdb_pinnableslice_t *pinned = rocksdb_get_pinned_cf(r->db, r->read_any, r->probe, ROCKS_PACKED_KEY,
								strlen(ROCKS_PACKED_KEY), &message);
	if (message)
		return store_rocks_fail(r, "read", message);

	r->has_packed_rows = pinned != NULL;
	if (pinned)
		rocksdb_pinnableslice_destroy(pinned);
	return KV_OK;
}

static bool has_guard(const char *path)
{
	rocksdb_options_t *options = rocksdb_options_create();
	char *message = NULL;
	size_t count = 0;
	char **names = rocksdb_list_column_families(options, path, &count, &message);
	bool found = false;
	for (size_t i = 0; i < count; i++)
		found |= strcmp(names[i], ROCKS_GUARD_FAMILY) == 0;
	rocksdb_list_column_families_destroy(names, count);
	rocksdb_free(message);
	rocksdb_options_destroy(options);
	return found;
}

/** Sets r->cipher if the store is encrypted. A NEW store gets its KEYRING here, before RocksDB writes any file. */
static enum kv_status cipher_prepare(struct store_rocks *r, const struct rocks_config *c, bool is_new,
				     struct error *err)
{
	CLEANUP(keyring_wipe) struct keyring ring = {0};
	enum kv_status status = keyring_load(c->path, c->keys, &ring, err);
	if (status == KV_NOT_FOUND) {
		if (!c->keys || c->keys->count == 0)
			return KV_OK;
		if (!is_new && has_guard(c->path))
			return keyring_lost(c->path, err);
		if (!is_new && c->accept_unencrypted)
			return KV_OK;
		if (!is_new)
			return error_set(
				err, KV_REFUSED,
				"storage.encryption_key_file is set, but the store in %.90s is not encrypted; "
				"convert it with kvd --config FILE --encrypt, or remove the setting",
				c->path);
		cipher_key_generate(&ring.data_key);
		status = keyring_store(c->path, &ring.data_key, &c->keys->keys[0], err);
	}
	if (status == KV_OK)
		r->cipher = cipher_new(&ring.data_key);
	return status;
}

/** Locks the directory, checks the key, and makes sure that RocksDB will find in it all that was durable. */
static enum kv_status directory_open(struct store_rocks *r, const struct rocks_config *c, struct error *err)
{
	enum kv_status status = rocks_dir_open(c->path, c->create_if_missing, !c->read_only, &r->directory, err);
	if (status != KV_OK)
		return status;
	status = rocks_dir_find_store(r->directory, c->path, err);
	if (status == KV_NOT_FOUND && c->create_if_missing)
		return cipher_prepare(r, c, /* is_new= */ true, err);
	if (status == KV_OK)
		status = cipher_prepare(r, c, /* is_new= */ false, err);
	/* A checkpoint has no mark; a backup's list has the hashes of its files. */
	return status == KV_OK && !c->read_only ? rocks_verify(r->directory, c->path, &r->torn, err) : status;
}

enum kv_status store_rocks_open(const struct rocks_config *config, struct store **ret, struct error *err)
{
	KV_ASSERT(config->path);
	struct rocks_config c = *config;
	if (c.cache_size == 0)
		c.cache_size = ROCKS_CACHE_SIZE_DEFAULT;
	if (c.write_buffer_size == 0)
		c.write_buffer_size = ROCKS_WRITE_BUFFER_SIZE_DEFAULT;
	if (c.memory == 0)
		c.memory = c.cache_size + ROCKS_MEMTABLES * c.write_buffer_size;
	c.write_buffer_size = rocks_write_buffer_size(&c);
	struct store_rocks *r = store_rocks_alloc();
	r->path = xstrdup(c.path);
	enum kv_status status = directory_open(r, &c, err);
	if (status == KV_OK)
		status = c.meta_only ? database_open_meta(r, &c, err) : database_open(r, &c, err);
	if (status == KV_OK && !c.meta_only) {
		status = probe_check(r, c.read_only);
		if (status == KV_OK)
			status = find_packed_rows(r);
		if (status == KV_INTERNAL)
			(void)error_set(
				err, KV_INTERNAL,
				"this build of RocksDB returns wrong results for cache-only reads; install the packaged "
				"build");
		else if (status != KV_OK)
			(void)error_set(err, status, "cannot use the store in %.100s: %s", c.path,
					r->failure.message);
	}
	if (status == KV_OK && !c.read_only &&
	    !sync_file_begin(&r->sync_file, r->directory, rocksdb_get_latest_sequence_number(r->db)))
		status = error_set(err, KV_IO, "cannot write %s/" SYNC_POINT_FILE ": %s", c.path, strerror(errno));
	if (status != KV_OK) {
		store_rocks_free(r);
		return status;
	}
	*ret = &r->store;
	return KV_OK;
}
