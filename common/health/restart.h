/* SPDX-License-Identifier: Apache-2.0 */
/** Why a running node could not start again. The node finds out (server/shard/restart_check.h), and reports the number in STATUS. Pure. */
#ifndef KV_HEALTH_RESTART_H
#define KV_HEALTH_RESTART_H

#include "base/base.h"

/** The numbers are stable. */
enum restart_obstacle {
	RESTART_POSSIBLE = 0,
	RESTART_CONFIG = 1,
	RESTART_TLS = 2,
	RESTART_ENCRYPTION_KEY = 3,
	RESTART_PEER_SECRET = 4,
	RESTART_DIRECTORY = 5,
	RESTART_DISK = 6,
	RESTART_HUNG = 7,
};

/** A clause such as "its disk is too full", which names no path. OBSTACLE is not 0, and may be one of a later release. Static storage. */
const char *restart_obstacle_text(uint64_t obstacle);

#endif
