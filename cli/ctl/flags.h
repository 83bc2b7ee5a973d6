/* SPDX-License-Identifier: Apache-2.0 */
/**
 * What help, completion and the parser know of a flag, and lists of flags. The flags are in cli/ctl/flag_table.h, and the
 * values of one run in cli/ctl/args.h.
 */
#ifndef KV_CLI_FLAGS_H
#define KV_CLI_FLAGS_H

#include "base/buf.h"
#include "cli/ctl/flag_table.h"

#define FLAG_CONSTANT(id, ...) FLAG_##id,
enum flag { FLAG_TABLE(FLAG_CONSTANT, FLAG_CONSTANT) FLAG_COUNT };
#undef FLAG_CONSTANT

struct flag_info {
	const char *name; /* long form, without dashes */
	const char *help;
	char letter;         /* short form; 0: none */
	const char *value;   /* what its value is called; NULL: takes none */
	bool environment;    /* KVCTL_<NAME> sets it too */
	bool in_full;        /* it has no abbreviations, which scripts may use for an older flag */
	const char *initial; /* the value if the flag is not given, as a user would type it; NULL: zero */
	const char *choices; /* for completion, separated by blanks; one that ends with '=' goes on; NULL: none */

	/* cli/ctl/flag_types.h says which types use these. */
	bool allows_none; /* the word "none" stands for zero */
	uint64_t min, max;
	const char *expected; /* the message for a value that is refused */
};

/** Static storage. */
const struct flag_info *flag_info(enum flag flag);

/** Writes the name of the flag's variable, "KVCTL_OUTPUT". */
void flag_variable(enum flag flag, struct buf *out);

/** A list of flags in any order, which ends with FLAG_COUNT. It lives as long as the enclosing block. */
#define FLAGS(...) ((const enum flag[]){__VA_ARGS__, FLAG_COUNT})
#define FLAGS_NONE ((const enum flag[]){FLAG_COUNT})

bool flags_have(const enum flag *list, enum flag flag);

/* Groups, for use inside FLAGS(). */

/** How connections are encrypted. */
#define FLAGS_TLS_FILES FLAG_CA_FILE, FLAG_CERT_FILE, FLAG_KEY_FILE
#define FLAGS_TLS       FLAG_TLS, FLAGS_TLS_FILES

/** Who the client is. */
#define FLAGS_LOGIN FLAG_USER, FLAG_PASSWORD_FILE, FLAG_INSECURE

/** How to reach the cluster. Every command that connects takes them all. */
#define FLAGS_CONNECTION                                                                                           \
	FLAG_ENDPOINTS, FLAG_OWN_CLUSTER, FLAG_ZONE, FLAG_REGION, FLAGS_TLS, FLAGS_LOGIN, FLAG_CONTEXT, FLAG_TIMEOUT

#endif
