/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/commands.h"

#include "cli/admin/commands.h"
#include "cli/archive/commands.h"
#include "cli/bench/commands.h"
#include "cli/cluster/commands.h"
#include "cli/ctl/context.h"
#include "cli/data/commands.h"
#include "cli/dev/commands.h"
#include "cli/inspect/commands.h"
#include "cli/load/commands.h"
#include "cli/setup/commands.h"
#include "cli/verify/commands.h"

/* Groups of flags, for use inside FLAGS(). */
#define CONNECT FLAGS_CONNECTION
#define ASK     CONNECT, FLAG_OUTPUT
#define VALUE   FLAG_FILE, FLAG_VALUE
#define TRACE   FLAG_TRACE, FLAG_TRACEPARENT
#define READ    ASK, FLAG_BUCKET, TRACE, FLAG_CONSISTENCY, FLAG_RECEIPT, FLAG_SESSION_FILE
#define WRITE   READ, FLAG_ACKS, FLAG_NO_SYNC
#define IF      FLAG_IF_ABSENT, FLAG_IF_PRESENT, FLAG_IF_VERSION, FLAG_IF_VALUE, FLAG_IF_HASH
#define UPDATE  READ, FLAG_MAY_HOLD, FLAG_FENCE
#define CHANGE  ASK, FLAG_PLAN
#define PAGES   FLAG_BUCKET, FLAG_CONSISTENCY, FLAG_REPLIES, FLAG_REPLICA, FLAG_RAW

#define GRANT        CONNECT, FLAG_GRANT_BUCKET, FLAG_PREFIX
#define SET_PASSWORD CONNECT, FLAG_NEW_PASSWORD_FILE

#define POLICY                                                                                                     \
	CONNECT, FLAG_POLICY_LEVEL, FLAG_POLICY_ACKS, FLAG_POLICY_REPLIES, FLAG_POLICY_TTL, FLAG_QUOTA,            \
		FLAG_POLICY_RATE, FLAG_RETENTION, FLAG_RETENTION_SIZE

#define READ_ARCHIVE FLAG_OUTPUT, FLAG_TIMEOUT, FLAG_ENCRYPTION_KEY_FILE

#define TABLE                                                                                                      \
	FLAG_DELIMITER, FLAG_HEADER, FLAG_QUOTES, FLAG_ESCAPES, FLAG_KEY_COLUMN, FLAG_VALUE_COLUMN,                \
		FLAG_ROW_AS_JSON, FLAG_SKIP_COMMENTS, FLAG_TTL_COLUMN, FLAG_FROM_LINE, FLAG_LOSSY

#define WHICH_PASSWORD                                                                                             \
	"After this command, --password-file means --new-password-file, unless it directly follows --user.\n"

#define ALL_OUTPUTS (OUTPUT_TABLE | OUTPUT_JSON | OUTPUT_JSONL | OUTPUT_RAW)
#define DOCUMENTS   (OUTPUT_TABLE | OUTPUT_JSON | OUTPUT_JSONL)

#define DATA    "Data"
#define CLUSTER "Cluster"
#define BUCKETS "Buckets"
#define USERS   "Users and roles"
#define DEV     "Development"
#define TOOL    "kvctl itself"
#define HIDDEN  ""

static const struct command table[] = {
	{DATA, "get", "KEY", "print the value of a key",
	 "Prints the value unchanged, followed by a newline only on a terminal.\n"
	 "Exit code 3 if the key does not exist.\n"
	 "--newer-than waits until the key changes, and reads it strongly. Exit code 3 then means that it was\n"
	 "deleted or has expired, and 6 that it did not change in the time given by --within.\n",
	 FLAGS(READ, FLAG_REPLIES, FLAG_NEWER_THAN, FLAG_WITHIN), ALL_OUTPUTS, OUTPUT_RAW, 0, 1, 1, cmd_get},
	{DATA, "put", "KEY [VALUE | -]", "store a value and print its version",
	 "The value comes from the command line, from standard input (-) or from --file.\n"
	 "In a script, use --value \"$v\", which stores any text as it is.\n"
	 "Eventual writes are last-write-wins. A condition or a fencing token makes the write strong; if the\n"
	 "check fails, nothing changes (exit code 4).\n"
	 "Exit code 8 means that the write is in doubt: it may or may not have been applied. A strong write\n"
	 "then prints its request ID, which you can pass to kvctl outcome.\n"
	 "--get and --keep-ttl make the write strong. --get prints nothing if the key did not exist.\n",
	 FLAGS(FLAG_MAY_HOLD, WRITE, IF, FLAG_GET, FLAG_KEEP_TTL, FLAG_FENCE, FLAG_TTL, VALUE), ALL_OUTPUTS,
	 OUTPUT_RAW, 0, 1, 2, cmd_put},
	{DATA, "del", "[KEY...]", "delete keys, or all keys with a prefix",
	 "Deleting a key that does not exist is not an error. Each key is deleted independently. A condition\n"
	 "applies to every key and makes the deletion strong (exit code 4 if a condition fails).\n"
	 "--get deletes one key strongly and prints its value (exit code 3 if it does not exist).\n"
	 "--prefix counts the matching keys, asks for confirmation, deletes them and prints how many. Without\n"
	 "a terminal it needs --yes (exit code 11 otherwise). It is not atomic; if it stops, run it again.\n"
	 "A prefix is not a pattern: exit code 3 if it has a * and matches no key.\n",
	 FLAGS(FLAG_MAY_HOLD, WRITE, IF, FLAG_GET, FLAG_FENCE, FLAG_PREFIX, FLAG_YES), ALL_OUTPUTS, OUTPUT_RAW, 0,
	 0, -1, cmd_del},
	{DATA, "cas", "KEY [NEW | -]",
	 "compare and swap: store a value if a condition holds, and print its version",
	 "Give at least one of --if-version, --if-value, --if-hash, --if-absent and --if-present. All of them\n"
	 "must hold. Without --may-hold the write is strong: a quorum of the key's replicas agrees on it.\n"
	 "NEW comes from the command line, from standard input (-) or from --file.\n"
	 "Exit code 4 if a condition fails; standard error and -o json then show the current version.\n",
	 FLAGS(UPDATE, IF, FLAG_TTL, FLAG_CAS_KEEP_TTL, VALUE), ALL_OUTPUTS, OUTPUT_RAW, 0, 1, 2, cmd_cas},
	{DATA, "incr", "KEY [N]", "add N (default 1) to an integer and print the result",
	 "N may be negative. A missing key counts as 0. Without --may-hold the increment is strong.\n"
	 "It is applied only once, even if the request is retried.\n"
	 "Exit code 4 if the value is not a 64-bit integer or the result would overflow.\n"
	 "The key keeps its time to live unless you pass --ttl. With --keep-ttl too, --ttl applies only to a key\n"
	 "that has none, as a rate limiter needs. With --ttl the value must not have leading zeros.\n",
	 FLAGS(UPDATE, FLAG_TTL, FLAG_KEEP_TTL), ALL_OUTPUTS, OUTPUT_RAW, 0, 1, 2, cmd_incr},
	{DATA, "append", "KEY [VALUE | -]", "append to a value and print its new size",
	 "A missing key counts as empty. Without --may-hold the append is strong. It is applied only once,\n"
	 "even if the request is retried.\n"
	 "VALUE comes from the command line, from standard input (-) or from --file.\n",
	 FLAGS(UPDATE, VALUE), ALL_OUTPUTS, OUTPUT_RAW, 0, 1, 2, cmd_append},
	{DATA, "ttl", "KEY", "print a key's remaining time to live in milliseconds",
	 "Prints -1 if the key never expires. The time is computed with the cluster's clock. The read is\n"
	 "strong unless you pass -c or --may-hold. Without a quorum it warns, and uses its bucket's level.\n"
	 "Exit code 3 if the key does not exist.\n",
	 FLAGS(READ, FLAG_REPLIES, FLAG_MAY_HOLD), ALL_OUTPUTS, OUTPUT_RAW, 0, 1, 1, cmd_ttl},
	{DATA, "expire", "KEY TIME | never", "change a key's time to live",
	 "The change is strong and atomic, and gives the key a new version. never removes the time to live.\n"
	 "Exit code 3 if the key does not exist.\n",
	 FLAGS(UPDATE), ALL_OUTPUTS, OUTPUT_RAW, 0, 2, 2, cmd_expire},
	{DATA, "do", "COMMAND ARGUMENT...", "run a Redis command on a collection",
	 "For example: kvctl do HSET user:7 name Ada. Put -- before COMMAND if an argument like -inf follows.\n"
	 "A read of one key has the level of -c. A write is always strong, and is applied only once, even if\n"
	 "the request is retried. A command that can take several keys is strong too, and its bucket needs\n"
	 "--strong-writes. The keys of Redis clients are in --bucket redis.\n"
	 "BLPOP, BLMOVE and the like are such commands, and wait: kvctl do --bucket redis BRPOP jobs 0.\n"
	 "Prints a string as get does, and an array with one element on each line, escaped as in TSV.\n"
	 "Exit code 3 if the reply is null, and 11 if a key has another type.\n",
	 FLAGS(UPDATE, FLAG_REPLIES, FLAG_TTL), OUTPUT_JSON | OUTPUT_JSONL | OUTPUT_RAW, OUTPUT_RAW, 5000, 2, -1,
	 cmd_do},
	{DATA, "txn", "FILE | - | JSON", "check, read and write several keys in one atomic step",
	 "The JSON document lists conditions under \"if\" and operations under \"then\":\n"
	 "  {\"bucket\": \"bank\",\n"
	 "   \"if\":   [{\"key\": \"alice\", \"value\": \"100\"}],\n"
	 "   \"then\": [{\"op\": \"incr\", \"key\": \"alice\", \"by\": -10},\n"
	 "            {\"op\": \"incr\", \"key\": \"bob\", \"by\": 10}]}\n"
	 "A condition has \"value\", \"version\" or \"exists\". The operations are get, put (\"value\", \"ttl\"),\n"
	 "del, incr (\"by\") and append (\"value\"). They run in order. Each entry may name its own \"bucket\",\n"
	 "and every bucket needs --strong-writes. The limits are 10,000 keys and 16 MiB.\n"
	 "Exit code 4 if a condition or an increment fails; nothing is written, and the error shows what the\n"
	 "key holds, or what an earlier operation of the transaction left in it.\n"
	 "Exit code 8 if the transaction is in doubt; pass the ID that it prints to kvctl outcome.\n",
	 FLAGS(ASK, FLAG_BUCKET, FLAG_SESSION_FILE, FLAG_TRACEPARENT, FLAG_ENCODING), DOCUMENTS, OUTPUT_TABLE, 5000,
	 1, 1, cmd_txn},
	{DATA, "outcome", "ID", "find out whether a strong write that was in doubt was applied",
	 "ID is the request ID that the write or transaction printed. The result is one of:\n"
	 "  committed     the write was applied exactly once (exit code 0)\n"
	 "  not_applied   it was not applied, and this query ensures that it never will be (exit code 3)\n"
	 "  expired       it is too old for its outcome to be known (exit code 8)\n"
	 "The number is meaningful only for incr and append.\n"
	 "--bucket is needed only for a bucket without a name.\n",
	 FLAGS(ASK, FLAG_BUCKET), ALL_OUTPUTS, OUTPUT_RAW, 0, 1, 1, cmd_outcome},
	{DATA, "lock", "KEY [COMMAND]...", "acquire a distributed lock, and hold it while COMMAND runs",
	 "Waits until the lock is free, runs COMMAND, releases the lock and exits with COMMAND's exit code.\n"
	 "Without COMMAND, prints the fencing token and holds the lock until Ctrl-C. Put -- before a COMMAND\n"
	 "that has flags. Do not write to KEY in any other way. Waiters are served in order of arrival; their\n"
	 "queue is in the keys that begin with KEY.kv-queue.\n"
	 "The lock is a lease: kvctl keeps renewing it, and it expires --ttl (default 10s) after the last\n"
	 "renewal. COMMAND finds the fencing token in KVCTL_LOCK_FENCE. Every later holder gets a higher\n"
	 "token. Pass it to writes with --fence, so that a holder that has lost the lock without noticing\n"
	 "cannot overwrite the next holder's data.\n"
	 "COMMAND runs in a process group of its own, and the whole group ends before the lock passes on.\n"
	 "Signals to kvctl are passed to the group; a second SIGINT or SIGTERM kills it. Processes that\n"
	 "COMMAND leaves behind get SIGTERM, and SIGKILL one --ttl later. If the lease cannot be renewed, even\n"
	 "because kvctl was killed or stopped, the group gets SIGTERM, and SIGKILL before the lease expires. A\n"
	 "process that leaves the group, as a daemon does, is not tracked.\n"
	 "Exit code 4 if the lock is lost, or is not acquired in the time given by --within.\n",
	 FLAGS(ASK, FLAG_BUCKET, FLAG_TTL, FLAG_WITHIN), ALL_OUTPUTS, OUTPUT_RAW, 0, 1, -1, cmd_lock},
	{DATA, "elect", "KEY NAME [COMMAND]...", "run for leader, and hold leadership while COMMAND runs",
	 "Works like kvctl lock, and stores NAME as the value of KEY while this process is the leader. To see\n"
	 "the current leader, run kvctl get KEY -c strong.\n",
	 FLAGS(ASK, FLAG_BUCKET, FLAG_TTL, FLAG_WITHIN), ALL_OUTPUTS, OUTPUT_RAW, 0, 2, -1, cmd_elect},
	{DATA, "mget", "KEY...", "print the values of several keys",
	 "Each key is read independently. -o raw prints key TAB value for the keys that exist, escaped as in\n"
	 "TSV.\n"
	 "Exit code 3 if any key does not exist.\n",
	 FLAGS(READ, FLAG_REPLIES), ALL_OUTPUTS, OUTPUT_TABLE, 0, 1, -1, cmd_mget},
	{DATA, "mput", "KEY VALUE [KEY VALUE]...", "store several values",
	 "The writes are not atomic as a group: some may succeed while others fail.\n", FLAGS(WRITE, FLAG_TTL),
	 ALL_OUTPUTS, OUTPUT_TABLE, 0, 2, -1, cmd_mput},
	{DATA, "scan", "[PREFIX]", "list keys and values in byte order",
	 "--from is the lower bound and --to the upper one, also with --reverse. A scan is not a snapshot.\n"
	 "A table on a terminal stops after 1000 entries. That, or --limit, prints a cursor that resumes the\n"
	 "scan without repeating entries. -o raw prints key TAB value, escaped as in TSV.\n"
	 "Without a key index, and with --replica or --raw, a scan visits every partition. It then lists keys\n"
	 "partition by partition, unless --from, --to or --reverse makes kvctl sort them.\n"
	 "-c eventual reads one replica, which may have missed writes. -c strong reads a quorum:\n"
	 "it reflects every strong write and deletion acknowledged before the scan began, or fails.\n"
	 "Without -c, the bucket's default level applies if it has one, and otherwise strong.\n"
	 "--replica reads one node's local data. --raw also shows tombstones, expired values and marks.\n",
	 FLAGS(ASK, PAGES, FLAG_LIMIT, FLAG_CURSOR, FLAG_KEYS_ONLY, FLAG_FROM, FLAG_TO, FLAG_REVERSE,
	       FLAG_COUNT_ONLY, FLAG_PREFIX, FLAG_SESSION_FILE),
	 ALL_OUTPUTS, OUTPUT_TABLE, 5000, 0, 1, cmd_scan},
	{DATA, "ledger ls", "[KEY]", "list the conflict ledger: eventual writes that lost under last-write-wins",
	 "Queries all replicas. Without --bucket, a table has all buckets, and other formats have bucket 0.\n"
	 "Each entry shows why the value lost:\n"
	 "  late          a newer version was already stored when it arrived\n"
	 "  overwritten   an eventual write replaced it within a second, possibly unread, or a held write ended it\n"
	 "  strong        a strong write replaced it\n"
	 "  base_changed  it was held, and could not be merged with what was written elsewhere\n"
	 "A held write that lost stays until its TTL ends, or you restore or dismiss it.\n"
	 "The other entries are limited in number, and expire. -o raw prints key TAB value TAB version,\n"
	 "escaped as in TSV. If some nodes cannot be queried, the exit code is that of the worst failure.\n",
	 FLAGS(ASK, FLAG_BUCKET, FLAG_PREFIX, FLAG_LIMIT), ALL_OUTPUTS, OUTPUT_TABLE, 5000, 0, 1, cmd_ledger_ls},
	{DATA, "ledger restore", "KEY VERSION",
	 "write back a value from the conflict ledger and print its new version",
	 "VERSION identifies the entry, as shown by kvctl ledger ls. The write is strong unless you pass -c.\n"
	 "A held write gets the TTL that it has left, unless you pass --ttl, and its entry is removed.\n"
	 "Exit code 3 if the entry does not exist.\n",
	 FLAGS(WRITE, IF, FLAG_FENCE, FLAG_TTL), ALL_OUTPUTS, OUTPUT_RAW, 5000, 2, 2, cmd_ledger_restore},
	{DATA, "ledger dismiss", "[KEY [VERSION]]",
	 "remove entries from the conflict ledger and print their number",
	 "Without KEY it removes all entries of the bucket or prefix, and needs --yes. Their values are lost.\n"
	 "Exit code 3 if KEY has no such entry.\n",
	 FLAGS(CONNECT, FLAG_BUCKET, FLAG_PREFIX, FLAG_YES), 0, OUTPUT_RAW, 5000, 0, 2, cmd_ledger_dismiss},
	{DATA, "watch", "PREFIX [-- COMMAND...]",
	 "print the changes of keys as they happen, or run COMMAND for each",
	 "Prints type TAB key TAB value for each event, escaped as in TSV; -o jsonl adds version and cursor.\n"
	 "The types are put, delete and expire. synced ends the listing of --initial. resync means that history\n"
	 "was lost: forget all keys, and the present state follows. The prefix '' matches every key.\n"
	 "A key's events come in version order, and its final state always arrives. A value that is overwritten\n"
	 "quickly may be skipped, and an event may repeat. The watch goes on through node failures.\n"
	 "COMMAND runs for one event at a time, with the value on standard input and the rest in\n"
	 "KVCTL_WATCH_TYPE, KVCTL_WATCH_KEY, KVCTL_WATCH_VERSION and KVCTL_WATCH_CURSOR. If it fails, kvctl\n"
	 "exits with its exit code, and a resumed watch repeats the event.\n"
	 "--limit counts changes of keys. Exit code 6 if no event arrives for the time given by --within, and 9\n"
	 "if the grant is revoked.\n",
	 FLAGS(ASK, FLAG_BUCKET, FLAG_ONE_KEY, FLAG_PREFIX, FLAG_INITIAL, FLAG_CURSOR, FLAG_CURSOR_FILE,
	       FLAG_KEYS_ONLY, FLAG_LIMIT, FLAG_WITHIN),
	 OUTPUT_RAW | OUTPUT_JSONL, OUTPUT_RAW, 5000, 0, -1, cmd_watch},
	{DATA, "load", "FILE | - | URL", "import keys and values from a file or from Redis",
	 "JSON lines:  {\"key\":\"k\",\"value\":\"v\"}\n"
	 "  key_b64, value_b64   instead, in base64, for bytes that are not UTF-8\n"
	 "  value                a number, boolean, object or array is stored as its text without white space\n"
	 "  ttl_ms               the value expires after so many milliseconds; 0, -1 and null mean never\n"
	 "  expires_ms           instead, as a raw export has it: at that time since 1970\n"
	 "  bucket               where the key is, instead of --bucket\n"
	 "  fence                the key's fencing token; such a row is a strong write\n"
	 "  tombstone            true, instead of a value: delete the key\n"
	 "  type                 hash, set, zset, list or stream: the value is that collection, as JSON\n"
	 "JSON:        an array of such rows, a map {\"k\":\"v\"}, or the output of etcdctl get -w json or consul kv export\n"
	 "TSV:         key TAB value [TAB ttl_ms [TAB type]]\n"
	 "  with \\t \\n \\r \\\\ for tab, newline, carriage return and backslash\n"
	 "CSV:         key,value by RFC 4180, with commas or semicolons\n"
	 "Redis:       redis://[[USER]:PASSWORD@]HOST[:PORT][/DATABASE]; the password may be in REDISCLI_AUTH\n"
	 "  copies strings and collections with their TTLs; without --bucket, into the bucket that the\n"
	 "  Redis port serves under the same database number\n"
	 "  rediss://            with TLS; may end with ?ssl_ca_certs=PATH&ssl_certfile=PATH&ssl_keyfile=PATH\n"
	 "  dump.rdb             all its databases, through a private redis-server or valkey-server\n"
	 "  --dry-run            lists the types, sizes and used commands that kvd would refuse; exit code 10 if any\n"
	 "  --follow             keeps the copy current until Ctrl-C, then catches up and compares both sides; exit\n"
	 "                       code 10 if they differ. It deletes the keys that Redis lacks, so a bucket that has\n"
	 "                       keys needs --overwrite. Any other load replaces existing keys without that flag\n"
	 "A header in TSV or CSV names the columns: key, value, ttl_ms, expires_ms, bucket, fence, type.\n"
	 "For any other table, or for JSON records, choose --key-column, and --value-column or --row-as-json.\n"
	 "The format comes from --format, else from the file's name, else from its content. gzip is unpacked. Text is UTF-8\n"
	 "unless a byte order mark or --encoding says otherwise.\n"
	 "A file that is in the wrong format, can be read in two ways or would lose something is refused before the first\n"
	 "write, and the message names the flags that decide. Otherwise bad lines are reported with their numbers\n"
	 "and the rest is loaded. If a key has several rows, the last one wins. The exit code is that of the worst row;\n"
	 "2 if a line was bad. Each request may take 10s (--timeout).\n",
	 FLAGS(ASK, FLAG_BUCKET, FLAG_CONSISTENCY, FLAG_ACKS, FLAG_NO_SYNC, FLAG_TTL, FLAG_FORMAT, FLAG_ENCODING,
	       TABLE, FLAG_INFLIGHT, FLAG_ALL_DATABASES, FLAG_FOLLOW, FLAG_OVERWRITE, FLAG_DRY_RUN),
	 DOCUMENTS, OUTPUT_TABLE, 10000, 1, 1, cmd_load},
	{DATA, "export", "", "export keys and values in a format that kvctl load reads",
	 "Rows are JSON lines, or TSV or CSV with --format. A value that expires has its remaining time as\n"
	 "ttl_ms. In CSV, a cell that a spreadsheet would take for a formula gets a leading apostrophe, and\n"
	 "bytes that are not text are written in base64. kvctl load undoes both.\n"
	 "The export is strong unless the command line has -c eventual, --replies, --replica or --raw: it\n"
	 "reflects every strong write and deletion acknowledged before it began, or fails. It is not a\n"
	 "point-in-time snapshot.\n"
	 "It covers all buckets, and rows outside bucket 0 include their bucket. With --bucket it covers only\n"
	 "that bucket, and rows omit it. Rows include their key's fencing token. TSV can hold neither buckets\n"
	 "nor tokens. An export that lacks anything exits with 11, unless you pass --lossy.\n"
	 "--replica exports one node's local data. --raw adds versions and tombstones, as JSON lines only. Two\n"
	 "replicas that are in sync produce the same lines once sorted.\n",
	 FLAGS(CONNECT, PAGES, FLAG_PREFIX, FLAG_FORMAT, FLAG_LOSSY), 0, OUTPUT_JSONL, 10000, 0, 0, cmd_export},
	{DATA, "saga ls", "[TYPE]", "list unfinished sagas",
	 "Lists the sagas of kv_saga_start that are running or compensating, and how long each has been at\n"
	 "its step. A saga is stuck if that time keeps growing: without a WORKER, no process is resuming it\n"
	 "or its step keeps asking for a retry (see ATTEMPTS and ERROR); with one, its step hangs.\n"
	 "-o raw prints type TAB id TAB state TAB step.\n",
	 FLAGS(ASK, FLAG_BUCKET, FLAG_LIMIT), ALL_OUTPUTS, OUTPUT_TABLE, 5000, 0, 1, cmd_saga_ls},
	{DATA, "saga show", "TYPE ID", "show a saga's progress, input and step outputs",
	 "Also shows a finished saga, for as long as it is kept. Exit code 3 if the saga does not exist.\n",
	 FLAGS(ASK, FLAG_BUCKET), ALL_OUTPUTS, OUTPUT_TABLE, 5000, 2, 2, cmd_saga_show},
	{DATA, "bench", "", "measure throughput and latency",
	 "By default the benchmark is a closed loop: each of --clients clients (default 1) keeps --inflight\n"
	 "requests (default 16) in flight, and sends a new one after each response. With --rate it is an open\n"
	 "loop: requests are scheduled at a fixed rate, and latency is measured from the scheduled time.\n"
	 "--inflight (default 256) then limits each client, and further requests queue.\n"
	 "Set the workload with --ratio and --write, or with --mix. A mix lists operations (get, put, del,\n"
	 "cas, incr, append) with an optional consistency level and a share, like\n"
	 "get@strong=70,get@bounded=2s=20,put=10. Operations without a level use -c. cas, incr and append are\n"
	 "always strong, and so are the reads when --write selects one of them.\n"
	 "Each write has its own value, which looks like JSON and compresses about 2 to 1.\n"
	 "Keys are numbered from bench/00000000 (--keys, default 10000) and are not deleted afterwards. Writes\n"
	 "other than put use separate keys. A read of a key that has not been written counts as not found;\n"
	 "--preload writes all keys first. With --distribution zipf, key 0 is the most popular (default\n"
	 "exponent 0.99). A cas reads the version first; a closed loop measures only the cas.\n"
	 "With -o jsonl and --interval, one line is printed per interval. Its histograms are pairs of a\n"
	 "bucket's lower bound in microseconds and its count.\n",
	 FLAGS(ASK, FLAG_CONSISTENCY, FLAG_ACKS, FLAG_REPLIES, FLAG_NO_SYNC, FLAG_CLIENTS, FLAG_INFLIGHT, FLAG_OPS,
	       FLAG_DURATION, FLAG_RATIO, FLAG_WRITE, FLAG_MIX, FLAG_SIZE, FLAG_KEYS, FLAG_KEY_SIZE,
	       FLAG_DISTRIBUTION, FLAG_PRELOAD, FLAG_RATE, FLAG_THREADS, FLAG_INTERVAL, FLAG_BUCKET),
	 DOCUMENTS, OUTPUT_TABLE, 0, 0, 0, cmd_bench},
	{CLUSTER, "status", "", "show the cluster's health and fault tolerance",
	 "Queries every node. Exit code 0 if every key has a quorum (a majority of its replicas), even if some\n"
	 "nodes are down. Exit code 5 if some keys have no quorum, no cluster has been formed, or no node\n"
	 "responds.\n"
	 "KEYS and DATA are what the node stores as a replica. DATA is the uncompressed size of its keys and\n"
	 "records. HINTS counts the hints that other nodes hold for it, and DIRTY the partitions that they have\n"
	 "marked for repair because it missed too many writes.\n",
	 FLAGS(ASK), DOCUMENTS, OUTPUT_TABLE, 0, 0, 0, cmd_status},
	{CLUSTER, "health", "", "report in one line whether the cluster is available, for scripts and probes",
	 "Exit code 0 if every key has a quorum, and 5 if not, like kvctl status. With --node (a name or\n"
	 "host:port), checks only that this node responds and serves requests.\n"
	 "With --writes, the exit code is 7 if nearly full disks refuse writes to some keys (with --node: if its\n"
	 "own disk does), 5 if stalled disks hold them up, and 11 on a standby. Nothing is written.\n",
	 FLAGS(ASK, FLAG_NODE, FLAG_WRITES), DOCUMENTS, OUTPUT_TABLE, 2000, 0, 0, cmd_health},
	{CLUSTER, "top", "", "show live request rates, latencies and hot keys",
	 "Rates cover the last second. Latencies cover each node's last complete five-second window, and are\n"
	 "measured from the arrival of a request until its response is sent.\n"
	 "HOT_KEY lists the most requested keys in that window. Each coordinator tracks them with 64 counters,\n"
	 "so any key that gets more than 1 in 64 requests appears, and counts are never overestimated.\n"
	 "On a terminal, the display refreshes every second until you press q or Ctrl-C. Otherwise it is\n"
	 "printed --count times (default 1).\n",
	 FLAGS(ASK, FLAG_TIMES), DOCUMENTS, OUTPUT_TABLE, 2000, 0, 0, cmd_top},
	{CLUSTER, "client ls", "[FILTER...]", "list the connections of clients, busiest first",
	 "Covers the native and the Redis port of all nodes. A connection must match every FILTER:\n"
	 "  HOST[:PORT]  its address, in numbers\n"
	 "  name=NAME    its name, from CLIENT SETNAME or the library's setting \"name\"\n"
	 "  user=USER    its user\n"
	 "  ID           its ID; needs --node, because each node has its own IDs\n"
	 "REQ/S covers two seconds, and REQUESTS the whole connection. On a terminal, a table has at most --limit\n"
	 "rows (default 50). If some nodes cannot be queried, the exit code is that of the worst failure.\n",
	 FLAGS(ASK, FLAG_NODE, FLAG_LIMIT), ALL_OUTPUTS, OUTPUT_TABLE, 2000, 0, 4, cmd_client_ls},
	{CLUSTER, "client kill", "FILTER...", "close the connections of clients",
	 "Closes the connections that kvctl client ls lists for the same filters. Their requests in flight may\n"
	 "still take effect. Most clients reconnect; to slow one down, use kvctl user set --rate.\n"
	 "Exit code 3 if no connection matches.\n",
	 FLAGS(ASK, FLAG_NODE), ALL_OUTPUTS, OUTPUT_TABLE, 2000, 1, 4, cmd_client_kill},
	{CLUSTER, "trace ls", "", "list recent request traces, newest first",
	 "Each shard keeps its last 256 traces: of requests that were sampled, were sent with --trace, failed,\n"
	 "or took at least trace.slow. Requests that a node served as a replica are listed only if they were\n"
	 "slow. AT uses the clock of NODE. At most --limit traces (default 50) are listed.\n"
	 "If some nodes cannot be queried, the exit code is that of the worst failure.\n",
	 FLAGS(ASK, FLAG_NODE, FLAG_LIMIT), ALL_OUTPUTS, OUTPUT_TABLE, 2000, 0, 0, cmd_trace_ls},
	{CLUSTER, "trace show", "ID", "show the timeline of a traced request",
	 "ID is a trace ID from kvctl trace ls, from a request.slow log event, or from your own tracing\n"
	 "system. Shows each node's part of the trace, starting with the coordinator's.\n"
	 "Exit code 3 if no node has the trace. See docs/reference/tracing.md.\n",
	 FLAGS(ASK, FLAG_NODE), DOCUMENTS, OUTPUT_TABLE, 2000, 1, 1, cmd_trace_show},
	{CLUSTER, "explain", "KEY", "show the state of a key on every replica, and explain differences",
	 "Prints a verdict, then notes on stale or damaged copies, Paxos promises and partition moves, then\n"
	 "one line for each node involved. It changes nothing. -o json shows more detail.\n"
	 "  MARK        weak is normal after hinted handoff: a strong read confirms such a copy before using it\n"
	 "  HINTS_FOR   the nodes for which this node holds a pending hint for the key\n"
	 "  EQUAL       how long ago repair last found the partition in sync with the other replicas\n"
	 "Exit code 3 if no replica has the key, 5 if it has no quorum or stays locked, 10 if a record is damaged.\n",
	 FLAGS(ASK, FLAG_BUCKET), DOCUMENTS, OUTPUT_TABLE, 2000, 1, 1, cmd_explain},
	{CLUSTER, "doctor", "", "diagnose problems in the cluster and suggest fixes",
	 "Queries every node twice, one second apart, and checks nodes, network links, clocks, disks,\n"
	 "settings, hinted handoff, repair, partition sizes and moves, and tombstones. Each finding says what\n"
	 "is wrong, why it matters and what to do next.\n"
	 "Exit code 10 if there is a problem to fix, 0 if there are only notes or no findings.\n",
	 FLAGS(ASK), DOCUMENTS, OUTPUT_TABLE, 5000, 0, 0, cmd_doctor},
	{CLUSTER, "verify", "", "test the cluster's consistency guarantees under load",
	 "Runs a small mixed workload in a separate bucket and checks the history: strong operations are\n"
	 "linearizable, each write was applied once or not at all as reported, session and bounded-staleness\n"
	 "guarantees hold, deleted values do not reappear, and all replicas converge. Prints PASS with\n"
	 "statistics, or the shortest counterexample it found (exit code 10). It deletes its keys afterwards,\n"
	 "even if interrupted. If a node is down, it judges what it could check, and says what it could not.\n"
	 "It also checks ordered scans, watches, transactions, writes with acks=any and Redis commands at level\n"
	 "available, and says if it had to skip one. It creates the bucket kvctl-verify once and leaves it empty.\n"
	 "Each of --clients clients (default 8) sends one request at a time through different nodes, for\n"
	 "--duration (default 10s) or --ops operations. They use --keys keys at a time (default 5). Some\n"
	 "requests are deliberately sent twice or given too short a deadline; the rest use --timeout. --seed\n"
	 "determines the workload, but not the cluster's responses.\n",
	 FLAGS(ASK, FLAG_CLIENTS, FLAG_OPS, FLAG_DURATION, FLAG_KEYS, FLAG_SEED, FLAG_KEEP), DOCUMENTS,
	 OUTPUT_TABLE, 2000, 0, 0, cmd_verify},
	{CLUSTER, "setup", "DIR [HOST]...", "write the keys and configuration of a new cluster",
	 "Writes a CA, an admin's password, and each host's certificate, keys and configuration to the new\n"
	 "directory DIR, adds a context, and prints the remaining steps. The cluster has TLS, users and\n"
	 "encryption at rest. A HOST is the DNS name or IP address at which clients and nodes reach it.\n"
	 "The cluster and the context are named after DIR, unless you give --name.\n"
	 "--add, --client and --renew work on an existing DIR, and never replace a key. --renew applies to the\n"
	 "given hosts or --client, or else to all certificates; then --shared-name replaces the shared names.\n"
	 "An added host gets the settings that most other hosts have in DIR.\n"
	 "For a cluster with regions, give new hosts like east=db1,db2,db3 west=db4,db5,db6.\n",
	 FLAGS(FLAG_NAME, FLAG_PARTITIONS, FLAG_REPLICAS, FLAG_REGIONS, FLAG_ADD, FLAG_CLIENT, FLAG_RENEW,
	       FLAG_REDIS, FLAG_SHARED_NAME),
	 0, OUTPUT_TABLE, 0, 1, -1, cmd_setup},
	{CLUSTER, "cluster init", "ADDRESS...", "form a cluster from empty nodes",
	 "Give the peer address (listen.peer) of each node, separated by spaces or commas. The first node that\n"
	 "kvctl reaches forms the cluster. Without --name, it takes the name in --cluster or in the context.\n"
	 "--replicas sets the replication factor. The default is 3. Fewer than three nodes get 1, and the plan\n"
	 "that adds the third raises it to 3. kvctl cluster replicas changes it.\n"
	 "If the nodes have a node.region, each region gets that default, or its number in --regions.\n",
	 FLAGS(CONNECT, FLAG_NAME, FLAG_PARTITIONS, FLAG_REPLICAS, FLAG_REGIONS), 0, OUTPUT_TABLE, 30000, 1, 256,
	 cmd_cluster_init},
	{CLUSTER, "cluster replicas", "N", "stage a change of the replication factor",
	 "N is 1, 3, 5 or 7, and at most the number of nodes, staged ones included. The present factor cancels\n"
	 "a staged one. Prints the rebalancing plan; no data moves until you run kvctl cluster commit.\n"
	 "The cluster serves throughout. Each partition has the new factor once it has moved.\n",
	 FLAGS(ASK), DOCUMENTS, OUTPUT_TABLE, 10000, 1, 1, cmd_cluster_replicas},
	{CLUSTER, "cluster plan", "", "show what the staged or running membership change does",
	 "Shows which partitions move, how much data is copied, the estimated time on an idle and on a busy\n"
	 "cluster, how full each disk will be, and how many nodes may fail during the change. It changes\n"
	 "nothing.\n",
	 FLAGS(ASK), DOCUMENTS, OUTPUT_TABLE, 10000, 0, 0, cmd_cluster_plan},
	{CLUSTER, "cluster commit", "", "start the staged membership change",
	 "Lists the staged changes, and starts only those. Exit code 11 if the data will not fit on a disk.\n"
	 "With --epoch, the commit is refused if anything was staged after kvctl cluster plan showed that\n"
	 "epoch.\n"
	 "With --wait, shows progress until every node has joined or left. Ctrl-C stops waiting, but the\n"
	 "change continues.\n",
	 FLAGS(CHANGE, FLAG_WAIT, FLAG_EPOCH, FLAG_FORCE), DOCUMENTS, OUTPUT_TABLE, 10000, 0, 0,
	 cmd_cluster_commit},
	{CLUSTER, "cluster discard", "", "discard the staged membership change",
	 "A node that was staged to join cannot reuse its identity. Restart it with an empty data directory\n"
	 "before you add it again.\n",
	 FLAGS(CHANGE), DOCUMENTS, OUTPUT_TABLE, 10000, 0, 0, cmd_cluster_discard},
	{CLUSTER, "cluster pause", "", "pause rebalancing: abort running partition moves and start no new ones",
	 "Every key stays on its current replicas. kvctl cluster resume restarts the aborted moves.\n",
	 FLAGS(CHANGE), DOCUMENTS, OUTPUT_TABLE, 10000, 0, 0, cmd_cluster_pause},
	{CLUSTER, "cluster resume", "", "resume rebalancing after a pause", "", FLAGS(CHANGE), DOCUMENTS,
	 OUTPUT_TABLE, 10000, 0, 0, cmd_cluster_resume},
	{CLUSTER, "cluster token", "", "create a join token for one node",
	 "The token lets a node request to join by itself (join.seeds and join.token_file in its\n"
	 "configuration). It admits one node and is valid for --ttl (default 1h, at most 7d). The node is then\n"
	 "staged, as with kvctl node add.\n",
	 FLAGS(ASK, FLAG_TTL), ALL_OUTPUTS, OUTPUT_RAW, 10000, 0, 0, cmd_cluster_token},
	{CLUSTER, "node ls", "", "list the nodes in the cluster map",
	 "CHANGE shows what kvctl cluster commit will do to a node: it joins, leaves, stays, is gone, replaces\n"
	 "another node, or gets another weight or zone. STATE shows down if the contacted node considers the\n"
	 "node down. In JSON, state is the membership state in the map, and down is a separate field.\n",
	 FLAGS(ASK), ALL_OUTPUTS, OUTPUT_TABLE, 0, 0, 0, cmd_node_ls},
	{CLUSTER, "node add", "ADDRESS", "stage the addition of an empty node",
	 "ADDRESS is the node's peer address (listen.peer). Prints the rebalancing plan; no data moves until\n"
	 "you run kvctl cluster commit. For a node that takes the place of a dead one, use kvctl node replace.\n"
	 "A third node also stages a replication factor of 3; kvctl cluster replicas 1 cancels that.\n",
	 FLAGS(ASK, FLAG_REPLACE), DOCUMENTS, OUTPUT_TABLE, 10000, 1, 1, cmd_node_add},
	{CLUSTER, "node replace", "OLD ADDRESS", "stage the replacement of a dead node with an empty one",
	 "ADDRESS is the peer address (listen.peer) of the empty node. After kvctl cluster commit, it takes\n"
	 "over the partitions of OLD and copies them from the other replicas. OLD can never rejoin.\n"
	 "\n"
	 "If OLD refuses to run on its data directory, do not delete that. First check that kvctl health\n"
	 "passes without OLD; if not, the directory may hold the last copy of some keys. Then move it aside\n"
	 "and start kvd with an empty one. Until the commit, kvctl cluster discard and moving the directory\n"
	 "back undo this. If OLD was never reverted, and a stray copy of a node has caused its rejection, stop\n"
	 "that copy and rename IDENTITY.rejected in the directory to IDENTITY.\n",
	 FLAGS(ASK), DOCUMENTS, OUTPUT_TABLE, 10000, 2, 2, cmd_node_replace},
	{CLUSTER, "node remove", "NODE", "stage the removal of a node",
	 "The node hands over its partitions, leaves the cluster and exits. Use --gone for a dead node: its\n"
	 "data is then copied from the other replicas. A removed node can never rejoin under the same\n"
	 "identity.\n"
	 "Prints the rebalancing plan; no data moves until you run kvctl cluster commit.\n",
	 FLAGS(ASK, FLAG_GONE), DOCUMENTS, OUTPUT_TABLE, 10000, 1, 1, cmd_node_remove},
	{CLUSTER, "node ok-to-stop", "NODE", "check whether a node can be stopped now",
	 "Exit code 0 if every partition of the node keeps a quorum of healthy replicas without it, and 5 if not.\n"
	 "The check reserves nothing, so stop one node at a time.\n",
	 FLAGS(ASK), DOCUMENTS, OUTPUT_TABLE, 2000, 1, 1, cmd_node_ok_to_stop},
	{CLUSTER, "node drain", "NODE", "move all data off a node and remove it from the cluster",
	 "Combines kvctl node remove and kvctl cluster commit --wait. --plan only shows what would move.\n"
	 "Exit code 11 if other changes are staged, or if the data will not fit on the other disks.\n"
	 "Ctrl-C stops waiting, but the moves continue; kvctl node keep reverses them.\n"
	 "Do not drain a node just to restart it. Stop it with SIGTERM or systemctl stop, and it finishes the\n"
	 "requests in flight.\n",
	 FLAGS(CHANGE, FLAG_FORCE), DOCUMENTS, OUTPUT_TABLE, 10000, 1, 1, cmd_node_drain},
	{CLUSTER, "node keep", "NODE", "cancel the removal of a node",
	 "A removal that is only staged is discarded. If the removal is committed and the node has not left\n"
	 "yet, this stages its reversal: after kvctl cluster commit, the node keeps its partitions and gets\n"
	 "back those it has handed over.\n"
	 "A node that is gone or has left cannot be kept. To cancel a join, use kvctl node remove.\n",
	 FLAGS(ASK), DOCUMENTS, OUTPUT_TABLE, 10000, 1, 1, cmd_node_keep},
	{CLUSTER, "node weight", "NODE WEIGHT", "stage a change of a node's share of the partitions",
	 "WEIGHT is 1 to 10000, relative to the other nodes; the default is 100. The present weight cancels a\n"
	 "staged one. Prints the rebalancing plan; no data moves until you run kvctl cluster commit.\n",
	 FLAGS(ASK), DOCUMENTS, OUTPUT_TABLE, 10000, 2, 2, cmd_node_weight},
	{CLUSTER, "node zone", "NODE ZONE", "stage a change of a node's zone",
	 "ZONE has up to 64 letters, digits, '-', '_' or '.'; an empty one means no zone. The present zone\n"
	 "cancels a staged one. Prints the rebalancing plan; no data moves until you run kvctl cluster commit.\n",
	 FLAGS(ASK), DOCUMENTS, OUTPUT_TABLE, 10000, 2, 2, cmd_node_zone},
	{CLUSTER, "region ls", "", "list the regions with their replicas and nodes",
	 "STAGED is the number of replicas after kvctl cluster commit. PARTITIONS counts those that the region\n"
	 "holds now. It serves local requests only for those.\n",
	 FLAGS(ASK), ALL_OUTPUTS, OUTPUT_TABLE, 0, 0, 0, cmd_region_ls},
	{CLUSTER, "region name", "NAME", "make the nodes of a cluster without regions its first region",
	 "No data moves, and no commit is needed. The name is permanent. New nodes then need a node.region.\n",
	 FLAGS(CONNECT, FLAG_PLAN), 0, OUTPUT_TABLE, 10000, 1, 1, cmd_region_name},
	{CLUSTER, "region replicas", "NAME N", "stage a change of a region's number of replicas",
	 "N is at most the number of the region's nodes, staged ones included, and all regions together have\n"
	 "1 to 7. To add a region, add nodes with that node.region and give it replicas. The present number\n"
	 "cancels a staged one. Prints the rebalancing plan; no data moves until you run kvctl cluster commit.\n",
	 FLAGS(ASK), DOCUMENTS, OUTPUT_TABLE, 10000, 2, 2, cmd_region_replicas},
	{CLUSTER, "region remove", "NAME", "stage the removal of a region and its nodes",
	 "Its nodes hand over their writes, leave the cluster and exit. Use --gone for a lost region; the other\n"
	 "regions need a majority of the replicas, and writes that only it had are lost.\n"
	 "Prints the rebalancing plan; no data moves until you run kvctl cluster commit.\n",
	 FLAGS(ASK, FLAG_GONE), DOCUMENTS, OUTPUT_TABLE, 10000, 1, 1, cmd_region_remove},
	{CLUSTER, "move ls", "", "list the partition moves in progress",
	 "Prints one line for each new replica, with the old and new replica sets, progress, speed and last\n"
	 "error.\n",
	 FLAGS(ASK), ALL_OUTPUTS, OUTPUT_TABLE, 0, 0, 0, cmd_move_ls},
	{CLUSTER, "repair status", "", "show the state of anti-entropy repair",
	 "PURGED is how long old tombstones have been waiting to be purged, or \"up to date\" if none are.\n"
	 "OLDEST is the time since the node's least recently verified partition was found in sync with another\n"
	 "replica. BLOCKED counts partitions whose old tombstones cannot be purged, and BY is the node they\n"
	 "are waiting for.\n",
	 FLAGS(ASK), ALL_OUTPUTS, OUTPUT_TABLE, 5000, 0, 0, cmd_repair_status},
	{CLUSTER, "repair run", "", "start anti-entropy repair of all partitions now",
	 "Replicas compare Merkle trees and repair any differences, as they also do in the background. With\n"
	 "--wait, the command returns once every partition on every node has been found in sync with its other\n"
	 "replicas.\n"
	 "With --scrub, --wait first waits until every record is verified. A node that finds damage stops.\n"
	 "Exit code 5 if a node is out of reach for 12 times --timeout, or for twice --timeout during the\n"
	 "scrub. Exit code 10 if a node reports a damaged record during the scrub.\n",
	 FLAGS(CONNECT, FLAG_SCRUB, FLAG_WAIT), 0, OUTPUT_TABLE, 5000, 0, 0, cmd_repair_run},
	{CLUSTER, "repair collections", "[KEY...]", "rebuild large collections that have lost pages",
	 "Run it after an unsafe recovery or a forced promotion. It reads the large collections of all buckets,\n"
	 "or those that --bucket and KEY select, and replaces each damaged one by the items that are left.\n"
	 "It lists these keys. UNCERTAIN counts kept items that may be outdated or, in a list, out of place.\n"
	 "A complete run over all buckets turns deletes.keep_pages off. You can interrupt and repeat it.\n"
	 "Exit code 0 if no damaged collection is left, and 10 if --dry-run finds one.\n",
	 FLAGS(ASK, FLAG_BUCKET, FLAG_DRY_RUN), DOCUMENTS, OUTPUT_TABLE, 10000, 0, -1, cmd_repair_collections},
	{CLUSTER, "partition ls", "", "list the partitions and their replicas", "", FLAGS(ASK), ALL_OUTPUTS,
	 OUTPUT_TABLE, 0, 0, 0, cmd_partition_ls},
	{CLUSTER, "partition locate", "KEY", "show the partition and the replicas of a key", "", FLAGS(ASK),
	 ALL_OUTPUTS, OUTPUT_TABLE, 0, 1, 1, cmd_partition_locate},
	{CLUSTER, "hint ls", "", "list pending hints by node",
	 "With hinted handoff, a node records a hint for each key whose write a replica missed, and delivers\n"
	 "the write when that replica is back. A dirty partition missed more writes than hints could record,\n"
	 "and is repaired as a whole.\n",
	 FLAGS(ASK), ALL_OUTPUTS, OUTPUT_TABLE, 0, 0, 0, cmd_hint_ls},
	{CLUSTER, "backup create", "NAME", "create a backup on every node",
	 "The nodes keep serving requests. Each saves its data files and their checksums in\n"
	 "DATA_DIR/backups/NAME. The files are hard links, so they use more disk space as the live data\n"
	 "changes. Copy the directories elsewhere, then delete them with kvctl backup rm.\n"
	 "If every node takes part, the backup contains every write acknowledged before it began. If a quorum\n"
	 "of each partition takes part, it contains the writes acknowledged by a quorum, including all strong\n"
	 "writes. Otherwise the exit code is 5. The output says which case applies.\n"
	 "Transactions pause while the nodes take their checkpoints, so that each is restored whole or not\n"
	 "at all. A node that takes longer than 8 s fails. Ctrl-C stops waiting, but the backup continues.\n"
	 "Of several jobs that start with one name, one creates the backup, and the others exit with 11.\n",
	 FLAGS(ASK), DOCUMENTS, OUTPUT_TABLE, 10000, 1, 1, cmd_backup_create},
	{CLUSTER, "backup ls", "", "list the backups stored on the nodes",
	 "Prints one line for each node's part of a backup, newest first. If some nodes cannot be queried, the\n"
	 "exit code is that of the worst failure.\n",
	 FLAGS(ASK), ALL_OUTPUTS, OUTPUT_TABLE, 10000, 0, 0, cmd_backup_ls},
	{CLUSTER, "backup verify", "NAME | DIR...", "check a backup against its checksums",
	 "With NAME, each node verifies its own part. With DIR, which must contain a slash, kvctl verifies a\n"
	 "copied part on this machine, or a folder of parts, and needs no cluster. Given all parts, it also\n"
	 "has kvd check that no large collection lacks a page. If NAME is also a directory here, both are verified.\n"
	 "Exit code 10 if anything is damaged or missing, or if a restore would refuse the parts: they are of\n"
	 "different backups, or lack a quorum. A single copied part only gets a warning for the latter.\n",
	 FLAGS(ASK, FLAG_ENCRYPTION_KEY_FILE), ALL_OUTPUTS, OUTPUT_TABLE, 10000, 1, -1, cmd_backup_verify},
	{CLUSTER, "backup rm", "NAME", "delete a backup from every node", "", FLAGS(CONNECT), 0, OUTPUT_TABLE,
	 60000, 1, 1, cmd_backup_rm},
	{CLUSTER, "backup restore", "DIR...", "restore a backup into a new cluster, or one bucket into any",
	 "Each DIR is one node's part of the same backup, copied to this machine, or a folder of such parts.\n"
	 "Give all the parts you have. The newest version of each key is restored, unless it is deleted or\n"
	 "expired. Fencing tokens are restored, including those of deleted and expired keys. Keys that have a\n"
	 "value keep it unless you pass --overwrite, so you can repeat an interrupted restore.\n"
	 "Without --bucket, everything is restored into a new cluster of any size: first the cluster-wide\n"
	 "settings, buckets, roles and users, then the keys. If the backup's cluster required a login, so does\n"
	 "the new one before it gets a key. If the cluster has keys of its own, kvctl on a terminal lists the\n"
	 "changes and asks first.\n"
	 "With --bucket, only that bucket's keys are restored, or those with --prefix. This also works in the\n"
	 "cluster that was backed up. A bucket that was dropped is created again. Exit code 3 if the backup\n"
	 "has no such bucket or keys.\n"
	 "The restore is refused (exit code 11) if the parts lack a quorum of some partition or may hold half a\n"
	 "transaction, if the target holds another restore, or is another cluster and has keys there, or if\n"
	 "--bucket would put keys that needed a login into a cluster that needs none. --yes accepts all of these.\n"
	 "kvctl runs kvd to read the files. It looks for it in $KVD, next to kvctl, then in PATH.\n",
	 FLAGS(ASK, FLAG_SOURCE_BUCKET, FLAG_PREFIX, FLAG_INTO, FLAG_OVERWRITE, FLAG_DRY_RUN, FLAG_INFLIGHT,
	       FLAG_YES, FLAG_ENCRYPTION_KEY_FILE, FLAG_SHARE, FLAG_NO_EXPIRY),
	 DOCUMENTS, OUTPUT_TABLE, 10000, 1, -1, cmd_backup_restore},
	{CLUSTER, "backup abandon", "", "accept an incomplete restore as it is",
	 "A cluster is degraded from the start of a full restore, of a backup or an archive, until all keys\n"
	 "are stored. If the restore cannot or need not be completed, this ends the warning. It changes no key,\n"
	 "and the buckets stay without the quotas, rate limits and default TTLs of the source. It removes the\n"
	 "temporary admin kvctl-restore, and the file with its password if that is on this machine.\n",
	 FLAGS(CONNECT), 0, OUTPUT_TABLE, 10000, 0, 0, cmd_backup_abandon},
	{CLUSTER, "archive run", "URL", "back the cluster up continuously, to a directory or S3",
	 "URL is file:///dir or s3://bucket/prefix. S3 credentials come from AWS_ACCESS_KEY_ID and\n"
	 "AWS_SECRET_ACCESS_KEY, from AWS_WEB_IDENTITY_TOKEN_FILE, or from AWS_PROFILE. It also reads\n"
	 "AWS_REGION, AWS_ENDPOINT_URL, AWS_CA_BUNDLE and KVCTL_S3_SSE.\n"
	 "It stores a copy of all keys, then their changes, and at each --interval a mark: a consistent state\n"
	 "that can be restored. It removes what --keep no longer needs. It runs until it is stopped, and\n"
	 "continues from the last mark when it starts again. A second archiver waits as a spare.\n"
	 "The archive remembers --keep, --backlog and --backlog-size until they are given again.\n"
	 "With --encryption-key-file, objects are encrypted with the first key; further ones are only read.\n"
	 "With -o jsonl it prints a line for each mark. It needs the role backup.\n"
	 "Exit code 11 if the archive is another cluster's, or if an encrypted cluster would be archived in\n"
	 "plain text.\n",
	 FLAGS(ASK, FLAG_ENCRYPTION_KEY_FILE, FLAG_MARK_INTERVAL, FLAG_KEEP_FOR, FLAG_BACKLOG, FLAG_BACKLOG_SIZE,
	       FLAG_ONCE, FLAG_STRICT, FLAG_UNENCRYPTED),
	 DOCUMENTS, OUTPUT_TABLE, 10000, 1, 1, cmd_archive_run},
	{CLUSTER, "archive ls", "URL", "list the times that can be restored, and the gaps",
	 "It reads only the names of the marks, and needs no cluster. Exit code 3 if there is no mark.\n",
	 FLAGS(READ_ARCHIVE), ALL_OUTPUTS, OUTPUT_TABLE, 10000, 1, 1, cmd_archive_ls},
	{CLUSTER, "archive verify", "URL", "read an archive back and check every object",
	 "It needs no cluster, and the archiver may keep running. Exit code 10 if an object is missing or\n"
	 "was changed, or if a large collection lacks a page in some mark.\n",
	 FLAGS(READ_ARCHIVE), DOCUMENTS, OUTPUT_TABLE, 10000, 1, 1, cmd_archive_verify},
	{CLUSTER, "archive restore", "URL", "restore a cluster or a bucket to a moment, or run a standby",
	 "It restores the newest mark, or the last one before --at, by the rules of kvctl backup restore.\n"
	 "Without --bucket, everything is restored into a new cluster of any size. With --bucket, only that\n"
	 "bucket's keys are, or those with --prefix, and this also works in the cluster that was archived.\n"
	 "Keys that have a value keep it unless you pass --overwrite. To complete an interrupted restore, repeat\n"
	 "it with the time of its mark. Any other full restore needs a new cluster or --yes.\n"
	 "--follow makes an empty cluster a standby. It keeps applying marks, and the nodes refuse all other\n"
	 "writers until kvctl archive promote. Run it again to continue after it was stopped.\n"
	 "Exit code 3 if there is no such mark, bucket or key, 10 if the archive is damaged, and 11 if --at is\n"
	 "in the future or the cluster holds another state.\n",
	 FLAGS(ASK, FLAG_ENCRYPTION_KEY_FILE, FLAG_AT, FLAG_STRICT, FLAG_SOURCE_BUCKET, FLAG_PREFIX, FLAG_INTO,
	       FLAG_OVERWRITE, FLAG_DRY_RUN, FLAG_INFLIGHT, FLAG_YES, FLAG_FOLLOW, FLAG_SHARE, FLAG_NO_EXPIRY),
	 DOCUMENTS, OUTPUT_TABLE, 10000, 1, 1, cmd_archive_restore},
	{CLUSTER, "archive promote", "[URL]", "bring a standby to the newest mark and let it accept writes",
	 "It takes over from kvctl archive restore --follow, which need not be running. URL is the one that\n"
	 "the standby follows, unless you give another path to the same archive.\n"
	 "Exit code 4 if the cluster is not a standby.\n",
	 FLAGS(ASK, FLAG_ENCRYPTION_KEY_FILE, FLAG_INFLIGHT, FLAG_WITHOUT_ARCHIVE, FLAG_STRICT, FLAG_YES),
	 DOCUMENTS, OUTPUT_TABLE, 10000, 0, 1, cmd_archive_promote},
	{CLUSTER, "archive end", "", "declare that the cluster is no longer archived",
	 "The nodes stop keeping changes for an archiver, and stop reporting the age of the newest mark. The\n"
	 "archive itself stays. Exit code 4 if an archiver is running.\n",
	 FLAGS(CONNECT), 0, OUTPUT_TABLE, 10000, 0, 0, cmd_archive_end},
	{CLUSTER, "upgrade status", "", "show each node's version and the cluster's feature level",
	 "The state is one of:\n"
	 "  final     the cluster uses the highest feature level that its nodes support\n"
	 "  ready     all nodes support a higher level, so the upgrade can be finalized\n"
	 "  rolling   only some nodes support a higher level\n"
	 "Exit code 5 if a node does not respond.\n",
	 FLAGS(ASK), DOCUMENTS, OUTPUT_TABLE, 0, 0, 0, cmd_upgrade_status},
	{CLUSTER, "upgrade finalize", "", "raise the cluster's feature level after a rolling upgrade",
	 "Until you finalize, any node can be rolled back to its previous version. Afterwards, versions that\n"
	 "do not support the new feature level refuse to start.\n"
	 "Exit code 11 if some nodes have not been upgraded yet.\n",
	 FLAGS(CONNECT, FLAG_PLAN), 0, OUTPUT_TABLE, 10000, 0, 0, cmd_upgrade_finalize},
	{CLUSTER, "config get", "[SETTING]", "list the settings in effect on the nodes",
	 "Nodes with the same value share a line. SETTING may also be a section, like limits.\n"
	 "  CHANGES   how to change it: live, restart, cluster (on all nodes at once) or never\n"
	 "  SOURCE    default, file, environment, set (by kvctl config set) or cluster\n"
	 "  WAITS     a value from the reloaded file that takes effect at the next restart\n",
	 FLAGS(ASK, FLAG_NODE), ALL_OUTPUTS, OUTPUT_TABLE, 2000, 0, 1, cmd_config_get},
	{CLUSTER, "config set", "SETTING VALUE", "change a live setting or a cluster-wide setting",
	 "Changes a live setting on all nodes, or only on --node. The change lasts until the node restarts or\n"
	 "reloads its configuration file (SIGHUP); add it to the file to make it permanent.\n"
	 "deletes.keep and limits.value_size are cluster-wide. They are stored in the cluster map, which\n"
	 "overrides the files.\n"
	 "Exit code 11 if the setting requires a restart, 2 if the setting or the value is invalid.\n",
	 FLAGS(ASK, FLAG_NODE), ALL_OUTPUTS, OUTPUT_TABLE, 2000, 2, 2, cmd_config_set},
	{CLUSTER, "config diff", "", "list settings that differ between nodes or from the defaults",
	 "Names, addresses and directories are specific to each node and are not compared.\n",
	 FLAGS(ASK, FLAG_NODE), ALL_OUTPUTS, OUTPUT_TABLE, 2000, 0, 0, cmd_config_diff},
	{CLUSTER, "config check", "FILE", "validate a kvd configuration file on this machine",
	 "Same as kvd --check-config. Exit code 0 if the file is valid, or 2 with the line number of each\n"
	 "error. Problems with certificates, the token, directories or addresses on this machine are reported, but\n"
	 "do not make the file invalid.\n"
	 "kvctl looks for kvd in $KVD, next to kvctl, then in PATH.\n",
	 FLAGS_NONE, 0, OUTPUT_TABLE, 0, 1, 1, cmd_config_check},
	{CLUSTER, "log level", "[LEVEL]", "show or change the log level of the nodes",
	 "LEVEL is debug, info, warn or error. Same as kvctl config set log.level: the change lasts until the\n"
	 "node restarts or reloads its configuration file.\n",
	 FLAGS(ASK, FLAG_NODE), ALL_OUTPUTS, OUTPUT_TABLE, 2000, 0, 1, cmd_log_level},
	{CLUSTER, "unsafe recover", "", "rebuild the cluster from the surviving nodes, at the risk of losing data",
	 "Use this only as a last resort, when so many nodes are permanently lost that the rest have no\n"
	 "quorum. Stop kvd on each survivor and run the command there. It rewrites the cluster map in the data\n"
	 "directory. Writes that only the lost nodes had are lost, even if they were acknowledged.\n"
	 "If a whole region survives, run it on one node, with all of them in --survivors. The others keep serving.\n"
	 "Without --yes, it only shows what would happen (exit code 11). See docs/guide/recovery.md.\n",
	 FLAGS(FLAG_CONFIG, FLAG_SURVIVORS, FLAG_CLUSTER, FLAG_YES), 0, OUTPUT_TABLE, 0, 0, 0, cmd_unsafe_recover},
	{BUCKETS, "bucket create", "NAME", "create a named bucket",
	 "A name has up to 64 letters, digits, '-', '_' or '.', and begins with a letter. The default level,\n"
	 "acks and TTL apply to requests that do not set their own. --strong-writes and --no-index cannot be\n"
	 "changed later. With --number 0 it gives the default bucket a name and a policy. Exit code 4 if the\n"
	 "name is taken. -c available keeps the bucket working on the last node, and implies --strong-writes.\n",
	 FLAGS(POLICY, FLAG_STRONG_WRITES, FLAG_NO_INDEX, FLAG_NUMBER), 0, OUTPUT_TABLE, 10000, 1, 1,
	 cmd_bucket_create},
	{BUCKETS, "bucket set", "NAME", "change the policy of a bucket",
	 "Changes only the parts that you give; none removes one. Existing keys keep their TTL. -c available\n"
	 "needs a bucket with strong writes and sets --acks any; another level or other acks end it.\n",
	 FLAGS(POLICY), 0, OUTPUT_TABLE, 10000, 1, 1, cmd_bucket_set},
	{BUCKETS, "bucket ls", "", "list the named buckets with their policy and size",
	 "SIZE is that of the keys and values, without replication. An expired key stops counting within seconds,\n"
	 "but many small ones in a bucket without a quota can take longer.\n"
	 "With users enabled, KEYS and SIZE need the role monitor.\n",
	 FLAGS(ASK), ALL_OUTPUTS, OUTPUT_TABLE, 10000, 0, 0, cmd_bucket_ls},
	{BUCKETS, "bucket drop", "NAME", "delete a bucket with all its keys",
	 "On a terminal it asks you to type the name. Elsewhere it needs --yes, and without that only shows\n"
	 "what would be deleted (exit code 11). The nodes free the disk space in the background.\n",
	 FLAGS(CONNECT, FLAG_YES), 0, OUTPUT_TABLE, 10000, 1, 1, cmd_bucket_drop},
	{USERS, "user add", "NAME", "add a user",
	 "Reads the password from a file, or asks for it on a terminal. A user without a password can log in\n"
	 "only with a certificate. A new user has no roles.\n" WHICH_PASSWORD,
	 FLAGS(SET_PASSWORD), 0, OUTPUT_TABLE, 10000, 1, 1, cmd_user_add},
	{USERS, "user passwd", "NAME", "set a user's password",
	 "Logins with the old password end, at once or after --keep-old. Users may change their own password.\n" WHICH_PASSWORD,
	 FLAGS(SET_PASSWORD, FLAG_KEEP_OLD), 0, OUTPUT_TABLE, 10000, 1, 1, cmd_user_passwd},
	{USERS, "user set", "NAME", "set a user's rate limit",
	 "--rate limits the user's requests for keys, on all nodes and in all buckets together. Requests over\n"
	 "the limit exit with 7. --rate none removes the limit.\n",
	 FLAGS(CONNECT, FLAG_POLICY_RATE), 0, OUTPUT_TABLE, 10000, 1, 1, cmd_user_set},
	{USERS, "user grant", "NAME ROLE", "give a user a role",
	 "The built-in role admin allows everything. The built-in role monitor allows seeing the state of the\n"
	 "cluster, including the names of hot keys, but no values. The built-in role backup adds reading all\n"
	 "keys and password hashes, which is enough for export, backup create and archive run.\n",
	 FLAGS(CONNECT), 0, OUTPUT_TABLE, 10000, 2, 2, cmd_user_grant},
	{USERS, "user revoke", "NAME ROLE", "take a role from a user", "", FLAGS(CONNECT), 0, OUTPUT_TABLE, 10000,
	 2, 2, cmd_user_revoke},
	{USERS, "user rm", "NAME", "remove a user", "", FLAGS(CONNECT), 0, OUTPUT_TABLE, 10000, 1, 1, cmd_user_rm},
	{USERS, "user ls", "", "list the users and their roles", "", FLAGS(ASK), ALL_OUTPUTS, OUTPUT_TABLE, 10000,
	 0, 0, cmd_user_ls},
	{USERS, "role add", "ROLE", "add a role", "", FLAGS(CONNECT), 0, OUTPUT_TABLE, 10000, 1, 1, cmd_role_add},
	{USERS, "role grant", "ROLE ACCESS", "let a role read or write keys",
	 "ACCESS is read, write or readwrite, and --bucket is required. Write does not include read.\n"
	 "Conditional writes, increments, appends and locks need both.\n",
	 FLAGS(GRANT), 0, OUTPUT_TABLE, 10000, 2, 2, cmd_role_grant},
	{USERS, "role revoke", "ROLE ACCESS", "take a grant from a role",
	 "Give the same --bucket and --prefix as in the grant. Open connections lose the access too.\n",
	 FLAGS(GRANT), 0, OUTPUT_TABLE, 10000, 2, 2, cmd_role_revoke},
	{USERS, "role rm", "ROLE", "remove a role and take it from all users", "", FLAGS(CONNECT), 0, OUTPUT_TABLE,
	 10000, 1, 1, cmd_role_rm},
	{USERS, "role ls", "", "list the roles, one line for each grant", "", FLAGS(ASK), ALL_OUTPUTS, OUTPUT_TABLE,
	 10000, 0, 0, cmd_role_ls},
	{USERS, "auth enable", "", "require every client to be a user",
	 "Refused while no user has the role admin. Try that user's login with kvctl auth whoami first.\n",
	 FLAGS(CONNECT), 0, OUTPUT_TABLE, 10000, 0, 0, cmd_auth_enable},
	{USERS, "auth disable", "", "allow every client everything again", "Users and roles are kept.\n",
	 FLAGS(CONNECT), 0, OUTPUT_TABLE, 10000, 0, 0, cmd_auth_disable},
	{USERS, "auth whoami", "", "show which user you are, and your roles",
	 "The exit code is 9 if the login fails, or if users are enabled and you are not one.\n", FLAGS(ASK),
	 ALL_OUTPUTS, OUTPUT_TABLE, 10000, 0, 0, cmd_auth_whoami},
	{DEV, "dev up", "[N]", "start a local cluster of N nodes (default 3)",
	 "Node n1 keeps its kvd.yaml, data, log and pid in DIR/n1. DIR/endpoints lists the client addresses in\n"
	 "the format of KVCTL_ENDPOINTS, and DIR/http lists the addresses of the status pages, one per line.\n"
	 "Existing nodes are restarted on the same ports.\n"
	 "With --rtt, the nodes are in three distant zones, and clients of DIR/endpoints are in z1.\n"
	 "With --regions, each region has a replica for each node, up to 3. --rtt then separates the regions,\n"
	 "and clients are in the first.\n"
	 "New nodes use the certificate given here as their own, so it must name 127.0.0.1 and URI:kvd-node:*.\n"
	 "kvctl looks for kvd in $KVD, next to kvctl, then in PATH.\n",
	 FLAGS(FLAG_DIR, FLAG_PARTITIONS, FLAG_DEV_REGIONS, FLAG_RTT, FLAGS_TLS_FILES), 0, OUTPUT_TABLE, 0, 0, 1,
	 cmd_dev_up},
	{DEV, "dev down", "", "stop all nodes, keeping their data", "", FLAGS(FLAG_DIR), 0, OUTPUT_TABLE, 0, 0, 0,
	 cmd_dev_down},
	{DEV, "dev kill", "NODE", "kill a node without warning (SIGKILL)", "", FLAGS(FLAG_DIR), 0, OUTPUT_TABLE, 0,
	 1, 1, cmd_dev_kill},
	{DEV, "dev start", "NODE", "start a stopped node", "", FLAGS(FLAG_DIR, FLAGS_TLS_FILES), 0, OUTPUT_TABLE, 0,
	 1, 1, cmd_dev_start},
	{DEV, "dev add", "", "start a new node and add it to the cluster",
	 "Shows progress until the node has received its partitions. With --replace, it replaces a dead node.\n",
	 FLAGS(FLAG_DIR, FLAG_DEV_REGION, FLAG_REPLACE, FLAG_FORCE, FLAGS_TLS_FILES, FLAGS_LOGIN), 0, OUTPUT_TABLE,
	 10000, 0, 0, cmd_dev_add},
	{DEV, "dev remove", "NODE", "remove a node from the cluster",
	 "Waits until the node has handed over its partitions and exited. A node that is not running is\n"
	 "removed as gone, and its data is copied from the other replicas. A node that never joined is only\n"
	 "dropped from the list of local nodes.\n",
	 FLAGS(FLAG_DIR, FLAG_FORCE, FLAGS_TLS_FILES, FLAGS_LOGIN), 0, OUTPUT_TABLE, 10000, 1, 1, cmd_dev_remove},
	{DEV, "dev ls", "", "list the nodes", "", FLAGS(FLAG_DIR, FLAG_OUTPUT), ALL_OUTPUTS, OUTPUT_TABLE, 0, 0, 0,
	 cmd_dev_ls},
	{TOOL, "shell", "", "run commands interactively over one connection",
	 "Running kvctl without a command on a terminal also starts the shell. Quoting works as in a Unix\n"
	 "shell: \"...\", '...', \\ and # for comments. Tab completes commands, flags, keys and nodes. An\n"
	 "error does not end the shell. Ctrl-C cancels the line; exit, quit or Ctrl-D ends the shell.\n"
	 "Flags given to kvctl shell are the defaults for every line. History is saved in\n"
	 "~/.local/state/kvctl/history, except for lines that begin with a space.\n"
	 "Input that is not a terminal is a script. It stops at the first line that fails, unless that line\n"
	 "only finds a key missing (exit code 3). Its exit code is that of its worst line.\n",
	 FLAGS(CONNECT, FLAG_CONSISTENCY, FLAG_ACKS, FLAG_REPLIES, FLAG_STOP_ON_ERROR, FLAG_KEEP_GOING,
	       FLAG_RECEIPT),
	 0, OUTPUT_TABLE, 0, 0, 0, cmd_shell},
	{TOOL, "ctx add", "NAME", "create or update a context, a named set of flags",
	 "Saves -e, --cluster, --zone, --region, the TLS and login flags, --bucket, -c, --timeout and -o in\n"
	 "~/.config/kvctl/config.yaml. They apply when NAME is the current context or is selected with\n"
	 "--context. Flags and environment variables override them. The first context you add becomes the\n"
	 "current one; switch with kvctl ctx use.\n",
	 CONTEXT_FLAGS, ALL_OUTPUTS, OUTPUT_TABLE, 0, 1, 1, cmd_ctx_add},
	{TOOL, "ctx use", "NAME", "switch the current context", "The context \"default\" sets no flags.\n",
	 FLAGS_NONE, 0, OUTPUT_TABLE, 0, 1, 1, cmd_ctx_use},
	{TOOL, "ctx ls", "", "list the contexts", "", FLAGS(FLAG_OUTPUT), ALL_OUTPUTS, OUTPUT_TABLE, 0, 0, 0,
	 cmd_ctx_ls},
	{TOOL, "ctx rm", "NAME", "remove a context", "", FLAGS_NONE, 0, OUTPUT_TABLE, 0, 1, 1, cmd_ctx_rm},
	{TOOL, "completion", "SHELL", "print the completion script for bash, zsh or fish",
	 "The packages install these scripts. To load one by hand, run . <(kvctl completion bash) or kvctl\n"
	 "completion fish | source.\n",
	 FLAGS_NONE, 0, OUTPUT_TABLE, 0, 1, 1, cmd_completion},
	{HIDDEN, "complete", "[WORD]...", "list completions for the last word",
	 "Used by the completion scripts. Prints one candidate per line, followed by a tab and its\n"
	 "description. The line \":files\" stands for file names.\n",
	 FLAGS_NONE, 0, OUTPUT_TABLE, 0, 0, -1, cmd_complete},
	{HIDDEN, "man", "PAGE", "print a manual page in scdoc format", "Used by the build.\n", FLAGS_NONE, 0,
	 OUTPUT_TABLE, 0, 1, 1, cmd_man},
};

const struct command *commands_all(size_t *ret_count)
{
	*ret_count = ARRAY_SIZE(table);
	return table;
}

bool command_documents(const struct command *command, enum flag flag)
{
	/* node add --replace is another spelling of node replace. */
	if (command->run == cmd_node_add && flag == FLAG_REPLACE)
		return false;
	return flags_have(command->flags, flag);
}
