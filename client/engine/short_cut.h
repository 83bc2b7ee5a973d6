/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The policy of a read that only saves others, which are sent if it fails. It has to leave them time, and must not make them repeat its work.
 *
 * For example, one request asks for 100 values, with a timeout of 1.4 s. If its node is silent for 0.35 s, it ends, and the gets have
 * 1 s. If the values are crossing a slow link by then, it goes on, because the gets would only wait behind them and fetch them again.
 *
 * So it ends at the first refusal, and after a quarter of its timeout without progress (progress.h). Once its copy has failed (hedge.h), the
 * bytes that a lagging node sends for other requests are no progress. I/O thread only.
 */
#ifndef KV_CLIENT_ENGINE_SHORT_CUT_H
#define KV_CLIENT_ENGINE_SHORT_CUT_H

#include "client/engine/request.h"

extern const struct request_policy request_policy_short_cut;

#endif
