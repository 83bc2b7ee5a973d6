/* SPDX-License-Identifier: Apache-2.0 */
/* OpenSSL comes first: its headers use names that base/banned.h poisons. */
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>

#include "cli/redis/redis_link.h"

#include <errno.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/machine.h"

enum { HEADER_SIZE_MAX = 8192, READ_SIZE = 16 << 10 };

bool redis_reply_is_error(const redisReply *reply, const char *code)
{
	return reply->type == REDIS_REPLY_ERROR && strncmp(reply->str, code, strlen(code)) == 0;
}

enum kv_status redis_reply_unexpected(const char *command, const redisReply *reply, struct error *err)
{
	if (redis_reply_is_error(reply, "NOAUTH"))
		return error_set(err, KV_IO,
				 "Redis needs a password; set REDISCLI_AUTH, or use redis://:PASSWORD@HOST");
	if (reply->type == REDIS_REPLY_ERROR)
		return error_set(err, KV_IO, "Redis refused %s: %.180s", command, reply->str);
	return error_set(err, KV_IO, "the reply to %s is not that of a Redis server", command);
}

/* ---- Bytes ---- */

static void forget_errors(void)
{
	ERR_clear_error();
	errno = 0;
}

static const char *last_error(void)
{
	const char *reason = ERR_peek_error() ? ERR_reason_error_string(ERR_peek_error()) : NULL;
	if (reason)
		return reason;
	return errno == EAGAIN ? "no response in time"
	       : errno         ? strerror(errno)
			       : "the server closed the connection";
}

/** Returns how many bytes have moved, or 0 after an error. */
static size_t transfer(struct redis_link *link, bool writes, void *bytes, size_t size, struct error *err)
{
	int fd = link->context->fd, count = (int)MIN(size, (size_t)INT32_MAX);
	ssize_t moved;
	do {
		forget_errors();
		if (link->tls)
			moved = writes ? SSL_write(link->tls, bytes, count) : SSL_read(link->tls, bytes, count);
		else
			moved = writes ? write(fd, bytes, size) : read(fd, bytes, size);
	} while (moved < 0 && errno == EINTR);
	if (moved > 0)
		return (size_t)moved;
	const char *hint = link->tls ? "; if it needs a client certificate, add ?ssl_certfile=PATH&ssl_keyfile=PATH"
				     : "; if it needs TLS, use rediss://";
	(void)error_set(err, KV_IO, "cannot %s Redis: %.100s%s", writes ? "write to" : "read from", last_error(),
			link->answered ? "" : hint);
	return 0;
}

static bool flush(struct redis_link *link, struct error *err)
{
	while (link->unsent.size > 0) {
		size_t size = transfer(link, /* writes= */ true, link->unsent.data, link->unsent.size, err);
		if (size == 0)
			return false;
		buf_consume(&link->unsent, size);
	}
	return true;
}

/* ---- Commands ---- */

void redis_link_ask(struct redis_link *link, const char *format, ...)
{
	char *command = NULL;
	va_list arguments;
	va_start(arguments, format);
	int size = redisvFormatCommand(&command, format, arguments);
	va_end(arguments);
	KV_ASSERT(size > 0);
	buf_append(&link->unsent, command, (size_t)size);
	redisFreeCommand(command);
}

void redis_link_ask_words(struct redis_link *link, const struct slice *words, size_t count)
{
	buf_printf(&link->unsent, "*%zu\r\n", count);
	for (size_t i = 0; i < count; i++) {
		buf_printf(&link->unsent, "$%zu\r\n", words[i].size);
		buf_append_slice(&link->unsent, words[i]);
		buf_append_str(&link->unsent, "\r\n");
	}
}

enum kv_status redis_link_receive(struct redis_link *link, redisReply **ret, struct error *err)
{
	redisReader *reader = link->context->reader;
	if (!flush(link, err))
		return KV_IO;
	for (void *reply = NULL; redisReaderGetReply(reader, &reply) == REDIS_OK;) {
		char bytes[READ_SIZE];
		if (reply) {
			link->answered = true;
			link->refused = redis_reply_is_error(reply, "NOPERM");
			*ret = reply;
			return KV_OK;
		}
		size_t size = transfer(link, /* writes= */ false, bytes, sizeof bytes, err);
		if (size == 0)
			return KV_IO;
		redisReaderFeed(reader, bytes, size);
	}
	(void)error_set(err, KV_IO, "cannot read from Redis: %s", reader->errstr);
	return KV_IO;
}

enum kv_status redis_link_expect(struct redis_link *link, const char *command, int type, redisReply **ret,
				 struct error *err)
{
	CLEANUP(redis_reply_release) redisReply *unwanted = NULL;
	redisReply **reply = ret ? ret : &unwanted;
	enum kv_status status = redis_link_receive(link, reply, err);
	return status != KV_OK || (*reply)->type == type ? status : redis_reply_unexpected(command, *reply, err);
}

enum kv_status redis_link_take_header(struct redis_link *link, struct buf *line, struct error *err)
{
	if (!flush(link, err))
		return KV_IO;
	for (uint8_t byte = 0; byte != '\n' && line->size < HEADER_SIZE_MAX; buf_append_u8(line, byte)) {
		if (transfer(link, /* writes= */ false, &byte, 1, err) == 0)
			return KV_IO;
	}
	if (line->size < sizeof "*0\r\n" - 1 || line->size == HEADER_SIZE_MAX)
		return error_set(err, KV_IO, "cannot read from Redis: a reply is malformed");
	line->size -= 2;
	return KV_OK;
}

/* ---- Connecting ---- */

/** Returns the file that cannot be used, or NULL. */
static const char *load_files(SSL_CTX *context, const struct redis_url *url)
{
	const char *key_file = url->key_file ? url->key_file : url->cert_file;
	if (!url->ca_file) {
		const char *system_file = machine_ca_file_for(X509_get_default_cert_file());
		SSL_CTX_set_default_verify_paths(context);
		if (system_file)
			SSL_CTX_load_verify_file(context, system_file);
	} else if (SSL_CTX_load_verify_file(context, url->ca_file) != 1) {
		return url->ca_file;
	}
	if (url->cert_file && SSL_CTX_use_certificate_chain_file(context, url->cert_file) != 1)
		return url->cert_file;
	return key_file && SSL_CTX_use_PrivateKey_file(context, key_file, SSL_FILETYPE_PEM) != 1 ? key_file : NULL;
}

static enum kv_status start_tls(struct redis_link *link, const struct redis_url *url, struct error *err)
{
	SSL_CTX *context = SSL_CTX_new(TLS_client_method());
	KV_ASSERT(context);
	SSL_CTX_set_min_proto_version(context, TLS1_2_VERSION);
	SSL_CTX_set_verify(context, SSL_VERIFY_PEER, NULL);
	forget_errors();
	const char *bad_file = load_files(context, url);
	if (bad_file)
		(void)error_set(err, KV_IO, "cannot use %.120s for TLS: %.90s", bad_file, last_error());
	else
		link->tls = SSL_new(context);
	SSL_CTX_free(context);
	if (bad_file)
		return KV_IO;
	KV_ASSERT(link->tls);
	bool named =
		X509_VERIFY_PARAM_set1_ip_asc(SSL_get0_param(link->tls), url->host) == 1 ||
		(SSL_set1_host(link->tls, url->host) == 1 && SSL_set_tlsext_host_name(link->tls, url->host) == 1);
	forget_errors();
	if (named && SSL_set_fd(link->tls, link->context->fd) == 1 && SSL_connect(link->tls) == 1)
		return KV_OK;
	long verdict = SSL_get_verify_result(link->tls);
	if (verdict == X509_V_OK)
		return error_set(
			err, KV_IO,
			"the TLS handshake with Redis failed: %.100s; if this port has no TLS, use redis://",
			last_error());
	return error_set(
		err, KV_IO,
		"the certificate of Redis is not trusted: %.80s; use a host name that it lists, and name its CA with ?ssl_ca_certs=PATH",
		X509_verify_cert_error_string(verdict));
}

static enum kv_status log_in(struct redis_link *link, const struct redis_url *url, struct error *err)
{
	const char *variable = url->own_login ? NULL : getenv("REDISCLI_AUTH");
	struct slice password =
		url->password.size > 0 || !variable ? buf_slice(&url->password) : slice_str(variable);
	if (url->is_private || (password.size == 0 && url->user.size == 0))
		return KV_OK;
	if (password.size == 0)
		password = slice_str("-"); /* a user without a password accepts any */
	if (url->user.size > 0)
		redis_link_ask(link, "AUTH %b %b", url->user.data, url->user.size, password.data, password.size);
	else
		redis_link_ask(link, "AUTH %b", password.data, password.size);
	return redis_link_expect(link, "AUTH", REDIS_REPLY_STATUS, NULL, err);
}

enum kv_status redis_link_open(struct redis_link *link, const struct redis_url *url, struct error *err)
{
	uint32_t ms = url->timeout_ms ? url->timeout_ms : REDIS_LINK_TIMEOUT_S * 1000;
	const struct timeval timeout = {.tv_sec = ms / 1000, .tv_usec = (suseconds_t)(ms % 1000) * 1000};
	KV_ASSERT(!link->context);
	link->context = url->is_private ? redisConnectUnixWithTimeout(url->host, timeout)
					: redisConnectWithTimeout(url->host, url->port, timeout);
	KV_ASSERT(link->context); /* NULL only without memory */
	if (link->context->err || redisSetTimeout(link->context, timeout) != REDIS_OK)
		return error_set(err, KV_IO, "cannot connect to Redis at %.100s, port %u: %.100s", url->host,
				 url->port, link->context->errstr);
	return url->tls && start_tls(link, url, err) != KV_OK ? KV_IO : log_in(link, url, err);
}

void redis_link_cut(const struct redis_link *link) { shutdown(link->context->fd, SHUT_RDWR); }

void redis_link_release(struct redis_link *link)
{
	SSL_free(link->tls);
	redisFree(link->context);
	buf_release(&link->unsent);
	*link = (struct redis_link){0};
}
