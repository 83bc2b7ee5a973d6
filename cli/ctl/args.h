/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The values of the flags (cli/ctl/flag_table.h) that one run of a command was given.
 *
 * A value comes from the flag, else from the environment (KVCTL_<FLAG>, where the table allows it), else from the context
 * (cli/ctl/context.h), else it is the default.
 * Flags that are part of one request, such as --ttl, have no variable: a forgotten one would change what is written. A command
 * refuses to run while such a variable is set (cli/ctl/conflicts.h).
 */
#ifndef KV_CLI_ARGS_H
#define KV_CLI_ARGS_H

#include "cli/ctl/flag_types.h"

enum args_origin {
	ARGS_ABSENT,
	ARGS_INHERITED, /* from the context or the flags of the shell */
	ARGS_VARIABLE,  /* from the environment */
	ARGS_TYPED,     /* on the command line */
	ARGS_REPEATED,  /* there more than once; the last one counts */
};

#define ARGS_FIELD(id, type, field, ...) flag_type_##type field;
#define ARGS_NO_FIELD(...)

/** Strings are borrowed from argv or the environment. */
struct args {
	enum args_origin origins[FLAG_COUNT];
	const char *texts[FLAG_COUNT];    /* of the values that were given; NULL: of flags without */
	const char *replaced[FLAG_COUNT]; /* an earlier, different text of a flag that was repeated; or NULL */
	int after_dashes;                 /* the number of operands that follow -- */
	int before_last_flag;             /* and of those that some flag follows */
	char level_words[32];             /* "bounded 2000", if that was given as two words */

	FLAG_TABLE(ARGS_FIELD, ARGS_NO_FIELD)

	/* Where the table's PART rows store. */
	uint32_t bucket;
	const char *bucket_name; /* NULL: none, or ctl_find_bucket has replaced it with its number */
	enum kv_level level;
	uint32_t staleness_ms;  /* with KV_LEVEL_BOUNDED */
	const char *if_value;   /* NULL: none; otherwise if_hash is its hash */
	uint32_t share, shares; /* from 1; both 0: not given */
	uint32_t ratio_put, ratio_get;
	struct kv_bucket_policy policy; /* the parts that kvctl bucket set can change */
	struct rows_options rows;
};

#undef ARGS_FIELD
#undef ARGS_NO_FIELD

static inline bool args_given(const struct args *args, enum flag flag)
{
	return args->origins[flag] != ARGS_ABSENT;
}

static inline bool args_repeated(const struct args *args, enum flag flag)
{
	return args->origins[flag] == ARGS_REPEATED;
}

static inline bool args_typed(const struct args *args, enum flag flag)
{
	return args->origins[flag] == ARGS_TYPED || args_repeated(args, flag);
}

/** Whether args_parse takes FLAG: it is in the list ALLOWED, or it is --help. */
bool args_accepts(const enum flag *allowed, enum flag flag);

/** The defaults, and nothing given. */
void args_init(struct args *args);

/**
 * Takes the flags of the list ALLOWED out of argv[1..], moving the operands to its end, and returns the index of the first
 * operand; with LEADING it stops at the first operand. Negative numbers are operands or values. 0 after a mistake, with
 * a message in WHY.
 */
int args_parse(struct args *args, int argc, char **argv, const enum flag *allowed, bool leading, struct buf *why);

/** Sets a flag as the command line does. False after a mistake, with a message in WHY. */
MUST_USE bool args_type(struct args *args, enum flag flag, const char *text, struct buf *why);

/** Sets a flag that is not given, as the environment or a context does. NULL, or what is allowed instead of TEXT. */
MUST_USE const char *args_default(struct args *args, enum flag flag, const char *text);

/** Sets what is in ALLOWED, not given, and has a variable. False after a mistake, with a message in WHY. */
MUST_USE bool args_environment(struct args *args, const enum flag *allowed, struct buf *why);

#endif
