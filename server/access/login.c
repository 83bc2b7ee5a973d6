/* SPDX-License-Identifier: Apache-2.0 */
/* OpenSSL comes first: its headers use names that base/banned.h poisons. */
#include <openssl/crypto.h>
#include <openssl/hmac.h>
#include <openssl/rand.h>

#include "server/access/login.h"

#include <pthread.h>

#include "base/buf.h"
#include "base/bytes.h"
#include "base/clock.h"
#include "base/hmap.h"
#include "base/ilist.h"
#include "server/access/audit_event.h"

enum {
	DIGEST_SIZE = 32,
	LIMIT_SLOTS = 1 << 16, /* keys that collide share a limit, so no flood of keys can evict one */
	RETRY_MS = 1000,
};

struct rate {
	uint32_t burst;
	usec_t interval_us;
};

static const struct rate guess_rate = {LOGIN_GUESSES, LOGIN_GUESS_US};
static const struct rate failure_rate = {LOGIN_FAILURES, LOGIN_FAILURE_US};

/** One call of login_start or login_hash. */
struct login_attempt {
	struct loop_item item;
	struct ilink link; /* in job.attempts */
	struct login_reply_to to;
	struct caller caller;
	bool is_login;
	uint64_t old_since; /* the result's `since` if the old password fits */
	struct login_result result;
};

enum job_state { JOB_HASH, JOB_VERIFY, JOB_RIGHT, JOB_WRONG };

/** One run of scrypt. After a verification it stays as the remembered verdict. */
struct login_job {
	enum job_state state;
	struct ilink link;     /* in logins.queue or logins.verdicts; in neither while it runs */
	struct hmap_node node; /* in logins.by_digest, unless JOB_HASH */
	uint8_t digest[DIGEST_SIZE];
	struct ilist attempts;
	struct buf password, hash, old_hash; /* until it has run */
	bool is_old;                         /* JOB_RIGHT: the password fits old_hash */
	usec_t *guesses, *failures;          /* the limits of the attempt that started it */
	usec_t repeats;                      /* the limit of JOB_WRONG */
	usec_t rehash_us;                    /* JOB_RIGHT: no new hash is made before then */
};

struct logins {
	uint8_t key[DIGEST_SIZE];
	pthread_t thread;
	pthread_mutex_t mutex; /* guards all below, and the jobs */
	pthread_cond_t more;
	bool stopping;
	struct login_reply_to rehash_to; /* `done` is NULL until logins_replace_cheap */
	struct ilist queue, verdicts;
	uint32_t queue_count, verdict_count;
	struct hmap by_digest;
	usec_t guesses[LIMIT_SLOTS], failures[LIMIT_SLOTS];
};

/* ---- Limits: each is the time at which its whole burst is available again ---- */

static usec_t limit_wait_us(usec_t limit, struct rate rate, usec_t now_us)
{
	usec_t allowed_us = now_us + (rate.burst - 1) * rate.interval_us;
	return limit > allowed_us ? limit - allowed_us : 0;
}

static void limit_count(usec_t *limit, struct rate rate, usec_t now_us)
{
	*limit = MAX(*limit, now_us) + rate.interval_us;
}

/* ---- Attempts ---- */

static void attempt_run(struct loop_item *item, bool live)
{
	struct login_attempt *a = container_of(item, struct login_attempt, item);
	if (live)
		a->to.done(a->to.owner, a->to.handle, &a->result);
	free(a);
}

static struct login_attempt *attempt_new(const struct caller *caller, const struct login_reply_to *to)
{
	struct login_attempt *a = xmalloc(sizeof *a);
	*a = (struct login_attempt){.item.run = attempt_run, .to = *to, .caller = *caller};
	return a;
}

/** Every attempt ends here. */
static void conclude(struct login_attempt *a, enum kv_status status, const char *message)
{
	a->result.status = status;
	a->result.message = message;
	if (status_class(status) == STATUS_RETRY && a->result.retry_after_ms == 0)
		a->result.retry_after_ms = status == KV_NOT_READY ? RETRY_UNREADY_MS : RETRY_MS;
	if (a->is_login)
		audit_login(&a->caller, a->result.name, CALLER_PASSWORD, status, message);
	loop_post(a->to.loop, &a->item);
}

static void conclude_wrong(struct login_attempt *a) { conclude(a, KV_DENIED, "wrong user name or password"); }

static void conclude_busy(struct login_attempt *a)
{
	conclude(a, KV_OVERLOADED, "too many passwords are waiting to be checked; try again later");
}

static void conclude_unchecked(struct login_attempt *a)
{
	conclude(a, password_is_supported() ? KV_OVERLOADED : KV_REFUSED, password_failure());
}

static void conclude_exposed(struct login_attempt *a)
{
	conclude(a, KV_DENIED, "passwords are accepted only over TLS or loopback, or with insecure: true");
}

static void conclude_throttled(struct login_attempt *a, usec_t wait_us)
{
	a->result.retry_after_ms = (uint32_t)(wait_us / USEC_PER_MSEC + 1);
	conclude(a, KV_THROTTLED, "too many failed logins; try again in a few seconds");
}

/* ---- Jobs; the mutex is held ---- */

static void wipe(struct buf *secret)
{
	if (secret->data)
		OPENSSL_cleanse(secret->data, secret->size);
	buf_release(secret);
}

static struct login_job *job_queue(struct logins *l, enum job_state state, struct login_attempt *a,
				   struct slice password, bool urgent)
{
	KV_ASSERT(l->queue_count < LOGIN_QUEUE_MAX || urgent);
	struct login_job *job = xcalloc(1, sizeof *job);
	job->state = state;
	buf_append_slice(&job->password, password);
	ilist_init(&job->attempts);
	ilist_push_back(&job->attempts, &a->link);
	(urgent ? ilist_push_front : ilist_push_back)(&l->queue, &job->link);
	l->queue_count++;
	pthread_cond_signal(&l->more);
	return job;
}

static struct login_attempt *job_pop_attempt(struct login_job *job)
{
	struct ilink *link = ilist_pop_front(&job->attempts);
	return link ? container_of(link, struct login_attempt, link) : NULL;
}

/** JOB is in no list. */
static void job_free(struct logins *l, struct login_job *job)
{
	for (struct login_attempt *a; (a = job_pop_attempt(job));)
		free(a);
	if (job->state != JOB_HASH)
		hmap_remove(&l->by_digest, &job->node);
	wipe(&job->password);
	buf_release(&job->hash);
	buf_release(&job->old_hash);
	free(job);
}

static struct login_job *job_find(const struct logins *l, const uint8_t digest[DIGEST_SIZE])
{
	for (struct hmap_node *n = hmap_first_same(&l->by_digest, load_le64(digest)); n; n = hmap_next_same(n)) {
		struct login_job *job = container_of(n, struct login_job, node);
		if (CRYPTO_memcmp(job->digest, digest, DIGEST_SIZE) == 0)
			return job;
	}
	return NULL;
}

static void job_remember(struct logins *l, struct login_job *job, enum job_state verdict)
{
	job->state = verdict;
	wipe(&job->password);
	buf_release(&job->hash);
	buf_release(&job->old_hash);
	ilist_push_back(&l->verdicts, &job->link);
	if (l->verdict_count < LOGIN_VERDICTS_MAX)
		l->verdict_count++;
	else
		job_free(l, container_of(ilist_pop_front(&l->verdicts), struct login_job, link));
}

/** JOB has found that PASSWORD fits HASH, which the user of the attempt A has. */
static void rehash_if_cheap(struct logins *l, struct login_job *job, const struct login_attempt *a,
			    struct slice password, struct slice hash)
{
	usec_t now_us = clock_mono_us();
	if (!l->rehash_to.done || now_us < job->rehash_us || l->queue_count >= LOGIN_QUEUE_MAX ||
	    !password_is_cheap(hash))
		return;
	KV_ASSERT(hash.size <= PASSWORD_HASH_MAX);
	job->rehash_us = now_us + LOGIN_REHASH_US;
	struct login_attempt *again = attempt_new(&a->caller, &l->rehash_to);
	memcpy(again->result.name, a->result.name, sizeof a->result.name);
	memcpy(again->result.replaced, hash.data, hash.size);
	job_queue(l, JOB_HASH, again, password, /* urgent= */ false);
}

static void conclude_right(struct logins *l, struct login_job *job, struct login_attempt *a, struct slice password,
			   struct slice hash)
{
	if (job->is_old)
		a->result.since = a->old_since;
	else
		rehash_if_cheap(l, job, a, password, hash);
	conclude(a, KV_OK, "");
}

/* ---- The thread; it releases the mutex while scrypt runs ---- */

static void run_hash(struct logins *l, struct login_job *job)
{
	struct login_attempt *a = job_pop_attempt(job);
	KV_ASSERT(a);
	pthread_mutex_unlock(&l->mutex);
	bool hashed = password_hash(buf_slice(&job->password), PASSWORD_PASSES, a->result.hash);
	pthread_mutex_lock(&l->mutex);
	if (hashed)
		conclude(a, KV_OK, "");
	else
		conclude_unchecked(a);
	job_free(l, job);
}

static void run_verify(struct logins *l, struct login_job *job)
{
	usec_t wait_us = limit_wait_us(*job->failures, failure_rate, clock_mono_us());
	enum password_verdict verdict = PASSWORD_UNCHECKED;
	if (wait_us == 0) {
		pthread_mutex_unlock(&l->mutex);
		verdict = password_verify(buf_slice(&job->password), buf_slice(&job->hash));
		bool tries_old = verdict == PASSWORD_WRONG && job->old_hash.size > 0;
		if (tries_old)
			verdict = password_verify(buf_slice(&job->password), buf_slice(&job->old_hash));
		pthread_mutex_lock(&l->mutex);
		job->is_old = tries_old;
	}
	for (struct login_attempt *a; (a = job_pop_attempt(job));) {
		if (verdict == PASSWORD_RIGHT)
			conclude_right(l, job, a, buf_slice(&job->password), buf_slice(&job->hash));
		else if (verdict == PASSWORD_WRONG)
			conclude_wrong(a);
		else if (wait_us > 0)
			conclude_throttled(a, wait_us);
		else
			conclude_unchecked(a);
	}
	if (verdict == PASSWORD_UNCHECKED) {
		job_free(l, job);
	} else if (verdict == PASSWORD_RIGHT) {
		*job->guesses -= MIN(*job->guesses, guess_rate.interval_us); /* it was no guess */
		job_remember(l, job, JOB_RIGHT);
	} else {
		usec_t now_us = clock_mono_us();
		limit_count(job->failures, failure_rate, now_us);
		limit_count(&job->repeats, guess_rate, now_us);
		job_remember(l, job, JOB_WRONG);
	}
}

static void *logins_main(void *data)
{
	struct logins *l = data;
	pthread_mutex_lock(&l->mutex);
	while (!l->stopping) {
		struct ilink *link = ilist_pop_front(&l->queue);
		if (!link) {
			pthread_cond_wait(&l->more, &l->mutex);
			continue;
		}
		l->queue_count--;
		struct login_job *job = container_of(link, struct login_job, link);
		(job->state == JOB_HASH ? run_hash : run_verify)(l, job);
	}
	pthread_mutex_unlock(&l->mutex);
	return NULL;
}

enum kv_status logins_check_library(struct error *err)
{
	uint8_t byte;
	if (RAND_priv_bytes(&byte, sizeof byte) == 1)
		return KV_OK;
	return error_set(
		err, KV_REFUSED,
		"OpenSSL has no random generator, as when openssl.cnf asks for FIPS without its provider; install that, or set OPENSSL_CONF to another file");
}

struct logins *logins_new(void)
{
	struct logins *l = xcalloc(1, sizeof *l);
	bool has_key = RAND_priv_bytes(l->key, sizeof l->key) == 1;
	KV_ASSERT(has_key);
	pthread_mutex_init(&l->mutex, NULL);
	pthread_cond_init(&l->more, NULL);
	ilist_init(&l->queue);
	ilist_init(&l->verdicts);
	int failed = pthread_create(&l->thread, NULL, logins_main, l);
	KV_ASSERT(failed == 0);
	pthread_setname_np(l->thread, "kvd-login");
	return l;
}

void logins_free(struct logins *l)
{
	if (!l)
		return;
	pthread_mutex_lock(&l->mutex);
	l->stopping = true;
	pthread_cond_signal(&l->more);
	pthread_mutex_unlock(&l->mutex);
	pthread_join(l->thread, NULL);
	for (struct ilink *link; (link = ilist_pop_front(&l->queue)) || (link = ilist_pop_front(&l->verdicts));)
		job_free(l, container_of(link, struct login_job, link));
	hmap_release(&l->by_digest);
	pthread_cond_destroy(&l->more);
	pthread_mutex_destroy(&l->mutex);
	OPENSSL_cleanse(l->key, sizeof l->key);
	free(l);
}

void logins_replace_cheap(struct logins *l, const struct login_reply_to *to)
{
	pthread_mutex_lock(&l->mutex);
	l->rehash_to = *to;
	pthread_mutex_unlock(&l->mutex);
}

/* ---- Starting ---- */

/** The HMAC of three fields. */
static void digest_of(const struct logins *l, struct slice a, struct slice b, struct slice c,
		      uint8_t ret[DIGEST_SIZE])
{
	struct buf text = BUF_INIT;
	buf_reserve(&text, 2 * sizeof(uint32_t) + a.size + b.size + c.size); /* so that wipe sees every copy */
	buf_append_le32(&text, (uint32_t)a.size);
	buf_append_le32(&text, (uint32_t)b.size);
	buf_append_slice(&text, a);
	buf_append_slice(&text, b);
	buf_append_slice(&text, c);
	bool done = HMAC(EVP_sha256(), l->key, sizeof l->key, text.data, text.size, ret, NULL) != NULL;
	KV_ASSERT(done);
	wipe(&text);
}

static size_t slot_of(const struct logins *l, const struct caller *caller, struct slice name)
{
	uint8_t digest[DIGEST_SIZE];
	digest_of(l, slice_of(caller->origin, sizeof caller->origin), name, slice_of(NULL, 0), digest);
	return load_le64(digest) % LIMIT_SLOTS;
}

/** What an attempt offers, and the limits that apply to it. */
struct offer {
	struct slice password, hash;
	struct slice old_hash; /* empty unless an old password is still valid */
	uint8_t digest[DIGEST_SIZE];
	usec_t *guesses, *failures;
};

/** A verdict holds for one pair of hashes, so one about the old password is not found after its time. */
static void digest_offer(const struct logins *l, struct slice name, struct offer *offer)
{
	digest_of(l, name, offer->hash, offer->password, offer->digest);
	if (offer->old_hash.size > 0)
		digest_of(l, slice_of(offer->digest, DIGEST_SIZE), offer->old_hash, slice_of(NULL, 0),
			  offer->digest);
}

static void judge_repeat(struct login_job *job, struct login_attempt *a, usec_t now_us)
{
	usec_t wait_us = limit_wait_us(job->repeats, guess_rate, now_us);
	if (wait_us > 0) {
		conclude_throttled(a, wait_us);
		return;
	}
	limit_count(&job->repeats, guess_rate, now_us);
	conclude_wrong(a);
}

static void judge_new(struct logins *l, struct login_attempt *a, const struct offer *offer, usec_t now_us)
{
	usec_t wait_us = limit_wait_us(*offer->failures, failure_rate, now_us);
	bool runs = wait_us == 0 && l->queue_count < LOGIN_QUEUE_MAX;
	/* Missing the cache tells that the guess was wrong. But invented names must not fill the table for free. */
	if (runs || offer->hash.size > 0)
		limit_count(offer->guesses, guess_rate, now_us);
	if (wait_us > 0) {
		conclude_throttled(a, wait_us);
	} else if (!runs) {
		conclude_busy(a);
	} else {
		struct login_job *job = job_queue(l, JOB_VERIFY, a, offer->password, /* urgent= */ false);
		buf_append_slice(&job->hash, offer->hash);
		buf_append_slice(&job->old_hash, offer->old_hash);
		job->guesses = offer->guesses;
		job->failures = offer->failures;
		memcpy(job->digest, offer->digest, DIGEST_SIZE);
		hmap_add(&l->by_digest, &job->node, load_le64(job->digest));
	}
}

static void judge(struct logins *l, struct login_attempt *a, const struct offer *offer)
{
	usec_t now_us = clock_mono_us(), wait_us = limit_wait_us(*offer->guesses, guess_rate, now_us);
	struct login_job *job = job_find(l, offer->digest);
	if (job && job->state == JOB_WRONG) {
		judge_repeat(job, a, now_us);
	} else if (wait_us > 0) {
		conclude_throttled(a, wait_us);
	} else if (!job) {
		judge_new(l, a, offer, now_us);
	} else if (job->state == JOB_VERIFY) {
		ilist_push_back(&job->attempts, &a->link);
	} else {
		KV_ASSERT(job->state == JOB_RIGHT);
		ilist_remove(&job->link);
		ilist_push_back(&l->verdicts, &job->link);
		conclude_right(l, job, a, offer->password, offer->hash);
	}
}

void login_start(const struct caller *caller, const struct catalog *catalog, struct slice name,
		 struct slice password, const struct login_reply_to *to)
{
	struct logins *l = caller->access->logins;
	struct login_attempt *a = attempt_new(caller, to);
	a->is_login = true;
	if (name.size > 0)
		memcpy(a->result.name, name.data, MIN(name.size, (size_t)NAME_SIZE_MAX));
	if (!caller->is_private) {
		conclude_exposed(a);
	} else if (!catalog) {
		conclude(a, KV_NOT_READY, "the node is still loading its users; try again shortly");
	} else if (name.size > NAME_SIZE_MAX || password.size > PASSWORD_SIZE_MAX) {
		conclude_wrong(a);
	} else {
		const struct catalog_user *user = catalog_user_named(catalog, name);
		struct offer offer = {.password = password,
				      .hash = user ? user->hash : slice_of(NULL, 0),
				      .guesses = &l->guesses[slot_of(l, caller, name)],
				      .failures = &l->failures[slot_of(l, caller, slice_of(NULL, 0))]};
		if (user && clock_wall_us() / USEC_PER_MSEC < user->old.until_ms) {
			offer.old_hash = user->old.hash;
			a->old_since = user->old.since;
		}
		digest_offer(l, name, &offer);
		a->result.since = user ? user->since : 0;
		pthread_mutex_lock(&l->mutex);
		judge(l, a, &offer);
		pthread_mutex_unlock(&l->mutex);
	}
}

enum kv_status login_finish(struct caller *caller, const struct login_result *result, struct error *err)
{
	caller->login_failed = result->status != KV_OK;
	if (result->status != KV_OK)
		return error_set(err, result->status, "%s", result->message);
	caller_log_in(caller, result->name, result->since);
	return KV_OK;
}

void login_hash(const struct caller *caller, struct slice password, bool urgent, const struct login_reply_to *to)
{
	struct logins *l = caller->access->logins;
	struct login_attempt *a = attempt_new(caller, to);
	pthread_mutex_lock(&l->mutex);
	if (!caller->is_private)
		conclude_exposed(a);
	else if (l->queue_count >= LOGIN_QUEUE_MAX && !urgent)
		conclude_busy(a);
	else
		job_queue(l, JOB_HASH, a, password, urgent);
	pthread_mutex_unlock(&l->mutex);
}
