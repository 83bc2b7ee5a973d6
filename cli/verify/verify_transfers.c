/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/verify/verify_transfers.h"

#include <kv/txn.h>

#include "base/clock.h"

enum {
	SHORT_PERCENT = 10, /* of requests: a deadline that may not be met */
	RETRY_PERCENT = 70, /* of transactions in doubt */
	ATTEMPTS_MAX = 3,
	TXNS_MIN = 8,        /* of each client */
	ERROR_PAUSE_MS = 20, /* so that a client whose node is down does not spin */
	/* Clients pause one more millisecond for that many transactions, so the history of a long run stays small. */
	TXNS_PER_PAUSE_MS = 5000,
	KEY_TEXT = VERIFY_TRANSFER_PREFIX_SIZE + SERIAL_KEY_TEXT,
};

/* A transaction as the library takes it. It is built under the lock and sent without it. */
struct verify_transfers_request {
	uint32_t index;
	bool single, weak, writes;
	struct kv_txn *txn;
	/* Of a single-key operation. */
	struct serial_step step;
	char key[KEY_TEXT];
	struct buf value;
};

static struct kv_slice key_of(const struct verify_transfers *t, uint32_t key, char text[KEY_TEXT])
{
	char name[SERIAL_KEY_TEXT];
	serial_plan_key(&t->plan, key, name);
	snprintf(text, KEY_TEXT, "%s%s", t->prefix, name);
	return kv_slice_str(text);
}

static void request_add_step(struct verify_transfers_request *r, const struct verify_transfers *t,
			     const struct serial_step *s)
{
	struct kv_slice key = key_of(t, s->key, r->key);
	r->step = *s;
	buf_clear(&r->value);
	if (serial_step_writes(s))
		serial_value(&t->history, s, &r->value);
	struct kv_slice value = kv_slice_of(r->value.data, r->value.size);
	if (s->kind == SERIAL_READ)
		kv_txn_get(r->txn, t->bucket, key);
	else if (s->kind == SERIAL_EXPECT)
		kv_txn_if_version(r->txn, t->bucket, key, (struct kv_version){s->expected.hi, s->expected.lo});
	else if (s->kind == SERIAL_APPEND)
		kv_txn_append(r->txn, t->bucket, key, value);
	else if (s->as_put)
		kv_txn_put(r->txn, t->bucket, key, value, /* ttl_ms= */ 0);
	else
		kv_txn_add(r->txn, t->bucket, key, s->delta);
}

static void request_init(struct verify_transfers_request *r, struct verify_transfers *t, uint32_t index)
{
	const struct serial_txn *txn = &t->history.txns[index];
	*r = (struct verify_transfers_request){.index = index,
					       .single = txn->single,
					       .weak = txn->weak,
					       .writes = serial_writes(&t->history, index),
					       .txn = kv_txn_new()};
	for (uint32_t i = 0; i < txn->count; i++)
		request_add_step(r, t, &t->history.steps[txn->first + i]);
}

static void request_release(struct verify_transfers_request *r)
{
	kv_txn_free(r->txn);
	buf_release(&r->value);
}

static struct kv_options options_of(const struct verify_transfers *t)
{
	struct kv_options o = KV_OPTIONS_INIT;
	o.bucket = t->bucket;
	o.timeout_ms = t->timeout_ms;
	o.level = KV_LEVEL_STRONG;
	return o;
}

static enum kv_status request_send(const struct verify_transfers_request *r, struct kv_client *kv,
				   const struct kv_options *o, struct kv_item *ret_item, struct kv_error *err)
{
	struct kv_slice key = kv_slice_str(r->key);
	if (!r->single)
		return kv_txn_commit(kv, o, r->txn, ret_item, err);
	if (r->step.kind == SERIAL_READ)
		return kv_get(kv, o, key, ret_item, err);
	return kv_append(kv, o, key, kv_slice_of(r->value.data, r->value.size), NULL, ret_item, err);
}

/* --- responses, under the lock --- */

static void record_step(struct serial_history *h, struct serial_step *s, struct kv_slice value,
			struct kv_version version)
{
	const struct stamp stamp = {.hi = version.hlc, .lo = version.id};
	if (s->kind == SERIAL_APPEND || s->as_put)
		s->version = stamp;
	else
		serial_saw(h, s, slice_of(value.data, value.size), stamp);
}

static void record_results(struct serial_history *h, const struct verify_transfers_request *r,
			   const struct kv_item *item, bool failed)
{
	const struct serial_txn *txn = &h->txns[r->index];
	if (r->single && !failed)
		record_step(h, &h->steps[txn->first], item->value, item->version);
	for (uint32_t i = 0; !r->single && i < txn->count; i++) {
		struct serial_step *s = &h->steps[txn->first + i];
		struct kv_txn_result result;
		if ((s->kind == SERIAL_EXPECT) == failed && kv_txn_result(item, i, &result))
			record_step(h, s, result.value, result.version);
	}
}

/* DOUBT is the request ID of an attempt that may have taken effect, or NULL. */
static void record(struct verify_transfers *t, const struct verify_transfers_request *r,
		   const struct kv_write_id *doubt, const struct kv_item *item, const struct kv_error *err)
{
	struct serial_history *h = &t->history;
	bool done = err->status == KV_OK || err->status == KV_NOT_FOUND;
	bool failed = err->status == KV_CONDITION_FAILED && !err->in_doubt;
	t->ids = xrealloc(t->ids, h->txn_capacity * sizeof(t->ids[0]));
	t->ids[r->index] = doubt ? *doubt : (struct kv_write_id){0};
	if (done || failed)
		record_results(h, r, item, failed);
	serial_complete(h, r->index,
			done     ? HISTORY_DONE
			: failed ? HISTORY_FAILED
			: doubt  ? HISTORY_DOUBT
				 : HISTORY_REFUSED);
	serial_plan_learn(&t->plan, h, r->index);
	t->committed += done && r->writes && !r->single;
	if (err->status == KV_DENIED || err->status == KV_UNSUPPORTED || err->status == KV_INVALID ||
	    (err->status == KV_REFUSED && !r->single))
		t->refused = *err;
}

/* --- clients --- */

static bool percent(struct verify_transfer_client *c, uint32_t pct) { return rng_below(&c->rng, 100) < pct; }

static void rest(uint64_t ms)
{
	struct timespec pause = {.tv_sec = (time_t)(ms / 1000), .tv_nsec = (long)(ms % 1000 * 1000000)};
	nanosleep(&pause, NULL);
}

static enum kv_status ask_outcome(struct verify_transfers *t, struct kv_client *kv,
				  const struct verify_transfers_request *r, const struct kv_write_id *id,
				  struct kv_error *err)
{
	struct kv_options o = options_of(t);
	enum kv_write_outcome outcome;
	enum kv_status status = r->single ? kv_outcome(kv, &o, kv_slice_str(r->key), id, &outcome, NULL, err)
					  : kv_txn_outcome(kv, &o, id, &outcome, err);
	if (status != KV_OK || (outcome != KV_WRITE_COMMITTED && outcome != KV_WRITE_NOT_APPLIED))
		return status;
	pthread_mutex_lock(&t->lock);
	serial_tell(&t->history, r->index, outcome == KV_WRITE_COMMITTED);
	pthread_mutex_unlock(&t->lock);
	return KV_OK;
}

static enum kv_status client_send(struct verify_transfer_client *c, const struct verify_transfers_request *r)
{
	struct verify_transfers *t = c->all;
	struct kv_client *kv = c->kv;
	struct kv_options o = options_of(t);
	struct kv_item item = {0};
	struct kv_error err;
	struct kv_write_id id = {0};
	bool doubt = false, open = false;
	o.level = r->weak ? KV_LEVEL_EVENTUAL : KV_LEVEL_STRONG;
	if (percent(c, SHORT_PERCENT))
		o.timeout_ms = 1 + (uint32_t)rng_below(&c->rng, 2 + 2 * c->usual_us / USEC_PER_MSEC);
	for (uint32_t attempt = 1;; attempt++) {
		usec_t start_us = clock_mono_us();
		enum kv_status status = request_send(r, kv, &o, &item, &err);
		if (status == KV_OK && r->writes)
			c->usual_us += (clock_mono_us() - start_us) / 8 - c->usual_us / 8;
		open = r->writes && status != KV_OK && err.in_doubt;
		doubt |= open;
		id = open ? err.write : id;
		kv = t->clients[rng_below(&c->rng, t->client_count)].kv;
		if (!open || !id.client || attempt == ATTEMPTS_MAX || !percent(c, RETRY_PERCENT))
			break;
		kv_item_release(&item);
		o.write = &id;
		o.timeout_ms = t->timeout_ms;
	}
	pthread_mutex_lock(&t->lock);
	record(t, r, doubt ? &id : NULL, &item, &err);
	pthread_mutex_unlock(&t->lock);
	kv_item_release(&item);
	struct kv_error ignored; /* verify_transfers_close asks again */
	if (open && id.client && percent(c, RETRY_PERCENT))
		(void)ask_outcome(t, kv, r, &id, &ignored);
	return err.status;
}

static void *client_run(void *arg)
{
	struct verify_transfer_client *c = arg;
	struct verify_transfers *t = c->all;
	bool broken = false;
	for (uint32_t sent = 0; !t->stop || (sent < TXNS_MIN && !broken); sent++) {
		struct verify_transfers_request r;
		pthread_mutex_lock(&t->lock);
		bool refused = t->refused.status != KV_OK;
		if (!refused)
			request_init(&r, t, serial_plan_draw(&t->plan, &t->history, (uint32_t)(c - t->clients)));
		pthread_mutex_unlock(&t->lock);
		if (refused)
			break;
		enum kv_status status = client_send(c, &r);
		broken = status != KV_OK && status != KV_NOT_FOUND && status != KV_CONDITION_FAILED;
		rest(r.index / TXNS_PER_PAUSE_MS + (broken ? ERROR_PAUSE_MS : 0));
		request_release(&r);
	}
	return NULL;
}

void verify_transfers_start(struct verify_transfers *t, uint64_t seed)
{
	static const struct serial_mix mix = {.account_count = SERIAL_ACCOUNTS_MAX,
					      .list_count = SERIAL_LISTS_MAX,
					      .single_pct = 25,
					      .transfer_pct = 60};
	KV_ASSERT(t->client_count > 0 && t->client_count <= VERIFY_TRANSFER_CLIENTS_MAX);
	pthread_mutex_init(&t->lock, NULL);
	serial_plan_init(&t->plan, &t->history, seed, &mix);
	for (uint32_t i = 0; i < t->client_count; i++) {
		struct verify_transfer_client *c = &t->clients[i];
		c->all = t;
		rng_init(&c->rng, seed + i + 1);
		int error = pthread_create(&c->thread, NULL, client_run, c);
		KV_ASSERT(error == 0);
	}
}

void verify_transfers_stop(struct verify_transfers *t)
{
	t->stop = true;
	for (uint32_t i = 0; i < t->client_count; i++)
		pthread_join(t->clients[i].thread, NULL);
}

/* --- the end --- */

enum kv_status verify_transfers_close(struct verify_transfers *t, struct kv_error *err)
{
	struct kv_client *kv = t->clients[0].kv;
	struct kv_options o = options_of(t);
	struct verify_transfers_request r;
	enum kv_status status = KV_OK;
	for (uint32_t i = 0; status == KV_OK && i < t->history.txn_count; i++) {
		if (!serial_is_open(&t->history, i) || !t->ids[i].client)
			continue;
		request_init(&r, t, i);
		status = ask_outcome(t, kv, &r, &t->ids[i], err);
		request_release(&r);
	}
	for (uint32_t i = 0; status == KV_OK && i < serial_plan_closing_count(&t->plan); i++) {
		struct kv_item item = {0};
		request_init(&r, t, serial_plan_closing(&t->plan, &t->history, t->client_count, i));
		status = request_send(&r, t->clients[i % t->client_count].kv, &o, &item, err);
		record(t, &r, NULL, &item, err);
		kv_item_release(&item);
		request_release(&r);
	}
	return status;
}

enum kv_status verify_transfers_clean(struct verify_transfers *t, struct kv_client *client, struct kv_error *err)
{
	struct kv_options o = options_of(t);
	enum kv_status status = KV_OK;
	for (uint32_t key = 0; status == KV_OK && key < t->plan.key_count; key++) {
		char text[KEY_TEXT];
		status = kv_del(client, &o, key_of(t, key, text), NULL, err);
	}
	return status;
}

void verify_transfers_release(struct verify_transfers *t)
{
	serial_release(&t->history);
	free(t->ids);
	pthread_mutex_destroy(&t->lock);
}
