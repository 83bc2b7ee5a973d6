/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Valkey's commands on hashes, sets, sorted sets, lists, streams, bitmaps, HyperLogLogs and places, as pure functions.
 *
 * A command maps its arguments, a seed and the values of its keys to new values and a reply in the Redis protocol. It does not
 * know where the values come from, so single commands, transactions and scripts cannot disagree. A command that fails changes
 * nothing. It costs one pass over each plain value or root (page.h), and O(log n) for each item that it touches. Any thread.
 */
#ifndef KV_COLLECTION_COMMAND_H
#define KV_COLLECTION_COMMAND_H

#include "collection/draft.h"
#include "collection/limits.h"
#include "collection/page.h"
#include "resp/resp_failure.h"

/** Which arguments are keys. With COLL_SUBCOMMAND, they are counted from the second. */
enum coll_keys {
	COLL_ONE,     /* the first */
	COLL_TWO,     /* the first two */
	COLL_ALL,     /* all */
	COLL_COUNTED, /* the first argument is their number, and they follow it */
	COLL_INTO,    /* the first; the second is the number of further keys, which follow it */
};

enum coll_flag {
	COLL_READS = 0,
	COLL_WRITES = 1 << 0,
	COLL_SHRINKS = 1 << 1,        /* it only removes */
	COLL_RETURNS = 1 << 2,        /* a write that replies with items or a float, not with an integer or OK */
	COLL_STORES = 1 << 3,         /* it replaces its first key, and only reads the others */
	COLL_SEARCHES = 1 << 8,       /* a write that may go through any number of items */
	COLL_STREAM = 1 << 4,         /* its seed is the time, in ms since 1970 */
	COLL_GROUPS = 1 << 10,        /* it concerns a stream's groups or counters */
	COLL_BITMAP = 1 << 11,        /* a write that makes a string, in `made` even if the key has a draft */
	COLL_SUBCOMMAND = 1 << 12,    /* a word precedes its keys */
	COLL_NAMES_KEY = 1 << 13,     /* its reply may hold the name of its one key */
	COLL_INCREMENTS = 1 << 14,    /* it adds to the number in a field */
	COLL_NAMES_FIELDS = 1 << 15,  /* it stores or removes the fields that it names, whatever it finds */
	COLL_NAMES_MEMBERS = 1 << 16, /* the same with members of a set */
	COLL_LEVEL_13 = 1 << 17,      /* a write that the nodes of a lower feature level do not know */
	COLL_NARROWS = 1 << 18,       /* see coll_command_narrow */
	COLL_FIELD_EXPIRY = 1 << 19,  /* a write that needs FEATURE_FIELD_EXPIRY and a quorum */
	COLL_CONSUMES = COLL_STREAM | COLL_GROUPS | COLL_NAMES_KEY,
	COLL_REMOVES = COLL_WRITES | COLL_SHRINKS,
	COLL_POPS = COLL_REMOVES | COLL_RETURNS,
	COLL_TIMES_FIELDS = COLL_WRITES | COLL_FIELD_EXPIRY,
};

/* clang-format off */

/** X(name, arity, keys, flags), sorted by name. The arity counts the name; -N is at least N. */
#define COLL_COMMANDS(X) \
	X(bitcount,         -2, COLL_ONE,     COLL_READS) \
	X(bitfield,         -2, COLL_ONE,     COLL_WRITES | COLL_BITMAP | COLL_RETURNS) \
	X(bitfield_ro,      -2, COLL_ONE,     COLL_READS) \
	X(bitop,            -4, COLL_ALL,     COLL_WRITES | COLL_BITMAP | COLL_STORES | COLL_SUBCOMMAND) \
	X(bitpos,           -3, COLL_ONE,     COLL_READS) \
	X(geoadd,           -5, COLL_ONE,     COLL_WRITES | COLL_LEVEL_13) \
	X(geodist,          -4, COLL_ONE,     COLL_READS) \
	X(geohash,          -2, COLL_ONE,     COLL_READS) \
	X(geopos,           -2, COLL_ONE,     COLL_READS) \
	X(georadius_ro,     -6, COLL_ONE,     COLL_READS) \
	X(georadiusbymember_ro, -5, COLL_ONE, COLL_READS) \
	X(geosearch,        -7, COLL_ONE,     COLL_READS) \
	X(geosearchstore,   -8, COLL_TWO,     COLL_WRITES | COLL_STORES | COLL_LEVEL_13) \
	X(getbit,            3, COLL_ONE,     COLL_READS) \
	X(hdel,             -3, COLL_ONE,     COLL_REMOVES | COLL_NAMES_FIELDS) \
	X(hexists,           3, COLL_ONE,     COLL_READS) \
	X(hexpire,          -6, COLL_ONE,     COLL_TIMES_FIELDS | COLL_RETURNS) \
	X(hexpireat,        -6, COLL_ONE,     COLL_TIMES_FIELDS | COLL_RETURNS) \
	X(hexpiretime,      -5, COLL_ONE,     COLL_READS) \
	X(hget,              3, COLL_ONE,     COLL_READS) \
	X(hgetall,           2, COLL_ONE,     COLL_READS) \
	X(hgetdel,          -5, COLL_ONE,     COLL_TIMES_FIELDS | COLL_POPS) \
	X(hgetex,           -5, COLL_ONE,     COLL_TIMES_FIELDS | COLL_RETURNS) \
	X(hincrby,           4, COLL_ONE,     COLL_WRITES | COLL_INCREMENTS) \
	X(hincrbyfloat,      4, COLL_ONE,     COLL_WRITES | COLL_INCREMENTS | COLL_RETURNS) \
	X(hkeys,             2, COLL_ONE,     COLL_READS) \
	X(hlen,              2, COLL_ONE,     COLL_READS) \
	X(hmget,            -3, COLL_ONE,     COLL_READS) \
	X(hmset,            -4, COLL_ONE,     COLL_WRITES | COLL_NAMES_FIELDS) \
	X(hpersist,         -5, COLL_ONE,     COLL_TIMES_FIELDS | COLL_RETURNS) \
	X(hpexpire,         -6, COLL_ONE,     COLL_TIMES_FIELDS | COLL_RETURNS) \
	X(hpexpireat,       -6, COLL_ONE,     COLL_TIMES_FIELDS | COLL_RETURNS) \
	X(hpexpiretime,     -5, COLL_ONE,     COLL_READS) \
	X(hpttl,            -5, COLL_ONE,     COLL_READS) \
	X(hrandfield,       -2, COLL_ONE,     COLL_READS) \
	X(hscan,            -3, COLL_ONE,     COLL_READS) \
	X(hset,             -4, COLL_ONE,     COLL_WRITES | COLL_NAMES_FIELDS) \
	X(hsetex,           -6, COLL_ONE,     COLL_TIMES_FIELDS) \
	X(hsetnx,            4, COLL_ONE,     COLL_WRITES) \
	X(hstrlen,           3, COLL_ONE,     COLL_READS) \
	X(httl,             -5, COLL_ONE,     COLL_READS) \
	X(hvals,             2, COLL_ONE,     COLL_READS) \
	X(lindex,            3, COLL_ONE,     COLL_READS) \
	X(linsert,           5, COLL_ONE,     COLL_WRITES | COLL_SEARCHES) \
	X(llen,              2, COLL_ONE,     COLL_READS) \
	X(lmove,             5, COLL_TWO,     COLL_WRITES | COLL_RETURNS) \
	X(lmpop,            -4, COLL_COUNTED, COLL_POPS) \
	X(lpop,             -2, COLL_ONE,     COLL_POPS) \
	X(lpos,             -3, COLL_ONE,     COLL_READS) \
	X(lpush,            -3, COLL_ONE,     COLL_WRITES) \
	X(lpushx,           -3, COLL_ONE,     COLL_WRITES) \
	X(lrange,            4, COLL_ONE,     COLL_READS) \
	X(lrem,              4, COLL_ONE,     COLL_REMOVES | COLL_SEARCHES) \
	X(lset,              4, COLL_ONE,     COLL_WRITES) \
	X(ltrim,             4, COLL_ONE,     COLL_REMOVES) \
	X(object,           -2, COLL_ONE,     COLL_READS | COLL_SUBCOMMAND | COLL_NAMES_KEY) \
	X(pfadd,            -2, COLL_ONE,     COLL_WRITES | COLL_BITMAP | COLL_LEVEL_13) \
	X(pfcount,          -2, COLL_ALL,     COLL_READS | COLL_NARROWS) \
	X(pfmerge,          -2, COLL_ALL,     COLL_WRITES | COLL_BITMAP | COLL_STORES | COLL_LEVEL_13) \
	X(rpop,             -2, COLL_ONE,     COLL_POPS) \
	X(rpoplpush,         3, COLL_TWO,     COLL_WRITES | COLL_RETURNS) \
	X(rpush,            -3, COLL_ONE,     COLL_WRITES) \
	X(rpushx,           -3, COLL_ONE,     COLL_WRITES) \
	X(sadd,             -3, COLL_ONE,     COLL_WRITES | COLL_NAMES_MEMBERS) \
	X(scard,             2, COLL_ONE,     COLL_READS) \
	X(sdiff,            -2, COLL_ALL,     COLL_READS) \
	X(sdiffstore,       -3, COLL_ALL,     COLL_WRITES | COLL_STORES) \
	X(setbit,            4, COLL_ONE,     COLL_WRITES | COLL_BITMAP) \
	X(sinter,           -2, COLL_ALL,     COLL_READS) \
	X(sintercard,       -3, COLL_COUNTED, COLL_READS) \
	X(sinterstore,      -3, COLL_ALL,     COLL_WRITES | COLL_STORES) \
	X(sismember,         3, COLL_ONE,     COLL_READS) \
	X(smembers,          2, COLL_ONE,     COLL_READS) \
	X(smismember,       -3, COLL_ONE,     COLL_READS) \
	X(smove,             4, COLL_TWO,     COLL_WRITES | COLL_NAMES_MEMBERS) \
	X(spop,             -2, COLL_ONE,     COLL_POPS) \
	X(srandmember,      -2, COLL_ONE,     COLL_READS) \
	X(srem,             -3, COLL_ONE,     COLL_REMOVES | COLL_NAMES_MEMBERS) \
	X(sscan,            -3, COLL_ONE,     COLL_READS) \
	X(sunion,           -2, COLL_ALL,     COLL_READS) \
	X(sunionstore,      -3, COLL_ALL,     COLL_WRITES | COLL_STORES) \
	X(xack,             -4, COLL_ONE,     COLL_REMOVES | COLL_GROUPS) \
	X(xadd,             -5, COLL_ONE,     COLL_WRITES | COLL_STREAM | COLL_RETURNS) \
	X(xautoclaim,       -6, COLL_ONE,     COLL_WRITES | COLL_CONSUMES | COLL_RETURNS | COLL_SEARCHES) \
	X(xclaim,           -6, COLL_ONE,     COLL_WRITES | COLL_CONSUMES | COLL_RETURNS) \
	X(xdel,             -3, COLL_ONE,     COLL_REMOVES | COLL_STREAM) \
	X(xgroup,           -2, COLL_ONE,     COLL_WRITES | COLL_CONSUMES | COLL_SUBCOMMAND | COLL_SEARCHES) \
	X(xinfo,            -2, COLL_ONE,     COLL_READS | COLL_CONSUMES | COLL_SUBCOMMAND) \
	X(xlen,              2, COLL_ONE,     COLL_READS) \
	X(xpending,         -3, COLL_ONE,     COLL_READS | COLL_CONSUMES) \
	X(xrange,           -4, COLL_ONE,     COLL_READS) \
	X(xrevrange,        -4, COLL_ONE,     COLL_READS) \
	X(xsetid,           -3, COLL_ONE,     COLL_WRITES | COLL_GROUPS) \
	X(xtrim,            -4, COLL_ONE,     COLL_REMOVES | COLL_STREAM) \
	X(zadd,             -4, COLL_ONE,     COLL_WRITES) \
	X(zcard,             2, COLL_ONE,     COLL_READS) \
	X(zcount,            4, COLL_ONE,     COLL_READS) \
	X(zdiff,            -3, COLL_COUNTED, COLL_READS) \
	X(zdiffstore,       -4, COLL_INTO,    COLL_WRITES | COLL_STORES) \
	X(zincrby,           4, COLL_ONE,     COLL_WRITES | COLL_RETURNS) \
	X(zinter,           -3, COLL_COUNTED, COLL_READS) \
	X(zintercard,       -3, COLL_COUNTED, COLL_READS) \
	X(zinterstore,      -4, COLL_INTO,    COLL_WRITES | COLL_STORES) \
	X(zlexcount,         4, COLL_ONE,     COLL_READS) \
	X(zmpop,            -4, COLL_COUNTED, COLL_POPS) \
	X(zmscore,          -3, COLL_ONE,     COLL_READS) \
	X(zpopmax,          -2, COLL_ONE,     COLL_POPS) \
	X(zpopmin,          -2, COLL_ONE,     COLL_POPS) \
	X(zrandmember,      -2, COLL_ONE,     COLL_READS) \
	X(zrange,           -4, COLL_ONE,     COLL_READS) \
	X(zrangebylex,      -4, COLL_ONE,     COLL_READS) \
	X(zrangebyscore,    -4, COLL_ONE,     COLL_READS) \
	X(zrangestore,      -5, COLL_TWO,     COLL_WRITES | COLL_STORES) \
	X(zrank,            -3, COLL_ONE,     COLL_READS) \
	X(zrem,             -3, COLL_ONE,     COLL_REMOVES) \
	X(zremrangebylex,    4, COLL_ONE,     COLL_REMOVES | COLL_SEARCHES) \
	X(zremrangebyrank,   4, COLL_ONE,     COLL_REMOVES | COLL_SEARCHES) \
	X(zremrangebyscore,  4, COLL_ONE,     COLL_REMOVES | COLL_SEARCHES) \
	X(zrevrange,        -4, COLL_ONE,     COLL_READS) \
	X(zrevrangebylex,   -4, COLL_ONE,     COLL_READS) \
	X(zrevrangebyscore, -4, COLL_ONE,     COLL_READS) \
	X(zrevrank,         -3, COLL_ONE,     COLL_READS) \
	X(zscan,            -3, COLL_ONE,     COLL_READS) \
	X(zscore,            3, COLL_ONE,     COLL_READS) \
	X(zunion,           -3, COLL_COUNTED, COLL_READS) \
	X(zunionstore,      -4, COLL_INTO,    COLL_WRITES | COLL_STORES)

/**
 * Not of Redis: the forms in which XREAD and XREADGROUP run (stream.h), and "xload KEY MEMBER VALUE..." and "xunload KEY MEMBER...",
 * with which tools add and remove the stored items of a stream. They add fields with "hload KEY FIELD VALUE EXPIRES_MS...", where 0 is
 * never. With "hreap KEY", a node removes the earliest of the fields that had expired at the time of the seed, and replies with their number.
 * SORT runs as sortwith or sortinto (sort.h), and GEORADIUS with STORE as georadiusinto, which has that key before its other arguments.
 */
#define COLL_OWN_COMMANDS(X) \
	X(georadiusbymemberinto, -6, COLL_TWO, COLL_WRITES | COLL_STORES | COLL_LEVEL_13) \
	X(georadiusinto,    -7, COLL_TWO,     COLL_WRITES | COLL_STORES | COLL_LEVEL_13) \
	X(hload,            -5, COLL_ONE,     COLL_TIMES_FIELDS) \
	X(hreap,             2, COLL_ONE,     COLL_TIMES_FIELDS | COLL_REMOVES) \
	X(pfcountone,        2, COLL_ONE,     COLL_READS) \
	X(sortinto,         -5, COLL_INTO,    COLL_WRITES | COLL_STORES | COLL_LEVEL_13) \
	X(sortwith,         -4, COLL_COUNTED, COLL_READS) \
	X(xdeliver,         -8, COLL_COUNTED, COLL_WRITES | COLL_CONSUMES | COLL_RETURNS) \
	X(xdeliverone,       8, COLL_ONE,     COLL_WRITES | COLL_CONSUMES | COLL_RETURNS | COLL_SUBCOMMAND) \
	X(xfollow,          -6, COLL_COUNTED, COLL_READS) \
	X(xload,            -4, COLL_ONE,     COLL_WRITES | COLL_STREAM) \
	X(xunload,          -3, COLL_ONE,     COLL_REMOVES | COLL_GROUPS)

/* clang-format on */

struct coll_call;

struct coll_command {
	const char *name;
	void (*run)(struct coll_call *call); /* private */
	int arity;
	enum coll_keys keys;
	uint32_t flags;
};

extern const struct coll_command coll_commands[];
extern const size_t coll_command_count;

/** Not in that table: replaces its one key by the plain value with the same items, or fails beyond `size_max`. Reads no argument. */
extern const struct coll_command coll_flatten;

/** Likewise, but it replaces its first key by the items of its second. */
extern const struct coll_command coll_duplicate;

enum coll_change {
	COLL_UNCHANGED,
	COLL_CHANGED,  /* the key keeps its expiry */
	COLL_REPLACED, /* the key loses its expiry */
};

/** One key argument. A key that is named twice has two of these with the same value, and at most one of them changes. */
struct coll_key {
	/* The caller sets these and zeroes the rest. The value is borrowed, and may be malformed. */
	bool exists;
	enum value_type type;
	struct slice value;
	const struct coll_pages *pages; /* of a root. NULL: all are missing */
	struct coll_draft *draft;       /* for all keys of a call, or for none */
	uint32_t room;                  /* bytes that a plain value may have until it gets pages; 0: it gets none */

	bool full; /* the command failed because the value or root would be too large. A flush may make room */
	enum coll_change change;
	enum value_type made_type;
	uint32_t made_count;
	struct buf made; /* the new value, which the caller releases. Empty after a change: delete the key */
};

struct coll_call {
	const struct coll_command *command;
	uint32_t argc; /* within the command's arity */
	const struct slice *argv;
	bool resp3;
	bool counts_removals;  /* a stream may get a trailer (stream_control.h) */
	uint64_t seed;         /* for the commands that pick at random, and see COLL_STREAM */
	uint32_t size_max;     /* bytes to which a plain value may grow; a root has COLL_ROOT_SIZE_MAX */
	struct coll_key *keys; /* as many as coll_key_count says */
	/* When it runs: fields expire by this. Consumer groups prefer it, unless it is 0, to the seed, which ages while a command waits. */
	uint64_t now_ms;
	struct buf *out; /* the reply is appended */
	uint32_t
		effort; /* work after which a run pauses, such as COLL_EFFORT. 0: it neither pauses nor keeps progress */

	struct coll_sieve *sieve; /* optional (sieve.h): shared by calls with the same arguments */

	struct coll_progress *progress; /* private */
	bool failed;                    /* read-only: the reply is a failure (resp/resp_failure.h) */
	size_t start;                   /* private: of the reply in `out` */
};

/** Ignores case. NULL if there is no such command. */
const struct coll_command *coll_command_find(struct slice name);

/**
 * The form in which COMMAND runs with ARGC arguments. A command with COLL_NARROWS usually gets one key, and then runs as the own command
 * with "one" after its name, which needs no transaction.
 */
const struct coll_command *coll_command_narrow(const struct coll_command *command, uint32_t argc);

static inline bool coll_arity_allows(const struct coll_command *command, uint32_t argc)
{
	return command->arity > 0 ? argc == (uint32_t)command->arity : argc >= (uint32_t)-command->arity;
}

/** How many of the arguments are keys. 0 if their number is invalid, which coll_run then reports. */
uint32_t coll_key_count(const struct coll_command *command, uint32_t argc, const struct slice *argv);

/** True if the arguments of the BITFIELD CALL are valid, and its reply fits COLL_KEPT_BITS. It needs no keys. */
bool coll_bitfield_reply_fits(const struct coll_call *call);

/** The position of key number INDEX among the arguments. */
uint32_t coll_key_position(const struct coll_command *command, uint32_t index);

/**
 * With COLL_DONE, it has written one reply and set the changes of the keys. Otherwise run it again:
 *
 * Without `effort`, the run has left no trace, and the next may have other values. It needs all its pages at once.
 * With `effort`, the next run goes on where this one stopped, and needs only the pages that this one asked for. The call, its keys,
 * the bytes that they borrow and `out` must stay as they are until then.
 */
enum coll_status coll_run(struct coll_call *call);

/** About how many bytes CALL holds between two runs, with `out`, but without pages and drafts. */
size_t coll_call_memory(const struct coll_call *call);

/** Gives up an unfinished call and its part of `out`, if any. A write given up after COLL_PAUSED spoils its drafts. Fits CLEANUP. */
void coll_abandon(struct coll_call *call);

#endif
