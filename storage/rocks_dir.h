/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The store's directory as files: its lock, the names in it, and whether it holds a store at all.
 *
 * RocksDB takes a directory whose CURRENT file is lost for a new one and begins an empty store on top of the old data.
 */
#ifndef KV_STORAGE_ROCKS_DIR_H
#define KV_STORAGE_ROCKS_DIR_H

#include "base/status.h"

enum { ROCKS_NAME_SIZE = 32 }; /* of a file's name, with its NUL */

/**
 * Opens the directory PATH; the caller closes *RET_FD. Makes it, and its name durable, if it is missing and may be made. With LOCK no other
 * process may use the store until then. KV_NOT_FOUND, KV_REFUSED or KV_IO as in store_rocks_open.
 */
enum kv_status rocks_dir_open(const char *path, bool create_if_missing, bool lock, int *ret_fd, struct error *err);

/** KV_OK if the DIRECTORY at PATH holds a store, KV_NOT_FOUND if it never did. KV_CORRUPT: data without CURRENT. KV_IO. */
enum kv_status rocks_dir_find_store(int directory, const char *path, struct error *err);

/** Number and name of the MANIFEST that CURRENT names. KV_NOT_FOUND without CURRENT, KV_CORRUPT, or KV_IO with errno set. */
enum kv_status rocks_dir_manifest(int directory, uint64_t *ret_number, char ret_name[static ROCKS_NAME_SIZE]);

/** The numbers of the files of one kind, in ascending order. */
struct rocks_files {
	uint64_t *numbers;
	size_t count;
};

/** Fills the empty *RET with the files whose name is a number and SUFFIX. False with errno set. */
MUST_USE bool rocks_dir_list(int directory, const char *suffix, struct rocks_files *ret);
void rocks_files_release(struct rocks_files *files);

void rocks_file_name(uint64_t number, const char *suffix, char ret[static ROCKS_NAME_SIZE]);

/**
 * Removes the directory PATH from the file names in MESSAGE, in place, and returns MESSAGE. RocksDB puts the cause of an
 * error after a file's whole path, where struct error may have no room left.
 */
char *rocks_dir_strip(const char *path, char *message);

/**
 * Fills ERR with what to do about a damaged store and returns KV_CORRUPT. Acknowledged writes may be gone, and a node that
 * went on without them would break promises it made to others: it is replaced, not repaired.
 * KV_VERSION instead if WHAT shows that a newer RocksDB has written the store.
 */
enum kv_status rocks_dir_damaged(const char *path, const char *what, struct error *err);

#endif
