/* SPDX-License-Identifier: Apache-2.0 */
#include "client/recipes/queue.h"

#include <inttypes.h>

#include "base/clock.h"
#include "base/key_place.h"
#include "base/rng.h"

enum { ID_SIZE = QUEUE_LINE_SIZE - 1 };

static void name_ticket(const struct queue *q, const char *line, struct buf *ret)
{
	buf_clear(ret);
	buf_append_slice(ret, buf_slice(&q->key));
	buf_printf(ret, "/%.*s", ID_SIZE, line);
}

void queue_init(struct queue *q, const struct site *site, struct kv_slice lock_key, uint64_t lock_ttl_ms)
{
	*q = (struct queue){.site = site,
			    .lock_key = lock_key,
			    .ticket_ttl_ms = MIN(lock_ttl_ms, (uint64_t)QUEUE_TICKET_TTL_MS)};
	q->unusable = lock_key.size == 0; /* the lease reports it */
	snprintf(q->line, sizeof q->line, "%016" PRIx64 "\n", rng_entropy());
	buf_append(&q->key, lock_key.data, lock_key.size);
	buf_append_str(&q->key, ".kv-queue");
}

/** Settles on an ID, and on the ticket that goes with it. */
static void draw_ticket(struct queue *q)
{
	name_ticket(q, q->line, &q->ticket);
	uint8_t *id = q->ticket.data + q->ticket.size - ID_SIZE;
	key_place_steer(buf_slice(&q->ticket), id, ID_SIZE, key_hash(buf_slice(&q->key)), KEY_PLACE_BITS);
	memcpy(q->line, id, ID_SIZE);
}

/* ---- The list ------------------------------------------------------------------------------------------------ */

static bool is_list(struct kv_slice value)
{
	const char *text = value.data;
	for (size_t i = 0; i < value.size; i++) {
		bool is_digit = (text[i] >= '0' && text[i] <= '9') || (text[i] >= 'a' && text[i] <= 'f');
		if (i % QUEUE_LINE_SIZE == ID_SIZE ? text[i] != '\n' : !is_digit)
			return false;
	}
	return value.size % QUEUE_LINE_SIZE == 0;
}

/** The offset of LINE in the list, or the list's size. */
static size_t find(const struct queue *q, const char *line)
{
	size_t at = 0;
	while (at < q->list.value.size && memcmp((const char *)q->list.value.data + at, line, ID_SIZE) != 0)
		at += QUEUE_LINE_SIZE;
	return at;
}

static enum kv_status read_list(struct queue *q, struct kv_error *err)
{
	kv_item_release(&q->list);
	enum kv_status status = site_get(q->site, recipe_slice(&q->key), &q->list, err);
	if (status != KV_OK || is_list(q->list.value))
		return status == KV_NOT_FOUND ? KV_OK : status;
	kv_item_release(&q->list);
	return recipe_error(err, KV_CORRUPT, "\"%.*s\" is not a list of waiters", RECIPE_SHOW(q->key));
}

static enum kv_status write_list(struct queue *q, const struct buf *list, struct kv_error *err)
{
	struct kv_options options = site_options(q->site);
	options.expected = &q->list.version;
	if (list->size == 0)
		return kv_del(q->site->client, &options, recipe_slice(&q->key), NULL, err);
	options.ttl_ms = QUEUE_TTL_MS;
	return kv_put(q->site->client, &options, recipe_slice(&q->key), recipe_slice(list), NULL, err);
}

/** Makes LINE present in the list, at its end unless it is there, or absent. The first try uses the list as read last. */
static enum kv_status edit_list(struct queue *q, const char *line, bool present, struct kv_error *err)
{
	CLEANUP(buf_release) struct buf next = BUF_INIT;
	for (unsigned tries = 0; tries < QUEUE_EDIT_TRIES; tries++) {
		const char *list = q->list.value.data;
		size_t size = q->list.value.size, at = find(q, line);
		if (!present && at == size)
			return KV_OK;
		buf_clear(&next);
		buf_append(&next, list, at);
		if (present)
			buf_append(&next, line, QUEUE_LINE_SIZE);
		if (at < size)
			buf_append(&next, list + at + QUEUE_LINE_SIZE, size - at - QUEUE_LINE_SIZE);
		enum kv_status status = write_list(q, &next, err);
		if (status != KV_CONDITION_FAILED)
			return status;
		recipe_pause_ms(rng_entropy() % ((uint64_t)QUEUE_EDIT_BACKOFF_MS << tries));
		status = read_list(q, err);
		if (status != KV_OK)
			return status;
	}
	return recipe_error(err, KV_CONDITION_FAILED, "too many waiters change \"%.*s\" at once",
			    RECIPE_SHOW(q->key));
}

/** Goes over to the list under the near name. False if that is no better, and the waiter keeps its place. What it leaves expires. */
static bool move_near(struct queue *q)
{
	if (q->is_near)
		return false;

	CLEANUP(buf_release) struct buf near = BUF_INIT;
	CLEANUP(kv_item_release) struct kv_item list = {0};
	buf_append_slice(&near, buf_slice(&q->key));
	recipe_move_beside(&near, q->lock_key);
	if (near.size == q->key.size || recipe_may_pass(site_get(q->site, recipe_slice(&near), &list, NULL)))
		return false;

	buf_clear(&q->key);
	buf_append_slice(&q->key, buf_slice(&near));
	buf_clear(&q->ticket);
	buf_clear(&q->ahead);
	kv_item_release(&q->list);
	q->renew_us = 0;
	q->is_near = true;
	return true;
}

/** Does without the queue after an error that will not pass soon. The lock's own key reports it if it matters. */
static enum kv_status tolerate(struct queue *q, enum kv_status status)
{
	if (status == KV_OK || status == KV_CONDITION_FAILED || (recipe_may_pass(status) && status != KV_NO_SPACE))
		return status;
	q->unusable = true;
	return KV_OK;
}

/* ---- Waiting ------------------------------------------------------------------------------------------------- */

static enum kv_status look(struct queue *q, struct kv_error *err)
{
	buf_clear(&q->ahead);
	while (!q->unusable) {
		CLEANUP(kv_item_release) struct kv_item ticket = {0};
		char line[QUEUE_LINE_SIZE];
		enum kv_status status = read_list(q, err);
		size_t at = find(q, q->line);
		if (status != KV_OK || at == 0)
			return tolerate(q, status);
		memcpy(line, (const char *)q->list.value.data + at - QUEUE_LINE_SIZE, sizeof line);
		name_ticket(q, line, &q->ahead);
		status = site_get(q->site, recipe_slice(&q->ahead), &ticket, err);
		if (status == KV_OK) {
			q->ahead_version = ticket.version;
			return KV_CONDITION_FAILED;
		}
		buf_clear(&q->ahead);
		if (status == KV_NOT_FOUND)
			status = edit_list(q, line, /* present= */ false, err);
		if (status != KV_OK && status != KV_CONDITION_FAILED)
			return tolerate(q, status);
	}
	return KV_OK;
}

enum kv_status queue_look(struct queue *q, struct kv_error *err)
{
	enum kv_status status = look(q, err);
	return recipe_may_lack_quorum(status) && move_near(q) ? look(q, err) : status;
}

bool queue_has_place(const struct queue *q) { return q->unusable || find(q, q->line) < q->list.value.size; }

uint64_t queue_due_ms(const struct queue *q)
{
	usec_t now_us = clock_mono_us();
	if (q->unusable)
		return UINT64_MAX;
	return now_us >= q->renew_us ? 0 : (q->renew_us - now_us) / USEC_PER_MSEC + 1;
}

enum kv_status queue_stay(struct queue *q, struct kv_error *err)
{
	bool placed = queue_has_place(q);
	if (placed && queue_due_ms(q) > 0)
		return KV_OK;
	if (q->ticket.size == 0)
		draw_ticket(q);

	/* The ticket comes first: an ID without one is taken for dead. */
	struct kv_options options = site_options(q->site);
	options.ttl_ms = q->ticket_ttl_ms;
	q->renew_us = clock_mono_us() + q->ticket_ttl_ms / 3 * USEC_PER_MSEC;
	enum kv_status status =
		kv_put(q->site->client, &options, recipe_slice(&q->ticket), kv_slice_str(""), NULL, err);
	/* The first waiter also keeps the list from expiring. */
	if (status == KV_OK && (!placed || find(q, q->line) == 0))
		status = edit_list(q, q->line, /* present= */ true, err);
	return tolerate(q, status == KV_CONDITION_FAILED ? KV_OK : status);
}

void queue_leave(struct queue *q)
{
	if (q->renew_us != 0) {
		struct kv_options options = site_options(q->site);
		/* The ticket goes last, so that the waiter that it wakes finds the list changed. */
		if (read_list(q, NULL) == KV_OK)
			(void)edit_list(q, q->line, /* present= */ false, NULL);
		(void)kv_del(q->site->client, &options, recipe_slice(&q->ticket), NULL, NULL);
	}
	kv_item_release(&q->list);
	buf_release(&q->ahead);
	buf_release(&q->key);
	buf_release(&q->ticket);
}
