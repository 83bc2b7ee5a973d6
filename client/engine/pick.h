/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Which link a request goes to next: one that it has not tried in this round, and a replica of its key before others (by
 * configuration, one of the endpoints before those). Slow nodes (snitch.h) come later, and links that pause after failures last.
 *
 * Among replicas the nearest region comes first; differences below FAR_US do not count. Then come the client's region and zone, and
 * then the order of the row. A strong write that rivals may meet follows the row, but passes by other regions until it is connected
 * to them. Among any nodes: a near one, of the client's region, that is connected.
 * A local request stays in its region however far that is (locality.h). I/O thread.
 */
#ifndef KV_CLIENT_PICK_H
#define KV_CLIENT_PICK_H

#include "client/engine/request.h"

/** NULL: none is left. Uses up r->prefer. A request for one node finds it in the map, which is there. */
struct link *pick_link(struct request *r);

/** A healthy link that R, a read of a key, has not tried: a replica, or an endpoint where requests go to those. NULL: none. */
struct link *pick_hedge(const struct request *r);

/** The healthy link that R, which is on another, would try next. NULL: none. */
struct link *pick_other(const struct request *r);

#endif
