/* SPDX-License-Identifier: Apache-2.0 */
/* OpenSSL first: its headers use a name that base/banned.h poisons. */
#include <openssl/evp.h>
#include <openssl/hmac.h>

#include "cli/archive/digest.h"

struct digest digest_of(struct slice bytes)
{
	struct digest digest;
	int done = EVP_Digest(bytes.data, bytes.size, digest.bytes, NULL, EVP_sha256(), NULL);
	KV_ASSERT(done == 1);
	return digest;
}

struct digest digest_keyed(struct slice key, struct slice bytes)
{
	struct digest digest;
	KV_ASSERT(key.size <= INT32_MAX);
	bool done = HMAC(EVP_sha256(), key.data, (int)key.size, bytes.data, bytes.size, digest.bytes, NULL) != NULL;
	KV_ASSERT(done);
	return digest;
}

void digest_format(const struct digest *digest, char ret[DIGEST_TEXT_ROOM])
{
	for (size_t i = 0; i < DIGEST_SIZE; i++)
		snprintf(ret + 2 * i, 3, "%02x", digest->bytes[i]);
}
