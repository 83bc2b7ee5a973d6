/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Envelope encryption: the operator's master keys, and the file KEYRING that holds a store's data key.
 *
 * Values are encrypted under a random data key. KEYRING holds that key wrapped by a master key, so changing the master
 * key replaces this one file. A store is encrypted if and only if its directory has a KEYRING. It is read before RocksDB
 * opens anything, so a wrong key changes no file. Losing it loses the store, so it has two copies of its record in
 * separate disk blocks. The layout is in docs/internals/storage-format.md.
 *
 * Callers own all keys and wipe them. DIRECTORY is always the path of a store or of a checkpoint.
 */
#ifndef KV_STORAGE_KEYRING_H
#define KV_STORAGE_KEYRING_H

#include "base/status.h"
#include "storage/cipher.h"

#define KEYRING_FILE "KEYRING"

enum {
	MASTER_KEYS_MAX = 256,
	KEYRING_RECORD_SIZE = 88,
	KEYRING_COPY_OFFSET = 4096,
	KEYRING_SIZE = KEYRING_COPY_OFFSET + KEYRING_RECORD_SIZE,
};

/** The keys to try. A node has one; the parts of a backup may have one each. Zero-initialised is empty. */
struct master_keys {
	size_t count;
	struct cipher_key keys[MASTER_KEYS_MAX];
};

/** Parses 64 hexadecimal digits, which white space may follow. */
MUST_USE bool master_key_parse(struct slice text, struct cipher_key *ret);

/**
 * Adds the key in the file PATH; an empty PATH adds nothing. KV_REFUSED: the file cannot be read, is accessible to
 * others than its owner or holds no key, or KEYS is full.
 */
enum kv_status master_keys_add(struct master_keys *keys, const char *path, struct error *err);

/** As master_keys_add for each path in a comma-separated LIST, which may be NULL. */
enum kv_status master_keys_add_list(struct master_keys *keys, const char *list, struct error *err);

/** Fits CLEANUP. */
void master_keys_wipe(struct master_keys *keys);

/** An unwrapped KEYRING. */
struct keyring {
	struct cipher_key data_key;
	uint64_t master_id; /* cipher_key_id of the key that wrapped it */
};

/** Fits CLEANUP. */
void keyring_wipe(struct keyring *ring);

/** Appends the KEYRING_SIZE bytes of a file that holds DATA_KEY wrapped by MASTER. */
void keyring_encode(const struct cipher_key *data_key, const struct cipher_key *master, struct buf *out);

/**
 * Unwraps BYTES, which may be anything, with one of KEYS (may be NULL). KV_REFUSED: none is the right one, and only
 * RET's master_id is set. KV_CORRUPT: both copies are damaged. KV_VERSION: a later format.
 */
enum kv_status keyring_decode(struct slice bytes, const struct master_keys *keys, struct keyring *ret);

/** Reads and unwraps DIRECTORY's file. KV_NOT_FOUND: there is none. KV_IO, or an error of keyring_decode. */
enum kv_status keyring_load(const char *directory, const struct master_keys *keys, struct keyring *ret,
			    struct error *err);

/** Creates or replaces DIRECTORY's file, atomically and durably. One caller at a time for a directory. KV_IO. */
enum kv_status keyring_store(const char *directory, const struct cipher_key *data_key,
			     const struct cipher_key *master, struct error *err);

/** Copies the file from one directory into another, durably. KV_IO, also if there is none. */
enum kv_status keyring_copy(const char *from, const char *to, struct error *err);

#endif
