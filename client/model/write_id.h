/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Names of writes as one word: `t0-client-seq:key`, three numbers in lower-case hexadecimal and the key, whose bytes other than
 * letters, digits and - . / _ ~ are written %xx. The same write always has the same text.
 *
 * A node looks for a write only where it is asked to, so the ID of a strong write also records its place. struct kv_write_id and
 * its text cannot grow, so that lies in bits which mean nothing to nodes. The top two bits of the count (proto/request_id.h) give
 * the enum write_place. For a key, the top 16 bits of `client` are the bucket's code: a small number itself, or else a remainder,
 * which one in 64,511 of the other large numbers shares. Pure.
 */
#ifndef KV_CLIENT_WRITE_ID_H
#define KV_CLIENT_WRITE_ID_H

#include <kv/client.h>

#include "proto/msg.h"

/** Complete enough to be asked about or to be tried again. */
static inline bool write_id_is_set(const struct kv_write_id *id) { return id->client != 0 && id->t0 != 0; }

/** An earlier release's ID has no place, but may seem to after its client's first 2^25 writes. */
enum write_place { WRITE_ANYWHERE, WRITE_IN_TXN = 2, WRITE_IN_BUCKET = 3 };

/** Records the place of the write M in its new ID, which belongs to OWNER. */
void write_id_add_place(struct msg *m, uint64_t owner);

enum write_place write_id_place(const struct kv_write_id *id);

/** For WRITE_IN_BUCKET: whether that may be BUCKET, and its number if the code alone gives it. */
bool write_id_fits_bucket(const struct kv_write_id *id, uint32_t bucket);
bool write_id_bucket(const struct kv_write_id *id, uint32_t *ret_bucket);

#endif
