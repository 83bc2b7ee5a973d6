/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The configuration while the node runs: what may change then, what was changed, and what waits for a restart.
 *
 * Live keys (enum config_scope) change by settings_set, which lasts until the node restarts or reads its file again, and by
 * settings_reload. Static keys stay as they were at the start; what the file says of them since is kept and told. Those of the whole
 * cluster are as its map has them.
 *
 * Any thread; APPLY is called by the one that changed something, one at a time.
 */
#ifndef KV_SERVER_SETTINGS_H
#define KV_SERVER_SETTINGS_H

#include <pthread.h>
#include <stdatomic.h>

#include "base/arena.h"
#include "health/first_start.h"
#include "server/config/config.h"

struct settings {
	void (*apply)(void *owner, const struct config *now); /* private, and all below */
	void *owner;
	const char *file; /* NULL: none */
	const char *const *environment;
	pthread_mutex_t mutex;
	struct config now;       /* in force */
	struct config file_says; /* as of the last reading */
	atomic_bool refused;     /* the file had a mistake when it was read last */

	bool is_member;
	struct buf in_map[FIRST_START_COUNT]; /* the values of health/first_start.h that the cluster map has */
	_Atomic uint64_t ignored;             /* a bit for each of them that the file contradicts */
};

/** STARTED is what the node starts with; it is copied. */
void settings_init(struct settings *s, const struct config *started,
		   void (*apply)(void *owner, const struct config *now), void *owner);

/** Accepts a zeroed struct. */
void settings_release(struct settings *s);

/** Where settings_reload reads: as config_load. Before other threads know S. */
void settings_set_file(struct settings *s, const char *file, const char *const *environment);

/**
 * Gives live key NAME the value TEXT. If it is one of the whole cluster, nothing changes here: RET_CLUSTER says what the cluster is to be
 * asked for, and is all 0 otherwise. KV_INVALID: no such key, or no such value; KV_REFUSED: it cannot change while the node runs. ERR then
 * says what is allowed.
 */
enum kv_status settings_set(struct settings *s, struct slice name, struct slice text,
			    struct map_settings *ret_cluster, struct error *err);

/** What a client wants the cluster to have, 0: as it is, within the bounds of settings_set. KV_INVALID: ERR says what is allowed. */
enum kv_status settings_check_cluster(const struct map_settings *asked, struct error *err);

/** What the node's map says; 0: nothing. It counts before the file, and the log tells if that has something else. */
void settings_take_map(struct settings *s, const struct map_settings *map);

/** Compares the settings of health/first_start.h with what MAP has for the node SELF, and logs each new difference. */
void settings_take_member(struct settings *s, const struct map_desc *map, const struct uuid *self);

/** limits.value_size in a cluster whose map has none. Unless CONFIG sets it, that keeps the default that it was formed with. */
uint32_t settings_unmapped_value_size(const struct config *config);

/** What settings_set_file was given, or NULL. */
const char *settings_file(const struct settings *s);
const char *const *settings_environment(const struct settings *s);

/** Reads the file again and logs what changed, or why nothing did: then all stays as it is. */
void settings_reload(struct settings *s);

/** Fills file, count and entries of RET from ARENA, with room for MORE entries behind them. False if its cap is too low. */
MUST_USE bool settings_list(struct settings *s, struct arena *arena, size_t more, struct msg_config *ret);

/** The value of limits.drain now. */
usec_t settings_drain_us(struct settings *s);

#endif
