/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Whether anybody still waits for a request.
 *
 * The problem: a client gives up on a write that waits, closes its connection, and writes the key again over another. If the first write
 * started now, it would replace a newer value that has been acknowledged. So a write starts only if its client was there a moment ago.
 * server/link/conn_presence.c finds that out.
 */
#ifndef KV_SERVER_SYS_PRESENCE_H
#define KV_SERVER_SYS_PRESENCE_H

#include "base/types.h"

#define PRESENCE_US       USEC_PER_SEC          /* that moment */
#define PRESENCE_CHECK_US (250 * USEC_PER_MSEC) /* between two checks of a request that waits */
#define PRESENCE_PAUSE_US (5 * USEC_PER_MSEC)   /* until PRESENCE_UNSURE is worth asking again */

#define PRESENCE_GONE_TEXT                                                                                         \
	"the client has closed its side, and the node was too busy to start the command within 1 s; keep the connection open until the reply"

/** The worst comes last. */
enum presence {
	PRESENCE_SEEN,
	PRESENCE_UNSURE, /* it has closed its side, and the reply that is on its way will show whether it still reads */
	PRESENCE_GONE,
};

#endif
