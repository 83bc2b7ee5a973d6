/* SPDX-License-Identifier: Apache-2.0 */
/**
 * What every object of an archive is wrapped in: a header, and its content as one Zstandard frame that may be sealed.
 *
 *   "KVDA" | format (u8) | sealed (u8) | zeros (2) | key ID (u64, little-endian) | frame, or the sealed frame
 *
 * The cipher (storage/cipher.h) authenticates the header and the object's name. With keys, a plain object is never accepted, so
 * whoever controls the storage cannot replace a sealed one by it. Any number of threads may share the keys.
 */
#ifndef KV_CLI_ARCHIVE_ENVELOPE_H
#define KV_CLI_ARCHIVE_ENVELOPE_H

#include "base/buf.h"
#include "base/status.h"
#include "cli/archive/limits.h"

enum {
	ENVELOPE_HEADER_SIZE = 16,
	ENVELOPE_SIZE_MAX = ARCHIVE_OBJECT_SIZE_MAX + ARCHIVE_OBJECT_SIZE_MAX / 64,
};

struct master_keys;

/** The first key seals, and all of them open. NULL stands for no key. */
struct envelope_keys;

/** Copies KEYS. NULL if there are none. */
struct envelope_keys *envelope_keys_new(const struct master_keys *keys);
void envelope_keys_free(struct envelope_keys *keys);

/** The ID of the key that seals; 0: none. */
uint64_t envelope_keys_id(const struct envelope_keys *keys);

/** Replaces OUT with the object NAME. CONTENT has at most ARCHIVE_OBJECT_SIZE_MAX bytes. */
void envelope_wrap(struct envelope_keys *keys, const char *name, struct slice content, struct buf *out);

/**
 * Replaces OUT with the content of OBJECT, which may be any bytes. KV_CORRUPT. KV_VERSION: a later format. KV_REFUSED: it needs a key
 * that KEYS lack, or is plain although there are keys.
 */
enum kv_status envelope_unwrap(struct envelope_keys *keys, const char *name, struct slice object, struct buf *out,
			       struct error *err);

#endif
