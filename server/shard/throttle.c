/* SPDX-License-Identifier: Apache-2.0 */
#include "server/shard/throttle.h"

#include "base/clock.h"
#include "base/hash.h"
#include "base/klog.h"
#include "proto/request_facts.h"
#include "replication/peers/detector.h"
#include "server/access/rate.h"
#include "server/shard/shard.h"

#define USER_BIT        (UINT64_C(1) << 63) /* in the ID of a user's limit; that of a bucket is its number */
#define LOG_INTERVAL_US (10 * USEC_PER_SEC)

enum { LIMIT_USER, LIMIT_BUCKET };

enum {
	PAID_SLOTS = 4096, /* a key that loses its slot to another pays again */
	PAID_COUNT_MAX = 1024,
};

/** Updates of one key that have paid, and may come again to be held. */
struct paid_tries {
	uint64_t print; /* of the user's limit, the bucket and the key */
	uint32_t count;
};

/* NOLINTNEXTLINE(misc-redundant-expression): they must stay equal */
_Static_assert(SHARD_PUBLISH_US == RATE_REPORT_US, "shard 0 reports whenever it publishes its status");

struct throttle {
	pthread_mutex_t mutex; /* the clock is read under it, so that the table's time never goes back */
	struct rates rates;
	struct paid_tries paid[PAID_SLOTS];
};

struct throttle *throttle_new(void)
{
	struct throttle *t = xcalloc(1, sizeof *t);
	pthread_mutex_init(&t->mutex, NULL);
	return t;
}

void throttle_free(struct throttle *t)
{
	if (!t)
		return;
	rates_release(&t->rates);
	pthread_mutex_destroy(&t->mutex);
	free(t);
}

static enum kv_status refuse(struct shard *s, size_t which, struct slice name, uint32_t rate, uint32_t wait_ms,
			     struct error *err)
{
	static struct log_limit log_limit;
	struct server_stats *stats = &s->server->stats;
	const char *kind = which == LIMIT_USER ? "user" : "bucket";
	uint64_t suppressed;
	stats_add(which == LIMIT_USER ? &stats->throttled_user : &stats->throttled_bucket, 1);
	if (log_limit_pass(&log_limit, clock_mono_us(), LOG_INTERVAL_US, &suppressed))
		log_info("rate.exceeded", L_STR("limit", kind), L_BYTES("name", name), L_U64("rate", rate),
			 L_U64("suppressed", suppressed));
	return error_set(err, KV_THROTTLED, "%s %.*s is over its rate limit of %u requests/s; retry in %u ms", kind,
			 (int)name.size, (const char *)name.data, rate, wait_ms);
}

/** The limits that one request is subject to. The user's comes first. Only `count` entries are initialised. */
struct limits {
	size_t count;
	struct rate_limit limits[RATE_LIMITS_MAX];
	struct slice names[RATE_LIMITS_MAX];
};

static void count_in_bucket(struct limits *l, const struct catalog *catalog, uint32_t number)
{
	const struct catalog_bucket *bucket = catalog_bucket_numbered(catalog, number);
	if (!bucket || bucket->policy.rate == 0)
		return;
	for (size_t i = LIMIT_BUCKET; i < l->count; i++) {
		if (l->limits[i].id == number) {
			l->limits[i].more++;
			return;
		}
	}
	KV_ASSERT(l->count < RATE_LIMITS_MAX);
	l->limits[l->count] = (struct rate_limit){.id = number, .rate = bucket->policy.rate};
	l->names[l->count++] = bucket->name;
}

/** False if REQUEST is subject to no limit. Each key counts as a request. */
static bool find_limits(struct caller *caller, const struct catalog *catalog, const struct msg *request,
			struct limits *l)
{
	uint32_t key_count = request_key_count(request);
	if (key_count == 0 && !opcode_has(request->opcode, IS_OPERATION) &&
	    opcode_permission(request->opcode) != PERMIT_BACKUP)
		return false;
	const struct catalog_user *user = caller_user(caller, catalog);
	l->count = LIMIT_BUCKET;
	l->limits[LIMIT_USER] = (struct rate_limit){0};
	if (user && user->rate != 0) {
		l->limits[LIMIT_USER] = (struct rate_limit){
			.id = hash64(user->name) | USER_BIT, .rate = user->rate, .more = MAX(key_count, 1u) - 1};
		l->names[LIMIT_USER] = user->name;
	}
	for (uint32_t i = 0; i < key_count; i++) {
		const struct request_key k = request_key_at(request, i);
		if (!k.all_buckets || (request->opcode != OP_SCAN &&
				       request->opcode != OP_WATCH)) /* only these read across buckets */
			count_in_bucket(l, catalog, k.bucket);
	}
	return l->limits[LIMIT_USER].rate != 0 || l->count > LIMIT_BUCKET;
}

static void charge(struct shard *s, const struct rate_limit *limits, size_t count)
{
	struct throttle *t = s->server->throttle;
	pthread_mutex_lock(&t->mutex);
	rates_charge(&t->rates, limits, count, clock_mono_us());
	pthread_mutex_unlock(&t->mutex);
}

static enum kv_status admit(struct shard *s, const struct limits *l, struct error *err, uint32_t *ret_wait_ms)
{
	struct throttle *t = s->server->throttle;
	size_t which = 0;
	pthread_mutex_lock(&t->mutex);
	usec_t wait_us = rates_admit(&t->rates, l->limits, l->count, clock_mono_us(), &which);
	pthread_mutex_unlock(&t->mutex);
	if (wait_us == 0)
		return KV_OK;
	*ret_wait_ms = (uint32_t)MAX((wait_us + USEC_PER_MSEC - 1) / USEC_PER_MSEC, (usec_t)RATE_RETRY_MIN_MS);
	return refuse(s, which, l->names[which], l->limits[which].rate, *ret_wait_ms, err);
}

static void add_paid_try(struct throttle *t, uint64_t print)
{
	struct paid_tries *paid = &t->paid[print % PAID_SLOTS];
	pthread_mutex_lock(&t->mutex);
	if (paid->print != print)
		*paid = (struct paid_tries){.print = print};
	paid->count = MIN(paid->count + 1, (uint32_t)PAID_COUNT_MAX);
	pthread_mutex_unlock(&t->mutex);
}

static bool take_paid_try(struct throttle *t, uint64_t print)
{
	struct paid_tries *paid = &t->paid[print % PAID_SLOTS];
	pthread_mutex_lock(&t->mutex);
	bool has_paid = paid->print == print && paid->count > 0;
	if (has_paid)
		paid->count--;
	pthread_mutex_unlock(&t->mutex);
	return has_paid;
}

static bool may_come_twice(const struct msg *m)
{
	return opcode_has(m->opcode, IS_WRITE) && m->request.may_hold && request_level(m) == LEVEL_STRONG;
}

/**
 * A client sends such an update strongly and, if its key has no quorum, once more to be held. The first try pays for both. The second is
 * refused while the key has a quorum, so only one of them does any work.
 */
static enum kv_status admit_once(struct shard *s, const struct limits *l, const struct msg_request *r,
				 struct error *err, uint32_t *ret_wait_ms)
{
	/* The two have different request IDs. */
	uint64_t print = hash64_seeded(r->key, l->limits[LIMIT_USER].id ^ r->bucket);
	if (r->hold == HOLD_FIRST && take_paid_try(s->server->throttle, print))
		return KV_OK;

	enum kv_status status = admit(s, l, err, ret_wait_ms);
	if (status == KV_OK && r->hold == HOLD_NONE)
		add_paid_try(s->server->throttle, print);
	return status;
}

enum kv_status throttle_admit(struct shard *s, struct caller *caller, const struct catalog *catalog,
			      const struct msg *request, struct error *err, uint32_t *ret_wait_ms)
{
	struct limits l;
	if (!find_limits(caller, catalog, request, &l))
		return KV_OK;

	/* It would be admitted or refused as a whole, and the gets for its skipped keys would pay again. */
	if (request->opcode == OP_TXN && request->request.apart)
		return error_set(err, KV_REFUSED, "a rate limit applies, so each key needs its own get");

	if (may_come_twice(request))
		return admit_once(s, &l, &request->request, err, ret_wait_ms);
	return admit(s, &l, err, ret_wait_ms);
}

enum kv_status throttle_admit_user(struct shard *s, struct caller *caller, const struct catalog *catalog,
				   struct error *err)
{
	struct limits l;
	uint32_t wait_ms;
	if (!find_limits(caller, catalog, &(struct msg){.opcode = OP_GET}, &l))
		return KV_OK;
	l.count = LIMIT_USER + 1;
	return admit(s, &l, err, &wait_ms);
}

enum kv_status throttle_enter(struct shard *s, struct caller *caller, const struct catalog *catalog,
			      uint32_t bucket, bool is_first, struct error *err)
{
	struct limits l;
	uint32_t wait_ms;
	if (!find_limits(caller, catalog, &(struct msg){.opcode = OP_GET, .request.bucket = bucket}, &l))
		return KV_OK;
	if (!is_first) {
		charge(s, &l.limits[LIMIT_USER], 1);
		l.limits[LIMIT_USER] = (struct rate_limit){0};
	}
	return admit(s, &l, err, &wait_ms);
}

void throttle_charge(struct shard *s, struct caller *caller, const struct catalog *catalog, uint32_t bucket,
		     uint32_t count)
{
	struct limits l;
	KV_ASSERT(count > 0);
	if (!find_limits(caller, catalog, &(struct msg){.opcode = OP_GET, .request.bucket = bucket}, &l))
		return;
	for (size_t i = 0; i < l.count; i++)
		l.limits[i].more = count - 1;
	charge(s, l.limits, l.count);
}

void throttle_report(struct shard *s)
{
	KV_ASSERT(s->index == 0);
	const struct core_stats *core = &s->status.core;
	node_id peers[NODES_MAX];
	uint32_t peer_count = 0;
	for (uint32_t i = 0; i < core->peer_count; i++) {
		if (core->peers[i].state == PEER_UP || core->peers[i].state == PEER_SUSPECT)
			peers[peer_count++] = core->peers[i].index;
	}
	struct throttle *t = s->server->throttle;
	size_t count;
	pthread_mutex_lock(&t->mutex);
	t->rates.peers = peer_count;
	CLEANUP(free_ptr) struct rate_use *uses = rates_report(&t->rates, clock_mono_us(), &count);
	pthread_mutex_unlock(&t->mutex);
	for (size_t at = 0; at < count; at += RATE_USES_MAX) {
		const struct msg msg = {.opcode = OP_RATE_REPORT,
					.id = 1,
					.rate_report = {.count = (uint32_t)MIN(count - at, (size_t)RATE_USES_MAX),
							.uses = uses + at}};
		for (uint32_t i = 0; i < peer_count; i++)
			peer_send(&s->peers, peers[i], &msg);
	}
}

void throttle_hear(struct throttle *t, const struct msg_rate_report *report)
{
	pthread_mutex_lock(&t->mutex);
	usec_t now_us = clock_mono_us();
	for (uint32_t i = 0; i < report->count; i++)
		rates_hear(&t->rates, &report->uses[i], now_us);
	pthread_mutex_unlock(&t->mutex);
}
