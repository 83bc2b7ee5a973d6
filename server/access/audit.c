/* SPDX-License-Identifier: Apache-2.0 */
#include "server/access/audit.h"

#include <pthread.h>
#include <time.h>

#include "base/clock.h"
#include "base/klog.h"
#include "server/access/audit_file.h"
#include "server/sys/log_queue.h"

#define LINE_US         (USEC_PER_SEC / AUDIT_LINES_PER_SEC)
#define LOG_INTERVAL_US (10 * USEC_PER_SEC)

enum { LOG_PART_SIZE = 512 }; /* the process's log cuts longer values */
enum { QUEUE_ADMIN, QUEUE_ACCESS, QUEUES };

static const char *const event_names[] = {[AUDIT_LOGIN] = "login",
					  [AUDIT_LOGIN_FAILED] = "login_failed",
					  [AUDIT_DENIED] = "denied",
					  [AUDIT_ACT] = "act",
					  [AUDIT_ADMIN] = "admin"};

struct tally {
	char user[NAME_SIZE_MAX + 1], host[ADDRESS_TEXT_SIZE];
	uint64_t count;
};

/** The budget of one kind of event, and what went beyond it. */
struct budget_of_kind {
	usec_t full_us; /* when the whole burst is available again */
	uint32_t tally_count;
	struct tally tallies[AUDIT_TALLIES_MAX];
	uint64_t others;
};

struct audit {
	char *directory, *node;
	struct audit_file files[QUEUES];
	pthread_t thread;
	pthread_mutex_t mutex;      /* guards all below; never held during I/O */
	struct server_stats *stats; /* NULL once audit_free has given up on the thread */
	pthread_cond_t more;
	bool stopping, idle, ended;
	struct ilist open; /* of struct audit_line */
	struct buf queues[QUEUES];
	struct budget_of_kind budgets[AUDIT_ADMIN];
	usec_t tally_us; /* when the tallies are due; USEC_NEVER: there are none */
};

/* ---- Lines ---- */

static void put_head(const struct audit *a, struct jsonw *w, const char *event)
{
	usec_t now_us = clock_wall_us();
	time_t seconds = (time_t)(now_us / USEC_PER_SEC);
	struct tm civil;
	char text[64];
	size_t size = strftime(text, sizeof text, "%Y-%m-%dT%H:%M:%S", gmtime_r(&seconds, &civil));
	snprintf(text + size, sizeof text - size, ".%06uZ", (unsigned)(now_us % USEC_PER_SEC));
	jsonw_object(w, NULL);
	jsonw_str(w, "ts", text);
	jsonw_str(w, "node", a->node);
	jsonw_str(w, "event", event);
}

static void put_user(struct jsonw *w, const char *user)
{
	if (user[0] != '\0')
		jsonw_str(w, "user", user);
	else
		jsonw_null(w, "user");
}

/** TALLY is NULL for the events that found no place among the tallies. */
static void queue_count(struct audit *a, enum audit_kind kind, const struct tally *tally, uint64_t count)
{
	struct jsonw w = JSONW_INIT(&a->queues[QUEUE_ACCESS]);
	put_head(a, &w, "suppressed");
	jsonw_str(&w, "kind", event_names[kind]);
	if (tally) {
		put_user(&w, tally->user);
		jsonw_str(&w, "host", tally->host);
	}
	jsonw_u64(&w, "count", count);
	jsonw_object_end(&w);
	buf_append_u8(w.out, '\n');
}

static void queue_tallies(struct audit *a)
{
	for (enum audit_kind kind = AUDIT_LOGIN; kind < AUDIT_ADMIN; kind++) {
		struct budget_of_kind *b = &a->budgets[kind];
		for (uint32_t i = 0; i < b->tally_count; i++)
			queue_count(a, kind, &b->tallies[i], b->tallies[i].count);
		if (b->others > 0)
			queue_count(a, kind, NULL, b->others);
		b->tally_count = 0;
		b->others = 0;
	}
	a->tally_us = USEC_NEVER;
}

static void wake(struct audit *a)
{
	if (a->idle)
		pthread_cond_signal(&a->more);
}

static void count_event(struct budget_of_kind *b, const struct caller *caller, const char *user)
{
	char host[ADDRESS_TEXT_SIZE];
	memcpy(host, caller->address, sizeof host);
	char *port = strrchr(host, ':');
	if (port)
		*port = '\0';
	struct tally *t = b->tallies;
	while (t != b->tallies + b->tally_count && (strcmp(t->host, host) != 0 || strcmp(t->user, user) != 0))
		t++;
	if (t == b->tallies + AUDIT_TALLIES_MAX) {
		b->others++;
		return;
	}
	if (t == b->tallies + b->tally_count) {
		b->tally_count++;
		t->count = 0;
		memcpy(t->host, host, sizeof host);
		snprintf(t->user, sizeof t->user, "%s", user);
	}
	t->count++;
}

/** True if the event gets a line. Otherwise it has been counted. */
static bool spend(struct audit *a, enum audit_kind kind, const struct caller *caller, const char *user)
{
	struct budget_of_kind *b = &a->budgets[kind];
	usec_t now_us = clock_mono_us(), full_us = MAX(b->full_us, now_us) + LINE_US;
	if (full_us <= now_us + AUDIT_BURST * LINE_US && a->queues[QUEUE_ACCESS].size < AUDIT_ACCESS_SIZE_MAX) {
		b->full_us = full_us;
		return true;
	}
	count_event(b, caller, user);
	stats_add(&a->stats->audit_suppressed, 1);
	if (a->tally_us == USEC_NEVER) {
		a->tally_us = now_us + AUDIT_TALLY_US;
		wake(a);
	}
	return false;
}

struct audit_line *audit_begin(enum audit_kind kind, const struct caller *caller, const char *user)
{
	struct audit *a = caller->access ? caller->access->audit : NULL;
	struct audit_line *line = NULL;
	if (!a)
		return NULL;
	pthread_mutex_lock(&a->mutex);
	if (kind == AUDIT_ADMIN || spend(a, kind, caller, user)) {
		line = xmalloc(sizeof *line);
		*line = (struct audit_line){.json = JSONW_INIT(&line->text), .audit = a, .kind = kind};
		ilist_push_back(&a->open, &line->link);
	}
	pthread_mutex_unlock(&a->mutex);
	if (!line)
		return NULL;
	put_head(a, &line->json, event_names[kind]);
	put_user(&line->json, user);
	jsonw_str(&line->json, "client", caller->address);
	jsonw_str(&line->json, "port", caller->port);
	return line;
}

void audit_end(struct audit_line *line, enum kv_status status, struct slice message)
{
	if (!line)
		return;
	struct audit *a = line->audit;
	jsonw_str(&line->json, "status", status_name(status));
	if (status != KV_OK && message.size > 0)
		jsonw_text(&line->json, "message",
			   slice_of(message.data, MIN(message.size, (size_t)AUDIT_TEXT_MAX)));
	jsonw_object_end(&line->json);
	buf_append_u8(&line->text, '\n');
	pthread_mutex_lock(&a->mutex);
	ilist_remove(&line->link);
	buf_append_slice(&a->queues[line->kind == AUDIT_ADMIN ? QUEUE_ADMIN : QUEUE_ACCESS],
			 buf_slice(&line->text));
	wake(a);
	pthread_mutex_unlock(&a->mutex);
	buf_release(&line->text);
	free(line);
}

bool audit_has_room(struct audit *a)
{
	if (!a)
		return true;
	pthread_mutex_lock(&a->mutex);
	bool room = a->queues[QUEUE_ADMIN].size < AUDIT_ADMIN_SIZE_MAX;
	pthread_mutex_unlock(&a->mutex);
	return room;
}

/* ---- The thread ---- */

static uint64_t count_lines(struct slice lines)
{
	uint64_t count = 0;
	for (size_t i = 0; i < lines.size; i++)
		count += lines.data[i] == '\n';
	return count;
}

/** With WAITS, no line meets a full queue, which would drop it. */
static void log_lines(struct slice lines, bool waits)
{
	while (lines.size > 0) {
		size_t size = MIN(lines.size, (size_t)LOG_PART_SIZE);
		const uint8_t *end = memchr(lines.data, '\n', size);
		size = end ? (size_t)(end + 1 - lines.data) : size;
		while (waits && !log_queue_flush(LOG_INTERVAL_US))
			continue;
		log_error("audit.unwritten", L_BYTES("text", slice_of(lines.data, size)));
		lines = slice_of(lines.data + size, lines.size - size);
	}
}

static void write_batch(struct audit *a, size_t queue, struct slice lines)
{
	static struct log_limit limit;
	struct error err;
	uint64_t count = count_lines(lines), suppressed;
	enum kv_status status = audit_file_append(&a->files[queue], &lines, &err);
	if (status != KV_OK && log_limit_pass(&limit, clock_mono_us(), LOG_INTERVAL_US, &suppressed))
		log_error("audit.failed", L_STR("reason", err.message), L_U64("suppressed", suppressed),
			  L_STR("action", "administrative acts are logged here, and logins and denials are lost; "
					  "make audit.dir writable"));
	if (queue == QUEUE_ADMIN)
		log_lines(lines, /* waits= */ true);
	uint64_t failed = count_lines(lines);
	pthread_mutex_lock(&a->mutex);
	if (a->stats) {
		stats_add(&a->stats->audit_written, count - failed);
		stats_add(&a->stats->audit_failed, failed);
	}
	pthread_mutex_unlock(&a->mutex);
}

static void wait_until(struct audit *a, usec_t until_us)
{
	usec_t now_us = clock_mono_us();
	if (until_us == USEC_NEVER) {
		pthread_cond_wait(&a->more, &a->mutex);
	} else if (until_us > now_us) {
		const struct timespec until = {.tv_sec = (time_t)(until_us / USEC_PER_SEC),
					       .tv_nsec = (long)(until_us % USEC_PER_SEC * 1000)};
		pthread_cond_timedwait(&a->more, &a->mutex, &until);
	}
}

static void *audit_main(void *data)
{
	struct audit *a = data;
	pthread_mutex_lock(&a->mutex);
	for (;;) {
		if (a->stopping || clock_mono_us() >= a->tally_us)
			queue_tallies(a);
		struct buf batches[QUEUES];
		memcpy(batches, a->queues, sizeof batches);
		if (batches[QUEUE_ADMIN].size == 0 && batches[QUEUE_ACCESS].size == 0) {
			if (a->stopping)
				break;
			a->idle = true;
			wait_until(a, a->tally_us);
			a->idle = false;
			continue;
		}
		memset(a->queues, 0, sizeof a->queues);
		pthread_mutex_unlock(&a->mutex);
		for (size_t queue = 0; queue < QUEUES; queue++) {
			write_batch(a, queue, buf_slice(&batches[queue]));
			buf_release(&batches[queue]);
		}
		pthread_mutex_lock(&a->mutex);
		if (!a->stopping)
			wait_until(a, clock_mono_us() + AUDIT_PAUSE_US);
	}
	a->ended = true;
	pthread_cond_broadcast(&a->more);
	pthread_mutex_unlock(&a->mutex);
	return NULL;
}

struct audit *audit_new(const struct audit_config *config)
{
	struct audit *a = xcalloc(1, sizeof *a);
	a->directory = xstrdup(config->directory);
	a->node = xstrdup(config->node);
	a->stats = config->stats;
	a->tally_us = USEC_NEVER;
	for (size_t queue = 0; queue < QUEUES; queue++)
		a->files[queue] = (struct audit_file){.directory = a->directory,
						      .name = queue == QUEUE_ADMIN ? "admin.jsonl" : "access.jsonl",
						      .size_max = config->file_size,
						      .keep = config->keep,
						      .sync = queue == QUEUE_ADMIN};
	ilist_init(&a->open);
	pthread_mutex_init(&a->mutex, NULL);
	pthread_condattr_t monotonic;
	pthread_condattr_init(&monotonic);
	pthread_condattr_setclock(&monotonic, CLOCK_MONOTONIC);
	pthread_cond_init(&a->more, &monotonic);
	pthread_condattr_destroy(&monotonic);
	int failed = pthread_create(&a->thread, NULL, audit_main, a);
	KV_ASSERT(failed == 0);
	pthread_setname_np(a->thread, "kvd-audit");
	return a;
}

void audit_free(struct audit *a)
{
	if (!a)
		return;
	for (struct ilink *link; (link = ilist_first(&a->open));)
		audit_end(container_of(link, struct audit_line, link), KV_IN_DOUBT,
			  slice_str("the node stopped before it knew the outcome"));
	pthread_mutex_lock(&a->mutex);
	a->stopping = true;
	pthread_cond_signal(&a->more);
	for (usec_t until_us = clock_mono_us() + AUDIT_EXIT_US; !a->ended && clock_mono_us() < until_us;)
		wait_until(a, until_us);
	bool hangs = !a->ended;
	struct buf left = BUF_INIT;
	if (hangs) {
		a->stats = NULL;
		left = a->queues[QUEUE_ADMIN];
		a->queues[QUEUE_ADMIN] = (struct buf)BUF_INIT;
	}
	pthread_mutex_unlock(&a->mutex);
	if (hangs) { /* the thread keeps A until the process ends */
		log_error("audit.abandoned",
			  L_STR("action", "the audit log may lack its last lines; check the disk of audit.dir"));
		log_lines(buf_slice(&left), /* waits= */ false);
		buf_release(&left);
		pthread_detach(a->thread);
		return;
	}
	pthread_join(a->thread, NULL);
	pthread_cond_destroy(&a->more);
	pthread_mutex_destroy(&a->mutex);
	free(a->directory);
	free(a->node);
	free(a);
}
