/* SPDX-License-Identifier: Apache-2.0 */
#include "server/backup/backup_read.h"

#include <errno.h>
#include <sys/resource.h>

#include "backup/backup_dir.h"
#include "backup/backup_parts.h"
#include "base/clock.h"
#include "base/jsonw.h"
#include "collection/json.h"
#include "collection/salvage.h"
#include "replication/model/cluster_map.h"
#include "server/backup/backup_catalog.h"
#include "server/backup/backup_merge.h"
#include "storage/store_rocks.h"

enum { EXIT_DAMAGED = 10, EXIT_REFUSED = 11, OUTPUT_SIZE = 1 << 20, CACHE_SIZE = 8 << 20 };

struct reading {
	size_t count;
	struct backup_source *sources;
	struct backup_info *infos;
	struct buf out;
	uint64_t values, expired;
	uint64_t torn; /* collections that lack a page */
	struct coll_parts parts;
	uint32_t parts_bucket;
	bool fences, only_catalog, all, only_checks, predicts, no_expiry;
	const struct catalog *catalog;
	struct master_keys keys;
	const char *pieces;
	uint32_t piece;
};

/* ---- Opening ------------------------------------------------------------------------------------------------------ */

/** An engine keeps all its files open. */
static void raise_descriptor_limit(void)
{
	struct rlimit limit;
	if (getrlimit(RLIMIT_NOFILE, &limit) != 0)
		return;
	limit.rlim_cur = limit.rlim_max;
	setrlimit(RLIMIT_NOFILE, &limit);
}

static enum kv_status open_source(struct reading *r, size_t i, struct error *err)
{
	struct backup_source *s = &r->sources[i];
	const struct rocks_config config = {.path = s->name,
					    .cache_size = CACHE_SIZE,
					    .read_only = true,
					    .keys = &r->keys,
					    .accept_unencrypted = true};
	enum kv_status status = r->only_catalog || r->only_checks ? KV_OK : backup_dir_check(s->name, NULL, err);
	if (status == KV_OK)
		status = store_rocks_open(&config, &s->store, err);
	return status == KV_OK ? backup_source_open(s, err) : status;
}

static enum kv_status open_all(struct reading *r, char *const *paths, struct error *err)
{
	enum kv_status status = KV_OK;
	for (size_t i = 0; i < r->count && status == KV_OK; i++) {
		r->sources[i].name = paths[i];
		status = backup_dir_read(paths[i], &r->infos[i], err);
		r->sources[i].node = r->infos[i].node;
	}
	if (status == KV_OK)
		status = backup_parts_match(paths, r->infos, r->count, err);
	for (size_t i = 0; i < r->count && status == KV_OK; i++)
		status = open_source(r, i, err);
	return status;
}

static enum kv_status check_majorities(const struct reading *r, bool incomplete, struct error *err)
{
	uint32_t partitions, lacks = backup_merge_lacks(r->sources, r->count, &partitions);
	if (lacks == 0)
		return KV_OK;
	if (!incomplete)
		return error_set(
			err, KV_REFUSED,
			"%u of %u partitions lack a quorum of replicas in these directories, so acknowledged "
			"writes may be missing; add the directories of more nodes, or pass --yes",
			lacks, partitions);
	fprintf(stderr,
		"kvd: %u of %u partitions lack a quorum in these directories: acknowledged writes may be "
		"missing\n",
		lacks, partitions);
	return KV_OK;
}

/** Only salvaged parts have no start time. */
static bool is_salvaged(const struct reading *r) { return r->infos[0].began_ms == 0; }

/** The map counts the catalog's changes. The first one can neither confirm a bucket with a name nor require a login. */
static bool has_lost_catalog(const struct reading *r)
{
	bool lost = false;
	for (size_t i = 0; i < r->count && is_salvaged(r); i++)
		lost |= r->sources[i].map->desc.catalog_version > MAX(r->catalog->version, UINT64_C(1));
	return lost;
}

static enum kv_status check_catalog(const struct reading *r, bool incomplete, struct error *err)
{
	if (!has_lost_catalog(r))
		return KV_OK;
	if (!incomplete)
		return error_set(
			err, KV_REFUSED,
			"these salvaged parts lack the current buckets and users, so keys that needed a login "
			"may be open to anyone; salvage more nodes with this kvd, or run kvctl auth enable on "
			"the new cluster and pass --yes");
	fputs("kvd: the current buckets and users are missing, so keys that needed a login may be open to anyone; "
	      "check kvctl auth whoami and kvctl user ls\n",
	      stderr);
	return KV_OK;
}

static bool may_have_transactions(const struct reading *r)
{
	bool may = has_lost_catalog(r);
	for (uint32_t i = 0; i < r->catalog->bucket_count; i++)
		may |= r->catalog->buckets[i].policy.strong_writes;
	return may;
}

/** Transactions are whole if the parts are a quorum and were made under a hold, or if one checkpoint has everything. */
static enum kv_status check_transactions(const struct reading *r, bool incomplete, struct error *err)
{
	uint32_t partitions;
	bool held = true;
	for (size_t i = 0; i < r->count; i++)
		held &= r->infos[i].held != 0;
	bool one_instant = held || (r->count == 1 && !is_salvaged(r));
	if (!may_have_transactions(r) ||
	    (one_instant && backup_merge_lacks(r->sources, r->count, &partitions) == 0))
		return KV_OK;
	if (!incomplete)
		return error_set(
			err, KV_REFUSED,
			"transactions were not paused while these parts were made (by kvd --salvage or kvctl "
			"0.1.0), so some may be restored in part; use another backup, or pass --yes");
	fputs("kvd: transactions may be restored in part; check the buckets with strong writes\n", stderr);
	return KV_OK;
}

/** As for other eventual writes, their absence does not stop a restore. */
static void warn_of_local_writes(const struct reading *r)
{
	const struct map_desc *map = &backup_merge_newest_map(r->sources, r->count)->desc;
	for (const struct map_region *region = map->regions; region < map->regions + map->region_count; region++) {
		uint32_t lacks = backup_merge_lacks_locally(r->sources, r->count, region->name);
		if (lacks > 0)
			fprintf(stderr,
				"kvd: %u of %u partitions lack a quorum of region %.*s in these directories: its "
				"local writes may be missing\n",
				lacks, map->partitions, (int)region->name.size, (const char *)region->name.data);
	}
}

static enum kv_status check_restorable(const struct reading *r, bool incomplete, struct error *err)
{
	enum kv_status status = check_catalog(r, incomplete, err);
	if (status == KV_OK)
		status = check_majorities(r, incomplete, err);
	if (status == KV_OK)
		warn_of_local_writes(r);
	return status == KV_OK ? check_transactions(r, incomplete, err) : status;
}

static enum kv_status check_parts(const struct reading *r, bool incomplete, struct error *err)
{
	uint32_t partitions;
	if (!r->only_checks)
		return check_restorable(r, incomplete, err);
	if (!incomplete && backup_merge_lacks(r->sources, r->count, &partitions) > 0)
		return error_set(err, KV_REFUSED,
				 "the pages of large collections may be in the parts of other nodes");
	return KV_OK;
}

/** A single part passes with a warning, because each machine may verify its own before the parts come together. */
static enum kv_status predict_restore(const struct reading *r, bool incomplete, struct error *err)
{
	struct error why;
	if (check_restorable(r, incomplete, &why) == KV_OK)
		return KV_OK;

	fprintf(stderr, "kvd: a restore of %s would stop with this error: %s\n",
		r->count == 1 ? "this part alone" : "these parts", why.message);
	return r->count == 1 ? KV_OK : error_set(err, KV_CORRUPT, "these parts are not a complete backup");
}

/* ---- Writing ------------------------------------------------------------------------------------------------------ */

static bool flush(struct reading *r)
{
	bool written = (r->out.size == 0 || fwrite(r->out.data, 1, r->out.size, stdout) == r->out.size) &&
		       fflush(stdout) == 0;
	buf_clear(&r->out);
	return written;
}

static uint64_t wall_ms(void) { return clock_wall_us() / USEC_PER_MSEC; }

/** The time at which a value must live to be written. */
static uint64_t judged_at_ms(void *arg)
{
	const struct reading *r = arg;
	return r->no_expiry ? r->infos[0].began_ms : wall_ms();
}

/** As `kvctl load` reads it: a string if it is above 2^63 - 1, where JSON readers commonly stop. */
static void write_fence(struct jsonw *w, uint64_t fence)
{
	char digits[sizeof "18446744073709551615"];
	snprintf(digits, sizeof digits, "%llu", (unsigned long long)fence);
	if (fence <= INT64_MAX)
		jsonw_i64(w, "fence", (int64_t)fence);
	else
		jsonw_str(w, "fence", digits);

	if (fence > JSONW_EXACT_MAX)
		jsonw_str(w, "fence" JSONW_DIGITS_SUFFIX, digits);
}

static bool has_default_ttl(const struct reading *r, uint32_t bucket)
{
	const struct catalog_bucket *named = catalog_bucket_numbered(r->catalog, bucket);
	return named && named->policy.ttl_ms != 0;
}

static bool write_row(struct reading *r, const struct keyspace_key *key, const struct record *record,
		      uint64_t ttl_ms)
{
	struct jsonw w = JSONW_INIT(&r->out);
	jsonw_object(&w, NULL);
	if (r->piece != 0)
		jsonw_u64(&w, "piece", r->piece);
	if (key->bucket != 0)
		jsonw_u64(&w, "bucket", key->bucket);
	jsonw_bytes(&w, "key", key->key);
	if (record->tombstone) {
		jsonw_bool(&w, "tombstone", true);
		if (r->all && record->expires_ms != 0)
			jsonw_u64(&w, "expires_ms", record->expires_ms);
	} else if (record->type == VALUE_STRING) {
		jsonw_bytes(&w, "value", record->value);
	} else {
		jsonw_str(&w, "type", value_type_name(record->type));
		if (r->parts.number > 1 || r->parts.more)
			jsonw_u64(&w, "part", r->parts.number);
		if (r->parts.more)
			jsonw_bool(&w, "more", true);
		coll_json_write(&w, "value", record->type, record->value);
		coll_json_write_counters(&w, "counters", record->type, record->value);
	}
	if (ttl_ms != 0 && r->all)
		jsonw_u64(&w, "expires_ms", wall_ms() + ttl_ms);
	else if (ttl_ms != 0 || (!record->tombstone && has_default_ttl(r, key->bucket)))
		jsonw_u64(&w, "ttl_ms", ttl_ms);
	if (r->fences && record->fence != 0)
		write_fence(&w, record->fence);
	jsonw_object_end(&w);
	buf_append_str(&r->out, "\n");
	r->values += !record->tombstone && !r->parts.more;
	return r->out.size < OUTPUT_SIZE || flush(r);
}

static void read_page(struct coll_parts *parts, const struct coll_ref *ref, struct buf *out)
{
	const struct reading *r = container_of(parts, struct reading, parts);
	backup_merge_read_page(r->sources, r->count, r->parts_bucket, ref, out);
}

/** kvctl gets a row, because only it knows whether the key is among those to restore. */
static void report_damage(struct reading *r, const struct keyspace_key *key, const struct coll_salvage *salvage)
{
	CLEANUP(buf_release) struct buf name = BUF_INIT, text = BUF_INIT;
	coll_salvage_describe(salvage, &text);
	if (!r->all) {
		jsonw_text(&JSONW_INIT(&name), NULL, key->key);
		fprintf(stderr, "kvd: the collection %s in bucket %u %s\n", buf_cstr(&name), key->bucket,
			buf_cstr(&text));
		r->torn++;
		return;
	}
	struct jsonw w = JSONW_INIT(&r->out);
	jsonw_object(&w, NULL);
	jsonw_u64(&w, "bucket", key->bucket);
	jsonw_bytes(&w, "key", key->key);
	if (r->piece != 0)
		jsonw_u64(&w, "piece", r->piece);
	jsonw_str(&w, "damage", buf_cstr(&text));
	jsonw_object_end(&w);
	buf_append_str(&r->out, "\n");
}

/** Standard error ends in logs and mail, so it gets no value. */
static void report_lost_write(void *arg, const struct keyspace_key *key, const struct record *held)
{
	CLEANUP(buf_release) struct buf name = BUF_INIT;
	jsonw_text(&JSONW_INIT(&name), NULL, key->key);
	if (held) {
		fprintf(stderr,
			"kvd: %s in bucket %u was written on both sides of an outage; the write that lost is %s\n",
			buf_cstr(&name), key->bucket,
			held->tombstone ? "a delete"
					: "in one node's directory, which kvd --read-backup DIR --yes prints");
		return;
	}
	fprintf(stderr,
		"kvd: %s in bucket %u lacks the write of a committed transaction, because these directories lack the value that it changed; check the key\n",
		buf_cstr(&name), key->bucket);
}

static bool write_value(void *arg, const struct keyspace_key *key, const struct record *record, uint64_t ttl_ms)
{
	struct reading *r = arg;
	if (catalog_is_dropped(r->catalog, key->bucket))
		return true;

	/* kvctl gets every tombstone, and counts the expired values among the keys that it selects. */
	if (record->tombstone && !r->all) {
		if (record->expires_ms != 0)
			r->expired++;
		if (!r->fences || record->fence == 0)
			return true;
	}

	if (r->no_expiry)
		ttl_ms = 0;
	coll_parts_release(&r->parts);
	r->parts = (struct coll_parts){record->type, record->value, .read = read_page};
	r->parts_bucket = key->bucket;
	if (!coll_is_root(record->type, record->value))
		return r->only_checks || write_row(r, key, record, ttl_ms);
	struct coll_salvage salvage;
	if (coll_salvage(&r->parts, &salvage))
		report_damage(r, key, &salvage);
	if (r->only_checks || salvage.kept == 0)
		return true;
	CLEANUP(buf_release) struct buf value = BUF_INIT;
	struct record part = *record;
	/* A collection that a get returns whole is one row. */
	size_t size = MAX((size_t)backup_merge_newest_map(r->sources, r->count)->desc.settings.value_size_max,
			  (size_t)COLL_PART_SIZE);
	for (; coll_parts_next(&r->parts, size, &value); size = COLL_PART_SIZE) {
		part.value = buf_slice(&value);
		bool written = write_row(r, key, &part, ttl_ms);
		if (!written || !r->parts.more)
			return written;
	}
	r->torn++; /* a page that was there a moment ago cannot be read */
	return true;
}

/** A row of a later piece would tell kvctl that the earlier ones are whole. */
static bool begin_piece(void *arg, uint32_t piece)
{
	struct reading *r = arg;
	r->piece = piece;
	return r->torn == 0;
}

static void write_head(struct reading *r)
{
	CLEANUP(buf_release) struct buf head = BUF_INIT;
	backup_catalog_write_settings(&backup_merge_newest_map(r->sources, r->count)->desc.settings, &head);
	if (r->catalog->archive.active) /* as a setting, because every kvctl skips those that a cluster lacks */
		buf_append_str(&head, "{\"type\":\"setting\",\"name\":\"archived\",\"value\":1}\n");
	backup_catalog_write(r->catalog, &head);
	buf_printf(&r->out, "%zu\n", head.size);
	buf_append_slice(&r->out, buf_slice(&head));
}

static enum kv_status read_all(struct reading *r, char *const *paths, bool incomplete, struct error *err)
{
	enum kv_status status = open_all(r, paths, err);
	if (status == KV_OK)
		status = backup_catalog_load(r->sources, r->count, &r->catalog, err);
	if (status == KV_OK && r->predicts)
		status = predict_restore(r, incomplete, err);
	if (status == KV_OK && r->only_catalog)
		backup_catalog_write(r->catalog, &r->out);
	else if (status == KV_OK && r->only_checks && !may_have_transactions(r))
		return KV_OK; /* nor pages */
	else if (status == KV_OK)
		status = check_parts(r, incomplete, err);
	if (status == KV_OK && r->all)
		write_head(r);
	if (status == KV_OK && r->pieces)
		status = backup_merge_pieces(r->sources, r->count, r->pieces, begin_piece, judged_at_ms,
					     write_value, report_lost_write, r, err);
	else if (status == KV_OK && !r->only_catalog)
		status = backup_merge(r->sources, r->count, judged_at_ms, write_value, report_lost_write, r, err);
	if (status == KV_CLOSED || (status == KV_OK && !flush(r)))
		return error_set(err, KV_IO, "cannot write to standard output: %s", strerror(errno));
	if (status == KV_OK && r->torn > 0)
		return error_set(
			err, KV_CORRUPT,
			"collections that lack pages: %llu; add the directories of more nodes, use another backup, or restore what is left of them",
			(unsigned long long)r->torn);
	return status;
}

int backup_read_run(char *const *paths, size_t count, bool incomplete, enum backup_output output,
		    const char *key_files, const char *pieces, bool no_expiry)
{
	struct error err;
	CLEANUP(backup_parts_release) struct backup_parts parts = {0};
	for (size_t i = 0; i < count; i++)
		backup_parts_add(&parts, paths[i]);
	paths = parts.paths;
	count = parts.count;
	struct reading r = {.count = count,
			    .pieces = pieces,
			    .no_expiry = no_expiry,
			    .fences = output == BACKUP_FENCES || output == BACKUP_ALL,
			    .only_catalog = output == BACKUP_CATALOG,
			    .only_checks = output == BACKUP_COLLECTIONS || output == BACKUP_RESTORABLE,
			    .predicts = output == BACKUP_RESTORABLE,
			    .all = output == BACKUP_ALL};
	r.sources = xcalloc(count, sizeof *r.sources);
	r.infos = xcalloc(count, sizeof *r.infos);
	raise_descriptor_limit();
	enum kv_status status = master_keys_add_list(&r.keys, key_files, &err);
	if (status == KV_OK)
		status = read_all(&r, paths, incomplete, &err);
	master_keys_wipe(&r.keys);
	for (size_t i = 0; i < count; i++) {
		backup_source_release(&r.sources[i]);
		store_close(r.sources[i].store);
	}
	catalog_unref(r.catalog);
	if (status == KV_OK && r.expired > 0 && !r.only_checks)
		fprintf(stderr, "kvd: values left out because their time to live is over: %llu\n",
			(unsigned long long)r.expired);
	if (status == KV_OK && !r.only_catalog && !r.only_checks)
		fprintf(stderr, "kvd: read %llu values of backup \"%s\" (nodes: %zu)\n",
			(unsigned long long)r.values, r.infos[0].name, count);
	else if (status != KV_OK)
		fprintf(stderr, "kvd: %s\n", err.message);
	free(r.sources);
	free(r.infos);
	coll_parts_release(&r.parts);
	buf_release(&r.out);
	return status == KV_CORRUPT ? EXIT_DAMAGED : status == KV_REFUSED ? EXIT_REFUSED : status != KV_OK;
}
