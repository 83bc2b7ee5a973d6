/* SPDX-License-Identifier: Apache-2.0 */
/**
 * A message that outlives the memory it borrows from, on its way to another shard or to a later turn of the loop.
 *
 * Encoding is the one deep copy of a message, but a frame lacks what is not on the wire. A parcel therefore keeps the struct msg_local
 * of a request or result beside the frame. A zeroed parcel is empty. It belongs to one thread at a time.
 */
#ifndef KV_SERVER_PARCEL_H
#define KV_SERVER_PARCEL_H

#include "proto/codec.h"

struct parcel {
	struct buf frame;
	struct msg_local local;
};

/** Replaces the content of P with a copy of M. Errors are those of codec_encode, and leave P empty. */
enum kv_status parcel_pack(struct parcel *p, const struct msg *m);

/** P must not be empty. *RET borrows from P and from ARENA, whose limit this sets. */
void parcel_open(const struct parcel *p, struct arena *arena, struct msg *ret);

/** For a caller that has decoded a parcel's frame into M by itself. */
void parcel_give_local(struct msg *m, const struct msg_local *local);

void parcel_release(struct parcel *p);

#endif
