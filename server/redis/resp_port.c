/* SPDX-License-Identifier: Apache-2.0 */
#include "server/redis/resp_port.h"

#include <inttypes.h>

#include "replication/model/catalog_image.h"
#include "server/redis/channels/channel_hub.h"
#include "server/redis/commands/resp_commands.h"
#include "server/redis/engine/resp_claims.h"
#include "server/redis/resp_dispatch.h"
#include "server/redis/session/resp_slowlog.h"
#include "server/redis/session/resp_tracking.h"
#include "server/redis/shared/resp_host.h"
#include "server/redis/shared/resp_scripts.h"
#include "server/script/script.h"

static void *on_open(const struct conn_stream *stream, void *owner, struct conn *c)
{
	return resp_session_new(container_of((struct conn_stream *)(uintptr_t)stream, struct resp_port, stream),
				owner, c);
}

static size_t on_take(void *session, struct slice input) { return resp_dispatch(session, input); }

static bool on_glance(const void *session, struct slice input, struct msg_glance *ret)
{
	const struct resp_session *s = session;
	struct slice name;
	if (!resp_glance(input, &name, &ret->key))
		return false;
	ret->bucket = s->bucket.number;
	ret->opcode = name.size > 0 && (name.data[0] == 'G' || name.data[0] == 'g') ? OP_GET : OP_PUT;
	return true;
}

static void on_refuse(void *session, const char *why) { resp_session_refuse(session, why); }

static void on_free(void *session) { resp_session_free(session); }

bool resp_port_needs_spare(const struct config *config)
{
	return !config_redis_is_off(config) && !catalog_bucket_name_fault(slice_str(config->redis_bucket));
}

struct resp_port *resp_port_new(struct server *server)
{
	uint32_t shard_count = server->shard_count;
	struct resp_port *port = xcalloc(1, sizeof *port);
	port->stream = (struct conn_stream){.open = on_open,
					    .take = on_take,
					    .glance = on_glance,
					    .refuse = on_refuse,
					    .free = on_free,
					    .full = "-ERR max number of clients reached\r\n"};
	port->table = (struct resp_table){resp_commands, resp_command_find, resp_command_why_missing};
	snprintf(port->run_id, sizeof port->run_id, "%016" PRIx64 "%016" PRIx64 "%08" PRIx32, rng_entropy(),
		 rng_entropy(), (uint32_t)rng_entropy());
	pthread_mutex_init(&port->sample_mutex, NULL);
	port->cursors = resp_cursors_new();
	port->slowlog = resp_slowlog_new(shard_count);
	port->channels = channel_hub_new(server, resp_client_serve);
	port->scripts = resp_scripts_new(&server->budget);
	port->claims = resp_claims_new();
	port->shard_count = shard_count;
	port->shards = xcalloc(shard_count, sizeof *port->shards);
	for (uint32_t i = 0; i < shard_count; i++) {
		port->shards[i].shard = server->shards[i];
		port->shards[i].stats.commands = xcalloc(resp_command_count, sizeof(struct resp_command_stats));
		ilist_init(&port->shards[i].asks);
		ilist_init(&port->shards[i].audiences);
		ilist_init(&port->shards[i].sessions);
		resp_host_init(&port->shards[i], port->claims);
	}
	return port;
}

void resp_port_stop(struct resp_port *port)
{
	if (!port)
		return;
	channel_hub_stop(port->channels);
	for (uint32_t i = 0; i < port->shard_count; i++) {
		for (struct ilink *link; (link = ilist_first(&port->shards[i].sessions));)
			resp_session_stop(container_of(link, struct resp_session, link));
		resp_tracking_stop_shard(&port->shards[i]);
		resp_host_release(&port->shards[i]);
		script_pool_free(TAKE_PTR(port->shards[i].interpreters));
	}
}

void resp_port_free(struct resp_port *port)
{
	if (!port)
		return;
	for (uint32_t i = 0; i < port->shard_count; i++) {
		free(port->shards[i].stats.commands);
		buf_release(&port->shards[i].creation.pager.cursor);
	}
	resp_cursors_free(port->cursors);
	resp_slowlog_free(port->slowlog);
	channel_hub_free(port->channels);
	resp_scripts_free(port->scripts);
	resp_claims_free(port->claims);
	pthread_mutex_destroy(&port->sample_mutex);
	free(port->shards);
	free(port);
}
