/* SPDX-License-Identifier: Apache-2.0 */
/**
 * What a holder makes of a request (holder.h). The key shows its last held write, or else this node's copy.
 *
 * A native update is evaluated here, by model/write.h. The Redis port evaluates its commands by itself, and sends their result and
 * change as a HOLD, on condition that the key still shows what they read. Either way the change joins the key's held write
 * (model/merge.h), or begins a second one if the first may have been sent.
 */
#ifndef KV_REPLICATION_HELD_HOLDER_WRITE_H
#define KV_REPLICATION_HELD_HOLDER_WRITE_H

#include "replication/held/held_store.h"

struct holder_answer {
	struct msg_result result; /* may be sent once the key is durable */
	struct blob *bytes;       /* its value; the caller owns the reference */
	bool has_written;
};

/** Carries out M, which has a time and an ID if it writes. COPY has no lock, and is NULL if K has a row or this node is no replica. */
void holder_write_serve(struct node_core *core, struct held_key *k, const struct record *copy, const struct msg *m,
			struct holder_answer *ret);

/** The same for the put or delete REC. */
void holder_write_blindly(struct node_core *core, struct held_key *k, const struct record *copy,
			  const struct record *rec, struct holder_answer *ret);

#endif
