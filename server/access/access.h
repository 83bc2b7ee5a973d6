/* SPDX-License-Identifier: Apache-2.0 */
/**
 * What access control shares between all connections of a node. The rules themselves are in the catalog.
 *
 * caller.h says who is at the other end of a connection, login.h changes that, and check.h decides what a caller may
 * do. None of them knows a wire protocol.
 */
#ifndef KV_SERVER_ACCESS_ACCESS_H
#define KV_SERVER_ACCESS_ACCESS_H

#include "base/base.h"

struct access {
	bool network_is_trusted; /* read-only: the setting `insecure` */
	struct audit *audit;     /* borrowed; set before any caller exists. NULL: there is no audit log */
	struct logins *logins;   /* any thread */
};

/** Never NULL. */
struct access *access_new(bool network_is_trusted);

/** Call it after the loops have stopped and before they are released. NULL is allowed. */
void access_free(struct access *access);

#endif
