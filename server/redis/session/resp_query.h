/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The requests of a command that has no keys of its own, such as the pages of a scan. Such a command is a barrier.
 *
 * The call's plan prepares each request and takes its result. The first that fails makes its error the reply, and the call
 * sends nothing further. Each passes the gate. Only the first can be refused for a rate limit; the others wait, so that
 * no limit leaves a command half done.
 */
#ifndef KV_SERVER_REDIS_QUERY_H
#define KV_SERVER_REDIS_QUERY_H

#include "server/redis/session/resp_call.h"

/** Suspends CALL for one request, which is admitted as OPCODE. The plan gets PAGER, which may be NULL. */
void resp_query_start(struct resp_call *call, uint16_t opcode, struct scan_pager *pager);

/** A command of a script only collects its queries, for its program to send. Takes the pager of one; NULL if none is left. */
struct scan_pager *resp_query_take(struct resp_call *call);

#endif
