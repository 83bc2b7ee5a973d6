/* SPDX-License-Identifier: Apache-2.0 */
#include "server/script/script_process.h"

#include <errno.h>
#include <limits.h>
#include <pthread.h>
#include <signal.h>
#include <spawn.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#define PROGRAM_NAME "kvd-script"

enum { READ_SIZE = 64 << 10 };

static pthread_mutex_t running_mutex = PTHREAD_MUTEX_INITIALIZER;
static struct ilist running = {{&running.head, &running.head}};

char *script_process_find_program(void)
{
	char self[PATH_MAX];
	ssize_t size = readlink("/proc/self/exe", self, sizeof self);
	const char *slash = size > 0 ? memrchr(self, '/', (size_t)size) : NULL;
	CLEANUP(buf_release) struct buf path = BUF_INIT;
	if (slash)
		buf_printf(&path, "%.*s/" PROGRAM_NAME, (int)(slash - self), self);
	return xstrdup(slash && access(buf_cstr(&path), X_OK) == 0 ? buf_cstr(&path)
								   : KVD_LIBEXEC_DIR "/" PROGRAM_NAME);
}

bool script_process_has_program(void)
{
	CLEANUP(free_ptr) char *path = script_process_find_program();
	return access(path, X_OK) == 0;
}

static void empty(struct buf *b)
{
	if (b->capacity > SCRIPT_BUFFER_KEPT_MAX)
		buf_release(b);
	buf_clear(b);
}

static void deliver(struct script_process *p)
{
	size_t used = 0;
	while (p->fd >= 0 && used < p->in.size) {
		struct script_message m;
		enum script_verdict verdict =
			script_message_parse(slice_of(p->in.data + used, p->in.size - used), &m);
		if (verdict == SCRIPT_INCOMPLETE)
			break;
		if (verdict == SCRIPT_MALFORMED) {
			p->events->broken(p, "it sent a malformed message");
			return;
		}
		used += SCRIPT_HEADER_SIZE + m.whole.size;
		p->events->message(p, &m);
	}
	if (used == p->in.size)
		empty(&p->in);
	else if (used > 0)
		buf_consume(&p->in, used);
}

static void on_readable(evutil_socket_t fd, short what, void *data)
{
	struct script_process *p = data;
	buf_reserve(&p->in, READ_SIZE);
	ssize_t size = recv(fd, p->in.data + p->in.size, p->in.capacity - p->in.size, MSG_DONTWAIT);
	if (size > 0) {
		buf_extend(&p->in, (size_t)size);
		deliver(p);
	} else if (size == 0 || (errno != EAGAIN && errno != EINTR)) {
		p->events->broken(p, "it crashed or was killed");
	}
}

void script_process_flush(struct script_process *p)
{
	KV_ASSERT(p->fd >= 0);
	ssize_t size = send(p->fd, p->out.data + p->sent, p->out.size - p->sent, MSG_DONTWAIT | MSG_NOSIGNAL);
	if (size >= 0)
		p->sent += (size_t)size;
	else if (errno != EAGAIN && errno != EINTR)
		p->sent = p->out.size; /* reading finds the process's last message, and then its end */
	if (p->sent < p->out.size) {
		event_add(&p->write_event, NULL);
		return;
	}
	p->sent = 0;
	empty(&p->out);
}

static void on_writable(evutil_socket_t fd, short what, void *data)
{
	struct script_process *p = data;
	if (p->out.size > 0)
		script_process_flush(p);
}

/** Returns 0 or an errno value. The socket becomes descriptor 0. */
static int spawn(const char *program, int socket_fd, pid_t *ret)
{
	posix_spawn_file_actions_t actions;
	int error = posix_spawn_file_actions_init(&actions);
	if (error != 0)
		return error;
	char name[] = PROGRAM_NAME;
	char *argv[] = {name, NULL}, *environment[] = {NULL};
	error = posix_spawn_file_actions_adddup2(&actions, socket_fd, STDIN_FILENO);
	if (error == 0)
		error = posix_spawn_file_actions_addclosefrom_np(&actions, STDIN_FILENO + 1);
	if (error == 0)
		error = posix_spawn(ret, program, &actions, NULL, argv, environment);
	posix_spawn_file_actions_destroy(&actions);
	return error;
}

enum kv_status script_process_start(struct script_process *p, struct loop *loop, const char *program,
				    const struct script_process_events *events, struct error *err)
{
	int fds[2];
	if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, fds) != 0)
		return error_set(err, KV_UNAVAILABLE, "cannot create a socket pair: %s", strerror(errno));
	*p = (struct script_process){.fd = fds[0], .events = events};
	int error = spawn(program, fds[1], &p->pid);
	close(fds[1]);
	if (error != 0) {
		close(fds[0]);
		return error_set(err, KV_UNAVAILABLE, "cannot start %s: %s", program, strerror(error));
	}
	event_assign(&p->read_event, loop->base, p->fd, EV_READ | EV_PERSIST, on_readable, p);
	event_assign(&p->write_event, loop->base, p->fd, EV_WRITE, on_writable, p);
	event_add(&p->read_event, NULL);

	pthread_mutex_lock(&running_mutex);
	ilist_push_back(&running, &p->link);
	pthread_mutex_unlock(&running_mutex);
	return KV_OK;
}

void script_process_list(struct buf *out)
{
	pthread_mutex_lock(&running_mutex);
	for (struct ilink *link = ilist_first(&running); link; link = ilist_next(&running, link))
		buf_append(out, &container_of(link, struct script_process, link)->pid, sizeof(pid_t));
	pthread_mutex_unlock(&running_mutex);
}

usec_t script_process_cpu_us(const struct script_process *p)
{
	clockid_t clock;
	struct timespec used;
	if (clock_getcpuclockid(p->pid, &clock) != 0 || clock_gettime(clock, &used) != 0)
		return 0;
	return (usec_t)used.tv_sec * USEC_PER_SEC + (usec_t)used.tv_nsec / 1000;
}

void script_process_demote(struct script_process *p)
{
	setpriority(PRIO_PROCESS, (id_t)p->pid, getpriority(PRIO_PROCESS, 0) + SCRIPT_SLOW_NICE);
}

void script_process_kill(struct script_process *p)
{
	KV_ASSERT(p->fd >= 0);
	KV_ASSERT(p->pid > 0);
	pthread_mutex_lock(&running_mutex);
	ilist_remove(&p->link);
	pthread_mutex_unlock(&running_mutex);

	kill(p->pid, SIGKILL);
	event_del(&p->read_event);
	event_del(&p->write_event);
	close(p->fd);
	p->fd = -1;
}

bool script_process_reap(struct script_process *p, bool wait)
{
	KV_ASSERT(p->fd < 0);
	pid_t reaped;
	do
		reaped = waitpid(p->pid, NULL, wait ? 0 : WNOHANG);
	while (reaped < 0 && errno == EINTR);
	if (reaped == 0)
		return false;
	buf_release(&p->in);
	buf_release(&p->out);
	return true;
}
