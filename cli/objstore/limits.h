/* SPDX-License-Identifier: Apache-2.0 */
/** The limits of the S3 client and of its retries. docs/reference/archive.md lists them. */
#ifndef KV_CLI_OBJSTORE_LIMITS_H
#define KV_CLI_OBJSTORE_LIMITS_H

enum {
	S3_ATTEMPTS = 8,
	S3_LISTING_SIZE_MAX = 16 << 20, /* of one page */
	S3_REDIRECTS_MAX = 5,
	S3_KEY_ROOM = 1024,
	S3_TOKEN_ROOM = 16 << 10,
	S3_CREDENTIALS_SIZE_MAX = 64 << 10, /* of a web identity token, and of what STS or a process returns */
	S3_CREDENTIALS_PROCESS_MS = 60000,
	S3_CREDENTIALS_RETRY_MS = 30000, /* after a failed renewal, while the old ones are valid */
	BACKOFF_MS_FIRST = 50,
	BACKOFF_MS_MAX = 5000,
};

#endif
