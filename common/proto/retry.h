/* SPDX-License-Identifier: Apache-2.0 */
/**
 * What may be tried again, how soon, and how often in total. Pure: no clock, no I/O. One thread.
 *
 *   what happened                                    reads   eventual writes   strong writes     without an id
 *   not sent (no connection)                         yes     yes               yes               yes
 *   sent, connection lost or no answer               yes     yes, same write   yes, same write   no: in doubt
 *   refused, nothing changed (see retry_answer)      yes     yes               yes               yes
 *   answered in doubt, or a failure of that node     yes     yes, same write   yes, same write   no
 *   anything else                                    no      no                no                no
 *
 * A strong write is looked up by its id before it is carried out a second time, and an eventual one has the same version each time.
 * So another node may settle what one left in doubt.
 */
#ifndef KV_PROTO_RETRY_H
#define KV_PROTO_RETRY_H

#include "base/rng.h"
#include "proto/msg.h"

/** What sending a request a second time means. */
enum retry_safety {
	RETRY_READ,  /* nothing */
	RETRY_SAME,  /* the same write: its version is fixed in the request */
	RETRY_FOUND, /* the same write: nodes find it by its id */
	RETRY_ONCE,  /* perhaps a second effect */
};

static inline enum retry_safety retry_safety_of_write(enum msg_level level)
{
	return level == LEVEL_STRONG ? RETRY_FOUND : RETRY_SAME;
}

/** The t0 of a new write: the cluster's clock, but above FLOOR, the greatest time that its client has used or seen. */
static inline hlc_t write_time(hlc_t now, hlc_t floor) { return MAX(now, floor + 1); }

/** True if RESULT is the stored outcome of its write, and so holds for every try. */
static inline bool retry_is_decided(const struct msg_result *result)
{
	return status_class(result->status) == STATUS_DONE || result->txn.failed > 0 ||
	       result->update.refusal != REFUSAL_NONE;
}

/** After a request was sent and its connection was lost, or no answer came in time. */
static inline bool retry_unanswered(enum retry_safety safety) { return safety != RETRY_ONCE; }

/** True of a refusal that only says that others were quicker: no failure, so it counts neither as a try nor against the
 *  budget, and the same node is as good as another. */
static inline bool retry_is_contention(enum kv_status status, bool in_doubt)
{
	return status == KV_CONFLICT && !in_doubt;
}

/** After an answer. IN_DOUBT as the node said. */
bool retry_answer(enum retry_safety safety, enum kv_status status, bool in_doubt);

/** Random pause before try number TRY (1 is the first retry): up to 20 ms doubled each time, at most 1 s, and no less
 *  than AT_LEAST_MS, which a node asked for. */
usec_t retry_pause_us(struct rng *rng, uint32_t try, uint32_t at_least_ms);

/**
 * Keeps retries a small part of the traffic while the cluster is in trouble: failures take a token, successes give a tenth
 * back, and retries stop while half or less are left. The other half covers one full window, so that
 * losing one node does not use it up. Time refills it too, or a quiet client would never retry again after an outage.
 */
struct retry_budget {
	uint32_t tenths_max; /* read-only */
	uint32_t tenths;     /* private */
	usec_t refilled_us;  /* private */
};

/** WINDOW: failures in a row that may all be retried. */
void retry_budget_init(struct retry_budget *b, uint32_t window);
void retry_budget_succeeded(struct retry_budget *b);
void retry_budget_failed(struct retry_budget *b);

/** Adds what the time up to NOW_US has earned: all of the budget in 20 s. */
void retry_budget_refill(struct retry_budget *b, usec_t now_us);

static inline bool retry_budget_allows(const struct retry_budget *b) { return b->tenths > b->tenths_max / 2; }

#endif
