/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Every flag of kvctl, in the order of help. A row gives the flag its constant, its field in struct args, its parser, its
 * line of help and its completion. A command takes a flag by listing it in cli/commands.c.
 *
 *   FLAG(ID, type, field, name, help, ...)     declares FLAG_ID and the field
 *   PART(ID, type, (places), name, help, ...)  declares FLAG_ID, and stores into fields that cli/ctl/args.h declares:
 *                                              a member of a struct, or the two parts of one value
 *
 * The types are in cli/ctl/flag_types.h. The rest of a row sets members of struct flag_info (cli/ctl/flags.h).
 * A flag that is not given leaves its field 0, false or NULL, unless the row has an initial value.
 * Two rows may have one name if no command takes both.
 */
#ifndef KV_CLI_CTL_FLAG_TABLE_H
#define KV_CLI_CTL_FLAG_TABLE_H

/* clang-format off */

#define FLAG_TABLE(FLAG, PART) \
	/* Output and the connection */ \
	FLAG(OUTPUT, output, output, "output", "output format: table, json, jsonl or raw", \
	     .letter = 'o', .value = "FORMAT", .environment = true, .choices = "table json jsonl raw") \
	FLAG(ENDPOINTS, nonempty, endpoints, "endpoints", \
	     "client addresses of one or more nodes (default 127.0.0.1:7001)", .letter = 'e', .value = "LIST", \
	     .environment = true, .initial = "127.0.0.1:7001", \
	     .expected = "expected host:port, or several separated by commas") \
	FLAG(OWN_CLUSTER, name, own_cluster, "cluster", \
	     "name or ID of the cluster; nodes of any other get no request", .value = "NAME", .environment = true) \
	FLAG(ZONE, name, zone, "zone", "your zone; nodes in this zone are preferred", \
	     .value = "ZONE", .environment = true) \
	FLAG(REGION, name, region, "region", "region of local requests (default: that of the first node)", \
	     .value = "NAME", .environment = true, .in_full = true) \
	FLAG(TLS, switch, tls, "tls", "use TLS; implied by --ca-file, --cert-file and --key-file", \
	     .environment = true) \
	FLAG(CA_FILE, text, ca_file, "ca-file", "CA certificate for verifying nodes (default: the system's CAs)", \
	     .value = "PATH", .environment = true, .initial = "") \
	FLAG(CERT_FILE, text, cert_file, "cert-file", "client certificate for mutual TLS", \
	     .value = "PATH", .environment = true, .initial = "") \
	FLAG(KEY_FILE, text, key_file, "key-file", \
	     "private key of the certificate; other users must have no access", .value = "PATH", \
	     .environment = true, .initial = "") \
	FLAG(USER, text, user, "user", "log in as this user", .value = "NAME", .environment = true, .initial = "") \
	FLAG(PASSWORD_FILE, text, password_file, "password-file", \
	     "file with the password of --user (default: ask)", .value = "PATH", .environment = true, \
	     .initial = "") \
	FLAG(INSECURE, switch, insecure, "insecure", "allow passwords on a trusted network without TLS", \
	     .environment = true) \
	FLAG(CONTEXT, text, context, "context", "context to use (default: the current context)", \
	     .value = "NAME", .environment = true) \
	FLAG(TIMEOUT, timeout, timeout_ms, "timeout", "timeout for each request, like 500ms or 5s", \
	     .value = "TIME", .environment = true) \
	\
	/* Buckets and passwords */ \
	PART(BUCKET, bucket, (&args->bucket, &args->bucket_name), "bucket", \
	     "name or number of the bucket (default 0)", .value = "BUCKET", .environment = true) \
	FLAG(GRANT_BUCKET, text, grant_bucket, "bucket", "name or number of the bucket, or '*' for all buckets", \
	     .value = "BUCKET") \
	FLAG(SOURCE_BUCKET, bucket_text, source_bucket, "bucket", "restore only this bucket, by name or number", \
	     .value = "BUCKET") \
	FLAG(NEW_PASSWORD_FILE, text, new_password_file, "new-password-file", \
	     "file whose first line is the new password", .value = "PATH") \
	FLAG(KEEP_OLD, duration, keep_old_ms, "keep-old", "accept the old password too for this long, like 1h", \
	     .value = "TIME") \
	\
	/* Requests on a key */ \
	PART(CONSISTENCY, level, (&args->level, &args->staleness_ms), "consistency", \
	     "strong (default), eventual, available, session or bounded=TIME", .letter = 'c', .value = "LEVEL", \
	     .environment = true, .choices = "strong eventual available session bounded=") \
	FLAG(ACKS, acks, acks, "acks", \
	     "acks of an eventual write: any, 1 (default), local, majority, each or all", \
	     .value = "N", .environment = true, .choices = "any 1 local majority each all") \
	FLAG(REPLIES, replies, replies, "replies", \
	     "replicas an eventual read waits for: 1 (default), local, majority or all", \
	     .value = "N", .environment = true, .choices = "1 local majority all", .in_full = true) \
	FLAG(NO_SYNC, switch, no_sync, "no-sync", "do not wait for fsync; a crash may lose an eventual write") \
	FLAG(MAY_HOLD, switch, may_hold, "may-hold", \
	     "at level available, update a key without a quorum and merge later", .environment = true) \
	FLAG(RECEIPT, switch, receipt, "receipt", "show how the request was served", .environment = true) \
	FLAG(TTL, duration, ttl_ms, "ttl", "time to live, like 30s or 7d", .value = "TIME") \
	FLAG(KEEP_TTL, switch, keep_ttl, "keep-ttl", \
	     "keep the key's time to live; --ttl applies only if it has none") \
	PART(CAS_KEEP_TTL, switch, (&args->keep_ttl), "keep-ttl", \
	     "keep the key's time to live; --ttl applies only if it has none", .in_full = true) \
	FLAG(GET, switch, get, "get", "print the previous value instead of the version") \
	FLAG(IF_ABSENT, switch, if_absent, "if-absent", "only if the key does not exist") \
	FLAG(IF_PRESENT, switch, if_present, "if-present", "only if the key exists") \
	FLAG(IF_VERSION, version, if_version, "if-version", "only if the current version is VERSION", \
	     .value = "VERSION") \
	PART(IF_VALUE, hashed_text, (&args->if_value, &args->if_hash), "if-value", \
	     "only if the current value is VALUE", .value = "VALUE") \
	FLAG(IF_HASH, hash, if_hash, "if-hash", "only if the current value has this XXH3 hash, in hexadecimal", \
	     .value = "HASH") \
	FLAG(FENCE, u64, fence, "fence", "fencing token; fail if the key has seen a higher one", \
	     .value = "N", .min = 1, .max = UINT64_MAX, .expected = "expected a number above 0") \
	FLAG(SESSION_FILE, path, session_file, "session-file", "file that stores the session; implies -c session", \
	     .value = "PATH", .environment = true) \
	FLAG(FILE, text, file, "file", "read the value from a file", .value = "PATH") \
	FLAG(VALUE, text, value, "value", "the value exactly as given, even if it is - or looks like a flag", \
	     .value = "VALUE") \
	FLAG(STOP_ON_ERROR, switch, stop_on_error, "stop-on-error", "stop at any line that fails, even for a missing key") \
	FLAG(KEEP_GOING, switch, keep_going, "keep-going", "run all lines of a script, even after one has failed") \
	\
	/* Scans and watches */ \
	FLAG(LIMIT, count, limit, "limit", "maximum number of entries", .value = "N") \
	FLAG(CURSOR, text, cursor, "cursor", "resume from this cursor", .value = "CURSOR") \
	FLAG(CURSOR_FILE, path, cursor_file, "cursor-file", \
	     "resume from the cursor in this file, and keep it up to date", .value = "PATH") \
	FLAG(ONE_KEY, switch, one_key, "key", "the operand is a whole key, not a prefix") \
	FLAG(INITIAL, switch, initial, "initial", "list the present state first, unless resuming") \
	FLAG(NEWER_THAN, version, newer_than, "newer-than", \
	     "wait for a version newer than VERSION; none waits until the key exists", .value = "VERSION", \
	     .allows_none = true) \
	FLAG(KEYS_ONLY, switch, keys_only, "keys-only", "list keys without their values") \
	FLAG(FROM, text, from, "from", "only KEY and higher keys", .value = "KEY") \
	FLAG(TO, text, to, "to", "only keys lower than KEY", .value = "KEY") \
	FLAG(REVERSE, switch, reverse, "reverse", "list the highest key first") \
	FLAG(COUNT_ONLY, switch, count_only, "count", "print only the number of keys") \
	\
	/* Files, and copying many keys */ \
	FLAG(FORMAT, format, format, "format", "file format: jsonl, tsv or csv; load also reads json and map", \
	     .value = "FORMAT", .environment = true, .choices = "jsonl tsv csv json map") \
	PART(ENCODING, text, (&args->rows.encoding), "encoding", \
	     "character encoding, like windows-1252; binary disables conversion", .value = "NAME") \
	PART(DELIMITER, delimiter, (&args->rows.delimiter), "delimiter", "CSV column separator", .value = "CHAR") \
	PART(HEADER, choice, (&args->rows.header), "header", "whether the first line names the columns", \
	     .value = "yes|no", .choices = "yes no") \
	PART(QUOTES, choice, (&args->rows.quotes), "quotes", "whether to remove double quotes around a cell", \
	     .value = "yes|no", .choices = "yes no") \
	PART(ESCAPES, choice, (&args->rows.escapes), "escapes", "whether to decode backslash escapes in a cell", \
	     .value = "yes|no", .choices = "yes no") \
	PART(KEY_COLUMN, nonempty, (&args->rows.key_column), "key-column", \
	     "the column or JSON field with the key: its name, or its number from 1", .value = "COLUMN", \
	     .expected = "expected a name or a number") \
	PART(VALUE_COLUMN, nonempty, (&args->rows.value_column), "value-column", "the column with the value", \
	     .value = "COLUMN", .expected = "expected a name or a number") \
	PART(ROW_AS_JSON, switch, (&args->rows.row_as_json), "row-as-json", \
	     "store the whole row as a JSON object") \
	PART(SKIP_COMMENTS, switch, (&args->rows.skip_comments), "skip-comments", \
	     "skip the lines of a table that begin with #") \
	PART(TTL_COLUMN, choice, (&args->rows.ttl_column), "ttl-column", \
	     "whether the third column is a TTL in milliseconds; no ignores it", .value = "yes|no", \
	     .choices = "yes no") \
	PART(FROM_LINE, count, (&args->rows.from_line), "from-line", "store no row above line N", .value = "N") \
	PART(LOSSY, switch, (&args->rows.lossy), "lossy", "leave out what cannot be copied, instead of failing") \
	FLAG(PREFIX, text, prefix, "prefix", "only keys that begin with PREFIX", .value = "PREFIX", .initial = "") \
	FLAG(REPLICA, text, replica, "replica", "read only this node's local data", .value = "NODE") \
	FLAG(RAW, switch, raw, "raw", "include versions, tombstones and expired values") \
	FLAG(INFLIGHT, u32, inflight, "inflight", "maximum number of requests in flight", \
	     .value = "N", .environment = true, .min = 1, .max = 4096, \
	     .expected = "expected a number from 1 to 4096") \
	PART(SHARE, share, (&args->share, &args->shares), "share", \
	     "restore only share K of N, while other machines restore the rest", .value = "K/N") \
	\
	/* Generated load */ \
	FLAG(CLIENTS, u32, clients, "clients", "number of clients, each with its own connections", \
	     .value = "N", .environment = true, .initial = "1", .min = 1, .max = 20000, \
	     .expected = "expected a number from 1 to 20000") \
	FLAG(OPS, count, ops, "ops", "stop after N requests", .value = "N") \
	FLAG(DURATION, duration, duration_ms, "duration", "how long to run, like 30s or 5m (default 10s)", \
	     .value = "TIME") \
	PART(RATIO, ratio, (&args->ratio_put, &args->ratio_get), "ratio", \
	     "ratio of writes to reads (default 1:1)", .value = "PUT:GET", .initial = "1:1") \
	FLAG(WRITE, write, write, "write", "write operation: put (default), cas, incr or append", \
	     .value = "KIND", .choices = "put cas incr append") \
	FLAG(SIZE, size, size, "size", "value size, like 100 or 4KiB (default 100)", \
	     .value = "SIZE", .initial = "100", .max = 16u << 20, \
	     .expected = "expected a size up to 16MiB, like 100 or 4KiB") \
	FLAG(KEYS, count, keys, "keys", "number of distinct keys", .value = "N", .initial = "10000") \
	FLAG(SEED, u64, seed, "seed", "random seed (default: different for each run)", \
	     .value = "N", .max = UINT64_C(1) << 63, .expected = "expected a number") \
	FLAG(KEEP, switch, keep, "keep", "do not delete the test keys afterwards") \
	\
	/* New clusters */ \
	FLAG(NAME, name, name, "name", "name of the cluster", .value = "NAME") \
	FLAG(PARTITIONS, u32, partitions, "partitions", \
	     "number of partitions: a power of two, 16 to 4096 (default 1024)", .value = "N", .min = 16, \
	     .max = 4096, .expected = "expected a power of two from 16 to 4096") \
	FLAG(REPLICAS, u32, replicas, "replicas", \
	     "replication factor: 1, 3, 5 or 7 (default 3; 1 with under 3 nodes)", .value = "N", .min = 1, \
	     .max = 7, .expected = "expected an odd number from 1 to 7") \
	FLAG(REGIONS, text, regions, "regions", "replicas in each region, like east=3,west=3; at most 7 in all", \
	     .value = "LIST", .in_full = true) \
	FLAG(DEV_REGIONS, text, dev_regions, "regions", "nodes in each region, like east=3,west=3", \
	     .value = "LIST", .in_full = true) \
	FLAG(DEV_REGION, name, dev_region, "region", "region of the new node (default: the first)", \
	     .value = "NAME", .in_full = true) \
	FLAG(RTT, text, rtt, "rtt", "simulate round trips between zones or regions: 1-2, 1-3, 2-3", \
	     .value = "MS,MS,MS") \
	FLAG(ADD, switch, add, "add", "write the files of further hosts") \
	FLAG(CLIENT, text, client, "client", "issue a certificate that logs in as USER", .value = "USER") \
	FLAG(RENEW, switch, renew, "renew", "replace certificates, keeping their keys") \
	FLAG(REDIS, switch, redis, "redis", "open the Redis port, for passwords over TLS") \
	FLAG(SHARED_NAME, text, shared_name, "shared-name", \
	     "further names in every node's certificate, like a balancer's", .value = "LIST") \
	\
	/* Changing and inspecting a cluster */ \
	FLAG(REPLACE, nonempty, replace, "replace", "dead node to replace", \
	     .value = "NODE", .expected = "expected a node name") \
	FLAG(GONE, switch, gone, "gone", "it is permanently lost; copy its data from other replicas") \
	FLAG(PLAN, switch, plan, "plan", "show what would happen without changing anything") \
	FLAG(EPOCH, u64, epoch, "epoch", "commit only if the plan is still the one shown for this epoch", \
	     .value = "N", .min = 1, .max = UINT64_MAX, \
	     .expected = "expected the epoch shown by kvctl cluster plan") \
	FLAG(FORCE, switch, force, "force", "start the change even if the data will not fit on a disk") \
	FLAG(WAIT, switch, wait, "wait", "wait for completion and show progress") \
	FLAG(SCRUB, switch, scrub, "scrub", "also read every record and verify its checksum") \
	FLAG(NODE, nonempty, node, "node", "only this node", \
	     .value = "NODE", .expected = "expected a node name as shown by kvctl node ls") \
	FLAG(TIMES, count, times, "count", "stop after N refreshes (default 1, unlimited on a terminal)", \
	     .value = "N") \
	FLAG(CONFIG, path, config, "config", "kvd configuration file on this machine", .value = "FILE") \
	FLAG(SURVIVORS, nonempty, survivors, "survivors", "all surviving nodes, separated by commas", \
	     .value = "LIST", .expected = "expected node names separated by commas") \
	FLAG(CLUSTER, nonempty, cluster, "cluster", "name or ID of the cluster, as a safety check", \
	     .value = "NAME", .expected = "expected a name") \
	FLAG(YES, switch, yes, "yes", "proceed even though data may be lost") \
	\
	/* Restores, archives and other sources */ \
	FLAG(ENCRYPTION_KEY_FILE, path, encryption_key_files, "encryption-key-file", \
	     "key file of an encrypted backup or archive; separate several with commas", .value = "PATH") \
	FLAG(INTO, bucket_text, into, "into", "restore into this bucket; a new name is created", \
	     .value = "BUCKET") \
	FLAG(OVERWRITE, switch, overwrite, "overwrite", "also replace the values of keys that exist") \
	FLAG(NO_EXPIRY, switch, no_expiry, "no-expiry", \
	     "restore keys without their TTLs, including those that have expired since") \
	FLAG(DRY_RUN, switch, dry_run, "dry-run", "show what would happen without changing anything") \
	FLAG(MARK_INTERVAL, duration, mark_interval_ms, "interval", \
	     "time between marks, from 100ms to 1d (default 10s)", .value = "TIME") \
	FLAG(KEEP_FOR, duration, keep_ms, "keep", "how far back the archive can be restored (7d for a new one)", \
	     .value = "TIME") \
	FLAG(BACKLOG, duration, backlog_ms, "backlog", \
	     "how long nodes keep changes for an absent archiver (default 24h)", .value = "TIME") \
	FLAG(BACKLOG_SIZE, size, backlog_bytes, "backlog-size", "how much of them each node keeps (default 1GiB)", \
	     .value = "SIZE", .min = 1, .max = INT64_MAX, .expected = "expected a size, like 10GiB") \
	FLAG(ONCE, switch, once, "once", "store one mark and exit") \
	FLAG(STRICT, switch, strict, "strict", "exit with 10 if the mark may lack acknowledged writes") \
	FLAG(UNENCRYPTED, switch, unencrypted, "unencrypted", \
	     "archive in plain text although the cluster is encrypted") \
	FLAG(AT, text, at, "at", "restore the last mark before this time: RFC 3339, or like -15m", \
	     .value = "TIME") \
	FLAG(FOLLOW, switch, follow, "follow", "keep applying the changes of the source") \
	FLAG(ALL_DATABASES, switch, all_databases, "all-databases", "copy every database of a Redis server") \
	FLAG(WITHOUT_ARCHIVE, switch, without_archive, "without-archive", \
	     "promote the standby as it is, even between two marks") \
	\
	/* Waiting, the local cluster and tracing */ \
	FLAG(WITHIN, duration, within_ms, "within", "give up after waiting this long (default: wait forever)", \
	     .value = "TIME") \
	FLAG(DIR, path, dir, "dir", "directory of the local cluster (default kvd-dev)", \
	     .value = "DIR", .environment = true, .initial = "kvd-dev") \
	FLAG(TRACE, switch, trace, "trace", "show a timeline of the request", .environment = true) \
	FLAG(TRACEPARENT, text, traceparent, "traceparent", "W3C trace context to attach to the request", \
	     .value = "CONTEXT", .environment = true) \
	\
	/* Benchmarks */ \
	FLAG(MIX, text, mix, "mix", "operations and their shares, like get@strong=70,incr=30", .value = "LIST") \
	FLAG(DISTRIBUTION, distribution, zipf, "distribution", \
	     "key distribution: uniform (default), zipf or zipf=EXPONENT", .value = "NAME") \
	FLAG(KEY_SIZE, u32, key_size, "key-size", "key size in bytes, padded with leading zeros", \
	     .value = "N", .min = 1, .max = 64, .expected = "expected a number from 1 to 64") \
	FLAG(PRELOAD, switch, preload, "preload", "write every key before measuring") \
	FLAG(RATE, u64, rate, "rate", "requests per second, sent without waiting for responses", \
	     .value = "N", .min = 1, .max = 10000000, .expected = "expected a number from 1 to 10000000") \
	FLAG(THREADS, u32, threads, "threads", "number of client threads (default: one per core)", \
	     .value = "N", .min = 1, .max = 64, .expected = "expected a number from 1 to 64") \
	FLAG(INTERVAL, duration, interval_ms, "interval", "with -o jsonl, print statistics at this interval", \
	     .value = "TIME") \
	\
	/* A bucket's policy */ \
	PART(POLICY_LEVEL, level, (&args->policy.level, &args->policy.staleness_ms), "consistency", \
	     "default level: strong, eventual, available, session, bounded=TIME or none", .letter = 'c', \
	     .value = "LEVEL", .choices = "strong eventual available session bounded= none", .allows_none = true) \
	PART(POLICY_ACKS, acks, (&args->policy.acks), "acks", \
	     "default acks of eventual writes: any, 1, local, majority, each, all or none", .value = "N", \
	     .choices = "any 1 local majority each all none", .allows_none = true) \
	PART(POLICY_REPLIES, replies, (&args->policy.replies), "replies", \
	     "default replies of eventual reads: 1, local, majority, all or none", .value = "N", \
	     .choices = "1 local majority all none", .allows_none = true, .in_full = true) \
	PART(POLICY_TTL, duration, (&args->policy.ttl_ms), "ttl", "default time to live, like 30s or 7d, or none", \
	     .value = "TIME", .allows_none = true) \
	PART(QUOTA, size, (&args->policy.quota_bytes), "quota", \
	     "limit on the size of keys and values, like 10GiB, or none", .value = "SIZE", .allows_none = true, \
	     .min = 1, .max = INT64_MAX, .expected = "expected a size above 0, like 500MiB or 10GiB, or none") \
	PART(POLICY_RATE, u32, (&args->policy.rate), "rate", \
	     "limit on requests per second across the cluster, or none", .value = "N", .allows_none = true, \
	     .min = 1, .max = UINT32_MAX, .expected = "expected a number above 0, or none") \
	PART(RETENTION, duration, (&args->policy.retention_ms), "retention", \
	     "how long watches can resume from a cursor, like 24h, or none", .value = "TIME", .allows_none = true) \
	PART(RETENTION_SIZE, size, (&args->policy.retention_bytes), "retention-size", \
	     "limit on that history on each node, or none (1GiB with --retention)", .value = "SIZE", \
	     .allows_none = true, .min = 1, .max = INT64_MAX, \
	     .expected = "expected a size above 0, like 500MiB or 10GiB, or none") \
	FLAG(STRONG_WRITES, switch, strong_writes, "strong-writes", "refuse writes that are not strong") \
	FLAG(NO_INDEX, switch, no_index, "no-index", "keep no key index: new keys cost less, scans read all keys") \
	\
	/* Others */ \
	FLAG(NUMBER, u32, number, "number", "name the numbered bucket N, which keeps its keys", \
	     .value = "N", .max = UINT32_MAX, .expected = "expected a number up to 4294967295") \
	FLAG(WRITES, switch, writes, "writes", "also fail if writes are refused") \
	FLAG(HELP, switch, help, "help", "show this help", .letter = 'h') \
	FLAG(VERSION, switch, version, "version", "show the version")

/* clang-format on */

#endif
