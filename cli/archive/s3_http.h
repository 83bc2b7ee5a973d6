/* SPDX-License-Identifier: Apache-2.0 */
/**
 * One attempt at a signed HTTP request (s3_sign.h), through libcurl.
 *
 * libcurl is loaded at the first use, because it brings some thirty libraries that would slow down every start of kvctl. Redirects are
 * not followed. Any number of threads may share a client, which keeps their connections open.
 */
#ifndef KV_CLI_ARCHIVE_S3_HTTP_H
#define KV_CLI_ARCHIVE_S3_HTTP_H

#include "base/buf.h"
#include "base/status.h"

/** The texts are borrowed for the life of the client. */
struct s3_http_options {
	const char *region, *access_key, *secret_key;
	const char *session_token, *ca_file; /* NULL: none */
	unsigned stall_ms;
};

struct s3_http_request {
	const char *method; /* GET, PUT or DELETE */
	const char
		*url; /* it is signed as it is, so its path needs no escaping and its query is sorted and escaped */
	struct slice body;
	size_t reply_size_max;
};

struct s3_http;

/** KV_IO: libcurl is not installed. */
MUST_USE enum kv_status s3_http_new(const struct s3_http_options *options, struct s3_http **ret, struct error *err);
void s3_http_free(struct s3_http *h);

/**
 * KV_OK: a whole response arrived, with any HTTP status, and REPLY holds its body. KV_UNAVAILABLE: another attempt may succeed.
 * KV_TOO_LARGE: the body exceeds the limit. KV_CLOSED: Ctrl-C. KV_IO: a certificate or the URL is not valid.
 */
MUST_USE enum kv_status s3_http_send(struct s3_http *h, const struct s3_http_request *request, struct buf *reply,
				     long *ret_code, struct error *err);

#endif
