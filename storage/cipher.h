/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Authenticated encryption of single values with AES-256-GCM.
 *
 * GCM fails if a nonce repeats under one key, and random 96-bit nonces are safe for only 2^32 messages. So no value is
 * encrypted with the cipher's own key. A cipher draws a random salt, derives a subkey from it with HKDF-Expand, and
 * counts nonces under that subkey. It draws a new salt when the subkey reaches a limit below. Nothing is stored between
 * runs, so neither a crash nor a copied directory can make a nonce repeat.
 *
 *   sealed value: salt (12) | counter (u32, little-endian) | ciphertext | tag (16)
 *   nonce:        domain (1) | zeros (7) | counter (4)
 *
 * The caller's name for the value is the associated data. A value therefore opens only under the domain and the name
 * that it was sealed with.
 *
 * Threads: cipher_seal and cipher_lease from one thread at a time, cipher_open from any number beside it. OpenSSL fails here
 * only when it is out of memory or has no AES, and that aborts the process.
 */
#ifndef KV_STORAGE_CIPHER_H
#define KV_STORAGE_CIPHER_H

#include "base/buf.h"

enum {
	CIPHER_KEY_SIZE = 32,
	CIPHER_SALT_SIZE = 12,
	CIPHER_OVERHEAD = 32, /* bytes that sealing adds to a value */
};

/* What one subkey encrypts at most. The size keeps it within the margin that TLS 1.3 has for AES-GCM. */
#define CIPHER_SUBKEY_VALUES_MAX ((uint64_t)1 << 32)
#define CIPHER_SUBKEY_BYTES_MAX  ((uint64_t)1 << 38)

struct cipher_key {
	uint8_t bytes[CIPHER_KEY_SIZE];
};

struct cipher;

/** Fills RET from OpenSSL's generator for secrets. */
void cipher_key_generate(struct cipher_key *ret);

/** Overwrites a key that is no longer needed. Fits CLEANUP. */
void cipher_key_wipe(struct cipher_key *key);

/** A fingerprint that tells keys apart and reveals nothing about them. */
uint64_t cipher_key_id(const struct cipher_key *key);

/** Copies KEY. Never NULL. */
struct cipher *cipher_new(const struct cipher_key *key);

/** Wipes all keys. NULL is allowed. */
void cipher_free(struct cipher *c);

/** Appends the sealed form of VALUE to OUT. VALUE may be empty and is below 2 GiB. */
void cipher_seal(struct cipher *c, uint8_t domain, struct slice name, struct slice value, struct buf *out);

/** A range of nonces with which another thread seals. Leases share the cipher's subkey, so readers derive no more of those. */
struct cipher_lease;

/** Replaces *LEASE, which may be NULL and is not in use, by one for so many VALUES of BYTES in all. */
void cipher_lease(struct cipher *c, uint64_t values, uint64_t bytes, struct cipher_lease **lease);

/** As cipher_seal. Asserts that the lease is not used up. */
void cipher_lease_seal(struct cipher_lease *lease, uint8_t domain, struct slice name, struct slice value,
		       struct buf *out);

/** NULL is allowed. */
void cipher_lease_free(struct cipher_lease *lease);

/** Appends the value in SEALED, which may be any bytes, to OUT. False, with OUT's content unchanged, if it is not authentic. */
MUST_USE bool cipher_open(struct cipher *c, uint8_t domain, struct slice name, struct slice sealed,
			  struct buf *out);

/** Counts VALUES and BYTES against the current subkey as if they had been sealed, so that tests reach its limits. */
void cipher_skip(struct cipher *c, uint64_t values, uint64_t bytes);

#endif
