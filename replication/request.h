/* SPDX-License-Identifier: Apache-2.0 */
/**
 * What clients ask of this core: judged, then turned into an operation or answered at once.
 *
 * Every request is answered exactly once.
 */
#ifndef KV_REPLICATION_REQUEST_H
#define KV_REPLICATION_REQUEST_H

#include "replication/core/core.h"

/** EV is an EV_REQUEST: any request of a client that the opcode table routes to a core. */
void request_from_client(struct node_core *core, const struct node_event *ev);

/** A client's request that FROM, no replica of its key, sent on. One that comes twice is carried out once. */
void request_forwarded(struct node_core *core, node_id from, const struct msg *m, usec_t arrived_us);

#endif
