/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/archive/envelope.h"

#include <pthread.h>
#include <zstd.h>

#include "base/bytes.h"
#include "storage/keyring.h"

enum {
	FORMAT = 1,
	MAGIC_SIZE = 4,
	FORMAT_AT = 4,
	SEALED_AT = 5,
	ZEROS_AT = 6,
	KEY_ID_AT = 8,
	DOMAIN = 0xA0, /* of the cipher; a store's are its families, and 0xFF */
	COMPRESSION_LEVEL = 1,
};

_Static_assert(ZSTD_COMPRESSBOUND(ARCHIVE_OBJECT_SIZE_MAX) + ENVELOPE_HEADER_SIZE + CIPHER_OVERHEAD <=
		       ENVELOPE_SIZE_MAX,
	       "content that does not compress fits");

static const uint8_t magic[MAGIC_SIZE] = {'K', 'V', 'D', 'A'};

struct envelope_keys {
	pthread_mutex_t sealing;
	size_t count;
	uint64_t ids[MASTER_KEYS_MAX];
	struct cipher *ciphers[MASTER_KEYS_MAX];
};

struct envelope_keys *envelope_keys_new(const struct master_keys *keys)
{
	if (keys->count == 0)
		return NULL;
	struct envelope_keys *k = xcalloc(1, sizeof *k);
	pthread_mutex_init(&k->sealing, NULL);
	for (; k->count < keys->count; k->count++) {
		k->ids[k->count] = cipher_key_id(&keys->keys[k->count]);
		k->ciphers[k->count] = cipher_new(&keys->keys[k->count]);
	}
	return k;
}

void envelope_keys_free(struct envelope_keys *keys)
{
	if (!keys)
		return;
	for (size_t i = 0; i < keys->count; i++)
		cipher_free(keys->ciphers[i]);
	pthread_mutex_destroy(&keys->sealing);
	free(keys);
}

uint64_t envelope_keys_id(const struct envelope_keys *keys) { return keys ? keys->ids[0] : 0; }

static struct slice associated_data(const uint8_t *header, const char *name, struct buf *out)
{
	buf_append(out, header, ENVELOPE_HEADER_SIZE);
	buf_append_str(out, name);
	return buf_slice(out);
}

static void append_frame(struct slice content, struct buf *out)
{
	ZSTD_CCtx *context = ZSTD_createCCtx();
	KV_ASSERT(context);
	ZSTD_CCtx_setParameter(context, ZSTD_c_compressionLevel, COMPRESSION_LEVEL);
	ZSTD_CCtx_setParameter(context, ZSTD_c_checksumFlag, 1);
	size_t room = ZSTD_compressBound(content.size);
	buf_reserve(out, room);
	size_t size = ZSTD_compress2(context, out->data + out->size, room, content.data, content.size);
	ZSTD_freeCCtx(context);
	KV_ASSERT(!ZSTD_isError(size));
	out->size += size;
}

void envelope_wrap(struct envelope_keys *keys, const char *name, struct slice content, struct buf *out)
{
	CLEANUP(buf_release) struct buf frame = BUF_INIT, associated = BUF_INIT;
	KV_ASSERT(content.size <= ARCHIVE_OBJECT_SIZE_MAX);
	buf_clear(out);
	buf_append(out, magic, MAGIC_SIZE);
	buf_append_u8(out, FORMAT);
	buf_append_u8(out, keys != NULL);
	buf_append_le16(out, 0);
	buf_append_le64(out, envelope_keys_id(keys));
	append_frame(content, keys ? &frame : out);
	if (!keys)
		return;
	pthread_mutex_lock(&keys->sealing);
	cipher_seal(keys->ciphers[0], DOMAIN, associated_data(out->data, name, &associated), buf_slice(&frame),
		    out);
	pthread_mutex_unlock(&keys->sealing);
}

static enum kv_status unseal(struct envelope_keys *keys, const char *name, struct slice object, struct buf *out,
			     struct error *err)
{
	CLEANUP(buf_release) struct buf associated = BUF_INIT;
	uint64_t id = load_le64(object.data + KEY_ID_AT);
	struct slice sealed = slice_of(object.data + ENVELOPE_HEADER_SIZE, object.size - ENVELOPE_HEADER_SIZE);
	if (!keys)
		return error_set(err, KV_REFUSED, "object %s is encrypted; pass its key with --encryption-key-file",
				 name);
	for (size_t i = 0; i < keys->count; i++) {
		if (keys->ids[i] != id)
			continue;
		if (cipher_open(keys->ciphers[i], DOMAIN, associated_data(object.data, name, &associated), sealed,
				out))
			return KV_OK;
		return error_set(err, KV_CORRUPT, "object %s was changed or renamed: it fails authentication",
				 name);
	}
	return error_set(
		err, KV_REFUSED,
		"object %s is encrypted with another key (ID %016llx); add its file to --encryption-key-file", name,
		(unsigned long long)id);
}

static bool decompress(struct slice frame, struct buf *out)
{
	unsigned long long size = ZSTD_getFrameContentSize(frame.data, frame.size);
	if (size > ARCHIVE_OBJECT_SIZE_MAX || ZSTD_findFrameCompressedSize(frame.data, frame.size) != frame.size)
		return false;
	buf_reserve(out, size + 1);
	if (ZSTD_decompress(out->data, size, frame.data, frame.size) != size)
		return false;
	out->size = size;
	return true;
}

enum kv_status envelope_unwrap(struct envelope_keys *keys, const char *name, struct slice object, struct buf *out,
			       struct error *err)
{
	CLEANUP(buf_release) struct buf opened = BUF_INIT;
	buf_clear(out);
	if (object.size < ENVELOPE_HEADER_SIZE || memcmp(object.data, magic, MAGIC_SIZE) != 0)
		return error_set(err, KV_CORRUPT, "object %s is damaged, or not part of an archive", name);
	if (object.data[FORMAT_AT] > FORMAT)
		return error_set(err, KV_VERSION, "object %s has format %u; use a later release of kvctl", name,
				 object.data[FORMAT_AT]);
	bool sealed = object.data[SEALED_AT] == 1;
	if (object.data[FORMAT_AT] != FORMAT || load_le16(object.data + ZEROS_AT) != 0 ||
	    (!sealed && (object.data[SEALED_AT] != 0 || load_le64(object.data + KEY_ID_AT) != 0)))
		return error_set(err, KV_CORRUPT, "object %s is damaged: its header is malformed", name);
	if (keys && !sealed)
		return error_set(
			err, KV_REFUSED,
			"object %s is not encrypted, but a key was given; an archive is encrypted from its "
			"start or not at all",
			name);
	struct slice frame = slice_of(object.data + ENVELOPE_HEADER_SIZE, object.size - ENVELOPE_HEADER_SIZE);
	if (sealed) {
		enum kv_status status = unseal(keys, name, object, &opened, err);
		if (status != KV_OK)
			return status;
		frame = buf_slice(&opened);
	}
	return decompress(frame, out)
		       ? KV_OK
		       : error_set(err, KV_CORRUPT, "object %s is damaged: it does not decompress", name);
}
