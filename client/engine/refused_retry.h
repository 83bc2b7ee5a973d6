/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Settles a strong write that a quota or a rate limit has refused after an attempt that may have taken effect.
 *
 * For example, an append loses its ballot to a rival, whose write fills the bucket. The next attempt is refused, which says nothing about
 * the first. So the library asks for the outcome, as kv_outcome does. If that is "not applied", the write ends with the refusal. Otherwise, or
 * if the question fails, it ends in doubt.
 *
 * The question is a request of its own, owned by this file. The write is PAUSED meanwhile, so later writes of its key keep their order.
 * I/O thread only.
 */
#ifndef KV_CLIENT_ENGINE_REFUSED_RETRY_H
#define KV_CLIENT_ENGINE_REFUSED_RETRY_H

#include "client/engine/request.h"

/** R is in no list, and gets no try after the answer A. True if it needs the question: this file then ends R. */
MUST_USE bool refused_retry_start(struct request *r, const struct answer *a);

/** R has ended. So does its question, if one is in flight. */
void refused_retry_cancel(struct request *r);

#endif
