/* SPDX-License-Identifier: Apache-2.0 */
/* Before base.h, which bans a name that they use. */
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>

#include "net/tls_flaws.h"

static bool is_name_of(const GENERAL_NAME *name, struct slice node)
{
	static const char prefix[] = "kvd-node:";
	if (name->type != GEN_URI)
		return false;
	struct slice uri = slice_of(ASN1_STRING_get0_data(name->d.uniformResourceIdentifier),
				    (size_t)ASN1_STRING_length(name->d.uniformResourceIdentifier));
	size_t size = sizeof prefix - 1;
	if (uri.size < size || memcmp(uri.data, prefix, size) != 0)
		return false;
	struct slice named = slice_of(uri.data + size, uri.size - size);
	return slice_equal(named, node) || slice_equal(named, slice_str("*"));
}

bool tls_flaws_names_node(const X509 *cert, struct slice name)
{
	GENERAL_NAMES *names = cert ? X509_get_ext_d2i(cert, NID_subject_alt_name, NULL, NULL) : NULL;
	bool found = false;
	for (int i = 0; i < sk_GENERAL_NAME_num(names) && !found; i++)
		found = is_name_of(sk_GENERAL_NAME_value(names, i), name);
	GENERAL_NAMES_free(names);
	return found;
}

static bool names_host(X509 *cert, const char *host)
{
	enum { NO_ADDRESS = -2 };
	int found = X509_check_ip_asc(cert, host, 0);
	if (found == NO_ADDRESS)
		found = X509_check_host(cert, host, 0, X509_CHECK_FLAG_NEVER_CHECK_SUBJECT, NULL);
	return found == 1;
}

struct verdict {
	unsigned flaws;
	unsigned wrong_purpose; /* the flaw that stands for it */
};

/** Goes on after an error, so that one flaw hides no other. */
static int note_flaw(int good, X509_STORE_CTX *check)
{
	struct verdict *verdict = X509_STORE_CTX_get_app_data(check);
	if (good)
		return 1;

	switch (X509_STORE_CTX_get_error(check)) {
	case X509_V_ERR_CERT_HAS_EXPIRED: /* such files are not read at all */
		break;
	case X509_V_ERR_CERT_NOT_YET_VALID:
		verdict->flaws |= TLS_TOO_EARLY;
		break;
	case X509_V_ERR_INVALID_PURPOSE:
		verdict->flaws |= verdict->wrong_purpose;
		break;
	default:
		verdict->flaws |= TLS_UNTRUSTED;
	}
	return 1;
}

/** PURPOSE is OpenSSL's name for one side of a handshake. */
static unsigned verify_as(SSL_CTX *context, const char *purpose, unsigned wrong_purpose)
{
	struct verdict verdict = {.wrong_purpose = wrong_purpose};
	STACK_OF(X509) *intermediates = NULL;
	SSL_CTX_get0_chain_certs(context, &intermediates);

	X509_STORE_CTX *check = X509_STORE_CTX_new();
	KV_ASSERT(check);
	int ready = X509_STORE_CTX_init(check, SSL_CTX_get_cert_store(context), SSL_CTX_get0_certificate(context),
					intermediates);
	KV_ASSERT(ready == 1);
	X509_STORE_CTX_set_default(check, purpose);
	X509_STORE_CTX_set_flags(check, X509_V_FLAG_PARTIAL_CHAIN);
	X509_VERIFY_PARAM_set_auth_level(X509_STORE_CTX_get0_param(check), SSL_CTX_get_security_level(context));
	X509_STORE_CTX_set_app_data(check, &verdict);
	X509_STORE_CTX_set_verify_cb(check, note_flaw);

	if (X509_verify_cert(check) != 1)
		verdict.flaws |= TLS_UNTRUSTED;
	X509_STORE_CTX_free(check);
	ERR_clear_error();
	return verdict.flaws;
}

unsigned tls_flaws_of(SSL_CTX *context, const struct tls_node *node)
{
	X509 *cert = SSL_CTX_get0_certificate(context);
	if (!cert)
		return 0;

	unsigned flaws = verify_as(context, "ssl_client", TLS_NO_CLIENT);
	if (!node)
		return flaws & ~(unsigned)TLS_UNTRUSTED;

	flaws |= verify_as(context, "ssl_server", TLS_NO_SERVER);
	if (!tls_flaws_names_node(cert, slice_str(node->name)))
		flaws |= TLS_NO_NODE;
	for (unsigned i = 0; i < TLS_HOSTS_MAX; i++) {
		if (node->hosts[i][0] != '\0' && !names_host(cert, node->hosts[i]))
			flaws |= (unsigned)TLS_NO_HOST << i;
	}
	return flaws;
}

enum kv_status tls_flaws_explain(unsigned flaws, const struct tls_node *node, const char *path, struct error *err)
{
	if (flaws & TLS_UNTRUSTED)
		return error_set(
			err, KV_INVALID,
			"%.100s: no CA of ca_file vouches for the certificate; add its CA to every ca_file first, "
			"or its intermediates to this file",
			path);
	if (flaws & (TLS_NO_SERVER | TLS_NO_CLIENT))
		return error_set(err, KV_INVALID, "%.150s: the certificate's usage does not allow %s", path,
				 flaws & TLS_NO_SERVER ? "serverAuth" : "clientAuth");
	if (node && (flaws & TLS_NO_NODE))
		return error_set(err, KV_INVALID, "%.120s: the certificate lacks URI:kvd-node:%.64s", path,
				 node->name);
	for (unsigned i = 0; node && i < TLS_HOSTS_MAX; i++) {
		if (flaws & ((unsigned)TLS_NO_HOST << i))
			return error_set(err, KV_INVALID,
					 "%.90s: the certificate lacks %.80s, which clients connect to", path,
					 node->hosts[i]);
	}
	if (flaws & TLS_TOO_EARLY)
		return error_set(err, KV_AGAIN,
				 "%.150s: the certificate is not valid yet; wait, or compare the clocks", path);

	KV_ASSERT(flaws == 0);
	return KV_OK;
}
