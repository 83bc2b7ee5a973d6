/* SPDX-License-Identifier: Apache-2.0 */
/* OpenSSL first: its headers use a name that base/banned.h poisons. */
#include <limits.h>
#include <openssl/core_names.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <openssl/rand.h>
#include <stdatomic.h>

#include "base/bytes.h"
#include "storage/cipher.h"

enum {
	COUNTER_SIZE = 4,
	HEADER_SIZE = CIPHER_SALT_SIZE + COUNTER_SIZE,
	TAG_SIZE = 16,
	NONCE_SIZE = 12,
	OPENERS_PER_THREAD = 16,
	OPENERS = 32 * OPENERS_PER_THREAD,
	CACHE_LINE_SIZE = 64,
};

_Static_assert(HEADER_SIZE + TAG_SIZE == CIPHER_OVERHEAD, "the overhead is the header and the tag");
_Static_assert(CIPHER_SUBKEY_VALUES_MAX - 1 <= UINT32_MAX, "the counter does not wrap");

/** An expanded subkey. Deriving one costs several times as much as opening a small value. */
struct subkey {
	EVP_CIPHER_CTX *context; /* NULL: none yet */
	uint8_t salt[CIPHER_SALT_SIZE];
};

/** A cached subkey for reading, used by one thread at a time. */
struct opener {
	_Atomic bool taken;
	struct subkey subkey;
};

struct cipher_lease {
	struct subkey subkey;
	uint64_t next, end; /* its counters */
};

struct cipher {
	struct cipher_key key;
	EVP_CIPHER *algorithm;
	struct opener openers[OPENERS];
	uint8_t gap[CACHE_LINE_SIZE]; /* readers share no cache line with the writer */
	struct cipher_lease *own;     /* cipher_seal's */
	bool has_salt;
	uint8_t salt[CIPHER_SALT_SIZE];       /* of the subkey that seals */
	uint64_t sealed_values, sealed_bytes; /* under that subkey */
};

static void must(bool succeeded) { KV_ASSERT(succeeded); }

/** HKDF-Expand (RFC 5869) with SHA-256 for one block of output. The info is LABEL and SALT. */
static void derive(const struct cipher_key *key, const char *label, struct slice salt, struct cipher_key *ret)
{
	CLEANUP(buf_release) struct buf info = BUF_INIT;
	buf_append_str(&info, label);
	buf_append_slice(&info, salt);
	buf_append_u8(&info, 1);
	must(HMAC(EVP_sha256(), key->bytes, CIPHER_KEY_SIZE, info.data, info.size, ret->bytes, NULL) != NULL);
}

void cipher_key_generate(struct cipher_key *ret) { must(RAND_priv_bytes(ret->bytes, CIPHER_KEY_SIZE) == 1); }

void cipher_key_wipe(struct cipher_key *key) { explicit_bzero(key, sizeof *key); }

uint64_t cipher_key_id(const struct cipher_key *key)
{
	struct cipher_key derived;
	derive(key, "kvd key id", slice_str(""), &derived);
	return load_le64(derived.bytes);
}

struct cipher *cipher_new(const struct cipher_key *key)
{
	struct cipher *c = xcalloc(1, sizeof *c);
	c->key = *key;
	c->algorithm = EVP_CIPHER_fetch(NULL, "AES-256-GCM", NULL);
	KV_ASSERT(c->algorithm);
	return c;
}

void cipher_free(struct cipher *c)
{
	if (!c)
		return;
	for (size_t i = 0; i < OPENERS; i++)
		EVP_CIPHER_CTX_free(c->openers[i].subkey.context);
	cipher_lease_free(c->own);
	EVP_CIPHER_free(c->algorithm);
	cipher_key_wipe(&c->key);
	free(c);
}

static void subkey_set(const struct cipher *c, struct subkey *s, const uint8_t *salt, bool encrypt)
{
	CLEANUP(cipher_key_wipe) struct cipher_key key;
	derive(&c->key, "kvd subkey", slice_of(salt, CIPHER_SALT_SIZE), &key);
	const EVP_CIPHER *algorithm = s->context ? NULL : c->algorithm; /* NULL keeps what the context has */
	if (!s->context)
		s->context = EVP_CIPHER_CTX_new();
	must(s->context && EVP_CipherInit_ex2(s->context, algorithm, key.bytes, NULL, encrypt, NULL) == 1);
	memcpy(s->salt, salt, CIPHER_SALT_SIZE);
}

/** Encrypts or decrypts IN into OUT, as the context was set up. The tag is left to the caller. */
static void transform(EVP_CIPHER_CTX *context, uint8_t domain, const uint8_t *header, struct slice name,
		      struct slice in, uint8_t *out)
{
	KV_ASSERT(name.size <= INT_MAX);
	KV_ASSERT(in.size <= INT_MAX);
	uint8_t nonce[NONCE_SIZE] = {domain};
	memcpy(nonce + NONCE_SIZE - COUNTER_SIZE, header + CIPHER_SALT_SIZE, COUNTER_SIZE);
	int size;
	must(EVP_CipherInit_ex2(context, NULL, NULL, nonce, /* enc: unchanged */ -1, NULL) == 1);
	if (name.size > 0)
		must(EVP_CipherUpdate(context, NULL, &size, name.data, (int)name.size) == 1);
	if (in.size > 0)
		must(EVP_CipherUpdate(context, out, &size, in.data, (int)in.size) == 1 && (size_t)size == in.size);
}

void cipher_skip(struct cipher *c, uint64_t values, uint64_t bytes)
{
	c->sealed_values += values;
	c->sealed_bytes += bytes;
}

void cipher_lease(struct cipher *c, uint64_t values, uint64_t bytes, struct cipher_lease **lease)
{
	KV_ASSERT(values <= CIPHER_SUBKEY_VALUES_MAX && bytes <= CIPHER_SUBKEY_BYTES_MAX);
	if (!c->has_salt || c->sealed_values + values > CIPHER_SUBKEY_VALUES_MAX ||
	    c->sealed_bytes + bytes > CIPHER_SUBKEY_BYTES_MAX) {
		must(RAND_bytes(c->salt, sizeof c->salt) == 1);
		c->has_salt = true;
		c->sealed_values = c->sealed_bytes = 0;
	}
	if (!*lease)
		*lease = xcalloc(1, sizeof **lease);
	struct cipher_lease *l = *lease;
	if (!l->subkey.context || memcmp(l->subkey.salt, c->salt, CIPHER_SALT_SIZE) != 0)
		subkey_set(c, &l->subkey, c->salt, /* encrypt= */ true);
	l->next = c->sealed_values;
	cipher_skip(c, values, bytes);
	l->end = c->sealed_values;
}

void cipher_lease_free(struct cipher_lease *lease)
{
	if (lease)
		EVP_CIPHER_CTX_free(lease->subkey.context);
	free(lease);
}

void cipher_seal(struct cipher *c, uint8_t domain, struct slice name, struct slice value, struct buf *out)
{
	cipher_lease(c, 1, value.size, &c->own);
	cipher_lease_seal(c->own, domain, name, value, out);
}

void cipher_lease_seal(struct cipher_lease *lease, uint8_t domain, struct slice name, struct slice value,
		       struct buf *out)
{
	KV_ASSERT(lease->next < lease->end);
	uint8_t *header = buf_extend(out, value.size + CIPHER_OVERHEAD), *tag = header + HEADER_SIZE + value.size;
	memcpy(header, lease->subkey.salt, CIPHER_SALT_SIZE);
	store_le32(header + CIPHER_SALT_SIZE, (uint32_t)lease->next++);
	transform(lease->subkey.context, domain, header, name, value, header + HEADER_SIZE);
	OSSL_PARAM wanted[] = {OSSL_PARAM_octet_string(OSSL_CIPHER_PARAM_AEAD_TAG, tag, TAG_SIZE), OSSL_PARAM_END};
	int size;
	must(EVP_EncryptFinal_ex(lease->subkey.context, tag, &size) == 1);
	must(EVP_CIPHER_CTX_get_params(lease->subkey.context, wanted) == 1);
}

/** Takes an opener and gives it the subkey of SALT. Each thread starts in its own range, so it rarely finds one taken. */
static struct opener *opener_take(struct cipher *c, const uint8_t *salt)
{
	static _Atomic unsigned threads;
	static _Thread_local unsigned thread;
	if (thread == 0)
		thread = atomic_fetch_add_explicit(&threads, 1, memory_order_relaxed) + 1;
	unsigned at = thread * OPENERS_PER_THREAD + salt[0] % OPENERS_PER_THREAD;
	while (atomic_exchange_explicit(&c->openers[at % OPENERS].taken, true, memory_order_acquire))
		at++;
	struct opener *o = &c->openers[at % OPENERS];
	if (!o->subkey.context || memcmp(o->subkey.salt, salt, CIPHER_SALT_SIZE) != 0)
		subkey_set(c, &o->subkey, salt, /* encrypt= */ false);
	return o;
}

bool cipher_open(struct cipher *c, uint8_t domain, struct slice name, struct slice sealed, struct buf *out)
{
	if (sealed.size < CIPHER_OVERHEAD || sealed.size > INT_MAX)
		return false;
	struct slice text = slice_of(sealed.data + HEADER_SIZE, sealed.size - CIPHER_OVERHEAD);
	uint8_t tag[TAG_SIZE];
	memcpy(tag, text.data + text.size, TAG_SIZE);
	struct opener *o = opener_take(c, sealed.data);
	transform(o->subkey.context, domain, sealed.data, name, text,
		  text.size > 0 ? buf_extend(out, text.size) : NULL);
	OSSL_PARAM given[] = {OSSL_PARAM_octet_string(OSSL_CIPHER_PARAM_AEAD_TAG, tag, TAG_SIZE), OSSL_PARAM_END};
	must(EVP_CIPHER_CTX_set_params(o->subkey.context, given) == 1);
	int size;
	bool authentic = EVP_DecryptFinal_ex(o->subkey.context, tag, &size) == 1;
	atomic_store_explicit(&o->taken, false, memory_order_release);
	if (!authentic)
		out->size -= text.size;
	return authentic;
}
