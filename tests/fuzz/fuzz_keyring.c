/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The decoders of encryption at rest: a key file, a KEYRING and a sealed value. Bit 0 of byte 0 repairs the checksum of
 * the KEYRING's first record, so that mutations get past it. Whatever is accepted must be what the seeds were made of.
 */
#include "base/bytes.h"
#include "base/hash.h"
#include "storage/keyring.h"
#include "tests/fuzz/fuzz.h"

enum { SUM_AT = KEYRING_RECORD_SIZE - sizeof(uint64_t) };

#define NAME  slice_str("name")
#define VALUE slice_str("the only value that was sealed")

static const struct master_keys keys = {.count = 1, .keys = {{{1}}}};
static const struct cipher_key data_key = {{2}};

static void check_key_file(struct slice text)
{
	struct cipher_key key;
	if (!master_key_parse(text, &key))
		return;
	CLEANUP(buf_release) struct buf digits = BUF_INIT;
	for (size_t i = 0; i < CIPHER_KEY_SIZE; i++)
		buf_printf(&digits, "%02x", key.bytes[i]);
	KV_ASSERT(strncasecmp((const char *)digits.data, (const char *)text.data, digits.size) == 0);
}

static void check_keyring(struct slice bytes)
{
	struct keyring ring;
	enum kv_status status = keyring_decode(bytes, &keys, &ring);
	KV_ASSERT(status == KV_OK || status == KV_REFUSED || status == KV_CORRUPT || status == KV_VERSION);
	KV_ASSERT(status != KV_OK || memcmp(&ring.data_key, &data_key, sizeof data_key) == 0);
}

/** Takes BYTES as a sealed value, and then as a value to seal. */
static void check_value(struct slice bytes)
{
	CLEANUP(buf_release) struct buf opened = BUF_INIT, sealed = BUF_INIT;
	struct cipher *c = cipher_new(&data_key);
	bool authentic = cipher_open(c, 0, NAME, bytes, &opened);
	KV_ASSERT(authentic ? slice_equal(buf_slice(&opened), VALUE) : opened.size == 0);
	buf_clear(&opened);
	cipher_seal(c, 0, bytes, bytes, &sealed);
	KV_ASSERT(cipher_open(c, 0, bytes, buf_slice(&sealed), &opened));
	KV_ASSERT(slice_equal(buf_slice(&opened), bytes));
	cipher_free(c);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	if (size < 1)
		return 0;
	CLEANUP(buf_release) struct buf bytes = BUF_INIT;
	buf_append(&bytes, data + 1, size - 1);
	if ((data[0] & 1) && bytes.size >= KEYRING_RECORD_SIZE)
		store_le64(bytes.data + SUM_AT, hash64(slice_of(bytes.data, SUM_AT)));
	check_key_file(slice_of(data + 1, size - 1));
	check_keyring(buf_slice(&bytes));
	check_value(slice_of(data + 1, size - 1));
	return 0;
}

bool fuzz_seed(uint32_t index, struct buf *out)
{
	enum { KEY_FILE, ONE_RECORD, KEYRING, SEALED, SEEDS };
	if (index >= SEEDS)
		return false;
	buf_append_u8(out, index == ONE_RECORD);
	if (index == KEY_FILE) {
		buf_append_str(out, "000102030405060708090a0b0c0d0e0f101112131415161718191A1B1C1D1E1F\n");
	} else if (index == SEALED) {
		struct cipher *c = cipher_new(&data_key);
		cipher_seal(c, 0, NAME, VALUE, out);
		cipher_free(c);
	} else {
		keyring_encode(&data_key, &keys.keys[0], out);
		out->size -= index == ONE_RECORD ? KEYRING_COPY_OFFSET : 0;
	}
	return true;
}
