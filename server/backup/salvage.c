/* SPDX-License-Identifier: Apache-2.0 */
#include "server/backup/salvage.h"

#include <errno.h>
#include <ftw.h>
#include <sys/resource.h>
#include <sys/stat.h>

#include "backup/backup_dir.h"
#include "proto/codec.h"
#include "replication/core/actions.h"
#include "replication/index/lock_row.h"
#include "replication/model/catalog_image.h"
#include "replication/model/held_row.h"
#include "replication/model/record.h"
#include "replication/model/txn_record.h"
#include "schema/stored.h"
#include "server/backup/salvage_catalog.h"
#include "server/disk/diskkey.h"
#include "server/disk/identity.h"
#include "server/disk/map_store.h"
#include "server/sys/release.h"
#include "storage/keyspace.h"
#include "storage/packed_row.h"
#include "storage/rocks_salvage.h"
#include "storage/store_rocks.h"

#define SALVAGE_NAME "salvage" /* of every such backup, so that those of several nodes are restored together */

enum { EXIT_FAILED = 1, EXIT_REFUSED = 11 };

struct salvage {
	struct store *store;        /* the new one */
	enum kv_status status;      /* its first error */
	struct error refusal;       /* its status is KV_OK until something of a later release is found */
	struct buf stored;          /* scratch */
	struct master_keys keys;    /* the first encrypts the new store */
	struct cipher *cipher;      /* of the damaged store; NULL: it is not encrypted */
	struct buf plain, unpacked; /* scratch */
	uint64_t map_epoch;         /* of the map in it */
	struct salvage_catalog catalog;
	bool catalog_is_current;
	uint64_t records, bad_records;
	struct rocks_losses losses;
};

static void put(struct salvage *s, enum store_table table, struct store_row row)
{
	const struct store_op op = {.table = table, .key = row.key, .value = row.value};
	s->status = store_write(s->store, &op, 1, /* sync= */ false);
}

/** The links of a chain of held writes share their version. */
static bool is_newer(const struct record *a, const struct record *b)
{
	return version_equal(a->ver, b->ver) ? version_less(b->org, a->org) : version_less(b->ver, a->ver);
}

/** The row of a held write may be more than a record. */
static enum kv_status peek(enum store_table table, struct slice value, struct record *ret)
{
	return record_peek(value, ret) == KV_OK || (table == STORE_META && held_row_peek(value, ret)) ? KV_OK
												      : KV_CORRUPT;
}

static void refuse(struct salvage *s, const char *what)
{
	s->status = error_set(
		&s->refusal, KV_REFUSED,
		"the store has a %s in a later format than kvd %s can read; salvage it with the version that "
		"this node ran before",
		what, release.version);
}

/** Adds entry NUMBER to a lock journal, with the locks of the keys that the transaction's record STORED writes. False if there are none. */
static bool put_locks_of(struct salvage *s, struct slice stored, uint32_t number)
{
	CLEANUP(buf_release) struct buf keys = BUF_INIT, name = BUF_INIT;
	struct record rec;
	buf_clear(&s->unpacked);
	packed_row_append_record(stored, &s->unpacked);
	if (record_decode(buf_slice(&s->unpacked), &rec) != KV_OK)
		return false;

	const struct txn_record record = txn_record_decode(rec.value);
	struct reader in = reader_of(record.writes);
	for (struct txn_write write; txn_write_take(&in, &write);) {
		if (txn_write_is_journalled(&write))
			lock_key_append(&keys, &(struct lock_key){.bucket = write.bucket, .key = write.key});
	}
	if (keys.size == 0)
		return false;

	CLEANUP(actions_release) struct actions memory;
	actions_init(&memory);
	const struct lock_place place = {.number = number};
	const struct disk_key row = lock_journal_key(&memory, place);
	const struct slice entry =
		lock_entry_encode(&memory, place, /* oldest_open= */ 0, &record.name, buf_slice(&keys));

	diskkey_encode(&name, &row);
	put(s, STORE_TREE, (struct store_row){.key = buf_slice(&name), .value = entry});
	return true;
}

/** A restore finds a committed write by its lock. A damaged journal has no use, so the locks are made anew from the records. */
static void put_locks(struct salvage *s)
{
	struct store_scan *scan = NULL;
	uint32_t entries = 0;
	enum kv_status status = store_scan_open(s->store, STORE_DATA, slice_of(NULL, 0), slice_of(NULL, 0), &scan);

	for (struct store_row row;
	     status == KV_OK && s->status == KV_OK && store_scan_next(s->store, scan, &row, &status);) {
		struct keyspace_key key;
		if (keyspace_data_parse(row.key, &key) && key.bucket == TXN_BUCKET)
			entries += put_locks_of(s, row.value, entries);
	}

	store_scan_close(s->store, scan);
	if (s->status == KV_OK)
		s->status = status;
}

static void take_record(struct salvage *s, enum store_table table, struct store_row row)
{
	struct record found, kept;
	buf_clear(&s->unpacked);
	packed_row_append_record(row.value, &s->unpacked);
	if (peek(table, buf_slice(&s->unpacked), &found) != KV_OK) {
		if (record_is_of_later_format(buf_slice(&s->unpacked)))
			refuse(s, "record");
		else
			s->bad_records++;
		return;
	}

	/* Nobody has chosen to compress before encrypting. */
	if (!s->cipher && store_rocks_is_encrypted(s->store))
		row.value = buf_slice(&s->unpacked);

	buf_clear(&s->stored);
	enum kv_status status = store_get(s->store, table, row.key, /* cache_only= */ false, &s->stored);
	s->records += status == KV_NOT_FOUND;
	packed_row_unpack(&s->stored);
	if (status == KV_OK)
		status = peek(table, buf_slice(&s->stored), &kept);
	if (status == KV_NOT_FOUND || (status == KV_OK && is_newer(&found, &kept)))
		put(s, table, row);
	else
		s->status = status;
}

static void take_map(struct salvage *s, struct store_row row)
{
	CLEANUP(arena_release) struct arena arena = ARENA_INIT(codec_arena_max(row.value.size));
	struct map_desc map;
	enum kv_status status = codec_map_decode(row.value, &arena, &map);
	if (status == KV_CORRUPT)
		return;

	/* Its checksum is right, so this is no damage. */
	if (status != KV_OK) {
		refuse(s, "cluster map");
		return;
	}

	s->status = map_store_check_level(&map, &s->refusal);
	if (s->status != KV_OK || map.epoch < s->map_epoch)
		return;

	s->map_epoch = map.epoch;
	put(s, STORE_META, row);
}

/** STORED_UNKNOWN also for a damaged key. */
static enum stored_kind kind_of(enum store_table table, struct slice name)
{
	struct keyspace_key key;
	if (table == STORE_DATA)
		return keyspace_data_parse(name, &key) ? stored_kind_of_key(key.bucket, key.key) : STORED_UNKNOWN;
	KV_ASSERT(table == STORE_META);
	return stored_kind_of_name(name);
}

static void take_row(void *arg, enum store_table table, struct store_row row)
{
	struct salvage *s = arg;
	if (s->status != KV_OK)
		return;
	enum stored_kind kind = kind_of(table, row.key);
	enum stored_salvage how = stored_rules(kind)->salvage;
	if (how == ON_SALVAGE_DROP) {
		s->bad_records += table == STORE_DATA && kind == STORED_UNKNOWN;
		return;
	}
	if (s->cipher) {
		buf_clear(&s->plain);
		if (!cipher_open(s->cipher, (uint8_t)table, row.key, row.value, &s->plain)) {
			s->bad_records += how == ON_SALVAGE_RECORD;
			return;
		}
		row.value = buf_slice(&s->plain);
	}
	if (how == ON_SALVAGE_RECORD)
		take_record(s, table, row);
	else if (how == ON_SALVAGE_MAP)
		take_map(s, row);
	else if (how == ON_SALVAGE_COPY)
		put(s, table, row);
	else
		salvage_catalog_take(&s->catalog, row);
}

/** Without a map it does nothing, and `describe` fails. */
static void put_catalog(struct salvage *s)
{
	CLEANUP(arena_release) struct arena arena = {0};
	struct map_desc map;
	struct error why;
	if (map_store_load(s->store, &arena, &map, &why) != KV_OK)
		return;
	const struct catalog *c = salvage_catalog_result(&s->catalog, &map);
	s->catalog_is_current = c->version >= map.catalog_version;
	if (c->version > 0)
		put(s, STORE_META, (struct store_row){.key = slice_str(META_CATALOG), .value = c->image});
	catalog_unref(c);
}

/** Whose backup this is. */
static enum kv_status describe(const struct salvage *s, struct backup_info *ret, struct error *err)
{
	CLEANUP(arena_release) struct arena arena = {0};
	struct identity identity;
	struct map_desc map;
	struct error why;
	if (identity_read(s->store, &identity, &why) != KV_OK ||
	    map_store_load(s->store, &arena, &map, &why) != KV_OK)
		return error_set(err, KV_CORRUPT,
				 "no intact node identity and cluster map were found; salvage the other nodes, and "
				 "restore them with --yes if they are not a quorum");
	*ret = (struct backup_info){.name = SALVAGE_NAME,
				    .node_name = SALVAGE_NAME,
				    .cluster = map.cluster,
				    .node = identity.node,
				    .map_epoch = map.epoch};
	snprintf(ret->version, sizeof ret->version, "%s", release.version);
	return KV_OK;
}

/** Unwraps the data key of the store at PATH, if it is encrypted, and makes its master key the first. */
static enum kv_status unlock(struct salvage *s, const char *path, struct error *err)
{
	CLEANUP(keyring_wipe) struct keyring ring = {0};
	enum kv_status status = keyring_load(path, &s->keys, &ring, err);
	if (status != KV_OK)
		return status == KV_NOT_FOUND ? KV_OK : status;
	s->cipher = cipher_new(&ring.data_key);
	for (size_t i = 1; i < s->keys.count; i++) {
		if (cipher_key_id(&s->keys.keys[i]) == ring.master_id)
			s->keys.keys[0] = s->keys.keys[i];
	}
	return KV_OK;
}

/** Copies the intact rows into a new store in WORK, and makes BACKUP_DIR a sealed checkpoint of it. */
static enum kv_status make_backup(struct salvage *s, const char *data_dir, const char *work, const char *backup_dir,
				  struct error *err)
{
	CLEANUP(buf_release) struct buf from = BUF_INIT, to = BUF_INIT, scratch = BUF_INIT;
	struct backup_info info;
	buf_printf(&from, "%s/store", data_dir);
	buf_printf(&to, "%s/store", work);
	buf_printf(&scratch, "%s/scratch", work);
	const struct rocks_config config = {.path = buf_cstr(&to), .create_if_missing = true, .keys = &s->keys};
	enum kv_status status = unlock(s, buf_cstr(&from), err);
	if (status == KV_OK)
		status = store_rocks_open(&config, &s->store, err);
	if (status == KV_OK)
		status = rocks_salvage(buf_cstr(&from), buf_cstr(&scratch), take_row, s, &s->losses, err);
	if (status == KV_OK && s->refusal.status != KV_OK)
		status = error_set(err, s->refusal.status, "%s", s->refusal.message);
	if (status == KV_OK && s->status == KV_OK)
		put_catalog(s);
	if (status == KV_OK && s->status == KV_OK)
		put_locks(s);
	if (status == KV_OK && s->status != KV_OK) {
		struct error why;
		bool known = store_rocks_failure(s->store, &why);
		status = error_set(err, KV_IO, "cannot write to %.80s: %.120s", work,
				   known ? why.message : status_text(s->status));
	}
	if (status == KV_OK)
		status = describe(s, &info, err);
	if (status == KV_OK)
		status = store_rocks_checkpoint(s->store, backup_dir, err);
	store_close(TAKE_PTR(s->store));
	return status == KV_OK ? backup_dir_seal(backup_dir, &info, NULL, err) : status;
}

static int remove_entry(const char *path, const struct stat *about, int kind, struct FTW *at)
{
	(void)about, (void)kind, (void)at;
	return remove(path);
}

static enum kv_status salvage(struct salvage *s, const char *data_dir, const char *backup_dir, struct error *err)
{
	CLEANUP(buf_release) struct buf target = BUF_INIT, work = BUF_INIT;
	struct stat about;
	buf_append_str(&target, backup_dir);
	while (target.size > 1 && target.data[target.size - 1] == '/')
		target.size--;
	if (lstat(buf_cstr(&target), &about) == 0)
		return error_set(err, KV_REFUSED, "%.150s already exists; choose a new directory for the backup",
				 backup_dir);
	buf_printf(&work, "%s.work-XXXXXX", buf_cstr(&target));
	(void)buf_cstr(&work);
	if (!mkdtemp((char *)work.data))
		return error_set(err, KV_IO, "cannot create a directory next to %.150s: %s", backup_dir,
				 strerror(errno));
	enum kv_status status = make_backup(s, data_dir, buf_cstr(&work), buf_cstr(&target), err);
	(void)nftw(buf_cstr(&work), remove_entry, 4, FTW_DEPTH | FTW_PHYS);
	return status;
}

static void report(const struct salvage *s, const char *backup_dir)
{
	printf("salvaged:               %llu records, into %s\n", (unsigned long long)s->records, backup_dir);
	printf("MANIFEST:               %s\n", s->losses.manifest ? "unusable" : "readable");
	printf("buckets and users:      %s\n", s->catalog_is_current ? "salvaged" : "missing or outdated");
	printf("unreadable table files: %llu\n", (unsigned long long)s->losses.table_files);
	printf("unreadable key ranges:  %llu\n", (unsigned long long)s->losses.key_ranges);
	printf("damaged logs:           %llu\n", (unsigned long long)s->losses.logs);
	printf("damaged records:        %llu\n", (unsigned long long)s->bad_records);
	puts("Acknowledged writes may be missing, and deleted keys may come back. Salvage every node, "
	     "then pass all\n"
	     "results to kvctl backup restore on a new cluster.");
}

int salvage_run(const char *data_dir, const char *backup_dir, const char *key_files)
{
	struct salvage s = {0};
	struct error err;
	struct rlimit limit;
	if (getrlimit(RLIMIT_NOFILE, &limit) == 0) { /* the new store keeps all its files open */
		limit.rlim_cur = limit.rlim_max;
		setrlimit(RLIMIT_NOFILE, &limit);
	}
	enum kv_status status = master_keys_add_list(&s.keys, key_files, &err);
	if (status == KV_OK)
		status = salvage(&s, data_dir, backup_dir, &err);
	master_keys_wipe(&s.keys);
	cipher_free(s.cipher);
	salvage_catalog_release(&s.catalog);
	buf_release(&s.plain);
	buf_release(&s.unpacked);
	buf_release(&s.stored);
	if (status != KV_OK) {
		fprintf(stderr, "kvd: %s\n", err.message);
		return status == KV_REFUSED ? EXIT_REFUSED : EXIT_FAILED;
	}
	report(&s, backup_dir);
	return 0;
}
