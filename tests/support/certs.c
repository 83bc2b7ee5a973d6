/* SPDX-License-Identifier: Apache-2.0 */
/* Before base.h, which bans a name that they use. */
#include <openssl/ec.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>

#include "tests/support/certs.h"

#include <sys/stat.h>

#include "base/base.h"

enum { DAY_S = 86400, CA_VALID_S = 3650 * DAY_S };

static FILE *file_open(const char *dir, const char *name, const char *end, const char *mode)
{
	char path[512];
	snprintf(path, sizeof path, "%s/%s%s", dir, name, end);
	FILE *file = fopen(path, mode);
	KV_ASSERT(file);
	return file;
}

static void extend(X509 *cert, X509 *issuer, int what, const char *value)
{
	X509V3_CTX context;
	X509V3_set_ctx(&context, issuer, cert, NULL, NULL, 0);
	X509_EXTENSION *extension = X509V3_EXT_conf_nid(NULL, &context, what, value);
	KV_ASSERT(extension);
	X509_add_ext(cert, extension, -1);
	X509_EXTENSION_free(extension);
}

static void write_key(const char *dir, const char *name, EVP_PKEY *key)
{
	FILE *file = file_open(dir, name, ".key", "we");
	fchmod(fileno(file), 0600);
	PEM_write_PrivateKey(file, key, NULL, NULL, 0, NULL, NULL);
	fclose(file);
}

/** Signed by ISSUER, or by itself if that is NULL. */
static void make(const char *dir, const char *name, X509 *issuer, EVP_PKEY *issuer_key, const char *names,
		 int64_t valid_s, bool is_ca)
{
	static long serial;
	EVP_PKEY *key = EVP_EC_gen("P-256");
	X509 *cert = X509_new();
	X509_set_version(cert, X509_VERSION_3);
	ASN1_INTEGER_set(X509_get_serialNumber(cert), ++serial);
	X509_gmtime_adj(X509_getm_notBefore(cert), -DAY_S);
	X509_gmtime_adj(X509_getm_notAfter(cert), valid_s);
	X509_NAME_add_entry_by_txt(X509_get_subject_name(cert), "CN", MBSTRING_UTF8, (const uint8_t *)name, -1, -1,
				   0);
	X509_set_issuer_name(cert, X509_get_subject_name(issuer ? issuer : cert));
	X509_set_pubkey(cert, key);
	extend(cert, issuer ? issuer : cert, NID_basic_constraints,
	       is_ca ? "critical,CA:TRUE" : "critical,CA:FALSE");
	if (names)
		extend(cert, issuer, NID_subject_alt_name, names);
	int size = X509_sign(cert, issuer ? issuer_key : key, EVP_sha256());
	KV_ASSERT(size > 0);
	FILE *file = file_open(dir, name, ".pem", "we");
	PEM_write_X509(file, cert);
	fclose(file);
	write_key(dir, name, key);
	X509_free(cert);
	EVP_PKEY_free(key);
}

void certs_make_ca(const char *dir, const char *name) { make(dir, name, NULL, NULL, NULL, CA_VALID_S, true); }

static void make_signed(const char *dir, const char *name, const char *ca, const char *names, int64_t valid_s,
			bool is_ca)
{
	FILE *file = file_open(dir, ca, ".pem", "re");
	X509 *issuer = PEM_read_X509(file, NULL, NULL, NULL);
	fclose(file);
	file = file_open(dir, ca, ".key", "re");
	EVP_PKEY *key = PEM_read_PrivateKey(file, NULL, NULL, NULL);
	fclose(file);
	KV_ASSERT(issuer);
	KV_ASSERT(key);
	make(dir, name, issuer, key, names, valid_s, is_ca);
	X509_free(issuer);
	EVP_PKEY_free(key);
}

void certs_make(const char *dir, const char *name, const char *ca, const char *names, int64_t valid_s)
{
	make_signed(dir, name, ca, names, valid_s, /* is_ca: */ false);
}

void certs_make_intermediate(const char *dir, const char *name, const char *ca, int64_t valid_s)
{
	make_signed(dir, name, ca, NULL, valid_s, /* is_ca: */ true);
}

void certs_append(const char *dir, const char *name, const char *other)
{
	FILE *from = file_open(dir, other, ".pem", "re"), *to = file_open(dir, name, ".pem", "ae");
	for (int c; (c = fgetc(from)) != EOF;)
		fputc(c, to);
	fclose(from);
	fclose(to);
}

void certs_reissue_ca(const char *dir, const char *name, const char *ca, int64_t valid_s)
{
	FILE *file = file_open(dir, ca, ".pem", "re");
	X509 *cert = PEM_read_X509(file, NULL, NULL, NULL);
	fclose(file);
	file = file_open(dir, ca, ".key", "re");
	EVP_PKEY *key = PEM_read_PrivateKey(file, NULL, NULL, NULL);
	fclose(file);
	KV_ASSERT(cert && key);
	X509_gmtime_adj(X509_getm_notAfter(cert), valid_s);
	int size = X509_sign(cert, key, EVP_sha256());
	KV_ASSERT(size > 0);
	file = file_open(dir, name, ".pem", "we");
	PEM_write_X509(file, cert);
	fclose(file);
	X509_free(cert);
	EVP_PKEY_free(key);
}

void certs_make_odd_key(const char *dir, const char *name)
{
	EVP_PKEY *key = EVP_PKEY_Q_keygen(NULL, NULL, "ED25519");
	KV_ASSERT(key);
	write_key(dir, name, key);
	EVP_PKEY_free(key);
}
