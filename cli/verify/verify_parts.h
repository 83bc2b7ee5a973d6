/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The parts of kvctl verify that run beside its load: ordered scans, watches, transactions, writes with acks=any and Redis
 * commands at level available. A part that the cluster or the user's grants do not allow is skipped, with the reason. The last
 * one is left out in silence where no client could use it: without a Redis port.
 *
 * Transactions need a named bucket with strong writes. A cluster can only ever drop a limited number of buckets, so all runs
 * share one, VERIFY_TXN_BUCKET, each under its own key prefix. The first run creates it.
 *
 * Main thread.
 */
#ifndef KV_CLI_VERIFY_PARTS_H
#define KV_CLI_VERIFY_PARTS_H

#include "cli/verify/verify_any.h"
#include "cli/verify/verify_scan.h"
#include "cli/verify/verify_shop.h"
#include "cli/verify/verify_transfers.h"
#include "cli/verify/verify_watch.h"

enum verify_part_kind {
	VERIFY_PART_SCANS,
	VERIFY_PART_WATCHES,
	VERIFY_PART_TXNS,
	VERIFY_PART_ANY,
	VERIFY_PART_SHOP,
	VERIFY_PARTS
};

struct verify_part {
	const char *check; /* the checker's name */
	const char *what;  /* "ordered scans" */
	const char *field; /* of the JSON report, for `count` */
	uint64_t count;    /* of pages, events, committed transactions or acknowledged writes */
	bool checked;
	struct buf skipped; /* the reason; empty: it runs */
};

struct verify_parts {
	struct verify_part parts[VERIFY_PARTS]; /* read-only */
	struct buf detail;                      /* read-only: lines that explain a violation */
	bool has_transfers;                     /* read-only: they were started, so their keys may exist */
	struct verify_load *load;
	struct kv_client *client;
	struct verify_scan scan;
	struct verify_watch watch;
	struct verify_transfers transfers;
	struct verify_any any;
	struct verify_shop shop;
};

/** Prepares each part, or notes why it is skipped. LOAD is open and has not started. Both are borrowed until the release. */
void verify_parts_open(struct verify_parts *p, struct verify_load *load, const struct ctl *ctl, uint64_t seed);

/** Start and stop them with the load, and call verify_parts_step every few milliseconds in between. */
void verify_parts_start(struct verify_parts *p, uint64_t seed);
void verify_parts_step(struct verify_parts *p);
void verify_parts_stop(struct verify_parts *p);

/**
 * After the load's closing reads: runs the checkers, and fills V on a violation. Returns an error if the cluster did not let a
 * part finish, unless a node is lost, which makes the part count as skipped. STOPS ends waiting early.
 */
enum kv_status verify_parts_check(struct verify_parts *p, bool (*stops)(void), struct verdict *v,
				  struct kv_error *err);

/** Deletes the keys of the parts. Stops at the first error. */
enum kv_status verify_parts_clean(struct verify_parts *p, struct kv_client *client, struct kv_error *err);

/** Accepts a zeroed P. */
void verify_parts_release(struct verify_parts *p);

#endif
