/* SPDX-License-Identifier: Apache-2.0 */
/* What passwords cost, with an scrypt that only counts its work and returns the password. */
#include <openssl/evp.h>

#include "tests/support/test.h"

#include "server/access/password.h"

static uint64_t work, runs, memory_most;

/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp): the linker chooses the name */
int __wrap_EVP_PBE_scrypt(const char *password, size_t password_size, const uint8_t *salt, size_t salt_size,
			  uint64_t n, uint64_t r, uint64_t p, uint64_t memory_max, uint8_t *key, size_t key_size);

int __wrap_EVP_PBE_scrypt(const char *password, size_t password_size, const uint8_t *salt, size_t salt_size,
			  uint64_t n, uint64_t r, uint64_t p, uint64_t memory_max, uint8_t *key, size_t key_size)
{
	runs++;
	work += n * r * p;
	memory_most = MAX(memory_most, 128 * n * r);
	memset(key, 0, key_size);
	memcpy(key, password, MIN(password_size, key_size));
	return 1;
}
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */

static void a_new_hash_meets_the_minimum_of_owasp_in_32_mib(void **state)
{
	char hash[PASSWORD_HASH_MAX + 1];
	assert_true(password_hash(slice_str("secret"), PASSWORD_PASSES, hash));
	assert_non_null(strstr(hash, "$scrypt$ln=15,r=8,p=3$"));
	assert_int_equal(work, (3 * 8) << 15);
	assert_int_equal(memory_most, 32 << 20);
	assert_false(password_is_cheap(slice_str(hash)));
}

static void a_stored_hash_of_one_pass_is_cheap_and_valid(void **state)
{
	char hash[PASSWORD_HASH_MAX + 1];
	assert_true(password_hash(slice_str("secret"), 1, hash));
	assert_non_null(strstr(hash, "$scrypt$ln=15,r=8,p=1$"));
	assert_true(password_is_cheap(slice_str(hash)));
	assert_int_equal(password_verify(slice_str("secret"), slice_str(hash)), PASSWORD_RIGHT);
}

static void a_wrong_password_costs_the_same_with_an_old_hash_a_new_one_or_no_user(void **state)
{
	for (uint32_t passes = 0; passes <= PASSWORD_PASSES; passes++) {
		char hash[PASSWORD_HASH_MAX + 1] = "";
		assert_true(passes == 0 || password_hash(slice_str("secret"), passes, hash));
		work = runs = 0;
		assert_int_equal(password_verify(slice_str("guess"), slice_str(hash)), PASSWORD_WRONG);
		assert_int_equal(work, (4 * 8) << 15);
		assert_int_equal(runs, 2);
	}
}

static void fips_mode_is_named_as_the_cause(void **state)
{
	assert_true(password_is_supported());
	assert_int_equal(EVP_default_properties_enable_fips(NULL, 1), 1);
	assert_false(password_is_supported());
	assert_non_null(strstr(password_failure(), "FIPS"));
	assert_int_equal(EVP_default_properties_enable_fips(NULL, 0), 1);
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_new_hash_meets_the_minimum_of_owasp_in_32_mib),
		cmocka_unit_test(a_stored_hash_of_one_pass_is_cheap_and_valid),
		cmocka_unit_test(a_wrong_password_costs_the_same_with_an_old_hash_a_new_one_or_no_user),
		cmocka_unit_test(fips_mode_is_named_as_the_cause),
	};
	return test_run("password", tests);
}
