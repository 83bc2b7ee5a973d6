/* SPDX-License-Identifier: Apache-2.0 */
#include "client/recipes/wait.h"

#include <errno.h>
#include <semaphore.h>
#include <stdatomic.h>

#include "base/clock.h"

/** Shared by a waiter and its watch, because the waiter may leave first. */
struct wakeup {
	atomic_int references;
	atomic_int status;
	sem_t done;
};

static void wakeup_unref(struct wakeup *wakeup)
{
	if (atomic_fetch_sub(&wakeup->references, 1) > 1)
		return;
	sem_destroy(&wakeup->done);
	free(wakeup);
}

static void on_change(UNUSED struct kv_client *client, const struct kv_error *error,
		      UNUSED const struct kv_item *item, void *arg)
{
	struct wakeup *wakeup = arg;
	atomic_store(&wakeup->status, (int)error->status);
	sem_post(&wakeup->done);
	wakeup_unref(wakeup);
}

void wait_init(struct wait *w, const struct site *site, uint32_t wait_ms)
{
	*w = (struct wait){
		.site = site,
		.end_us = wait_ms == KV_WAIT_FOREVER ? USEC_NEVER : clock_mono_us() + wait_ms * USEC_PER_MSEC,
	};
}

uint64_t wait_left_ms(const struct wait *w)
{
	usec_t now_us = clock_mono_us();
	return now_us >= w->end_us ? 0 : (w->end_us - now_us) / USEC_PER_MSEC + 1;
}

static bool go_on(struct wait *w)
{
	if (!w->cancelled && w->go_on)
		w->cancelled = !w->go_on(w->arg);
	return !w->cancelled;
}

static void pause_briefly(const struct wait *w)
{
	uint64_t left_ms = wait_left_ms(w);
	recipe_pause_ms(MIN(left_ms, (uint64_t)RECIPE_POLL_MS));
}

bool wait_again(struct wait *w, enum kv_status status)
{
	KV_ASSERT(status != KV_OK);
	w->answered |= status == KV_CONDITION_FAILED;
	if (status != KV_CONDITION_FAILED && !(w->answered && recipe_may_pass(status)))
		return false;
	if (!go_on(w) || wait_left_ms(w) == 0 || (status == KV_CLOSED && site_is_closed(w->site)))
		return false;
	if (status != KV_CONDITION_FAILED)
		pause_briefly(w);
	return true;
}

/** The watch's status; KV_DEADLINE also if the waiter gave it up. */
static enum kv_status await(struct wait *w, struct wakeup *wakeup, usec_t until_us)
{
	for (usec_t now_us = clock_mono_us(); now_us < until_us && go_on(w); now_us = clock_mono_us()) {
		usec_t next_us = w->go_on ? MIN(until_us, now_us + RECIPE_POLL_MS * USEC_PER_MSEC) : until_us;
		struct timespec at = {.tv_sec = (time_t)(next_us / USEC_PER_SEC),
				      .tv_nsec = (long)(next_us % USEC_PER_SEC * 1000)};
		if (sem_clockwait(&wakeup->done, CLOCK_MONOTONIC, &at) == 0)
			return (enum kv_status)atomic_load(&wakeup->status);
		KV_ASSERT(errno == ETIMEDOUT || errno == EINTR);
	}
	return KV_DEADLINE;
}

static enum kv_status watch(struct wait *w, struct kv_slice key, struct kv_version known, uint32_t ms)
{
	struct kv_options options = site_options(w->site);
	struct wakeup *wakeup = xcalloc(1, sizeof *wakeup);
	sem_init(&wakeup->done, 0, 0);
	atomic_init(&wakeup->references, 2);
	enum kv_status status =
		kv_get_newer_async(w->site->client, &options, key, known, ms, on_change, wakeup, NULL);
	if (status == KV_OK)
		status = await(w, wakeup, clock_mono_us() + ms * USEC_PER_MSEC);
	else
		atomic_store(&wakeup->references, 1);
	wakeup_unref(wakeup);
	return status;
}

void wait_pause(const struct wait *w, uint32_t ms)
{
	struct wait pause;
	wait_init(&pause, w->site, ms);
	while (wait_left_ms(&pause) > 0 && !site_is_closed(w->site))
		pause_briefly(&pause);
}

void wait_for_change(struct wait *w, struct kv_slice key, struct kv_version known, uint64_t max_ms)
{
	uint64_t left_ms = wait_left_ms(w);
	uint32_t ms = (uint32_t)MIN(MIN(left_ms, max_ms), (uint64_t)RECIPE_WATCH_MS);
	if (ms == 0)
		return;
	enum kv_status status = w->polling ? KV_UNSUPPORTED : watch(w, key, known, ms);
	if (status == KV_OK || status == KV_NOT_FOUND || status == KV_DEADLINE)
		return;
	w->polling = !recipe_may_pass(status);
	pause_briefly(w);
}
