/* SPDX-License-Identifier: Apache-2.0 */
/** Limits and time-outs of the process around the cores. */
#ifndef KV_SERVER_SYS_SERVER_LIMITS_H
#define KV_SERVER_SYS_SERVER_LIMITS_H

#include "base/types.h"

#define CERTIFICATE_LOOK_US     (1 * USEC_PER_SEC)  /* between looks at the TLS files */
#define DISK_STUCK_US           (20 * USEC_PER_SEC) /* a commit that takes so long ends the process */
#define DISK_RESERVE_MAX        (1u << 30) /* bytes that stay free unless limits.disk_reserve says otherwise */
#define RECOVERY_EPOCHS         1000u      /* that a map by kvd --unsafe-recover is above the one it was made of */
#define BACKUP_CALLS_MAX        64u        /* requests about backups under way in a node */
#define TRACES_WHOLE_MAX        32u        /* operations of one trace that a node reports with their spans */
#define CONNECTIONS_DEFAULT_MAX 12000u
#define CONN_OUTPUT_MAX         (32u << 20) /* unsent bytes before a client that does not read is closed */
#define HANDSHAKES_MAX 1024u /* TLS connections without HELLO, up to 145 KiB each: one more ends the oldest */

#endif
