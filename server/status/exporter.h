/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Sends the traces that the shards keep to a collector, as OTLP over HTTP (server/status/otlp.h), POST /v1/traces.
 *
 * It runs on its own thread and event loop, so a slow or absent collector costs nothing but traces. One request is in flight at a
 * time, and requests follow each other faster as traces arrive faster. Every address of the collector's name is tried. A batch is
 * retried where the OTLP specification asks for it: without a reply, and after some replies (server/status/otlp_reply.h). So a
 * batch may arrive twice. Every trace is counted once, as exported or as dropped.
 */
#ifndef KV_SERVER_EXPORTER_H
#define KV_SERVER_EXPORTER_H

#include "server/status/otlp.h"
#include "server/sys/stats.h"

struct exporter;

struct exporter_config {
	const char *collector; /* host:port */
	struct otlp_source source;
	struct traces *const *traces; /* of each shard */
	uint32_t count;
	struct server_stats *stats;
};

/** Starts the thread. What CONFIG points to outlives it, but for the array itself. Never NULL. */
struct exporter *exporter_new(const struct exporter_config *config);

/** Sends once more what there is, waits a moment for that, ends the thread. NULL is allowed. */
void exporter_free(struct exporter *exporter);

#endif
