/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/redis/redis_follow.h"

#include <poll.h>

#include "base/clock.h"
#include "cli/ctl/output.h"
#include "cli/data/bucket_list.h"
#include "cli/data/redis_bucket.h"
#include "cli/redis/redis_changes.h"
#include "cli/redis/redis_sync.h"
#include "cli/text/interrupt.h"

struct redis_follow {
	struct ctl *ctl;
	const struct redis_url *url;
	const struct kv_options *options;
	struct redis_source source;
	bool connected;            /* the source is */
	struct redis_link witness; /* see redis_sync.h */
	struct redis_changes *changes;
	struct redis_streams streams;
	json_t *buckets;           /* the number of each database that is followed -> its bucket */
	json_t *pending;           /* the keys of the next round; NULL: all */
	uint64_t run, swaps, keys; /* of the server, at the last look */
	usec_t current_us;         /* the copy has all earlier changes; 0: it was never complete */
	usec_t rest_us;
	uint64_t written, deleted;
	bool stuck; /* no further round can succeed */
	int code;
};

static double seconds_since(usec_t us) { return (double)(clock_mono_us() - us) / (double)USEC_PER_SEC; }

static void rest(usec_t us)
{
	for (usec_t until_us = clock_mono_us() + us; clock_mono_us() < until_us && !interrupt_pending();)
		poll(NULL, 0, REDIS_CHANGES_PING_MS);
}

/* ---- The databases ---- */

/** Sets `stuck` if the user has yet to give up the keys of its bucket. */
static enum kv_status add_database(struct redis_follow *f, uint32_t database, struct error *err)
{
	struct kv_error why;
	uint32_t bucket;
	size_t known = json_object_size(f->buckets);
	enum kv_status status = redis_bucket_choose(f->ctl, f->buckets, database, &bucket, &why);
	if (status != KV_OK)
		return error_set(err, status, "%s", why.message);
	if (json_object_size(f->buckets) == known || f->ctl->args.overwrite)
		return KV_OK;
	status = bucket_list_find_key(f->ctl, bucket, &why);
	if (status == KV_OK)
		ctl_say(f->ctl, "the bucket for database %u has keys already", database);
	f->stuck |= status == KV_OK;
	if (status == KV_OK || status == KV_NOT_FOUND)
		return KV_OK;
	redis_bucket_forget(f->buckets, database);
	return error_set(err, status, "%s", why.message);
}

/** Those that are empty in Redis, but have keys here, perhaps from an earlier run. */
static enum kv_status add_emptied_databases(struct redis_follow *f, struct error *err)
{
	enum kv_status status = KV_OK;
	for (uint32_t database = 1; database < REDIS_BUCKET_DATABASES && status == KV_OK; database++) {
		struct kv_error why;
		enum kv_status found = bucket_list_find_key(f->ctl, database, &why);
		if (found == KV_OK)
			status = add_database(f, database, err);
		else if (found != KV_NOT_FOUND && status_class(found) != STATUS_FINAL)
			status = error_set(err, found, "%s", why.message);
	}
	return status;
}

static enum kv_status add_databases(struct redis_follow *f, struct error *err)
{
	const char *name;
	json_t *count;
	bool all = f->ctl->args.all_databases, first = json_object_size(f->buckets) == 0;
	enum kv_status status = add_database(f, f->url->database, err);
	json_object_foreach(f->source.info.databases, name, count)
	{
		if (all && status == KV_OK)
			status = add_database(f, redis_info_database(name), err);
	}
	if (all && first && status == KV_OK)
		status = add_emptied_databases(f, err);
	if (f->stuck)
		return error_set(err, KV_REFUSED,
				 "--follow deletes the keys that Redis lacks. Allow that with --overwrite, "
				 "but not once the application writes to kvd");
	return status;
}

/* ---- What has changed ---- */

static void suspect_all(struct redis_follow *f, const char *why)
{
	if (f->pending)
		ctl_say(f->ctl, "%s; going over all keys again", why);
	json_decref(TAKE_PTR(f->pending));
}

static void lose_changes(struct redis_follow *f)
{
	redis_changes_free(TAKE_PTR(f->changes));
	suspect_all(f, "the connection to Redis was lost");
}

static enum kv_status take_changes(struct redis_follow *f, struct error *err)
{
	CLEANUP(json_release) json_t *keys = NULL;
	if ((!f->changes && redis_changes_open(f->url, &f->changes, err) != KV_OK) ||
	    redis_changes_take(f->changes, &keys, err) != KV_OK) {
		lose_changes(f);
		return KV_IO;
	}
	if (!keys)
		suspect_all(f, "a database was flushed, or too many keys have changed");
	for (void *at = json_object_iter(keys); at && f->pending; at = json_object_iter_next(keys, at))
		json_object_setn_new_nocheck(f->pending, json_object_iter_key(at), json_object_iter_key_len(at),
					     json_null());
	if (json_object_size(f->pending) > MAX(f->keys, (uint64_t)json_object_size(keys)) + REDIS_SOURCE_BATCH)
		suspect_all(f, "too many changes are waiting");
	return KV_OK;
}

static uint64_t keys_followed(const struct redis_follow *f)
{
	char name[16];
	snprintf(name, sizeof name, "%u", f->url->database);
	const struct redis_info *info = &f->source.info;
	return f->ctl->args.all_databases ? info->keys
					  : (uint64_t)json_integer_value(json_object_get(info->databases, name));
}

/** Notices what tracking does not report. */
static enum kv_status check_server(struct redis_follow *f, struct error *err)
{
	const struct redis_info *info = &f->source.info;
	if (!info->known || json_object_size(info->calls) == 0)
		return error_set(err, KV_IO,
				 "Redis refuses INFO commandstats, which --follow needs; allow it for this user");
	if (info->is_cluster)
		return error_set(
			err, KV_UNSUPPORTED,
			"--follow cannot follow a Redis Cluster; stop the writers, and load from each primary");
	if (info->is_stale)
		return error_set(err, KV_IO, "this Redis server is a replica without a link to its primary");
	bool replaced = f->run != 0 && info->run != f->run;
	f->stuck = replaced && 2 * keys_followed(f) < f->keys;
	if (f->stuck)
		return error_set(
			err, KV_REFUSED,
			"Redis or its primary has restarted with %llu of its %llu keys, so the copy is left as it is. "
			"To delete the others here too, run this again with --overwrite",
			(unsigned long long)keys_followed(f), (unsigned long long)f->keys);
	uint64_t swaps = (uint64_t)json_integer_value(json_object_get(info->calls, "swapdb"));
	if (swaps != f->swaps)
		suspect_all(f, "databases were swapped");
	f->swaps = swaps;
	f->run = info->run;
	f->keys = keys_followed(f);
	if (!replaced)
		return KV_OK;
	lose_changes(f); /* after a failover they may still come from the old server */
	return take_changes(f, err);
}

static const char *lacking_for_tracking(const struct redis_follow *f, const struct error *refusal)
{
	if (strstr(refusal->message, "NOPERM"))
		return "a user who may run CLIENT ID, CLIENT TRACKING, SUBSCRIBE and PING";
	if (f->source.info.major != 0 && f->source.info.major < REDIS_CHANGES_MAJOR_MIN)
		return "Redis 6 or later";
	return "CLIENT TRACKING with REDIRECT and BCAST, which some hosted services and proxies do not allow. "
	       "There, stop the writers and load without --follow";
}

/** Extends `pending` by all that has changed up to this call. */
static enum kv_status look(struct redis_follow *f, struct error *err)
{
	if (!f->connected) {
		redis_source_release(&f->source);
		if (redis_source_open(&f->source, f->url, err) != KV_OK)
			return KV_IO;
		f->source.streams = &f->streams;
	}
	enum kv_status status = take_changes(f, err);
	if (status != KV_OK && f->run == 0)
		ctl_say(f->ctl, "--follow needs %s", lacking_for_tracking(f, err));
	if (status == KV_OK)
		status = redis_source_refresh(&f->source, err);
	if (status == KV_OK)
		status = check_server(f, err);
	if (status == KV_OK)
		redis_streams_suspect(&f->streams, f->source.info.calls, f->pending);
	f->connected = status == KV_OK;
	return status == KV_OK ? add_databases(f, err) : status;
}

/* ---- Rounds ---- */

static enum kv_status pass_over(struct redis_follow *f, json_t *keys, struct row_writer *writer,
				struct redis_sync *sync, struct error *err)
{
	const char *name;
	json_t *bucket;
	enum kv_status status = KV_OK;
	*sync = (struct redis_sync){.ctl = f->ctl,
				    .source = &f->source,
				    .options = *f->options,
				    .writer = writer,
				    .url = f->url,
				    .witness = &f->witness,
				    .run = f->run};
	json_object_foreach(f->buckets, name, bucket)
	{
		if (status == KV_OK && (!keys || json_object_size(keys) > 0))
			status = redis_sync_run(sync, redis_info_database(name),
						(uint32_t)json_integer_value(bucket), keys, err);
	}
	f->connected = status == KV_OK;
	return status;
}

static enum kv_status run_round(struct redis_follow *f, struct error *err)
{
	usec_t began_us = clock_mono_us();
	struct redis_sync sync;
	enum kv_status status = look(f, err);
	if (status != KV_OK)
		return status;
	struct row_writer *writer = row_writer_new(f->ctl, f->options, ROW_WRITER_FOLLOW, ROW_WRITER_WINDOW_NORMAL);
	status = pass_over(f, f->pending, writer, &sync, err);
	enum kv_status setback = row_writer_drain(writer);
	row_writer_finish(writer);
	f->written += sync.different;
	f->deleted += sync.extra;
	if (status == KV_OK && (setback != KV_OK || interrupt_pending()))
		status = error_set(err, setback != KV_OK ? setback : KV_CLOSED, "some keys were not written");
	if (status != KV_OK)
		return status;
	json_decref(f->pending);
	f->pending = json_object();
	f->current_us = began_us;
	f->rest_us = MIN(sync.large_us, REDIS_FOLLOW_REST_MS_MAX * USEC_PER_MSEC);
	return KV_OK;
}

/** Until Ctrl-C, or an error that will not pass. */
static enum kv_status keep_following(struct redis_follow *f, struct error *err)
{
	for (usec_t report_us = 0; !interrupt_pending();) {
		usec_t before_us = f->current_us;
		enum kv_status status = run_round(f, err);
		if (interrupt_pending())
			break;
		bool denied = status_class(status) == STATUS_FINAL || (status == KV_IO && f->source.link.refused);
		if (f->stuck || (before_us == 0 && denied))
			return status;
		if (status == KV_OK && before_us == 0)
			ctl_say(f->ctl,
				"the copy is complete, and follows Redis. To switch, stop the application and press Ctrl-C");
		if (status != KV_OK)
			ctl_say(f->ctl, "%s; trying again", err->message);
		if (f->current_us != 0 && clock_mono_us() >= report_us) {
			ctl_say(f->ctl,
				"the copy is %.1f s behind Redis; so far %llu keys were written and %llu deleted",
				seconds_since(f->current_us), (unsigned long long)f->written,
				(unsigned long long)f->deleted);
			report_us = clock_mono_us() + REDIS_FOLLOW_REPORT_MS * USEC_PER_MSEC;
		}
		rest(status == KV_OK ? f->rest_us : REDIS_FOLLOW_RETRY_MS * USEC_PER_MSEC);
	}
	return f->current_us != 0
		       ? KV_OK
		       : error_set(err, KV_CLOSED,
				   "interrupted before the copy was complete; run this again with --overwrite");
}

/* ---- The end ---- */

static int report(struct redis_follow *f, const struct redis_sync *all, const struct redis_sync *late, json_t *row)
{
	static const struct output_column columns[] = {{"KEYS", "keys", COLUMN_RIGHT},
						       {"DIFFERENT", "different", COLUMN_RIGHT},
						       {"WRITTEN", "written", COLUMN_RIGHT},
						       {"DELETED", "deleted", COLUMN_RIGHT}};
	uint64_t different = MAX(all->different + all->extra, late->different + late->extra);
	bool equal = different == 0 && (f->ctl->args.rows.lossy || !redis_source_is_lossy(&f->source));
	json_set_number(row, "keys", all->keys);
	json_set_number(row, "different", different);
	json_set_number(row, "written", f->written);
	json_set_number(row, "deleted", f->deleted);
	json_set_bool(row, "equal", equal);
	output_one(f->ctl->args.output, columns, ARRAY_SIZE(columns), json_incref(row));
	if (late->different + late->extra > 0)
		ctl_say(f->ctl,
			"Redis is still being written; stop its writers, and run this again with --overwrite");
	ctl_say(f->ctl, "%s", equal ? "both sides are equal" : "the copy differs from Redis");
	return equal ? 0 : status_exit_code(KV_CHECK_FAILED);
}

static enum kv_status compare(struct redis_follow *f, struct error *err)
{
	struct redis_sync all, late;
	enum kv_status status = look(f, err);
	json_object_clear(f->source.skipped);
	f->source.groups = 0;
	if (status != KV_OK || (status = pass_over(f, /* keys= */ NULL, /* writer= */ NULL, &all, err)) != KV_OK)
		return status;
	CLEANUP(json_release) json_t *row = redis_source_say_left(&f->source, f->ctl, f->buckets);
	if ((status = look(f, err)) == KV_OK &&
	    (status = pass_over(f, f->pending, /* writer= */ NULL, &late, err)) == KV_OK)
		f->code = report(f, &all, &late, row);
	return status;
}

static enum kv_status insist(struct redis_follow *f, enum kv_status (*step)(struct redis_follow *, struct error *),
			     struct error *err)
{
	for (int tries = 1;; tries++) {
		enum kv_status status = step(f, err);
		if (status == KV_OK || f->stuck || interrupt_pending() || tries == REDIS_FOLLOW_LAST_TRIES)
			return status;
		ctl_say(f->ctl, "%s; trying again", err->message);
		rest(REDIS_FOLLOW_RETRY_MS * USEC_PER_MSEC);
	}
}

static enum kv_status finish(struct redis_follow *f, struct error *err)
{
	usec_t began_us = clock_mono_us();
	enum kv_status status = insist(f, run_round, err);
	if (status != KV_OK) {
		ctl_say(f->ctl, "could not catch up: the copy may lack the changes of the last %.1f s",
			seconds_since(f->current_us));
		return status;
	}
	ctl_say(f->ctl, "caught up in %.1f s. Comparing all keys; another Ctrl-C skips that",
		seconds_since(began_us));
	return insist(f, compare, err);
}

int redis_follow(struct ctl *ctl, const struct redis_url *url, const struct kv_options *options)
{
	struct redis_follow f = {.ctl = ctl, .url = url, .options = options, .buckets = json_object()};
	struct error why;
	KV_ASSERT(options->level == KV_LEVEL_STRONG);
	enum kv_status status = look(&f, &why);
	if (status == KV_OK && !ctl->args.rows.lossy)
		status = redis_source_foresee_loss(&f.source, url, f.buckets, &why);
	if (status == KV_OK) {
		json_decref(redis_source_say_left(&f.source, ctl, f.buckets));
		interrupt_defer();
		interrupt_on_terminate();
		status = keep_following(&f, &why);
	}
	if (status == KV_OK) {
		interrupt_forget();
		status = finish(&f, &why);
	}
	if (status != KV_OK) {
		ctl_say(ctl, "%s", why.message);
		f.code = interrupt_pending() ? INTERRUPT_EXIT_CODE : status_exit_code(status);
	}
	redis_changes_free(f.changes);
	redis_link_release(&f.witness);
	redis_source_release(&f.source);
	redis_streams_release(&f.streams);
	json_decref(f.buckets);
	json_decref(f.pending);
	return f.code;
}
