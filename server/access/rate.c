/* SPDX-License-Identifier: Apache-2.0 */
#include "server/access/rate.h"

#include "base/hash.h"

/* Balances are in millionths of a request, so that a microsecond adds exactly `rate`. */
#define TOKEN ((int64_t)USEC_PER_SEC)

enum { PULL_DIVISOR = 4 }; /* all reports of an interval together close at most this part of a difference */

struct bucket {
	struct hmap_node node;
	uint64_t id;
	uint32_t rate;
	uint32_t used;   /* requests admitted here since the last report */
	uint32_t credit; /* the most that one node has taken at once since the bucket was last out of debt */
	bool asked;      /* one has arrived since then, admitted or not */
	int64_t balance;
	usec_t filled_us;
};

static int64_t capacity(const struct rates *r, const struct bucket *b)
{
	KV_ASSERT(r->peers < NODES_MAX);
	return TOKEN + (int64_t)b->rate * (int64_t)((r->peers + 1) * RATE_REPORT_US + RATE_BURST_US);
}

/** A deeper debt than the nodes can run up in one interval comes from reports that were held up. */
static int64_t within_bounds(const struct rates *r, const struct bucket *b, int64_t balance)
{
	int64_t most = capacity(r, b), least = -most - (r->peers + (int64_t)(r->peers + 1) * b->credit) * TOKEN;
	return MAX(MIN(balance, most), least);
}

static void note_credit(struct bucket *b, uint32_t requests)
{
	b->credit = MAX(b->credit, MIN(requests, TXN_STEPS_MAX));
}

static void refill(const struct rates *r, struct bucket *b, usec_t now_us)
{
	KV_ASSERT(now_us >= b->filled_us);
	usec_t passed_us = MIN(now_us - b->filled_us, 10 * USEC_PER_MINUTE); /* no overflow */
	b->balance = within_bounds(r, b, b->balance + (int64_t)passed_us * b->rate);
	b->credit = b->balance < 0 ? b->credit : 0;
	b->filled_us = now_us;
}

/** The bucket of ID, up to date. A new one is full. */
static struct bucket *bucket_of(struct rates *r, uint64_t id, uint32_t rate, usec_t now_us)
{
	KV_ASSERT(rate > 0);
	struct hmap_node *node = hmap_first_same(&r->buckets, hash_u64(id));
	while (node && container_of(node, struct bucket, node)->id != id)
		node = hmap_next_same(node);
	struct bucket *b = node ? container_of(node, struct bucket, node) : xmalloc(sizeof *b);
	if (!node) {
		*b = (struct bucket){.id = id, .rate = rate, .filled_us = now_us};
		b->balance = capacity(r, b);
		hmap_add(&r->buckets, &b->node, hash_u64(id));
	}
	b->credit = b->rate == rate ? b->credit : 0; /* a new limit starts without the debts of the old one */
	b->rate = rate;
	refill(r, b, now_us);
	return b;
}

static void forget(struct rates *r, struct bucket *b)
{
	hmap_remove(&r->buckets, &b->node);
	free(b);
}

void rates_release(struct rates *r)
{
	for (struct hmap_node *node = hmap_first(&r->buckets), *next; node; node = next) {
		next = hmap_next(&r->buckets, node);
		forget(r, container_of(node, struct bucket, node));
	}
	hmap_release(&r->buckets);
}

static usec_t wait_us_of(const struct rates *r, const struct bucket *b)
{
	/* Until they report, every other node is assumed to have admitted as much as this one. */
	int64_t missing = TOKEN + (int64_t)b->used * r->peers * TOKEN - b->balance;
	if (missing <= 0)
		return 0;
	usec_t wait_us = (usec_t)((missing + b->rate - 1) / b->rate);
	usec_t token_us = b->balance >= TOKEN ? 0 : (usec_t)((TOKEN - b->balance + b->rate - 1) / b->rate);
	return MIN(wait_us, MAX(token_us, RATE_REPORT_US)); /* the next report ends that assumption */
}

usec_t rates_admit(struct rates *r, const struct rate_limit *limits, size_t count, usec_t now_us, size_t *ret_which)
{
	struct bucket *buckets[RATE_LIMITS_MAX];
	usec_t longest_us = 0;
	KV_ASSERT(count <= RATE_LIMITS_MAX);
	for (size_t i = 0; i < count; i++) {
		if (limits[i].rate == 0)
			continue;
		struct bucket *b = buckets[i] = bucket_of(r, limits[i].id, limits[i].rate, now_us);
		usec_t wait_us = wait_us_of(r, b);
		b->asked = true;
		if (wait_us > longest_us) {
			longest_us = wait_us;
			*ret_which = i;
		}
	}
	for (size_t i = 0; i < count && longest_us == 0; i++) {
		if (limits[i].rate == 0)
			continue;
		note_credit(buckets[i], limits[i].more);
		buckets[i]->balance -= (1 + limits[i].more) * TOKEN;
		buckets[i]->used += 1 + limits[i].more;
	}
	return longest_us;
}

void rates_charge(struct rates *r, const struct rate_limit *limits, size_t count, usec_t now_us)
{
	for (const struct rate_limit *limit = limits; limit != limits + count; limit++) {
		if (limit->rate == 0)
			continue;
		struct bucket *b = bucket_of(r, limit->id, limit->rate, now_us);
		note_credit(b, b->credit + 1 + limit->more);
		b->asked = true;
		b->balance -= (1 + limit->more) * TOKEN;
		b->used += 1 + limit->more;
	}
}

struct rate_use *rates_report(struct rates *r, usec_t now_us, size_t *ret_count)
{
	struct rate_use *uses = NULL;
	size_t count = 0;
	for (struct hmap_node *node = hmap_first(&r->buckets), *next; node; node = next) {
		struct bucket *b = container_of(node, struct bucket, node);
		next = hmap_next(&r->buckets, node);
		refill(r, b, now_us);
		if (b->asked) {
			uses = uses ? uses : xmalloc(r->buckets.count * sizeof *uses);
			uses[count++] = (struct rate_use){
				.id = b->id, .rate = b->rate, .used = b->used, .balance = b->balance};
			b->used = 0;
			b->asked = false;
		} else if (b->balance == capacity(r, b)) {
			forget(r, b);
		}
	}
	*ret_count = count;
	return uses;
}

void rates_hear(struct rates *r, const struct rate_use *use, usec_t now_us)
{
	struct bucket *b = bucket_of(r, use->id, use->rate, now_us);
	if (use->balance < 0)
		note_credit(b, use->used);
	b->balance = within_bounds(r, b, b->balance - use->used * TOKEN);
	int64_t theirs =
		within_bounds(r, b, use->balance) - b->used * TOKEN; /* once they have this node's report */
	b->balance += (theirs - b->balance) / (PULL_DIVISOR * (int64_t)(r->peers + 1));
}
