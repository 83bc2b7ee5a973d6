/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/support/test.h"

#include <pthread.h>

#include "base/bytes.h"
#include "storage/keyring.h"

enum { DOMAIN = 1, THREADS = 4, SALTS = 40, ROUNDS = 2000 };

#define NAME  slice_str("name")
#define VALUE slice_str("a value of more than one block")

static struct cipher_key key_from(uint8_t first)
{
	struct cipher_key key;
	for (size_t i = 0; i < CIPHER_KEY_SIZE; i++)
		key.bytes[i] = (uint8_t)(first + i);
	return key;
}

static struct cipher *cipher_from(uint8_t first)
{
	struct cipher_key key = key_from(first);
	return cipher_new(&key);
}

static bool opens(struct cipher *c, uint8_t domain, struct slice name, struct slice sealed)
{
	CLEANUP(buf_release) struct buf out = BUF_INIT;
	bool authentic = cipher_open(c, domain, name, sealed, &out);
	KV_ASSERT(authentic ? slice_equal(buf_slice(&out), VALUE) : out.size == 0);
	return authentic;
}

/** Computed from the layout in docs/internals/storage-format.md with Python's cryptography package. */
static void the_stored_format_is_the_documented_one(void **state)
{
	static const uint8_t sealed[] = {
		0xa0, 0xa1, 0xa2, 0xa3, 0xa4, 0xa5, 0xa6, 0xa7, 0xa8, 0xa9, 0xaa, 0xab, 0x04, 0x03, 0x02, 0x01,
		0x90, 0xd6, 0xc5, 0xa8, 0x06, 0x6a, 0x59, 0x52, 0x7d, 0x2f, 0x6f, 0x76, 0xfb, 0x9f, 0x84, 0x23,
		0x9a, 0x3f, 0x72, 0x13, 0x6a, 0x81, 0x33, 0x91, 0x74, 0xf2, 0xc5, 0xd3, 0xa2, 0xe4, 0x3b, 0xa7,
		0x8f, 0xb1, 0x8f, 0xba, 0x5a, 0xa9, 0x83, 0x18, 0x84, 0x52, 0x6a, 0x89, 0x69, 0xc8};
	struct cipher_key key = key_from(0);
	struct cipher *c = cipher_new(&key);
	assert_true(opens(c, DOMAIN, NAME, slice_of(sealed, sizeof sealed)));
	assert_int_equal(cipher_key_id(&key), 0xa0edbd87cb7ceb75);
	cipher_free(c);
}

static void a_value_opens_only_unchanged_and_under_its_key_domain_and_name(void **state)
{
	struct cipher *c = cipher_from(0), *other = cipher_from(1);
	CLEANUP(buf_release) struct buf sealed = BUF_INIT;
	cipher_seal(c, DOMAIN, NAME, VALUE, &sealed);
	assert_int_equal(sealed.size, VALUE.size + CIPHER_OVERHEAD);
	assert_false(opens(other, DOMAIN, NAME, buf_slice(&sealed)));
	assert_false(opens(c, DOMAIN + 1, NAME, buf_slice(&sealed)));
	assert_false(opens(c, DOMAIN, slice_str("nam"), buf_slice(&sealed)));
	for (size_t i = 0; i < sealed.size; i++) {
		assert_false(opens(c, DOMAIN, NAME, slice_of(sealed.data, i)));
		sealed.data[i] ^= 1;
		assert_false(opens(c, DOMAIN, NAME, buf_slice(&sealed)));
		sealed.data[i] ^= 1;
	}
	assert_true(opens(c, DOMAIN, NAME, buf_slice(&sealed)));
	cipher_free(c);
	cipher_free(other);
}

/** Seals VALUE into the cleared OUT and returns its counter. */
static uint32_t seal(struct cipher *c, struct buf *out)
{
	buf_clear(out);
	cipher_seal(c, DOMAIN, NAME, VALUE, out);
	return load_le32(out->data + CIPHER_SALT_SIZE);
}

static void a_restart_and_either_limit_bring_a_new_subkey(void **state)
{
	struct cipher *c = cipher_from(0), *restarted = cipher_from(0);
	CLEANUP(buf_release) struct buf first = BUF_INIT, next = BUF_INIT;
	assert_int_equal(seal(c, &first), 0);
	assert_int_equal(seal(restarted, &next), 0);
	assert_memory_not_equal(first.data, next.data, CIPHER_SALT_SIZE);

	cipher_skip(c, CIPHER_SUBKEY_VALUES_MAX - 2, 0);
	assert_int_equal(seal(c, &next), UINT32_MAX);
	assert_memory_equal(first.data, next.data, CIPHER_SALT_SIZE);
	assert_int_equal(seal(c, &next), 0);
	assert_memory_not_equal(first.data, next.data, CIPHER_SALT_SIZE);

	cipher_skip(c, 0, CIPHER_SUBKEY_BYTES_MAX - 2 * VALUE.size);
	assert_int_equal(seal(c, &first), 1);
	assert_int_equal(seal(c, &next), 0);
	assert_memory_not_equal(first.data, next.data, CIPHER_SALT_SIZE);
	assert_true(opens(restarted, DOMAIN, NAME, buf_slice(&first)));
	assert_true(opens(restarted, DOMAIN, NAME, buf_slice(&next)));
	cipher_free(c);
	cipher_free(restarted);
}

static void leases_share_a_subkey_but_no_nonce(void **state)
{
	struct cipher *c = cipher_new(&(struct cipher_key){{1}});
	struct cipher_lease *leases[2] = {0};
	CLEANUP(buf_release) struct buf own = BUF_INIT, leased = BUF_INIT;
	cipher_lease(c, 2, 2 * VALUE.size, &leases[0]);
	cipher_lease(c, 2, 2 * VALUE.size, &leases[1]);
	assert_int_equal(seal(c, &own), 4);
	for (unsigned i = 0; i < 4; i++) {
		buf_clear(&leased);
		cipher_lease_seal(leases[i % 2], DOMAIN, NAME, VALUE, &leased);
		assert_int_equal(load_le32(leased.data + CIPHER_SALT_SIZE), i % 2 * 2 + i / 2);
		assert_memory_equal(leased.data, own.data, CIPHER_SALT_SIZE);
		assert_true(opens(c, DOMAIN, NAME, buf_slice(&leased)));
	}
	cipher_lease(c, CIPHER_SUBKEY_VALUES_MAX - 4, 0, &leases[0]); /* one more than is left */
	buf_clear(&leased);
	cipher_lease_seal(leases[0], DOMAIN, NAME, VALUE, &leased);
	assert_memory_not_equal(leased.data, own.data, CIPHER_SALT_SIZE);
	cipher_lease_free(leases[0]);
	cipher_lease_free(leases[1]);
	cipher_free(c);
}

struct shared {
	struct cipher *cipher;
	struct buf sealed[SALTS];
	_Atomic unsigned opened;
};

static void *open_many(void *arg)
{
	struct shared *s = arg;
	for (size_t i = 0; i < ROUNDS; i++)
		s->opened += opens(s->cipher, DOMAIN, NAME, buf_slice(&s->sealed[i % SALTS]));
	return NULL;
}

static void threads_open_values_of_more_subkeys_than_they_cache(void **state)
{
	struct shared s = {.cipher = cipher_from(0)};
	CLEANUP(buf_release) struct buf scratch = BUF_INIT;
	pthread_t threads[THREADS];
	for (size_t i = 0; i < SALTS; i++) {
		cipher_skip(s.cipher, CIPHER_SUBKEY_VALUES_MAX, 0);
		seal(s.cipher, &s.sealed[i]);
	}
	for (size_t i = 0; i < THREADS; i++)
		assert_int_equal(pthread_create(&threads[i], NULL, open_many, &s), 0);
	for (size_t i = 0; i < ROUNDS; i++)
		seal(s.cipher, &scratch);
	for (size_t i = 0; i < THREADS; i++)
		assert_int_equal(pthread_join(threads[i], NULL), 0);
	assert_int_equal(s.opened, THREADS * ROUNDS);
	for (size_t i = 0; i < SALTS; i++)
		buf_release(&s.sealed[i]);
	cipher_free(s.cipher);
}

static void a_key_is_64_hexadecimal_digits(void **state)
{
#define DIGITS_63 "000102030405060708090a0b0c0d0e0f101112131415161718191A1B1C1D1E1"
	struct cipher_key key, expected = key_from(0);
	assert_true(master_key_parse(slice_str(DIGITS_63 "F\r\n"), &key));
	assert_memory_equal(&key, &expected, sizeof key);
	static const char *const bad[] = {
		"", DIGITS_63, DIGITS_63 "\n", DIGITS_63 "g", DIGITS_63 "f0", DIGITS_63 "f\nx"};
	for (size_t i = 0; i < ARRAY_SIZE(bad); i++)
		assert_false(master_key_parse(slice_str(bad[i]), &key));
}

static void a_keyring_needs_its_key_and_one_intact_copy(void **state)
{
	struct master_keys keys = {.count = 1, .keys = {key_from(1), key_from(2)}};
	struct cipher_key data_key = key_from(3);
	CLEANUP(buf_release) struct buf file = BUF_INIT;
	struct keyring ring = {0};
	keyring_encode(&data_key, &keys.keys[1], &file);
	assert_null(memmem(file.data, file.size, data_key.bytes, sizeof(uint64_t)));
	assert_int_equal(keyring_decode(buf_slice(&file), NULL, &ring), KV_REFUSED);
	assert_int_equal(keyring_decode(buf_slice(&file), &keys, &ring), KV_REFUSED);
	assert_int_equal(ring.master_id, cipher_key_id(&keys.keys[1]));
	keys.count = 2;
	for (size_t i = 0; i < KEYRING_RECORD_SIZE; i++) {
		keyring_wipe(&ring);
		file.data[i] ^= 1;
		assert_int_equal(keyring_decode(buf_slice(&file), &keys, &ring), KV_OK);
		assert_memory_equal(&ring.data_key, &data_key, sizeof data_key);
		assert_int_equal(keyring_decode(slice_of(file.data, file.size - 1), &keys, &ring), KV_CORRUPT);
		file.data[i] ^= 1;
	}
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_stored_format_is_the_documented_one),
		cmocka_unit_test(a_value_opens_only_unchanged_and_under_its_key_domain_and_name),
		cmocka_unit_test(a_restart_and_either_limit_bring_a_new_subkey),
		cmocka_unit_test(leases_share_a_subkey_but_no_nonce),
		cmocka_unit_test(threads_open_values_of_more_subkeys_than_they_cache),
		cmocka_unit_test(a_key_is_64_hexadecimal_digits),
		cmocka_unit_test(a_keyring_needs_its_key_and_one_intact_copy),
	};
	return test_run("cipher", tests);
}
