/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Certificates for tests, made in a moment: DIR/NAME.pem and its key DIR/NAME.key, which only the owner may read.
 */
#ifndef KV_TESTS_SUPPORT_CERTS_H
#define KV_TESTS_SUPPORT_CERTS_H

#include <stdint.h>

/** What a node on loopback needs, and clients may have. */
#define CERTS_NAMES "DNS:localhost,IP:127.0.0.1,IP:::1,URI:kvd-node:*"

/** A CA that signs itself. */
void certs_make_ca(const char *dir, const char *name);

/** One that DIR/CA.pem signed, for NAMES as openssl writes them (NULL: none), from a day ago until VALID_S seconds from now. */
void certs_make(const char *dir, const char *name, const char *ca, const char *names, int64_t valid_s);

/** A CA that DIR/CA.pem signed. */
void certs_make_intermediate(const char *dir, const char *name, const char *ca, int64_t valid_s);

/** Writes the self-signed DIR/CA.pem to DIR/NAME.pem with the same subject and key, but valid until VALID_S seconds from now. */
void certs_reissue_ca(const char *dir, const char *name, const char *ca, int64_t valid_s);

/** Appends DIR/OTHER.pem to DIR/NAME.pem. */
void certs_append(const char *dir, const char *name, const char *other);

/** A new key in place of DIR/NAME.key, of another type than certificates here have. */
void certs_make_odd_key(const char *dir, const char *name);

#endif
