/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Checks the level available on a live cluster, with the traffic of a shop that goes on through outages.
 *
 * Each shopper is a thread that sends Redis commands to any node that answers. All serve the same customers: mostly the newest, and
 * sometimes any. New ones keep arriving, so a longer outage holds more keys. When all writes have landed, verify_customer.h judges them.
 *
 * Call everything from one thread.
 */
#ifndef KV_CLI_VERIFY_SHOP_H
#define KV_CLI_VERIFY_SHOP_H

#include "cli/ctl/ctl.h"
#include "cli/redis/redis_url.h"
#include "cli/verify/verify_customer.h"
#include "cli/verify/verify_load.h"

struct shopper;

struct verify_shop {
	/* Set by the caller. */
	const struct verify_load *load;
	uint32_t bucket; /* VERIFY_TXN_BUCKET */

	/* Read-only. */
	_Atomic uint64_t done; /* writes that were acknowledged */
	uint64_t missing;      /* of those */
	uint32_t port_count;
	struct error failure; /* after the stop: the last one of a shopper */

	/* Private. */
	struct redis_url *ports;
	struct shopper *shoppers; /* NULL before the start */
	uint32_t shopper_count;
	_Atomic bool stop;
	pthread_mutex_t lock; /* of all below, while the shoppers run */
	struct verify_customer *customers;
	uint32_t customer_count;
	uint64_t visits;
};

/**
 * Finds the Redis ports of the nodes that respond, and takes the login and the TLS files of CTL. There may be none.
 * KV_REFUSED: the password would travel in clear text.
 */
enum kv_status verify_shop_open(struct verify_shop *s, const struct ctl *ctl, struct error *err);

/** Starts a shopper for each client of the load, or for each of its busy keys if those are more. S has a port. */
void verify_shop_start(struct verify_shop *s, uint64_t seed);

/** Works like verify_any_check. */
enum kv_status verify_shop_check(struct verify_shop *s, unsigned wait_ms, bool (*stops)(void), struct verdict *v,
				 struct kv_error *err);

/** This and the following calls accept an S that was never started. */
void verify_shop_stop(struct verify_shop *s);

/** Deletes all keys. Stops at the first error. */
enum kv_status verify_shop_clean(struct verify_shop *s, struct kv_error *err);

void verify_shop_release(struct verify_shop *s);

#endif
