/* SPDX-License-Identifier: Apache-2.0 */
/* Objects in S3 or a server like it. */
#include <ctype.h>

#include "cli/objstore/backoff.h"
#include "cli/objstore/limits.h"
#include "cli/objstore/objstore.h"
#include "cli/objstore/s3_credentials.h"
#include "cli/objstore/s3_profile.h"
#include "cli/objstore/s3_xml.h"

enum { PREFIX_SIZE_MAX = 800, BUCKET_SIZE_MAX = 255 };

struct s3_store {
	struct objstore base;
	struct s3_http *http;
	struct s3_credentials *credentials;
	json_t *profile;  /* the options of `http` borrow from it */
	char *bucket_url; /* ends with a slash if the bucket is in the host name */
	char *prefix;     /* empty, or ends with a slash */
};

static struct s3_store *s3_of(struct objstore *s) { return container_of(s, struct s3_store, base); }

/* ---- Requests ---- */

static bool is_transient(long code, const char *name)
{
	return code / 100 == 2 || (code >= 500 && code != 501) || code == 408 || code == 429 ||
	       strcmp(name, "RequestTimeout") == 0 || strcmp(name, "OperationAborted") == 0 ||
	       strcmp(name, "XAmzContentSHA256Mismatch") == 0 || strcmp(name, "BadDigest") == 0 ||
	       strcmp(name, "ConditionalRequestConflict") == 0;
}

static enum kv_status explain_refusal(const struct s3_http_request *request, long code, struct slice reply,
				      struct error *err)
{
	CLEANUP(s3_xml_release) struct s3_xml document = {0};
	CLEANUP(buf_release) struct buf text = BUF_INIT;
	const char *words = s3_xml_parse(reply, &document) ? s3_xml_error(&document, &text) : "";
	const char *name = buf_cstr(&document.code), *advice = "";
	enum kv_status status = is_transient(code, name) ? KV_UNAVAILABLE : KV_IO;
	if (code == 507 || strstr(name, "QuotaExceeded")) {
		status = KV_NO_SPACE;
	} else if (strcmp(name, "ExpiredToken") == 0 || strcmp(name, "InvalidToken") == 0 ||
		   strcmp(name, "TokenRefreshRequired") == 0) {
		status = KV_DENIED;
		advice = "; use credentials that renew, or give new ones";
	} else if (code == 401 || code == 403) {
		status = KV_DENIED;
		advice = "; check the AWS_* variables and the bucket's policy";
	} else if (strcmp(name, "NoSuchBucket") == 0) {
		advice = "; create the bucket first";
	} else if (request->if_absent && (status == KV_IO || strcmp(name, "NotImplemented") == 0)) {
		status =
			KV_UNSUPPORTED; /* servers refuse the condition in many ways; any other cause recurs without it */
	} else if (code == 404) {
		status = KV_NOT_FOUND;
	} else if (code / 100 == 3 || strcmp(name, "AuthorizationHeaderMalformed") == 0) {
		advice = "; set AWS_REGION to the bucket's region";
	}
	return error_set(err, status, "HTTP %ld%.90s%s", code, words, advice);
}

/** A listing that was cut may come without a length, so only its parser notices. */
static bool is_whole_listing(struct slice reply)
{
	CLEANUP(s3_xml_release) struct s3_xml document = {0};
	return s3_xml_parse(reply, &document) && document.is_listing;
}

/** S3 sends its status before it has finished a write, so a failure can follow a 200. A body that was cut may have been one. */
static bool hides_error(const struct s3_http_request *request, struct slice reply)
{
	CLEANUP(s3_xml_release) struct s3_xml document = {0};
	if (strcmp(request->method, "GET") == 0 || reply.size == 0 || !memchr(reply.data, '<', reply.size))
		return false;
	return !s3_xml_parse(reply, &document) || document.code.size > 0;
}

/** KEYS get the credentials that it has sent, if any. */
static enum kv_status send_signed(struct s3_store *s, const struct s3_http_request *request, struct s3_keys *keys,
				  struct buf *reply, struct error *err)
{
	long code = 0;
	enum kv_status status = s3_credentials_get(s->credentials, keys, err);
	if (status == KV_OK)
		status = s3_http_send(s->http, request, keys, reply, &code, err);
	bool succeeded = code / 100 == 2 && !hides_error(request, buf_slice(reply));
	if (status != KV_OK || succeeded || (code == 412 && request->if_absent))
		return status;
	return explain_refusal(request, code, buf_slice(reply), err);
}

static enum kv_status attempt(struct s3_store *s, const struct s3_http_request *request, bool lists,
			      struct buf *reply, struct error *err)
{
	struct s3_keys keys = {0};
	enum kv_status status = send_signed(s, request, &keys, reply, err);
	if (status == KV_DENIED && keys.access[0] && s3_credentials_replace(s->credentials, &keys))
		status = send_signed(s, request, &keys, reply, err);
	if (status != KV_OK)
		return status;
	if (lists && !is_whole_listing(buf_slice(reply)))
		return error_set(err, KV_UNAVAILABLE, "the response is not a listing");
	return KV_OK;
}

/** All requests are idempotent. WHAT is the name of an object, or of a folder to list. */
static enum kv_status send_with_retries(struct s3_store *s, const struct s3_http_request *request, const char *what,
					struct buf *reply, struct error *err)
{
	struct error why;
	bool lists = what[strlen(what) - 1] == '/';
	enum kv_status status = attempt(s, request, lists, reply, &why);
	for (unsigned failures = 1; status == KV_UNAVAILABLE && failures < S3_ATTEMPTS; failures++)
		status = backoff_sleep(backoff_ms(failures)) ? attempt(s, request, lists, reply, &why)
							     : error_set(&why, KV_CLOSED, "interrupted");
	return status == KV_OK ? KV_OK
			       : error_set(err, status, "S3 %s %.70s: %.155s", request->method, what, why.message);
}

static enum kv_status send_for_object(struct objstore *store, struct s3_http_request request, const char *name,
				      struct buf *reply, struct error *err)
{
	CLEANUP(buf_release) struct buf url = BUF_INIT;
	struct s3_store *s = s3_of(store);
	bool has_slash = s->bucket_url[strlen(s->bucket_url) - 1] == '/';
	buf_printf(&url, "%s%s%s%s", s->bucket_url, has_slash ? "" : "/", s->prefix, name);
	request.url = buf_cstr(&url);
	return send_with_retries(s, &request, name, reply, err);
}

static enum kv_status s3_put(struct objstore *s, const char *name, struct slice bytes, bool if_absent,
			     struct error *err)
{
	CLEANUP(buf_release) struct buf reply = BUF_INIT;
	struct s3_http_request request = {.method = "PUT", .body = bytes, .if_absent = if_absent};
	enum kv_status status = send_for_object(s, request, name, &reply, err);
	request.if_absent = false;
	return status == KV_UNSUPPORTED ? send_for_object(s, request, name, &reply, err) : status;
}

static enum kv_status s3_get(struct objstore *s, const char *name, size_t size_max, struct buf *out,
			     struct error *err)
{
	return send_for_object(s, (struct s3_http_request){.method = "GET", .reply_size_max = size_max}, name, out,
			       err);
}

static enum kv_status s3_remove(struct objstore *s, const char *name, struct error *err)
{
	CLEANUP(buf_release) struct buf reply = BUF_INIT;
	enum kv_status status = send_for_object(s, (struct s3_http_request){.method = "DELETE"}, name, &reply, err);
	return status == KV_NOT_FOUND ? KV_OK : status;
}

/* ---- Listing ---- */

struct objstore_s3_page {
	const char *prefix;
	const struct objstore_range *range;
	struct objstore_listing *out;
	bool past_range;
};

static void on_object(void *arg, const char *key, uint64_t size)
{
	struct objstore_s3_page *page = arg;
	if (strncmp(key, page->prefix, strlen(page->prefix)) != 0)
		return;
	const char *name = key + strlen(page->prefix);
	objstore_listing_add(page->out, page->range, name, size);
	page->past_range |= page->range->before && strcmp(name, page->range->before) >= 0;
}

/** The parameters are in alphabetical order. */
static const char *listing_url(const struct s3_store *s, const struct objstore_range *range, const char *token,
			       struct buf *out)
{
	buf_clear(out);
	buf_printf(out, "%s?", s->bucket_url);
	if (*token) {
		buf_append_str(out, "continuation-token=");
		s3_http_escape(out, token);
		buf_append_str(out, "&");
	}
	buf_append_str(out, "list-type=2&prefix=");
	s3_http_escape(out, s->prefix);
	s3_http_escape(out, range->folder);
	if (range->after && !*token) {
		buf_append_str(out, "&start-after=");
		s3_http_escape(out, s->prefix);
		s3_http_escape(out, range->after);
	}
	return buf_cstr(out);
}

static enum kv_status s3_list(struct objstore *store, const struct objstore_range *range,
			      struct objstore_listing *out, struct error *err)
{
	CLEANUP(buf_release) struct buf url = BUF_INIT, reply = BUF_INIT, token = BUF_INIT;
	struct s3_store *s = s3_of(store);
	struct objstore_s3_page page = {.prefix = s->prefix, .range = range, .out = out};
	for (;;) {
		CLEANUP(s3_xml_release) struct s3_xml document = {.on_object = on_object, .arg = &page};
		const struct s3_http_request request = {.method = "GET",
							.url = listing_url(s, range, buf_cstr(&token), &url),
							.reply_size_max = S3_LISTING_SIZE_MAX};
		enum kv_status status = send_with_retries(s, &request, range->folder, &reply, err);
		if (status != KV_OK)
			return status;
		bool parsed = s3_xml_parse(buf_slice(&reply), &document);
		if (parsed && (!document.truncated || page.past_range))
			return KV_OK;
		if (document.next_token.size == 0 ||
		    slice_equal(buf_slice(&document.next_token), buf_slice(&token)))
			return error_set(
				err, KV_IO,
				"the S3 server cut the listing of %s short and gave no new continuation token; "
				"it must support ListObjectsV2",
				range->folder);
		buf_clear(&token);
		buf_append_slice(&token, buf_slice(&document.next_token));
	}
}

/* ---- Opening ---- */

static void s3_close(struct objstore *store)
{
	struct s3_store *s = s3_of(store);
	s3_credentials_free(s->credentials);
	s3_http_free(s->http);
	json_decref(s->profile);
	free(s->bucket_url);
	free(s->prefix);
	free(s);
}

/** True if TEXT has only ASCII letters, digits and OTHERS. */
static bool is_made_of(struct slice text, const char *others)
{
	for (size_t i = 0; i < text.size; i++) {
		if (text.data[i] >= 0x80 || !(isalnum(text.data[i]) || strchr(others, text.data[i])))
			return false;
	}
	return true;
}

static enum kv_status read_options(const json_t *profile, struct s3_http_options *o, struct error *err)
{
	const char *region = s3_profile_setting(profile, "AWS_REGION", "AWS_DEFAULT_REGION", "region");
	o->region = region ? region : "us-east-1";
	o->ca_file = s3_profile_setting(profile, "AWS_CA_BUNDLE", NULL, "ca_bundle");
	o->sse = s3_profile_variable("KVCTL_S3_SSE", NULL);
	o->sse_key = s3_profile_variable("KVCTL_S3_SSE_KMS_KEY_ID", NULL);
	bool kms = o->sse && (strcmp(o->sse, "aws:kms") == 0 || strcmp(o->sse, "aws:kms:dsse") == 0);
	if (!is_made_of(slice_str(o->region), "-_"))
		return error_set(err, KV_INVALID, "AWS_REGION must be the name of a region, like eu-west-1");
	if (o->sse && !kms && strcmp(o->sse, "AES256") != 0)
		return error_set(err, KV_INVALID, "KVCTL_S3_SSE must be AES256, aws:kms or aws:kms:dsse");
	if (o->sse_key && !(kms && is_made_of(slice_str(o->sse_key), "-_.:/")))
		return error_set(
			err, KV_INVALID,
			"KVCTL_S3_SSE_KMS_KEY_ID must be the ID, alias or ARN of a key, and needs KVCTL_S3_SSE=aws:kms");
	return KV_OK;
}

static const char *domain_of(const char *region)
{
	return strncmp(region, "cn-", 3) == 0 ? "amazonaws.com.cn" : "amazonaws.com";
}

/** Appends the URL of SERVICE, with a slash at its end. ENDPOINT is NULL for Amazon's. */
static enum kv_status locate_service(const char *service, const char *endpoint, const char *region, struct buf *out,
				     struct error *err)
{
	if (!endpoint) {
		buf_printf(out, "https://%s.%s.%s", service, region, domain_of(region));
	} else if ((strncmp(endpoint, "http://", 7) == 0 || strncmp(endpoint, "https://", 8) == 0) &&
		   is_made_of(slice_str(endpoint), "-_.:/[]") && !strchr(":/", strstr(endpoint, "//")[2])) {
		buf_append_str(out, endpoint);
	} else {
		return error_set(err, KV_INVALID, "AWS_ENDPOINT_URL must be like https://%s.example.com:9000",
				 service);
	}
	while (out->data[out->size - 1] == '/')
		out->size--;
	buf_append_str(out, "/");
	return KV_OK;
}

/** Another server is addressed by path, and so is a bucket whose name cannot be one label of a host name. */
static enum kv_status locate_bucket(const json_t *profile, struct slice bucket, const char *region, struct buf *out,
				    struct error *err)
{
	const char *endpoint =
		s3_profile_setting(profile, "AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL", "endpoint_url");
	if (!endpoint && s3_profile_text(profile, "services"))
		return error_set(err, KV_INVALID,
				 "kvctl does not read the services of a profile; set AWS_ENDPOINT_URL");
	if (!endpoint && is_made_of(bucket, "-")) {
		buf_printf(out, "https://%.*s.s3.%s.%s/", (int)bucket.size, (const char *)bucket.data, region,
			   domain_of(region));
		return KV_OK;
	}
	enum kv_status status = locate_service("s3", endpoint, region, out, err);
	buf_append_slice(out, bucket);
	return status;
}

/** A path is sent and signed as it is, so a prefix must need no escaping. */
static bool is_prefix(const char *prefix)
{
	return strlen(prefix) <= PREFIX_SIZE_MAX && is_made_of(slice_str(prefix), "-_./") && prefix[0] != '/' &&
	       !strstr(prefix, "//") && !strstr(prefix, "./");
}

enum kv_status objstore_s3_open(const char *location, unsigned stall_ms, struct objstore **ret, struct error *err)
{
	CLEANUP(buf_release) struct buf url = BUF_INIT, sts_url = BUF_INIT, prefix = BUF_INIT;
	CLEANUP(json_release) json_t *profile = json_object();
	struct slice bucket = slice_of(location, strcspn(location, "/"));
	buf_append_str(&prefix, location + bucket.size + (location[bucket.size] == '/'));
	if (prefix.size > 0 && prefix.data[prefix.size - 1] != '/')
		buf_append_str(&prefix, "/");
	if (!isalnum((unsigned char)location[0]) || bucket.size > BUCKET_SIZE_MAX || !is_made_of(bucket, "-_.") ||
	    !is_prefix(buf_cstr(&prefix)))
		return error_set(
			err, KV_INVALID,
			"\"s3://%.90s\" is not like s3://bucket/prefix; use letters, digits, '-', '_' and '.', "
			"with single slashes between the parts",
			location);
	struct s3_http_options options = {.stall_ms = stall_ms};
	struct s3_http *http = NULL;
	enum kv_status status = s3_credentials_are_fixed() ? KV_OK : s3_profile_load(profile, err);
	const char *sts = s3_profile_setting(profile, "AWS_ENDPOINT_URL_STS", "AWS_ENDPOINT_URL", "endpoint_url");
	if (status == KV_OK)
		status = read_options(profile, &options, err);
	if (status == KV_OK)
		status = locate_bucket(profile, bucket, options.region, &url, err);
	if (status == KV_OK && !s3_credentials_are_fixed())
		status = locate_service("sts", sts, options.region, &sts_url, err);
	if (status == KV_OK)
		status = s3_http_new(&options, &http, err);
	if (status != KV_OK)
		return status;
	struct s3_store *s = xmalloc(sizeof *s);
	*s = (struct s3_store){
		.base = {.put = s3_put, .get = s3_get, .list = s3_list, .remove = s3_remove, .close = s3_close},
		.http = http,
		.credentials = s3_credentials_new(http, buf_cstr(&sts_url)),
		.profile = json_incref(profile),
		.bucket_url = xstrdup(buf_cstr(&url)),
		.prefix = xstrdup(buf_cstr(&prefix))};
	*ret = &s->base;
	return KV_OK;
}
