/* SPDX-License-Identifier: Apache-2.0 */
/** Runs a profile's credential_process: a program that prints credentials. Stateless; any thread. */
#ifndef KV_CLI_OBJSTORE_S3_PROCESS_H
#define KV_CLI_OBJSTORE_S3_PROCESS_H

#include "base/buf.h"
#include "base/status.h"

/**
 * Runs COMMAND without a shell, and appends its output to OUT. KV_INVALID: it cannot be started. KV_DENIED: it failed, or was killed
 * for exceeding a limit. KV_CLOSED: Ctrl-C. No message repeats its arguments or its output, which may be secret.
 */
enum kv_status s3_process_run(const char *command, struct buf *out, struct error *err);

#endif
