/* SPDX-License-Identifier: Apache-2.0 */
/* OpenSSL comes first: its headers use names that base/banned.h poisons. */
#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/kdf.h>
#include <openssl/rand.h>

#include "server/access/password.h"

#define HASH_HEAD   "$scrypt$ln="
#define HASH_MIDDLE ",r=8,p="

enum { SCRYPT_R = 8 };
#define SCRYPT_MEMORY_MAX ((uint64_t)2 * 128 * SCRYPT_R << PASSWORD_COST_MAX)

/* N times p. The least that OWASP lists is N = 2^14, p = 5. */
#define WORK_MIN (5u << 14)
#define WORK_NEW (PASSWORD_PASSES << PASSWORD_COST)
/* One pass more, so that a wrong password always takes two runs: each pays for mapping its memory. */
#define WORK_WRONG ((PASSWORD_PASSES + 1) << PASSWORD_COST)
_Static_assert(WORK_NEW >= WORK_MIN, "a new hash is not hashed again");

static const char hex_digits[] = "0123456789abcdef";

static bool take_text(struct slice *in, const char *text)
{
	size_t size = strlen(text);
	if (in->size < size || memcmp(in->data, text, size) != 0)
		return false;
	*in = slice_of(in->data + size, in->size - size);
	return true;
}

static bool take_digit(struct slice *in, size_t base, uint32_t *ret)
{
	const char *digit = in->size > 0 ? memchr(hex_digits, in->data[0], base) : NULL;
	if (!digit)
		return false;
	*ret = (uint32_t)(digit - hex_digits);
	*in = slice_of(in->data + 1, in->size - 1);
	return true;
}

static bool take_cost(struct slice *in, uint32_t *ret)
{
	uint32_t first, second;
	if (!take_digit(in, 10, &first) || first == 0)
		return false;
	*ret = take_digit(in, 10, &second) ? first * 10 + second : first;
	return *ret <= PASSWORD_COST_MAX;
}

static bool take_hex(struct slice *in, uint8_t *ret, size_t size)
{
	for (size_t i = 0; i < size; i++) {
		uint32_t high, low;
		if (!take_digit(in, 16, &high) || !take_digit(in, 16, &low))
			return false;
		ret[i] = (uint8_t)(high << 4 | low);
	}
	return true;
}

bool password_parse(struct slice hash, struct password_parts *ret)
{
	struct password_parts parts;
	bool good = take_text(&hash, HASH_HEAD) && take_cost(&hash, &parts.cost) && take_text(&hash, HASH_MIDDLE) &&
		    take_digit(&hash, PASSWORD_PASSES_MAX + 1, &parts.passes) && parts.passes > 0 &&
		    take_text(&hash, "$") && take_hex(&hash, parts.salt, sizeof parts.salt) &&
		    take_text(&hash, "$") && take_hex(&hash, parts.key, sizeof parts.key) && hash.size == 0;
	if (good)
		*ret = parts;
	return good;
}

static void format_hex(const uint8_t *bytes, size_t size, char *ret)
{
	for (size_t i = 0; i < size; i++) {
		*ret++ = hex_digits[bytes[i] >> 4];
		*ret++ = hex_digits[bytes[i] & 15];
	}
	*ret = '\0';
}

void password_format(const struct password_parts *parts, char ret[PASSWORD_HASH_MAX + 1])
{
	KV_ASSERT(parts->cost >= 1 && parts->cost <= PASSWORD_COST_MAX);
	KV_ASSERT(parts->passes >= 1 && parts->passes <= PASSWORD_PASSES_MAX);
	char salt[2 * PASSWORD_SALT_SIZE + 1], key[2 * PASSWORD_KEY_SIZE + 1];
	format_hex(parts->salt, sizeof parts->salt, salt);
	format_hex(parts->key, sizeof parts->key, key);
	snprintf(ret, PASSWORD_HASH_MAX + 1, HASH_HEAD "%u" HASH_MIDDLE "%u$%s$%s", parts->cost, parts->passes,
		 salt, key);
}

static bool derive(struct slice password, const struct password_parts *parts, uint8_t ret[PASSWORD_KEY_SIZE])
{
	return EVP_PBE_scrypt((const char *)password.data, password.size, parts->salt, sizeof parts->salt,
			      (uint64_t)1 << parts->cost, SCRYPT_R, parts->passes, SCRYPT_MEMORY_MAX, ret,
			      PASSWORD_KEY_SIZE) == 1;
}

bool password_is_supported(void)
{
	EVP_KDF *scrypt = EVP_KDF_fetch(NULL, "SCRYPT", NULL);
	bool found = scrypt != NULL;
	EVP_KDF_free(scrypt);
	return found;
}

const char *password_failure(void)
{
	return password_is_supported()
		       ? "the node lacks the memory to hash a password; try again later"
		       : "the node's OpenSSL has no scrypt for passwords (FIPS mode?); use client certificates";
}

bool password_hash(struct slice password, uint32_t passes, char ret[PASSWORD_HASH_MAX + 1])
{
	struct password_parts parts = {.cost = PASSWORD_COST, .passes = passes};
	if (RAND_bytes(parts.salt, sizeof parts.salt) != 1 || !derive(password, &parts, parts.key))
		return false;
	password_format(&parts, ret);
	return true;
}

static uint32_t work_of(const struct password_parts *parts) { return parts->passes << parts->cost; }

bool password_is_cheap(struct slice hash)
{
	struct password_parts parts;
	return password_parse(hash, &parts) && work_of(&parts) < WORK_MIN;
}

enum password_verdict password_verify(struct slice password, struct slice hash)
{
	struct password_parts parts = {.cost = PASSWORD_COST, .passes = PASSWORD_PASSES};
	bool exists = password_parse(hash, &parts);
	uint8_t key[PASSWORD_KEY_SIZE];
	if (!derive(password, &parts, key))
		return PASSWORD_UNCHECKED;
	if (CRYPTO_memcmp(key, parts.key, sizeof key) == 0 && exists)
		return PASSWORD_RIGHT;
	const struct password_parts rest = {
		.cost = PASSWORD_COST, .passes = (WORK_WRONG - MIN(work_of(&parts), WORK_WRONG)) >> PASSWORD_COST};
	return rest.passes == 0 || derive(password, &rest, key) ? PASSWORD_WRONG : PASSWORD_UNCHECKED;
}
