/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/archive/term.h"

#include <kv/archive.h>

#include "cli/objstore/backoff.h"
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

static bool back_off(struct term *t, unsigned failures, const struct error *why)
{
	bool is_brief = why->status == KV_NOT_READY && failures <= ARCHIVE_NOT_READY_RETRIES;
	bool will_pass = is_brief || why->status == KV_THROTTLED;
	if (t->once && !will_pass && !interrupt_pending())
		term_end(t, why);
	if (term_is_over(t))
		return false;
	if (failures % REPORT_EVERY == 1)
		ctl_say(t->ctl, "%s; trying again", why->message);
	return term_sleep(t, backoff_ms(failures));
}

bool term_is_refusal(enum kv_status status)
{
	return status == KV_WRONG_CLUSTER || status == KV_REFUSED || status == KV_VERSION;
}

bool term_retry(struct term *t, unsigned failures, const struct error *why)
{
	t->failing = true;
	if (term_is_refusal(why->status))
		term_end(t, why);
	return back_off(t, failures, why);
}

static bool is_final(enum kv_status status)
{
	return status_class(status) == STATUS_FINAL || status == KV_CONDITION_FAILED;
}

bool term_retry_request(struct term *t, unsigned failures, const char *what, const struct kv_error *err)
{
	struct error why;
	(void)error_set(&why, err->status, "cannot %s: %.200s", what, err->message);
	if (is_final(err->status))
		term_end(t, &why);
	return back_off(t, failures, &why);
}

/* ---- The lock ---- */

bool term_renew(struct term *t)
{
	struct kv_error err;
	struct error why;
	enum kv_status status = kv_archive_report(t->ctl->client, t->lock_token, t->mark_ms, &err);
	if (status != KV_OK && is_final(status)) {
		(void)error_set(&why, status, "cannot renew the archive lock: %.200s", err.message);
		term_end(t, &why);
	}
	return status == KV_OK;
}

static void look_for_successor(struct term *t)
{
	struct kv_archive_info info = {.size = sizeof info};
	struct error why;
	if (kv_archive_info(t->ctl->client, &info, NULL) != KV_OK || info.token <= t->lock_token)
		return;
	(void)error_set(&why, KV_CONDITION_FAILED, "the storage fails, and a spare has taken over (%.150s)",
			info.archiver);
	term_end(t, &why);
}

static void *keep_renewing(void *arg)
{
	struct term *t = arg;
	for (bool renewed = true; term_sleep(t, renewed ? RENEW_MS : RENEW_MS / 4);) {
		renewed = !t->failing && term_renew(t);
		if (t->failing)
			look_for_successor(t);
	}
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
		(void)kv_archive_unlock(t->ctl->client, t->lock_token, NULL); /* or it expires */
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

bool term_check_marks(struct term *t, const struct mark_id *last)
{
	CLEANUP(mark_list_release) struct mark_list later = {0};
	struct error why;
	for (unsigned failures = 1; archive_list_marks(t->archive, last, &later, &why) != KV_OK ||
				    owner_check_marks(t->archive, &later, &why) != KV_OK;
	     failures++) {
		if (!term_retry(t, failures, &why))
			return false;
	}
	return true;
}

/** Storage that has lost the identity may have lost everything. The next term takes and inspects it again. */
static enum kv_status check_owner(struct term *t, const char *name, struct error *err)
{
	struct archive_identity identity;
	enum kv_status status = owner_check(t->archive, &identity, err);
	if (!archive_is_damage(status))
		return status;
	if (strcmp(name, MANIFEST_IDENTITY) == 0)
		return KV_OK;
	t->damaged = true;
	term_end(t, err);
	return status;
}

/** Servers have many ways to say that they are full, so the first failure of any kind makes room. */
static enum kv_status try_put(struct term *t, const char *name, struct slice object, bool first, struct error *err)
{
	enum kv_status status = check_owner(t, name, err);
	if (status != KV_OK)
		return status;
	status = objstore_put(t->archive->store, name, object, err);
	if (status == KV_OK || !first || term_is_over(t))
		return status;
	t->make_room(t->make_room_arg);
	return t->once ? objstore_put(t->archive->store, name, object, err) : status;
}

bool term_put(struct term *t, const char *name, struct slice object)
{
	struct error why;
	for (unsigned failures = 0; !term_is_over(t);) {
		if (try_put(t, name, object, failures == 0, &why) == KV_OK) {
			t->failing = false;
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
