/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/dev/relay.h"

#include <arpa/inet.h>
#include <dirent.h>
#include <errno.h>
#include <event2/buffer.h>
#include <event2/bufferevent.h>
#include <event2/event.h>
#include <fcntl.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <signal.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/ilist.h"
#include "base/region_list.h"
#include "cli/text/text.h"

enum {
	HELD_MAX = 8 << 20, /* bytes on their way in one direction */
	LOOK_MS = 50,       /* so often it looks whether its node still runs */
	BIND_TRIES = 100,   /* the relay of the node's last run may still have the port */
};

static const char *const door_names[] = {"client", "peer"};

bool relay_parse(const char *text, struct relay_trips *ret)
{
	CLEANUP(free_ptr) char *copy = xstrdup(text);
	size_t count = 0;
	for (char *rest = copy, *word; (word = strsep(&rest, ","));) {
		uint64_t ms;
		if (count == RELAY_ZONES || !text_count(word, 0, RELAY_TRIP_MAX_MS, &ms))
			return false;
		ret->ms[count++] = (uint32_t)ms;
	}
	if (count == 1)
		ret->ms[1] = ret->ms[2] = ret->ms[0];
	return count == 1 || count == RELAY_ZONES;
}

bool relay_load(const char *dir, struct relay_trips *ret)
{
	CLEANUP(buf_release) struct buf text = BUF_INIT;
	return dev_read_file(dir, "rtt", &text) && relay_parse(buf_cstr(&text), ret);
}

static struct sockaddr_in loopback(const char *address)
{
	const char *colon = strrchr(address, ':');
	uint64_t port = 0;
	if (colon && !text_count(colon + 1, 0, UINT16_MAX, &port))
		port = 0;
	return (struct sockaddr_in){.sin_family = AF_INET,
				    .sin_port = htons((uint16_t)port),
				    .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
}

/* ---- who calls ---- */

/** The inode of the socket at the other end of the loopback connection FD; 0 if it is not found. */
static unsigned long long caller_inode(int fd)
{
	struct sockaddr_in own = {0}, other = {0};
	socklen_t own_size = sizeof own, other_size = sizeof other;
	if (getsockname(fd, (struct sockaddr *)&own, &own_size) != 0 ||
	    getpeername(fd, (struct sockaddr *)&other, &other_size) != 0)
		return 0;
	char ends[40], line[256], inode[24] = "0";
	snprintf(ends, sizeof ends, "%08X:%04X %08X:%04X", other.sin_addr.s_addr, ntohs(other.sin_port),
		 own.sin_addr.s_addr, ntohs(own.sin_port));
	FILE *table = fopen("/proc/net/tcp", "re");
	while (table && fgets(line, sizeof line, table)) {
		if (strstr(line, ends) && sscanf(line, "%*s %*s %*s %*s %*s %*s %*s %*s %*s %23s", inode) == 1)
			break;
	}
	if (table)
		fclose(table);
	return strtoull(inode, NULL, 10);
}

static bool has_socket(pid_t pid, unsigned long long inode)
{
	char path[40], wanted[40], link[40];
	snprintf(path, sizeof path, "/proc/%d/fd", (int)pid);
	int size = snprintf(wanted, sizeof wanted, "socket:[%llu]", inode);
	DIR *dir = opendir(path);
	bool found = false;
	for (struct dirent *entry; dir && !found && (entry = readdir(dir));)
		found = readlinkat(dirfd(dir), entry->d_name, link, sizeof link) == size &&
			memcmp(link, wanted, size) == 0;
	if (dir)
		closedir(dir);
	return found;
}

/** The site of node NUMBER, from 0. Regions count in the order of their first nodes. */
static unsigned site_of(const char *dir, unsigned number)
{
	struct region_list seen = {0};
	unsigned site = 0;
	for (unsigned i = 1; i <= number; i++) {
		struct dev_node node;
		char region[REGION_NAME_SIZE_MAX + 1];
		dev_node_init(&node, dir, i);
		if (!dev_node_region(&node, region))
			return relay_zone(number);

		site = region_list_find(&seen, region);
		(void)region_list_count(&seen, region);
	}
	return site;
}

static unsigned caller_site(const char *dir, int fd)
{
	unsigned long long inode = caller_inode(fd);
	struct dev_node node;
	for (unsigned number = 1; dev_node_init(&node, dir, number), dev_node_exists(&node); number++) {
		if (has_socket(dev_node_pid(&node), inode))
			return site_of(dir, number);
	}
	return 0;
}

/* ---- a connection ---- */

struct relay_parcel {
	struct ilink link;
	usec_t due_us;
	size_t size; /* 0: the end of the stream */
};

/** One direction. */
struct way {
	struct bufferevent *from;
	struct way *back;
	struct evbuffer *held;
	struct ilist parcels;
	struct event *timer;
	usec_t delay_us;
	bool closed, ended; /* its sender has closed it; and that has arrived */
};

static void close_both(struct way *way)
{
	struct way *ways = MIN(way, way->back);
	for (way = ways; way < ways + 2; way++) {
		for (struct ilink *link; (link = ilist_pop_front(&way->parcels));)
			free(container_of(link, struct relay_parcel, link));
		event_free(way->timer);
		evbuffer_free(way->held);
		bufferevent_free(way->from);
	}
	free(ways);
}

static void advance(struct way *way)
{
	struct evbuffer *out = bufferevent_get_output(way->back->from);
	usec_t now_us = clock_mono_us();
	for (struct ilink *link; (link = ilist_first(&way->parcels));) {
		struct relay_parcel *parcel = container_of(link, struct relay_parcel, link);
		if (parcel->due_us > now_us) {
			usec_t us = parcel->due_us - now_us;
			event_add(way->timer,
				  &(struct timeval){(time_t)(us / USEC_PER_SEC), (suseconds_t)(us % USEC_PER_SEC)});
			break;
		}
		evbuffer_remove_buffer(way->held, out, parcel->size);
		way->ended |= parcel->size == 0;
		ilist_remove(link);
		free(parcel);
	}
	if (way->ended && (evbuffer_get_length(out) == 0 || way->back->ended))
		close_both(way);
	else if (evbuffer_get_length(way->held) + evbuffer_get_length(out) > HELD_MAX)
		bufferevent_disable(way->from, EV_READ);
	else if (!way->closed)
		bufferevent_enable(way->from, EV_READ);
}

static void post(struct way *way, size_t size)
{
	if (way->closed)
		return;
	struct relay_parcel *parcel = xmalloc(sizeof *parcel);
	*parcel = (struct relay_parcel){.due_us = clock_mono_us() + way->delay_us, .size = size};
	ilist_push_back(&way->parcels, &parcel->link);
	way->closed = size == 0;
	advance(way);
}

static void on_readable(struct bufferevent *from, void *arg)
{
	struct way *way = arg;
	size_t size = evbuffer_get_length(bufferevent_get_input(from));
	evbuffer_add_buffer(way->held, bufferevent_get_input(from));
	if (size > 0)
		post(way, size);
}

static void on_written(struct bufferevent *from, void *way) { advance(((struct way *)way)->back); }

static void on_event(struct bufferevent *from, short what, void *way)
{
	if (what & (BEV_EVENT_EOF | BEV_EVENT_ERROR))
		post(way, 0);
}

static void on_due(evutil_socket_t none, short what, void *way) { advance(way); }

/* ---- the process ---- */

struct door {
	struct event_base *base;
	const struct dev_node *node;
	const struct relay_trips *trips;
	enum relay_door kind;
};

static usec_t delay_us(const struct door *door, int fd)
{
	char dir[DEV_PATH_SIZE];
	dev_node_cluster_dir(door->node, dir);
	unsigned from = door->kind == RELAY_PEER ? caller_site(dir, fd) : 0, to = site_of(dir, door->node->number);
	if (from == to)
		return 0;

	unsigned pair = MAX(from, to) < RELAY_ZONES ? from + to - 1 : 0;
	return door->trips->ms[pair] * USEC_PER_MSEC / 2;
}

static void on_caller(evutil_socket_t listener, short what, void *arg)
{
	const struct door *door = arg;
	char address[DEV_ADDRESS_SIZE] = "";
	int fds[] = {accept(listener, NULL, NULL), socket(AF_INET, SOCK_STREAM, 0)};
	bool known = dev_node_port(door->node, door_names[door->kind], address);
	struct sockaddr_in to = loopback(address);
	if (!known || fds[0] < 0 || connect(fds[1], (struct sockaddr *)&to, sizeof to) != 0) {
		close(fds[0]);
		close(fds[1]);
		return;
	}
	struct way *ways = xcalloc(2, sizeof *ways);
	usec_t us = delay_us(door, fds[0]);
	for (int i = 0; i < 2; i++) {
		evutil_make_socket_nonblocking(fds[i]);
		setsockopt(fds[i], IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int));
		ways[i] = (struct way){.from = bufferevent_socket_new(door->base, fds[i], BEV_OPT_CLOSE_ON_FREE),
				       .back = &ways[1 - i],
				       .held = evbuffer_new(),
				       .timer = evtimer_new(door->base, on_due, &ways[i]),
				       .delay_us = us};
		KV_ASSERT(ways[i].from && ways[i].held && ways[i].timer);
		ilist_init(&ways[i].parcels);
		bufferevent_setcb(ways[i].from, on_readable, on_written, on_event, &ways[i]);
		bufferevent_enable(ways[i].from, EV_READ | EV_WRITE);
	}
}

static void on_look(evutil_socket_t none, short what, void *pid)
{
	if (!dev_process_is_alive(*(pid_t *)pid))
		_exit(0);
}

/** Keeps only the listeners, so that it holds neither the terminal nor the lock of the directory. */
static void detach(struct relay *relay)
{
	int null = open("/dev/null", O_RDWR), last = STDERR_FILENO;
	for (int fd = 0; fd <= STDERR_FILENO; fd++)
		dup2(null, fd);
	for (int i = 0; i < RELAY_DOORS; i++) {
		KV_ASSERT(relay->listeners[i] > last);
		relay->listeners[i] = dup2(relay->listeners[i], ++last);
	}
	closefrom(last + 1);
	signal(SIGPIPE, SIG_IGN);
	setsid();
}

NORETURN static void run(struct relay *relay, const struct dev_node *node, pid_t pid)
{
	detach(relay);
	struct event_config *config = event_config_new();
	event_config_set_flag(config, EVENT_BASE_FLAG_PRECISE_TIMER | EVENT_BASE_FLAG_NO_CACHE_TIME);
	struct event_base *base = event_base_new_with_config(config);
	struct door doors[RELAY_DOORS];
	KV_ASSERT(base);
	for (int i = 0; i < RELAY_DOORS; i++) {
		doors[i] = (struct door){
			.base = base, .node = node, .trips = &relay->trips, .kind = (enum relay_door)i};
		event_add(event_new(base, relay->listeners[i], EV_READ | EV_PERSIST, on_caller, &doors[i]), NULL);
	}
	event_add(event_new(base, -1, EV_PERSIST, on_look, &pid), &(struct timeval){.tv_usec = LOOK_MS * 1000});
	_exit(event_base_dispatch(base) != 0);
}

/** Listens on the port of ADDRESS, or on any if that is empty, and writes the address back. -1 with errno. */
static int listen_at(char address[DEV_ADDRESS_SIZE])
{
	struct sockaddr_in at = loopback(address);
	socklen_t size = sizeof at;
	int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0), bound = -1;
	setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &(int){1}, sizeof(int));
	for (int i = 0;
	     i < BIND_TRIES && (bound = bind(fd, (struct sockaddr *)&at, size)) != 0 && errno == EADDRINUSE; i++)
		poll(NULL, 0, LOOK_MS);
	if (bound != 0 || listen(fd, SOMAXCONN) != 0 || getsockname(fd, (struct sockaddr *)&at, &size) != 0) {
		int reason = errno;
		close(fd);
		errno = reason;
		return -1;
	}
	snprintf(address, DEV_ADDRESS_SIZE, "127.0.0.1:%u", ntohs(at.sin_port));
	return fd;
}

enum kv_status relay_open(const struct dev_node *node, struct relay *ret, struct error *err)
{
	char dir[DEV_PATH_SIZE];
	*ret = (struct relay){.listeners = {-1, -1}};
	dev_node_cluster_dir(node, dir);
	if (!relay_load(dir, &ret->trips))
		return KV_OK;
	(void)!dev_node_relayed(node, ret->addresses[RELAY_CLIENT], ret->addresses[RELAY_PEER]);
	CLEANUP(buf_release) struct buf text = BUF_INIT;
	enum kv_status status = KV_OK;
	for (int i = 0; status == KV_OK && i < RELAY_DOORS; i++) {
		ret->listeners[i] = listen_at(ret->addresses[i]);
		if (ret->listeners[i] < 0)
			status = error_set(err, KV_IO, "cannot listen at %.40s for %s: %s; free that port",
					   ret->addresses[i], node->name, strerror(errno));
		buf_printf(&text, "%s=%s\n", door_names[i], ret->addresses[i]);
	}
	if (status == KV_OK)
		status = dev_write_file(node->dir, "relay", buf_slice(&text), err);
	if (status != KV_OK)
		relay_start(ret, node, /* pid= */ 0);
	return status;
}

void relay_start(struct relay *relay, const struct dev_node *node, pid_t pid)
{
	if (relay->listeners[RELAY_PEER] >= 0 && pid > 0 && fork() == 0)
		run(relay, node, pid);
	for (int i = 0; i < RELAY_DOORS; i++) {
		if (relay->listeners[i] >= 0)
			close(relay->listeners[i]);
		relay->listeners[i] = -1;
	}
}
