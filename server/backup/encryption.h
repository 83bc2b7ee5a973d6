/* SPDX-License-Identifier: Apache-2.0 */
/**
 * kvd --encrypt, --decrypt and --rotate-key: the commands that change how a data directory is encrypted.
 *
 * Each is atomic and may be repeated after a crash. They exclude each other by a lock on the data directory. Both
 * functions report on standard output and standard error and return the process's exit code: 0, 11 if they refuse and
 * nothing was changed, 1 after any other error.
 */
#ifndef KV_SERVER_ENCRYPTION_H
#define KV_SERVER_ENCRYPTION_H

#include "server/config/config.h"

/** Encrypts or decrypts the store of a stopped node with the key of storage.encryption_key_file. */
int encryption_convert(const struct config *config, bool encrypt);

/** Rewraps the data key, from the key in OLD_KEY_FILE to that of storage.encryption_key_file. The node may be running. */
int encryption_rotate(const struct config *config, const char *old_key_file);

#endif
