/* SPDX-License-Identifier: Apache-2.0 */
/**
 * A command that writes one key, as bytes: the operand of UPDATE_COLLECTION. It travels to the key's coordinator, which runs it on
 * the present value. The seed travels with it, so every attempt on the same value has the same effect.
 *
 *   u8   flags: 1 the reply is in RESP3; 2 see counts_removals in struct coll_call
 *   u64  seed (little-endian)
 *   a list (encoding.h) of the command's name and its arguments after the key; with COLL_NAMES_KEY, all its arguments
 *
 * Native clients send reads, and commands that can take several keys, in the same form. The latter have their keys in the list too.
 */
#ifndef KV_COLLECTION_OPERAND_H
#define KV_COLLECTION_OPERAND_H

#include "collection/command.h"

/** Appends the arguments, the protocol and the seed of CALL. */
void coll_operand_encode(const struct coll_call *call, struct buf *out);

/** Why the untrusted OPERAND is not a command that writes one key (static storage), or NULL. */
const char *coll_operand_flaw(struct slice operand);

/** The same for a command that reads one key, and for one that can take several. */
const char *coll_operand_read_flaw(struct slice operand);
const char *coll_operand_several_flaw(struct slice operand);

/** Whether COMMAND may change its key number INDEX. */
static inline bool coll_operand_writes(const struct coll_command *command, uint32_t index)
{
	return (command->flags & COLL_WRITES) && (index == 0 || !(command->flags & COLL_STORES));
}

/* The rest takes only an operand without a flaw. */

/** Its enum coll_flag. */
uint32_t coll_operand_flags(struct slice operand);

/** Sets the command, arguments, protocol and seed of CALL. Returns its `argv`, which the caller frees. */
MUST_USE struct slice *coll_operand_decode(struct slice operand, struct coll_call *call);

#endif
