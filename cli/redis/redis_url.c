/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/redis/redis_url.h"

#include <ctype.h>

#include "base/decimal.h"

enum { PORT_DEFAULT = 6379 };

static const char scheme[] = "redis://", tls_scheme[] = "rediss://";

static bool begins_with(const char *text, const char *name) { return strncasecmp(text, name, strlen(name)) == 0; }

bool redis_url_is(const char *text) { return begins_with(text, scheme) || begins_with(text, tls_scheme); }

/** A percent sign without two hexadecimal digits stands for itself. */
static void append_decoded(struct buf *out, const char *at, const char *end)
{
	for (; at < end; at++) {
		if (*at != '%' || end - at < 3 || !isxdigit((uint8_t)at[1]) || !isxdigit((uint8_t)at[2])) {
			buf_append_u8(out, (uint8_t)*at);
			continue;
		}
		const char digits[] = {at[1], at[2], '\0'};
		buf_append_u8(out, (uint8_t)strtoul(digits, NULL, 16));
		at += 2;
	}
}

/** As in redis-cli, a single word is the password. */
static void take_credentials(const char *at, const char *end, struct redis_url *url)
{
	const char *colon = memchr(at, ':', (size_t)(end - at));
	if (colon)
		append_decoded(&url->user, at, colon);
	append_decoded(&url->password, colon ? colon + 1 : at, end);
}

static bool is_number(const char *at, size_t size, int64_t least, int64_t most, int64_t *ret)
{
	return decimal_parse(slice_of(at, size), ret) && *ret >= least && *ret <= most;
}

static char *decoded(const char *at, const char *end)
{
	struct buf text = BUF_INIT;
	append_decoded(&text, at, end);
	buf_append_u8(&text, 0);
	return (char *)text.data;
}

/** AT is at the question mark, or at the end. */
static enum kv_status take_parameters(const char *at, struct redis_url *url, struct error *err)
{
	while (*at++) {
		const char *end = at + strcspn(at, "&");
		char **file = begins_with(at, "ssl_ca_certs=")   ? &url->ca_file
			      : begins_with(at, "ssl_certfile=") ? &url->cert_file
			      : begins_with(at, "ssl_keyfile=")  ? &url->key_file
								 : NULL;
		if (!url->tls || !file || *file)
			return error_set(
				err, KV_INVALID,
				"only rediss:// takes parameters: ssl_ca_certs, ssl_certfile and ssl_keyfile, each once");
		*file = decoded(at + strcspn(at, "=") + 1, end);
		at = end;
	}
	return KV_OK;
}

enum kv_status redis_url_parse(const char *text, struct redis_url *ret, struct error *err)
{
	KV_ASSERT(redis_url_is(text));
	ret->tls = begins_with(text, tls_scheme);
	const char *at = text + strlen(ret->tls ? tls_scheme : scheme), *sign = strrchr(at, '@');
	if (sign) {
		take_credentials(at, sign, ret);
		at = sign + 1;
	}
	bool brackets = *at == '[' && strchr(at, ']');
	size_t size = brackets ? strcspn(++at, "]") : strcspn(at, ":/?");
	ret->host = strndup(at, size);
	KV_ASSERT(ret->host);
	at += size + brackets;
	int64_t port = PORT_DEFAULT, database = 0;
	if (*at == ':') {
		size = strcspn(++at, "/?");
		if (!is_number(at, size, 1, UINT16_MAX, &port))
			return error_set(err, KV_INVALID, "the port in the URL must be a number from 1 to 65535");
		at += size;
	}
	size = strcspn(at, "?");
	if (!*ret->host || (size > 0 && *at != '/') ||
	    (size > 1 && !is_number(at + 1, size - 1, 0, INT32_MAX, &database)))
		return error_set(err, KV_INVALID, "expected redis://[[USER]:PASSWORD@]HOST[:PORT][/DATABASE]");
	ret->port = (uint16_t)port;
	ret->database = (uint32_t)database;
	ret->names_database = size > 1;
	return take_parameters(at + size, ret, err);
}

void redis_url_release(struct redis_url *url)
{
	if (url->password.size > 0)
		explicit_bzero(url->password.data, url->password.size);
	buf_release(&url->user);
	buf_release(&url->password);
	free(url->host);
	free(url->ca_file);
	free(url->cert_file);
	free(url->key_file);
}
