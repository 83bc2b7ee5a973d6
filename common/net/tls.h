/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Encrypted connections: TLS 1.3 behind the interface of net/transport.h.
 *
 * A `struct tls` is who we are and whom we trust: a certificate with its key, and a CA, all from files. Connections are made with
 * what was read last. Who uses one from several threads needs no lock.
 *
 * The handshake goes on inside reads and writes and never waits. What the dialling side writes before it has ended, one
 * greeting, is kept and leaves with its end. A read takes out all that has arrived, so nothing is left that the
 * descriptor would not tell of; a write makes one record, and one system call, of up to 16 KiB.
 *
 * The end of a stream need not be signed: frames have sizes and checksums of their own.
 */
#ifndef KV_NET_TLS_H
#define KV_NET_TLS_H

#include "base/slice.h"
#include "base/status.h"
#include "net/transport.h"

/** Paths of PEM files; NULL or empty: none. Borrowed as long as a struct tls made of them lives. */
struct tls_files {
	const char *ca;   /* certificates that sign the others'; none: those the system trusts */
	const char *cert; /* ours, and those between it and the CA */
	const char *key;  /* its key, which nobody but its owner may read */
};

struct tls;

/** KV_IO, KV_REFUSED (key open to others), KV_INVALID (no good, or expired), with the file and the reason in ERR. */
enum kv_status tls_new(const struct tls_files *files, struct tls **ret, struct error *err);

/** Connections use it no more. NULL is allowed. */
void tls_free(struct tls *tls);

/** Another handle, for tls_free, with what TLS has read last. It may outlive TLS, but cannot be reloaded. */
struct tls *tls_snapshot(struct tls *tls);

enum { TLS_HOSTS_MAX = 2, TLS_NAME_SIZE = 256 };

/** What peers and clients expect of a node's certificate. */
struct tls_node {
	char name[TLS_NAME_SIZE];
	char hosts[TLS_HOSTS_MAX][TLS_NAME_SIZE]; /* that clients dial; empty: none */
};

/** Why the other side would refuse our certificate, if it has our CA file and our clock. */
enum tls_flaw {
	TLS_TOO_EARLY = 1 << 0,
	TLS_UNTRUSTED = 1 << 1,
	TLS_NO_SERVER = 1 << 2, /* its usage is restricted */
	TLS_NO_CLIENT = 1 << 3,
	TLS_NO_NODE = 1 << 4,
	TLS_NO_HOST = 1 << 5, /* the first of the node's hosts; the others have the following bits */

	TLS_NO_HOSTS = ((1 << TLS_HOSTS_MAX) - 1) * TLS_NO_HOST,
	TLS_PEER_FLAWS = TLS_UNTRUSTED | TLS_NO_SERVER | TLS_NO_CLIENT | TLS_NO_NODE,
};

/** The set of flaws of our certificate as that of NODE, or of a client if NODE is NULL. A client's CA file need not have its own CA. */
unsigned tls_flaws(struct tls *tls, const struct tls_node *node);

/** Fails if there are flaws besides TOLERATED: with KV_AGAIN if time alone cures them, and otherwise with KV_INVALID. */
enum kv_status tls_check_flaws(struct tls *tls, const struct tls_node *node, unsigned tolerated, struct error *err);

/**
 * Reads the files again, for connections that begin from now on. Fails as tls_new does, or as tls_check_flaws for a flaw that the
 * certificate in use does not have. One that both have may be harmless: clients can expect another name, for example. After an error
 * all stays as it was.
 */
enum kv_status tls_reload(struct tls *tls, const struct tls_node *node, struct error *err);

/** When the first certificate of our chain expires (ours, an intermediate or the CA), in seconds since 1970; 0 without one. */
uint64_t tls_expires(struct tls *tls);

struct tls_validity {
	uint64_t ends_s;     /* since 1970 */
	uint64_t lifetime_s; /* from notBefore to notAfter */
};

enum { TLS_CHAIN_MAX = 8 };

/** A certificate, followed by the CAs above it. In a longer chain, the last place has whichever of the rest expires first. */
struct tls_chain {
	size_t count; /* 0: there is no certificate */
	struct tls_validity of[TLS_CHAIN_MAX];
};

/** Of the certificate that expires first. All 0 if there is none. */
struct tls_validity tls_chain_first(const struct tls_chain *chain);

/** The files may hold a CA both before and after its renewal. The chain then has the later copy. */
struct tls_chain tls_own_chain(struct tls *tls);

/** True if our file now has a certificate that is valid, outlasts the one that T has shown, and has the same subject and issuer. */
bool tls_is_renewed(const struct tls *tls, const struct transport *t);

/** Takes FD, a non-blocking socket that was accepted. CERTIFIED: the other side has to show a certificate of the CA. */
void tls_accept(struct tls *tls, struct transport *t, int fd, bool certified);

/** After tls_accept without CERTIFIED: asks for a certificate, which only tls_user_name judges. */
void tls_ask_certificate(struct transport *t);

/** After tls_accept, before any other call: the other side may speak without encryption, too. What it says first decides. */
void tls_allow_plain(struct transport *t);

/** True once the handshake of an encrypted transport has succeeded. */
bool tls_is_established(const struct transport *t);

/**
 * Takes FD, which is connected. The other side's certificate must be signed by the CA and, unless HOST is NULL, list that name or
 * address in subjectAltName. The CN never counts.
 */
void tls_connect(struct tls *tls, struct transport *t, int fd, const char *host);

/**
 * KV_OK if the other side's certificate has URI:kvd-node:NAME among its names, or URI:kvd-node:*, or nothing is encrypted.
 * Otherwise KV_DENIED.
 */
enum kv_status tls_check_node(const struct transport *t, struct slice name, struct error *err);

/**
 * The user that the other side's certificate names: NAME of URI:kvd-user:NAME, or else its only common name. False if
 * there is no certificate that the CA signed, or the name is empty, not printable ASCII or too long for ROOM.
 */
MUST_USE bool tls_user_name(const struct transport *t, char *ret, size_t room);

/**
 * The same as tls_own_chain for the other side. A certificate that the CA has not signed counts as none. Looking for a renewed CA
 * verifies the chain again, so that is done only for one that expires before HORIZON_S, in seconds since 1970.
 */
struct tls_chain tls_peer_chain(const struct transport *t, uint64_t horizon_s);

/**
 * After a handshake that failed: the transport goes on as plain TCP, so that what is under way can be taken in before it closes.
 * True if the other side does not speak TLS, and can be told.
 */
bool tls_give_up(struct transport *t);

#endif
