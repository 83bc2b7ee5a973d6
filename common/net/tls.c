/* SPDX-License-Identifier: Apache-2.0 */
/* Before base.h, which bans a name that they use. */
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>

#include "net/tls.h"

#include <errno.h>
#include <pthread.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/buf.h"
#include "base/machine.h"
#include "base/secret.h"
#include "net/tls_flaws.h"

enum {
	PAYLOAD_MAX = 16 << 10, /* of a record */
	RECORD_HANDSHAKE = 22,  /* the first byte of every connection that is encrypted */
	RECORD_MAX = 17 << 10,  /* on the wire, with what goes around it */
	GREETING_MAX = 4 << 10, /* written before the handshake has ended */
};

_Static_assert(TRANSPORT_ROOM_MIN >= 2 * RECORD_MAX, "a read has room for a record that is waited for, and more");

struct tls {
	struct tls_files files;
	pthread_mutex_t mutex;
	SSL_CTX *context;       /* under the mutex */
	struct tls_chain chain; /* the context's; under the mutex */
};

/** One connection. */
struct tls_link {
	SSL *ssl;
	int fd;
	size_t allowance; /* bytes that may still be read from the socket in this call */
	bool broken;      /* the socket: `error` says why, 0: the other side closed it */
	int error;
	bool open;           /* nothing was heard yet; it may turn out not to be encrypted */
	bool ready;          /* the handshake has ended. Later messages of TLS may be under way again and again */
	bool plain;          /* the other side does not speak TLS */
	struct buf greeting; /* waits for the end of the handshake */
	size_t begun;        /* payload of the record that the socket did not take whole; 0: none */
	char why[160];
};

/* ---- The socket, as OpenSSL sees it ---- */

static int link_socket_failed(struct tls_link *link, BIO *bio, int retry)
{
	if (errno == EAGAIN || errno == EINTR) {
		BIO_set_flags(bio, retry | BIO_FLAGS_SHOULD_RETRY);
		return -1;
	}
	link->broken = true;
	link->error = errno;
	return -1;
}

/** Reads ahead, as much as the caller of tls_read has room for once it is decrypted; a short read has emptied the socket. */
static int on_bio_read(BIO *bio, char *data, int size)
{
	struct tls_link *link = BIO_get_data(bio);
	BIO_clear_retry_flags(bio);
	size_t wanted = MIN((size_t)size, link->allowance);
	if (wanted == 0) {
		BIO_set_retry_read(bio);
		return -1;
	}
	ssize_t got = recv(link->fd, data, wanted, 0);
	if (got < 0)
		return link_socket_failed(link, bio, BIO_FLAGS_READ);
	link->broken = got == 0;
	link->allowance = (size_t)got == wanted ? link->allowance - wanted : 0;
	return (int)got;
}

static int on_bio_write(BIO *bio, const char *data, int size)
{
	struct tls_link *link = BIO_get_data(bio);
	BIO_clear_retry_flags(bio);
	ssize_t put = send(link->fd, data, (size_t)size, MSG_NOSIGNAL);
	return put < 0 ? link_socket_failed(link, bio, BIO_FLAGS_WRITE) : (int)put;
}

static long on_bio_control(BIO *bio, int command, long number, void *data) { return command == BIO_CTRL_FLUSH; }

static BIO_METHOD *bio_method;

static void prepare_openssl(void)
{
	/* A program may exit with connections open: their threads go on while exit handlers run, and OpenSSL's would free all. */
	OPENSSL_init_crypto(OPENSSL_INIT_NO_ATEXIT, NULL);
	bio_method = BIO_meth_new(BIO_get_new_index() | BIO_TYPE_SOURCE_SINK, "kvd");
	KV_ASSERT(bio_method);
	BIO_meth_set_read(bio_method, on_bio_read);
	BIO_meth_set_write(bio_method, on_bio_write);
	BIO_meth_set_ctrl(bio_method, on_bio_control);
}

/* ---- Certificates ---- */

/** OpenSSL's own reason, the first of its queue: what comes after it only says where. */
static const char *openssl_reason(void)
{
	const char *reason = ERR_reason_error_string(ERR_peek_error());
	return reason ? reason : "it contains no certificate or key";
}

static enum kv_status bad_file(struct error *err, const char *path)
{
	return error_set(err, KV_INVALID, "%.150s: %.60s", path, openssl_reason());
}

static int refuse_password(char *text, int size, int writing, void *data) { return -1; }

static enum kv_status read_key(SSL_CTX *context, const char *path, struct error *err)
{
	FILE *file = fopen(path, "rbe");
	if (!file)
		return error_set(err, KV_IO, "%.150s: cannot be read: %s", path, strerror(errno));
	enum kv_status status = secret_check(fileno(file), path, "private key", err);
	if (status != KV_OK) {
		fclose(file);
		return status;
	}
	EVP_PKEY *key = PEM_read_PrivateKey(file, NULL, refuse_password, NULL);
	fclose(file);
	/* The context alone would take a key of another type, as that of a certificate yet to come. */
	bool good = key && X509_check_private_key(SSL_CTX_get0_certificate(context), key) == 1 &&
		    SSL_CTX_use_PrivateKey(context, key) == 1;
	EVP_PKEY_free(key);
	return good ? KV_OK : bad_file(err, path);
}

static uint64_t seconds_of(const ASN1_TIME *when)
{
	struct tm parts;
	time_t at = ASN1_TIME_to_tm(when, &parts) == 1 ? timegm(&parts) : 0;
	return at > 0 ? (uint64_t)at : 1;
}

static uint64_t not_after_s(const X509 *cert) { return seconds_of(X509_get0_notAfter(cert)); }

static uint64_t lifetime_s(const X509 *cert)
{
	uint64_t from_s = seconds_of(X509_get0_notBefore(cert)), until_s = not_after_s(cert);
	return until_s - MIN(from_s, until_s);
}

static int keep_building(int good, X509_STORE_CTX *check) { return 1; }

/** What a chain is built from. */
struct chain_source {
	X509_STORE *trusted;
	X509 *leaf;
	STACK_OF(X509) * intermediates;
};

static void certs_free(STACK_OF(X509) * certs) { sk_X509_pop_free(certs, X509_free); }

/** The chain that a handshake would find at WHEN_S (0: now), or as much of it as can be found. For certs_free. */
static STACK_OF(X509) * certs_at(const struct chain_source *source, uint64_t when_s)
{
	X509_STORE_CTX *check = X509_STORE_CTX_new();
	KV_ASSERT(check);
	int ready = X509_STORE_CTX_init(check, source->trusted, source->leaf, source->intermediates);
	KV_ASSERT(ready == 1);
	X509_STORE_CTX_set_flags(check, X509_V_FLAG_PARTIAL_CHAIN);
	X509_STORE_CTX_set_verify_cb(check, keep_building);
	if (when_s)
		X509_STORE_CTX_set_time(check, 0, (time_t)when_s);

	(void)X509_verify_cert(check);
	STACK_OF(X509) *certs = X509_STORE_CTX_get1_chain(check);
	KV_ASSERT(sk_X509_num(certs) > 0);
	X509_STORE_CTX_free(check);
	ERR_clear_error();
	return certs;
}

/** True if LATER, the chain after ENDS_S, does without a CA that had the place DEPTH until then. */
static bool outlasts(const STACK_OF(X509) * later, int depth, uint64_t ends_s)
{
	return depth >= sk_X509_num(later) || not_after_s(sk_X509_value(later, depth)) > ends_s;
}

/** Replaces each CA in CERTS that expires before HORIZON_S, and those above it, by what SOURCE has for the time after. */
static void follow_renewals(const struct chain_source *source, STACK_OF(X509) * certs, uint64_t horizon_s)
{
	for (int depth = 1; depth < sk_X509_num(certs);) {
		uint64_t ends_s = not_after_s(sk_X509_value(certs, depth));
		STACK_OF(X509) *later = ends_s < horizon_s ? certs_at(source, ends_s + 1) : NULL;
		if (!later || !outlasts(later, depth, ends_s)) {
			certs_free(later);
			depth++;
			continue;
		}

		while (sk_X509_num(certs) > depth)
			X509_free(sk_X509_pop(certs));
		while (sk_X509_num(later) > depth) {
			int count = sk_X509_push(certs, sk_X509_delete(later, depth));
			KV_ASSERT(count > depth);
		}
		certs_free(later);
	}
}

/** CONTEXT has a certificate. For certs_free. */
static STACK_OF(X509) * own_certs(SSL_CTX *context)
{
	struct chain_source source = {SSL_CTX_get_cert_store(context), SSL_CTX_get0_certificate(context), NULL};
	SSL_CTX_get0_chain_certs(context, &source.intermediates);
	STACK_OF(X509) *certs = certs_at(&source, 0);
	follow_renewals(&source, certs, UINT64_MAX);
	return certs;
}

/** Takes CERTS. */
static struct tls_chain chain_of(STACK_OF(X509) * certs)
{
	struct tls_chain chain = {0};
	for (int i = 0; i < sk_X509_num(certs); i++) {
		const X509 *cert = sk_X509_value(certs, i);
		const struct tls_validity validity = {not_after_s(cert), lifetime_s(cert)};
		if (chain.count < TLS_CHAIN_MAX)
			chain.of[chain.count++] = validity;
		else if (validity.ends_s < chain.of[TLS_CHAIN_MAX - 1].ends_s)
			chain.of[TLS_CHAIN_MAX - 1] = validity;
	}
	certs_free(certs);
	return chain;
}

static struct tls_chain own_chain(SSL_CTX *context)
{
	return SSL_CTX_get0_certificate(context) ? chain_of(own_certs(context)) : (struct tls_chain){0};
}

struct tls_validity tls_chain_first(const struct tls_chain *chain)
{
	struct tls_validity first = {0};
	for (size_t i = 0; i < chain->count; i++) {
		if (i == 0 || chain->of[i].ends_s < first.ends_s)
			first = chain->of[i];
	}
	return first;
}

static enum kv_status check_expiry(SSL_CTX *context, const char *path, struct error *err)
{
	STACK_OF(X509) *certs = own_certs(context);
	int first = 0;
	for (int i = 1; i < sk_X509_num(certs); i++) {
		if (not_after_s(sk_X509_value(certs, i)) < not_after_s(sk_X509_value(certs, first)))
			first = i;
	}

	char subject[64];
	X509_NAME_oneline(X509_get_subject_name(sk_X509_value(certs, first)), subject, sizeof subject);
	bool expired = X509_cmp_current_time(X509_get0_notAfter(sk_X509_value(certs, first))) <= 0;
	certs_free(certs);

	if (!expired)
		return KV_OK;
	if (first == 0)
		return error_set(err, KV_INVALID, "%.150s: the certificate has expired", path);
	return error_set(err, KV_INVALID, "%.100s: the CA certificate %s in its chain has expired; renew that CA",
			 path, subject);
}

static enum kv_status read_own(SSL_CTX *context, const struct tls_files *files, struct error *err)
{
	if (access(files->cert, R_OK) != 0)
		return error_set(err, KV_IO, "%.150s: cannot be read: %s", files->cert, strerror(errno));
	if (SSL_CTX_use_certificate_chain_file(context, files->cert) != 1)
		return bad_file(err, files->cert);
	enum kv_status status = check_expiry(context, files->cert, err);
	return status == KV_OK ? read_key(context, files->key, err) : status;
}

static enum kv_status read_trusted(SSL_CTX *context, const char *path, struct error *err)
{
	if (access(path, R_OK) != 0)
		return error_set(err, KV_IO, "%.150s: cannot be read: %s", path, strerror(errno));
	return SSL_CTX_load_verify_file(context, path) == 1 ? KV_OK : bad_file(err, path);
}

static bool is_given(const char *path) { return path && *path; }

static enum kv_status read_files(SSL_CTX *context, const struct tls_files *files, struct error *err)
{
	enum kv_status status = KV_OK;
	if (is_given(files->cert) != is_given(files->key))
		return error_set(err, KV_INVALID, "cert_file and key_file must be set together");
	if (is_given(files->ca)) {
		status = read_trusted(context, files->ca, err);
	} else {
		const char *system_file = machine_ca_file_for(X509_get_default_cert_file());
		SSL_CTX_set_default_verify_paths(context);
		if (system_file)
			SSL_CTX_load_verify_file(context, system_file);
	}
	if (status == KV_OK && is_given(files->cert))
		status = read_own(context, files, err);
	return status;
}

static enum kv_status context_new(const struct tls_files *files, SSL_CTX **ret, struct error *err)
{
	ERR_clear_error();
	SSL_CTX *context = SSL_CTX_new(TLS_method());
	if (!context)
		return error_set(err, KV_IO, "OpenSSL cannot set up TLS; check its configuration");
	SSL_CTX_set_min_proto_version(context, TLS1_3_VERSION);
	SSL_CTX_set_mode(context, SSL_MODE_ENABLE_PARTIAL_WRITE | SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER |
					  SSL_MODE_RELEASE_BUFFERS);
	SSL_CTX_set_read_ahead(context, 1);
	/* Connections last; each one checks certificates anew. */
	SSL_CTX_set_session_cache_mode(context, SSL_SESS_CACHE_OFF);
	SSL_CTX_set_num_tickets(context, 0);
	/* A CA between the root and us may be all that is trusted. */
	X509_VERIFY_PARAM_set_flags(SSL_CTX_get0_param(context), X509_V_FLAG_PARTIAL_CHAIN);
	/* Only subjectAltName names a host (RFC 9525). The CN of a client's certificate can be any text. */
	X509_VERIFY_PARAM_set_hostflags(SSL_CTX_get0_param(context), X509_CHECK_FLAG_NEVER_CHECK_SUBJECT);
	enum kv_status status = read_files(context, files, err);
	if (status == KV_OK)
		*ret = context;
	else
		SSL_CTX_free(context);
	return status;
}

enum kv_status tls_new(const struct tls_files *files, struct tls **ret, struct error *err)
{
	static pthread_once_t once = PTHREAD_ONCE_INIT;
	pthread_once(&once, prepare_openssl);
	SSL_CTX *context;
	enum kv_status status = context_new(files, &context, err);
	if (status != KV_OK)
		return status;
	struct tls *tls = xcalloc(1, sizeof *tls);
	tls->files = *files;
	tls->context = context;
	tls->chain = own_chain(context);
	pthread_mutex_init(&tls->mutex, NULL);
	*ret = tls;
	return KV_OK;
}

void tls_free(struct tls *tls)
{
	if (!tls)
		return;
	SSL_CTX_free(tls->context);
	pthread_mutex_destroy(&tls->mutex);
	free(tls);
}

/** The context in use, for SSL_CTX_free. */
static SSL_CTX *context_ref(struct tls *tls)
{
	pthread_mutex_lock(&tls->mutex);
	SSL_CTX *context = tls->context;
	SSL_CTX_up_ref(context);
	pthread_mutex_unlock(&tls->mutex);
	return context;
}

struct tls *tls_snapshot(struct tls *tls)
{
	struct tls *copy = xcalloc(1, sizeof *copy);
	copy->context = context_ref(tls);
	copy->chain = tls_own_chain(tls);
	pthread_mutex_init(&copy->mutex, NULL);
	return copy;
}

unsigned tls_flaws(struct tls *tls, const struct tls_node *node)
{
	SSL_CTX *context = context_ref(tls);
	unsigned flaws = tls_flaws_of(context, node);
	SSL_CTX_free(context);
	return flaws;
}

enum kv_status tls_check_flaws(struct tls *tls, const struct tls_node *node, unsigned tolerated, struct error *err)
{
	return tls_flaws_explain(tls_flaws(tls, node) & ~tolerated, node, tls->files.cert, err);
}

enum kv_status tls_reload(struct tls *tls, const struct tls_node *node, struct error *err)
{
	SSL_CTX *fresh;
	enum kv_status status = context_new(&tls->files, &fresh, err);
	if (status != KV_OK)
		return status;

	unsigned flaws = tls_flaws_of(fresh, node);
	if (flaws != 0)
		status = tls_flaws_explain(flaws & ~tls_flaws(tls, node), node, tls->files.cert, err);
	if (status != KV_OK) {
		SSL_CTX_free(fresh);
		return status;
	}

	const struct tls_chain chain = own_chain(fresh);
	pthread_mutex_lock(&tls->mutex);
	SSL_CTX *old = tls->context;
	tls->chain = chain;
	tls->context = fresh;
	pthread_mutex_unlock(&tls->mutex);
	SSL_CTX_free(old); /* connections keep it as long as they need it */
	return KV_OK;
}

struct tls_chain tls_own_chain(struct tls *tls)
{
	pthread_mutex_lock(&tls->mutex);
	const struct tls_chain chain = tls->chain;
	pthread_mutex_unlock(&tls->mutex);
	return chain;
}

uint64_t tls_expires(struct tls *tls)
{
	const struct tls_chain chain = tls_own_chain(tls);
	return tls_chain_first(&chain).ends_s;
}

static bool renews(X509 *fresh, X509 *old)
{
	if (not_after_s(fresh) <= not_after_s(old) || X509_cmp_current_time(X509_get0_notBefore(fresh)) >= 0)
		return false;

	if (X509_subject_name_cmp(fresh, old) != 0 || X509_issuer_name_cmp(fresh, old) != 0)
		return false;

	/* A new CA may have the name of the old one. */
	const ASN1_OCTET_STRING *signer = X509_get0_authority_key_id(fresh),
				*before = X509_get0_authority_key_id(old);
	return !signer || !before || ASN1_OCTET_STRING_cmp(signer, before) == 0;
}

bool tls_is_renewed(const struct tls *tls, const struct transport *t)
{
	X509 *old = t->tls ? SSL_get_certificate(t->tls->ssl) : NULL;
	if (!old || !secret_is_rereadable(tls->files.cert) || !secret_is_rereadable(tls->files.key))
		return false;

	FILE *file = fopen(tls->files.cert, "rbe");
	if (!file)
		return false;
	X509 *fresh = PEM_read_X509(file, NULL, refuse_password, NULL);
	fclose(file);

	bool is_renewed = fresh && renews(fresh, old);
	X509_free(fresh);
	ERR_clear_error();
	return is_renewed;
}

/* ---- What went wrong ---- */

struct reason {
	int code;
	const char *text;
};

/* Of checking the other side's certificate. */
static const struct reason verify_reasons[] = {
	{X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY, "its certificate is signed by an untrusted CA"},
	{X509_V_ERR_SELF_SIGNED_CERT_IN_CHAIN, "its certificate is signed by an untrusted CA"},
	{X509_V_ERR_DEPTH_ZERO_SELF_SIGNED_CERT, "its certificate is self-signed and not trusted"},
	{X509_V_ERR_CERT_SIGNATURE_FAILURE,
	 "its certificate is signed by a different CA with the same name as ours"},
	{X509_V_ERR_CERT_HAS_EXPIRED, "its certificate has expired"},
	{X509_V_ERR_CERT_NOT_YET_VALID, "its certificate is not valid yet; compare the clocks"},
	{X509_V_ERR_HOSTNAME_MISMATCH, "its certificate is not valid for that name (only subjectAltName counts)"},
	{X509_V_ERR_IP_ADDRESS_MISMATCH, "its certificate is not valid for that address"},
	{X509_V_ERR_INVALID_PURPOSE, "its certificate is not valid for this purpose (extendedKeyUsage)"},
	{0, NULL},
};

/* Of the handshake: ours, and what the other side says of it. */
static const struct reason handshake_reasons[] = {
	{SSL_R_WRONG_VERSION_NUMBER, "it does not speak TLS"},
	{SSL_R_HTTP_REQUEST, "it does not speak TLS"},
	{SSL_R_UNSUPPORTED_PROTOCOL, "it does not speak TLS 1.3"},
	{SSL_R_PEER_DID_NOT_RETURN_A_CERTIFICATE, "it sent no certificate"},
	{SSL_AD_REASON_OFFSET + TLS13_AD_CERTIFICATE_REQUIRED,
	 "it requires a client certificate: set cert_file and key_file"},
	{SSL_AD_REASON_OFFSET + SSL_AD_UNKNOWN_CA, "it does not trust the CA of our certificate"},
	{SSL_AD_REASON_OFFSET + SSL_AD_CERTIFICATE_EXPIRED, "it says that our certificate has expired"},
	{SSL_AD_REASON_OFFSET + SSL_AD_BAD_CERTIFICATE, "it rejected our certificate"},
	{SSL_AD_REASON_OFFSET + SSL_AD_UNSUPPORTED_CERTIFICATE, "it rejected our certificate for this purpose"},
	{SSL_AD_REASON_OFFSET + SSL_AD_CERTIFICATE_UNKNOWN, "it rejected our certificate"},
	{SSL_AD_REASON_OFFSET + SSL_AD_PROTOCOL_VERSION, "it does not speak TLS 1.3"},
	{0, NULL},
};

static const char *reason_find(const struct reason *reasons, int code, const char *otherwise)
{
	for (; reasons->text; reasons++) {
		if (reasons->code == code)
			return reasons->text;
	}
	return otherwise ? otherwise : "unknown reason";
}

/** After a call of OpenSSL's that neither succeeded nor is to be repeated. */
static enum transport_result link_failed(struct tls_link *link)
{
	long verified = SSL_get_verify_result(link->ssl);
	unsigned long code = ERR_peek_error();
	const char *why;
	enum transport_result result = TRANSPORT_FAILED;
	if (link->broken && (link->error == 0 || link->error == ECONNRESET || link->error == EPIPE)) {
		result = TRANSPORT_CLOSED;
		why = link->ready ? "closed by the other side"
				  : "closed by the other side during the TLS handshake; does it speak TLS?";
	} else if (link->broken) {
		why = strerror(link->error);
	} else if (verified != X509_V_OK) {
		why = reason_find(verify_reasons, (int)verified, X509_verify_cert_error_string(verified));
	} else if (code != 0) {
		why = reason_find(handshake_reasons, ERR_GET_REASON(code), ERR_reason_error_string(code));
		link->plain = ERR_GET_REASON(code) == SSL_R_WRONG_VERSION_NUMBER;
	} else {
		result = TRANSPORT_CLOSED;
		why = "closed by the other side";
	}
	snprintf(link->why, sizeof link->why, "%s", why);
	ERR_clear_error();
	return result;
}

/* ---- The transport ---- */

/** The handshake has ended: what was written meanwhile leaves. */
static enum transport_result send_greeting(struct tls_link *link)
{
	size_t size;
	if (SSL_write_ex(link->ssl, link->greeting.data, link->greeting.size, &size) != 1)
		return link_failed(link);
	KV_ASSERT(size == link->greeting.size);
	buf_release(&link->greeting);
	return TRANSPORT_AGAIN;
}

/** Why SSL_read gave nothing. A socket that does not even take a handshake is of no use. */
static enum transport_result read_stopped(struct tls_link *link, int result)
{
	if (link->broken || SSL_get_error(link->ssl, result) != SSL_ERROR_WANT_READ)
		return link_failed(link);
	link->ready |= SSL_is_init_finished(link->ssl);
	return link->ready && link->greeting.size > 0 ? send_greeting(link) : TRANSPORT_AGAIN;
}

static void link_free(struct tls_link *link)
{
	SSL_free(link->ssl);
	buf_release(&link->greeting);
	free(link);
}

/** Looks at the first byte without taking it. TRANSPORT_OK: it is known how the other side speaks, and T is that. */
static enum transport_result hear_first(struct transport *t)
{
	uint8_t first;
	ssize_t got = recv(t->fd, &first, 1, MSG_PEEK);
	if (got < 0 && (errno == EAGAIN || errno == EINTR))
		return TRANSPORT_AGAIN;
	t->tls->open = false; /* a broken socket says so again */
	if (got == 1 && first != RECORD_HANDSHAKE) {
		link_free(TAKE_PTR(t->tls));
		transport_init_tcp(t, t->fd);
	}
	return TRANSPORT_OK;
}

static enum transport_result tls_read(struct transport *t, const struct iovec *parts, int count, size_t *ret_size)
{
	struct tls_link *link = t->tls;
	if (link->open) {
		enum transport_result heard = hear_first(t);
		return heard == TRANSPORT_OK ? transport_read(t, parts, count, ret_size) : heard;
	}
	size_t room = 0, done = 0;
	for (int i = 0; i < count; i++)
		room += parts[i].iov_len;
	KV_ASSERT(room >= TRANSPORT_ROOM_MIN);
	link->allowance = room - RECORD_MAX; /* beside it, the rest of a record of which a part is here */
	ERR_clear_error();
	for (int i = 0; i < count; i++) {
		for (size_t at = 0, size; at < parts[i].iov_len; at += size, done += size) {
			int result = SSL_read_ex(link->ssl, (uint8_t *)parts[i].iov_base + at,
						 parts[i].iov_len - at, &size);
			link->ready |= result == 1;
			if (result == 1)
				continue;
			enum transport_result stopped = read_stopped(link, result);
			if (done == 0 || stopped == TRANSPORT_FAILED)
				return stopped;
			*ret_size = done; /* a closed socket tells so again */
			return TRANSPORT_OK;
		}
	}
	*ret_size = done;
	return TRANSPORT_OK;
}

/** During the handshake, which only a greeting meets. */
static enum transport_result keep_greeting(struct tls_link *link, const struct iovec *part, size_t *ret_size)
{
	KV_ASSERT(link->greeting.size + part->iov_len <= GREETING_MAX);
	buf_append(&link->greeting, part->iov_base, part->iov_len);
	link->allowance = 0;
	int result = SSL_do_handshake(link->ssl);
	if (link->broken || SSL_get_error(link->ssl, result) != SSL_ERROR_WANT_READ)
		return link_failed(link);
	*ret_size = part->iov_len;
	return TRANSPORT_OK;
}

/**
 * Offers one record, and the same one until it is out. Offered more, OpenSSL would go on to the next, and if that blocked tell
 * of neither: a client would take for unsent what the node has.
 */
static enum transport_result tls_write(struct transport *t, const struct iovec *parts, int count, size_t *ret_size)
{
	struct tls_link *link = t->tls;
	ERR_clear_error();
	if (!link->ready)
		return keep_greeting(link, parts, ret_size);
	size_t size = link->begun ? link->begun : MIN(parts->iov_len, (size_t)PAYLOAD_MAX);
	KV_ASSERT(size <= parts->iov_len);
	int result = SSL_write_ex(link->ssl, parts->iov_base, size, ret_size);
	link->begun = result == 1 ? 0 : size;
	if (result == 1)
		return TRANSPORT_OK;
	if (!link->broken && SSL_get_error(link->ssl, result) == SSL_ERROR_WANT_WRITE)
		return TRANSPORT_AGAIN;
	return link_failed(link);
}

static const char *tls_why(const struct transport *t) { return t->tls->why; }

static void tls_end(struct transport *t) { shutdown(t->fd, SHUT_WR); }

static void tls_close(struct transport *t)
{
	link_free(TAKE_PTR(t->tls));
	close(t->fd);
	t->fd = -1;
}

static const struct transport_class tls_class = {
	.read = tls_read, .write = tls_write, .why = tls_why, .end = tls_end, .close = tls_close};

static SSL *link_new(struct tls *tls, struct transport *t, int fd)
{
	struct tls_link *link = xcalloc(1, sizeof *link);
	pthread_mutex_lock(&tls->mutex);
	link->ssl = SSL_new(tls->context);
	pthread_mutex_unlock(&tls->mutex);
	BIO *bio = BIO_new(bio_method);
	KV_ASSERT(link->ssl);
	KV_ASSERT(bio);
	link->fd = fd;
	BIO_set_data(bio, link);
	BIO_set_init(bio, 1);
	SSL_set_bio(link->ssl, bio, bio);
	*t = (struct transport){.class = &tls_class, .fd = fd, .tls = link};
	return link->ssl;
}

void tls_accept(struct tls *tls, struct transport *t, int fd, bool certified)
{
	SSL *ssl = link_new(tls, t, fd);
	SSL_set_accept_state(ssl);
	SSL_set_verify(ssl, certified ? SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT : SSL_VERIFY_NONE, NULL);
}

static int accept_any(int verified, X509_STORE_CTX *store) { return 1; }

void tls_ask_certificate(struct transport *t) { SSL_set_verify(t->tls->ssl, SSL_VERIFY_PEER, accept_any); }

void tls_allow_plain(struct transport *t) { t->tls->open = true; }

void tls_connect(struct tls *tls, struct transport *t, int fd, const char *host)
{
	SSL *ssl = link_new(tls, t, fd);
	SSL_set_connect_state(ssl);
	SSL_set_verify(ssl, SSL_VERIFY_PEER, NULL);
	if (!host || X509_VERIFY_PARAM_set1_ip_asc(SSL_get0_param(ssl), host) == 1)
		return;
	bool named = SSL_set1_host(ssl, host) == 1 && SSL_set_tlsext_host_name(ssl, host) == 1;
	KV_ASSERT(named);
}

enum kv_status tls_check_node(const struct transport *t, struct slice name, struct error *err)
{
	if (!t->tls)
		return KV_OK;
	if (tls_flaws_names_node(SSL_get0_peer_certificate(t->tls->ssl), name))
		return KV_OK;
	return error_set(err, KV_DENIED, "the certificate of node %.*s lacks URI:kvd-node:%.*s", (int)name.size,
			 (const char *)name.data, (int)name.size, (const char *)name.data);
}

bool tls_is_established(const struct transport *t) { return t->tls && t->tls->ready; }

static bool copy_name(const ASN1_STRING *text, size_t skip, char *ret, size_t room)
{
	const uint8_t *name = ASN1_STRING_get0_data(text) + skip;
	size_t size = (size_t)ASN1_STRING_length(text) - skip;
	if (size == 0 || size >= room)
		return false;
	for (size_t i = 0; i < size; i++) {
		if (name[i] < ' ' || name[i] > '~')
			return false;
	}
	memcpy(ret, name, size);
	ret[size] = '\0';
	return true;
}

static const ASN1_STRING *find_uri(const GENERAL_NAMES *names, const char *prefix)
{
	for (int i = 0; i < sk_GENERAL_NAME_num(names); i++) {
		const GENERAL_NAME *name = sk_GENERAL_NAME_value(names, i);
		const ASN1_STRING *uri = name->type == GEN_URI ? name->d.uniformResourceIdentifier : NULL;
		if (uri && (size_t)ASN1_STRING_length(uri) >= strlen(prefix) &&
		    memcmp(ASN1_STRING_get0_data(uri), prefix, strlen(prefix)) == 0)
			return uri;
	}
	return NULL;
}

static bool copy_common_name(const X509 *cert, char *ret, size_t room)
{
	const X509_NAME *subject = X509_get_subject_name(cert);
	int at = X509_NAME_get_index_by_NID(subject, NID_commonName, -1);
	return at >= 0 && X509_NAME_get_index_by_NID(subject, NID_commonName, at) < 0 &&
	       copy_name(X509_NAME_ENTRY_get_data(X509_NAME_get_entry(subject, at)), 0, ret, room);
}

struct tls_chain tls_peer_chain(const struct transport *t, uint64_t horizon_s)
{
	const SSL *ssl = t->tls ? t->tls->ssl : NULL;
	X509 *leaf = ssl ? SSL_get0_peer_certificate(ssl) : NULL;
	if (!leaf || SSL_get_verify_result(ssl) != X509_V_OK)
		return (struct tls_chain){0};

	const struct chain_source source = {SSL_CTX_get_cert_store(SSL_get_SSL_CTX(ssl)), leaf,
					    SSL_get_peer_cert_chain(ssl)};
	STACK_OF(X509) *certs = X509_chain_up_ref(SSL_get0_verified_chain(ssl));
	KV_ASSERT(sk_X509_num(certs) > 0);
	follow_renewals(&source, certs, horizon_s);
	return chain_of(certs);
}

bool tls_user_name(const struct transport *t, char *ret, size_t room)
{
	static const char prefix[] = "kvd-user:";
	const X509 *cert = t->tls ? SSL_get0_peer_certificate(t->tls->ssl) : NULL;
	if (!cert || SSL_get_verify_result(t->tls->ssl) != X509_V_OK)
		return false;
	GENERAL_NAMES *names = X509_get_ext_d2i(cert, NID_subject_alt_name, NULL, NULL);
	const ASN1_STRING *uri = find_uri(names, prefix);
	bool named = uri ? copy_name(uri, sizeof prefix - 1, ret, room) : copy_common_name(cert, ret, room);
	GENERAL_NAMES_free(names);
	return named;
}

bool tls_give_up(struct transport *t)
{
	KV_ASSERT(t->tls);
	bool plain = t->tls->plain;
	link_free(TAKE_PTR(t->tls));
	transport_init_tcp(t, t->fd);
	return plain;
}
