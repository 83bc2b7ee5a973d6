/* SPDX-License-Identifier: Apache-2.0 */
/* lock, elect: hold a key, by oneself or while a command runs. */
#include <errno.h>
#include <poll.h>
#include <unistd.h>

#include <kv/recipes.h>

#include "base/clock.h"
#include "cli/ctl/output.h"
#include "cli/ctl/write.h"
#include "cli/data/commands.h"
#include "cli/data/job.h"
#include "cli/text/interrupt.h"
#include "cli/text/json.h"

/* How often kvctl looks at the lease, which the library renews. */
enum { LOOK_MS = 100 };

/* Between SIGTERM and SIGKILL when the key is being lost: this share of the TTL, up to a limit. */
enum { GRACE_SHARE = 10, GRACE_MAX_MS = 10000 };

struct hold {
	struct ctl *ctl;
	struct kv_slice key, value;
	uint64_t ttl_ms;
	struct kv_lock *lock;
	usec_t give_up_us; /* --within */
	bool announced;    /* `holder` was reported */
	struct buf holder;
};

/* ---- Until it is held --------------------------------------------------------------------------------------------- */

/** Says who has the key, when that changes. */
static bool on_wait(struct kv_slice holder, void *arg)
{
	struct hold *h = arg;
	if (holder.data && !(h->announced && slice_equal(ctl_bytes(holder), buf_slice(&h->holder)))) {
		h->announced = true;
		buf_clear(&h->holder);
		buf_append_slice(&h->holder, ctl_bytes(holder));
		ctl_say(h->ctl, "%s: %.*s holds the lock; waiting", h->ctl->operands[0],
			(int)MIN(holder.size, (size_t)200), (const char *)holder.data);
	}
	return !interrupt_pending() && clock_mono_us() < h->give_up_us;
}

static void on_retry(const struct kv_error *why, void *arg)
{
	const struct hold *h = arg;
	ctl_fail(h->ctl, "cannot renew it yet", why);
}

/** 0: held. */
static int acquire(struct hold *h)
{
	struct ctl *ctl = h->ctl;
	struct kv_lock_options options = KV_LOCK_OPTIONS_INIT;
	struct kv_error err;
	options.bucket = ctl->args.bucket;
	options.ttl_ms = h->ttl_ms;
	options.timeout_ms = ctl_timeout_ms(ctl);
	options.on_wait = on_wait;
	options.on_retry = on_retry;
	options.arg = h;
	/* on_wait ends a wait that is too long for wait_ms. */
	uint64_t within_ms = ctl->args.within_ms;
	uint32_t wait_ms = within_ms == 0 || within_ms >= KV_WAIT_FOREVER ? KV_WAIT_FOREVER : (uint32_t)within_ms;
	usec_t end_us = within_ms ? clock_mono_us() + within_ms * USEC_PER_MSEC : USEC_NEVER;
	h->give_up_us = wait_ms == KV_WAIT_FOREVER ? end_us : USEC_NEVER;
	enum kv_status status = kv_elect_campaign(ctl->client, &options, h->key, h->value, wait_ms, &h->lock, &err);
	buf_release(&h->holder);
	if (status == KV_OK)
		return 0;
	if (interrupt_pending())
		return INTERRUPT_EXIT_CODE;
	bool held = status == KV_CONDITION_FAILED || clock_mono_us() >= h->give_up_us;
	if (!held)
		return ctl_fail(ctl, ctl->operands[0], &err);
	ctl_say(ctl, "%s: not got in time", ctl->operands[0]);
	return status_exit_code(KV_CONDITION_FAILED);
}

/* ---- While it is held --------------------------------------------------------------------------------------------- */

static int say_lost(const struct ctl *ctl)
{
	ctl_say(ctl, "lock %s is lost: it could not be renewed in time, or its key was changed", ctl->operands[0]);
	return status_exit_code(KV_CONDITION_FAILED);
}

/** Holds it until Ctrl-C. */
static int hold_alone(struct ctl *ctl, struct hold *h)
{
	static const struct output_column columns[] = {{"KEY", "key", 0},
						       {"VALUE", "value", 0},
						       {"FENCE", "fence", COLUMN_RIGHT | COLUMN_RAW},
						       {"VERSION", "version", 0}};
	json_t *row = json_object();
	json_set_bytes(row, "key", ctl_bytes(h->key));
	json_set_bytes(row, "value", ctl_bytes(h->value));
	json_set_wide(row, "fence", kv_lock_fence(h->lock));
	json_set_version(row, "version", kv_lock_version(h->lock));
	output_one(ctl->args.output, columns, ARRAY_SIZE(columns), row);
	if (!output_flush())
		return 1;
	while (!interrupt_pending()) {
		if (kv_lock_remaining_ms(h->lock) == 0)
			return say_lost(ctl);
		poll(NULL, 0, LOOK_MS);
	}
	return 0;
}

/**
 * The command is dead when the key's time is over, and is asked to end a little earlier. If the key was taken away, it
 * is asked now, and is dead by LAST_KILL_US at the latest.
 */
static struct job_lease lease_of(const struct hold *h, usec_t last_kill_us)
{
	usec_t grace_us = MIN(h->ttl_ms / GRACE_SHARE, (uint64_t)GRACE_MAX_MS) * USEC_PER_MSEC;
	usec_t now_us = clock_mono_us(), left_us = kv_lock_remaining_ms(h->lock) * USEC_PER_MSEC;
	usec_t kill_us = left_us ? now_us + left_us : MIN(now_us + grace_us, last_kill_us);
	return (struct job_lease){.term_us = kill_us - grace_us, .kill_us = kill_us};
}

/** Starts the command of the operands from FIRST on. False after an error, which it has reported. */
static bool start(struct ctl *ctl, const struct hold *h, int first, struct job_lease lease, struct job *job)
{
	char fence[24];
	snprintf(fence, sizeof fence, "%llu", (unsigned long long)kv_lock_fence(h->lock));
	setenv("KVCTL_LOCK_KEY", ctl->operands[0], 1);
	setenv("KVCTL_LOCK_FENCE", fence, 1);
	const struct job_options options = {
		.argv = ctl->operands + first, .lease = lease, .linger_us = h->ttl_ms * USEC_PER_MSEC};
	bool started = job_start(job, &options);
	if (!started)
		ctl_say(ctl, "%s: %s", ctl->operands[first], strerror(errno));
	unsetenv("KVCTL_LOCK_KEY");
	unsetenv("KVCTL_LOCK_FENCE");
	return started;
}

/** Holds it until the last process of a command has ended. */
static int hold_during(struct ctl *ctl, struct hold *h, int first)
{
	struct job job;
	struct job_lease lease = lease_of(h, USEC_NEVER);
	if (interrupt_pending())
		return INTERRUPT_EXIT_CODE;
	if (clock_mono_us() >= lease.term_us)
		return say_lost(ctl);
	if (!start(ctl, h, first, lease, &job))
		return 1;
	do {
		lease = lease_of(h, lease.kill_us);
		job_set_lease(&job, lease);
	} while (!job_wait(&job, LOOK_MS));
	int code = job_finish(&job);
	return job.expired ? say_lost(ctl) : code;
}

/** FIRST is the operand that begins the command. */
static int hold(struct ctl *ctl, const char *value, int first)
{
	struct hold h = {.ctl = ctl,
			 .key = kv_slice_str(ctl->operands[0]),
			 .value = kv_slice_str(value),
			 .ttl_ms = ctl->args.ttl_ms ? ctl->args.ttl_ms : KV_LEASE_TTL_MS_DEFAULT};
	struct kv_error err;
	if (h.ttl_ms < KV_LEASE_TTL_MS_MIN)
		return ctl_usage(ctl, "--ttl must be at least 2s, to leave time for renewal and for clock skew");
	if (ctl->args.before_last_flag > first)
		return ctl_usage(
			ctl,
			"the flags after %s may be its own or kvctl's; put kvctl's first, and -- before the command",
			ctl->operands[first]);
	if (!ctl_open(ctl, NULL))
		return ctl_not_open();
	interrupt_defer();
	interrupt_on_terminate();
	int code = acquire(&h);
	if (code == 0)
		code = first < ctl->operand_count ? hold_during(ctl, &h, first) : hold_alone(ctl, &h);
	if (kv_elect_resign(h.lock, &err) != KV_OK) {
		ctl_fail(ctl, ctl->operands[0], &err);
		if (err.status != KV_WRONG_CLUSTER)
			ctl_say(ctl, "the lock will expire at the end of its TTL");
	}
	return code;
}

int cmd_lock(struct ctl *ctl)
{
	char host[128] = "", value[160];
	gethostname(host, sizeof host - 1);
	snprintf(value, sizeof value, "%s:%ld", host, (long)getpid());
	return hold(ctl, value, 1);
}

int cmd_elect(struct ctl *ctl) { return hold(ctl, ctl->operands[1], 2); }
