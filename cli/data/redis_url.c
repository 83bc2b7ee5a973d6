/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/data/redis_url.h"

#include <ctype.h>

#include "base/decimal.h"

enum { PORT_DEFAULT = 6379 };

static const char scheme[] = "redis://", tls_scheme[] = "rediss://";

static bool has_scheme(const char *text, const char *name) { return strncasecmp(text, name, strlen(name)) == 0; }

bool redis_url_is(const char *text) { return has_scheme(text, scheme) || has_scheme(text, tls_scheme); }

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

enum kv_status redis_url_parse(const char *text, struct redis_url *ret, struct error *err)
{
	KV_ASSERT(redis_url_is(text));
	if (!has_scheme(text, scheme))
		return error_set(
			err, KV_INVALID,
			"rediss:// is not supported; run a TLS tunnel such as stunnel, and load from its local port");
	const char *at = text + strlen(scheme), *sign = strrchr(at, '@');
	if (sign) {
		take_credentials(at, sign, ret);
		at = sign + 1;
	}
	bool brackets = *at == '[' && strchr(at, ']');
	size_t size = brackets ? strcspn(++at, "]") : strcspn(at, ":/?");
	buf_append(&ret->host, at, size);
	at += size + brackets;
	int64_t port = PORT_DEFAULT, database = 0;
	if (*at == ':') {
		size = strcspn(++at, "/?");
		if (!is_number(at, size, 1, UINT16_MAX, &port))
			return error_set(err, KV_INVALID, "the port in the URL must be a number from 1 to 65535");
		at += size;
	}
	if (ret->host.size == 0 || (*at && *at != '/') ||
	    (*at && at[1] && !is_number(at + 1, strlen(at + 1), 0, INT32_MAX, &database)))
		return error_set(err, KV_INVALID, "expected redis://[[USER]:PASSWORD@]HOST[:PORT][/DATABASE]");
	ret->port = (uint16_t)port;
	ret->database = (uint32_t)database;
	return KV_OK;
}

void redis_url_release(struct redis_url *url)
{
	if (url->password.size > 0)
		explicit_bzero(url->password.data, url->password.size);
	buf_release(&url->user);
	buf_release(&url->password);
	buf_release(&url->host);
}
