/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The flags of all commands in one table: names, and what help, completion and the environment know of them. What they
 * mean is read in cli/ctl/args.h.
 */
#ifndef KV_CLI_FLAGS_H
#define KV_CLI_FLAGS_H

#include "base/buf.h"

enum flag {
	FLAG_OUTPUT,
	FLAG_ENDPOINTS,
	FLAG_OWN_CLUSTER,
	FLAG_ZONE,
	FLAG_TLS,
	FLAG_CA_FILE,
	FLAG_CERT_FILE,
	FLAG_KEY_FILE,
	FLAG_USER,
	FLAG_PASSWORD_FILE,
	FLAG_INSECURE,
	FLAG_CONTEXT,
	FLAG_TIMEOUT,
	FLAG_BUCKET,
	FLAG_GRANT_BUCKET,
	FLAG_SOURCE_BUCKET,
	FLAG_NEW_PASSWORD_FILE,
	FLAG_KEEP_OLD,
	FLAG_CONSISTENCY,
	FLAG_ACKS,
	FLAG_NO_SYNC,
	FLAG_MAY_HOLD,
	FLAG_RECEIPT,
	FLAG_TTL,
	FLAG_KEEP_TTL,
	FLAG_GET,
	FLAG_IF_ABSENT,
	FLAG_IF_PRESENT,
	FLAG_IF_VERSION,
	FLAG_IF_VALUE,
	FLAG_IF_HASH,
	FLAG_FENCE,
	FLAG_SESSION_FILE,
	FLAG_FILE,
	FLAG_VALUE,
	FLAG_STOP_ON_ERROR,
	FLAG_LIMIT,
	FLAG_CURSOR,
	FLAG_CURSOR_FILE,
	FLAG_ONE_KEY,
	FLAG_INITIAL,
	FLAG_NEWER_THAN,
	FLAG_KEYS_ONLY,
	FLAG_FROM,
	FLAG_TO,
	FLAG_REVERSE,
	FLAG_COUNT_ONLY,
	FLAG_FORMAT,
	FLAG_ENCODING,
	FLAG_DELIMITER, /* the first of FLAGS_TABLE */
	FLAG_HEADER,
	FLAG_QUOTES,
	FLAG_ESCAPES,
	FLAG_KEY_COLUMN,
	FLAG_VALUE_COLUMN,
	FLAG_ROW_AS_JSON,
	FLAG_SKIP_COMMENTS,
	FLAG_TTL_COLUMN, /* the last */
	FLAG_PREFIX,
	FLAG_REPLICA,
	FLAG_RAW,
	FLAG_INFLIGHT,
	FLAG_SHARE,
	FLAG_CLIENTS,
	FLAG_OPS,
	FLAG_DURATION,
	FLAG_RATIO,
	FLAG_WRITE,
	FLAG_SIZE,
	FLAG_KEYS,
	FLAG_SEED,
	FLAG_KEEP,
	FLAG_NAME,
	FLAG_PARTITIONS,
	FLAG_REPLICAS,
	FLAG_RTT,
	FLAG_ADD,
	FLAG_CLIENT,
	FLAG_RENEW,
	FLAG_REDIS,
	FLAG_SHARED_NAME,
	FLAG_REPLACE,
	FLAG_GONE,
	FLAG_PLAN,
	FLAG_EPOCH,
	FLAG_FORCE,
	FLAG_WAIT,
	FLAG_SCRUB,
	FLAG_NODE,
	FLAG_TIMES,
	FLAG_CONFIG,
	FLAG_SURVIVORS,
	FLAG_CLUSTER,
	FLAG_YES,
	FLAG_ENCRYPTION_KEY_FILE,
	FLAG_INTO,
	FLAG_OVERWRITE,
	FLAG_DRY_RUN,
	FLAG_MARK_INTERVAL,
	FLAG_KEEP_FOR,
	FLAG_BACKLOG,
	FLAG_BACKLOG_SIZE,
	FLAG_ONCE,
	FLAG_STRICT,
	FLAG_UNENCRYPTED,
	FLAG_AT,
	FLAG_FOLLOW,
	FLAG_ALL_DATABASES,
	FLAG_WITHOUT_ARCHIVE,
	FLAG_WITHIN,
	FLAG_DIR,
	FLAG_TRACE,
	FLAG_TRACEPARENT,
	FLAG_MIX,
	FLAG_DISTRIBUTION,
	FLAG_KEY_SIZE,
	FLAG_PRELOAD,
	FLAG_RATE,
	FLAG_THREADS,
	FLAG_INTERVAL,
	FLAG_POLICY_LEVEL,
	FLAG_POLICY_ACKS,
	FLAG_POLICY_TTL,
	FLAG_QUOTA,
	FLAG_POLICY_RATE,
	FLAG_RETENTION,
	FLAG_RETENTION_SIZE,
	FLAG_STRONG_WRITES,
	FLAG_NO_INDEX,
	FLAG_NUMBER,
	FLAG_WRITES,
	FLAG_HELP,
	FLAG_VERSION,
	FLAG_COUNT
};

/** A set of flags: FLAG_BIT(a) | FLAG_BIT(b), also in an initialiser. */
typedef unsigned __int128 flag_set;

/* There are more flags than bits. Those that describe a table are only ever taken together, so they share one. */
#define FLAG_PAST(flag, mark) (((int)(flag) > (int)(mark)) * ((int)(flag) - (int)(mark)))
#define FLAG_PLACE(flag)      ((int)(flag)-FLAG_PAST(flag, FLAG_DELIMITER) + FLAG_PAST(flag, FLAG_TTL_COLUMN))
#define FLAG_BIT(flag)        ((flag_set)1 << FLAG_PLACE(flag))
#define FLAGS_TABLE           FLAG_BIT(FLAG_DELIMITER)

/** How connections are encrypted. */
#define FLAGS_TLS_FILES (FLAG_BIT(FLAG_CA_FILE) | FLAG_BIT(FLAG_CERT_FILE) | FLAG_BIT(FLAG_KEY_FILE))
#define FLAGS_TLS       (FLAG_BIT(FLAG_TLS) | FLAGS_TLS_FILES)

/** Who the client is. */
#define FLAGS_LOGIN (FLAG_BIT(FLAG_USER) | FLAG_BIT(FLAG_PASSWORD_FILE) | FLAG_BIT(FLAG_INSECURE))

/** How to reach the cluster. Every command that connects takes them all. */
#define FLAGS_CONNECTION                                                                                           \
	(FLAG_BIT(FLAG_ENDPOINTS) | FLAG_BIT(FLAG_OWN_CLUSTER) | FLAG_BIT(FLAG_ZONE) | FLAGS_TLS | FLAGS_LOGIN |   \
	 FLAG_BIT(FLAG_CONTEXT) | FLAG_BIT(FLAG_TIMEOUT))

/** Those of a context that name a file. */
#define FLAGS_PATHS (FLAGS_TLS_FILES | FLAG_BIT(FLAG_PASSWORD_FILE))

_Static_assert(FLAG_PLACE(FLAG_COUNT) < 128, "every flag has a bit in a flag_set");

static inline bool flag_set_has(flag_set set, enum flag flag) { return (set & FLAG_BIT(flag)) != 0; }

struct flag_info {
	const char *name;  /* long form, without dashes */
	char letter;       /* short form; 0: none */
	const char *value; /* what its value is called; NULL: takes none */
	bool environment;  /* KVCTL_<NAME> sets it too */
	const char *help;
};

/** Static storage. */
const struct flag_info *flag_info(enum flag flag);

/** Writes the name of the flag's variable, "KVCTL_OUTPUT". */
void flag_variable(enum flag flag, struct buf *out);

/**
 * The words its value is one of, separated by blanks; one that ends with '=' goes on. NULL: not a matter of words. Static
 * storage.
 */
const char *flag_choices(enum flag flag);

#endif
