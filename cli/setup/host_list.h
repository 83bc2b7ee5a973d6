/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The machines of a cluster, each known by the DNS name or IP address at which clients and other nodes reach it.
 */
#ifndef KV_CLI_SETUP_HOST_LIST_H
#define KV_CLI_SETUP_HOST_LIST_H

#include "base/buf.h"
#include "base/status.h"

enum {
	HOSTS_INITIAL_MAX = 16, /* as join.initial_nodes allows */
	HOSTS_MAX = 256,
	HOST_SIZE_MAX = 180, /* so that the initial nodes fit into their key */
	HOST_NAME_SIZE_MAX = 64,
	PORT_CLIENT = 7001,
	PORT_PEER = 7101,
	PORT_HTTP = 7201,
	PORT_REDIS = 6379,
	SHARED_NAMES_MAX = 16,
};

struct host {
	char address[HOST_SIZE_MAX + 1];
	char name[HOST_NAME_SIZE_MAX + 1];   /* of its node */
	char region[HOST_NAME_SIZE_MAX + 1]; /* as the operator gave it for a new host; else empty */
};

/** Zeroed, it is empty. */
struct host_list {
	size_t count;
	struct host items[HOSTS_MAX];
};

bool host_is_ip(const char *address);

/** Appends HOST:PORT, with brackets around an IPv6 address. */
void host_append(const char *address, unsigned port, struct buf *out);

/** Where a node on HOST listens: everywhere, because a name or a public address may not be that of an interface. */
const char *host_listen_address(const struct host *host);

/** KV_INVALID: ADDRESS is no host, the list has it or its node's name already, or the list is full. */
enum kv_status host_list_add(struct host_list *list, const char *address, struct error *err);

/** Adds the hosts of OPERAND, which is one host or "REGION=HOST,HOST". KV_INVALID as above, or for the region's name. */
enum kv_status host_list_add_operand(struct host_list *list, const char *operand, struct error *err);

/**
 * Appends ",DNS:NAME" or ",IP:ADDRESS" for each of NAMES, which commas or white space separate. KV_INVALID: one is no host, or
 * there are more than SHARED_NAMES_MAX.
 */
enum kv_status host_append_alt_names(const char *names, struct buf *out, struct error *err);

/** NULL if the list does not have it. */
const struct host *host_list_find(const struct host_list *list, const char *address);

/** Appends all hosts with PORT, or without one if it is 0. */
void host_list_join(const struct host_list *list, unsigned port, const char *separator, struct buf *out);

#endif
