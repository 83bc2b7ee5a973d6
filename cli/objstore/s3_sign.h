/* SPDX-License-Identifier: Apache-2.0 */
/**
 * AWS Signature Version 4, by which an S3 server knows who sent a request and that nobody changed it.
 *
 * libcurl can sign too, but Debian 13's version (8.14) signs an escaped '+' in a query as a space. Continuation tokens have those.
 */
#ifndef KV_CLI_OBJSTORE_S3_SIGN_H
#define KV_CLI_OBJSTORE_S3_SIGN_H

#include "base/types.h"
#include "cli/objstore/s3_http.h"

/** Appends the header lines that sign REQUEST at the time WALL_US, and all that are signed. Each ends with a zero byte. It cannot fail. */
void s3_sign(const struct s3_http_options *options, const struct s3_keys *keys,
	     const struct s3_http_request *request, usec_t wall_us, struct buf *out);

#endif
