/* SPDX-License-Identifier: Apache-2.0 */
/** The invariants of the Paxos acceptor (acceptor.h). replication/invariants.h says how they are checked. */
#ifndef KV_REPLICATION_REPLICA_ACCEPTOR_INVARIANTS_H
#define KV_REPLICATION_REPLICA_ACCEPTOR_INVARIANTS_H

#include "replication/core/core.h"

enum { ACCEPTOR_KEYS_SEEN = 64 };

/** What earlier checks have seen of some keys. All private. */
struct acceptor_past {
	struct key_seen {
		uint64_t hash;
		uint64_t row_epoch;    /* a replica that leaves and joins again starts afresh */
		struct version stored; /* the record's version */
		struct version bar;    /* it has promised, stored or sealed this much */
		uint64_t fence;
	} keys[ACCEPTOR_KEYS_SEEN];
};

/** Looks at the keys that were used last. */
const char *acceptor_broken_invariant(struct node_core *core, struct acceptor_past *past);

#endif
