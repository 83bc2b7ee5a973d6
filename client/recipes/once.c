/* SPDX-License-Identifier: Apache-2.0 */
/*
 * An idempotent handler. Its key is a lease while the handler runs, and one compare-and-swap turns the lease into the
 * result, so a result is never replaced. The value is a line with the state and the request's hash, then the result:
 *
 *   kv-once 1 busy 0123456789abcdef\n
 *   kv-once 1 done 0123456789abcdef\nRESULT
 */
#include <inttypes.h>

#include "client/recipes/lease.h"
#include "client/recipes/wait.h"

#define MAGIC "kv-once 1 "

enum { HEAD_SIZE = sizeof MAGIC "done 0123456789abcdef\n" - 1 };

struct once {
	struct kv_once_options options;
	struct site site;
	struct kv_slice key;
	char busy[HEAD_SIZE + 1], done[HEAD_SIZE + 1];
	kv_once_handler handler;
	void *arg;
	struct kv_item item; /* the key as it was read last */
	bool failed;         /* the handler did, or storing its result */
};

static bool begins_with(struct kv_slice value, const char *text)
{
	return value.size >= strlen(text) && memcmp(value.data, text, strlen(text)) == 0;
}

/** KV_OK: `item` has the result. KV_CONDITION_FAILED: the handler is running. KV_NOT_FOUND: neither. */
static enum kv_status look(struct once *o, struct kv_error *err)
{
	kv_item_release(&o->item);
	enum kv_status status = site_get(&o->site, o->key, &o->item, err);
	if (status != KV_OK || begins_with(o->item.value, o->done))
		return status;
	if (begins_with(o->item.value, o->busy))
		return KV_CONDITION_FAILED;
	return recipe_error(err, KV_REFUSED, "the idempotency key \"%.*s\" %s; use a new key", RECIPE_SHOW(o->key),
			    begins_with(o->item.value, MAGIC) ? "was used with another request"
							      : "holds other data");
}

/** Stores VALUE, or finds that the key is another caller's. Either is KV_OK. It tries for as long as a lease lasts. */
static enum kv_status store(struct once *o, struct lease *lease, struct kv_slice value, struct kv_error *err)
{
	struct kv_options options = site_options(&o->site);
	struct kv_error why;
	struct wait wait;
	enum kv_status status;
	options.ttl_ms = o->options.keep_ms;
	wait_init(&wait, &o->site, (uint32_t)MIN(lease->ttl_ms, (uint64_t)INT32_MAX));
	do {
		status = lease->first.hlc ? lease_replace(lease, value, options.ttl_ms, &why) : KV_CONDITION_FAILED;
		/* If the lease has expired and nobody has taken over, this result still saves a second run. */
		if (status == KV_CONDITION_FAILED)
			status = kv_cas(o->site.client, &options, o->key, NULL, value, NULL, &why);
		if (status == KV_OK || status == KV_CONDITION_FAILED)
			return KV_OK;
		recipe_pause_ms(RECIPE_POLL_MS);
	} while (recipe_may_pass(status) && wait_left_ms(&wait) > 0 && !site_is_closed(&o->site));
	(void)recipe_error(err, KV_IN_DOUBT, "the handler ran, but its result may not be stored: %s", why.message);
	err->in_doubt = true;
	return KV_IN_DOUBT;
}

static enum kv_status run_handler(struct once *o, struct lease *lease, struct kv_error *err)
{
	CLEANUP(buf_release) struct buf value = BUF_INIT;
	struct kv_attempt attempt = {.lease = lease, .result_size_max = KV_RESULT_SIZE_MAX};
	enum kv_status status = o->handler(&attempt, o->arg);
	buf_append_str(&value, o->done);
	buf_append_slice(&value, buf_slice(&attempt.result));
	buf_release(&attempt.result);
	if (status == KV_OK)
		status = store(o, lease, recipe_slice(&value), err);
	else
		(void)recipe_error(err, status, "the handler failed: %s",
				   attempt.error[0] ? attempt.error : kv_status_text(status));
	o->failed = status != KV_OK;
	return status;
}

/** Reads the result, after running the handler if nobody does. KV_CONDITION_FAILED: somebody does. */
static enum kv_status try_once(struct once *o, struct kv_error *err)
{
	enum kv_status status = look(o, err);
	if (status != KV_NOT_FOUND)
		return status;
	CLEANUP(kv_item_release) struct kv_item present = {0};
	struct lease lease;
	lease_init(&lease, &o->site, o->key, kv_slice_str(o->busy), o->options.ttl_ms);
	status = lease_try(&lease, &present, err);
	if (status == KV_OK)
		status = run_handler(o, &lease, err);
	else if (status == KV_IN_DOUBT) /* only the lease is, and from kv_once it would mean that the handler ran */
		status = recipe_error(
			err, KV_UNAVAILABLE,
			"the handler of \"%.*s\" was not run: its lease was not confirmed; retry later",
			RECIPE_SHOW(o->key));
	(void)lease_release(&lease, NULL);
	if (o->failed || (status != KV_OK && status != KV_CONDITION_FAILED))
		return status;
	status = look(o, err);
	return status == KV_NOT_FOUND ? KV_CONDITION_FAILED : status;
}

static enum kv_status configure(struct once *o, struct kv_client *client, const struct kv_once_options *options,
				struct kv_error *err)
{
	enum kv_status status = recipe_options(options, &o->options, sizeof o->options, err);
	if (status == KV_OK)
		status = recipe_check_key(o->key, err);
	if (status == KV_OK)
		status = recipe_ttl(&o->options.ttl_ms, err);
	if (status == KV_OK)
		status = recipe_keep(&o->options.keep_ms, err);
	if (status != KV_OK)
		return status;
	if (!o->handler)
		return recipe_error(err, KV_INVALID, "kv_once needs a handler");
	/* A result that expired before it is read back would run the handler again. */
	o->options.keep_ms = MAX(o->options.keep_ms, o->options.ttl_ms);
	o->site = (struct site){client, o->options.bucket, o->options.timeout_ms};
	uint64_t hash = kv_hash(o->options.request);
	snprintf(o->busy, sizeof o->busy, MAGIC "busy %016" PRIx64 "\n", hash);
	snprintf(o->done, sizeof o->done, MAGIC "done %016" PRIx64 "\n", hash);
	return KV_OK;
}

enum kv_status kv_once(struct kv_client *client, const struct kv_once_options *options, struct kv_slice key,
		       uint32_t wait_ms, kv_once_handler handler, void *arg, struct kv_item *ret_result,
		       struct kv_error *err)
{
	CANCEL_POSTPONED;
	struct once o = {.key = key, .handler = handler, .arg = arg};
	struct kv_error why;
	struct wait wait;
	*ret_result = (struct kv_item){0};
	enum kv_status status = configure(&o, client, options, err);
	if (status != KV_OK)
		return status;
	wait_init(&wait, &o.site, wait_ms);
	while ((status = try_once(&o, &why)) != KV_OK && !o.failed && wait_again(&wait, status)) {
		if (status == KV_CONDITION_FAILED && o.item.version.hlc != 0)
			wait_for_change(&wait, key, o.item.version, UINT64_MAX);
	}
	if (status == KV_OK) {
		*ret_result = kv_item_ref(&o.item);
		ret_result->value =
			kv_slice_of((const char *)o.item.value.data + HEAD_SIZE, o.item.value.size - HEAD_SIZE);
	} else if (status == KV_CONDITION_FAILED && !o.failed) {
		status = recipe_error(&why, KV_AGAIN,
				      "another caller is running the handler of \"%.*s\"; retry later",
				      RECIPE_SHOW(key));
	}
	kv_item_release(&o.item);
	return recipe_return(status, &why, err);
}
