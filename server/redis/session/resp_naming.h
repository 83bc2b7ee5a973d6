/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Names databases 1 to 15, which gives them the transactions of database 0 (decision 0194).
 *
 * Locks and pages exist only in a named bucket with strong writes. The port names a database before its first strong write. But a name
 * that not every node confirms makes transactions fail, and a client that has chosen a weaker level counts on eventual writes. In both cases
 * the name waits until a command cannot do without it. The keys stay. For the shard's thread.
 */
#ifndef KV_SERVER_REDIS_NAMING_H
#define KV_SERVER_REDIS_NAMING_H

#include "server/redis/session/resp_call.h"

#define RESP_UNNAMED_ERROR                                                                                         \
	"TRYAGAIN this database needs strong writes for the command, and could not get them; see kvctl doctor"

/** True if the bucket with NUMBER is a database without a name, in which a transaction can read nevertheless. */
bool resp_naming_allows_reads(const struct resp_session *s, uint32_t number);

/** True if it is a database without a name, and the user of S may have it named now for NEED. */
bool resp_naming_is_due(struct resp_session *s, uint32_t number, enum resp_need need);

/** Has it named if that is due. True while CALL should wait and ask again; call->unnamed is set if it has waited in vain. */
bool resp_naming_delays(struct resp_call *call, uint32_t number, enum resp_need need);

#endif
