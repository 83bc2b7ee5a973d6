/* SPDX-License-Identifier: Apache-2.0 */
/** load --dry-run: reads a Redis server as a load would, and reports the types, sizes and commands that kvd would refuse. */
#ifndef KV_CLI_REDIS_REDIS_CHECK_H
#define KV_CLI_REDIS_REDIS_CHECK_H

#include "cli/ctl/ctl.h"
#include "cli/redis/redis_source.h"

enum { REDIS_CHECK_SHOWN_MAX = 100 }; /* keys that are named */

/** The keys of the object DATABASES are their numbers. Writes nothing, and returns the exit code. The client is open. */
int redis_check(struct ctl *ctl, struct redis_source *source, json_t *databases);

#endif
