/* SPDX-License-Identifier: Apache-2.0 */
#include "server/shard/doors.h"

#include <netinet/in.h>
#include <unistd.h>

#include "base/klog.h"
#include "replication/cluster/form.h"
#include "server/shard/door_ports.h"
#include "server/shard/server_state.h"
#include "server/shard/shard.h"
#include "server/sys/files.h"

#define PEER_CONNECTIONS_MAX 16384u /* each core of 256 nodes with 64 cores */
#define DRAWS_PER_SHARD      32u    /* one port in 2 * shards names a given shard */

static void take_door(struct server *s, struct server_door *door, const char *name, const struct door_port *port)
{
	*door = (struct server_door){
		.server = s, .kind = strcmp(name, "peer") == 0 ? HELLO_PEER : HELLO_CLIENT, .fd = port->fd};
	snprintf(door->address, sizeof door->address, "%s", port->address);
	const char *advertised = doors_advertised(s, door->kind);
	if ((door == &s->peer_door || door == &s->client_door) && address_is_loopback(&port->bound) &&
	    !form_is_loopback(slice_str(advertised))) {
		char real[ADDRESS_TEXT_SIZE];
		address_format(&port->bound, real);
		log_warn(
			"listen.loopback", L_STR("port", name), L_STR("advertised", advertised),
			L_STR("address", real),
			L_STR("action",
			      "other machines cannot connect, except through a proxy; listen on a real address, or correct the name in /etc/hosts"));
	}
}

/** Without the HTTP port the node serves its data all the same: it says what is wrong and goes on. */
static void open_http(struct server *s, struct door_ports *ports)
{
	struct error err;
	if (door_ports_open_http(s->config, ports, &err) != KV_OK)
		log_error(
			"http.unavailable", L_STR("reason", err.message),
			L_STR("action",
			      "the node runs without metrics and the status page; free the port and restart the node"));
	take_door(s, &s->http_door, "http", &ports->of[DOOR_HTTP]);
}

enum kv_status doors_open(struct server *s, bool moved, struct error *err)
{
	struct door_ports ports;
	enum kv_status status = door_ports_open(s->config, s->in_cluster && !moved, &ports, err);
	if (status != KV_OK)
		return status;
	take_door(s, &s->client_door, "client", &ports.of[DOOR_CLIENT]);
	take_door(s, &s->peer_door, "peer", &ports.of[DOOR_PEER]);
	take_door(s, &s->redis_door, "redis", &ports.of[DOOR_REDIS]);
	open_http(s, &ports);
	pages_init(&s->pages, s->http_door.address, doors_advertised(s, HELLO_PEER));
	const char *redis = config_redis_is_off(s->config) ? "" : s->config->advertise_redis;
	pages_init(&s->redis_ports, redis[0] ? redis : s->redis_door.address,
		   redis[0] ? redis : doors_advertised(s, HELLO_CLIENT));
	return KV_OK;
}

const char *doors_advertised(const struct server *s, enum hello_kind kind)
{
	if (kind == HELLO_PEER)
		return door_ports_advertised_peer(s->config, s->peer_door.address);
	return s->config->advertise_client[0] != '\0' ? s->config->advertise_client : s->client_door.address;
}

enum kv_status doors_record(struct server *s, struct error *err)
{
	CLEANUP(buf_release) struct buf text = BUF_INIT;
	buf_printf(&text, "client=%s\npeer=%s\n", s->client_door.address, s->peer_door.address);
	if (s->http_door.address[0] != '\0')
		buf_printf(&text, "http=%s\n", s->http_door.address);
	if (s->redis_door.address[0] != '\0')
		buf_printf(&text, "redis=%s\n", s->redis_door.address);
	return files_replace(s->config->node_data_dir, ADDRESSES_FILE, buf_slice(&text), err);
}

static uint64_t places(const struct server *s, enum hello_kind kind)
{
	return kind == HELLO_PEER ? PEER_CONNECTIONS_MAX : atomic_load(&s->connections_max);
}

static bool is_full(const struct server *s, enum hello_kind kind)
{
	uint64_t count = stats_get(kind == HELLO_PEER ? &s->stats.connections_peer : &s->stats.connections);
	if (kind == HELLO_CLIENT && count >= places(s, kind))
		count -= reserve_count(s->shards[0]);
	return count >= places(s, kind);
}

uint32_t doors_silent_max(const struct server *s, enum hello_kind kind)
{
	uint64_t all = MIN(places(s, kind) / 2, (uint64_t)HANDSHAKES_MAX);
	return (uint32_t)MAX(all / s->config->shards, (uint64_t)1);
}

static struct address any_address(sa_family_t family, uint16_t port)
{
	struct address any = {.storage.ss_family = family,
			      .size = family == AF_INET6 ? sizeof(struct sockaddr_in6)
							 : sizeof(struct sockaddr_in)};
	address_set_port(&any, port);
	return any;
}

/**
 * A random port of those that the system gives out, or 0. Linux applies ip_local_port_range and ip_local_reserved_ports to UDP as it
 * does to TCP, where it would draw only odd ports.
 */
static uint16_t draw_port(sa_family_t family)
{
	int fd = socket(family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	if (fd < 0)
		return 0;

	struct address at = any_address(family, /* port= */ 0);
	bool is_bound = bind(fd, (struct sockaddr *)&at.storage, at.size) == 0 &&
			getsockname(fd, (struct sockaddr *)&at.storage, &at.size) == 0;
	close(fd);
	return is_bound ? address_port(&at) : 0;
}

void doors_bind_link(int fd, sa_family_t family, uint32_t shard, uint32_t shards)
{
	KV_ASSERT(shard < shards);
	for (uint32_t i = 0; shards > 1 && i < DRAWS_PER_SHARD * shards; i++) {
		uint16_t port = draw_port(family);
		if (port == 0)
			return;

		struct address at = any_address(family, port);
		if (port % (2 * shards) == 2 * shard && bind(fd, (struct sockaddr *)&at.storage, at.size) == 0)
			return;
	}
}

/** The shard that the source port of FD names. */
static uint32_t shard_of_link(int fd, uint32_t shards)
{
	KV_ASSERT(shards > 0);
	struct address from = {.size = sizeof from.storage};
	if (getpeername(fd, (struct sockaddr *)&from.storage, &from.size) != 0)
		return 0;
	return address_port(&from) / 2u % shards;
}

/** On shard 0's thread: deals clients out in turn, and gives the link of a node to the shard that its messages are for. */
static void on_accepted(void *owner, int fd)
{
	struct server_door *door = owner;
	struct server *s = door->server;
	bool full = is_full(s, door->kind);
	if (full && door == &s->client_door) {
		reserve_accept(s->shards[0], fd);
		return;
	}
	if (full) {
		stats_add(&s->stats.connections_refused, 1);
		if (s->tls) {
			close(fd); /* a reason would cost a handshake */
		} else if (door->stream) {
			redis_errors_count(&s->stats.redis_errors, slice_str(door->stream->full));
			listener_refuse_with(fd, slice_str(door->stream->full));
		} else {
			listener_refuse(fd, KV_OVERLOADED, DOORS_FULL_TEXT);
		}
		return;
	}
	uint32_t to =
		door->kind == HELLO_PEER ? shard_of_link(fd, s->shard_count) : s->next_shard++ % s->shard_count;
	if (to == 0)
		conn_accept_stream(&s->shards[0]->conns, fd, door->kind, door->stream);
	else
		shard_post_accept(s->shards[to], fd, door);
}

static void open_listener(struct server *s, struct server_door *door)
{
	listener_start(&door->listener, &s->shards[0]->loop, door->fd, on_accepted, door);
	door->fd = -1;
}

static void close_door(struct server_door *door)
{
	listener_stop(&door->listener);
	if (door->fd > 0)
		close(door->fd);
	door->fd = -1;
}

void doors_listen(struct server *s)
{
	open_listener(s, &s->client_door);
	open_listener(s, &s->peer_door);
	if (s->redis_door.stream)
		open_listener(s, &s->redis_door);
}

void doors_stop(struct server *s)
{
	listener_stop(&s->client_door.listener);
	listener_stop(&s->peer_door.listener);
	listener_stop(&s->redis_door.listener);
}

void doors_close(struct server *s)
{
	close_door(&s->client_door);
	close_door(&s->peer_door);
	close_door(&s->http_door);
	close_door(&s->redis_door);
}
