/* SPDX-License-Identifier: Apache-2.0 */
/**
 * One attempt at a signed HTTP request (s3_sign.h), through libcurl.
 *
 * libcurl is loaded at the first use, because it brings some thirty libraries that would slow down every start of kvctl. A temporary
 * redirect (307) is signed again for its new host. Any number of threads may share a client, which keeps their connections open.
 */
#ifndef KV_CLI_OBJSTORE_S3_HTTP_H
#define KV_CLI_OBJSTORE_S3_HTTP_H

#include "base/buf.h"
#include "base/status.h"
#include "cli/objstore/limits.h"

/** The texts are borrowed for the life of the client. */
struct s3_http_options {
	const char *region;
	const char *ca_file, *sse, *sse_key; /* NULL: none */
	unsigned stall_ms;
};

/** Padded with zeros. */
struct s3_keys {
	char access[S3_KEY_ROOM], secret[S3_KEY_ROOM];
	char token[S3_TOKEN_ROOM]; /* may be empty */
};

struct s3_http_request {
	const char *method; /* GET, PUT or DELETE, or the POST of a form */
	const char
		*url; /* it is signed as it is, so its path needs no escaping and its query is sorted and escaped */
	struct slice body;
	bool if_absent;
	size_t reply_size_max;
};

struct s3_http;

/** KV_IO: libcurl is not installed. */
enum kv_status s3_http_new(const struct s3_http_options *options, struct s3_http **ret, struct error *err);
void s3_http_free(struct s3_http *h);

/**
 * KV_OK: a whole response arrived, with any HTTP status, and REPLY holds its body. KV_UNAVAILABLE: another attempt may succeed.
 * KV_TOO_LARGE: the body exceeds the limit. KV_CLOSED: Ctrl-C. KV_IO: a certificate, the URL or a redirect is not valid.
 * Without KEYS, the request is neither signed nor redirected.
 */
enum kv_status s3_http_send(struct s3_http *h, const struct s3_http_request *request, const struct s3_keys *keys,
			    struct buf *reply, long *ret_code, struct error *err);

/** Percent-encodes TEXT as the canonical query of a signature does. */
void s3_http_escape(struct buf *out, const char *text);

#endif
