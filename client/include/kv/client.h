/* SPDX-License-Identifier: Apache-2.0 */
/**
 * libkvclient, the C client library for kvd. This header is its reference manual.
 *
 *     struct kv_error err;
 *     struct kv_config *config = kv_config_new();
 *     struct kv_client *client = NULL;
 *     if (kv_config_set(config, "endpoints", "10.0.0.1:7001,10.0.0.2:7001", &err) == KV_OK &&
 *         kv_open(config, &client, &err) == KV_OK &&
 *         kv_put(client, NULL, kv_slice_str("greeting"), kv_slice_str("hello"), NULL, &err) == KV_OK)
 *             puts("stored");
 *     kv_close(client, 0);
 *     kv_config_free(config);
 *
 * A client discovers the cluster through any of its endpoints, usually keeps one connection per node, and sends each
 * request to a replica of its key. Requests share the connections, and any number of threads may call at once. For
 * many keys, use the batch or asynchronous calls.
 *
 * Conventions:
 *  - A call that can fail returns an enum kv_status and fills in a struct kv_error, which may be NULL. Output
 *    parameters are named ret_x and are written only on success, unless noted. The library does not report errors
 *    through errno or global state.
 *  - Arguments need to stay valid only until the call returns. Asynchronous calls copy them.
 *  - Each struct that the caller fills in starts with `size`, which its INIT macro sets. This keeps programs built
 *    with an older header working with a newer library. Other fields can keep their initial values.
 *  - Timeouts are in milliseconds and cover the whole call: name lookup, connecting, queueing and all retries. A call
 *    that first needs the cluster map, or reads pages, has that time for each.
 *  - Timestamps count from the Unix epoch. A quorum is a majority of a key's replicas.
 *
 * A write has three possible outcomes:
 *   KV_OK                       It was applied, with the requested durability.
 *   an error, in_doubt false    It was not applied and never will be.
 *   an error, in_doubt true     It may have been applied, or may be applied later. See kv_outcome.
 *
 * Retries: the library retries when that is safe. A failed read goes to another replica. Each write gets a request
 * ID (an idempotency key) and a timestamp before its first attempt, so it takes effect at most once, and a retried
 * kv_add returns the original result. Requests rejected without effect (overload, too few replicas, a stale cluster
 * map, contention) are retried with randomized exponential backoff within the timeout. A retry budget keeps retries
 * from making an overload worse.
 *
 * Order: a client applies the writes of a key in the order of the calls, also asynchronous ones, batches and
 * transactions. Other keys and reads do not wait for them.
 *  - Strong writes are pipelined.
 *  - Plain increments run together, so their sums and callbacks may come in any order. So may the callbacks of
 *    eventual writes.
 *  - A write that fails does not stop the next. If it is in doubt, it may still take effect after later ones. Where
 *    that matters, settle it with kv_outcome before you submit them.
 *
 * Threads: each client has one I/O thread. Any thread may make any call, unless noted, but a callback must not make
 * a blocking call. With kv_config_set_event_base, the client runs in your libevent loop and has no I/O thread.
 * Blocking calls then return KV_INVALID on the loop's thread: use their _async forms, or kv_work_async for any
 * other. On other threads they work, and wait for as long as the loop does not run.
 *
 * No call is a cancellation point: pthread_cancel takes effect after the call has returned. To end a long wait, use
 * kv_watch_cancel or a short wait_ms in a loop.
 *
 * Resources: a call returns KV_OVERLOADED if there is no thread, no descriptor for a new client, or no memory for
 * values, batches, commands, transactions or replies. The library aborts the process only if an allocation for its
 * own bookkeeping fails, which takes at most about a megabyte, or if the program breaks a rule of these headers or
 * closes the library's descriptors. It installs no signal handler and raises no SIGPIPE.
 *
 * fork(): a child process may use or close an inherited client. Its first call creates new connections and request
 * IDs, without affecting the parent's connections or TLS sessions.
 *  - Requests in flight complete only in the parent. Their callbacks do not run in the child.
 *  - With kv_config_set_event_base, make the child's first call on the loop's thread. That call runs event_reinit.
 *    If the loop runs before it, call event_reinit yourself.
 *  - An ID from kv_write_id_new identifies one write. Do not use it for different writes in parent and child.
 *  - The library relies on pthread_atfork, which _Fork and a raw clone bypass.
 */
#ifndef KV_CLIENT_H
#define KV_CLIENT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <kv/status.h>

#ifdef __cplusplus
extern "C" {
#endif

#pragma GCC visibility push(default)

struct event_base;

/** A connection to a cluster. */
struct kv_client;

/** The settings for opening a client. */
struct kv_config;

/** A byte string that the struct does not own. {NULL, 0} means absent. */
struct kv_slice {
	const void *data;
	size_t size;
};

/** Returns the bytes of a C string, without the terminating NUL. */
static inline struct kv_slice kv_slice_str(const char *text)
{
	struct kv_slice s = {text, strlen(text)};
	return s;
}

static inline struct kv_slice kv_slice_of(const void *data, size_t size)
{
	struct kv_slice s = {data, size};
	return s;
}

/**
 * A request ID. Together with the key, it permanently identifies one write and all its retries, from any client.
 * All zeros means none. You get it from a completed write (kv_item), from a write in doubt (kv_error), or in
 * advance from kv_write_id_new.
 *
 * While users are enabled, an ID belongs to the user whose client made it. Only that user and admins may repeat the
 * write or ask for its outcome.
 */
struct kv_write_id {
	uint64_t t0;      /* cluster time before the first attempt */
	uint64_t client;  /* the client that made the first attempt */
	uint64_t seq;     /* sequence number within that client */
	uint32_t attempt; /* attempts known to have been sent; informational */
};

/**
 * Why a call failed. The message is one line without a final period: what failed, why, and what to do next. It is
 * empty after KV_OK.
 */
struct kv_error {
	enum kv_status status;
	bool in_doubt; /* the write may have been applied */
	char message[240];
	struct kv_write_id
		write; /* of a write of keys that is in doubt, for kv_outcome or a retry; otherwise zero */
};

/** Returns a static string such as "NOT_FOUND", or "UNKNOWN" for a status from a newer release. */
const char *kv_status_name(enum kv_status status);

/** Returns a static one-line description, in lower case and without a final period. */
const char *kv_status_text(enum kv_status status);

/** Returns a static string such as "0.1.0". */
const char *kv_library_version(void);

/**
 * The version of a value. A key's versions are totally ordered by hlc, then by id. {0, 0} means never written. hlc
 * is a hybrid logical clock: cluster time in milliseconds, followed by 16 fractional bits.
 */
struct kv_version {
	uint64_t hlc;
	uint64_t id;
};

/** Buffer size for a version as text: 16 hex digits, a dash, 16 hex digits and a NUL. */
#define KV_VERSION_TEXT_SIZE 34

void kv_version_format(struct kv_version version, char text[KV_VERSION_TEXT_SIZE]);

/** Parses the output of kv_version_format. For other text, returns false and leaves *ret_version unchanged. */
bool kv_version_parse(const char *text, struct kv_version *ret_version);

/** Returns a negative number, 0 or a positive number if A is older than, equal to or newer than B. */
int kv_version_compare(struct kv_version a, struct kv_version b);

/** Returns the 64-bit XXH3 hash of VALUE, as used by kv_options.expected_hash and kv_entry.value_hash. */
uint64_t kv_hash(struct kv_slice value);

/* ---- Configuration ---------------------------------------------------------------------------------------------- */

/** Returns a configuration with default settings, never NULL. You may free it as soon as kv_open returns. */
struct kv_config *kv_config_new(void);

/** Frees a configuration. Accepts NULL. */
void kv_config_free(struct kv_config *config);

/**
 * Sets one option. For an unknown key or a bad value, returns KV_INVALID and changes nothing.
 *
 *   Key                 Default    Meaning
 *   endpoints           required   Client addresses of up to 64 nodes: "host:port,host:port". For IPv6, write
 *                                  "[::1]:7001".
 *   cluster             none       The name or ID of the cluster. Nodes of any other get no request. Without it,
 *                                  the client joins the cluster that most of the responding endpoints belong to.
 *                                  KV_WRONG_CLUSTER: no endpoint belongs to the named one, or there is a tie.
 *                                  Only the ID is checked before a password is sent.
 *   name                kvclient   This client's name in the nodes' logs, up to 64 bytes.
 *   zone                none       The client's zone, up to 64 bytes. Requests go to the nearest replica, as
 *                                  measured. Among those within 10 ms of it, nodes in this zone are tried first,
 *                                  except by strong writes that compare or add, which follow the replica order.
 *   region              none       The region of acks=local and replies=local, up to 64 bytes. Without it, that of
 *                                  the first node that the client reaches. It never changes afterwards.
 *   level               strong     Default consistency level: strong (or quorum), eventual, available, session or
 *                                  bounded. Unless it is set, see KV_LEVEL_DEFAULT.
 *   acks                1          Replicas that must acknowledge an eventual write: any, 1 (or one), local,
 *                                  majority, each or all. Unless these two are set, the policy of a named bucket
 *                                  goes first.
 *   replies             1          Replicas that an eventual read waits for: 1 (or one), local, majority or all.
 *                                  Reads at other levels ignore it. Unless it is set, the bucket's policy goes first.
 *   no_sync             false      If true, eventual puts and deletes do not wait for fsync. See kv_options.
 *   may_hold            false      If true, updates at the level available work without a quorum. See kv_options.
 *   staleness_ms        1000       Default staleness limit of bounded reads, 1 to 3600000.
 *   timeout_ms          1000       Default timeout of a call, 1 to 60000. If it is set, it limits the whole call.
 *                                  Otherwise it limits the time without progress, so a call may wait as long as
 *                                  the requests ahead of it get their results. A write then gets a second more for
 *                                  every 2 MiB of its value, and across regions a call gets eight of the longest
 *                                  round trips more.
 *   wait_transfers      false      The default timeout does not run while large values are crossing a slow
 *                                  connection, for up to 5 minutes. If true, nor do those that you set,
 *                                  so a lock's on_lost may come late: do not combine the two.
 *   connect_timeout_ms  300        Timeout of one connection attempt, 1 to 60000. Unless it is set, requests
 *                                  go elsewhere by then, and attempts go on until the call's timeout. The name
 *                                  lookup does not count.
 *   max_inflight        256        Requests in flight per connection, 1 to 4096. The node may lower it.
 *   retry_attempts      3          Attempts per request, including the first, 1 to 16. Above 1, passing by a
 *                                  node that starts or stops does not count.
 *   wait_throttled      false      With "true", a request over a rate limit is retried until its timeout, however
 *                                  many attempts that takes. For bulk jobs. Scans always do so.
 *   ordered             true       With "false", writes of one key do not wait for each other, and may overtake.
 *   hedge_ms            20         A get with no response after this time, or after the node's usual latency if
 *                                  that is longer, is also sent to another replica. Writes leave a node that
 *                                  misses a ping for so long while others answer. 0 (neither) to 60000.
 *   route               replica    Where a request goes first: to a "replica" of its key, or to a configured
 *                                  "endpoint", which forwards it. Use "endpoint" for tests, or if only the
 *                                  endpoints are reachable.
 *   tls                 off        "on" encrypts connections with TLS 1.3. Setting any file below does so too.
 *   ca_file             system's   PEM file of the CA that must have signed the nodes' certificates.
 *   cert_file, key_file none       The client's PEM certificate and private key, for mutual TLS. Only its owner
 *                                  may have access to the key. The files are reloaded for new connections, at
 *                                  most once a minute.
 *   server_name         the host   The name to verify in the nodes' certificates, in place of the dialed host.
 *   user                none       Log in as this user, with password_file or password. Without it the client is the
 *                                  user that its certificate names, if any.
 *   password_file       none       File whose first line is the password. It is read again for each connection.
 *   password            none       The password itself, for programs that get it elsewhere.
 *   insecure            false      "true" allows sending passwords without TLS to addresses other than loopback.
 *                                  Otherwise such requests fail with KV_REFUSED.
 *   types               false      "true": the program reads collections; see <kv/types.h>.
 *   omit_large          false      "true": a collection above limits.value_size is read with an empty value.
 */
enum kv_status kv_config_set(struct kv_config *config, const char *key, const char *value, struct kv_error *err);

/**
 * Runs the client in the libevent loop BASE, not in its own thread. BASE must outlive the client. Callbacks run in
 * that loop. Call kv_open and kv_close on the loop's thread; any thread may make _async calls. The client keeps its
 * connections open, so the loop does not exit by itself when all requests have completed.
 */
void kv_config_set_event_base(struct kv_config *config, struct event_base *base);

/** The numbers are those of syslog. */
enum kv_log_level { KV_LOG_ERROR = 3, KV_LOG_WARNING = 4, KV_LOG_INFO = 6, KV_LOG_DEBUG = 7 };

/**
 * EVENT is a stable name, such as "connection.opened" or "connection.closed"; docs/reference/client-library.md lists
 * them. MESSAGE is one line for people, valid during the call. It runs on the client's I/O thread or in your event
 * loop, in the middle of the client's work. So it must not block, fork, or call this library, except kv_counters.
 */
typedef void (*kv_log_callback)(enum kv_log_level level, const char *event, const char *message, void *arg);

/** Has the client report what it does. ARG must stay valid until kv_close returns. The default, NULL, logs nothing. */
void kv_config_set_log(struct kv_config *config, kv_log_callback callback, void *arg);

/* ---- Open and close --------------------------------------------------------------------------------------------- */

/**
 * Opens a client, copying what it needs from CONFIG. It does not wait for a connection, so unreachable nodes are
 * reported by the first request or by kv_ping.
 *
 * KV_INVALID: there are no endpoints, a certificate is invalid, or a user has no password. KV_IO: a certificate or
 * the password file cannot be read. KV_REFUSED: other users can read the private key. KV_OVERLOADED: out of threads
 * or file descriptors. A wrong password is reported by requests, as KV_DENIED.
 */
enum kv_status kv_open(const struct kv_config *config, struct kv_client **ret_client, struct kv_error *err);

/**
 * Closes and frees a client. Accepts NULL. Close the client's iterators first, and do not call this from a
 * callback.
 *
 * New requests fail with KV_CLOSED. Requests in flight have DRAIN_MS to finish. After that they fail with
 * KV_CLOSED, or with KV_IN_DOUBT for a write that was already sent. In your own event loop there is no wait, and
 * unfinished requests fail inside this call. All callbacks have run when it returns.
 */
void kv_close(struct kv_client *client, unsigned drain_ms);

/* ---- Options ---------------------------------------------------------------------------------------------------- */

enum kv_level {
	/* The client's level if that is set, or else the bucket's. Without either it is strong, unless the options,
	 * the client or the bucket name acks, replies, no_sync or staleness_ms. Then it is eventual. */
	KV_LEVEL_DEFAULT = 0,
	KV_LEVEL_EVENTUAL = 1, /* reads wait for `replies` replicas, and writes for `acks` */
	KV_LEVEL_SESSION = 2,  /* read-your-writes and monotonic reads; writes are eventual */
	KV_LEVEL_BOUNDED = 3,  /* reads only, at most staleness_ms old; as the default, writes are eventual */
	KV_LEVEL_STRONG = 4,   /* linearizable; writes are durable on a quorum */
	/* KV_LEVEL_EVENTUAL with KV_ACKS_ANY: gets, puts and deletes work on the last node. Requests that are always
	 * strong stay strong. Timelines report eventual. See also kv_receipt and kv_bucket_policy. */
	KV_LEVEL_AVAILABLE = 5
};

/** How many replicas an eventual write waits for. */
enum kv_acks {
	KV_ACKS_DEFAULT = 0,
	KV_ACKS_ONE = 1,
	KV_ACKS_MAJORITY = 2,
	KV_ACKS_ALL = 3,
	/* A put or delete succeeds as long as the client reaches one node. If that node cannot apply the write, it
	 * holds it on its disk and hands it over later; see kv_receipt.held. */
	KV_ACKS_ANY = 4,
	/* A majority of the key's replicas in the client's region, or in every region. In a cluster without regions both
	 * mean KV_ACKS_MAJORITY. */
	KV_ACKS_LOCAL = 5,
	KV_ACKS_EACH = 6
};

/**
 * How many replicas an eventual read waits for. It returns the newest of their copies, so it sees every earlier write
 * whose acks overlap with them.
 */
enum kv_replies {
	KV_REPLIES_DEFAULT = 0, /* the client's setting, or else the bucket's, or else one */
	KV_REPLIES_ONE = 1,
	KV_REPLIES_MAJORITY = 2,
	KV_REPLIES_ALL = 3,
	KV_REPLIES_LOCAL = 4 /* a majority in the client's region; without regions, KV_REPLIES_MAJORITY */
};

/** The versions that a sequence of requests has read and written. See kv_session_new. */
struct kv_session;

/**
 * As the ttl_ms of a put or an update: the key never expires, even in a bucket with a default TTL. This is the longest
 * TTL.
 */
#define KV_TTL_NEVER (UINT64_C(1) << 47)

/**
 * Options for one request.
 *
 * The conditions (expected, expected_hash, if_absent, if_present) apply to kv_put, kv_cas, kv_del and their batch
 * forms. All given conditions must hold. Otherwise nothing changes, and the call returns KV_CONDITION_FAILED with
 * the current version and value.
 *
 * kv_cas, kv_add, kv_append, kv_outcome and requests with a condition or a fencing token are always strong. Leave
 * their level at the default or set it to strong or available; any other level returns KV_INVALID. See may_hold
 * for the one exception.
 */
struct kv_options {
	uint32_t size; /* sizeof(struct kv_options) */
	enum kv_level level;
	enum kv_acks acks;                 /* for eventual and session writes */
	uint32_t timeout_ms;               /* 0: the client's default; at most 60000 */
	uint64_t ttl_ms;                   /* kv_put, kv_cas: time to live; 0: the bucket's default, or none */
	uint32_t bucket;                   /* 0: the default bucket; for a name, see kv_bucket_find */
	uint32_t staleness_ms;             /* for KV_LEVEL_BOUNDED; 0: the client's default */
	const struct kv_version *expected; /* required current version; {0, 0}: absent; NULL: any */
	bool if_absent;                    /* write only if the key does not exist */
	bool if_present;                   /* write only if the key exists */
	bool receipt;                      /* return a receipt in the item */
	const uint64_t *expected_hash;     /* required kv_hash of the current value; NULL: any */
	/* Fencing token of a write; 0: none. The write fails with KV_CONDITION_FAILED if the key has seen a
	 * higher token. Otherwise the key records this one. This stops a process that has lost its lock without
	 * noticing. */
	uint64_t fence;
	/* The session that records what this request reads or writes. It makes KV_LEVEL_SESSION the default
	 * level. NULL: no session, or the client's own at that level. You may free it while requests are in
	 * flight. */
	struct kv_session *session;
	/* Request ID for a single-key write; NULL: a new one. The write may have been sent before, so
	 * the key, value, conditions and level must match every other call with that ID, and a failure is in doubt
	 * unless it holds for all attempts. The status still names the cause, such as KV_DENIED, so only in_doubt
	 * tells whether the write may have been applied. If `level` is not set, the write is strong, unless the
	 * library made the ID for an eventual write. Such a write is never repeated as a strong one: the call ends
	 * in doubt. See kv_write_id_new for IDs that are made in advance. */
	const struct kv_write_id *write;
	/* Your W3C trace context as a traceparent header, "00-<32 hex digits>-<16 hex digits>-01"; NULL: none.
	 * The nodes' spans become children of that span. With the flag 01, they are kept and exported. Any other
	 * format returns KV_INVALID. */
	const char *traceparent;
	bool timeline; /* trace this request and return its timeline; see kv_item_timeline */
	/* For eventual kv_put and kv_del: return once `acks` replicas have the write in memory, without waiting
	 * for fsync. It usually reaches their disks within milliseconds, and in about a second at most. It can
	 * be lost if they all crash before then, so use this for data such as caches and metrics. Returns
	 * KV_INVALID with another level, a condition, a fencing token or a session. */
	bool no_sync;
	/* Nonzero: at KV_LEVEL_AVAILABLE, which may be the bucket's default, a key without a quorum also takes
	 * if_absent, if_present, kv_add, kv_append, kv_update and commands on one small hash or set. One replica
	 * evaluates and holds such a write, and it merges later, as puts and deletes then do too. So each side of a
	 * partition can win the same if_absent. It is sent once: after a lost reply it stays in doubt, and kv_outcome
	 * cannot tell. Requests with `expected`, `expected_hash`, `fence`, `session` or `write` stay strong, as do
	 * transactions and recipes. Needs a bucket with strong writes. */
	uint64_t may_hold;
	/* For eventual reads. With more than one, a read at another level returns KV_INVALID, also if that level is
	 * a default. Writes and transactions ignore it. */
	enum kv_replies replies;
	uint32_t reserved; /* 0 */
};

/* clang-format off */
#define KV_OPTIONS_INIT \
	{sizeof(struct kv_options), KV_LEVEL_DEFAULT, KV_ACKS_DEFAULT, 0, 0, 0, 0, NULL, false, false, \
	 false, NULL, 0, NULL, NULL, NULL, false, false, 0, KV_REPLIES_DEFAULT, 0}
/* clang-format on */

/* ---- Results ------------------------------------------------------------------------------------------------- */

/** The node index that means "no node". */
#define KV_NODE_NONE 0xFFFFu

/** The maximum number of replicas in a receipt or a replica set. */
#define KV_ROW_MAX 14

struct kv_receipt_replica {
	uint16_t node; /* index in kv_nodes */
	/* KV_OK: has the value; KV_CONFLICT: rejected; KV_UNAVAILABLE: no response or not asked */
	enum kv_status status;
	struct kv_version version;
};

/** How a request was executed. */
struct kv_receipt {
	enum kv_level asked, achieved;
	struct kv_version version;
	uint64_t epoch;        /* epoch of the cluster map that was used */
	uint32_t acks;         /* replicas that have the value (on disk, unless no_sync) */
	uint32_t hinted;       /* replicas that will get it by hinted handoff */
	uint32_t rounds;       /* message rounds */
	uint32_t staleness_ms; /* upper bound on the value's age; 0: unknown, or a write */
	bool repaired;
	bool no_sync;      /* the write did not wait for fsync */
	uint32_t attempts; /* how many times the library sent the request */
	uint32_t replica_count;
	struct kv_receipt_replica replicas[KV_ROW_MAX];
	bool held;      /* one node holds the write, and no replica need have it yet; see KV_ACKS_ANY */
	bool available; /* it ran at KV_LEVEL_AVAILABLE, for which `asked` and `achieved` say eventual */
};

/**
 * The replies that the read asked for, itself or by a default; KV_REPLIES_DEFAULT if none. RECEIPT must be the one that
 * an item points to, and not a copy.
 */
enum kv_replies kv_receipt_replies(const struct kv_receipt *receipt);

/** The node index that means "no node" in a span. */
#define KV_SPAN_NODE_NONE 0xFFFFu

/**
 * One timed step of a request. Its name is request, queue, backoff, turn, read, copy, prepare, accept, direct,
 * push, forward, scan, replica, serve, disk, commit or sync; see docs/reference/tracing.md. Later releases may add
 * names.
 */
struct kv_span {
	const char *name;   /* a static string */
	const char *result; /* a message's "ack", "reject", "unanswered", ..., a request's status, or NULL */
	uint32_t parent;    /* index of an earlier span; the first span has no parent */
	uint16_t node;      /* index of the node that spent the time */
	uint16_t peer;      /* index of the node it contacted, or KV_SPAN_NODE_NONE */
	bool open;          /* still running when it was reported */
	uint64_t start_us;  /* since the request reached the reporting node */
	uint64_t took_us;
};

/** Where a request spent its time, as reported by its coordinator. */
struct kv_timeline {
	char trace_id[33];     /* 32 hexadecimal digits */
	const char *operation; /* a static string such as "PUT" */
	uint16_t node;         /* the reporting node */
	uint16_t partition;
	enum kv_level level;
	uint64_t epoch;           /* cluster map epoch */
	struct kv_version ballot; /* the last Paxos ballot; {0, 0}: none */
	uint32_t rounds;          /* message rounds with replicas */
	enum kv_status status;
	bool in_doubt;
	uint64_t took_us;   /* measured by the node */
	uint64_t client_us; /* measured by the client, for the last attempt */
	uint32_t left_out;  /* events dropped for lack of space */
	uint32_t span_count;
	const struct kv_span *spans; /* the first covers the request; parents precede children */
	const char *client; /* from kv_traces_get: who sent a slow request, as "user@address (name)"; or NULL */
};

/** As kv_receipt_replies. TIMELINE must be the library's, and not a copy. */
enum kv_replies kv_timeline_replies(const struct kv_timeline *timeline);

struct kv_memory;

/**
 * The result of a read or a write. After a write, value is absent. Its pointers are valid until kv_item_release.
 */
struct kv_item {
	struct kv_slice value;
	struct kv_version version;
	uint64_t expires_ms;              /* expiry time on the cluster's clock; 0: never */
	const struct kv_receipt *receipt; /* NULL unless requested */
	struct kv_memory *memory;         /* private */
	struct kv_write_id write;         /* the write's request ID; zero after a read */
	uint32_t staleness_ms;            /* for a read, an upper bound on the value's age; 0: unknown */
	uint32_t reserved;
};

/** Releases the item's memory and clears *ITEM. Accepts NULL and zeroed or cleared items. Thread-safe. */
void kv_item_release(struct kv_item *item);

/**
 * Returns a new reference to the item, which you release separately. Use it to keep an item after a callback
 * returns. Thread-safe.
 */
struct kv_item kv_item_ref(const struct kv_item *item);

/** Returns the item's timeline, valid as long as ITEM is. NULL if none was requested or the node sent none. */
const struct kv_timeline *kv_item_timeline(const struct kv_item *item);

/**
 * Gets the new number after kv_add or the new size after kv_append, also from a kv_outcome of either. Returns false
 * if the item has no number.
 */
bool kv_item_number(const struct kv_item *item, int64_t *ret_number);

/** Why a node refused a strong write of one key. Later releases may add reasons. */
enum kv_refusal {
	KV_REFUSAL_NONE = 0, /* it was not refused for a reason below */
	KV_REFUSAL_UNKNOWN =
		1, /* an earlier try was refused or cancelled; the reason and the version are unknown */
	KV_REFUSAL_CONDITION = 2, /* the item has the present version, which is zero if the key is absent */
	KV_REFUSAL_FENCE = 3,     /* a higher fencing token was used on the key */
	KV_REFUSAL_NOT_INTEGER = 4,
	KV_REFUSAL_OVERFLOW = 5,
	KV_REFUSAL_NOT_FLOAT = 6,
	KV_REFUSAL_NOT_FINITE = 7
};

/** The reason for KV_CONDITION_FAILED. */
enum kv_refusal kv_item_refusal(const struct kv_item *item);

/* ---- Blocking calls on one key ------------------------------------------------------------------------------- */
/*
 * OPTIONS may be NULL for the defaults. A key has 1 to 4096 bytes. An empty key returns KV_INVALID, and a longer
 * one KV_TOO_LARGE.
 *
 * The caller releases RET_ITEM, which may be NULL for writes. It is filled in for these results and cleared for all
 * others:
 *  - KV_OK. After a write it holds the version and the request ID.
 *  - KV_CONDITION_FAILED. It holds the current version ({0, 0} if the key is absent) and, if value.data is not
 *    NULL, the current value. If an earlier try was refused, the library reads them again. Should that read fail,
 *    or the condition hold by now, kv_item_refusal is KV_REFUSAL_UNKNOWN, and {0, 0} means unknown, not absent.
 *  - KV_NOT_FOUND, if a receipt was requested.
 *  - Any error, if a timeline was requested and a node responded to some attempt. Only kv_item_timeline is
 *    meaningful then.
 */

/** Reads a key. KV_NOT_FOUND: the key does not exist. */
enum kv_status kv_get(struct kv_client *client, const struct kv_options *options, struct kv_slice key,
		      struct kv_item *ret_item, struct kv_error *err);

/**
 * Writes a key. KV_TOO_LARGE: the value exceeds 16 MiB or the node's limit. KV_CONFLICT: concurrent strong writes
 * to the key kept this one from finishing in time, and it was not applied.
 */
enum kv_status kv_put(struct kv_client *client, const struct kv_options *options, struct kv_slice key,
		      struct kv_slice value, struct kv_item *ret_item, struct kv_error *err);

/** Deletes a key. Deleting an absent key returns KV_OK, unless a condition fails. */
enum kv_status kv_del(struct kv_client *client, const struct kv_options *options, struct kv_slice key,
		      struct kv_item *ret_item, struct kv_error *err);

/**
 * Compare-and-swap: writes VALUE if the current version is *EXPECTED, or, if EXPECTED is NULL, if the key is
 * absent. Otherwise returns KV_CONDITION_FAILED. KV_INVALID: the options also set expected or if_absent.
 */
enum kv_status kv_cas(struct kv_client *client, const struct kv_options *options, struct kv_slice key,
		      const struct kv_version *expected, struct kv_slice value, struct kv_item *ret_item,
		      struct kv_error *err);

/**
 * Atomically adds DELTA to a value that is a decimal integer. An absent key counts as 0, and the key's time to live
 * is kept. On KV_OK, stores the result in *RET_SUM, which may be NULL.
 *
 * KV_INVALID: the options set a time to live or a condition. KV_CONDITION_FAILED: the value is not a 64-bit
 * integer, or the result would be outside -2^63+1 to 2^63-1.
 */
enum kv_status kv_add(struct kv_client *client, const struct kv_options *options, struct kv_slice key,
		      int64_t delta, int64_t *ret_sum, struct kv_item *ret_item, struct kv_error *err);

/**
 * Atomically appends VALUE. An absent key counts as empty. On KV_OK, stores the new size in bytes in *RET_SIZE,
 * which may be NULL. Options are as for kv_add. KV_TOO_LARGE: the result would be too large, and nothing changed.
 */
enum kv_status kv_append(struct kv_client *client, const struct kv_options *options, struct kv_slice key,
			 struct kv_slice value, uint64_t *ret_size, struct kv_item *ret_item, struct kv_error *err);

/* ---- Request IDs and outcomes -------------------------------------------------------------------------------- */

/**
 * Creates a request ID for a future write. Save it durably, then pass it in kv_options.write. After a crash, any
 * process of the same user can retry that write without applying it twice. The write is strong unless its options
 * name another level.
 *
 * The ID does not record the level, so every call with it must name the same one. If the first call names a level
 * other than strong, or sets no_sync, each repeat must do the same. A repeat without a level is strong: it does not
 * recognize the weaker write, and can apply it again over a newer value. Do not pass the ID of such a write to
 * kv_outcome, which can report KV_WRITE_NOT_APPLIED although the write was applied. Repeat the write instead.
 *
 * Blocks until a node reports the cluster time. TIMEOUT_MS 0 means the client's default. KV_NOT_READY,
 * KV_UNAVAILABLE, KV_DEADLINE: no node reported the time.
 */
enum kv_status kv_write_id_new(struct kv_client *client, unsigned timeout_ms, struct kv_write_id *ret_id,
			       struct kv_error *err);

/**
 * Like kv_write_id_new, for a write that has KEY among its keys. Use it for a transaction, or a command on several
 * keys. The ID decides which nodes store the transaction's decision, and this call chooses the replicas of KEY. With
 * an ID from kv_write_id_new, the transaction can fail while nodes are down although all its keys have a quorum.
 */
enum kv_status kv_write_id_new_for(struct kv_client *client, struct kv_slice key, unsigned timeout_ms,
				   struct kv_write_id *ret_id, struct kv_error *err);

/** Buffer size for kv_write_id_format with a key of that size, including the NUL. */
#define KV_WRITE_TEXT_SIZE(key_size) (3 * (size_t)(key_size) + 52)

/**
 * Formats a request ID and its key as one word of printable ASCII. Like snprintf, it writes at most ROOM bytes
 * including the NUL, and returns the full length without the NUL.
 */
size_t kv_write_id_format(const struct kv_write_id *id, struct kv_slice key, char *text, size_t room);

/**
 * Parses the output of kv_write_id_format. RET_KEY needs space for strlen(TEXT) bytes. Sets attempt to 1, because
 * the write may have been sent. For other text, returns false and leaves the ID unchanged.
 */
bool kv_write_id_parse(const char *text, struct kv_write_id *ret_id, void *ret_key, size_t *ret_key_size);

/** The outcome of a write. */
enum kv_write_outcome {
	KV_WRITE_COMMITTED = 1,   /* applied exactly once */
	KV_WRITE_NOT_APPLIED = 2, /* not applied; this result guarantees that it never will be */
	KV_WRITE_EXPIRED = 3      /* unknown: too old, or too much has happened since */
};

/** Returns a static string: "committed", "not_applied", "expired" or "unknown". */
const char *kv_write_outcome_name(enum kv_write_outcome outcome);

/**
 * Determines the outcome of the strong write to KEY with request ID *ID. It cannot rule out an eventual write.
 * Repeated calls return the same outcome until it expires. After KV_WRITE_NOT_APPLIED, a retry of the write returns
 * KV_CONDITION_FAILED.
 *
 * The ID records the write's bucket, or that it was a transaction, and the call looks there. KV_INVALID: that bucket
 * has no name and a number above 1023, so the options must give it. An ID from kv_write_id_new
 * records neither. The call then looks in the given bucket, in bucket 0, in all named buckets that the
 * user may access, and among transactions. Unless the given bucket has the write, that costs a strong write in each.
 * Always give the bucket of such a write if it has no name.
 *
 * For a committed write of one key, RET_ITEM holds the version and kv_item_number.
 * It may be NULL; the caller releases it. Only the options timeout_ms, bucket and receipt apply. KV_INVALID: they
 * have a condition, a fencing token or a request ID, or ID is NULL, or its t0 or client is 0.
 */
enum kv_status kv_outcome(struct kv_client *client, const struct kv_options *options, struct kv_slice key,
			  const struct kv_write_id *id, enum kv_write_outcome *ret_outcome,
			  struct kv_item *ret_item, struct kv_error *err);

/** Like kv_outcome, for the output of kv_write_id_format. KV_INVALID: TEXT is not in that format. */
enum kv_status kv_outcome_text(struct kv_client *client, const struct kv_options *options, const char *text,
			       enum kv_write_outcome *ret_outcome, struct kv_item *ret_item, struct kv_error *err);

/** Returns the outcome in the item passed to a kv_outcome_async callback, or 0 if the item has none. */
enum kv_write_outcome kv_item_outcome(const struct kv_item *item);

/* ---- Sessions --------------------------------------------------------------------------------------------------- */
/*
 * A session remembers the versions that it read and wrote for its last 170 keys; a longer one exports about 145.
 * A read at KV_LEVEL_SESSION never returns an older version, through any node or client; it waits or asks other
 * replicas instead. For a key that the session has evicted, the nearest replica answers if it can show that it has all
 * that the session saw. Otherwise the read needs a quorum, and every replica that may have the only copy of that.
 *
 * A token has no room for a batch of more than 128 keys. So in a session from kv_session_new, such a batch waits for a
 * nearby quorum, and the token outlasts a crash just after it.
 *
 * Each client has its own session, which it uses at that level if the options name none. Sessions are thread-safe.
 */

/** The maximum size of a token from kv_session_export, in bytes. */
#define KV_SESSION_TOKEN_SIZE_MAX 4096

/** Returns an empty session, never NULL. Free it with kv_session_free. */
struct kv_session *kv_session_new(void);

/** Frees a session, even if requests that use it are in flight. Accepts NULL. */
void kv_session_free(struct kv_session *session);

/** Serializes the session as an opaque token for kv_session_import. Returns the token's size. */
size_t kv_session_export(struct kv_session *session, uint8_t token[KV_SESSION_TOKEN_SIZE_MAX]);

/**
 * Merges an exported session into SESSION. An empty token adds nothing. KV_INVALID: the token is malformed, and
 * nothing was merged.
 */
enum kv_status kv_session_import(struct kv_session *session, struct kv_slice token, struct kv_error *err);

/* ---- Blocking calls on many keys ----------------------------------------------------------------------------- */
/* A batch handles its keys concurrently. Each has its own result; a batch is not atomic. Strong gets may share a request. */

struct kv_pair {
	struct kv_slice key;
	struct kv_slice value;
};

/** The result for one key of a batch. */
struct kv_outcome {
	struct kv_error error;
	struct kv_item item;
};

/** Releases the items of COUNT outcomes. */
void kv_outcomes_release(struct kv_outcome *outcomes, size_t count);

/**
 * These calls always fill in all COUNT entries of the caller's array OUTCOMES. Release them with
 * kv_outcomes_release. They return KV_OK if every key returned KV_OK or, for reads, KV_NOT_FOUND. Otherwise they
 * return the status and error of the first key that failed.
 *
 * A batch holds at most 1000 keys and 16 MiB of keys and values. If it is larger, nothing is sent and every key
 * gets KV_TOO_LARGE.
 */
/* Conditions, the fencing token and the session apply to each key. Setting kv_options.write returns KV_INVALID. */
enum kv_status kv_mget(struct kv_client *client, const struct kv_options *options, const struct kv_slice *keys,
		       size_t count, struct kv_outcome *outcomes, struct kv_error *err);
enum kv_status kv_mput(struct kv_client *client, const struct kv_options *options, const struct kv_pair *pairs,
		       size_t count, struct kv_outcome *outcomes, struct kv_error *err);
enum kv_status kv_mdel(struct kv_client *client, const struct kv_options *options, const struct kv_slice *keys,
		       size_t count, struct kv_outcome *outcomes, struct kv_error *err);

/* ---- Asynchronous calls -------------------------------------------------------------------------------------- */

/**
 * A callback runs exactly once for each accepted request, including on timeout and kv_close. It runs on the
 * client's I/O thread or in your event loop, never inside the submitting call and never under a lock. It may submit
 * requests, but must not block or close the client.
 *
 * ERROR and ITEM are valid only during the callback; use kv_item_ref to keep the item. ITEM is never NULL, but is
 * empty if there is no result.
 */
typedef void (*kv_callback)(struct kv_client *client, const struct kv_error *error, const struct kv_item *item,
			    void *arg);

/**
 * These work like the blocking calls, and copy the key and value. If the call itself fails, the callback never
 * runs. It can fail with KV_INVALID, KV_TOO_LARGE, KV_CLOSED, or KV_OVERLOADED if 65536 requests or 256 MiB of keys
 * and values are already pending.
 */
enum kv_status kv_get_async(struct kv_client *client, const struct kv_options *options, struct kv_slice key,
			    kv_callback callback, void *arg, struct kv_error *err);
enum kv_status kv_put_async(struct kv_client *client, const struct kv_options *options, struct kv_slice key,
			    struct kv_slice value, kv_callback callback, void *arg, struct kv_error *err);
enum kv_status kv_del_async(struct kv_client *client, const struct kv_options *options, struct kv_slice key,
			    kv_callback callback, void *arg, struct kv_error *err);
enum kv_status kv_cas_async(struct kv_client *client, const struct kv_options *options, struct kv_slice key,
			    const struct kv_version *expected, struct kv_slice value, kv_callback callback,
			    void *arg, struct kv_error *err);
/** Get the result with kv_item_number. */
enum kv_status kv_add_async(struct kv_client *client, const struct kv_options *options, struct kv_slice key,
			    int64_t delta, kv_callback callback, void *arg, struct kv_error *err);
/** Get the new size with kv_item_number. */
enum kv_status kv_append_async(struct kv_client *client, const struct kv_options *options, struct kv_slice key,
			       struct kv_slice value, kv_callback callback, void *arg, struct kv_error *err);
/** Get the outcome with kv_item_outcome. */
enum kv_status kv_outcome_async(struct kv_client *client, const struct kv_options *options, struct kv_slice key,
				const struct kv_write_id *id, kv_callback callback, void *arg,
				struct kv_error *err);

/** The maximum number of kv_work_async functions that one client runs at a time. */
#define KV_WORKS_MAX 1024u

/** Returns the result for the callback. Pass ERR, which is never NULL, to the calls that the function makes. */
typedef enum kv_status (*kv_work_fn)(struct kv_client *client, void *arg, struct kv_error *err);

/**
 * Makes any blocking calls asynchronous: scans, batches, blocking pops, recipes and administration. WORK runs on a
 * new thread, and its requests share the client's connections. When it has returned, CALLBACK gets its result and
 * an empty item. Both get ARG, which carries anything else between them without a lock.
 *
 * WORK must not use your event loop or close the client. kv_close makes its requests fail and waits for it to
 * return. KV_OVERLOADED: KV_WORKS_MAX functions are running, or no thread can be started. If the call fails,
 * neither function runs.
 */
enum kv_status kv_work_async(struct kv_client *client, kv_work_fn work, kv_callback callback, void *arg,
			     struct kv_error *err);

/* ---- Scan ------------------------------------------------------------------------------------------------------- */

/** An iterator over keys; docs/guide/scans.md describes it. Only one thread may use it at a time. */
struct kv_scan;

/**
 * Byte order comes from the bucket's key index, with which a page costs only what it returns. Where there is no index
 * (see kv_scan_no_index), and with `node` or `raw`, the library reads all partitions and sorts the entries itself, in
 * passes of up to 64 MiB.
 */
enum kv_scan_order {
	KV_SCAN_BY_PARTITION = 0, /* one partition after another; visits all of them, whatever the prefix */
	KV_SCAN_ASCENDING = 1,
	KV_SCAN_DESCENDING = 2,
	KV_SCAN_ANY_ORDER = 3 /* the cheapest: ascending if there is an index, and otherwise by partition */
};

struct kv_scan_options {
	uint32_t size;          /* sizeof(struct kv_scan_options) */
	uint32_t bucket;        /* 0: the default bucket */
	uint32_t timeout_ms;    /* per page; 0: the client's default */
	uint32_t page_items;    /* entries per page, at most 1000; 0: 1000 */
	struct kv_slice prefix; /* only keys with this prefix; absent: all keys */
	struct kv_slice cursor; /* kv_scan_cursor of a scan with the same prefix and order; absent: the start */
	uint16_t node;          /* read only this node's data; KV_NODE_NONE: any replica */
	bool raw;               /* include the replica's deleted, expired and weak copies */
	uint8_t padding[5];     /* ignored */
	/* See kv_scan_open. Only an eventual scan can set node or raw.
	 * KV_LEVEL_DEFAULT means strong if that is the client's level and neither is set. Otherwise it means
	 * the bucket's level, of which a scan without the key index takes only strong. If the options, the client
	 * and the bucket say nothing about consistency, the scan is strong. In all other cases it is eventual. */
	enum kv_level level;
	uint32_t all_buckets;     /* nonzero: scan every bucket; see kv_scan_bucket */
	struct kv_slice from;     /* only this key and higher ones, in every order; absent: no bound */
	struct kv_slice to;       /* only lower keys; absent: no bound */
	enum kv_scan_order order; /* ascending and descending read one bucket */
	uint32_t keys_only;       /* nonzero: entries have no value */
	/* At KV_LEVEL_SESSION, the session whose reads and writes the scan must reflect. It is used only during
	 * kv_scan_open. NULL: the scan needs all replicas. */
	struct kv_session *session;
	/* As in kv_options. More than one cannot be combined with node or raw. A scan of all buckets takes no
	 * bucket's default. */
	enum kv_replies replies;
	uint32_t reserved; /* 0 */
};

/* clang-format off */
#define KV_SCAN_OPTIONS_INIT \
	{sizeof(struct kv_scan_options), 0, 0, 0, {NULL, 0}, {NULL, 0}, KV_NODE_NONE, false, {0}, \
	 KV_LEVEL_DEFAULT, 0, {NULL, 0}, {NULL, 0}, KV_SCAN_BY_PARTITION, 0, NULL, KV_REPLIES_DEFAULT, 0}
/* clang-format on */

struct kv_entry {
	struct kv_slice key;
	struct kv_slice value;
	struct kv_version version; /* the value's version, as kv_get returns it */
	struct kv_version copy;    /* the version of this replica's copy */
	uint64_t expires_ms;       /* 0: never */
	uint64_t value_hash;       /* XXH3 of the value */
	uint16_t partition;
	bool tombstone; /* deleted; only with raw */
	bool weak;      /* stored under a newer Paxos promise, so it counts for no quorum; only with raw */
	bool strong;    /* written by a strong request */
};

/**
 * Starts a scan. With OPTIONS NULL, it lists all keys of bucket 0. Close it with kv_scan_close.
 *
 * An eventual scan reads each page from one replica, which may have missed writes and deletions. A strong scan
 * reads a quorum: it reflects every strong write and deletion that was acknowledged before it began, or
 * kv_scan_next fails. A bounded scan is strong. A session scan reads all replicas, so it reflects
 * every acknowledged write. With `session` set it also works while a replica is down, and then reflects what that session
 * had read and written. None is a snapshot: a write made during the scan may or may not appear. No key is returned twice.
 */
enum kv_status kv_scan_open(struct kv_client *client, const struct kv_scan_options *options,
			    struct kv_scan **ret_scan, struct kv_error *err);

/**
 * Returns the next entry, which is valid until the next call on this scan. KV_NOT_FOUND: the scan is complete.
 * After any other error, call again to resume.
 */
enum kv_status kv_scan_next(struct kv_scan *scan, struct kv_entry *ret_entry, struct kv_error *err);

/** The bucket of the entry that kv_scan_next returned last. */
uint32_t kv_scan_bucket(const struct kv_scan *scan);

/** The highest fencing token used on that entry's key. 0: none. */
uint64_t kv_scan_fence(const struct kv_scan *scan);

/**
 * Why the last page could not come from the key index, valid until the next kv_scan_next. NULL if it did, or if the
 * scan has not asked for the index.
 */
const char *kv_scan_no_index(const struct kv_scan *scan);

/**
 * Returns a cursor from which a later scan returns exactly the remaining entries. It is opaque, at most 4400 bytes
 * long, and valid until the next call. It is absent once the scan is complete.
 */
struct kv_slice kv_scan_cursor(struct kv_scan *scan);

/** Closes a scan. Accepts NULL. */
void kv_scan_close(struct kv_scan *scan);

/* ---- The conflict ledger ------------------------------------------------------------------------------------- */
/*
 * Concurrent eventual writes are resolved by last-write-wins. The replicas that saw a value lose keep it in a
 * conflict ledger, which is limited in size and age. To restore a value, write it again. Deleting a key removes its
 * entries, except those for which kv_ledger_is_loser holds.
 */

/** An iterator over the ledgers of all nodes, partition by partition. Only one thread may use it at a time. */
struct kv_ledger;

/** Why a value is in the ledger. */
enum kv_ledger_cause {
	KV_LEDGER_LATE = 1,        /* a newer version already existed when it arrived */
	KV_LEDGER_OVERWRITTEN = 2, /* replaced by an eventual write that had not seen it */
	KV_LEDGER_STRONG = 3,      /* replaced by a strong write at about the same time */
	KV_LEDGER_BASE_CHANGED = 4 /* a held write that yielded to one that it had not seen */
};

/** Returns a static string: "late", "overwritten", "strong", "base_changed", or "unknown" for a newer cause. */
const char *kv_ledger_cause_name(enum kv_ledger_cause cause);

struct kv_ledger_options {
	uint32_t size;          /* sizeof(struct kv_ledger_options) */
	uint32_t bucket;        /* 0: the default bucket */
	uint32_t timeout_ms;    /* per page; 0: the client's default */
	struct kv_slice key;    /* only entries for this key; absent: all keys */
	uint32_t all_buckets;   /* nonzero: of every bucket, which needs a grant for all */
	struct kv_slice prefix; /* only keys that begin with it, which a grant may require; not with `key` */
};

#define KV_LEDGER_OPTIONS_INIT {sizeof(struct kv_ledger_options), 0, 0, {NULL, 0}, 0, {NULL, 0}}

struct kv_ledger_entry {
	struct kv_slice key;
	struct kv_slice value;     /* absent if it was too large to keep; value_hash is still set */
	struct kv_version version; /* the losing version */
	struct kv_version winner;  /* the version that it lost to */
	enum kv_ledger_cause cause;
	uint64_t expires_ms; /* when the entry expires, on the cluster's clock */
	uint64_t value_hash; /* XXH3 of the value */
	uint16_t partition;
	uint16_t node; /* the first node that reported it; others may also have it */
};

/**
 * Opens the ledger. With OPTIONS NULL, it uses the defaults. Close it with kv_ledger_close. KV_NOT_READY: see
 * kv_cluster_info.
 */
enum kv_status kv_ledger_open(struct kv_client *client, const struct kv_ledger_options *options,
			      struct kv_ledger **ret_ledger, struct kv_error *err);

/**
 * Returns the next entry, which is valid until the next call on this ledger. An entry held by several replicas is
 * returned once. KV_NOT_FOUND: there are no more entries. Any other error means that a node could not be queried.
 * It is reported once per node, and later calls skip that node.
 */
enum kv_status kv_ledger_next(struct kv_ledger *ledger, struct kv_ledger_entry *ret_entry, struct kv_error *err);

/** The bucket of the entry that kv_ledger_next returned last, and whether that entry is a delete, which has no value. */
uint32_t kv_ledger_bucket(const struct kv_ledger *ledger);
bool kv_ledger_is_delete(const struct kv_ledger *ledger);

/**
 * True if that entry is a write that lost in an outage. It stays until it is dismissed, and its expires_ms is that of
 * its value, or 0. *RET_READ, unless that is NULL, gets the version that it had read, or {0, 0}.
 */
bool kv_ledger_is_loser(const struct kv_ledger *ledger, struct kv_version *ret_read);

/**
 * Removes the entry that kv_ledger_next has just returned, which needs a grant to read and write its key. It is safe to
 * repeat. KV_INVALID: there is no such entry.
 */
enum kv_status kv_ledger_dismiss(struct kv_ledger *ledger, struct kv_error *err);

/** Closes the iterator. Accepts NULL. */
void kv_ledger_close(struct kv_ledger *ledger);

/* ---- The cluster ------------------------------------------------------------------------------------------------ */

/** Buffer size for a UUID as text, including the NUL. */
#define KV_UUID_TEXT_SIZE 37

struct kv_cluster_info {
	char uuid[KV_UUID_TEXT_SIZE];
	char name[65];
	uint64_t epoch; /* cluster map epoch */
	uint32_t partitions;
	uint32_t replicas; /* the replication factor */
	uint32_t node_count;
	uint32_t move_count; /* partitions that are moving */
	uint32_t voter_count;
	uint16_t voters[5];     /* the nodes that store the cluster map */
	uint64_t feature_level; /* features up to this level are enabled; see kv_upgrade_finalize */
};

/** Describes the cluster, from its map. KV_NOT_READY: the nodes have not formed a cluster yet. */
enum kv_status kv_cluster_info(struct kv_client *client, struct kv_cluster_info *ret_info, struct kv_error *err);

enum kv_node_state {
	KV_NODE_JOINING = 1, /* receiving partitions */
	KV_NODE_NORMAL = 2,
	KV_NODE_LEAVING = 3, /* handing off its partitions */
	KV_NODE_REMOVED = 4, /* permanently removed */
	KV_NODE_STAGED = 5,  /* waiting for a commit; holds no data */
};

struct kv_node {
	uint16_t index;
	enum kv_node_state state;
	uint32_t weight;
	uint32_t partitions; /* partitions that it is a replica of */
	char uuid[KV_UUID_TEXT_SIZE];
	char name[65];
	char zone[65];
	char client_address[257]; /* host:port */
	char peer_address[257];
	bool leave_staged;      /* the next commit starts its removal */
	bool gone_staged;       /* the next commit removes it immediately */
	bool keep_staged;       /* if LEAVING: the next commit cancels its removal */
	uint16_t replaces;      /* if STAGED: the node that it will replace, or KV_NODE_NONE */
	uint32_t feature_level; /* the highest level that its release supports */
};

/**
 * Lists the nodes of the cluster map by index. Free *ret_nodes with kv_nodes_free. KV_NOT_READY: see
 * kv_cluster_info.
 */
enum kv_status kv_nodes(struct kv_client *client, struct kv_node **ret_nodes, size_t *ret_count,
			struct kv_error *err);
void kv_nodes_free(struct kv_node *nodes);

/** The replica set of a key or partition. */
struct kv_location {
	uint64_t hash;  /* the key's hash; 0 from kv_locate_partition */
	uint64_t epoch; /* cluster map epoch */
	uint16_t partition;
	uint16_t leaf; /* Merkle tree leaf within the partition; 0 from kv_locate_partition */
	uint16_t node_count;
	uint16_t nodes[KV_ROW_MAX]; /* indexes in kv_nodes, preferred coordinator first */
	/* Bit I of members is set if nodes[I] is a replica now. Bit I of members_next is set if it will be one
	 * after the current move. They differ only during a move, and a strong request then needs a quorum of
	 * both sets. */
	uint16_t members, members_next;
};

enum kv_status kv_locate(struct kv_client *client, struct kv_slice key, struct kv_location *ret_location,
			 struct kv_error *err);
/** KV_INVALID: the partition does not exist. */
enum kv_status kv_locate_partition(struct kv_client *client, uint32_t partition, struct kv_location *ret_location,
				   struct kv_error *err);

/*
 * The following calls go to one node. TARGET is "host:port", a node's name or UUID, or NULL for any endpoint.
 * An address stands for whichever node is there. A name or UUID stands for that node alone, also if an endpoint leads to it
 * through a tunnel. KV_INVALID: several nodes have the name. TIMEOUT_MS 0 means the client's default.
 */

/** Pings a node. *ret_us (may be NULL) is the round-trip time in microseconds, not counting connection setup. */
enum kv_status kv_ping(struct kv_client *client, const char *target, unsigned timeout_ms, uint64_t *ret_us,
		       struct kv_error *err);

enum kv_peer_state { KV_PEER_UP = 1, KV_PEER_SUSPECT = 2, KV_PEER_DOWN = 3, KV_PEER_MYSELF = 4 };

struct kv_peer_status {
	uint16_t node; /* index in kv_nodes */
	enum kv_peer_state state;
	uint64_t round_trip_us;
	uint64_t hints_pending;    /* keys waiting for hinted handoff to it */
	uint32_t partitions_dirty; /* partitions where it missed more writes than hints can hold */
	bool link_bad;             /* alive, but not responding to the reporting node */
	bool degraded;             /* its disk is persistently slow, so it is asked last */
	uint32_t health;           /* its own health score, from 0 (healthy) to 7 */
	uint32_t disk_p99_us;      /* 99th percentile latency of its synced writes; 0: unknown */
	uint32_t disk_free_pct;    /* 0: unknown */
	bool disk_low;             /* its disk is nearly full, so it rejects writes that need more space */
};

struct kv_counter {
	const char *name;
	uint64_t value;
};

/**
 * Gets the client's own counters, such as "requests", "retries" and "connections". Fills in at most ROOM, and returns
 * how many there are; later releases may append more. The names are static strings. It never blocks.
 */
size_t kv_counters(const struct kv_client *client, struct kv_counter *ret_counters, size_t room);

/** A node's view of itself and its peers. */
struct kv_node_status {
	char cluster[KV_UUID_TEXT_SIZE]; /* empty if it has not joined a cluster */
	char node[KV_UUID_TEXT_SIZE];
	char name[65];
	char version[65];
	uint16_t index;       /* KV_NODE_NONE: none */
	bool ready;           /* it is serving requests */
	uint64_t incarnation; /* how many times it has started */
	uint64_t map_epoch;
	uint64_t uptime_ms;
	uint32_t shards;
	size_t peer_count;
	const struct kv_peer_status *peers;
	size_t counter_count;
	const struct kv_counter *counters;
	char redis_address[257]; /* host:port of its Redis port; empty: none */
};

/** Gets the status of TARGET, never of another node. Free *ret_status with kv_node_status_free. */
enum kv_status kv_status_get(struct kv_client *client, const char *target, unsigned timeout_ms,
			     struct kv_node_status **ret_status, struct kv_error *err);
void kv_node_status_free(struct kv_node_status *status);

/** A region of a new cluster. Its nodes are those with that node.region. */
struct kv_region_spec {
	const char *name;
	uint32_t replicas;
};

/** The parameters of a new cluster. */
struct kv_cluster_spec {
	uint32_t size;                     /* sizeof(struct kv_cluster_spec) */
	uint32_t partitions;               /* power of two, 16 to 4096; 0: 1024 */
	uint32_t replicas;                 /* replication factor: odd, 1 to 7; 0: 3, or 1 with under 3 nodes */
	const char *name;                  /* at most 64 bytes */
	const char *const *peer_addresses; /* host:port of each empty node, including the target */
	size_t address_count;              /* 1 to 256 */
	/* In place of `replicas`, with at most 7 replicas in all. Without it, each region has the default. */
	const struct kv_region_spec *regions;
	size_t region_count;
};

#define KV_CLUSTER_SPEC_INIT {sizeof(struct kv_cluster_spec), 0, 0, NULL, NULL, 0, NULL, 0}

/**
 * Asks the node TARGET (NULL: the first endpoint) to form a cluster. The request is not retried. If no response
 * arrives, in_doubt is set; check the result with kv_status_get. KV_REFUSED: a node already belongs to a cluster or
 * holds data.
 */
enum kv_status kv_cluster_init(struct kv_client *client, const char *target, const struct kv_cluster_spec *spec,
			       unsigned timeout_ms, struct kv_error *err);

#pragma GCC visibility pop

#ifdef __cplusplus
}
#endif

#endif
