/* SPDX-License-Identifier: Apache-2.0 */
#include "server/sys/log_queue.h"

#include <errno.h>
#include <poll.h>
#include <pthread.h>
#include <stdatomic.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/klog.h"
#include "base/panic.h"

enum { PANIC_S = 3, BYPASS_WAIT_MS = 500 };

static bool to_journal;
static _Atomic bool bypassed;
static _Thread_local bool bypasses;

static char buffers[2][LOG_QUEUE_SIZE];

static struct {
	pthread_mutex_t mutex; /* guards all but `dropped`; never held during I/O, an allocation or an assert */
	pthread_cond_t more, progress;
	bool filling; /* the index of the buffer that takes lines; the thread writes the other */
	size_t size;
	uint64_t taken, done; /* bytes since the start */
	_Atomic uint64_t dropped;
} queue = {.mutex = PTHREAD_MUTEX_INITIALIZER, .more = PTHREAD_COND_INITIALIZER};

/** A child of a service inherits the variable, although its standard error may lead elsewhere. */
static bool is_journal(void)
{
	const char *stream = getenv("JOURNAL_STREAM");
	char own[sizeof "18446744073709551615:18446744073709551615"];
	struct stat about;
	if (!stream || fstat(STDERR_FILENO, &about) != 0)
		return false;
	snprintf(own, sizeof own, "%llu:%llu", (unsigned long long)about.st_dev, (unsigned long long)about.st_ino);
	return strcmp(own, stream) == 0;
}

static bool write_line(const char *text, size_t size);

static void take_line(enum log_level level, struct slice line)
{
	static const char *const priorities[] = {
		[LOG_DEBUG] = "<7>", [LOG_INFO] = "<6>", [LOG_WARN] = "<4>", [LOG_ERROR] = "<3>"};
	struct slice head = slice_str(to_journal ? priorities[level] : "");
	if (bypassed) {
		if (bypasses && write_line((const char *)head.data, head.size))
			write_line((const char *)line.data, line.size);
		return;
	}
	size_t room = LOG_QUEUE_SIZE - (level == LOG_ERROR ? 0 : LOG_QUEUE_ERROR_SIZE);
	pthread_mutex_lock(&queue.mutex);
	if (queue.size + head.size + line.size <= room) {
		memcpy(buffers[queue.filling] + queue.size, head.data, head.size);
		memcpy(buffers[queue.filling] + queue.size + head.size, line.data, line.size);
		queue.size += head.size + line.size;
		queue.taken += head.size + line.size;
		pthread_cond_signal(&queue.more);
	} else {
		atomic_fetch_add_explicit(&queue.dropped, 1, memory_order_relaxed);
	}
	pthread_mutex_unlock(&queue.mutex);
}

/** Whoever shares the descriptor may have made it non-blocking. */
static bool write_line(const char *text, size_t size)
{
	while (size > 0) {
		ssize_t written = write(STDERR_FILENO, text, size);
		if (written > 0) {
			text += written;
			size -= (size_t)written;
		} else if (written < 0 && errno == EAGAIN) {
			poll(&(struct pollfd){.fd = STDERR_FILENO, .events = POLLOUT}, 1, -1);
		} else if (written == 0 || errno != EINTR) {
			return false;
		}
	}
	return true;
}

/** Returns whether the last line was written. */
static bool write_lines(const char *text, size_t size)
{
	bool written = false;
	for (const char *end = text + size, *next; text < end; text = next) {
		const char *last = memchr(text, '\n', (size_t)(end - text));
		KV_ASSERT(last);
		next = last + 1;
		written = write_line(text, (size_t)(next - text));
		atomic_fetch_add_explicit(&queue.dropped, !written, memory_order_relaxed);
	}
	return written;
}

static void *writer_main(void *data)
{
	for (uint64_t reported = 0;;) {
		pthread_mutex_lock(&queue.mutex);
		while (queue.size == 0)
			pthread_cond_wait(&queue.more, &queue.mutex);
		const char *text = buffers[queue.filling];
		size_t size = queue.size;
		queue.filling = !queue.filling;
		queue.size = 0;
		/* The gap lies behind this batch. Its report is queued only once the batch is out, so that it can be read. */
		uint64_t before = log_queue_dropped();
		pthread_mutex_unlock(&queue.mutex);

		if (write_lines(text, size) && before > reported) {
			log_error(
				"log.dropped", L_U64("lines", before - reported),
				L_STR("action", "standard error did not take them; check its reader or its disk"));
			reported = before;
		}
		pthread_mutex_lock(&queue.mutex);
		queue.done += size;
		pthread_cond_broadcast(&queue.progress);
		pthread_mutex_unlock(&queue.mutex);
	}
	return NULL;
}

/** The panic's own line bypasses the queue, and may hang. SIGALRM, which nobody handles, then ends the process. */
static void before_panic(void)
{
	alarm(PANIC_S);
	(void)log_queue_flush(LOG_QUEUE_EXIT_US);
}

void log_queue_start(void)
{
	pthread_t thread;
	pthread_condattr_t monotonic;
	pthread_condattr_init(&monotonic);
	pthread_condattr_setclock(&monotonic, CLOCK_MONOTONIC);
	pthread_cond_init(&queue.progress, &monotonic);
	pthread_condattr_destroy(&monotonic);
	to_journal = is_journal();
	log_set_sink(take_line);
	panic_set_hook(before_panic);
	int failed = pthread_create(&thread, NULL, writer_main, NULL);
	KV_ASSERT(failed == 0);
	pthread_setname_np(thread, "kvd-log");
	pthread_detach(thread);
}

bool log_queue_flush(usec_t timeout_us)
{
	usec_t until_us = clock_mono_us() + timeout_us;
	const struct timespec until = {.tv_sec = (time_t)(until_us / USEC_PER_SEC),
				       .tv_nsec = (long)(until_us % USEC_PER_SEC * 1000)};
	pthread_mutex_lock(&queue.mutex);
	uint64_t wanted = queue.taken;
	for (int failed = 0; queue.done < wanted && !failed;)
		failed = pthread_cond_timedwait(&queue.progress, &queue.mutex, &until);
	bool flushed = queue.done >= wanted;
	pthread_mutex_unlock(&queue.mutex);
	return flushed;
}

void log_queue_bypass(void)
{
	bypassed = bypasses = true;
	bool flushed = false;
	for (int ms = 0; !flushed && ms < BYPASS_WAIT_MS; ms++) {
		poll(NULL, 0, 1);
		if (pthread_mutex_trylock(&queue.mutex) != 0)
			continue;
		flushed = queue.done == queue.taken;
		pthread_mutex_unlock(&queue.mutex);
	}
}

uint64_t log_queue_dropped(void) { return atomic_load_explicit(&queue.dropped, memory_order_relaxed); }
