/* SPDX-License-Identifier: Apache-2.0 */
/** A row of the command table. Its flags say what a command is and may do; nothing else tells commands apart. */
#ifndef KV_SERVER_REDIS_COMMAND_H
#define KV_SERVER_REDIS_COMMAND_H

#include "server/redis/syntax/resp_limits.h"

struct resp_call;

enum resp_command_flag {
	RESP_READ = 1 << 0,           /* only reads the selected bucket */
	RESP_WRITE = 1 << 1,          /* may change it */
	RESP_ALONE = 1 << 2,          /* a barrier: see resp_session.h */
	RESP_GUEST = 1 << 3,          /* allowed before a login */
	RESP_IN_MULTI = 1 << 4,       /* runs at once after MULTI */
	RESP_QUEUES = 1 << 5,         /* has no keys and can reply at once, so EXEC can run it */
	RESP_IN_SCRIPT = 1 << 6,      /* the same for a script */
	RESP_SUBSCRIBED = 1 << 7,     /* allowed while a RESP2 connection has subscriptions */
	RESP_SETS = 1 << 8,           /* affects later commands, so it waits for the catalog as they do */
	RESP_REHEARSES = 1 << 9,      /* later commands of an EXEC depend on it: see resp_call.rehearsal */
	RESP_PUBLISHES = 1 << 10,     /* in a transaction it is rehearsed, and sends its message after the commit */
	RESP_TRANSACTS = 1 << 11,     /* needs a bucket with transactions */
	RESP_SCRIPT = 1 << 12,        /* runs a script; its third argument counts its keys */
	RESP_BY_SHA = 1 << 13,        /* names that script by its SHA-1 */
	RESP_WATCHES = 1 << 14,       /* adds conditions to the next EXEC */
	RESP_COMMITS = 1 << 15,       /* runs the commands that MULTI has queued */
	RESP_ALL_KEYS = 1 << 16,      /* goes through the whole bucket */
	RESP_ADMIN = 1 << 17,         /* needs the role admin */
	RESP_SHARDED = 1 << 18,       /* is about shard channels */
	RESP_PATTERNS = 1 << 19,      /* is about patterns of channels */
	RESP_BLOCKS = 1 << 20,        /* may wait for its keys: see resp_block.h */
	RESP_SUBCOMMAND = 1 << 21,    /* its key follows a subcommand */
	RESP_ADDS_NONE = 1 << 22,     /* a write that cannot create a key */
	RESP_ONE_KEY_FIXED = 1 << 23, /* whatever its key step says, only its first argument is always a key */
	RESP_TWO_KEYS = 1 << 24,      /* likewise the first two */
	RESP_COUNTS_KEYS = 1 << 25,   /* its keys follow their number */
	RESP_DELETES = 1 << 27,       /* deletes its arguments, and replies how many existed */
	RESP_WRAPS = 1 << 28,    /* its function turns the call into that of another command, before any check */
	RESP_MONITORS = 1 << 29, /* a Sentinel has it, as it has those with RESP_GUEST or RESP_SUBSCRIBED */
	RESP_BLOCKING_POP = RESP_BLOCKS | RESP_ALONE | RESP_WRITE | RESP_TRANSACTS,
};

struct resp_command {
	const char *name;
	void (*run)(struct resp_call *call);
	int arity; /* counts the name; -N is at least N */
	int key_step; /* -1 without keys, 0 for one key; otherwise the arguments are keys (1), or keys and values (2) */
	uint32_t flags;
};

static inline bool resp_command_has_keys(const struct resp_command *row) { return row->key_step >= 0; }

/** The position of the first key. */
static inline uint32_t resp_command_first_key(const struct resp_command *row)
{
	return row->flags & RESP_SUBCOMMAND ? 2 : 1;
}

static inline bool resp_command_allows(const struct resp_command *row, uint32_t argc)
{
	if (argc > 1 + RESP_KEYLESS_ARGS_MAX && !resp_command_has_keys(row))
		return false;
	return row->arity > 0 ? argc == (uint32_t)row->arity : argc >= (uint32_t)-row->arity;
}

#endif
