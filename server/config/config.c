/* SPDX-License-Identifier: Apache-2.0 */
#include "server/config/config.h"

#include <ctype.h>
#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/machine.h"
#include "base/yaml_tree.h"
#include "proto/limits.h"
#include "replication/core/core_limits.h"
#include "replication/gc/gc_limits.h"
#include "replication/handoff/handoff_limits.h"
#include "replication/repair/repair_limits.h"
#include "server/config/config_inside.h"
#include "server/sys/server_limits.h"

#define KEY_(scope_, section_, name_, kind_, fallback_, min_, max_, field_, help_)                                 \
	{.section = section_,                                                                                      \
	 .name = name_,                                                                                            \
	 .kind = kind_,                                                                                            \
	 .fallback = fallback_,                                                                                    \
	 .scope = scope_,                                                                                          \
	 .min = min_,                                                                                              \
	 .max = max_,                                                                                              \
	 .offset = offsetof(struct config, field_),                                                                \
	 .help = help_}
#define KEY(...)  KEY_(CONFIG_STATIC, __VA_ARGS__)
#define LIVE(...) KEY_(CONFIG_LIVE, __VA_ARGS__)
#define WIDE(...) KEY_(CONFIG_CLUSTER, __VA_ARGS__)
#define MIB       ((uint64_t)1 << 20)

#define READERS_MAX       64
#define READERS_MIN       4
#define MEMORY_PER_READER (128 * MIB)
#define MEMORY_PER_SHARD  (256 * MIB)
#define SMALL_MEMORY      (512 * MIB)   /* below that, the smallest limits.memory takes more than its share */
#define READERS_PER_CORE  4             /* they mostly wait for the disk */
#define RECORD_CACHE_MAX  (16384 * MIB) /* of the default */

/* Keys of one section stand together. */
static const struct config_key keys[] = {
	KEY("node", "name", CONFIG_NAME, "", 0, NAME_SIZE_MAX, node_name,
	    "Node name: up to 64 letters, digits, `-`, `_` or `.`. Defaults to the host name"),
	KEY("node", "data_dir", CONFIG_TEXT, NULL, 1, 3072, node_data_dir,
	    "Directory for the node's identity, data, backups and addresses, created if missing. "
	    "Required, except with `--dev`, which then uses a temporary one"),
	KEY("node", "region", CONFIG_NAME, "", 0, NAME_SIZE_MAX, node_region,
	    "Data centre; same syntax as `node.name`. Each region has its own number of replicas"),
	KEY("node", "zone", CONFIG_NAME, "", 0, NAME_SIZE_MAX, node_zone,
	    "Failure domain, such as a rack; same syntax as `node.name`. Replicas are spread across "
	    "zones"),
	KEY("node", "weight", CONFIG_COUNT, "100", 1, 10000, node_weight,
	    "This node's share of the partitions relative to other nodes, 1 to 10000"),
	KEY("listen", "client", CONFIG_ADDRESS, "127.0.0.1:7001", 1, ADDRESS_SIZE_MAX - 1, listen_client,
	    "Address for client connections"),
	KEY("listen", "peer", CONFIG_ADDRESS, "127.0.0.1:7101", 1, ADDRESS_SIZE_MAX - 1, listen_peer,
	    "Address for connections from other nodes. It is stored in the cluster map: after "
	    "changing it, start the node once with `--moved`"),
	KEY("listen", "http", CONFIG_DOOR, "127.0.0.1:7201", 0, ADDRESS_SIZE_MAX - 1, listen_http,
	    "Address for `/metrics`, `/healthz`, `/readyz`, `/status.json` and the status page; "
	    "`off` disables them. If the port is in use, the node logs that and runs without them "
	    "([monitoring](../guide/monitoring.md))"),
	KEY("listen", "redis", CONFIG_DOOR, "off", 0, ADDRESS_SIZE_MAX - 1, listen_redis,
	    "Address for Redis clients ([Redis port](redis.md)). `off` disables it."),
	KEY("redis", "bucket", CONFIG_NAME, "redis", 1, NAME_SIZE_MAX, redis_bucket,
	    "Name or number of the bucket that Redis clients see as database 0. A missing one is created with strong "
	    "writes and strong reads. Use the same value on every node."),
	KEY("redis", "master_name", CONFIG_NAME, "kvd", 1, NAME_SIZE_MAX, redis_master_name,
	    "Name of the master for [Sentinel clients](redis.md#sentinel). Use the same value on every node."),
	KEY("redis", "ordered", CONFIG_BOOL, "true", 0, 0, redis_ordered,
	    "The commands of a connection take effect in the order in which they were sent. With `false`, only those on "
	    "one key do, unless the connection sends `KV.ORDER connection`."),
	KEY("redis", "notify_wildcards", CONFIG_BOOL, "false", 0, 0, redis_notify_wildcards,
	    "Patterns that do not name keyspace notifications, such as `*`, get them even without "
	    "`CONFIG SET notify-keyspace-events`."),
	KEY("redis", "flushall_databases", CONFIG_COUNT, "1", 1, 65536, redis_flushall_databases,
	    "`FLUSHALL` also empties the buckets from 1 to below this number, whoever wrote to them. "
	    "Raise it only if no other application uses those buckets."),
	KEY("advertise", "client", CONFIG_ADDRESS, "", 0, ADDRESS_SIZE_MAX - 1, advertise_client,
	    "Address that clients use to reach this node. Defaults to `listen.client`"),
	KEY("advertise", "peer", CONFIG_ADDRESS, "", 0, ADDRESS_SIZE_MAX - 1, advertise_peer,
	    "Address that other nodes use to reach this node. Defaults to `listen.peer`"),
	KEY("advertise", "redis", CONFIG_ADDRESS, "", 0, ADDRESS_SIZE_MAX - 1, advertise_redis,
	    "Address that Sentinel clients are given for this node. Defaults to `listen.redis`, with the host of "
	    "`advertise.client` if that listens on every interface."),
	KEY("join", "seeds", CONFIG_ADDRESSES, "", 0, 3072, join_seeds,
	    "Up to 16 peer addresses, separated by commas. A new node asks each in turn to admit it. "
	    "A member that cannot reach any other node announces its address to them"),
	KEY("join", "token_file", CONFIG_TEXT, "", 0, 3072, join_token_file,
	    "[Secret file](#secret-files) with a join token from `kvctl cluster token`"),
	KEY("join", "initial_nodes", CONFIG_ADDRESSES, "", 0, 3072, join_initial_nodes,
	    "Peer addresses of up to 16 nodes, which form the cluster once all of them are reachable and empty. "
	    "Use the same list on every node"),
	KEY("join", "initial_partitions", CONFIG_COUNT, "1024", PARTITIONS_MIN, PARTITIONS_MAX,
	    join_initial_partitions,
	    "Number of partitions of the cluster that they form: a power of two, 16 to 4096"),
	KEY("join", "initial_replicas", CONFIG_COUNT, "0", 0, REPLICAS_MAX, join_initial_replicas,
	    "Its replication factor: 1, 3, 5 or 7. 0 means 3, or 1 until there are three nodes. With 1, it stays 1 then"),
	KEY("join", "initial_regions", CONFIG_REGIONS, "", 0, 3072, join_initial_regions,
	    "In place of that, the replicas of each region, like `east=3,west=3`, or as a list or a map. Empty means that default for each"),
	KEY("join", "cluster_name", CONFIG_NAME, "kvd", 1, NAME_SIZE_MAX, join_cluster_name, "Its name"),
	KEY("join", "initial_permit_file", CONFIG_TEXT, "", 0, 3072, join_initial_permit_file,
	    "If set, an initial node forms a cluster only if this file exists at its start. "
	    "The node deletes it once it is a member"),
	KEY("join", "automatic", CONFIG_BOOL, "false", 0, 0, join_automatic,
	    "On an empty node: join an existing cluster without a token or a commit, replacing a dead member of the "
	    "same name and peer address. On a member: admit such nodes"),
	KEY("auth", "initial_admin", CONFIG_NAME, "admin", 1, NAME_SIZE_MAX, auth_initial_admin,
	    "Name of a new cluster's first user"),
	KEY("auth", "initial_password_file", CONFIG_TEXT, "", 0, 3072, auth_initial_password_file,
	    "[Secret file](#secret-files) with that user's password. If set, a new cluster has users enabled from the "
	    "start. Members do not read it"),
	KEY("peer", "secret_file", CONFIG_TEXT, "", 0, 3072, peer_secret_file,
	    "[Secret file](#secret-files) that all nodes share. With users enabled and "
	    "without TLS, nodes on different machines need it ([peer port](security.md#the-peer-port))"),
	KEY("", "shards", CONFIG_COUNT, "0", 0, SHARDS_MAX, shards,
	    "Number of request threads, up to 64; each owns a share of the partitions. 0 means 1 on "
	    "up to 4 cores, otherwise half the cores, at most 16, and at most one for each 256MiB of memory. Container limits are respected"),
	KEY("", "insecure", CONFIG_BOOL, "false", 0, 0, insecure,
	    "Allow unencrypted connections on addresses other than loopback"),
	KEY("tls", "ca_file", CONFIG_TEXT, "", 0, 3072, tls_ca_file,
	    "CA certificate (PEM) that signs the node and client certificates"),
	KEY("tls", "cert_file", CONFIG_TEXT, "", 0, 3072, tls_cert_file,
	    "This node's certificate and any intermediates (PEM). It must list the addresses that "
	    "clients use, and `URI:kvd-node:` followed by the node name"),
	KEY("tls", "key_file", CONFIG_TEXT, "", 0, 3072, tls_key_file,
	    "[Secret file](#secret-files) with the private key (PEM, without a passphrase)"),
	KEY("tls", "client_auth", CONFIG_BOOL, "true", 0, 0, tls_client_auth,
	    "Require a client certificate signed by the CA (mutual TLS). With `false`, anyone who "
	    "can connect has full access until users are enabled"),
	KEY("tls", "redis_client_auth", CONFIG_BOOL, "true", 0, 0, tls_redis_client_auth,
	    "The same for the Redis port. Unless set, it follows `tls.client_auth`. With `false` and users enabled, "
	    "`rediss://user:password@host` is all that a client needs"),
	KEY("tls", "mode", CONFIG_TLS_MODE, "required", 0, 0, tls_mode,
	    "`required` encrypts all connections. Two modes help to enable TLS on a running cluster; "
	    "both accept plaintext and TLS. `offered` connects to other nodes in plaintext, "
	    "`preferred` with TLS"),
	KEY("tls", "http", CONFIG_BOOL, "false", 0, 0, tls_http,
	    "Serve `listen.http` with TLS too, using the node's certificate "
	    "([HTTP port](security.md#the-http-port))"),
	LIVE("limits", "connections", CONFIG_COUNT, "12000", 16, 1000000, limits_connections,
	     "Maximum number of client connections, 16 to 1000000. Further connections get "
	     "OVERLOADED, except for 64 of kvctl. Reduced, with a warning, to fit the open file "
	     "limit"),
	LIVE("limits", "inflight", CONFIG_COUNT, "256", 1, 65536, limits_inflight,
	     "Maximum number of requests in flight per connection, 1 to 65536. At the limit, the node "
	     "stops reading from the connection"),
	LIVE("limits", "operations", CONFIG_COUNT, "4096", 16, 1000000, limits_operations,
	     "Maximum number of concurrent client operations per shard, 16 to 1000000. Further "
	     "operations get OVERLOADED"),
	WIDE("limits", "value_size", CONFIG_SIZE, "8MiB", 1024, VALUE_SIZE_MAX, limits_value_size,
	     "Maximum value size, 1KiB to 16MiB"),
	KEY("limits", "collection_page_size", CONFIG_SIZE, "16KiB", 0, MIB, limits_collection_page_size,
	    "Size above which a collection is split into pages, and the size of those pages, up to 1MiB. "
	    "0B keeps each collection in one value"),
	LIVE("limits", "memory", CONFIG_SIZE, "256MiB", 64 * MIB, MIB << 20, limits_memory,
	     "[Memory](overload.md#memory) for requests, replies, scripts and links to other nodes, at least 64MiB. "
	     "The default is at most an eighth of the machine's or container's memory"),
	LIVE("limits", "hints", CONFIG_COUNT, "1000000", 1, HINT_KEYS_MAX, limits_hints,
	     "Maximum number of pending hints per shard and target node, 1 to 1000000. Beyond it, "
	     "anti-entropy repairs whole partitions when the target returns"),
	LIVE("limits", "transfer_rate", CONFIG_SIZE, "256MiB", MIB, TRANSFER_RATE_MAX, limits_transfer_rate,
	     "Maximum bytes per second that hinted handoff, anti-entropy and partition moves send, and that they "
	     "receive, 1MiB to 64GiB. The node slows them further when client latency rises"),
	LIVE("limits", "disk_reserve", CONFIG_SIZE, "0B", 0, UINT64_MAX, limits_disk_reserve,
	     "Disk space to keep free. Below it, writes that need more space fail with NO_SPACE; "
	     "reads and deletes continue. 0 means 5% of the disk, at most 1GiB"),
	LIVE("limits", "drain", CONFIG_DURATION, "10s", 0, 600 * USEC_PER_SEC, limits_drain_us,
	     "Time that requests in flight get to finish after SIGTERM, up to 10m"),
	KEY("storage", "memory", CONFIG_SIZE, "0B", 0, MIB << 20, storage_memory,
	    "Total memory for both caches and the write buffers; at least 16MiB more than the "
	    "configured cache sizes. 0B means the cache sizes plus eight times "
	    "`storage.write_buffer_size`"),
	KEY("storage", "cache_size", CONFIG_SIZE, "128MiB", 8 * MIB, MIB << 20, storage_cache_size,
	    "Size of the block cache, which also holds the indexes and filters of the table files; at least 8MiB. "
	    "The default is at most a sixteenth of the machine's or container's memory"),
	KEY("storage", "record_cache_size", CONFIG_SIZE, "0B", 0, MIB << 20, storage_record_cache_size,
	    "Size of the cache of recently used records, which bypasses the storage engine. A record "
	    "takes about 170 bytes plus its key and value. Values are evicted first, because writes "
	    "need only the metadata. 0B means an eighth of the machine's memory (a sixteenth below 512MiB), up to "
	    "16GiB, and at most half of `storage.memory` less `storage.cache_size` and 16MiB. 1B "
	    "disables the cache"),
	LIVE("storage", "one_read", CONFIG_BOOL, "true", 0, 0, storage_one_read,
	     "Lets a quorum request [read one disk](../internals/one-read.md) if the replicas agree. "
	     "With false, this node always reads its own copy, and so do the replicas that it asks"),
	KEY("storage", "write_buffer_size", CONFIG_SIZE, "4MiB", 1 * MIB, 4096 * MIB, storage_write_buffer_size,
	    "Size at which a write buffer (memtable) is flushed to a file, 1MiB to 4GiB. It is "
	    "flushed sooner if `storage.memory` requires, and may grow to 32MiB "
	    "for values that are very large or quickly overwritten. The default is smaller with less than 512MiB of memory"),
	KEY("storage", "compression", CONFIG_COMPRESSION, "lz4", 0, 0, storage_compression,
	    "lz4 or zstd, for the blocks of table files. zstd uses a third less disk space and twice the CPU during compaction. A "
	    "change applies to files written afterwards"),
	KEY("storage", "compress_encrypted", CONFIG_BOOL, "false", 0, 0, storage_compress_encrypted,
	    "Compresses values of 4KiB or more in an encrypted store too. The files then "
	    "[show how well each value compresses](../guide/encryption.md#compression). A change applies to values written afterwards"),
	KEY("storage", "encryption_key_file", CONFIG_TEXT, "", 0, 3072, storage_encryption_key_file,
	    "[Secret file](#secret-files) with the key that encrypts stored values: 64 hexadecimal digits. "
	    "Convert an existing node with `kvd --encrypt`"),
	KEY("storage", "reader_threads", CONFIG_COUNT, "0", 0, READERS_MAX, storage_reader_threads,
	    "Number of threads for clients' disk reads and scans, up to 64. 0 means four for each core, and at least 8, but beyond four only one for each 128MiB of memory. "
	    "Background scans have a quarter as many of their own"),
	WIDE("deletes", "keep", CONFIG_DURATION, "4h", USEC_PER_SEC, 24 * 3600 * USEC_PER_SEC, deletes_keep_us,
	     "Minimum time to keep tombstones before reclaiming their space, 1s to "
	     "24h. At 20m or less, a write that only one node acknowledged may be lost if that node leaves "
	     "the cluster right away"),
	WIDE("deletes", "keep_pages", CONFIG_BOOL, "false", 0, 0, deletes_keep_pages,
	     "Keep the pages of large collections that seem to be deleted. An unsafe recovery turns this on, and "
	     "`kvctl repair collections` turns it off. It cannot be set in a file"),
	WIDE("clock", "offset", CONFIG_DURATION, "0s", 0, CLOCK_OFFSET_MAX_MS *USEC_PER_MSEC, clock_offset_us,
	     "How far the cluster clock runs ahead of the system clocks. Use it to resume writes "
	     "after correcting clocks that were ahead; `kvctl doctor` shows the value. It can be set "
	     "only with `kvctl config set`"),
	LIVE("log", "level", CONFIG_LEVEL, "info", 0, 0, log_level,
	     "Minimum log level: debug, info, warn or error"),
	LIVE("log", "format", CONFIG_FORMAT, "logfmt", 0, 0, log_format,
	     "logfmt or json. Logs always go to stderr"),
	KEY("audit", "dir", CONFIG_TEXT, "audit", 1, 3072, audit_dir,
	    "Directory of the [audit log](security.md#the-audit-log), absolute or relative to `node.data_dir`. "
	    "`off` disables the log"),
	KEY("audit", "file_size", CONFIG_SIZE, "32MiB", 64 << 10, MIB << 20, audit_file_size,
	    "Size at which a file of the audit log is rotated, at least 64KiB"),
	KEY("audit", "keep", CONFIG_COUNT, "4", 1, 1000, audit_keep,
	    "Number of rotated files to keep of each of the two audit files, 1 to 1000"),
	LIVE("trace", "slow", CONFIG_DURATION, "100ms", 0, 60 * USEC_PER_SEC, trace_slow_us,
	     "Operations that take at least this long are logged with their timeline, up to 60s. 0 "
	     "logs every operation"),
	KEY("trace", "collector", CONFIG_ADDRESS, "", 0, ADDRESS_SIZE_MAX - 1, trace_collector,
	    "host:port of a trace collector (OTLP over HTTP, `POST /v1/traces`). Empty disables export"),
	KEY("test", "wall_offset_ms", CONFIG_OFFSET, "0", 0, 3600 * 1000, test_wall_offset_ms,
	    "For tests only: shifts the node's clock by this many milliseconds, up to an hour either "
	    "way"),
	KEY("test", "compare_interval", CONFIG_DURATION, "60s", 100 * USEC_PER_MSEC, 3600 * USEC_PER_SEC,
	    test_compare_interval_us,
	    "For tests only: interval between anti-entropy comparisons of two nodes, 100ms to 60m"),
};

_Static_assert(ARRAY_SIZE(keys) <= CONFIG_KEYS_MAX, "tables sized by it");
_Static_assert(CONNECTIONS_DEFAULT_MAX == 12000 && CONN_INFLIGHT_MAX == 256 && OPS_MAX == 4096, "defaults above");
_Static_assert(VALUE_SIZE_NEW_MAX == 8 << 20, "defaults above");
_Static_assert(TRANSFER_RATE_DEFAULT == 256 << 20, "defaults above");
_Static_assert(PARTITIONS_DEFAULT == 1024, "defaults above");
_Static_assert(HINT_KEYS_MAX == 1000000, "defaults above");
_Static_assert(EXCHANGE_INTERVAL_US == 60 * USEC_PER_SEC, "defaults above");
_Static_assert(TRACE_SLOW_US == 100 * USEC_PER_MSEC, "defaults above");
_Static_assert(GC_GRACE_MS == 4 * 3600 * 1000, "defaults above");

const struct config_key *config_keys(size_t *ret_count)
{
	*ret_count = ARRAY_SIZE(keys);
	return keys;
}

void config_key_path(const struct config_key *key, struct buf *out)
{
	if (key->section[0])
		buf_printf(out, "%s.", key->section);
	buf_append_str(out, key->name);
}

/** The override's name: KVD_NODE_DATA_DIR. */
static const char *environment_name(const struct config_key *key, struct buf *out)
{
	buf_printf(out, "KVD_%s%s%s", key->section, key->section[0] ? "_" : "", key->name);
	char *text = (char *)out->data;
	for (size_t i = 0; i < out->size; i++)
		text[i] = (char)toupper((unsigned char)text[i]);
	return buf_cstr(out);
}

static const char *environment_value(const char *const *environment, const char *name)
{
	size_t size = strlen(name);
	for (; environment && *environment; environment++) {
		if (strncmp(*environment, name, size) == 0 && (*environment)[size] == '=')
			return *environment + size + 1;
	}
	return NULL;
}

/** Takes one key's value from where it is given first. Appends to WHY what is wrong with it. */
static bool take_value(struct config *c, const struct config_key *key, const struct config_text *text,
		       const char *file, const char *const *environment, struct buf *why)
{
	CLEANUP(buf_release) struct buf variable = BUF_INIT;
	CLEANUP(buf_release) struct buf path = BUF_INIT;
	config_key_path(key, &path);
	environment_name(key, &variable);
	const char *value = environment_value(environment, buf_cstr(&variable));
	uint8_t *source = &c->sources[key - keys];
	if (value) {
		*source = CONFIG_ENVIRONMENT;
		if (config_store(c, key, value))
			return true;
		buf_printf(why, "%s in the environment: ", buf_cstr(&variable));
	} else if (text->value) {
		value = text->value;
		*source = CONFIG_FILE;
		if (config_store(c, key, value))
			return true;
		buf_printf(why, "%s:%u: %s: ", file, text->line, buf_cstr(&path));
	} else if (key->fallback) {
		bool stored = config_store(c, key, key->fallback);
		KV_ASSERT(stored);
		*source = CONFIG_DEFAULT;
		return true;
	} else {
		buf_printf(why, "%s: %s is missing; set it there or as %s\n", file, buf_cstr(&path),
			   buf_cstr(&variable));
		return false;
	}
	buf_printf(why, "invalid value \"%.60s\"; ", value);
	config_tell_allowed(key, why);
	buf_append_str(why, "\n");
	/* So that the other mistakes are told, too. */
	bool stored = !key->fallback || config_store(c, key, key->fallback);
	KV_ASSERT(stored);
	return false;
}

uint64_t config_record_cache(const struct config *c)
{
	if (c->storage_record_cache_size)
		return c->storage_record_cache_size;
	uint64_t memory = machine_memory();
	uint64_t size = MIN(memory / (memory < SMALL_MEMORY ? 16 : 8), RECORD_CACHE_MAX);
	uint64_t left = c->storage_memory - MIN(c->storage_memory, c->storage_cache_size + STORAGE_WRITES_MIN);
	return c->storage_memory ? MIN(size, left / 2) : size;
}

uint64_t config_storage_memory(const struct config *c)
{
	if (c->storage_memory)
		return c->storage_memory - config_record_cache(c);
	return c->storage_cache_size + ROCKS_MEMTABLES * c->storage_write_buffer_size;
}

unsigned config_line_of(const struct config_text *texts, size_t offset)
{
	for (size_t i = 0; i < ARRAY_SIZE(keys); i++) {
		if (keys[i].offset == offset)
			return texts[i].line;
	}
	KV_UNREACHABLE("no such field");
}

/** A node that shifted its clock or kept pages alone would only disagree with the others. */
static bool check_map_only(const struct config *c, const char *file, struct buf *why)
{
	const char *name = c->clock_offset_us      ? "clock.offset"
			   : c->deletes_keep_pages ? "deletes.keep_pages"
						   : NULL;
	if (name)
		buf_printf(why,
			   "%s: %s is a cluster-wide setting; remove it from the file and the "
			   "environment, and use 'kvctl config set %s'\n",
			   file, name, name);
	return !name;
}

/** Lowers the size at OFFSET to SHARE, or to its minimum, unless the user has set it. */
static void fit_default(struct config *c, size_t offset, uint64_t share)
{
	uint64_t *size = (uint64_t *)(void *)((char *)c + offset);
	for (size_t i = 0; i < ARRAY_SIZE(keys); i++) {
		if (keys[i].offset == offset && c->sources[i] == CONFIG_DEFAULT)
			*size = MIN(*size, MAX(share / MIB * MIB, (uint64_t)keys[i].min));
	}
}

/** The defaults suit 2 GiB and more. In a smaller container they would get the node killed. */
static void fit_memory(struct config *c)
{
	uint64_t memory = machine_memory();
	fit_default(c, offsetof(struct config, limits_memory), memory / 8);
	fit_default(c, offsetof(struct config, storage_cache_size), memory / 16);
	fit_default(c, offsetof(struct config, storage_write_buffer_size), memory / 128);
}

static void fill_automatic(struct config *c)
{
	if (c->sources[config_find(slice_str("tls.redis_client_auth")) - keys] == CONFIG_DEFAULT)
		c->tls_redis_client_auth = c->tls_client_auth;

	uint64_t cores = machine_cores(), memory = machine_memory();
	if (c->shards == 0)
		c->shards =
			cores <= 4 ? 1
				   : MIN(MIN(cores / 2, (uint64_t)16), MAX(memory / MEMORY_PER_SHARD, (uint64_t)1));

	uint64_t readers_max = MIN(MAX(memory / MEMORY_PER_READER, (uint64_t)READERS_MIN), (uint64_t)READERS_MAX);
	if (c->storage_reader_threads == 0)
		c->storage_reader_threads = MIN(READERS_PER_CORE * MAX(cores, (uint64_t)2), readers_max);

	if (c->node_name[0] == '\0') {
		char host[NAME_SIZE_MAX + 1] = "";
		if (gethostname(host, sizeof host - 1) != 0 || host[0] == '\0' || !config_name_is_valid(host))
			snprintf(host, sizeof host, "kvd");
		free(c->node_name);
		c->node_name = xstrdup(host);
	}
}

enum kv_status config_parse(struct slice yaml, const char *file, const char *const *environment, struct config *ret,
			    struct buf *why)
{
	struct config_text texts[ARRAY_SIZE(keys)] = {{0}};
	struct config c = {0};
	enum kv_status status = config_yaml_parse(yaml, file, keys, ARRAY_SIZE(keys), texts, why);
	if (status == KV_OK) {
		bool good = true;
		for (size_t i = 0; i < ARRAY_SIZE(keys); i++)
			good &= take_value(&c, &keys[i], &texts[i], file, environment, why);
		fit_memory(&c);
		good &= config_check(&c, texts, file, why);
		good &= check_map_only(&c, file, why);
		if (!good)
			status = KV_INVALID;
	}
	config_yaml_release(texts, ARRAY_SIZE(texts));
	if (status != KV_OK) {
		config_release(&c);
		return status;
	}
	fill_automatic(&c);
	*ret = c;
	return KV_OK;
}

bool config_names_data_dir(struct slice yaml)
{
	struct config_text texts[ARRAY_SIZE(keys)] = {{0}};
	CLEANUP(buf_release) struct buf ignored = BUF_INIT;
	bool names = config_yaml_parse(yaml, "", keys, ARRAY_SIZE(keys), texts, &ignored) == KV_OK &&
		     texts[config_find(slice_str("node.data_dir")) - keys].value != NULL;
	config_yaml_release(texts, ARRAY_SIZE(texts));
	return names;
}

enum kv_status config_read(const char *file, struct buf *ret, struct buf *why)
{
	if (!file)
		return KV_OK;
	int fd = open(file, O_RDONLY | O_CLOEXEC);
	struct stat about;
	if (fd < 0 || fstat(fd, &about) != 0) {
		buf_printf(why, "%s: cannot read the file: %s\n", file, strerror(errno));
		if (fd >= 0)
			close(fd);
		return KV_IO;
	}
	ssize_t size = 0;
	do {
		ret->size += (size_t)size;
		buf_reserve(ret, 4096);
		size = read(fd, ret->data + ret->size, 4096);
	} while (size > 0 && ret->size <= YAML_TREE_SIZE_MAX);
	int failed = errno;
	close(fd);
	if (size >= 0)
		return KV_OK; /* parsing refuses a text that is too large */
	buf_printf(why, "%s: %s\n", file, strerror(failed));
	return KV_IO;
}

enum kv_status config_load(const char *file, const char *const *environment, struct config *ret, struct buf *why)
{
	CLEANUP(buf_release) struct buf yaml = BUF_INIT;
	enum kv_status status = config_read(file, &yaml, why);
	if (status != KV_OK)
		return status;
	return config_parse(buf_slice(&yaml), file ? file : "configuration", environment, ret, why);
}

/* ---- Single values ---- */

const struct config_key *config_find(struct slice path)
{
	CLEANUP(buf_release) struct buf one = BUF_INIT;
	for (size_t i = 0; i < ARRAY_SIZE(keys); i++) {
		buf_clear(&one);
		config_key_path(&keys[i], &one);
		if (slice_equal(buf_slice(&one), path))
			return &keys[i];
	}
	return NULL;
}

const char *config_nearest(struct slice path)
{
	static _Thread_local char nearest[128];
	CLEANUP(buf_release) struct buf one = BUF_INIT, wanted = BUF_INIT;
	buf_append_slice(&wanted, path);
	unsigned least = (unsigned)path.size / 3 + 1;
	nearest[0] = '\0';
	for (size_t i = 0; i < ARRAY_SIZE(keys); i++) {
		buf_clear(&one);
		config_key_path(&keys[i], &one);
		unsigned distance = config_distance(buf_cstr(&wanted), buf_cstr(&one));
		if (distance > least || one.size >= sizeof nearest)
			continue;
		least = distance - (distance > 0);
		snprintf(nearest, sizeof nearest, "%s", buf_cstr(&one));
	}
	return nearest[0] ? nearest : NULL;
}

/** The key that NAME, without KVD_, may be meant for: the path with a dot in place of the first underscore, or of none. */
static const struct config_key *nearest_key(const char *name)
{
	CLEANUP(buf_release) struct buf path = BUF_INIT;
	for (const char *c = name; *c; c++)
		buf_printf(&path, "%c", tolower((unsigned char)*c));
	const char *nearest = config_nearest(buf_slice(&path));
	char *underscore = memchr(path.data, '_', path.size);
	if (!nearest && underscore) {
		*underscore = '.';
		nearest = config_nearest(buf_slice(&path));
	}
	return nearest ? config_find(slice_str(nearest)) : NULL;
}

bool config_stray_next(const char *const *environment, size_t *at, struct buf *name, struct buf *meant)
{
	static const char prefix[] = "KVD_";
	for (; environment && environment[*at]; ++*at) {
		const char *one = environment[*at];
		size_t size = strcspn(one, "=");
		if (strncmp(one, prefix, sizeof prefix - 1) != 0 || size == sizeof prefix - 1)
			continue;
		buf_clear(name);
		buf_append(name, one, size);
		const struct config_key *key = nearest_key(buf_cstr(name) + sizeof prefix - 1);
		buf_clear(meant);
		if (!key || strcmp(environment_name(key, meant), buf_cstr(name)) == 0)
			continue;
		++*at;
		return true;
	}
	return false;
}

bool config_change(struct config *c, const struct config_key *key, const char *text, enum config_source source,
		   struct buf *why)
{
	if (config_store(c, key, text)) {
		c->sources[key - keys] = (uint8_t)source;
		return true;
	}
	CLEANUP(buf_release) struct buf path = BUF_INIT;
	config_key_path(key, &path);
	buf_printf(why, "%s: invalid value \"%.60s\"; ", buf_cstr(&path), text);
	config_tell_allowed(key, why);
	return false;
}

void config_copy(const struct config *from, struct config *ret)
{
	struct config c = *from;
	for (size_t i = 0; i < ARRAY_SIZE(keys); i++) {
		bool owned = config_is_text(keys[i].kind);
		char **field = (char **)(void *)((char *)&c + keys[i].offset);
		if (owned)
			*field = xstrdup(*field);
	}
	*ret = c;
}

void config_release(struct config *c)
{
	for (size_t i = 0; i < ARRAY_SIZE(keys); i++) {
		if (config_is_text(keys[i].kind))
			free(*(char **)(void *)((char *)c + keys[i].offset));
	}
	*c = (struct config){0};
}
