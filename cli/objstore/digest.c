/* SPDX-License-Identifier: Apache-2.0 */
/* OpenSSL first: its headers use a name that base/banned.h poisons. */
#include <openssl/evp.h>
#include <openssl/hmac.h>

#include "base/base64.h"
#include "cli/objstore/digest.h"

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

bool digest_append_md5(struct buf *out, struct slice bytes)
{
	uint8_t sum[EVP_MAX_MD_SIZE];
	unsigned size;
	if (EVP_Digest(bytes.data, bytes.size, sum, &size, EVP_md5(), NULL) != 1)
		return false;
	base64_encode(out, slice_of(sum, size));
	return true;
}

void digest_format(const struct digest *digest, char ret[DIGEST_TEXT_ROOM])
{
	for (size_t i = 0; i < DIGEST_SIZE; i++)
		snprintf(ret + 2 * i, 3, "%02x", digest->bytes[i]);
}
