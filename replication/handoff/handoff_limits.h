/* SPDX-License-Identifier: Apache-2.0 */
/** Limits and time-outs of hinted handoff. */
#ifndef KV_REPLICATION_HANDOFF_HANDOFF_LIMITS_H
#define KV_REPLICATION_HANDOFF_HANDOFF_LIMITS_H

#include "base/types.h"

#define HINT_KEYS_MAX        1000000u           /* a target; beyond it the partition is marked dirty instead */
#define HINT_REPLAY_DELAY_US (1 * USEC_PER_SEC) /* after the target came up, plus as much jitter */
#define HINT_GRANT_MIN       32u                /* a sender's page, however many share the receiver */
#define HINT_READS_MAX       64u                /* records being read for a target */
#define HINT_PACE_SHORT_MS   5u     /* until a sender that has used up its share asks for credit again */
#define HINT_PACE_MS         100u   /* the same after a refusal */
#define HINT_PACE_LONG_MS    300u   /* and while the receiver has many writes to rescue */
#define HINT_PACE_MAX_MS     10000u /* and the longest a receiver may put it off */
#define HINT_PASS_US         (1 * USEC_PER_SEC) /* between passes that leave something undelivered */
#define HINT_HAND_US         (1 * USEC_PER_SEC) /* between two tries to hand on what a node that is down is owed */

#endif
