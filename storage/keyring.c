/* SPDX-License-Identifier: Apache-2.0 */
#include "storage/keyring.h"

#include <ctype.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/bytes.h"
#include "base/fd.h"
#include "base/hash.h"
#include "base/secret.h"

#define KEYRING_NEW_FILE KEYRING_FILE ".new"

enum {
	FORMAT = 1,
	/* Offsets in a record. The format is at 0, and the checksum stays where it is in every format. */
	ID_AT = 8,
	WRAPPED_AT = 16,
	SUM_AT = WRAPPED_AT + CIPHER_KEY_SIZE + CIPHER_OVERHEAD,
	WRAP_DOMAIN = 0xFF,
	KEY_DIGITS = 2 * CIPHER_KEY_SIZE,
	KEY_FILE_SIZE_MAX = 2 * KEY_DIGITS,
};

_Static_assert(SUM_AT + sizeof(uint64_t) == KEYRING_RECORD_SIZE, "the checksum ends the record");

/** Reads until the end of the file or SIZE bytes. -1 with errno set. */
static ssize_t read_up_to(int fd, uint8_t *bytes, size_t size)
{
	size_t done = 0;
	while (done < size) {
		ssize_t got = read(fd, bytes + done, size - done);
		if (got == 0)
			break;
		if (got < 0 && errno != EINTR)
			return -1;
		done += got > 0 ? (size_t)got : 0;
	}
	return (ssize_t)done;
}

/** As read_up_to for the file PATH. */
static ssize_t read_file(const char *path, uint8_t *bytes, size_t size)
{
	int fd = open(path, O_RDONLY | O_CLOEXEC);
	if (fd < 0)
		return -1;
	ssize_t got = read_up_to(fd, bytes, size);
	int failed = errno;
	close(fd);
	errno = failed;
	return got;
}

/* ---- Master keys ---- */

static unsigned digit_value(uint8_t digit) { return isdigit(digit) ? digit - '0' : tolower(digit) - 'a' + 10; }

bool master_key_parse(struct slice text, struct cipher_key *ret)
{
	if (text.size < KEY_DIGITS)
		return false;
	for (size_t i = 0; i < text.size; i++) {
		if (i < KEY_DIGITS ? !isxdigit(text.data[i]) : !isspace(text.data[i]))
			return false;
	}
	for (size_t i = 0; i < CIPHER_KEY_SIZE; i++)
		ret->bytes[i] = (uint8_t)(digit_value(text.data[2 * i]) << 4 | digit_value(text.data[2 * i + 1]));
	return true;
}

enum kv_status master_keys_add(struct master_keys *keys, const char *path, struct error *err)
{
	if (path[0] == '\0')
		return KV_OK;
	if (keys->count == MASTER_KEYS_MAX)
		return error_set(err, KV_REFUSED, "more than %d encryption key files were given", MASTER_KEYS_MAX);
	uint8_t text[KEY_FILE_SIZE_MAX + 1];
	int fd = open(path, O_RDONLY | O_CLOEXEC);
	ssize_t size = fd >= 0 ? read_up_to(fd, text, sizeof text) : -1;
	enum kv_status status =
		size >= 0 ? secret_check(fd, path, "encryption key", err)
			  : error_set(err, KV_REFUSED, "cannot read the encryption key file %.150s: %s", path,
				      strerror(errno));
	if (fd >= 0)
		close(fd);
	bool parsed = status == KV_OK && size >= 0 && size <= KEY_FILE_SIZE_MAX &&
		      master_key_parse(slice_of(text, (size_t)size), &keys->keys[keys->count]);
	explicit_bzero(text, sizeof text);
	if (status != KV_OK)
		return status;
	if (!parsed)
		return error_set(err, KV_REFUSED,
				 "the encryption key file %.110s must hold exactly 64 hexadecimal digits, as "
				 "openssl rand -hex 32 prints them",
				 path);
	keys->count++;
	return KV_OK;
}

enum kv_status master_keys_add_list(struct master_keys *keys, const char *list, struct error *err)
{
	CLEANUP(free_ptr) char *copy = xstrdup(list ? list : "");
	enum kv_status status = KV_OK;
	for (char *rest = copy; rest && status == KV_OK;)
		status = master_keys_add(keys, strsep(&rest, ","), err);
	return status;
}

void master_keys_wipe(struct master_keys *keys) { explicit_bzero(keys, sizeof *keys); }

/* ---- The record ---- */

void keyring_wipe(struct keyring *ring) { explicit_bzero(ring, sizeof *ring); }

void keyring_encode(const struct cipher_key *data_key, const struct cipher_key *master, struct buf *out)
{
	CLEANUP(buf_release) struct buf record = BUF_INIT;
	uint8_t head[WRAPPED_AT];
	store_le64(head, FORMAT);
	store_le64(head + ID_AT, cipher_key_id(master));
	buf_append(&record, head, sizeof head);
	struct cipher *wrapper = cipher_new(master);
	cipher_seal(wrapper, WRAP_DOMAIN, slice_of(head, sizeof head), slice_of(data_key->bytes, CIPHER_KEY_SIZE),
		    &record);
	cipher_free(wrapper);
	buf_append_le64(&record, hash64(buf_slice(&record)));
	KV_ASSERT(record.size == KEYRING_RECORD_SIZE);
	uint8_t *file = buf_extend(out, KEYRING_SIZE);
	memset(file, 0, KEYRING_SIZE);
	memcpy(file, record.data, record.size);
	memcpy(file + KEYRING_COPY_OFFSET, record.data, record.size);
}

/** The first copy of the record with a correct checksum, or NULL. */
static const uint8_t *find_intact(struct slice bytes)
{
	for (size_t at = 0; at <= KEYRING_COPY_OFFSET && at + KEYRING_RECORD_SIZE <= bytes.size;
	     at += KEYRING_COPY_OFFSET) {
		if (hash64(slice_of(bytes.data + at, SUM_AT)) == load_le64(bytes.data + at + SUM_AT))
			return bytes.data + at;
	}
	return NULL;
}

static bool unwrap(const uint8_t *record, const struct cipher_key *master, struct cipher_key *ret)
{
	CLEANUP(buf_release) struct buf plain = BUF_INIT;
	struct cipher *wrapper = cipher_new(master);
	bool authentic = cipher_open(wrapper, WRAP_DOMAIN, slice_of(record, WRAPPED_AT),
				     slice_of(record + WRAPPED_AT, SUM_AT - WRAPPED_AT), &plain);
	cipher_free(wrapper);
	if (authentic)
		memcpy(ret->bytes, plain.data, CIPHER_KEY_SIZE);
	explicit_bzero(plain.data, CIPHER_KEY_SIZE);
	return authentic;
}

enum kv_status keyring_decode(struct slice bytes, const struct master_keys *keys, struct keyring *ret)
{
	const uint8_t *record = find_intact(bytes);
	if (!record)
		return KV_CORRUPT;
	if (load_le64(record) != FORMAT)
		return KV_VERSION;
	ret->master_id = load_le64(record + ID_AT);
	for (size_t i = 0; keys && i < keys->count; i++) {
		if (cipher_key_id(&keys->keys[i]) == ret->master_id)
			return unwrap(record, &keys->keys[i], &ret->data_key) ? KV_OK : KV_CORRUPT;
	}
	return KV_REFUSED;
}

/* ---- The file ---- */

static enum kv_status read_keyring(const char *directory, struct buf *ret, struct error *err)
{
	CLEANUP(buf_release) struct buf path = BUF_INIT;
	uint8_t bytes[KEYRING_SIZE];
	buf_printf(&path, "%s/" KEYRING_FILE, directory);
	ssize_t size = read_file(buf_cstr(&path), bytes, sizeof bytes);
	if (size < 0)
		return error_set(err, errno == ENOENT ? KV_NOT_FOUND : KV_IO, "cannot read %.150s: %s",
				 buf_cstr(&path), strerror(errno));
	buf_append(ret, bytes, (size_t)size);
	return KV_OK;
}

/** Leaves errno set when it fails. */
static bool replace_at(int directory, struct slice bytes)
{
	int fd = openat(directory, KEYRING_NEW_FILE, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
	if (fd < 0)
		return false;
	bool done = fd_write_all(fd, bytes) && fsync(fd) == 0 &&
		    renameat(directory, KEYRING_NEW_FILE, directory, KEYRING_FILE) == 0 && fsync(directory) == 0;
	int failed = errno;
	close(fd);
	errno = failed;
	return done;
}

static enum kv_status write_keyring(const char *directory, struct slice bytes, struct error *err)
{
	enum kv_status status = KV_OK;
	int fd = open(directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	if (fd < 0 || !replace_at(fd, bytes))
		status = error_set(err, KV_IO, "cannot write %.150s/" KEYRING_FILE ": %s", directory,
				   strerror(errno));
	if (fd >= 0)
		close(fd);
	return status;
}

static enum kv_status refuse_keys(const char *directory, const struct master_keys *keys, uint64_t id,
				  struct error *err)
{
	if (!keys || keys->count == 0)
		return error_set(err, KV_REFUSED,
				 "%.80s is encrypted (key ID %016" PRIx64 ") and no key was given; set "
				 "storage.encryption_key_file, or --encryption-key-file for a backup or salvage",
				 directory, id);
	return error_set(err, KV_REFUSED,
			 "wrong encryption key: %.80s needs key ID %016" PRIx64 ", not %016" PRIx64
			 "%s; use that key, or finish a rotation with kvd --rotate-key",
			 directory, id, cipher_key_id(&keys->keys[0]), keys->count > 1 ? " or the others" : "");
}

enum kv_status keyring_load(const char *directory, const struct master_keys *keys, struct keyring *ret,
			    struct error *err)
{
	CLEANUP(buf_release) struct buf bytes = BUF_INIT;
	enum kv_status status = read_keyring(directory, &bytes, err);
	if (status != KV_OK)
		return status;
	status = keyring_decode(buf_slice(&bytes), keys, ret);
	if (status == KV_REFUSED)
		return refuse_keys(directory, keys, ret->master_id, err);
	if (status == KV_VERSION)
		return error_set(err, status, "%.150s/" KEYRING_FILE " was written by a newer version of kvd",
				 directory);
	if (status != KV_OK)
		return error_set(err, status,
				 "%.100s/" KEYRING_FILE
				 " is damaged; copy it from a backup of this node, or replace the node",
				 directory);
	return KV_OK;
}

enum kv_status keyring_store(const char *directory, const struct cipher_key *data_key,
			     const struct cipher_key *master, struct error *err)
{
	CLEANUP(buf_release) struct buf bytes = BUF_INIT;
	keyring_encode(data_key, master, &bytes);
	return write_keyring(directory, buf_slice(&bytes), err);
}

enum kv_status keyring_copy(const char *from, const char *to, struct error *err)
{
	CLEANUP(buf_release) struct buf bytes = BUF_INIT;
	return read_keyring(from, &bytes, err) == KV_OK ? write_keyring(to, buf_slice(&bytes), err) : KV_IO;
}
