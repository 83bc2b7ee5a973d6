/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The file of `kvctl watch --cursor-file`: one line with a cursor in base64. It is replaced atomically, so after a crash
 * it holds the old cursor or the new one. A damaged file is an error, because starting afresh would skip events.
 */
#ifndef KV_CLI_DATA_CURSOR_FILE_H
#define KV_CLI_DATA_CURSOR_FILE_H

#include "base/buf.h"
#include "base/status.h"

/** Appends the cursor to OUT, or nothing if the file does not exist. KV_IO, KV_INVALID. */
enum kv_status cursor_file_load(const char *path, struct buf *out, struct error *err);

/** KV_IO; the file is then unchanged. */
enum kv_status cursor_file_save(const char *path, struct slice cursor, struct error *err);

#endif
