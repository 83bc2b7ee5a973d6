/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Replies that are numbers in text, packed into the 8 bytes that a record keeps of a result.
 *
 * The problem: XADD replies "$15\r\n1798900000000-3\r\n". If its coordinator dies before it responds, a retry has only those 8 bytes,
 * and a pipeline has hundreds of such retries.
 *
 * The top byte is a tag, which continues those of model/write.h and names the framing. The other 56 bits hold one of these:
 *
 *   - a stream ID: 42 bits of milliseconds, above 14 bits of sequence number;
 *   - up to 14 characters of a decimal number, 4 bits each, from the lowest bits up;
 *   - an array of 1 to 28 integers and nulls, as BITFIELD returns. The tag gives their number, and each gets an equal part of the bits.
 *
 * A node that does not know a tag reports that the reply is lost, as if it had not been kept. So a new tag needs no feature level.
 *
 * The caller owns all buffers, and nothing fails.
 */
#ifndef KV_REPLICATION_OP_PAXOS_PACKED_REPLY_H
#define KV_REPLICATION_OP_PAXOS_PACKED_REPLY_H

#include "base/buf.h"

/** False unless packed_reply_decode would give back exactly REPLY, which is in the Redis protocol or a bare number. */
MUST_USE bool packed_reply_encode(struct slice reply, uint64_t *ret);

/** Appends the reply to OUT. False if RESULT has none of these tags. */
MUST_USE bool packed_reply_decode(uint64_t result, struct buf *out);

#endif
