/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Password hashes: scrypt (RFC 7914) from OpenSSL with a random salt, so that a stolen catalog is expensive to crack.
 *
 * A hash is the text `$scrypt$ln=15,r=8,p=1$SALT$KEY`, with SALT and KEY in hexadecimal. It carries its own cost, so
 * the cost of new hashes can be raised. Hashing and verifying take about 0.1 s and 32 MiB: never call them on an event
 * loop. Stateless; any thread.
 */
#ifndef KV_SERVER_ACCESS_PASSWORD_H
#define KV_SERVER_ACCESS_PASSWORD_H

#include "base/slice.h"
#include "proto/limits.h"

#define PASSWORD_SALT_SIZE 16u
#define PASSWORD_KEY_SIZE  32u
#define PASSWORD_COST      15u /* log2 of scrypt's N, for new hashes */
#define PASSWORD_COST_MAX  17u /* of a hash that is accepted: 128 MiB */

struct password_parts {
	uint32_t cost; /* 1 to PASSWORD_COST_MAX */
	uint8_t salt[PASSWORD_SALT_SIZE];
	uint8_t key[PASSWORD_KEY_SIZE];
};

/** False if HASH is not a hash in the form above. */
MUST_USE bool password_parse(struct slice hash, struct password_parts *ret);

/** The inverse of password_parse. */
void password_format(const struct password_parts *parts, char ret[PASSWORD_HASH_MAX + 1]);

/** False if OpenSSL has no memory or no random numbers. */
MUST_USE bool password_hash(struct slice password, char ret[PASSWORD_HASH_MAX + 1]);

enum password_verdict { PASSWORD_WRONG, PASSWORD_RIGHT, PASSWORD_UNCHECKED /* out of memory */ };

/** An empty or malformed HASH matches no password, but takes the usual time, so timing reveals no user names. */
enum password_verdict password_verify(struct slice password, struct slice hash);

#endif
