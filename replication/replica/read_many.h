/* SPDX-License-Identifier: Apache-2.0 */
/**
 * READ_MANY: one core's copies of several keys at one instant, for txn/batch_read.h. proto/peer.proto has the format.
 *
 * It is served from memory and never waits. A copy counts only if it is durable, strong and unlocked. Any other fails the whole request,
 * or if the sender allows that, leaves a *gap* in the reply.
 */
#ifndef KV_REPLICATION_REPLICA_READ_MANY_H
#define KV_REPLICATION_REPLICA_READ_MANY_H

#include "base/bytes.h"
#include "replication/core/core.h"
#include "replication/model/record.h"
#include "replication/replica/replica_limits.h"

/** The bits of a request's `delta`. */
enum read_many_wish {
	READ_MANY_GAPS = 1,
	READ_MANY_OFFERS = 2, /* a reply that has waited for the disk is to carry offers (offer.h) */
};

/** The value of a request or a reply. */
struct read_many_list {
	struct reader in; /* check in.failed */
	bool has_offers;  /* each entry is followed by one, which may be none */
};

/** Begins an empty LIST whose entries have offers. */
void read_many_begin_offers(struct buf *list);
void read_many_append_offer(struct buf *list, const struct msg_offer *offer);

/** Adds a key to the value of a request. */
void read_many_append_key(struct buf *keys, uint32_t bucket, struct slice key, bool want_value);

/** A weak REC makes a gap. */
void read_many_append_copy(struct buf *copies, const struct record *rec, struct slice value);

/** Borrows BYTES, as does all that is taken from the list. */
struct read_many_list read_many_open(struct slice bytes);

/** Sets the bucket, the key, want_value and the offer of RET. False if the entry is malformed. */
MUST_USE bool read_many_take_key(struct read_many_list *keys, struct msg_replica *ret);

/** The next copy, with only what a read returns. It is weak if it is a gap. */
struct record read_many_take_copy(struct read_many_list *copies, struct msg_offer *ret_offer);

/**
 * Appends the value of the reply to M, a request of FROM, to the empty COPIES. They are incomplete unless it returns KV_OK.
 * KV_CONFLICT means that a key is being written, so that another try may soon succeed. WISHES stand for those of M.
 */
enum kv_status read_many_serve(struct node_core *core, node_id from, const struct msg *m, unsigned wishes,
			       struct buf *copies);

#endif
