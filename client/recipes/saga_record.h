/* SPDX-License-Identifier: Apache-2.0 */
/**
 * A saga as it is stored.
 *
 *   kv-saga/TYPE/state/ID   the record
 *   kv-saga/TYPE/lease/ID   the lease of the worker that runs it, also under its near name (saga_lease.h)
 *
 * A record is "kv-saga" and the format, a byte 1; state, step, step count and failed step in a byte each; attempts
 * (4 bytes); started_ms and step_ms (8 each); then input, failure, error, and each step's name and output, each after
 * its size (4 bytes). Integers are little-endian. Texts include their NUL.
 *
 * Release 0.11.0 accepts no further field, so two facts about its workers are stored in other ways:
 *
 *   - A *barred* record has SAGA_BAR after the name of its first step. They refuse it as a saga with other steps.
 *   - They give an unfinished record RECIPE_TTL_MS_MAX, and this release SAGA_TTL_MS. So the expiry tells who has written it last.
 */
#ifndef KV_CLIENT_RECIPES_SAGA_RECORD_H
#define KV_CLIENT_RECIPES_SAGA_RECORD_H

#include "client/recipes/common.h"

#define SAGA_PREFIX "kv-saga/"
#define SAGA_STATE  "/state/"
#define SAGA_LEASE  "/lease/"
#define SAGA_BAR    " \x7f(in use by a newer release)"
#define SAGA_TTL_MS (RECIPE_TTL_MS_MAX / 2)

/** Appends the key of that KIND, SAGA_STATE or SAGA_LEASE. KV_INVALID: TYPE or ID is not a valid name. */
enum kv_status saga_key(struct buf *out, const char *type, const char *kind, const char *id, struct kv_error *err);

/** KV_INVALID unless NAME, which may be NULL, has a valid size. WHAT says what it names. */
enum kv_status saga_check_name(const char *name, const char *what, struct kv_error *err);

/** Appends the record of SAGA. Its type, ID and worker are not part of it. */
void saga_encode(struct buf *out, const struct kv_saga *saga, bool is_barred);

/** Makes a saga, for kv_saga_free, of copies of a record's KEY and VALUE. KV_CORRUPT: they are not a record's. */
enum kv_status saga_decode(struct kv_slice key, struct kv_slice value, struct kv_saga **ret_saga,
			   struct kv_error *err);

/** The record of a decoded saga has VERSION, and expires at EXPIRES_MS. */
void saga_set_expiry(struct kv_saga *saga, struct kv_version version, uint64_t expires_ms);

/** Of a decoded saga that is unfinished and whose expiry is set: false if no worker of 0.11.0 can be in one of its steps. */
bool saga_may_have_old_worker(const struct kv_saga *saga);

/** Of a decoded saga. */
bool saga_is_barred(const struct kv_saga *saga);

/** Sets the worker of a decoded saga. */
void saga_set_worker(struct kv_saga *saga, struct kv_slice worker);

/** Reads and decodes the record at KEY. RET_VERSION may be NULL. */
enum kv_status saga_read(const struct site *site, struct kv_slice key, struct kv_saga **ret_saga,
			 struct kv_version *ret_version, struct kv_error *err);

static inline bool saga_is_finished(const struct kv_saga *saga)
{
	return saga->state == KV_SAGA_COMPLETED || saga->state == KV_SAGA_COMPENSATED;
}

/** CLEANUP helper. */
static inline void saga_free_ptr(struct kv_saga **saga) { kv_saga_free(*saga); }

#endif
