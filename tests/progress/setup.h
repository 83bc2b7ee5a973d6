/* SPDX-License-Identifier: Apache-2.0 */
/**
 * What the programs in a simulated world (world.py) do before their load: they read their arguments, open clients and form the cluster.
 *
 * Arguments are words of the form NAME=VALUE. A failure ends the process. Only public calls are used, so it runs on an earlier library too.
 */
#ifndef KV_TESTS_PROGRESS_SETUP_H
#define KV_TESTS_PROGRESS_SETUP_H

#include <kv/client.h>

#include "base/types.h"

enum {
	PARTITION_BITS = 4,
	PARTITION_COUNT = 1 << PARTITION_BITS,
	SETUP_MS = 20000,
	SETTLE_US = 2000000, /* in which the nodes measure their distances */
	REPEATS_MAX = 600,
	REPEAT_PAUSE_US = 100000,
};

/** ARGV is borrowed for the life of the process. */
void setup_init(char **argv);

/** The argument NAME, which must be there. */
const char *setup_text(const char *name);
uint32_t setup_number(const char *name);

void setup_need(enum kv_status status, const struct kv_error *error);

/** True if a blocking call that has ended with ERROR is to be repeated, after a pause. Ends the process if that never stops. */
bool setup_repeats(enum kv_status status, const struct kv_error *error);

/** The settings of a client of all nodes, in the first region if there are any. ZONE may be NULL. setup_open frees them. */
struct kv_config *setup_config(const char *zone);
void setup_set(struct kv_config *config, const char *key, const char *value);
struct kv_client *setup_open(struct kv_config *config);

void setup_form_cluster(struct kv_client *client);

/** The load begins now, and with it the faults and the limits of the network. */
void setup_end(void);

/** When that was; 0: not yet. */
usec_t setup_ended_us(void);

#endif
