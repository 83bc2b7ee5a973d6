/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The last log line of a process that gets a fatal signal: the event server.crashed, with the version and a backtrace. Services run
 * without core files, so nothing else would say where it happened. The signal then takes the course that it had before.
 */
#ifndef KV_SERVER_SYS_CRASH_H
#define KV_SERVER_SYS_CRASH_H

/** Once, before other threads start. */
void crash_install(void);

#endif
