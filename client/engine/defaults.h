/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The default level and acks of named buckets, as a cache that the nodes keep right.
 *
 * The session and the retries of a request depend on its level, so the library has to know it before it sends. A request
 * that leaves something to its bucket takes the cached defaults, or none, and names them. A node that has other defaults
 * does nothing and returns them. The request takes those and is sent again, which costs one round trip for each bucket and
 * change. The lookup or creation of a bucket fills the cache too, so the first write has its level.
 * Without defaults, a request whose caller has chosen nothing is strong, as on a node (replication/bucket/policy.h).
 *
 * Retries name the defaults too, so no write is acknowledged below the policy. Only strong tries recognize each other, so
 * a write that may have been applied never changes between strong and the other levels: a strong one stays strong, and
 * another one ends in doubt if its bucket asks for strong. Nothing proves that its first node refused it, because that
 * node may have had an older catalog. The label of its ID (proto/request_id.h) keeps this rule for a caller who repeats it.
 *
 * The engine owns the cache, and only its I/O thread uses it. No call fails.
 */
#ifndef KV_CLIENT_DEFAULTS_H
#define KV_CLIENT_DEFAULTS_H

#include "proto/msg.h"

struct engine;
struct kv_config;
struct kv_options;
struct kv_session;
struct request;
struct known_defaults;

/** Zeroed, it is empty. */
struct defaults_cache {
	struct known_defaults *entries; /* private: in order of bucket */
	uint32_t count;
};

void defaults_cache_release(struct defaults_cache *cache);

/** Gives R, whose key and level are set, the token of SESSION. NULL: of the engine's own, if the level needs one. */
void defaults_set_session(struct request *r, const struct engine *e, struct kv_session *session);

/** Notes what GIVEN, the caller's valid options or NULL, leave open in the prepared request R. Any thread. */
void defaults_follow(const struct kv_config *config, struct request *r, const struct kv_options *given);

/** Applies the cached defaults to R, which is about to start. */
void defaults_apply(struct request *r);

enum defaults_next {
	DEFAULTS_GO_ON,       /* the reply is handled like any other */
	DEFAULTS_RESEND,      /* with the new defaults */
	DEFAULTS_IN_DOUBT,    /* the write must be strong, but may have been applied at a weaker level */
	DEFAULTS_FALLS_SHORT, /* the write needs more acks than a quorum, but may have been applied as a strong one */
};

/** If REPLY corrects the defaults of R, caches the new ones and applies them as far as that is safe. */
enum defaults_next defaults_learn(struct request *r, const struct msg *reply);

/** R has failed. If it has lacked a quorum that nobody has asked for, adds to its error how to do without. */
void defaults_explain(struct request *r);

/** R has succeeded with REPLY. If it has looked up or created buckets, caches their defaults. */
void defaults_overhear(const struct request *r, const struct msg *reply);

/** A node has served R, and so has agreed with the defaults that it named. */
void defaults_confirm(const struct request *r);

/** False if R's bucket may yet turn out to have another level. A retry could then end in doubt. It is only a hint. */
bool defaults_are_confirmed(const struct request *r);

#endif
