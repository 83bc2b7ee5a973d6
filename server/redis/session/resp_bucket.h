/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The bucket behind a connection's database. Database 0 is the bucket that redis.bucket names, which the first command
 * that needs it creates, as a rule with the number of the spare bucket (catalog_spare.h). Any other number is the bucket
 * with that number, or its successor (catalog_database_bucket).
 *
 * Databases 1 to 15 get a name and strong writes at their first write: see resp_naming.h.
 *
 * A standby gets its buckets from its follower alone. There, a missing database 0 reads as empty, and reads need no name.
 */
#ifndef KV_SERVER_REDIS_BUCKET_H
#define KV_SERVER_REDIS_BUCKET_H

#include "base/buf.h"
#include "replication/model/catalog.h"

#define RESP_CREATION_CLAIM_US USEC_PER_SEC /* of one attempt to create or name the bucket of a database */

#define RESP_ABSENT_BUCKET UINT32_MAX /* the number of a database that is `absent` */

struct resp_call;
struct resp_session;

/** Zero-initialised is database 0. */
struct resp_bucket {
	bool selected; /* `database` was chosen by SELECT */
	uint32_t database;
	bool resolved; /* the rest is valid for `catalog_version` */
	uint64_t catalog_version;
	bool absent; /* database 0 of a standby that lacks it; `number` has no keys */
	uint32_t number;
	struct bucket_policy policy;
};

/** Brings s->bucket up to date. False if database 0 has yet to be created, or the catalog is not known yet. */
MUST_USE bool resp_bucket_resolve(struct resp_session *s);

/** True if the database of CALL, which is resolved, is to be named before CALL runs. */
bool resp_bucket_needs_name(const struct resp_call *call);

/** Runs in place of CALL, a barrier, until resp_bucket_resolve succeeds and it needs no name, and then leaves the call waiting again. */
void resp_bucket_create(struct resp_call *call);

/** The same until the node has its catalog. It creates nothing and needs no login. */
void resp_bucket_await_catalog(struct resp_call *call);

/** The bucket of database 0. False if there is none yet. */
MUST_USE bool resp_bucket_of_database_0(const struct resp_session *s, uint32_t *ret);

/** Fails the call with CODE and the reason, and returns false, unless the selected bucket has or can get strong writes. */
MUST_USE bool resp_bucket_check_transactions(struct resp_call *call, const char *code);

/** Selects the database or bucket that TEXT names, or fails the call. */
void resp_bucket_select(struct resp_call *call, struct slice text);

#endif
