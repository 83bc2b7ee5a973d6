/* SPDX-License-Identifier: Apache-2.0 */
/** SHA-256, by which a mark names its objects and S3 checks a request. */
#ifndef KV_CLI_OBJSTORE_DIGEST_H
#define KV_CLI_OBJSTORE_DIGEST_H

#include "base/buf.h"

enum { DIGEST_SIZE = 32, DIGEST_TEXT_ROOM = 2 * DIGEST_SIZE + 1 };

struct digest {
	uint8_t bytes[DIGEST_SIZE];
};

struct digest digest_of(struct slice bytes);

/** HMAC-SHA-256. */
struct digest digest_keyed(struct slice key, struct slice bytes);

/** Appends the MD5 of BYTES in base64, for Content-MD5. False if OpenSSL has no MD5, as in FIPS mode. */
MUST_USE bool digest_append_md5(struct buf *out, struct slice bytes);

/** In lower-case hexadecimal digits. */
void digest_format(const struct digest *digest, char ret[DIGEST_TEXT_ROOM]);

#endif
