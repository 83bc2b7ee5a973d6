/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/redis/redis_check.h"

#include "cli/ctl/output.h"
#include "cli/ctl/progress.h"
#include "cli/data/bucket_list.h"
#include "cli/data/redis_bucket.h"
#include "cli/data/setting.h"
#include "cli/text/interrupt.h"
#include "collection/command.h"
#include "collection/encoding.h"

/* What the Redis port serves beside COLL_COMMANDS. That port may be closed, so it is not asked. tests/cli/load_redis.py compares the two. */
static const char served[] =
	"append auth blmove blmpop blpop brpop brpoplpush bzmpop bzpopmax bzpopmin client client|caching "
	"client|capa client|getname client|getredir client|help client|id client|info client|no-evict "
	"client|no-touch client|reply client|setinfo client|setname client|tracking client|trackinginfo command "
	"command|count command|docs command|help command|info command|list config config|get config|help copy "
	"dbsize decr decrby del delifeq discard echo eval eval_ro evalsha evalsha_ro exec exists expire expireat "
	"expiretime flushall flushdb georadius georadiusbymember get getdel getex getrange getset hello incr "
	"incrby incrbyfloat info keys mget move mset msetex msetnx multi persist pexpire pexpireat pexpiretime "
	"ping psetex psubscribe pttl publish pubsub pubsub|channels pubsub|help pubsub|numpat pubsub|numsub "
	"pubsub|shardchannels pubsub|shardnumsub punsubscribe quit randomkey rename renamenx reset scan script "
	"script|exists script|flush script|help script|kill script|load select set setex setnx setrange sort "
	"sort_ro spublish ssubscribe strlen subscribe substr sunsubscribe time touch ttl type unlink unsubscribe "
	"unwatch wait waitaof watch xread xreadgroup ";

/* Replicas, monitoring and operators send these, so they say nothing about the application. */
static const char administrative[] =
	"acl bgrewriteaof bgsave client|kill client|list config|resetstat config|rewrite debug failover lastsave "
	"latency memory module monitor psync replconf replicaof role save sentinel shutdown slaveof slowlog sync ";

struct redis_check {
	struct ctl *ctl;
	struct redis_source *source;
	uint64_t size_max;
	struct bucket_list buckets;
	struct progress progress;
	json_t *findings;
	uint64_t keys, bytes, refused_keys;
};

static void add_finding(struct redis_check *c, const char *kind, const char *what, uint64_t count)
{
	if (count == 0)
		return;
	json_t *row = json_object();
	json_set_text(row, "kind", kind);
	json_set_bytes(row, "what", slice_str(what));
	json_set_number(row, "count", count);
	json_array_append_new(c->findings, row);
}

/* ---- Commands and types ---- */

static bool is_listed(const char *list, const char *name, size_t size)
{
	for (const char *at = list; *at; at += strcspn(at, " ") + 1) {
		if (strncmp(at, name, size) == 0 && at[size] == ' ')
			return true;
	}
	return false;
}

/** Before any key is read, which would add to the counts. */
static void check_commands(struct redis_check *c)
{
	const char *name;
	json_t *calls;
	if (json_object_size(c->source->info.calls) == 0)
		add_finding(c, "unchecked", "the commands, because Redis refuses INFO commandstats", 1);
	json_object_foreach(c->source->info.calls, name, calls)
	{
		if (!coll_command_find(slice_of(name, strcspn(name, "|"))) &&
		    !is_listed(served, name, strlen(name)) && !is_listed(administrative, name, strlen(name)) &&
		    !is_listed(administrative, name, strcspn(name, "|")))
			add_finding(c, "command", name, (uint64_t)json_integer_value(calls));
	}
}

static void check_types(struct redis_check *c)
{
	const char *name;
	json_t *count;
	json_object_foreach(c->source->skipped, name, count)
		add_finding(c, "type", name, (uint64_t)json_integer_value(count));
	add_finding(c, "type", "consumer groups of streams", c->source->groups);
	if (redis_source_lacks_field_times(c->source))
		add_finding(c, "type", "the expiry of hash fields, because Redis refuses HPEXPIRETIME", 1);
}

/* ---- Sizes ---- */

/** True if the bucket of DATABASE has strong writes, or would get them. */
static bool takes_large_collections(struct redis_check *c, uint32_t database)
{
	uint32_t number = 0;
	struct kv_error err;
	if (redis_bucket_find(c->ctl, database, &number, &err) != KV_OK)
		return err.status == KV_NOT_FOUND;
	const struct kv_bucket *named = number ? bucket_list_find(&c->buckets, c->ctl, number) : NULL;
	return named ? named->policy->strong_writes : number > 0 && number < REDIS_BUCKET_DATABASES;
}

/** NULL if kvd takes ROW. */
static const char *flaw_of(const struct redis_check *c, const struct row *row)
{
	struct coll_item item;
	if (row->value.size > c->size_max) {
		if (row->type == VALUE_STRING)
			return "the value exceeds limits.value_size, which can be raised to 16MiB";
		for (struct coll_iter it = coll_iter_of(row->type, buf_slice(&row->value));
		     coll_iter_next(&it, &item);) {
			if (COLL_HEADER_SIZE + coll_item_size(row->type, &item) > c->size_max)
				return "an item exceeds limits.value_size, which can be raised to 16MiB";
		}
	}
	return redis_bucket_key_flaw(buf_slice(&row->key));
}

static void refuse_key(struct redis_check *c, uint32_t database, const struct error *why)
{
	CLEANUP(buf_release) struct buf what = BUF_INIT;
	buf_printf(&what, "database %u: %s", database, why->message);
	if (++c->refused_keys <= REDIS_CHECK_SHOWN_MAX)
		add_finding(c, "key", buf_cstr(&what), 1);
}

static enum kv_status check_keys(struct redis_check *c, uint32_t database, struct error *err)
{
	CLEANUP(row_release) struct row row = {0};
	bool takes_large = takes_large_collections(c, database);
	const char *flaw = NULL;
	uint64_t size = 0;
	enum kv_status status = redis_source_begin(c->source, database, /* keys= */ NULL, err);
	while (status == KV_OK || status == KV_INVALID) {
		progress_update(&c->progress, c->keys, MIN(c->source->seen, c->source->total), c->source->total);
		status = redis_source_read(c->source, &row, err);
		c->keys += status == KV_INVALID || (status == KV_OK && !row.more);
		if (status == KV_OK) {
			size = row.value.size + (row.part > 1 ? size : 0);
			c->bytes += row.value.size + (row.more ? 0 : row.key.size);
			flaw = row.part > 1 && flaw ? flaw : flaw_of(c, &row);
			if (!flaw && size > c->size_max && !takes_large)
				flaw = "a collection above limits.value_size needs a bucket with strong writes";
			if (flaw && !row.more)
				status = redis_source_blame(buf_slice(&row.key), flaw, err);
		}
		if (status == KV_INVALID)
			refuse_key(c, database, err);
	}
	return status == KV_NOT_FOUND ? KV_OK : status;
}

/* ---- The report ---- */

static int report(struct redis_check *c, json_t *databases)
{
	static const struct output_column columns[] = {
		{"KIND", "kind", 0}, {"COUNT", "count", COLUMN_RIGHT}, {"REFUSED", "what", 0}};
	CLEANUP(json_release) json_t *row = redis_source_say_left(c->source, c->ctl, databases);
	size_t count = json_array_size(c->findings);
	if (c->ctl->args.output != OUTPUT_TABLE) {
		json_set_bool(row, "dry_run", true);
		json_set_number(row, "keys", c->keys);
		json_set_number(row, "bytes", c->bytes);
		json_set(row, "refused", json_incref(c->findings));
		output_one(c->ctl->args.output, NULL, 0, TAKE_PTR(row));
	} else if (count > 0) {
		struct output out;
		output_begin(&out, OUTPUT_TABLE, columns, ARRAY_SIZE(columns));
		for (size_t i = 0; i < count; i++)
			output_add(&out, json_incref(json_array_get(c->findings, i)));
		output_end(&out);
	}
	ctl_say(c->ctl, "checked %llu keys with %llu bytes, and copied none; kvd would refuse %s",
		(unsigned long long)c->keys, (unsigned long long)c->bytes,
		count > 0 ? "what is listed" : "nothing");
	return count > 0 ? status_exit_code(KV_CHECK_FAILED) : 0;
}

int redis_check(struct ctl *ctl, struct redis_source *source, json_t *databases)
{
	struct redis_check c = {.ctl = ctl, .source = source};
	struct kv_error err;
	struct error why;
	if (setting_value_size(ctl, &c.size_max, &err) != KV_OK)
		return ctl_fail(ctl, "limits.value_size", &err);
	c.findings = json_array();
	check_commands(&c);
	progress_start(&c.progress, "check", "keys");
	enum kv_status status = KV_OK;
	for (void *at = json_object_iter(databases); at && status == KV_OK;
	     at = json_object_iter_next(databases, at))
		status = check_keys(&c, redis_info_database(json_object_iter_key(at)), &why);
	progress_clear(&c.progress);
	add_finding(&c, "key", "further keys",
		    c.refused_keys - MIN(c.refused_keys, (uint64_t)REDIS_CHECK_SHOWN_MAX));
	check_types(&c);
	if (status != KV_OK)
		ctl_say(ctl, "%s", why.message);
	int code = interrupt_pending() ? INTERRUPT_EXIT_CODE : status == KV_OK ? report(&c, databases) : 1;
	bucket_list_release(&c.buckets);
	json_decref(c.findings);
	return code;
}
