/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The opcode table: every message of the protocol, its bodies, who may send it and where it is handled.
 *
 * The two lists are X macros. The enums, the union of struct msg, the dispatch of the codec and of msg_check, the
 * client's reading of a reply's status and the tests' list of messages are expanded from them, so these cannot
 * disagree. CONTRIBUTING.md lists the steps for a new request.
 *
 * The lookups are pure and accept any number. One without a row has no sender, no permission, no route and no traits,
 * so a check that is written against the table denies it. Included by proto/msg.h.
 */
#ifndef KV_PROTO_OPCODES_H
#define KV_PROTO_OPCODES_H

#include <stdbool.h>
#include <stdint.h>

/* clang-format off */

/**
 * X(name, number, request body, reply body, SENT_BY_*, PERMIT_*, ROUTE_*, traits)
 *
 * Numbers never change. The high byte is the range, by which an old node classifies an opcode it does not know.
 */
#define OPCODES(X) \
	/* 0x00xx: the connection itself */ \
	X(HELLO,          0x0001, HELLO,        HELLO,       BOTH,     ANYONE,  LINK,      0) \
	X(AUTH,           0x0002, AUTH,         AUTH,        CLIENT,   ANYONE,  LINK,      0) \
	X(PING,           0x0003, RESULT,       RESULT,      BOTH,     ANYONE,  LINK,      0) \
	X(GOAWAY,         0x0004, RESULT,       RESULT,      BOTH,     ANYONE,  LINK,      0) \
	X(ERROR,          0x0007, RESULT,       RESULT,      BOTH,     ANYONE,  LINK,      0) \
	/* 0x01xx: requests of clients, which nodes may forward. MGET and MPUT are decoded but not served. */ \
	X(GET,            0x0101, REQUEST,      RESULT,      BOTH,     READ,    KEY,       KEY_READ) \
	X(PUT,            0x0102, REQUEST,      RESULT,      BOTH,     WRITE,   KEY,       KEY_WRITE | HAS_VALUE) \
	X(DEL,            0x0103, REQUEST,      RESULT,      BOTH,     WRITE,   KEY,       KEY_WRITE) \
	X(CAS,            0x0104, REQUEST,      RESULT,      BOTH,     WRITE,   KEY,       KEY_UPDATE | HAS_VALUE) \
	X(ADD,            0x0105, REQUEST,      RESULT,      BOTH,     WRITE,   KEY,       KEY_UPDATE) \
	X(MGET,           0x0106, REQUEST,      RESULT,      BOTH,     NOBODY,  KEY,       0) \
	X(MPUT,           0x0107, REQUEST,      RESULT,      BOTH,     NOBODY,  KEY,       HAS_VALUE) \
	X(SCAN,           0x0108, REQUEST,      RESULT,      BOTH,     SCAN,    PARTITION, IS_OPERATION | HAS_PAGE) \
	X(WAIT,           0x0109, REQUEST,      RESULT,      BOTH,     READ,    KEY,       HAS_KEY | IS_POLL) \
	X(MAP,            0x010A, MAP,          MAP,         BOTH,     USER,    FIRST,     HAS_LARGE_META) \
	X(APPEND,         0x010B, REQUEST,      RESULT,      BOTH,     WRITE,   KEY,       KEY_UPDATE | HAS_VALUE) \
	X(OUTCOME,        0x010C, REQUEST,      RESULT,      BOTH,     WRITE,   KEY,       KEY_READ | IS_STRONG) \
	X(LEDGER,         0x010D, REQUEST,      RESULT,      BOTH,     SCAN,    PARTITION, IS_OPERATION | HAS_PAGE) \
	X(UPDATE,         0x010E, REQUEST,      RESULT,      BOTH,     WRITE,   KEY,       KEY_UPDATE | HAS_VALUE) \
	X(RANGE,          0x0110, REQUEST,      RESULT,      BOTH,     SCAN,    PARTITION, IS_OPERATION | HAS_PAGE) \
	X(WATCH,          0x0120, REQUEST,      RESULT,      CLIENT,   SCAN,    BUCKET,    HAS_PAGE | IS_POLL) \
	X(TXN,            0x0130, REQUEST,      RESULT,      BOTH,     STEPS,   KEY,       TRANSACTION | HAS_STEPS | HAS_LARGE_META) \
	X(TXN_OUTCOME,    0x0131, REQUEST,      RESULT,      CLIENT,   USER,    KEY,       TRANSACTION) \
	X(REWRITE,        0x0132, REQUEST,      RESULT,      MEMBER,   PEER,    KEY,       KEY_UPDATE | HAS_VALUE) \
	X(HOLD,           0x0133, REQUEST,      RESULT,      MEMBER,   PEER,    KEY,       KEY_WRITE | HAS_VALUE) \
	X(LAND,           0x0134, REQUEST,      RESULT,      MEMBER,   PEER,    KEY,       KEY_WRITE | HAS_VALUE) \
	X(DISMISS,        0x0135, REQUEST,      RESULT,      CLIENT,   WRITE,   KEY,       KEY_UPDATE) \
	/* 0x02xx: from a coordinator to a replica */ \
	X(READ,           0x0201, REPLICA,      ANSWER,      MEMBER,   PEER,    PARTITION, 0) \
	X(PUSH,           0x0202, REPLICA,      ANSWER,      MEMBER,   PEER,    PARTITION, HAS_RECORD) \
	X(PREPARE,        0x0203, REPLICA,      ANSWER,      MEMBER,   PEER,    PARTITION, 0) \
	X(ACCEPT,         0x0204, REPLICA,      ANSWER,      MEMBER,   PEER,    PARTITION, HAS_RECORD) \
	X(COPY,           0x0205, REPLICA,      ANSWER,      MEMBER,   PEER,    PARTITION, HAS_RECORD) \
	X(UNLIST,         0x0210, REPLICA,      ANSWER,      MEMBER,   PEER,    PARTITION, 0) \
	/* 0x03xx: the cluster map and membership */ \
	X(MAP_PUSH,       0x0301, MAP,          MAP,         ANY_NODE, PEER,    FIRST,     0) \
	X(MAP_PULL,       0x0302, MAP,          MAP,         IN_MAP,   PEER,    FIRST,     0) \
	X(INIT_RESERVE,   0x0303, INIT,         INIT,        ANY_NODE, PEER,    FIRST,     0) \
	X(MAP_PREPARE,    0x0304, VOTE,         VOTE,        MEMBER,   PEER,    FIRST,     0) \
	X(MAP_ACCEPT,     0x0305, VOTE,         VOTE,        MEMBER,   PEER,    FIRST,     0) \
	X(MOVE_REPORT,    0x0306, MOVE,         MOVE,        MEMBER,   PEER,    FIRST,     0) \
	X(JOIN,           0x0307, JOIN,         JOIN,        ANY_NODE, PEER,    FIRST,     0) \
	X(CATALOG_SYNC,   0x0308, CATALOG_SYNC, CATALOG_SYNC, MEMBER,  PEER,    FIRST,     0) \
	X(CATALOG_PULL,   0x0309, CATALOG_SYNC, CATALOG_SYNC, MEMBER,  PEER,    FIRST,     HAS_BULK) \
	/* 0x04xx: background work */ \
	X(HINT_OPEN,      0x0401, HINT,         HINT,        MEMBER,   PEER,    SHARD,     0) \
	X(HEARTBEAT,      0x0402, HEARTBEAT,    HEARTBEAT,   MEMBER,   PEER,    SHARD,     0) \
	X(MOVE_OPEN,      0x0403, MOVE,         MOVE,        MEMBER,   PEER,    PARTITION, 0) \
	X(MOVE_PULL,      0x0404, MOVE,         MOVE,        MEMBER,   PEER,    PARTITION, HAS_BULK) \
	X(TREE_ROOTS,     0x0405, TREE,         TREE,        MEMBER,   PEER,    PARTITION, HAS_LARGE_META) \
	X(TREE_LEAVES,    0x0406, TREE,         TREE,        MEMBER,   PEER,    PARTITION, HAS_BULK) \
	X(TREE_KEYS,      0x0407, TREE,         TREE,        MEMBER,   PEER,    PARTITION, HAS_BULK) \
	X(GC,             0x0408, GC,           GC,          MEMBER,   PEER,    PARTITION, HAS_BULK) \
	X(PROBE,          0x0409, PROBE,        PROBE,       MEMBER,   PEER,    SHARD,     0) \
	X(RATE_REPORT,    0x0420, RATE_REPORT,  RATE_REPORT, MEMBER,   PEER,    FIRST,     0) \
	X(PROGRESS,       0x0421, PROGRESS,     PROGRESS,    MEMBER,   PEER,    FIRST,     0) \
	X(NODE_REPORT,    0x0422, NONE,         NODE_REPORT, MEMBER,   PEER,    FIRST,     0) \
	X(CENSUS,         0x0410, USAGE,        USAGE,       MEMBER,   PEER,    SHARD,     0) \
	X(LIST,           0x0411, REQUEST,      RESULT,      MEMBER,   PEER,    SHARD,     HAS_PAGE) \
	X(TIDY,           0x0412, REPLICA,      ANSWER,      MEMBER,   PEER,    PARTITION, 0) \
	X(TXN_PROBE,      0x0413, REQUEST,      RESULT,      MEMBER,   PEER,    PARTITION, 0) \
	X(READ_MANY,      0x0414, REQUEST,      RESULT,      MEMBER,   PEER,    PARTITION, HAS_VALUE) \
	X(HELD_WAIT,      0x0415, REQUEST,      RESULT,      MEMBER,   PEER,    PARTITION, 0) \
	X(LOSER,          0x0416, REQUEST,      RESULT,      MEMBER,   PEER,    PARTITION, HAS_KEY | HAS_VALUE) \
	X(SWEEP,          0x0418, REPLICA,      ANSWER,      MEMBER,   PEER,    PARTITION, 0) \
	X(LOCK,           0x0450, REQUEST,      RESULT,      MEMBER,   PEER,    PARTITION, HAS_VALUE | HAS_BULK) \
	X(APPLY,          0x0451, REQUEST,      RESULT,      MEMBER,   PEER,    PARTITION, HAS_VALUE | HAS_BULK) \
	X(APPLIED,        0x0452, REQUEST,      RESULT,      MEMBER,   PEER,    PARTITION, HAS_VALUE) \
	X(UNLOCKED,       0x0453, REQUEST,      RESULT,      MEMBER,   PEER,    PARTITION, HAS_KEY) \
	X(LOOK,           0x0454, REQUEST,      RESULT,      MEMBER,   PEER,    PARTITION, 0) \
	X(FEED,           0x0430, FEED,         FEED,        MEMBER,   PEER,    SHARD,     0) \
	X(MARK,           0x0460, MARK,         MARK,        MEMBER,   PEER,    SHARD,     0) \
	X(ARCHIVE_SYNC,   0x0461, ARCHIVE,      ARCHIVE,     MEMBER,   PEER,    FIRST,     0) \
	X(SCRIPT_KEEP,    0x0440, REQUEST,      RESULT,      MEMBER,   PEER,    SHARD,     HAS_VALUE) \
	X(SCRIPT_FIND,    0x0441, REQUEST,      RESULT,      MEMBER,   PEER,    SHARD,     0) \
	X(SCRIPT_FLUSH,   0x0442, REQUEST,      RESULT,      MEMBER,   PEER,    SHARD,     0) \
	X(KEY_CLAIM,      0x0443, REQUEST,      RESULT,      MEMBER,   PEER,    SHARD,     0) \
	X(PUBLISH,        0x0448, CHANNEL,      CHANNEL,     MEMBER,   PEER,    FIRST,     0) \
	X(LISTEN,         0x0449, CHANNEL,      CHANNEL,     MEMBER,   PEER,    FIRST,     0) \
	X(TOPICS,         0x044A, CHANNEL,      CHANNEL,     MEMBER,   PEER,    FIRST,     0) \
	X(REDIS_CLIENTS,  0x044B, CHANNEL,      CHANNEL,     MEMBER,   PEER,    FIRST,     0) \
	/* 0x05xx: administration. A node sends CLUSTER_CHANGE only to announce its own new address. */ \
	X(STATUS,         0x0501, NONE,         STATUS,      CLIENT,   MONITOR, SERVER,    0) \
	X(CLUSTER_INIT,   0x0502, CLUSTER_INIT, RESULT,      CLIENT,   ADMIN,   FIRST,     0) \
	X(CLUSTER_CHANGE, 0x0503, CHANGE,       RESULT,      BOTH,     ADMIN,   FIRST,     0) \
	X(CLUSTER_PLAN,   0x0504, NONE,         PLAN,        CLIENT,   MONITOR, FIRST,     0) \
	X(MOVE_LIST,      0x0505, NONE,         MOVE_LIST,   CLIENT,   MONITOR, FIRST,     0) \
	X(REPAIR,         0x0506, REPAIR,       REPAIR,      CLIENT,   ADMIN,   SHARD,     0) \
	X(EXPLAIN,        0x0507, EXPLAIN,      EXPLANATION, CLIENT,   READ,    KEY,       0) \
	X(CONFIG_GET,     0x0508, NONE,         CONFIG,      CLIENT,   MONITOR, SERVER,    0) \
	X(CONFIG_SET,     0x0509, CONFIG_SET,   RESULT,      CLIENT,   ADMIN,   SERVER,    0) \
	X(HOT_KEYS,       0x050A, NONE,         HOT_KEYS,    CLIENT,   MONITOR, SERVER,    0) \
	X(BACKUP,         0x050B, BACKUP,       BACKUPS,     CLIENT,   ADMIN,   SERVER,    0) \
	X(CHANGE_PLAN,    0x050C, CHANGE,       PLAN,        CLIENT,   MONITOR, FIRST,     0) \
	X(CATALOG_CHANGE, 0x0510, CATALOG_CHANGE, RESULT,    CLIENT,   ADMIN,   FIRST,     0) \
	X(CATALOG_LIST,   0x0511, CATALOG_LIST, CATALOG_LIST, CLIENT,  USER,    FIRST,     0) \
	X(BUCKET_USAGE,   0x0520, NONE,         USAGE,       CLIENT,   MONITOR, FIRST,     0) \
	X(TRACES,         0x0540, TRACE_QUERY,  TRACES,      CLIENT,   MONITOR, SERVER,    0) \
	X(CLIENT_LIST,    0x0541, CLIENT_QUERY, CLIENTS,     CLIENT,   MONITOR, SERVER,    0) \
	X(CLIENT_KILL,    0x0542, CLIENT_QUERY, CLIENTS,     CLIENT,   ADMIN,   SERVER,    0) \
	X(ARCHIVE,        0x0550, ARCHIVE,      ARCHIVE,     CLIENT,   BACKUP,  FIRST,     0) \
	X(CATALOG_EXPORT, 0x0551, CATALOG_EXPORT, CATALOG_EXPORT, CLIENT, BACKUP, SERVER,  0)

/** X(name, number): assigned, but without a body. The codec refuses them as KV_UNSUPPORTED. */
#define OPCODES_RESERVED(X) \
	X(CREDIT, 0x0005) \
	X(CANCEL, 0x0006)

/**
 * X(name, member of struct msg, its struct, message of the .proto files, codec, outcome)
 *
 * Every body needs body_check_<member> (proto/msg_rules.h) and the two functions of its codec (proto/codec_internal.h):
 *   PROTOBUF  codec_encode_<member> and codec_decode_<member>, which go through protobuf-c
 *   WIRE      codec_write_<member> and codec_read_<member>, which use the field lists of proto/wire.h
 *
 * The outcome names the fields from which the client library learns how its request ended:
 *   NONE      there are none, or no client receives this body
 *   STATUS    status
 *   MESSAGE   status and message
 *   RESULT    status, message, in_doubt and retry_after_ms
 */
#define MSG_BODIES(X) \
	X(HELLO,        hello,        msg_hello,         hello,           PROTOBUF, MESSAGE) \
	X(AUTH,         auth,         msg_auth,          auth,            WIRE,     MESSAGE) \
	X(REQUEST,      request,      msg_request,       request,         WIRE,     NONE) \
	X(RESULT,       result,       msg_result,        result,          WIRE,     RESULT) \
	X(REPLICA,      replica,      msg_replica,       replica_request, WIRE,     NONE) \
	X(ANSWER,       answer,       msg_replica_reply, replica_reply,   WIRE,     NONE) \
	X(HEARTBEAT,    heartbeat,    msg_heartbeat,     heartbeat,       PROTOBUF, NONE) \
	X(HINT,         hint,         msg_hint,          hint,            PROTOBUF, NONE) \
	X(MAP,          map,          msg_map,           map_message,     PROTOBUF, STATUS) \
	X(INIT,         init,         msg_init,          init,            PROTOBUF, NONE) \
	X(CLUSTER_INIT, cluster_init, msg_cluster_init,  cluster_init,    PROTOBUF, NONE) \
	X(STATUS,       status,       msg_status,        status,          PROTOBUF, MESSAGE) \
	X(VOTE,         vote,         msg_vote,          vote,            PROTOBUF, NONE) \
	X(JOIN,         join,         msg_join,          join,            PROTOBUF, NONE) \
	X(MOVE,         move,         msg_move,          move,            PROTOBUF, NONE) \
	X(TREE,         tree,         msg_tree,          tree,            PROTOBUF, NONE) \
	X(GC,           gc,           msg_gc,            gc,              PROTOBUF, NONE) \
	X(PROBE,        probe,        msg_probe,         probe,           PROTOBUF, NONE) \
	X(CHANGE,       change,       msg_change,        change,          PROTOBUF, NONE) \
	X(PLAN,         plan,         msg_plan,          plan,            PROTOBUF, MESSAGE) \
	X(MOVE_LIST,    move_list,    msg_move_list,     move_list,       PROTOBUF, NONE) \
	X(REPAIR,       repair,       msg_repair,        repair,          PROTOBUF, STATUS) \
	X(EXPLAIN,      explain,      msg_explain,       explain,         PROTOBUF, NONE) \
	X(EXPLANATION,  explanation,  msg_explanation,   explanation,     PROTOBUF, MESSAGE) \
	X(CONFIG,       config,       msg_config,        config,          PROTOBUF, STATUS) \
	X(CONFIG_SET,   config_set,   msg_config_set,    config_set,      PROTOBUF, NONE) \
	X(HOT_KEYS,     hot_keys,     msg_hot_keys,      hot_keys,        PROTOBUF, STATUS) \
	X(BACKUP,       backup,       msg_backup,        backup,          PROTOBUF, NONE) \
	X(BACKUPS,      backups,      msg_backups,       backups,         PROTOBUF, MESSAGE) \
	X(CATALOG_CHANGE, catalog_change, msg_catalog_change, catalog_change, PROTOBUF, NONE) \
	X(CATALOG_LIST, catalog_list, msg_catalog_list,  catalog_list,    PROTOBUF, MESSAGE) \
	X(CATALOG_SYNC, catalog_sync, msg_catalog_sync,  catalog_sync,    PROTOBUF, NONE) \
	X(RATE_REPORT,  rate_report,  msg_rate_report,   rate_report,     PROTOBUF, NONE) \
	X(PROGRESS,     progress,     msg_progress,      progress,        PROTOBUF, NONE) \
	X(USAGE,        usage,        msg_usage,         bucket_usage,    WIRE,     MESSAGE) \
	X(FEED,         feed,         msg_feed,          feed,            WIRE,     NONE) \
	X(MARK,         mark,         msg_mark,          mark,            WIRE,     NONE) \
	X(ARCHIVE,      archive,      msg_archive,       archive,         WIRE,     MESSAGE) \
	X(CATALOG_EXPORT, catalog_export, msg_catalog_export, catalog_export, WIRE, MESSAGE) \
	X(CHANNEL,      channel,      msg_channel,       channel,         WIRE,     NONE) \
	X(CLIENT_QUERY, client_query, msg_client_query,  client_query,    WIRE,     NONE) \
	X(CLIENTS,      clients,      msg_clients,       clients,         WIRE,     MESSAGE) \
	X(NODE_REPORT,  node_report,  msg_node_report,   node_report,     WIRE,     NONE) \
	X(TRACE_QUERY,  trace_query,  msg_trace_query,   trace_query,     WIRE,     NONE) \
	X(TRACES,       traces,       msg_traces,        traces,          WIRE,     STATUS)

/* clang-format on */

#define OPCODE_ENUM(name, number, ...) OP_##name = (number),
enum msg_opcode { OPCODES(OPCODE_ENUM) OPCODES_RESERVED(OPCODE_ENUM) };
#undef OPCODE_ENUM

/** Which member of the union in struct msg is in use. */
#define BODY_ENUM(name, ...) BODY_##name,
enum msg_body {
	BODY_UNKNOWN, /* an unassigned or reserved opcode */
	BODY_NONE,    /* only the fields that every message has */
	MSG_BODIES(BODY_ENUM)
};
#undef BODY_ENUM

/** Who sent a message, as the receiving node sees it. */
enum opcode_sender {
	SENDER_CLIENT = 1 << 0,
	SENDER_MEMBER = 1 << 1,   /* a node in the receiver's map */
	SENDER_REMOVED = 1 << 2,  /* a node that the map lists as removed */
	SENDER_STRANGER = 1 << 3, /* a node outside the map; any node while the receiver has no map */
};

/** The sets of senders that the table uses. */
enum {
	SENT_BY_CLIENT = SENDER_CLIENT,
	SENT_BY_MEMBER = SENDER_MEMBER,
	SENT_BY_BOTH = SENDER_CLIENT | SENDER_MEMBER,
	SENT_BY_IN_MAP = SENDER_MEMBER | SENDER_REMOVED,
	SENT_BY_ANY_NODE = SENDER_MEMBER | SENDER_REMOVED | SENDER_STRANGER,
};

/** What a client must be allowed to do in order to send the request. server/access/check.h enforces it. */
enum opcode_permission {
	PERMIT_NOBODY, /* not served */
	PERMIT_ANYONE, /* part of the handshake or of the connection's upkeep */
	PERMIT_USER,   /* any known client, whatever else it may do */
	PERMIT_READ,   /* read the request's key */
	PERMIT_WRITE, /* write the request's key. A stored value in the reply (a failed condition, a sum) is a read. */
	PERMIT_SCAN,    /* read many keys of the request's bucket */
	PERMIT_STEPS,   /* read or write the key of each step of a transaction */
	PERMIT_MONITOR, /* see the state of nodes, including keys but no values */
	PERMIT_BACKUP,  /* copy all data and the catalog, and pause transactions for that */
	PERMIT_ADMIN,   /* change nodes or the cluster, or handle backups */
	PERMIT_PEER,    /* no client: only nodes send it */
};

/** Where a request is handled. server/shard/dispatch.h finds the shard, and that of the reply. */
enum opcode_route {
	ROUTE_NONE,
	ROUTE_LINK,      /* on the connection */
	ROUTE_SERVER,    /* outside the cores, by the shard that read it */
	ROUTE_FIRST,     /* by the core of shard 0, which looks after the map and knows all moves */
	ROUTE_KEY,       /* by the core that owns the key's partition */
	ROUTE_PARTITION, /* by the core that owns the partition it names */
	ROUTE_BUCKET,    /* by the core that serves the watches of its bucket */
	ROUTE_SHARD,     /* by the core it names */
};

enum opcode_trait {
	IS_OPERATION = 1 << 0, /* a client request that a core coordinates, or forwards to a replica */
	IS_WRITE = 1 << 1,     /* the operation changes its key */
	IS_STRONG = 1 << 2,    /* the operation exists only at level strong */
	HAS_KEY = 1 << 3,      /* request.key is required */
	HAS_VALUE = 1 << 4,    /* request.value is allowed */
	HAS_PAGE = 1 << 5,     /* the reply is a page of items */
	HAS_RECORD = 1 << 6,   /* replica.record is required */
	HAS_BULK = 1 << 7,     /* the value section is a page of keys or records, of up to PAGE_SIZE_MAX bytes */
	HAS_LARGE_META =
		1 << 8,     /* META_SIZE_ADMIN_MAX applies, as it does with HAS_PAGE and in 0x03xx and 0x05xx */
	HAS_STEPS = 1 << 9, /* its keys are those of request.txn */
	IS_POLL = 1 << 12,  /* a long poll: the node may park it until request.deadline_ms */

	KEY_READ = IS_OPERATION | HAS_KEY,
	KEY_WRITE = IS_OPERATION | HAS_KEY | IS_WRITE,
	KEY_UPDATE = KEY_WRITE | IS_STRONG,
	TRANSACTION = IS_OPERATION | IS_STRONG,
};

/** The columns of one row that decide how a message is treated. */
struct opcode_row {
	uint8_t senders;    /* enum opcode_sender, or-ed */
	uint8_t permission; /* enum opcode_permission */
	uint8_t route;      /* enum opcode_route */
	uint32_t traits;    /* enum opcode_trait, or-ed */
};

#define OPCODE_PLACE(name, ...) PLACE_##name,
enum opcode_place { PLACE_OF_UNKNOWN, OPCODES(OPCODE_PLACE) OPCODE_PLACES };
#undef OPCODE_PLACE

/** The index of OP in a table with one entry for each opcode. */
static inline enum opcode_place opcode_place(uint16_t op)
{
#define OPCODE_INDEX(name, number, ...) [(number)] = PLACE_##name,
	static const uint8_t places[] = {OPCODES(OPCODE_INDEX)};
	return op < sizeof places ? (enum opcode_place)places[op] : PLACE_OF_UNKNOWN;
#undef OPCODE_INDEX
}

/** Inline, so that a test of one column compiles to a few comparisons. */
static inline struct opcode_row opcode_row(uint16_t op)
{
#define OPCODE_ROW(name, number, request, reply, senders, permission, route, traits)                               \
	{SENT_BY_##senders, PERMIT_##permission, ROUTE_##route, (traits)},
	static const struct opcode_row rows[] = {{0}, OPCODES(OPCODE_ROW)};
	return rows[opcode_place(op)];
#undef OPCODE_ROW
}

/** True if OP has every one of TRAITS. */
static inline bool opcode_has(uint16_t op, uint32_t traits) { return (opcode_row(op).traits & traits) == traits; }

static inline bool opcode_accepts(uint16_t op, enum opcode_sender sender)
{
	return opcode_row(op).senders & sender;
}
static inline enum opcode_permission opcode_permission(uint16_t op) { return opcode_row(op).permission; }
static inline enum opcode_route opcode_route(uint16_t op) { return opcode_row(op).route; }

/* By range, so also true for opcodes of later releases. */
static inline bool opcode_is_client(uint16_t op) { return op >> 8 == 1; }
static inline bool opcode_is_replica(uint16_t op) { return op >> 8 == 2; }

#endif
