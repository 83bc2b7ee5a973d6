/* SPDX-License-Identifier: Apache-2.0 */
/**
 * A transaction of verify/serial.h as a request, and a response as the history has it.
 */
#ifndef KV_SIM_TXN_REQUEST_H
#define KV_SIM_TXN_REQUEST_H

#include "proto/msg.h"
#include "verify/serial_plan.h"

/* The bucket with strong writes. Its number is beyond those that tests/sim/workload/catalog.c gives out. */
#define SIM_TXN_BUCKET (BUCKET_PICKED_FIRST + 0x10000u)

/** A message and the memory that it points to. Keys are named as in tests/sim/workload/value.h, so that aimed faults hit them. */
struct sim_txn_request {
	struct msg m;
	struct txn_step steps[SERIAL_STEPS_MAX];
	char keys[SERIAL_STEPS_MAX][16];
	struct buf values[SERIAL_STEPS_MAX];
};

/** Fills all but the request ID, the times and the attempt. With ASK, it is the request for the outcome of TXN. */
void sim_txn_request_init(struct sim_txn_request *r, const struct serial_history *h, uint32_t txn, bool ask);
void sim_txn_request_release(struct sim_txn_request *r);

/** Records a response that is certain: success, or a failed condition. Fills V if it is malformed. */
void sim_txn_record(struct serial_history *h, uint32_t txn, const struct msg_result *r, struct verdict *v);

#endif
