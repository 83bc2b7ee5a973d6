/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/ctl/flags.h"

#include <ctype.h>

static const struct flag_info flags[FLAG_COUNT] = {
	[FLAG_OUTPUT] = {"output", 'o', "FORMAT", true, "output format: table, json, jsonl or raw"},
	[FLAG_ENDPOINTS] = {"endpoints", 'e', "LIST", true,
			    "client addresses of one or more nodes (default 127.0.0.1:7001)"},
	[FLAG_OWN_CLUSTER] = {"cluster", 0, "NAME", true,
			      "name or ID of the cluster; nodes of any other get no request"},
	[FLAG_ZONE] = {"zone", 0, "ZONE", true, "your zone; nodes in this zone are preferred"},
	[FLAG_TLS] = {"tls", 0, NULL, true, "use TLS; implied by --ca-file, --cert-file and --key-file"},
	[FLAG_CA_FILE] = {"ca-file", 0, "PATH", true,
			  "CA certificate for verifying nodes (default: the system's CAs)"},
	[FLAG_CERT_FILE] = {"cert-file", 0, "PATH", true, "client certificate for mutual TLS"},
	[FLAG_KEY_FILE] = {"key-file", 0, "PATH", true,
			   "private key of the certificate; other users must have no access"},
	[FLAG_USER] = {"user", 0, "NAME", true, "log in as this user"},
	[FLAG_PASSWORD_FILE] = {"password-file", 0, "PATH", true,
				"file with the password of --user (default: ask)"},
	[FLAG_INSECURE] = {"insecure", 0, NULL, true, "allow passwords on a trusted network without TLS"},
	[FLAG_CONTEXT] = {"context", 0, "NAME", true, "context to use (default: the current context)"},
	[FLAG_TIMEOUT] = {"timeout", 0, "TIME", true, "timeout for each request, like 500ms or 5s"},
	[FLAG_BUCKET] = {"bucket", 0, "BUCKET", false, "name or number of the bucket (default 0)"},
	[FLAG_GRANT_BUCKET] = {"bucket", 0, "BUCKET", false,
			       "name or number of the bucket, or '*' for all buckets"},
	[FLAG_SOURCE_BUCKET] = {"bucket", 0, "BUCKET", false, "restore only this bucket, by name or number"},
	[FLAG_NEW_PASSWORD_FILE] = {"new-password-file", 0, "PATH", false,
				    "file whose first line is the new password"},
	[FLAG_KEEP_OLD] = {"keep-old", 0, "TIME", false, "accept the old password too for this long, like 1h"},
	[FLAG_CONSISTENCY] = {"consistency", 'c', "LEVEL", true,
			      "strong, eventual (default), available, session or bounded=TIME"},
	[FLAG_ACKS] = {"acks", 0, "N", true,
		       "replicas an eventual write waits for: any, 1 (default), majority or all"},
	[FLAG_NO_SYNC] = {"no-sync", 0, NULL, false, "do not wait for fsync; a crash may lose an eventual write"},
	[FLAG_MAY_HOLD] = {"may-hold", 0, NULL, true,
			   "at level available, update a key without a quorum and merge later"},
	[FLAG_RECEIPT] = {"receipt", 0, NULL, true, "show how the request was served"},
	[FLAG_TTL] = {"ttl", 0, "TIME", false, "time to live, like 30s or 7d"},
	[FLAG_KEEP_TTL] = {"keep-ttl", 0, NULL, false,
			   "keep the key's time to live; --ttl applies only if it has none"},
	[FLAG_GET] = {"get", 0, NULL, false, "print the previous value instead of the version"},
	[FLAG_IF_ABSENT] = {"if-absent", 0, NULL, false, "only if the key does not exist"},
	[FLAG_IF_PRESENT] = {"if-present", 0, NULL, false, "only if the key exists"},
	[FLAG_IF_VERSION] = {"if-version", 0, "VERSION", false, "only if the current version is VERSION"},
	[FLAG_IF_VALUE] = {"if-value", 0, "VALUE", false, "only if the current value is VALUE"},
	[FLAG_IF_HASH] = {"if-hash", 0, "HASH", false,
			  "only if the current value has this XXH3 hash, in hexadecimal"},
	[FLAG_FENCE] = {"fence", 0, "N", false, "fencing token; fail if the key has seen a higher one"},
	[FLAG_SESSION_FILE] = {"session-file", 0, "PATH", true, "file that stores the session; implies -c session"},
	[FLAG_FILE] = {"file", 0, "PATH", false, "read the value from a file"},
	[FLAG_VALUE] = {"value", 0, "VALUE", false,
			"the value exactly as given, even if it is - or looks like a flag"},
	[FLAG_STOP_ON_ERROR] = {"stop-on-error", 0, NULL, false, "stop at the first line that fails"},
	[FLAG_LIMIT] = {"limit", 0, "N", false, "maximum number of entries"},
	[FLAG_CURSOR] = {"cursor", 0, "CURSOR", false, "resume from this cursor"},
	[FLAG_CURSOR_FILE] = {"cursor-file", 0, "PATH", false,
			      "resume from the cursor in this file, and keep it up to date"},
	[FLAG_ONE_KEY] = {"key", 0, NULL, false, "the operand is a whole key, not a prefix"},
	[FLAG_INITIAL] = {"initial", 0, NULL, false, "list the present state first, unless resuming"},
	[FLAG_NEWER_THAN] = {"newer-than", 0, "VERSION", false,
			     "wait for a version newer than VERSION; none waits until the key exists"},
	[FLAG_KEYS_ONLY] = {"keys-only", 0, NULL, false, "list keys without their values"},
	[FLAG_FROM] = {"from", 0, "KEY", false, "only KEY and higher keys"},
	[FLAG_TO] = {"to", 0, "KEY", false, "only keys lower than KEY"},
	[FLAG_REVERSE] = {"reverse", 0, NULL, false, "list the highest key first"},
	[FLAG_COUNT_ONLY] = {"count", 0, NULL, false, "print only the number of keys"},
	[FLAG_FORMAT] = {"format", 0, "FORMAT", true,
			 "file format: jsonl, tsv or csv; load also reads json and map"},
	[FLAG_ENCODING] = {"encoding", 0, "NAME", false,
			   "character encoding, like windows-1252; binary disables conversion"},
	[FLAG_DELIMITER] = {"delimiter", 0, "CHAR", false, "CSV column separator"},
	[FLAG_HEADER] = {"header", 0, "yes|no", false, "whether the first line names the columns"},
	[FLAG_QUOTES] = {"quotes", 0, "yes|no", false, "whether to remove double quotes around a cell"},
	[FLAG_ESCAPES] = {"escapes", 0, "yes|no", false, "whether to decode backslash escapes in a cell"},
	[FLAG_KEY_COLUMN] = {"key-column", 0, "COLUMN", false,
			     "the column with the key: its name, or its number from 1"},
	[FLAG_VALUE_COLUMN] = {"value-column", 0, "COLUMN", false, "the column with the value"},
	[FLAG_ROW_AS_JSON] = {"row-as-json", 0, NULL, false, "store the whole row as a JSON object"},
	[FLAG_SKIP_COMMENTS] = {"skip-comments", 0, NULL, false, "skip the lines of a table that begin with #"},
	[FLAG_TTL_COLUMN] = {"ttl-column", 0, "yes|no", false,
			     "whether the third column is a TTL in milliseconds; no ignores it"},
	[FLAG_PREFIX] = {"prefix", 0, "PREFIX", false, "only keys that begin with PREFIX"},
	[FLAG_REPLICA] = {"replica", 0, "NODE", false, "read only this node's local data"},
	[FLAG_RAW] = {"raw", 0, NULL, false, "include versions, tombstones and expired values"},
	[FLAG_INFLIGHT] = {"inflight", 0, "N", true, "maximum number of requests in flight"},
	[FLAG_SHARE] = {"share", 0, "K/N", false,
			"restore only share K of N, while other machines restore the rest"},
	[FLAG_CLIENTS] = {"clients", 0, "N", true, "number of clients, each with its own connections"},
	[FLAG_OPS] = {"ops", 0, "N", false, "stop after N requests"},
	[FLAG_DURATION] = {"duration", 0, "TIME", false, "how long to run, like 30s or 5m (default 10s)"},
	[FLAG_RATIO] = {"ratio", 0, "PUT:GET", false, "ratio of writes to reads (default 1:1)"},
	[FLAG_WRITE] = {"write", 0, "KIND", false, "write operation: put (default), cas, incr or append"},
	[FLAG_SIZE] = {"size", 0, "SIZE", false, "value size, like 100 or 4KiB (default 100)"},
	[FLAG_KEYS] = {"keys", 0, "N", false, "number of distinct keys"},
	[FLAG_SEED] = {"seed", 0, "N", false, "random seed (default: different for each run)"},
	[FLAG_KEEP] = {"keep", 0, NULL, false, "do not delete the test keys afterwards"},
	[FLAG_NAME] = {"name", 0, "NAME", false, "name of the cluster"},
	[FLAG_PARTITIONS] = {"partitions", 0, "N", false,
			     "number of partitions: a power of two, 16 to 4096 (default 1024)"},
	[FLAG_REPLICAS] = {"replicas", 0, "N", false,
			   "replication factor: 1, 3, 5 or 7 (default 3; 1 with under 3 nodes)"},
	[FLAG_RTT] = {"rtt", 0, "MS,MS,MS", false, "simulate round trips between zones: z1-z2, z1-z3, z2-z3"},
	[FLAG_ADD] = {"add", 0, NULL, false, "write the files of further hosts"},
	[FLAG_CLIENT] = {"client", 0, "USER", false, "issue a certificate that logs in as USER"},
	[FLAG_RENEW] = {"renew", 0, NULL, false, "replace certificates, keeping their keys"},
	[FLAG_REDIS] = {"redis", 0, NULL, false, "open the Redis port, for passwords over TLS"},
	[FLAG_SHARED_NAME] = {"shared-name", 0, "LIST", false,
			      "further names in every node's certificate, like a balancer's"},
	[FLAG_REPLACE] = {"replace", 0, "NODE", false, "dead node to replace"},
	[FLAG_GONE] = {"gone", 0, NULL, false, "the node is permanently lost; copy its data from other replicas"},
	[FLAG_PLAN] = {"plan", 0, NULL, false, "show what would happen without changing anything"},
	[FLAG_MARK_INTERVAL] = {"interval", 0, "TIME", false, "time between marks, from 100ms to 1d (default 10s)"},
	[FLAG_KEEP_FOR] = {"keep", 0, "TIME", false, "how far back the archive can be restored (7d for a new one)"},
	[FLAG_BACKLOG] = {"backlog", 0, "TIME", false,
			  "how long nodes keep changes for an absent archiver (default 24h)"},
	[FLAG_BACKLOG_SIZE] = {"backlog-size", 0, "SIZE", false, "how much of them each node keeps (default 1GiB)"},
	[FLAG_ONCE] = {"once", 0, NULL, false, "store one mark and exit"},
	[FLAG_STRICT] = {"strict", 0, NULL, false, "exit with 10 if the mark may lack acknowledged writes"},
	[FLAG_UNENCRYPTED] = {"unencrypted", 0, NULL, false,
			      "archive in plain text although the cluster is encrypted"},
	[FLAG_AT] = {"at", 0, "TIME", false, "restore the last mark before this time: RFC 3339, or like -15m"},
	[FLAG_FOLLOW] = {"follow", 0, NULL, false, "keep applying the changes of the source"},
	[FLAG_ALL_DATABASES] = {"all-databases", 0, NULL, false, "copy every database of a Redis server"},
	[FLAG_WITHOUT_ARCHIVE] = {"without-archive", 0, NULL, false,
				  "promote the standby as it is, even between two marks"},
	[FLAG_FORCE] = {"force", 0, NULL, false, "start the change even if the data will not fit on a disk"},
	[FLAG_EPOCH] = {"epoch", 0, "N", false, "commit only if the plan is still the one shown for this epoch"},
	[FLAG_WAIT] = {"wait", 0, NULL, false, "wait for completion and show progress"},
	[FLAG_SCRUB] = {"scrub", 0, NULL, false, "also read every record and verify its checksum"},
	[FLAG_NODE] = {"node", 0, "NODE", false, "only this node"},
	[FLAG_TIMES] = {"count", 0, "N", false, "stop after N refreshes (default 1, unlimited on a terminal)"},
	[FLAG_CONFIG] = {"config", 0, "FILE", false, "kvd configuration file on this machine"},
	[FLAG_SURVIVORS] = {"survivors", 0, "LIST", false, "all surviving nodes, separated by commas"},
	[FLAG_CLUSTER] = {"cluster", 0, "NAME", false, "name or ID of the cluster, as a safety check"},
	[FLAG_YES] = {"yes", 0, NULL, false, "proceed even though data may be lost"},
	[FLAG_ENCRYPTION_KEY_FILE] = {"encryption-key-file", 0, "PATH", false,
				      "key file of an encrypted backup or archive; separate several with commas"},
	[FLAG_INTO] = {"into", 0, "BUCKET", false, "restore into this bucket; a new name is created"},
	[FLAG_OVERWRITE] = {"overwrite", 0, NULL, false, "also replace the values of keys that exist"},
	[FLAG_DRY_RUN] = {"dry-run", 0, NULL, false, "show what would happen without changing anything"},
	[FLAG_WITHIN] = {"within", 0, "TIME", false, "give up after waiting this long (default: wait forever)"},
	[FLAG_DIR] = {"dir", 0, "DIR", true, "directory of the local cluster (default kvd-dev)"},
	[FLAG_TRACE] = {"trace", 0, NULL, true, "show a timeline of the request"},
	[FLAG_TRACEPARENT] = {"traceparent", 0, "CONTEXT", true, "W3C trace context to attach to the request"},
	[FLAG_MIX] = {"mix", 0, "LIST", false, "operations and their shares, like get@strong=70,incr=30"},
	[FLAG_DISTRIBUTION] = {"distribution", 0, "NAME", false,
			       "key distribution: uniform (default), zipf or zipf=EXPONENT"},
	[FLAG_KEY_SIZE] = {"key-size", 0, "N", false, "key size in bytes, padded with leading zeros"},
	[FLAG_PRELOAD] = {"preload", 0, NULL, false, "write every key before measuring"},
	[FLAG_RATE] = {"rate", 0, "N", false, "requests per second, sent without waiting for responses"},
	[FLAG_THREADS] = {"threads", 0, "N", false, "number of client threads (default: one per core)"},
	[FLAG_INTERVAL] = {"interval", 0, "TIME", false, "with -o jsonl, print statistics at this interval"},
	[FLAG_POLICY_LEVEL] = {"consistency", 'c', "LEVEL", false,
			       "default level: strong, eventual, available, session, bounded=TIME or none"},
	[FLAG_POLICY_ACKS] = {"acks", 0, "N", false,
			      "default acks of eventual writes: any, 1, majority, all or none"},
	[FLAG_POLICY_TTL] = {"ttl", 0, "TIME", false, "default time to live, like 30s or 7d, or none"},
	[FLAG_QUOTA] = {"quota", 0, "SIZE", false, "limit on the size of keys and values, like 10GiB, or none"},
	[FLAG_POLICY_RATE] = {"rate", 0, "N", false, "limit on requests per second across the cluster, or none"},
	[FLAG_RETENTION] = {"retention", 0, "TIME", false,
			    "how long watches can resume from a cursor, like 24h, or none"},
	[FLAG_RETENTION_SIZE] = {"retention-size", 0, "SIZE", false,
				 "limit on that history on each node, or none (1GiB with --retention)"},
	[FLAG_STRONG_WRITES] = {"strong-writes", 0, NULL, false, "refuse writes that are not strong"},
	[FLAG_NO_INDEX] = {"no-index", 0, NULL, false,
			   "keep no key index: new keys cost less, scans read all keys"},
	[FLAG_NUMBER] = {"number", 0, "N", false, "name the numbered bucket N, which keeps its keys"},
	[FLAG_WRITES] = {"writes", 0, NULL, false, "also fail if writes are refused"},
	[FLAG_HELP] = {"help", 'h', NULL, false, "show this help"},
	[FLAG_VERSION] = {"version", 0, NULL, false, "show the version"},
};

const struct flag_info *flag_info(enum flag flag)
{
	KV_ASSERT(flag < FLAG_COUNT);
	return &flags[flag];
}

void flag_variable(enum flag flag, struct buf *out)
{
	buf_append_str(out, "KVCTL_");
	for (const char *at = flag_info(flag)->name; *at; at++)
		buf_append_u8(out, *at == '-' ? '_' : (uint8_t)toupper((unsigned char)*at));
}

const char *flag_choices(enum flag flag)
{
	switch ((int)flag) {
	case FLAG_OUTPUT:
		return "table json jsonl raw";
	case FLAG_CONSISTENCY:
		return "strong eventual available session bounded=";
	case FLAG_POLICY_LEVEL:
		return "strong eventual available session bounded= none";
	case FLAG_POLICY_ACKS:
		return "any 1 majority all none";
	case FLAG_ACKS:
		return "any 1 majority all";
	case FLAG_FORMAT:
		return "jsonl tsv csv json map";
	case FLAG_HEADER:
	case FLAG_QUOTES:
	case FLAG_ESCAPES:
	case FLAG_TTL_COLUMN:
		return "yes no";
	case FLAG_WRITE:
		return "put cas incr append";
	default:
		return NULL;
	}
}
