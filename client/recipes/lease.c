/* SPDX-License-Identifier: Apache-2.0 */
#include "client/recipes/lease.h"

#include <signal.h>
#include <unistd.h>

#include "base/clock.h"

void lease_init(struct lease *l, const struct site *site, struct kv_slice key, struct kv_slice value,
		uint64_t ttl_ms)
{
	KV_ASSERT(ttl_ms >= KV_LEASE_TTL_MS_MIN && ttl_ms <= RECIPE_TTL_MS_MAX);
	*l = (struct lease){.site = *site, .ttl_ms = ttl_ms, .process = getpid()};
	buf_append(&l->key, key.data, key.size);
	if (buf_try_reserve(&l->value, value.size))
		buf_append(&l->value, value.data, value.size);
	pthread_condattr_t monotonic;
	pthread_condattr_init(&monotonic);
	pthread_condattr_setclock(&monotonic, CLOCK_MONOTONIC);
	pthread_cond_init(&l->wake, &monotonic);
	pthread_condattr_destroy(&monotonic);
	pthread_mutex_init(&l->mutex, NULL);
}

/** In a child the thread does not exist, and may have left the mutex locked. */
static bool is_inherited(const struct lease *l) { return l->process != getpid(); }

/** The caller has the mutex. */
static uint64_t remaining_ms(const struct lease *l)
{
	usec_t now_us = clock_boot_us();
	return now_us >= l->until_us ? 0 : (l->until_us - now_us) / USEC_PER_MSEC;
}

uint64_t lease_remaining_ms(struct lease *l)
{
	if (is_inherited(l))
		return 0;
	pthread_mutex_lock(&l->mutex);
	uint64_t ms = remaining_ms(l);
	pthread_mutex_unlock(&l->mutex);
	return ms;
}

/* ---- Writes -------------------------------------------------------------------------------------------------- */

static void applied(struct lease *l, struct kv_version version, usec_t until_us)
{
	bool acquired = l->first.hlc == 0;
	if (acquired)
		l->first = version;
	l->version = version;
	pthread_mutex_lock(&l->mutex);
	if (acquired || remaining_ms(l) > 0)
		l->until_us = until_us;
	pthread_mutex_unlock(&l->mutex);
}

/** Resolves a write in doubt. If its outcome has expired, the condition of the next write decides. */
static enum kv_status settle(struct lease *l, const struct kv_options *options, struct kv_error *err)
{
	CLEANUP(kv_item_release) struct kv_item item = {0};
	enum kv_write_outcome outcome;
	if (!l->doubtful)
		return KV_OK;
	enum kv_status status =
		kv_outcome(l->site.client, options, recipe_slice(&l->key), &l->doubt, &outcome, &item, err);
	if (status != KV_OK)
		return status;
	l->doubtful = false;
	if (outcome == KV_WRITE_COMMITTED)
		applied(l, item.version, l->doubt_until_us);
	return KV_OK;
}

/** Creates or renews the key. */
static enum kv_status put(struct lease *l, struct kv_options options, struct kv_item *ret_item,
			  struct kv_error *err)
{
	KV_ASSERT(!l->doubtful);
	usec_t until_us = clock_boot_us() + (l->ttl_ms - LEASE_GUARD_MS) * USEC_PER_MSEC;
	options.ttl_ms = l->ttl_ms;
	options.if_absent = l->first.hlc == 0;
	options.expected = options.if_absent ? NULL : &l->version;
	enum kv_status status =
		kv_put(l->site.client, &options, recipe_slice(&l->key), recipe_slice(&l->value), ret_item, err);
	if (status == KV_OK)
		applied(l, ret_item->version, until_us);
	if (status == KV_OK || !err->in_doubt)
		return status;
	l->doubtful = true;
	l->doubt = err->write;
	l->doubt_until_us = until_us;
	return err->status = KV_IN_DOUBT;
}

/* ---- Renewal ------------------------------------------------------------------------------------------------- */

/** A request ends with the lease at the latest, so that on_lost is not late. */
static struct kv_options renewal_options(struct lease *l)
{
	struct kv_options options = site_options(&l->site);
	uint64_t usual_ms =
		options.timeout_ms ? options.timeout_ms : MIN(l->ttl_ms / 3, (uint64_t)LEASE_REQUEST_MS_MAX);
	uint64_t left_ms = lease_remaining_ms(l) + 1;
	options.timeout_ms = (uint32_t)MIN(usual_ms, left_ms);
	return options;
}

static enum kv_status renew(struct lease *l, struct kv_error *err)
{
	CLEANUP(kv_item_release) struct kv_item item = {0};
	struct kv_options options = renewal_options(l);
	enum kv_status status = settle(l, &options, err);
	return status == KV_OK ? put(l, renewal_options(l), &item, err) : status;
}

/** Sleeps until only LEFT_MS of the lease remain. False: the owner is ending it. */
static bool nap(struct lease *l, uint64_t left_ms)
{
	pthread_mutex_lock(&l->mutex);
	for (uint64_t ms = remaining_ms(l); !l->stopping && ms > left_ms; ms = remaining_ms(l)) {
		usec_t at_us = clock_mono_us() + MIN(ms - left_ms, (uint64_t)LEASE_NAP_MS_MAX) * USEC_PER_MSEC;
		struct timespec at = {.tv_sec = (time_t)(at_us / USEC_PER_SEC),
				      .tv_nsec = (long)(at_us % USEC_PER_SEC * 1000)};
		pthread_cond_timedwait(&l->wake, &l->mutex, &at);
	}
	bool stopping = l->stopping;
	pthread_mutex_unlock(&l->mutex);
	return !stopping;
}

/** The thread's last use of L, which on_lost may free. */
static void lose(struct lease *l, enum kv_status status, const char *reason)
{
	struct kv_error why;
	(void)recipe_error(&why, status, "the lease on \"%.*s\" is lost: %s", RECIPE_SHOW(l->key), reason);
	pthread_mutex_lock(&l->mutex);
	l->until_us = 0;
	while (l->on_lost && !l->handed_over && !l->stopping)
		pthread_cond_wait(&l->wake, &l->mutex);
	pthread_mutex_unlock(&l->mutex);
	if (l->on_lost)
		l->on_lost(&why, l->arg);
}

static void *keep(void *arg)
{
	struct lease *l = arg;
	const uint64_t renew_at_ms = l->ttl_ms - l->ttl_ms / 3 - LEASE_GUARD_MS;
	for (uint64_t left_ms = renew_at_ms; nap(l, left_ms);) {
		struct kv_error why;
		if (lease_remaining_ms(l) == 0) {
			lose(l, KV_DEADLINE, "it could not be renewed in time");
			break;
		}
		enum kv_status status = renew(l, &why);
		if (status == KV_CONDITION_FAILED) {
			lose(l, status, "its key was changed or deleted");
			break;
		}
		if (status == KV_WRONG_CLUSTER) { /* the new cluster may give the key to another at once */
			lose(l, status, why.message);
			break;
		}
		uint64_t ms = lease_remaining_ms(l);
		if (status != KV_OK && ms > 0 && l->on_retry)
			l->on_retry(&why, l->arg);
		left_ms = status == KV_OK ? renew_at_ms : ms - MIN(ms, (uint64_t)LEASE_RETRY_MS);
	}
	return NULL;
}

static enum kv_status start_renewing(struct lease *l, struct kv_error *err)
{
	sigset_t all, before;
	sigfillset(&all); /* signals are for the application's threads */
	pthread_sigmask(SIG_SETMASK, &all, &before);
	pthread_mutex_lock(&l->mutex);
	bool started = l->renewing = pthread_create(&l->thread, NULL, keep, l) == 0;
	pthread_mutex_unlock(&l->mutex);
	pthread_sigmask(SIG_SETMASK, &before, NULL);
	return started ? KV_OK : recipe_error(err, KV_OVERLOADED, "cannot start a thread to renew the lease");
}

static void stop_renewing(struct lease *l)
{
	if (!l->renewing)
		return;
	pthread_mutex_lock(&l->mutex);
	l->stopping = true;
	pthread_cond_signal(&l->wake);
	pthread_mutex_unlock(&l->mutex);
	if (pthread_equal(l->thread, pthread_self()))
		pthread_detach(l->thread); /* from on_lost */
	else
		pthread_join(l->thread, NULL);
	l->renewing = false;
}

/* ---- Beginning and end --------------------------------------------------------------------------------------- */

enum kv_status lease_try(struct lease *l, struct kv_item *ret_present, struct kv_error *err)
{
	KV_ASSERT(!l->renewing && !l->stopping);
	struct kv_options options = site_options(&l->site);
	*ret_present = (struct kv_item){0};
	enum kv_status status = settle(l, &options, err);
	if (status == KV_OK && lease_remaining_ms(l) == 0) {
		l->first = (struct kv_version){0};
		status = put(l, options, ret_present, err);
	}
	if (status != KV_OK)
		return status;
	if (lease_remaining_ms(l) == 0)
		return recipe_error(err, KV_CONDITION_FAILED,
				    "the lease on \"%.*s\" ran out while it was being acquired",
				    RECIPE_SHOW(l->key));
	return start_renewing(l, err);
}

void lease_hand_over(struct lease *l)
{
	pthread_mutex_lock(&l->mutex);
	l->handed_over = true;
	pthread_cond_signal(&l->wake);
	pthread_mutex_unlock(&l->mutex);
}

enum kv_status lease_replace(struct lease *l, struct kv_slice value, uint64_t ttl_ms, struct kv_error *err)
{
	KV_ASSERT(l->first.hlc != 0);
	if (is_inherited(l))
		return recipe_error(err, KV_CONDITION_FAILED, "the lease belongs to the parent process");
	struct kv_options options = site_options(&l->site);
	stop_renewing(l);
	enum kv_status status = settle(l, &options, err);
	if (status != KV_OK)
		return status;
	options.ttl_ms = ttl_ms;
	status = kv_cas(l->site.client, &options, recipe_slice(&l->key), &l->version, value, NULL, err);
	if (status == KV_OK || status == KV_CONDITION_FAILED)
		l->first = (struct kv_version){0};
	return status;
}

static enum kv_status end_lease(struct lease *l, struct kv_error *err)
{
	struct kv_options options = site_options(&l->site);
	stop_renewing(l);
	enum kv_status status = settle(l, &options, err);
	if (status == KV_OK && l->first.hlc != 0) {
		options.expected = &l->version;
		status = kv_del(l->site.client, &options, recipe_slice(&l->key), NULL, err);
	}
	pthread_mutex_destroy(&l->mutex);
	pthread_cond_destroy(&l->wake);
	return status;
}

enum kv_status lease_release(struct lease *l, struct kv_error *err)
{
	enum kv_status status = is_inherited(l) ? KV_OK : end_lease(l, err);
	buf_release(&l->key);
	buf_release(&l->value);
	return status == KV_CONDITION_FAILED ? KV_OK : status;
}

/* ---- What handlers and steps call ---------------------------------------------------------------------------- */

uint64_t kv_attempt_fence(const struct kv_attempt *attempt) { return attempt->lease->first.hlc; }

uint64_t kv_attempt_remaining_ms(struct kv_attempt *attempt)
{
	uint64_t first_ms = lease_remaining_ms(attempt->lease);
	uint64_t second_ms = attempt->second_lease ? lease_remaining_ms(attempt->second_lease) : first_ms;
	return MIN(first_ms, second_ms);
}

bool kv_attempt_set_result(struct kv_attempt *attempt, struct kv_slice result)
{
	if (result.size > attempt->result_size_max)
		return false;
	buf_clear(&attempt->result);
	buf_append(&attempt->result, result.data, result.size);
	return true;
}

void kv_attempt_set_error(struct kv_attempt *attempt, const char *text)
{
	snprintf(attempt->error, sizeof attempt->error, "%s", text);
}
