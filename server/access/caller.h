/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Who is at the other end of a client's connection.
 *
 * A caller holds a name and how it was proved, never permissions. The name is looked up again in every new version of
 * the catalog, which is how a revocation reaches open connections. A plain struct with nothing to release, used on
 * the thread of its connection.
 */
#ifndef KV_SERVER_ACCESS_CALLER_H
#define KV_SERVER_ACCESS_CALLER_H

#include "net/transport.h"
#include "replication/model/catalog.h"
#include "server/access/access.h"
#include "server/sys/address.h"

#define CALLER_ORIGIN_SIZE 16u

enum caller_proof { CALLER_ANONYMOUS, CALLER_CERTIFICATE, CALLER_PASSWORD };

struct caller {
	struct access *access; /* read-only, and down to address */
	enum caller_proof proof;
	char name[NAME_SIZE_MAX + 1];    /* empty if anonymous; a certificate's name need not be a user */
	bool is_private;                 /* TLS, loopback or a trusted network: passwords may be sent */
	uint64_t certificate_ends_s;     /* of the first in its chain to expire; 0: it has none */
	uint64_t certificate_due_s;      /* from then on, the renewal of one in that chain is overdue; 0: never */
	uint64_t due_ends_s;             /* when that one expires */
	char address[ADDRESS_TEXT_SIZE]; /* host:port */
	const char
		*port; /* public, for the audit log: "native", unless another port changes it after caller_init */

	/* private to server/access/ */
	uint8_t origin[CALLER_ORIGIN_SIZE]; /* what failed logins count against: an IPv4 address or an IPv6 /64 */
	uint64_t since;                     /* catalog_user.since at the login */
	uint64_t until_ms;       /* the login ends then, because its password was replaced; 0: it was not */
	bool certificate_logged; /* in the audit log */
	bool login_failed;       /* the last login did */
	uint64_t version;        /* of the catalog in which `found` was looked up */
	uint32_t found;          /* index into its users, plus 1; 0: none */
};

/** The caller is the name in the certificate of T, or anonymous. The TLS handshake, if any, has finished. */
void caller_init(struct caller *caller, struct access *access, const struct transport *t);

/** The caller has shown the password of the user NAME, whose catalog_user.since is SINCE. */
void caller_log_in(struct caller *caller, const char *name, uint64_t since);

/** The caller's entry in CATALOG (may be NULL). NULL if it is anonymous or unknown, or its login has ended. */
const struct catalog_user *caller_user(struct caller *caller, const struct catalog *catalog);

/** When the replaced password with which the caller has logged in stops being accepted, in seconds since 1970; otherwise 0. */
uint64_t caller_password_ends_s(const struct caller *caller, const struct catalog *catalog);

/** True if users are enabled and the caller's login failed or has ended, so that only a new one can help. */
bool caller_must_log_in_again(struct caller *caller, const struct catalog *catalog);

#endif
