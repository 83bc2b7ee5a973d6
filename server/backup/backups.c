/* SPDX-License-Identifier: Apache-2.0 */
#include "server/backup/backups.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <sys/stat.h>
#include <unistd.h>

#include "backup/backup_dir.h"
#include "base/clock.h"
#include "base/feature.h"
#include "base/klog.h"
#include "server/backup/backup_hold.h"
#include "server/disk/map_store.h"
#include "server/sys/files.h"
#include "storage/rocks_space.h"
#include "storage/store_rocks.h"

/* What such a name stands for is no backup yet, or no more. Names of backups do not begin with a dot. */
#define PARTIAL ".partial-"

#define REST_MAX_US (1 * USEC_PER_SEC)

struct backups {
	struct backups_config config;
	char *directory;       /* DATA_DIR/backups */
	pthread_t thread;      /* all work on files is done there */
	pthread_mutex_t mutex; /* of all below; not held while files of backups are read or removed */
	pthread_cond_t wake;
	bool stopping;
	bool litters;          /* a removed backup still has its files */
	enum backup_work work; /* the last one; 0: none yet */
	char name[BACKUP_TEXT_MAX];
	uint64_t began_ms;
	bool working;
	uint64_t begun; /* counts work, so that a flush notices when other work has taken its place */
	uint64_t size, size_done;
	usec_t piece_us; /* when the last piece had been read, and paid for */
	struct error end;
	struct backup_hold hold;
	bool held, released;          /* the part is made under the hold; the hold was released in time */
	_Atomic usec_t held_until_us; /* of `hold`, for threads that must not wait for the mutex */
};

static void path_of(const struct backups *b, const char *prefix, const char *name, struct buf *ret)
{
	buf_clear(ret);
	buf_printf(ret, "%s/%s%s", b->directory, prefix, name);
}

/* ---- Directories -------------------------------------------------------------------------------------------------- */

/** Removes a directory of files, or a link to one. What cannot be removed is tried again at the next start. */
static bool remove_directory(const char *path)
{
	if (unlink(path) == 0)
		return true; /* what a link points to is not ours */
	DIR *directory = opendir(path);
	if (!directory)
		return errno == ENOENT;
	struct dirent *entry;
	while ((entry = readdir(directory)))
		unlinkat(dirfd(directory), entry->d_name, 0);
	closedir(directory);
	return rmdir(path) == 0;
}

static void remove_partial(struct backups *b)
{
	CLEANUP(buf_release) struct buf path = BUF_INIT;
	DIR *directory = opendir(b->directory);
	struct dirent *entry;
	while (directory && (entry = readdir(directory))) {
		if (strncmp(entry->d_name, PARTIAL, sizeof PARTIAL - 1) != 0)
			continue;
		path_of(b, "", entry->d_name, &path);
		if (!remove_directory(buf_cstr(&path)))
			log_warn("backup.left", L_STR("path", buf_cstr(&path)), L_STR("reason", strerror(errno)));
	}
	if (directory)
		closedir(directory);
}

static uint64_t size_of_directory(const char *path)
{
	uint64_t size = 0;
	DIR *directory = opendir(path);
	struct dirent *entry;
	struct stat about;
	while (directory && (entry = readdir(directory))) {
		if (fstatat(dirfd(directory), entry->d_name, &about, 0) == 0 && S_ISREG(about.st_mode))
			size += (uint64_t)about.st_size;
	}
	if (directory)
		closedir(directory);
	return size;
}

/** Makes DATA_DIR/backups if it is not there. */
static enum kv_status prepare_directory(struct backups *b, struct error *err)
{
	struct stat parent, own;
	enum kv_status status = files_make_directory(b->directory, err);
	if (status == KV_OK)
		status = files_sync_directory(b->config.data_dir, err);
	if (status == KV_OK && stat(b->config.data_dir, &parent) == 0 && stat(b->directory, &own) == 0 &&
	    parent.st_dev != own.st_dev)
		return error_set(
			err, KV_REFUSED,
			"%.120s must be on the same file system as the store, because backups use hard links",
			b->directory);
	return status;
}

/* ---- Work --------------------------------------------------------------------------------------------------------- */

/** Under the mutex. */
static void wait_until(struct backups *b, usec_t until_us)
{
	struct timespec until = {.tv_sec = (time_t)(until_us / USEC_PER_SEC),
				 .tv_nsec = (long)(until_us % USEC_PER_SEC * 1000)};
	pthread_cond_timedwait(&b->wake, &b->mutex, &until);
}

/** Rests as long as reading the piece took, unless that was long for another reason: a process may be paused. */
static bool on_read(void *arg, size_t size)
{
	struct backups *b = arg;
	pthread_mutex_lock(&b->mutex);
	b->size_done += size;
	usec_t now_us = clock_mono_us(), until_us = now_us + MIN(now_us - b->piece_us, REST_MAX_US);
	while (!b->stopping && clock_mono_us() < until_us)
		wait_until(b, until_us);
	bool stopping = b->stopping;
	b->piece_us = clock_mono_us();
	pthread_mutex_unlock(&b->mutex);
	return !stopping;
}

static void begin_reading(struct backups *b, uint64_t size)
{
	pthread_mutex_lock(&b->mutex);
	b->size = size;
	b->piece_us = clock_mono_us();
	pthread_mutex_unlock(&b->mutex);
}

static enum kv_status await_release(struct backups *b, struct error *err)
{
	pthread_mutex_lock(&b->mutex);
	while (!b->stopping && backup_hold_is_active(&b->hold, clock_mono_us()))
		wait_until(b, b->hold.until_us);
	bool released = b->released;
	b->piece_us = clock_mono_us();
	pthread_mutex_unlock(&b->mutex);
	return released ? KV_OK : backup_hold_lost(err);
}

static enum kv_status describe(struct backups *b, struct backup_info *ret, struct error *err)
{
	const struct backups_config *c = &b->config;
	CLEANUP(arena_release) struct arena arena = {0};
	struct map_desc map;
	enum kv_status status = map_store_load(c->store, &arena, &map, err);
	if (status == KV_NOT_FOUND)
		return error_set(err, KV_NOT_READY,
				 "this node is not in a cluster, so there is nothing to back up");
	if (status != KV_OK)
		return status;
	*ret = (struct backup_info){.began_ms = b->began_ms,
				    .cluster = map.cluster,
				    .node = c->node,
				    .map_epoch = map.epoch,
				    .unrepaired = map.settings.keep_pages == SWITCH_ON,
				    .has_level_13 = map.feature_level > LEVEL_ADOPTED,
				    .held = b->held};
	snprintf(ret->name, sizeof ret->name, "%s", b->name);
	snprintf(ret->node_name, sizeof ret->node_name, "%s", c->node_name);
	snprintf(ret->version, sizeof ret->version, "%s", c->version);
	return KV_OK;
}

static enum kv_status create(struct backups *b, struct error *err)
{
	CLEANUP(buf_release) struct buf path = BUF_INIT, partial = BUF_INIT;
	const struct backup_watch watch = {.read = on_read, .arg = b};
	struct backup_info info;
	path_of(b, PARTIAL, b->name, &path);
	buf_printf(&partial, PARTIAL "%s", b->name);
	remove_partial(b);
	enum kv_status status = describe(b, &info, err);
	if (status == KV_OK && b->config.commit)
		commit_wait(b->config.commit);
	if (status == KV_OK)
		status = store_rocks_checkpoint(b->config.store, buf_cstr(&path), err);
	if (status == KV_OK && b->config.linked)
		b->config.linked(b->config.owner);
	if (status == KV_OK) /* again, so that the checkpoint's map is not newer than the epoch that it reports */
		status = describe(b, &info, err);
	if (status == KV_OK)
		begin_reading(b, size_of_directory(buf_cstr(&path)));
	if (status == KV_OK && b->held)
		status = await_release(b, err);
	if (status == KV_OK)
		status = backup_dir_seal(buf_cstr(&path), &info, &watch, err);
	if (status == KV_OK)
		status = files_rename(b->directory, buf_cstr(&partial), b->name, err);
	if (status != KV_OK)
		remove_partial(b);
	return status;
}

static enum kv_status verify(struct backups *b, struct error *err)
{
	CLEANUP(buf_release) struct buf path = BUF_INIT;
	const struct backup_watch watch = {.read = on_read, .arg = b};
	struct backup_info info;
	path_of(b, "", b->name, &path);
	enum kv_status status = backup_dir_read(buf_cstr(&path), &info, err);
	if (status != KV_OK)
		return status;
	begin_reading(b, info.size);
	status = backup_dir_check(buf_cstr(&path), &watch, err);
	if (status != KV_OK || !info.unrepaired)
		return status;
	return error_set(
		err, KV_CHECK_FAILED,
		"the files are intact, but were made before 'kvctl repair collections', so large collections may lack pages; "
		"verify copies of all parts together to find out");
}

static enum kv_status create_or_verify(struct backups *b, struct error *err)
{
	usec_t began_us = clock_mono_us();
	const char *what = b->work == BACKUP_CREATE ? "create" : "verify";
	enum kv_status status = b->work == BACKUP_CREATE ? create(b, err) : verify(b, err);
	if (status == KV_OK)
		log_info("backup.done", L_STR("work", what), L_STR("name", b->name), L_U64("bytes", b->size_done),
			 L_U64("took_us", clock_mono_us() - began_us));
	else
		log_error("backup.failed", L_STR("work", what), L_STR("name", b->name),
			  L_STR("reason", err->message));
	return status;
}

/** Under the mutex, which it leaves meanwhile. */
static void do_work(struct backups *b)
{
	struct error err = {0};
	enum kv_status status = KV_OK;
	bool flushes = b->work == BACKUP_FLUSH;
	uint64_t begun = b->begun;

	pthread_mutex_unlock(&b->mutex);
	if (flushes)
		rocks_space_flush(b->config.store); /* if it fails, so does the checkpoint */
	else
		status = create_or_verify(b, &err);
	pthread_mutex_lock(&b->mutex);

	if (b->begun != begun) {
		KV_ASSERT(flushes);
		return;
	}
	b->end = err;
	b->end.status = status;
	b->working = false;
}

static void *thread_main(void *arg)
{
	struct backups *b = arg;
	pthread_mutex_lock(&b->mutex);
	while (!b->stopping) {
		if (b->litters) {
			b->litters = false;
			pthread_mutex_unlock(&b->mutex);
			remove_partial(b);
			pthread_mutex_lock(&b->mutex);
		} else if (b->working) {
			do_work(b);
		} else {
			pthread_cond_wait(&b->wake, &b->mutex);
		}
	}
	pthread_mutex_unlock(&b->mutex);
	return NULL;
}

/** Under the mutex. */
static void begin(struct backups *b, const struct msg_backup *asked, const char *name)
{
	b->held = asked->work == BACKUP_CHECKPOINT;
	b->released = false;
	b->work = b->held ? BACKUP_CREATE : asked->work;
	snprintf(b->name, sizeof b->name, "%s", name);
	b->began_ms = asked->began_ms;
	b->size = b->size_done = 0;
	b->end = (struct error){0};
	b->working = true;
	b->begun++;
	pthread_cond_signal(&b->wake);
}

/* ---- Questions ---------------------------------------------------------------------------------------------------- */

static int later_first(const void *left, const void *right)
{
	const struct backup_entry *a = left, *b = right;
	return a->began_ms > b->began_ms ? -1 : a->began_ms < b->began_ms;
}

static void list(struct backups *b, struct arena *arena, struct msg_backups *ret)
{
	CLEANUP(buf_release) struct buf path = BUF_INIT;
	struct backup_entry *entries = arena_alloc(arena, BACKUPS_MAX * sizeof *entries);
	KV_ASSERT(entries); /* sized for it */
	ret->count = 0;
	DIR *directory = opendir(b->directory);
	struct dirent *entry;
	while (directory && ret->count < BACKUPS_MAX && (entry = readdir(directory))) {
		struct slice name = slice_str(entry->d_name);
		struct backup_info info = {0};
		path_of(b, "", entry->d_name, &path);
		enum kv_status status =
			backup_name_is_good(name) ? backup_dir_read(buf_cstr(&path), &info, NULL) : KV_NOT_FOUND;
		if (status != KV_NOT_FOUND)
			entries[ret->count++] = (struct backup_entry){.name = arena_copy(arena, name),
								      .status = status,
								      .began_ms = info.began_ms,
								      .size = info.size,
								      .map_epoch = info.map_epoch,
								      .files = info.files};
	}
	if (directory)
		closedir(directory);
	qsort(entries, ret->count, sizeof *entries, later_first);
	ret->entries = entries;
}

static bool is_listed(const struct msg_backups *all, struct slice name)
{
	for (uint32_t i = 0; i < all->count; i++) {
		if (slice_equal(all->entries[i].name, name))
			return true;
	}
	return false;
}

static enum kv_status may_create(struct backups *b, const struct msg_backups *all, const char *name,
				 struct error *err)
{
	CLEANUP(buf_release) struct buf path = BUF_INIT;
	path_of(b, "", name, &path);
	if (access(buf_cstr(&path), F_OK) == 0)
		return error_set(err, KV_REFUSED, "backup \"%s\" already exists; remove it with kvctl backup rm %s",
				 name, name);
	if (all->count == BACKUPS_MAX)
		return error_set(err, KV_REFUSED, "the limit of %u backups is reached; remove one first",
				 BACKUPS_MAX);
	if (atomic_load_explicit(&b->config.room->room_low, memory_order_relaxed))
		return error_set(
			err, KV_NO_SPACE,
			"the disk is nearly full, and a backup would keep obsolete files on it; free disk space "
			"first");
	return prepare_directory(b, err);
}

/** Out of sight at once, under the mutex. Its files may take long, so the thread removes them; after a crash the next start does. */
static enum kv_status remove_backup(struct backups *b, const char *name, struct error *err)
{
	CLEANUP(buf_release) struct buf partial = BUF_INIT;
	buf_printf(&partial, PARTIAL "%s", name);
	enum kv_status status = files_rename(b->directory, name, buf_cstr(&partial), err);
	b->litters |= status == KV_OK;
	pthread_cond_signal(&b->wake);
	return status;
}

/** BACKUP_RELEASE or BACKUP_ABANDON, under the mutex. */
static enum kv_status end_hold(struct backups *b, const struct msg_backup *asked, struct error *err)
{
	enum kv_status status = KV_OK;
	if (asked->work == BACKUP_RELEASE)
		status = backup_hold_check(&b->hold, asked, clock_mono_us(), err);
	if (asked->work == BACKUP_RELEASE && status == KV_OK) {
		b->released = b->working && b->held && b->size > 0;
		if (!b->released)
			status = error_set(err, KV_REFUSED,
					   "this node has no checkpoint yet, so its part is discarded");
	}
	backup_hold_end(&b->hold, asked);
	pthread_cond_signal(&b->wake);
	return status;
}

/** Under the mutex. */
static enum kv_status carry_out(struct backups *b, const struct msg_backup *asked, const struct msg_backups *all,
				struct error *err)
{
	char name[BACKUP_TEXT_MAX];
	if (!backup_name_is_good(asked->name))
		return error_set(
			err, KV_INVALID,
			"a backup name must have 1 to 64 letters, digits, '-', '_' or '.', and must not start "
			"with '.'");
	snprintf(name, sizeof name, "%.*s", (int)asked->name.size, (const char *)asked->name.data);
	if (asked->work == BACKUP_RELEASE || asked->work == BACKUP_ABANDON)
		return end_hold(b, asked, err);
	/* A flush only shortens the checkpoint, so that of one job must not be in the way of another job. */
	if (asked->work == BACKUP_FLUSH && backup_hold_is_active(&b->hold, clock_mono_us()))
		return error_set(err, KV_REFUSED, BACKUP_HOLD_TAKEN_TEXT);
	if (b->working && b->work != BACKUP_FLUSH)
		return error_set(err, KV_REFUSED, "backup \"%s\" is still in progress on this node", b->name);
	bool creates = asked->work != BACKUP_VERIFY && asked->work != BACKUP_REMOVE;
	if (!creates && !is_listed(all, asked->name))
		return error_set(err, KV_NOT_FOUND, "backup \"%s\" does not exist", name);
	if (asked->work == BACKUP_REMOVE)
		return remove_backup(b, name, err);
	enum kv_status status = creates ? may_create(b, all, name, err) : KV_OK;
	if (status == KV_OK && asked->work == BACKUP_HOLD)
		return backup_hold_take(&b->hold, asked, clock_mono_us(), err);
	if (status == KV_OK && asked->work == BACKUP_CHECKPOINT)
		status = backup_hold_check(&b->hold, asked, clock_mono_us(), err);
	if (status == KV_OK)
		begin(b, asked, name);
	return status;
}

void backups_ask(struct backups *b, const struct msg_backup *asked, struct arena *arena, struct msg_backups *ret)
{
	struct error err = {0};
	*ret = (struct msg_backups){0};
	pthread_mutex_lock(&b->mutex);
	list(b, arena, ret);
	if (asked->work != BACKUP_LIST)
		ret->status = carry_out(b, asked, ret, &err);
	atomic_store(&b->held_until_us, b->hold.until_us);
	if (asked->work == BACKUP_REMOVE)
		list(b, arena, ret);
	ret->message = arena_copy(arena, slice_str(err.message));
	ret->work = b->work;
	ret->name = arena_copy(arena, slice_str(b->name));
	ret->working = b->working;
	ret->size = b->size;
	ret->size_done = b->size_done;
	ret->work_status = b->end.status;
	ret->work_message = arena_copy(arena, slice_str(b->end.message));
	pthread_mutex_unlock(&b->mutex);
}

usec_t backups_held_until_us(const struct backups *b) { return atomic_load(&b->held_until_us); }

/* ---- Life --------------------------------------------------------------------------------------------------------- */

struct backups *backups_new(const struct backups_config *config)
{
	struct backups *b = xcalloc(1, sizeof *b);
	b->config = *config;
	CLEANUP(buf_release) struct buf directory = BUF_INIT;
	buf_printf(&directory, "%s/" BACKUPS_DIRECTORY, config->data_dir);
	b->directory = xstrdup(buf_cstr(&directory));
	pthread_condattr_t attributes;
	pthread_condattr_init(&attributes);
	pthread_condattr_setclock(&attributes, CLOCK_MONOTONIC);
	pthread_mutex_init(&b->mutex, NULL);
	pthread_cond_init(&b->wake, &attributes);
	pthread_condattr_destroy(&attributes);
	remove_partial(b);
	int failed = pthread_create(&b->thread, NULL, thread_main, b);
	KV_ASSERT(failed == 0);
	pthread_setname_np(b->thread, "kvd-backup");
	return b;
}

void backups_free(struct backups *b)
{
	if (!b)
		return;
	pthread_mutex_lock(&b->mutex);
	b->stopping = true;
	pthread_cond_signal(&b->wake);
	pthread_mutex_unlock(&b->mutex);
	pthread_join(b->thread, NULL);
	pthread_cond_destroy(&b->wake);
	pthread_mutex_destroy(&b->mutex);
	free(b->directory);
	free(b);
}
