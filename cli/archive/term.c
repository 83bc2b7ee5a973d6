/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/archive/term.h"

#include <kv/archive.h>

#include "cli/archive/backoff.h"
#include "cli/text/interrupt.h"

enum { RENEW_MS = KV_ARCHIVE_LEASE_MS / 4, WAKE_MS = 50, REPORT_EVERY = 16 };

void term_end(struct term *t, const struct error *why)
{
	if (atomic_exchange(&t->ending, true))
		return;
	if (why)
		t->why = *why;
	t->over = true;
}

bool term_is_over(const struct term *t) { return t->over || interrupt_pending(); }

bool term_sleep(const struct term *t, uint64_t ms)
{
	for (; ms > 0 && !term_is_over(t); ms -= MIN(ms, (uint64_t)WAKE_MS))
		backoff_sleep(MIN(ms, (uint64_t)WAKE_MS));
	return !term_is_over(t);
}

bool term_retry(struct term *t, unsigned failures, const struct error *why)
{
	if (t->once && !interrupt_pending())
		term_end(t, why);
	if (term_is_over(t))
		return false;
	if (failures % REPORT_EVERY == 1)
		ctl_say(t->ctl, "%s; trying again", why->message);
	return term_sleep(t, backoff_ms(failures));
}

static bool is_final(enum kv_status status)
{
	return status_class(status) == STATUS_FINAL || status == KV_CONDITION_FAILED;
}

bool term_retry_request(struct term *t, unsigned failures, const char *what, const struct kv_error *err)
{
	struct error why;
	error_set(&why, err->status, "cannot %s: %.200s", what, err->message);
	if (is_final(err->status))
		term_end(t, &why);
	return term_retry(t, failures, &why);
}

/* ---- The lock ---- */

bool term_renew(struct term *t)
{
	struct kv_error err;
	struct error why;
	enum kv_status status = kv_archive_report(t->ctl->client, t->lock_token, t->mark_ms, &err);
	if (status != KV_OK && is_final(status)) {
		error_set(&why, status, "cannot renew the archive lock: %.200s", err.message);
		term_end(t, &why);
	}
	return status == KV_OK;
}

static void *keep_renewing(void *arg)
{
	struct term *t = arg;
	for (bool renewed = true; term_sleep(t, renewed ? RENEW_MS : RENEW_MS / 4);)
		renewed = term_renew(t);
	return NULL;
}

void term_begin(struct term *t)
{
	int failure = pthread_create(&t->renewer, NULL, keep_renewing, t);
	KV_ASSERT(failure == 0);
}

enum kv_status term_release(struct term *t, struct error *err)
{
	term_end(t, NULL);
	pthread_join(t->renewer, NULL);
	if (t->why.status != KV_CONDITION_FAILED)
		kv_archive_unlock(t->ctl->client, t->lock_token, NULL); /* or it expires */
	*err = t->why;
	return t->why.status;
}

/* ---- Writing ---- */

struct object_id term_next_id(struct term *t)
{
	KV_ASSERT(t->token != 0);
	return (struct object_id){t->token, ++t->objects};
}

struct object_id term_last_id(const struct term *t) { return (struct object_id){t->token, t->objects}; }

bool term_put(struct term *t, const char *name, struct slice object)
{
	struct error why;
	for (unsigned failures = 0; !term_is_over(t);) {
		if (objstore_put(t->archive->store, name, object, &why) == KV_OK) {
			if (failures > 0)
				ctl_say(t->ctl, "the storage accepts writes again");
			return true;
		}
		if (!term_retry(t, ++failures, &why))
			break;
	}
	return false;
}

bool term_store(struct term *t, struct slice content, struct object_ref *ret)
{
	CLEANUP(buf_release) struct buf object = BUF_INIT;
	*ret = archive_wrap(t->archive, term_next_id(t), content, &object);
	return term_put(t, object_id_name(ret->id).text, buf_slice(&object));
}

bool term_store_list(struct term *t, struct chain *chain)
{
	CLEANUP(buf_release) struct buf text = BUF_INIT;
	manifest_encode_list(chain, &text);
	chain->count = 0;
	return term_store(t, buf_slice(&text), &chain->earlier);
}

bool term_link(struct term *t, struct chain *chain, const struct object_ref *segment)
{
	if (chain->count == ARCHIVE_MARK_SEGMENTS_MAX && !term_store_list(t, chain))
		return false;
	chain->segments[chain->count++] = *segment;
	return true;
}
