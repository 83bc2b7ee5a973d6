/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/data/key_batch.h"

#include "base/clock.h"
#include "cli/ctl/rate_limit.h"
#include "cli/text/interrupt.h"

/* The most that kv_mget, kv_mput and kv_mdel take in one call. */
enum { ROUND_KEYS_MAX = 1000, ROUND_SIZE_MAX = 16 << 20 };

enum { PATIENCE_MS = 10000 };

struct key_batch {
	struct kv_client *client;
	enum key_batch_verb verb;
	const struct kv_options *options;
	const struct kv_pair *pairs;
	struct kv_outcome *outcomes;
	size_t *queue;      /* indexes of pairs, ascending from `next` on */
	size_t next, count; /* queue[next] to queue[count - 1] are still to be sent */
};

/** How many keys the next round takes: at least one. */
static size_t round_size(const struct key_batch *b, size_t keys_max)
{
	size_t keys = 0, bytes = 0;
	while (keys < MIN(keys_max, b->count - b->next)) {
		const struct kv_pair *pair = &b->pairs[b->queue[b->next + keys]];
		bytes += pair->key.size + pair->value.size;
		if (keys > 0 && bytes > ROUND_SIZE_MAX)
			break;
		keys++;
	}
	return keys;
}

static void send_round(struct key_batch *b, size_t size)
{
	KV_ASSERT(size > 0 && size <= ROUND_KEYS_MAX);
	const size_t *round = b->queue + b->next;
	CLEANUP(free_ptr) struct kv_pair *pairs = xcalloc(size, sizeof *pairs);
	CLEANUP(free_ptr) struct kv_slice *keys = xcalloc(size, sizeof *keys);
	CLEANUP(free_ptr) struct kv_outcome *outcomes = xcalloc(size, sizeof *outcomes);
	for (size_t i = 0; i < size; i++) {
		pairs[i] = b->pairs[round[i]];
		keys[i] = pairs[i].key;
	}

	if (b->verb == KEY_BATCH_GET)
		(void)kv_mget(b->client, b->options, keys, size, outcomes, NULL);
	else if (b->verb == KEY_BATCH_PUT)
		(void)kv_mput(b->client, b->options, pairs, size, outcomes, NULL);
	else
		(void)kv_mdel(b->client, b->options, keys, size, outcomes, NULL);

	for (size_t i = 0; i < size; i++) {
		kv_item_release(&b->outcomes[round[i]].item);
		b->outcomes[round[i]] = outcomes[i];
	}
}

/** True if the pair at PLACE of the round that has just ended must be sent again. */
static bool must_repeat(const struct key_batch *b, size_t place)
{
	const size_t *round = b->queue + b->next;
	if (rate_limit_refused(&b->outcomes[round[place]].error))
		return true;
	if (b->verb != KEY_BATCH_PUT)
		return false;

	/* An earlier value of this key is sent again, and must not be the last. */
	struct slice key = ctl_bytes(b->pairs[round[place]].key);
	for (size_t i = 0; i < place; i++) {
		if (rate_limit_refused(&b->outcomes[round[i]].error) &&
		    slice_equal(key, ctl_bytes(b->pairs[round[i]].key)))
			return true;
	}
	return false;
}

/** Takes the keys that are done off the queue, and returns their number. */
static size_t end_round(struct key_batch *b, size_t size)
{
	size_t *round = b->queue + b->next, done = size;
	for (size_t place = size; place-- > 0;) {
		if (must_repeat(b, place))
			round[--done] = round[place];
	}
	b->next += done;
	return done;
}

/** The keys that are still in the queue fail, with ERR unless they have an error of their own. */
static void give_up(struct key_batch *b, struct kv_error err)
{
	for (size_t place = b->next; place < b->count; place++) {
		struct kv_outcome *outcome = &b->outcomes[b->queue[place]];
		if (outcome->error.status == KV_OK)
			outcome->error = err;
	}
}

struct kv_outcome *key_batch_run(const struct ctl *ctl, enum key_batch_verb verb, const struct kv_options *options,
				 const struct kv_pair *pairs, size_t count)
{
	KV_ASSERT(count > 0);
	CLEANUP(free_ptr) size_t *queue = xcalloc(count, sizeof *queue);
	for (size_t i = 0; i < count; i++)
		queue[i] = i;
	struct key_batch b = {.client = ctl->client,
			      .verb = verb,
			      .options = options,
			      .pairs = pairs,
			      .outcomes = xcalloc(count, sizeof *b.outcomes),
			      .queue = queue,
			      .count = count};

	usec_t patience_us = (options->timeout_ms ? options->timeout_ms : PATIENCE_MS) * USEC_PER_MSEC;
	usec_t moved_us = clock_mono_us();
	size_t keys_max = ROUND_KEYS_MAX;
	while (b.next < count) {
		size_t size = round_size(&b, keys_max);
		send_round(&b, size);
		size_t done = end_round(&b, size);
		keys_max = MIN(2 * done + 1, (size_t)ROUND_KEYS_MAX);
		if (done > 0)
			moved_us = clock_mono_us();

		if (interrupt_pending()) {
			give_up(&b, (struct kv_error){.status = KV_CLOSED, .message = "not sent: interrupted"});
			break;
		}
		if (done == size)
			continue;

		const struct kv_error *refusal = &b.outcomes[queue[b.next]].error;
		KV_ASSERT(rate_limit_refused(refusal));
		if (clock_mono_us() > moved_us + patience_us || !rate_limit_wait(refusal->status, refusal)) {
			give_up(&b, *refusal);
			break;
		}
	}
	return b.outcomes;
}
