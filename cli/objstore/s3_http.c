/* SPDX-License-Identifier: Apache-2.0 */
#include <ctype.h>
#include <curl/curl.h>
#include <dlfcn.h>
#include <pthread.h>

#include "base/clock.h"
#include "base/machine.h"
#include "cli/objstore/s3_http.h"
#include "cli/objstore/s3_sign.h"
#include "cli/text/interrupt.h"

#define LIBCURL "libcurl.so.4"

enum { IDLE_MAX = 8, ERROR_BODY_SIZE_MAX = 64 << 10 };

/* ---- Loading libcurl ---- */

/* clang-format off */
#define FUNCTIONS(X) \
	X(global_init) X(easy_init) X(easy_setopt) X(easy_perform) X(easy_getinfo) X(easy_reset) X(easy_cleanup) \
	X(easy_strerror) X(slist_append) X(slist_free_all)
/* clang-format on */

static struct {
#define POINTER(name) __typeof__(curl_##name) *name; /* NOLINT(bugprone-macro-parentheses): a declarator */
	FUNCTIONS(POINTER)
#undef POINTER
	bool loaded;
} curl;

static void load_curl(void)
{
	void *library = dlopen(LIBCURL, RTLD_NOW | RTLD_LOCAL);
	bool complete = library != NULL;
#define LOOK_UP(name) complete = complete && (curl.name = dlsym(library, "curl_" #name)) != NULL;
	FUNCTIONS(LOOK_UP)
#undef LOOK_UP
	curl.loaded = complete && curl.global_init(CURL_GLOBAL_DEFAULT) == CURLE_OK;
}

/* ---- Connections ---- */

struct s3_http {
	struct s3_http_options options;
	pthread_mutex_t lock;
	CURL *idle[IDLE_MAX]; /* under lock; each keeps its connection */
	size_t idle_count;
};

enum kv_status s3_http_new(const struct s3_http_options *options, struct s3_http **ret, struct error *err)
{
	static pthread_once_t once = PTHREAD_ONCE_INIT;
	pthread_once(&once, load_curl);
	if (!curl.loaded)
		return error_set(err, KV_IO,
				 "S3 needs " LIBCURL ", which cannot be loaded; install the package libcurl4");
	struct s3_http *h = xcalloc(1, sizeof *h);
	h->options = *options;
	pthread_mutex_init(&h->lock, NULL);
	*ret = h;
	return KV_OK;
}

void s3_http_free(struct s3_http *h)
{
	for (size_t i = 0; i < h->idle_count; i++)
		curl.easy_cleanup(h->idle[i]);
	pthread_mutex_destroy(&h->lock);
	free(h);
}

static CURL *take_handle(struct s3_http *h)
{
	pthread_mutex_lock(&h->lock);
	CURL *handle = h->idle_count > 0 ? h->idle[--h->idle_count] : curl.easy_init();
	pthread_mutex_unlock(&h->lock);
	KV_ASSERT(handle);
	return handle;
}

static void give_handle(struct s3_http *h, CURL *handle)
{
	curl.easy_reset(handle);
	pthread_mutex_lock(&h->lock);
	if (h->idle_count < IDLE_MAX)
		h->idle[h->idle_count++] = handle;
	else
		curl.easy_cleanup(handle);
	pthread_mutex_unlock(&h->lock);
}

/* ---- A request ---- */

struct transfer {
	struct buf *reply;
	size_t reply_size_max;
	curl_off_t moved; /* bytes, in both directions */
	usec_t moved_us, stall_us;
	char message[CURL_ERROR_SIZE];
};

static size_t on_data(char *data, size_t size, size_t count, void *arg)
{
	struct transfer *t = arg;
	if (t->reply->size + size * count > t->reply_size_max)
		return 0;
	buf_append(t->reply, data, size * count);
	return size * count;
}

/** libcurl calls it at least once a second. Anything but 0 ends the transfer. */
static int on_progress(void *arg, curl_off_t down_total, curl_off_t down, curl_off_t up_total, curl_off_t up)
{
	struct transfer *t = arg;
	if (down + up != t->moved) {
		t->moved = down + up;
		t->moved_us = clock_mono_us();
	}
	return interrupt_pending() || clock_mono_us() - t->moved_us > t->stall_us;
}

static struct curl_slist *make_headers(const struct s3_http *h, const struct s3_http_request *request,
				       const struct s3_keys *keys)
{
	CLEANUP(buf_release) struct buf lines = BUF_INIT;
	struct curl_slist *headers = NULL;
	s3_sign(&h->options, keys, request, clock_wall_us(), &lines);
	if (request->body.size > 0)
		buf_append_str(&lines, "Content-Type: application/octet-stream");
	const char *all = buf_cstr(&lines);
	for (size_t at = 0; at < lines.size; at += strlen(all + at) + 1) {
		headers = curl.slist_append(headers, all + at);
		KV_ASSERT(headers);
	}
	return headers;
}

static void set_request(CURL *handle, const struct s3_http_request *request, struct transfer *t)
{
	curl.easy_setopt(handle, CURLOPT_URL, request->url);
	curl.easy_setopt(handle, CURLOPT_CUSTOMREQUEST, request->method);
	if (request->body.size > 0) {
		curl.easy_setopt(handle, CURLOPT_POSTFIELDSIZE_LARGE, (curl_off_t)request->body.size);
		curl.easy_setopt(handle, CURLOPT_POSTFIELDS, request->body.data);
	}
	curl.easy_setopt(handle, CURLOPT_USERAGENT, "kvctl/" KVD_VERSION);
	curl.easy_setopt(handle, CURLOPT_NOSIGNAL, 1L);
	curl.easy_setopt(handle, CURLOPT_CONNECTTIMEOUT_MS, (long)(t->stall_us / USEC_PER_MSEC));
	curl.easy_setopt(handle, CURLOPT_ERRORBUFFER, t->message);
	curl.easy_setopt(handle, CURLOPT_WRITEFUNCTION, on_data);
	curl.easy_setopt(handle, CURLOPT_WRITEDATA, t);
	curl.easy_setopt(handle, CURLOPT_XFERINFOFUNCTION, on_progress);
	curl.easy_setopt(handle, CURLOPT_XFERINFODATA, t);
	curl.easy_setopt(handle, CURLOPT_NOPROGRESS, 0L);
}

static enum kv_status translate(CURLcode result, const struct transfer *t, struct error *err)
{
	const char *message = t->message[0] ? t->message : curl.easy_strerror(result);
	switch (result) {
	case CURLE_OK:
		return KV_OK;
	case CURLE_WRITE_ERROR:
		return error_set(err, KV_TOO_LARGE, "the response is too large");
	case CURLE_ABORTED_BY_CALLBACK:
		if (interrupt_pending())
			return error_set(err, KV_CLOSED, "interrupted");
		return error_set(err, KV_UNAVAILABLE, "the transfer stalled for %llu ms",
				 (unsigned long long)(t->stall_us / USEC_PER_MSEC));
	case CURLE_PEER_FAILED_VERIFICATION:
		return error_set(err, KV_IO, "%.140s; name the CA's file in AWS_CA_BUNDLE", message);
	case CURLE_URL_MALFORMAT:
	case CURLE_SSL_CACERT_BADFILE:
		return error_set(err, KV_IO, "%.200s", message);
	default:
		return error_set(err, KV_UNAVAILABLE, "%.200s", message);
	}
}

/** LOCATION gets the target of a redirect. */
static enum kv_status send_once(struct s3_http *h, const struct s3_http_request *request,
				const struct s3_keys *keys, struct buf *reply, struct buf *location, long *ret_code,
				struct error *err)
{
	struct transfer t = {.reply = reply,
			     .reply_size_max = MAX(request->reply_size_max, (size_t)ERROR_BODY_SIZE_MAX),
			     .stall_us = h->options.stall_ms * USEC_PER_MSEC};
	struct curl_slist *headers = keys ? make_headers(h, request, keys) : NULL;
	CURL *handle = take_handle(h);
	buf_clear(reply);
	set_request(handle, request, &t);
	curl.easy_setopt(handle, CURLOPT_HTTPHEADER, headers);
	const char *ca_file = h->options.ca_file ? h->options.ca_file : machine_ca_file();
	if (ca_file)
		curl.easy_setopt(handle, CURLOPT_CAINFO, ca_file);
	t.moved_us = clock_mono_us();
	CURLcode result = curl.easy_perform(handle);
	curl.easy_getinfo(handle, CURLINFO_RESPONSE_CODE, ret_code);
	char *target = NULL;
	curl.easy_getinfo(handle, CURLINFO_REDIRECT_URL, &target);
	buf_append_str(location, target ? target : "");
	give_handle(h, handle);
	curl.slist_free_all(headers);
	return translate(result, &t, err);
}

/** A redirect must not drop TLS: the request has a session token, and perhaps plain data. */
static bool may_follow(const char *from, const char *to)
{
	bool plain =
		strncmp(from, "http://", strlen("http://")) == 0 && strncmp(to, "http://", strlen("http://")) == 0;
	return (plain || strncmp(to, "https://", strlen("https://")) == 0) && strchr(strstr(to, "//") + 2, '/');
}

enum kv_status s3_http_send(struct s3_http *h, const struct s3_http_request *request, const struct s3_keys *keys,
			    struct buf *reply, long *ret_code, struct error *err)
{
	CLEANUP(buf_release) struct buf url = BUF_INIT;
	struct s3_http_request next = *request;
	for (unsigned redirects = 0; redirects <= S3_REDIRECTS_MAX; redirects++) {
		CLEANUP(buf_release) struct buf location = BUF_INIT;
		enum kv_status status = send_once(h, &next, keys, reply, &location, ret_code, err);
		if (status != KV_OK || *ret_code != 307 || !keys)
			return status;
		/* The query stays, since it is in the form that a signature needs. */
		location.size = strcspn(buf_cstr(&location), "?#");
		if (!may_follow(next.url, buf_cstr(&location)))
			return error_set(err, KV_IO,
					 "HTTP 307 without an https:// location; check AWS_ENDPOINT_URL");
		buf_clear(&url);
		buf_printf(&url, "%s%s", buf_cstr(&location), request->url + strcspn(request->url, "?"));
		next.url = buf_cstr(&url);
	}
	return error_set(err, KV_IO, "too many redirects; check AWS_ENDPOINT_URL and AWS_REGION");
}

void s3_http_escape(struct buf *out, const char *text)
{
	for (const unsigned char *at = (const unsigned char *)text; *at; at++) {
		if (*at < 0x80 && (isalnum(*at) || strchr("-_.~", *at)))
			buf_append_u8(out, *at);
		else
			buf_printf(out, "%%%02X", *at);
	}
}
