/* SPDX-License-Identifier: Apache-2.0 */
#include "server/shard/door_ports.h"

#include <errno.h>
#include <unistd.h>

#include "server/sys/bound_socket.h"
#include "server/sys/files.h"
#include "server/sys/listener.h"

static const char *const names[DOOR_COUNT] = {
	[DOOR_CLIENT] = "client", [DOOR_PEER] = "peer", [DOOR_REDIS] = "redis", [DOOR_HTTP] = "http"};

/** A start, or the trial of one. */
struct opening {
	const char *data_dir;
	bool keep_peer;
	bool is_trial;
	const struct door_holder *holder; /* may be NULL */
	struct door_ports ports;          /* those taken so far */
};

/** The port that the addresses file of an earlier start names for a door, or 0. */
static uint16_t recorded_port(const char *data_dir, const char *door)
{
	CLEANUP(buf_release) struct buf text = BUF_INIT;
	if (files_read(data_dir, ADDRESSES_FILE, &text, NULL) != KV_OK)
		return 0;
	size_t door_size = strlen(door);
	for (const char *line = buf_cstr(&text); line;) {
		const char *end = strchrnul(line, '\n');
		char host[ADDRESS_SIZE_MAX];
		uint16_t port;
		if (strncmp(line, door, door_size) == 0 && line[door_size] == '=' &&
		    address_split(slice_of(line + door_size + 1, (size_t)(end - line) - door_size - 1), host,
				  &port))
			return port;
		line = *end ? end + 1 : NULL;
	}
	return 0;
}

static bool is_held(const struct door_holder *holder, const struct address *address)
{
	for (enum door_name door = 0; door < DOOR_COUNT; door++) {
		const char *text = holder->ports.of[door].address;
		struct address held;
		if (bound_socket_resolve(text, 0, &held, NULL) == KV_OK && bound_socket_overlaps(&held, address))
			return true;
	}
	return false;
}

/** Linux reports an address that the machine lacks before either of these errors, so they hide none. */
static bool is_gone_by_the_start(const struct door_holder *holder, const struct address *address, int failure)
{
	if (!holder)
		return failure == EADDRINUSE || failure == EACCES;
	return failure == EADDRINUSE && is_held(holder, address);
}

/** What listener_bind would do. It does not listen, so that a node which starts meanwhile gets its port. */
static enum kv_status try_bind(const struct opening *o, const char *text, uint16_t port, struct address *ret,
			       struct error *err)
{
	struct address address;
	enum kv_status status = bound_socket_resolve(text, port, &address, err);
	if (status != KV_OK)
		return status;

	for (enum door_name door = 0; door < DOOR_COUNT; door++) {
		const struct door_port *taken = &o->ports.of[door];
		if (taken->address[0] != '\0' && bound_socket_overlaps(&taken->bound, &address))
			return error_set(err, KV_UNAVAILABLE, "port %u is given twice: listen.%s has it too",
					 address_port(&address), names[door]);
	}

	int fd = bound_socket_open(&address);
	int failure = errno;
	if (fd >= 0)
		close(fd);
	else if (!is_gone_by_the_start(o->holder, &address, failure))
		return bound_socket_explain(&address, failure, err);

	*ret = address;
	return KV_OK;
}

static enum kv_status bind_port(const struct opening *o, const char *text, uint16_t port, struct door_port *door,
				struct error *err)
{
	if (o->is_trial)
		return try_bind(o, text, port, &door->bound, err);
	return listener_bind(text, port, &door->fd, &door->bound, err);
}

static enum kv_status open_door(struct opening *o, enum door_name name, const char *text, struct error *err)
{
	struct door_port *door = &o->ports.of[name];
	bool keep = name == DOOR_PEER && o->keep_peer;
	uint16_t port = recorded_port(o->data_dir, names[name]);

	struct error why;
	enum kv_status status = bind_port(o, text, port, door, &why);
	if (status != KV_OK && port != 0 && !keep)
		status = bind_port(o, text, 0, door, &why);
	if (status != KV_OK)
		return error_set(err, status, "listen.%s: %.220s", names[name], why.message);

	const char *colon = strrchr(text, ':');
	snprintf(door->address, sizeof door->address, "%.*s:%u", (int)(colon - text), text,
		 address_port(&door->bound));
	return KV_OK;
}

static enum kv_status open_needed(struct opening *o, const struct config *c, struct door_ports *ret,
				  struct error *err)
{
	for (enum door_name door = 0; door < DOOR_COUNT; door++)
		o->ports.of[door].fd = -1;

	enum kv_status status = open_door(o, DOOR_CLIENT, c->listen_client, err);
	if (status == KV_OK)
		status = open_door(o, DOOR_PEER, c->listen_peer, err);
	if (status == KV_OK && !config_redis_is_off(c))
		status = open_door(o, DOOR_REDIS, c->listen_redis, err);
	if (status == KV_OK) {
		*ret = o->ports;
		return KV_OK;
	}

	for (enum door_name door = 0; door < DOOR_COUNT; door++) {
		if (o->ports.of[door].fd >= 0)
			close(o->ports.of[door].fd);
	}
	return status;
}

enum kv_status door_ports_open(const struct config *c, bool keep_peer, struct door_ports *ret, struct error *err)
{
	struct opening o = {.data_dir = c->node_data_dir, .keep_peer = keep_peer};
	return open_needed(&o, c, ret, err);
}

enum kv_status door_ports_open_http(const struct config *c, struct door_ports *ports, struct error *err)
{
	if (config_http_is_off(c))
		return KV_OK;

	struct opening o = {.data_dir = c->node_data_dir, .ports = *ports};
	enum kv_status status = open_door(&o, DOOR_HTTP, c->listen_http, err);
	*ports = o.ports;
	return status;
}

enum kv_status door_ports_try(const struct config *c, const struct door_holder *holder, struct door_ports *ret,
			      struct error *err)
{
	struct opening o = {.data_dir = holder ? holder->data_dir : c->node_data_dir,
			    .keep_peer = holder && holder->keep_peer,
			    .is_trial = true,
			    .holder = holder};
	return open_needed(&o, c, ret, err);
}

const char *door_ports_advertised_peer(const struct config *c, const char *bound)
{
	return c->advertise_peer[0] != '\0' ? c->advertise_peer : bound;
}
