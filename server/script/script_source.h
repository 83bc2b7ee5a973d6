/* SPDX-License-Identifier: Apache-2.0 */
/** What can be known of a script without compiling it: its SHA-1 and its #!lua line. Pure functions. */
#ifndef KV_SERVER_SCRIPT_SOURCE_H
#define KV_SERVER_SCRIPT_SOURCE_H

#include "base/buf.h"

#define SCRIPT_SHA_SIZE 40u

/** Writes the SHA-1 of BYTES in lower-case hexadecimal, and a NUL. */
void script_sha1(struct slice bytes, char ret[SCRIPT_SHA_SIZE + 1]);

struct script_source {
	struct slice
		body; /* borrowed: the Lua code, with the line break of the #!lua line, so that lines count right */
	bool has_shebang;
	bool no_writes; /* Redis's other flags are accepted and mean nothing here */
};

/** False if the #!lua line is wrong; then Redis's error reply is appended to ERROR. */
MUST_USE bool script_source_parse(struct slice source, struct buf *error, struct script_source *ret);

#endif
