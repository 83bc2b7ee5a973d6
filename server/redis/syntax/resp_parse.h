/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Commands of the Redis protocol: arrays of bulk strings, and inline commands.
 *
 * Parsing has two passes, so that a partial command needs no memory beyond its bytes. resp_parse checks the input as
 * it arrives and resumes where it stopped, which keeps the cost linear however the bytes are cut. resp_split then
 * finds the arguments of a whole command. Pure; any bytes are allowed.
 */
#ifndef KV_SERVER_REDIS_PARSE_H
#define KV_SERVER_REDIS_PARSE_H

#include "base/slice.h"

enum resp_verdict {
	RESP_INCOMPLETE, /* call again with the same bytes and more */
	RESP_PARSED,
	RESP_MALFORMED, /* the stream cannot be followed any further */
};

/** Zero it before each command. */
struct resp_parser {
	size_t size;          /* bytes checked; with RESP_PARSED, the size of the command */
	size_t expected_size; /* with RESP_INCOMPLETE: the command has at least so many bytes */
	uint32_t count;       /* arguments; 0 with RESP_PARSED is an empty command, which gets no reply */
	uint32_t seen;        /* private */
	char why[64];         /* with RESP_MALFORMED: what follows "Protocol error: " */
};

/** Checks the command at the start of INPUT. GUEST applies the lower limits for a client that has yet to log in. */
enum resp_verdict resp_parse(struct resp_parser *p, struct slice input, bool guest);

/** Guesses, without checking the syntax, the first two arguments of the array that INPUT begins with. They lie within INPUT. */
bool resp_glance(struct slice input, struct slice *ret_name, struct slice *ret_key);

/** Finds the COUNT arguments of a parsed command. They point into COMMAND, where inline ones are unquoted in place. */
void resp_split(uint8_t *command, size_t size, uint32_t count, struct slice *ret_args);

#endif
