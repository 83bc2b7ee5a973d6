/* SPDX-License-Identifier: Apache-2.0 */
#include <time.h>

#include "cli/objstore/digest.h"
#include "cli/objstore/s3_sign.h"

#define ALGORITHM "AWS4-HMAC-SHA256"

struct url_parts {
	struct slice host, path, query;
};

static struct url_parts split_url(const char *url)
{
	const char *scheme_end = strstr(url, "://");
	KV_ASSERT(scheme_end);
	const char *host = scheme_end + 3, *path = strchr(host, '/');
	KV_ASSERT(path);
	const char *end = path + strcspn(path, "?");
	return (struct url_parts){.host = slice_of(host, (size_t)(path - host)),
				  .path = slice_of(path, (size_t)(end - path)),
				  .query = slice_str(end + (*end == '?'))};
}

/** The headers that are signed, as the canonical request lists them and as they are sent. */
struct signed_headers {
	struct buf names, canonical;
	struct buf *lines;
};

/** Call it in the order of the names. */
static void add_header(struct signed_headers *h, const char *name, struct slice value)
{
	buf_printf(&h->names, "%s%s", h->names.size > 0 ? ";" : "", name);
	buf_printf(&h->canonical, "%s:%.*s\n", name, (int)value.size, (const char *)value.data);
	buf_printf(h->lines, "%s: %.*s", name, (int)value.size, (const char *)value.data);
	buf_append_u8(h->lines, 0);
}

/** The key is the secret, narrowed by each part of the scope in turn. */
static struct digest sign_text(const struct s3_http_options *options, const struct s3_keys *keys, const char *day,
			       struct slice text)
{
	CLEANUP(buf_release) struct buf secret = BUF_INIT;
	buf_printf(&secret, "AWS4%s", keys->secret);
	struct digest key = digest_keyed(buf_slice(&secret), slice_str(day));
	const struct slice rest[] = {slice_str(options->region), slice_str("s3"), slice_str("aws4_request"), text};
	for (size_t i = 0; i < ARRAY_SIZE(rest); i++)
		key = digest_keyed(slice_of(key.bytes, sizeof key.bytes), rest[i]);
	return key;
}

static const char *hash_of(struct slice bytes, char ret[DIGEST_TEXT_ROOM])
{
	struct digest digest = digest_of(bytes);
	digest_format(&digest, ret);
	return ret;
}

void s3_sign(const struct s3_http_options *options, const struct s3_keys *keys,
	     const struct s3_http_request *request, usec_t wall_us, struct buf *out)
{
	char stamp[sizeof "20130524T000000Z"], day[sizeof "20130524"];
	time_t seconds = (time_t)(wall_us / USEC_PER_SEC);
	struct tm parts;
	bool dated = gmtime_r(&seconds, &parts) && strftime(stamp, sizeof stamp, "%Y%m%dT%H%M%SZ", &parts) > 0 &&
		     strftime(day, sizeof day, "%Y%m%d", &parts) > 0;
	KV_ASSERT(dated);

	char payload[DIGEST_TEXT_ROOM], hex[DIGEST_TEXT_ROOM];
	struct url_parts url = split_url(request->url);
	struct signed_headers headers = {.names = BUF_INIT, .canonical = BUF_INIT, .lines = out};
	CLEANUP(buf_release) struct buf md5 = BUF_INIT;
	bool stores = strcmp(request->method, "PUT") == 0;
	/* Object Lock needs a checksum. Unlike x-amz-checksum-*, every server knows this one. */
	if (stores && digest_append_md5(&md5, request->body))
		add_header(&headers, "content-md5", buf_slice(&md5));
	add_header(&headers, "host", url.host);
	if (request->if_absent)
		add_header(&headers, "if-none-match", slice_str("*"));
	add_header(&headers, "x-amz-content-sha256", slice_str(hash_of(request->body, payload)));
	add_header(&headers, "x-amz-date", slice_str(stamp));
	if (keys->token[0])
		add_header(&headers, "x-amz-security-token", slice_str(keys->token));
	if (stores && options->sse)
		add_header(&headers, "x-amz-server-side-encryption", slice_str(options->sse));
	if (stores && options->sse_key)
		add_header(&headers, "x-amz-server-side-encryption-aws-kms-key-id", slice_str(options->sse_key));

	CLEANUP(buf_release) struct buf canonical = BUF_INIT, scope = BUF_INIT, text = BUF_INIT;
	buf_printf(&canonical, "%s\n%.*s\n%.*s\n%s\n%s\n%s", request->method, (int)url.path.size,
		   (const char *)url.path.data, (int)url.query.size, (const char *)url.query.data,
		   buf_cstr(&headers.canonical), buf_cstr(&headers.names), payload);
	buf_printf(&scope, "%s/%s/s3/aws4_request", day, options->region);
	buf_printf(&text, ALGORITHM "\n%s\n%s\n%s", stamp, buf_cstr(&scope), hash_of(buf_slice(&canonical), hex));
	struct digest signature = sign_text(options, keys, day, buf_slice(&text));
	digest_format(&signature, hex);
	buf_printf(out, "Authorization: " ALGORITHM " Credential=%s/%s, SignedHeaders=%s, Signature=%s",
		   keys->access, buf_cstr(&scope), buf_cstr(&headers.names), hex);
	buf_append_u8(out, 0);
	buf_release(&headers.names);
	buf_release(&headers.canonical);
}
