/* SPDX-License-Identifier: Apache-2.0 */
#include "server/shard/restart_check.h"

#include <errno.h>
#include <semaphore.h>

#include "base/clock.h"
#include "base/klog.h"
#include "net/tls.h"
#include "server/shard/server_state.h"
#include "server/shard/start_files.h"
#include "server/sys/files.h"

#define ANSWER_WAIT_US (50 * USEC_PER_MSEC) /* a later answer is taken by the next look */
#define STOP_WAIT_US   USEC_PER_SEC
#define HUNG_US        (10 * USEC_PER_SEC)

/** The thread that reads the files. It frees this when it ends. */
struct restart_reader {
	sem_t asked, answered;
	atomic_bool is_reading;

	/* The thread's while it is reading. */
	struct start_files files;
	bool has_expired;
	enum restart_obstacle found;
	struct error err;
};

static void free_reader(struct restart_reader *reader)
{
	start_files_release(&reader->files);
	sem_destroy(&reader->asked);
	sem_destroy(&reader->answered);
	free(reader);
}

static void *reader_main(void *data)
{
	struct restart_reader *reader = data;
	pthread_setname_np(pthread_self(), "kvd-restart");
	for (;;) {
		while (sem_wait(&reader->asked) != 0)
			KV_ASSERT(errno == EINTR);

		/* Only the last wake-up comes without a question. */
		if (!atomic_load(&reader->is_reading))
			break;

		reader->found = start_files_judge(&reader->files, reader->has_expired, &reader->err);
		atomic_store(&reader->is_reading, false);
		sem_post(&reader->answered);
	}
	free_reader(reader);
	return NULL;
}

static bool start_reader(struct restart_check *r, const struct server *s)
{
	r->reader = xcalloc(1, sizeof *r->reader);
	sem_init(&r->reader->asked, 0, 0);
	sem_init(&r->reader->answered, 0, 0);
	start_files_init(&r->reader->files, s);
	if (pthread_create(&r->thread, NULL, reader_main, r->reader) == 0)
		return true;

	free_reader(TAKE_PTR(r->reader));
	return false;
}

static bool await_answer(struct restart_check *r, usec_t patience_us)
{
	usec_t until_us = clock_mono_us() + patience_us;
	const struct timespec until = {(time_t)(until_us / USEC_PER_SEC), (long)(until_us % USEC_PER_SEC) * 1000};
	if (sem_clockwait(&r->reader->answered, CLOCK_MONOTONIC, &until) != 0)
		return false;

	KV_ASSERT(!atomic_load(&r->reader->is_reading));
	r->asked_us = 0;
	return true;
}

/** False if there is no verdict yet. */
static bool judge_files(struct restart_check *r, const struct server *s, usec_t now_us, enum restart_obstacle *ret,
			struct error *err)
{
	if (!r->reader && !start_reader(r, s))
		return false;

	if (r->asked_us == 0) {
		r->asked_us = now_us;
		r->reader->has_expired = s->tls && tls_expires(s->tls) <= clock_wall_us() / USEC_PER_SEC;
		start_files_follow(&r->reader->files, s);
		atomic_store(&r->reader->is_reading, true);
		sem_post(&r->reader->asked);
	}

	if (await_answer(r, ANSWER_WAIT_US)) {
		*ret = r->reader->found;
		*err = r->reader->err;
		return true;
	}

	if (now_us < r->asked_us + HUNG_US)
		return false;

	*ret = RESTART_HUNG;
	(void)!error_set(
		err, KV_IO,
		"reading its configuration, secrets or directories hangs; check their mounts, and DNS if a listen address is a new name");
	return true;
}

static bool has_room(const struct server *s, uint64_t replay_size, struct error *err)
{
	struct disk_room room;
	uint64_t needed = FILES_ROOM + replay_size;
	if (!commit_measure_room(s->commit, &room))
		return true;

	if (disk_room_lacks_inodes(&room)) {
		(void)!error_set(err, KV_NO_SPACE, "a start creates files, and the disk has only %ju free inodes",
				 (uintmax_t)room.inodes_free);
		return false;
	}

	if (room.free >= needed)
		return true;
	(void)!error_set(err, KV_NO_SPACE, "a start needs up to %ju bytes of disk space, and %ju are free",
			 (uintmax_t)needed, (uintmax_t)room.free);
	return false;
}

void restart_check_look(struct restart_check *r, struct server *s, uint64_t replay_size, usec_t now_us)
{
	struct error err = {0};
	enum restart_obstacle found = RESTART_DISK;
	if (has_room(s, replay_size, &err) && !judge_files(r, s, now_us, &found, &err))
		return;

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

void restart_check_release(struct restart_check *r)
{
	if (!r->reader)
		return;

	bool hangs = r->asked_us != 0 && !await_answer(r, STOP_WAIT_US);
	sem_post(&TAKE_PTR(r->reader)->asked);
	if (hangs)
		pthread_detach(r->thread);
	else
		pthread_join(r->thread, NULL);
}
