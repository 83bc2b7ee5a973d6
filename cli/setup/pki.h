/* SPDX-License-Identifier: Apache-2.0 */
/**
 * A certificate authority for one cluster: P-256 keys and X.509 certificates in PEM, made by OpenSSL. They have the extensions
 * that RFC 5280 requires, so strict verifiers accept them. Results are appended to OUT. Stateless; any thread.
 */
#ifndef KV_CLI_SETUP_PKI_H
#define KV_CLI_SETUP_PKI_H

#include "base/buf.h"
#include "base/status.h"

enum { PKI_CA_DAYS = 3650, PKI_LEAF_DAYS = 365 };

/** A certificate and its private key. Zeroed, it is empty. */
struct pki_pair {
	struct buf cert, key;
};

/** Wipes the key. Fits CLEANUP. */
void pki_pair_release(struct pki_pair *pair);

/** Whom a certificate is for. The caller has checked that name and host contain no comma. */
struct pki_subject {
	const char *name;   /* of the node or user */
	const char *host;   /* a node's DNS name or IP address; NULL: it is a user */
	const char *shared; /* of a node: further hosts, as host_append_alt_names writes them */
};

/** Fills RET, which is empty, with a new CA for the cluster NAME. KV_INTERNAL. */
enum kv_status pki_new_ca(const char *name, struct pki_pair *ret, struct error *err);

/**
 * Gives PAIR a certificate for its key, and first a key if it has none. It ends no later than the CA's. KV_INVALID: a key or the CA
 * is damaged, or the CA has expired.
 */
enum kv_status pki_issue(const struct pki_pair *ca, const struct pki_subject *subject, struct pki_pair *pair,
			 struct error *err);

/** 256 random bits as a line of hexadecimal digits. KV_INTERNAL. */
enum kv_status pki_new_secret(struct buf *out, struct error *err);

#endif
