/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Runs the transactions of verify/serial_plan.h on a live cluster and records them for check_serial.
 *
 * Each client is a thread with one request in flight. Some requests get a deadline that may be too short. A transaction in doubt
 * is retried under its request ID through another connection, or its outcome is asked for.
 *
 * Call everything from one thread.
 */
#ifndef KV_CLI_VERIFY_TRANSFERS_H
#define KV_CLI_VERIFY_TRANSFERS_H

#include <kv/client.h>
#include <pthread.h>

#include "verify/serial_plan.h"

#define VERIFY_TRANSFER_CLIENTS_MAX 4u
#define VERIFY_TRANSFER_PREFIX_SIZE 16

struct verify_transfers;

struct verify_transfer_client {
	struct verify_transfers *all;
	struct kv_client *kv; /* borrowed */
	pthread_t thread;
	struct rng rng;
	uint64_t usual_us; /* what a transaction has taken lately */
};

struct verify_transfers {
	/* Set by the caller, along with the `kv` of each client. */
	struct verify_transfer_client clients[VERIFY_TRANSFER_CLIENTS_MAX];
	uint32_t client_count;
	uint32_t bucket; /* with strong writes */
	uint32_t timeout_ms;
	char prefix[VERIFY_TRANSFER_PREFIX_SIZE]; /* of all keys; no key may have it yet */

	_Atomic uint64_t committed; /* read-only: transactions of several steps that wrote */
	_Atomic bool stop;          /* private */

	pthread_mutex_t lock;          /* of all below while the clients run */
	struct serial_history history; /* read-only afterwards */
	struct serial_plan plan;
	struct kv_write_id *ids; /* by transaction: the request ID of one in doubt */
	struct kv_error refused; /* an error that no retry can fix, which stopped the clients; KV_OK: none */
};

/** Starts the clients. Each sends at least a few transactions, however soon it is stopped. */
void verify_transfers_start(struct verify_transfers *t, uint64_t seed);

/** Waits for the requests in flight and ends the clients. */
void verify_transfers_stop(struct verify_transfers *t);

/** Asks for the outcome of everything in doubt, and reads all keys. It may be called again after an error. */
enum kv_status verify_transfers_close(struct verify_transfers *t, struct kv_error *err);

/** Deletes all keys. Stops at the first error. */
enum kv_status verify_transfers_clean(struct verify_transfers *t, struct kv_client *client, struct kv_error *err);

/** Only after verify_transfers_stop. */
void verify_transfers_release(struct verify_transfers *t);

#endif
