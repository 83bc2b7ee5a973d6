/* SPDX-License-Identifier: Apache-2.0 */
#include "server/shard/own_names.h"

#include "server/sys/address.h"

_Static_assert(TLS_NAME_SIZE >= ADDRESS_SIZE_MAX, "a host fits");

static void take_host(const char *advertised, const char *listened, char ret_host[TLS_NAME_SIZE])
{
	uint16_t port;
	if (!address_split(slice_str(advertised[0] != '\0' ? advertised : listened), ret_host, &port))
		ret_host[0] = '\0';
}

struct tls_node own_names(const struct config *c, const struct map_desc *map, const struct uuid *self)
{
	struct slice name = slice_str(c->node_name);
	for (uint32_t i = 0; map && i < map->node_count; i++) {
		if (uuid_equal(&map->nodes[i].uuid, self) && map->nodes[i].name.size > 0)
			name = map->nodes[i].name;
	}

	struct tls_node node = {0};
	snprintf(node.name, sizeof node.name, "%.*s", (int)name.size, (const char *)name.data);
	take_host(c->advertise_client, c->listen_client, node.hosts[0]);
	if (!config_redis_is_off(c))
		take_host(c->advertise_redis, c->listen_redis, node.hosts[1]);
	return node;
}
