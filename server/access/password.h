/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Password hashes: scrypt (RFC 7914) from OpenSSL with a random salt, so that a stolen catalog is expensive to crack.
 *
 * A hash is the text `$scrypt$ln=15,r=8,p=3$SALT$KEY`, with SALT and KEY in hexadecimal. It carries its own cost, so
 * the cost of new hashes can be raised. Of OWASP's equivalent minimums this one needs 32 MiB, not 128, because OpenSSL
 * runs the p passes one after the other. Hashing and verifying take about 0.3 s: never call them on an event loop.
 * Stateless; any thread.
 */
#ifndef KV_SERVER_ACCESS_PASSWORD_H
#define KV_SERVER_ACCESS_PASSWORD_H

#include "base/slice.h"
#include "proto/limits.h"

#define PASSWORD_SALT_SIZE  16u
#define PASSWORD_KEY_SIZE   32u
#define PASSWORD_COST       15u /* log2 of scrypt's N, for new hashes */
#define PASSWORD_COST_MAX   17u /* of a hash that is accepted: 128 MiB */
#define PASSWORD_PASSES     3u  /* scrypt's p, for new hashes */
#define PASSWORD_PASSES_MAX 5u  /* of a hash that is accepted */

struct password_parts {
	uint32_t cost;   /* 1 to PASSWORD_COST_MAX */
	uint32_t passes; /* 1 to PASSWORD_PASSES_MAX */
	uint8_t salt[PASSWORD_SALT_SIZE];
	uint8_t key[PASSWORD_KEY_SIZE];
};

/** False if HASH is not a hash in the form above. */
MUST_USE bool password_parse(struct slice hash, struct password_parts *ret);

/** The inverse of password_parse. */
void password_format(const struct password_parts *parts, char ret[PASSWORD_HASH_MAX + 1]);

/** False if OpenSSL is configured without scrypt, so that hashing and verifying always fail. */
bool password_is_supported(void);

/** Why hashing or verifying has failed, and what to do. Static storage. */
const char *password_failure(void);

/** False if OpenSSL has no scrypt, no memory or no random numbers. */
MUST_USE bool password_hash(struct slice password, uint32_t passes, char ret[PASSWORD_HASH_MAX + 1]);

/** True if HASH is well-formed and costs less than OWASP's minimum. */
bool password_is_cheap(struct slice hash);

enum password_verdict { PASSWORD_WRONG, PASSWORD_RIGHT, PASSWORD_UNCHECKED /* see password_failure */ };

/** An empty or malformed HASH matches no password. Being wrong takes as long with those and with a cheap HASH as with a new one, so timing reveals no user names. */
enum password_verdict password_verify(struct slice password, struct slice hash);

#endif
