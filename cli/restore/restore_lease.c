/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/restore/restore_lease.h"

#include "cli/ctl/rate_limit.h"
#include "cli/data/bucket_list.h"
#include "cli/text/text.h"
#include "schema/hidden_key.h"

#define LEASE_KEY "r" STAGING_KEY_INFIX "claim-of-restore"
_Static_assert(sizeof LEASE_KEY - 2 == STAGING_KEY_TAIL_SIZE, "the key is hidden");

/** The first byte of the key's value. The identity follows. */
enum lease_stage { LEASE_RUNNING = 'R', LEASE_ENDED = 'E' };

/** In place of an exit code: another restore has changed the lease meanwhile. */
enum { TRY_AGAIN = -1 };

static struct kv_options options_of(const struct restore_lease *c, const struct ctl *ctl)
{
	struct kv_options options = KV_OPTIONS_INIT;
	options.bucket = c->bucket;
	options.level = KV_LEVEL_STRONG;
	options.timeout_ms = ctl_timeout_ms(ctl);
	return options;
}

static enum kv_status store(struct restore_lease *c, struct ctl *ctl, enum lease_stage stage, struct kv_error *err)
{
	CLEANUP(buf_release) struct buf value = BUF_INIT;
	CLEANUP(kv_item_release) struct kv_item item = {0};
	struct kv_options options = options_of(c, ctl);
	options.ttl_ms = RESTORE_LEASE_TTL_MS;
	options.expected = &c->version;
	buf_printf(&value, "%c%s", stage, c->identity);
	enum kv_status status = RATE_LIMIT_RETRY(err, kv_put(ctl->client, &options, kv_slice_str(LEASE_KEY),
							     ctl_slice(buf_slice(&value)), &item, err));
	c->held = status == KV_OK;
	c->version = item.version;
	return status;
}

/** Leaves IDENTITY empty if there is no lease. */
static enum kv_status load(struct restore_lease *c, struct ctl *ctl, struct buf *identity, bool *running,
			   struct kv_error *err)
{
	CLEANUP(kv_item_release) struct kv_item item = {0};
	const struct kv_options options = options_of(c, ctl);
	enum kv_status status =
		RATE_LIMIT_RETRY(err, kv_get(ctl->client, &options, kv_slice_str(LEASE_KEY), &item, err));
	struct slice value = ctl_bytes(item.value);
	c->possible = status != KV_DENIED; /* the user's grants may cover only a prefix */
	c->version = status == KV_OK ? item.version : (struct kv_version){0};
	if (status == KV_OK && value.size > 0) {
		*running = value.data[0] == LEASE_RUNNING;
		buf_append(identity, value.data + 1, value.size - 1);
	}
	return status == KV_NOT_FOUND || status == KV_DENIED ? KV_OK : status;
}

/** KV_NOT_FOUND if the bucket is empty. One that the user may not list counts as having keys. */
static enum kv_status find_key(struct restore_lease *c, struct ctl *ctl, struct kv_error *err)
{
	enum kv_status status = bucket_list_find_key(ctl, c->bucket, err);
	return status == KV_DENIED ? KV_OK : status;
}

/** The bucket holds the state EARLIER or, if that is empty, keys without a lease. Refuses to add another state, or warns. */
static int admit_mix(struct restore_lease *c, struct ctl *ctl, struct slice earlier)
{
	CLEANUP(buf_release) struct buf shown = BUF_INIT;
	bool is_leased = earlier.size > 0;
	text_escape_all(&shown, is_leased ? earlier : slice_str("keys"));

	if ((is_leased || c->is_foreign) && !ctl->args.yes) {
		ctl_say(ctl,
			"the bucket holds %s, which would be mixed with %s. Restore --into a new bucket, or pass --yes to "
			"mix them, which can leave parts of transactions",
			buf_cstr(&shown), c->identity);
		c->would_refuse = true;
		return ctl->args.dry_run ? 0 : status_exit_code(KV_REFUSED);
	}

	ctl_say(ctl,
		"warning: the bucket holds %s, so the result is a mix of two states, and may have parts of transactions",
		buf_cstr(&shown));
	if (!is_leased || ctl->args.dry_run)
		return 0;

	/* The bucket will hold neither state. */
	struct kv_error err;
	const struct kv_options options = options_of(c, ctl);
	if (RATE_LIMIT_RETRY(&err, kv_del(ctl->client, &options, kv_slice_str(LEASE_KEY), NULL, &err)) != KV_OK)
		return ctl_fail(ctl, NULL, &err);
	return 0;
}

/** The bucket is empty, or holds the same state. May return TRY_AGAIN. */
static int claim(struct restore_lease *c, struct ctl *ctl)
{
	if (!c->possible || ctl->args.dry_run)
		return 0;

	struct kv_error err;
	enum kv_status status = store(c, ctl, LEASE_RUNNING, &err);
	if (status == KV_CONDITION_FAILED)
		return TRY_AGAIN;

	/* A user who may write only a prefix restores without a lease. */
	if (status == KV_OK || status == KV_DENIED)
		return 0;
	return ctl_fail(ctl, NULL, &err);
}

/** May return TRY_AGAIN. */
static int try_to_take(struct restore_lease *c, struct ctl *ctl)
{
	CLEANUP(buf_release) struct buf earlier = BUF_INIT;
	struct kv_error err;
	bool running = false;
	if (load(c, ctl, &earlier, &running, &err) != KV_OK)
		return ctl_fail(ctl, NULL, &err);

	/* This run completes an earlier one. */
	if (strcmp(buf_cstr(&earlier), c->identity) == 0)
		return claim(c, ctl);

	/* A restore that has not ended counts even before its first key. */
	if (running)
		return admit_mix(c, ctl, buf_slice(&earlier));

	/* An empty bucket holds no state, whatever was restored into it before. */
	enum kv_status status = find_key(c, ctl, &err);
	if (status == KV_NOT_FOUND)
		return claim(c, ctl);
	if (status != KV_OK)
		return ctl_fail(ctl, NULL, &err);

	/* The keys may be those of a restore that has begun since the lease was read. */
	if (c->possible && earlier.size == 0) {
		if (load(c, ctl, &earlier, &running, &err) != KV_OK)
			return ctl_fail(ctl, NULL, &err);
		if (strcmp(buf_cstr(&earlier), c->identity) == 0)
			return TRY_AGAIN;
	}
	return admit_mix(c, ctl, buf_slice(&earlier));
}

int restore_lease_take(struct restore_lease *c, struct ctl *ctl)
{
	KV_ASSERT(!c->held && *c->identity);
	int code;
	do
		code = try_to_take(c, ctl);
	while (code == TRY_AGAIN);
	return code;
}

/* If this fails, the lease only keeps other states out of an emptied bucket too. */
void restore_lease_end(struct restore_lease *c, struct ctl *ctl)
{
	if (c->held)
		(void)store(c, ctl, LEASE_ENDED, &(struct kv_error){0});
}
