/* SPDX-License-Identifier: Apache-2.0 */
/** The limits of the script interpreter. docs/reference/scripts.md states them. */
#ifndef KV_SERVER_SCRIPT_LIMITS_H
#define KV_SERVER_SCRIPT_LIMITS_H

#include "base/types.h"

/* One run. */
#define SCRIPT_TIME_MAX_US   (5 * USEC_PER_SEC) /* of the interpreter's CPU time */
#define SCRIPT_DELAY_MAX_US  USEC_PER_MINUTE /* for which it may have the turn beyond that, as on a busy machine */
#define SCRIPT_HEAP_SIZE_MAX (128u << 20)    /* Lua's memory, garbage included */
#define SCRIPT_MESSAGE_SIZE_MAX (64u << 20)  /* the script with its arguments, one command, or one reply */
#define SCRIPT_ARGS_MAX         (1u << 16)   /* of one command */
#define SCRIPT_DEPTH_MAX        1000u        /* nested tables in a reply */
#define SCRIPT_PACK_DEPTH_MAX   16u          /* nested tables that cmsgpack packs, as in Redis */
#define SCRIPT_LOG_SIZE_MAX     1024u        /* of a redis.log message */
#define SCRIPT_LOGS_MAX         100u         /* redis.log messages of a run, and of a pool in a second */

/* The commands whose answers a run is told in advance. */
#define SCRIPT_SERIES_MAX      255u
#define SCRIPT_SERIES_SIZE_MAX (64u << 10)

/* A run can be parked while its replay stays within these. */
#define SCRIPT_REPLAY_SIZE_MAX (1u << 20)
#define SCRIPT_REPLAY_MAX_US   USEC_PER_SEC

/* Runs of quick scripts share an exchange with a process. */
#define SCRIPT_QUICK_US       500u       /* a script is quick once a run has taken no more CPU time */
#define SCRIPT_QUICK_COMMANDS 8u         /* and has called no more commands; each costs a replay */
#define SCRIPT_QUICK_SIZE_MAX (8u << 10) /* of a run's arguments, commands and answers */
#define SCRIPT_BUNDLE_RUNS    64u
#define SCRIPT_BUNDLE_CPU_US                                                                                       \
	(40 * USEC_PER_MSEC)                 /* after a check; then its runs start again, each in its own process */
#define SCRIPT_BUNDLE_BAN_US USEC_PER_MINUTE /* and their scripts are not quick for so long */
#define SCRIPT_HELD_SIZE_MAX (64u << 10)     /* of the messages that a process collects for one write */

/* One process. */
#define SCRIPT_ADDRESS_SPACE_MAX (512u << 20) /* enforced by the kernel */
#define SCRIPT_STACK_SIZE_MAX    (8u << 20)
#define SCRIPT_KEPT_SIZE_MAX     (16u << 20)  /* a process that keeps more memory after a run is replaced */
#define SCRIPT_BUFFER_KEPT_MAX   (256u << 10) /* a larger buffer is freed after use */
#define SCRIPT_GROWTH_SIZE       (1u << 20)   /* the unit in which it reports its heap */
#define SCRIPT_PROCESS_SIZE      (1u << 20)   /* what it takes before that */
#define SCRIPT_SLOTS             256u         /* compiled scripts */
#define SCRIPT_IDLE_US           USEC_PER_MINUTE

/* One pool, of which each shard has one. */
#define SCRIPT_PROCESSES_MAX 16u
#define SCRIPT_PROCESSES_MIN 2u                    /* so many may start however full limits.memory is */
#define SCRIPT_IDLE_FULL_US  USEC_PER_SEC          /* for which a process may be idle then */
#define SCRIPT_SLOW_US       (100 * USEC_PER_MSEC) /* a run that has used this much CPU time is slow */
#define SCRIPT_SLOW_NICE     10                    /* added to the nice value of its process */
#define SCRIPT_CHECK_US      (50 * USEC_PER_MSEC)  /* between checks of the running processes */
#define SCRIPT_RETRY_US      USEC_PER_SEC /* scripts are refused this long after a process could not start */

#endif
