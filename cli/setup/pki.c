/* SPDX-License-Identifier: Apache-2.0 */
/* OpenSSL comes first: its headers use names that base/banned.h poisons. */
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/rand.h>
#include <openssl/x509v3.h>

#include "cli/setup/pki.h"

#include "cli/setup/host_list.h"

enum {
	SERIAL_BITS = 127,
	BACKDATE_S = 3600, /* for hosts whose clocks are behind */
	SECRET_SIZE = 32,
};

static void key_free_ptr(EVP_PKEY **key) { EVP_PKEY_free(*key); }
static void cert_free_ptr(X509 **cert) { X509_free(*cert); }
static void bio_free_ptr(BIO **bio) { BIO_free(*bio); }

void pki_pair_release(struct pki_pair *pair)
{
	if (pair->key.size > 0)
		explicit_bzero(pair->key.data, pair->key.size);
	buf_release(&pair->key);
	buf_release(&pair->cert);
}

static enum kv_status failed(struct error *err)
{
	const char *reason = ERR_reason_error_string(ERR_get_error());
	return error_set(err, KV_INTERNAL, "OpenSSL failed: %.150s", reason ? reason : "out of memory");
}

static int refuse_passphrase(char *text, int size, int writing, void *data) { return -1; }

static EVP_PKEY *read_key(const struct buf *pem)
{
	CLEANUP(bio_free_ptr) BIO *in = BIO_new_mem_buf(pem->data, (int)pem->size);
	return in ? PEM_read_bio_PrivateKey(in, NULL, refuse_passphrase, NULL) : NULL;
}

static X509 *read_cert(const struct buf *pem)
{
	CLEANUP(bio_free_ptr) BIO *in = BIO_new_mem_buf(pem->data, (int)pem->size);
	return in ? PEM_read_bio_X509(in, NULL, refuse_passphrase, NULL) : NULL;
}

static bool append_text(BIO *text, struct buf *out)
{
	char *data = NULL;
	long size = BIO_get_mem_data(text, &data);
	if (size > 0)
		buf_append(out, data, (size_t)size);
	return size > 0;
}

static bool new_key(struct buf *out)
{
	CLEANUP(key_free_ptr) EVP_PKEY *key = EVP_EC_gen("P-256");
	CLEANUP(bio_free_ptr) BIO *text = BIO_new(BIO_s_secmem());
	return key && text && PEM_write_bio_PrivateKey(text, key, NULL, NULL, 0, NULL, NULL) &&
	       append_text(text, out);
}

/** Without issuer, extensions and signature. */
static X509 *new_cert(const char *common_name, EVP_PKEY *key, int days)
{
	CLEANUP(cert_free_ptr) X509 *cert = X509_new();
	BIGNUM *serial = BN_new();
	bool good = cert && serial && X509_set_version(cert, X509_VERSION_3) &&
		    BN_rand(serial, SERIAL_BITS, BN_RAND_TOP_ONE, BN_RAND_BOTTOM_ANY) &&
		    BN_to_ASN1_INTEGER(serial, X509_get_serialNumber(cert)) &&
		    X509_gmtime_adj(X509_getm_notBefore(cert), -BACKDATE_S) &&
		    X509_time_adj_ex(X509_getm_notAfter(cert), days, 0, NULL) && X509_set_pubkey(cert, key) &&
		    X509_NAME_add_entry_by_NID(X509_get_subject_name(cert), NID_commonName, MBSTRING_UTF8,
					       (const unsigned char *)common_name, -1, -1, 0);
	BN_free(serial);
	return good ? TAKE_PTR(cert) : NULL;
}

static bool extend(X509 *cert, X509 *issuer, int nid, const char *value)
{
	X509V3_CTX context = {0};
	X509V3_set_ctx(&context, issuer, cert, NULL, NULL, 0);
	X509_EXTENSION *extension = X509V3_EXT_nconf_nid(NULL, &context, nid, value);
	bool good = extension && X509_add_ext(cert, extension, -1);
	X509_EXTENSION_free(extension);
	return good;
}

static bool sign(X509 *cert, X509 *issuer, EVP_PKEY *issuer_key, struct buf *out)
{
	CLEANUP(bio_free_ptr) BIO *text = BIO_new(BIO_s_mem());
	return text && X509_set_issuer_name(cert, X509_get_subject_name(issuer)) &&
	       extend(cert, issuer, NID_subject_key_identifier, "hash") &&
	       (cert == issuer || extend(cert, issuer, NID_authority_key_identifier, "keyid:always")) &&
	       X509_sign(cert, issuer_key, EVP_sha256()) > 0 && PEM_write_bio_X509(text, cert) &&
	       append_text(text, out);
}

enum kv_status pki_new_ca(const char *name, struct pki_pair *ret, struct error *err)
{
	KV_ASSERT(ret->cert.size == 0 && ret->key.size == 0);
	char common_name[ub_common_name + 1];
	snprintf(common_name, sizeof common_name, "kvd CA %.50s", name);
	CLEANUP(key_free_ptr) EVP_PKEY *key = new_key(&ret->key) ? read_key(&ret->key) : NULL;
	CLEANUP(cert_free_ptr) X509 *cert = key ? new_cert(common_name, key, PKI_CA_DAYS) : NULL;
	bool good = cert && extend(cert, cert, NID_basic_constraints, "critical,CA:TRUE,pathlen:0") &&
		    extend(cert, cert, NID_key_usage, "critical,keyCertSign,cRLSign") &&
		    sign(cert, cert, key, &ret->cert);
	return good ? KV_OK : failed(err);
}

static X509 *new_leaf(const struct pki_subject *s, EVP_PKEY *key, X509 *issuer)
{
	/* A common name can log in as a user, and no user's name has a space. */
	char common_name[ub_common_name + 1];
	snprintf(common_name, sizeof common_name, s->host ? "node %.59s" : "%s", s->name);
	CLEANUP(buf_release) struct buf names = BUF_INIT;
	if (s->host)
		buf_printf(&names, "%s:%s%s,URI:kvd-node:%s", host_is_ip(s->host) ? "IP" : "DNS", s->host,
			   s->shared, s->name);
	else
		buf_printf(&names, "URI:kvd-user:%s", s->name);
	CLEANUP(cert_free_ptr) X509 *cert = new_cert(common_name, key, PKI_LEAF_DAYS);
	bool good = cert && extend(cert, issuer, NID_basic_constraints, "critical,CA:FALSE") &&
		    extend(cert, issuer, NID_key_usage, "critical,digitalSignature") &&
		    extend(cert, issuer, NID_ext_key_usage, s->host ? "serverAuth,clientAuth" : "clientAuth") &&
		    extend(cert, issuer, NID_subject_alt_name, buf_cstr(&names));
	if (good && ASN1_TIME_compare(X509_get0_notAfter(cert), X509_get0_notAfter(issuer)) > 0)
		good = X509_set1_notAfter(cert, X509_get0_notAfter(issuer));
	return good ? TAKE_PTR(cert) : NULL;
}

enum kv_status pki_issue(const struct pki_pair *ca, const struct pki_subject *subject, struct pki_pair *pair,
			 struct error *err)
{
	KV_ASSERT(pair->cert.size == 0);
	KV_ASSERT(!subject->host == !subject->shared);
	CLEANUP(cert_free_ptr) X509 *issuer = read_cert(&ca->cert);
	CLEANUP(key_free_ptr) EVP_PKEY *issuer_key = read_key(&ca->key);
	if (!issuer || !issuer_key || X509_check_private_key(issuer, issuer_key) != 1)
		return error_set(
			err, KV_INVALID,
			"ca.key is not the unencrypted key of the first certificate in ca.pem; restore both files");
	if (X509_cmp_current_time(X509_get0_notAfter(issuer)) <= 0)
		return error_set(err, KV_INVALID, "the CA has expired; see \"Changing the CA\" in the manual");
	if (pair->key.size == 0 && !new_key(&pair->key))
		return failed(err);
	CLEANUP(key_free_ptr) EVP_PKEY *key = read_key(&pair->key);
	if (!key)
		return error_set(err, KV_INVALID, "the private key of %s is damaged; restore its file",
				 subject->name);
	CLEANUP(cert_free_ptr) X509 *cert = new_leaf(subject, key, issuer);
	return cert && sign(cert, issuer, issuer_key, &pair->cert) ? KV_OK : failed(err);
}

enum kv_status pki_new_secret(struct buf *out, struct error *err)
{
	unsigned char bytes[SECRET_SIZE];
	if (RAND_priv_bytes(bytes, sizeof bytes) != 1)
		return failed(err);
	for (size_t i = 0; i < sizeof bytes; i++)
		buf_printf(out, "%02x", bytes[i]);
	buf_append_str(out, "\n");
	explicit_bzero(bytes, sizeof bytes);
	return KV_OK;
}
