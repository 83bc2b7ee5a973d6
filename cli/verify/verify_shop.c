/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/verify/verify_shop.h"

#include <inttypes.h>
#include <poll.h>

#include "base/clock.h"
#include "base/secret.h"
#include "cli/ctl/password.h"
#include "cli/redis/redis_link.h"
#include "cli/verify/verify_nodes.h"
#include "cli/verify/verify_transfers.h"

#define TTL_TEXT "2592000" /* seconds; nothing expires during a run */

enum {
	SHOPPERS_MAX = 64,
	VISITS_PER_CUSTOMER = 8,
	VISITS_PER_CONNECTION = 100,
	NEWEST_CUSTOMERS = 16,
	CUSTOMERS_PER_HOT_COUNTER =
		64,           /* it changes, so that few have an increment in doubt that could hide an error */
	BATCH_CUSTOMERS = 32, /* of the final reads and deletes */
	THINK_MS = 15,
	AGAIN_MS = 200,
	ASK_MS = 1000,
};

struct shopper {
	struct verify_shop *shop;
	pthread_t thread;
	struct rng rng;
	struct redis_link link;
	struct error failure;
};

struct shop_name {
	char text[48];
};

static struct shop_name name_of(const struct verify_shop *s, uint32_t customer, enum customer_key key)
{
	static const char *const kinds[CUSTOMER_KEYS] = {"counter", "cart", "session"};
	struct shop_name name;
	snprintf(name.text, sizeof name.text, "%" PRIu32 "/available/%s/%" PRIu32, s->load->bucket, kinds[key],
		 customer);
	return name;
}

/** The other carts are sets. */
static bool has_hash(uint32_t customer) { return customer % 2 == 0; }

/* ---- Opening ---- */

static enum kv_status add_login(const struct ctl *ctl, struct redis_url *url, struct error *err)
{
	const struct args *args = &ctl->args;
	struct password_source source;
	char password[PASSWORD_ROOM];
	url->own_login = true;
	url->tls = args->tls || *args->ca_file || *args->cert_file;
	url->ca_file = *args->ca_file ? xstrdup(args->ca_file) : NULL;
	url->cert_file = *args->cert_file ? xstrdup(args->cert_file) : NULL;
	url->key_file = *args->key_file ? xstrdup(args->key_file) : NULL;
	if (!*args->user)
		return KV_OK;
	bool is_local = strcmp(url->host, "127.0.0.1") == 0 || strcmp(url->host, "::1") == 0;
	if (!url->tls && !args->insecure && !is_local)
		return error_set(err, KV_REFUSED,
				 "the password would go to the Redis port without TLS; pass --insecure");
	if (!password_for_login(ctl, &source) ||
	    (*source.file && secret_read(source.file, password, sizeof password, NULL) != KV_OK))
		return error_set(err, KV_REFUSED, "the password cannot be read again");
	buf_append_str(&url->user, args->user);
	buf_append_str(&url->password, *source.file ? password : source.text);
	explicit_bzero(password, sizeof password);
	return KV_OK;
}

enum kv_status verify_shop_open(struct verify_shop *s, const struct ctl *ctl, struct error *err)
{
	struct kv_node *nodes = NULL;
	size_t count = 0;
	enum kv_status status = KV_OK;
	if (kv_nodes(ctl->client, &nodes, &count, NULL) != KV_OK)
		return error_set(err, KV_UNAVAILABLE, "no node responds");
	s->ports = xcalloc(count, sizeof *s->ports);
	for (size_t i = 0; i < count && status == KV_OK; i++) {
		CLEANUP(buf_release) struct buf text = BUF_INIT;
		struct kv_node_status *answer = NULL;
		if (nodes[i].state != KV_NODE_REMOVED && nodes[i].state != KV_NODE_STAGED &&
		    kv_status_get(ctl->client, nodes[i].uuid, MAX(s->load->timeout_ms, (uint32_t)ASK_MS), &answer,
				  NULL) == KV_OK &&
		    *answer->redis_address)
			buf_printf(&text, "redis://%s", answer->redis_address);
		kv_node_status_free(answer);
		if (text.size == 0)
			continue;
		struct redis_url *url = &s->ports[s->port_count++];
		status = redis_url_parse(buf_cstr(&text), url, err);
		url->timeout_ms = s->load->timeout_ms;
		if (status == KV_OK)
			status = add_login(ctl, url, err);
	}
	kv_nodes_free(nodes);
	return status;
}

/** Connects to the first port from FIRST on that answers. */
static bool connect_port(const struct verify_shop *s, uint32_t first, const char *level, struct redis_link *link,
			 struct error *err)
{
	for (uint32_t i = 0; i < s->port_count; i++) {
		if (redis_link_open(link, &s->ports[(first + i) % s->port_count], err) == KV_OK) {
			/* A node that is cut off sends strong connections away, so the level comes first. */
			redis_link_ask(link, "KV.CONSISTENCY %s", level);
			redis_link_ask(link, "SELECT " VERIFY_TXN_BUCKET);
			if (redis_link_expect(link, "KV.CONSISTENCY", REDIS_REPLY_STATUS, NULL, err) == KV_OK &&
			    redis_link_expect(link, "SELECT", REDIS_REPLY_STATUS, NULL, err) == KV_OK)
				return true;
		}
		redis_link_release(link);
	}
	return false;
}

/* ---- Shopping ---- */

enum shop_reply { SHOP_REFUSED, SHOP_IN_DOUBT, SHOP_DONE, SHOP_FOUND /* done, and it has returned a value */ };

static enum shop_reply receive(struct shopper *w)
{
	CLEANUP(redis_reply_release) redisReply *reply = NULL;
	if (redis_link_receive(&w->link, &reply, &w->failure) != KV_OK) {
		redis_link_release(&w->link);
		return SHOP_IN_DOUBT;
	}
	if (reply->type != REDIS_REPLY_ERROR)
		return reply->type == REDIS_REPLY_STRING ? SHOP_FOUND : SHOP_DONE;
	(void)redis_reply_unexpected("a command", reply, &w->failure);
	return redis_reply_is_error(reply, "TRYAGAIN") ? SHOP_REFUSED : SHOP_IN_DOUBT;
}

static enum shop_reply receive_write(struct shopper *w)
{
	enum shop_reply reply = receive(w);
	w->shop->done += reply >= SHOP_DONE;
	return reply;
}

/** The result is valid until unlock_customer. */
static struct verify_customer *lock_customer(struct shopper *w, uint32_t customer)
{
	pthread_mutex_lock(&w->shop->lock);
	KV_ASSERT(customer < w->shop->customer_count);
	return &w->shop->customers[customer];
}

static void unlock_customer(struct shopper *w) { pthread_mutex_unlock(&w->shop->lock); }

static bool one_in(struct shopper *w, uint32_t count) { return rng_below(&w->rng, count) == 0; }

static void use_counter(struct shopper *w, uint32_t customer)
{
	customer -= one_in(w, 2) ? customer % CUSTOMERS_PER_HOT_COUNTER : 0;
	redis_link_ask(&w->link, "INCR %s", name_of(w->shop, customer, CUSTOMER_COUNTER).text);
	enum shop_reply reply = receive_write(w);
	struct verify_customer *c = lock_customer(w, customer);
	c->increments += reply >= SHOP_DONE;
	c->doubted_increments += reply == SHOP_IN_DOUBT;
	unlock_customer(w);
}

static void use_cart(struct shopper *w, uint32_t customer)
{
	struct verify_customer *c = lock_customer(w, customer);
	bool removes = c->item_count == CUSTOMER_ITEMS_MAX || (c->item_count > 0 && one_in(w, 6));
	uint32_t item = removes ? (uint32_t)rng_below(&w->rng, c->item_count) : c->item_count++;
	c->removed |= (uint32_t)removes << item;
	unlock_customer(w);
	const char *on_hash = removes ? "HDEL %s %u" : item % 2 ? "HSET %s %u 1" : "HINCRBY %s %u 1";
	const char *on_set = removes ? "SREM %s %u" : "SADD %s %u";
	redis_link_ask(&w->link, has_hash(customer) ? on_hash : on_set,
		       name_of(w->shop, customer, CUSTOMER_CART).text, item);
	enum shop_reply reply = receive_write(w);
	if (removes)
		return;
	c = lock_customer(w, customer);
	c->added |= (uint32_t)(reply >= SHOP_DONE) << item;
	c->doubted |= (uint32_t)(reply == SHOP_IN_DOUBT) << item;
	unlock_customer(w);
}

/** A login, or a write-back. Only one that ASKS for the old value is known not to have been a birth. */
static void store_session(struct shopper *w, uint32_t customer, bool asks)
{
	redis_link_ask(&w->link, asks ? "SET %s %u EX " TTL_TEXT " GET" : "SET %s %u EX " TTL_TEXT,
		       name_of(w->shop, customer, CUSTOMER_SESSION).text, (unsigned)rng_below(&w->rng, 4));
	enum shop_reply reply = receive_write(w);
	struct verify_customer *c = lock_customer(w, customer);
	c->logged_in |= reply == SHOP_DONE;
	if (reply == SHOP_DONE || reply == SHOP_IN_DOUBT)
		c->born_us = MAX(c->born_us, reply == SHOP_DONE ? clock_mono_us() : USEC_NEVER);
	unlock_customer(w);
}

static void log_out(struct shopper *w, uint32_t customer)
{
	usec_t sent_us = clock_mono_us();
	redis_link_ask(&w->link, "DEL %s", name_of(w->shop, customer, CUSTOMER_SESSION).text);
	enum shop_reply reply = receive_write(w);
	struct verify_customer *c = lock_customer(w, customer);
	c->tried_logout |= reply != SHOP_REFUSED;
	c->ended_us = MAX(c->ended_us, reply >= SHOP_DONE ? sent_us : 0);
	unlock_customer(w);
}

/** A session is ended only once, because a second logout would hide that it had returned. */
static void use_session(struct shopper *w, uint32_t customer)
{
	const struct shop_name name = name_of(w->shop, customer, CUSTOMER_SESSION);
	const struct verify_customer c = *lock_customer(w, customer);
	unlock_customer(w);
	if (!c.logged_in) {
		store_session(w, customer, /* asks= */ false);
	} else if (!c.tried_logout && verify_customer_ends_at(&c, clock_mono_us()) && one_in(w, 2)) {
		log_out(w, customer);
	} else if (one_in(w, 3)) {
		redis_link_ask(&w->link, "SET %s changed XX EX " TTL_TEXT, name.text);
		receive_write(w);
	} else {
		redis_link_ask(&w->link, "GET %s", name.text);
		if (receive(w) == SHOP_FOUND)
			store_session(w, customer, /* asks= */ c.tried_logout);
	}
}

static void touch(struct shopper *w, uint32_t customer)
{
	enum customer_key key = (enum customer_key)rng_below(&w->rng, CUSTOMER_KEYS);
	redis_link_ask(&w->link, "EXPIRE %s " TTL_TEXT, name_of(w->shop, customer, key).text);
	receive_write(w);
}

static uint32_t next_customer(struct shopper *w)
{
	struct verify_shop *s = w->shop;
	pthread_mutex_lock(&s->lock);
	if (s->visits++ % VISITS_PER_CUSTOMER == 0) {
		if ((s->customer_count & (s->customer_count + 1)) == 0)
			s->customers =
				xrealloc(s->customers, (2 * (size_t)s->customer_count + 1) * sizeof *s->customers);
		s->customers[s->customer_count++] = (struct verify_customer){0};
	}
	uint32_t count = s->customer_count;
	pthread_mutex_unlock(&s->lock);
	return count - 1 -
	       (uint32_t)rng_below(&w->rng, one_in(w, 2) ? count : MIN(count, (uint32_t)NEWEST_CUSTOMERS));
}

static void *shopper_run(void *arg)
{
	static void (*const visits[])(struct shopper *, uint32_t) = {
		use_counter, use_counter, use_cart, use_cart, use_session, use_session, use_session, touch};
	struct shopper *w = arg;
	const struct verify_shop *s = w->shop;
	do {
		if (one_in(w, VISITS_PER_CONNECTION))
			redis_link_release(&w->link);
		bool is_open =
			redis_link_is_open(&w->link) || connect_port(s, (uint32_t)rng_below(&w->rng, s->port_count),
								     "available", &w->link, &w->failure);
		if (is_open) {
			uint32_t customer = next_customer(w);
			visits[rng_below(&w->rng, ARRAY_SIZE(visits))](w, customer);
		}
		poll(NULL, 0, is_open ? THINK_MS : AGAIN_MS);
	} while (!s->stop);
	redis_link_release(&w->link);
	return NULL;
}

void verify_shop_start(struct verify_shop *s, uint64_t seed)
{
	KV_ASSERT(!s->shoppers && s->port_count > 0);
	s->shopper_count = MIN(MAX(s->load->client_count, s->load->plan.busy_count), (uint32_t)SHOPPERS_MAX);
	s->shoppers = xcalloc(s->shopper_count, sizeof *s->shoppers);
	pthread_mutex_init(&s->lock, NULL);
	for (uint32_t i = 0; i < s->shopper_count; i++) {
		struct shopper *w = &s->shoppers[i];
		w->shop = s;
		rng_init(&w->rng, ~seed + i);
		int error = pthread_create(&w->thread, NULL, shopper_run, w);
		KV_ASSERT(error == 0);
	}
}

void verify_shop_stop(struct verify_shop *s)
{
	s->stop = true;
	for (uint32_t i = 0; i < s->shopper_count; i++) {
		pthread_join(s->shoppers[i].thread, NULL);
		if (s->shoppers[i].failure.status != KV_OK)
			s->failure = s->shoppers[i].failure;
	}
}

/* ---- The end ---- */

/** One pass over all keys. */
struct shop_audit {
	struct verify_shop *shop;
	struct verdict *excess;
	struct verdict missing; /* the first write that is nowhere */
	struct error failure;
};

static uint64_t number_in(const redisReply *reply) { return reply->str ? strtoull(reply->str, NULL, 10) : 0; }

static struct customer_keys keys_in(const redisReply *reply, uint32_t customer)
{
	struct customer_keys found = {.counter = number_in(reply),
				      .has_session = reply->type == REDIS_REPLY_STRING};
	size_t step = has_hash(customer) ? 2 : 1;
	for (size_t i = 0; i + step <= reply->elements; i += step) {
		uint32_t bit = 1u << number_in(reply->element[i]) % CUSTOMER_ITEMS_MAX;
		found.items |= bit;
		found.repeated |= has_hash(customer) && number_in(reply->element[i + 1]) != 1 ? bit : 0;
	}
	return found;
}

static bool audit_key(struct shop_audit *a, struct redis_link *link, uint32_t customer, enum customer_key key)
{
	CLEANUP(redis_reply_release) redisReply *reply = NULL;
	if (redis_link_receive(link, &reply, &a->failure) != KV_OK)
		return false;
	if (reply->type == REDIS_REPLY_ERROR) {
		(void)redis_reply_unexpected("a strong read", reply, &a->failure);
		return false;
	}
	const struct customer_keys found = keys_in(reply, customer);
	const struct customer_finding f = verify_customer_judge(&a->shop->customers[customer], key, &found);
	struct verdict *v = f.has_excess ? a->excess : &a->missing;
	a->shop->missing += f.missing;
	if (*f.text && !v->violated)
		verdict_fail(v, "available", UINT32_MAX, "%s %s", name_of(a->shop, customer, key).text, f.text);
	return true;
}

/** False if a key could not be read. */
static bool audit(struct shop_audit *a, uint32_t port, bool (*stops)(void))
{
	struct verify_shop *s = a->shop;
	CLEANUP(redis_link_release) struct redis_link link = {0};
	bool read = connect_port(s, port, "strong", &link, &a->failure);
	s->missing = 0;
	for (uint32_t first = 0; first < s->customer_count && read; first += BATCH_CUSTOMERS) {
		uint32_t count = MIN(s->customer_count - first, (uint32_t)BATCH_CUSTOMERS) * CUSTOMER_KEYS;
		for (uint32_t i = 0; i < count; i++) {
			uint32_t customer = first + i / CUSTOMER_KEYS;
			const char *of_cart = has_hash(customer) ? "HGETALL" : "SMEMBERS";
			redis_link_ask(&link, "%s %s", i % CUSTOMER_KEYS == CUSTOMER_CART ? of_cart : "GET",
				       name_of(s, customer, i % CUSTOMER_KEYS).text);
		}
		for (uint32_t i = 0; i < count && read; i++)
			read = !stops() && audit_key(a, &link, first + i / CUSTOMER_KEYS, i % CUSTOMER_KEYS);
	}
	return read;
}

enum kv_status verify_shop_check(struct verify_shop *s, unsigned wait_ms, bool (*stops)(void), struct verdict *v,
				 struct kv_error *err)
{
	usec_t until_us = clock_mono_us() + wait_ms * USEC_PER_MSEC;
	uint32_t port = 0;
	for (bool last = false; !last && !stops(); poll(NULL, 0, AGAIN_MS)) {
		last = clock_mono_us() >= until_us;
		const struct verify_nodes nodes =
			verify_nodes_ask(verify_load_client(s->load, 0), s->load->timeout_ms);
		if (nodes.held > 0 && !last)
			continue;
		struct shop_audit a = {.shop = s, .excess = v};
		bool read = audit(&a, port++, stops);
		if (v->violated || (read && nodes.held == 0 && !a.missing.violated))
			return KV_OK;
		if (last && !read) {
			*err = (struct kv_error){.status = KV_UNAVAILABLE};
			snprintf(err->message, sizeof err->message, "%.*s", (int)sizeof err->message - 1,
				 a.failure.message);
			return err->status;
		}
		if (last && nodes.held == 0 && !nodes.silent) {
			*v = a.missing;
			return KV_OK;
		}
	}
	return verify_nodes_may_hold(err);
}

enum kv_status verify_shop_clean(struct verify_shop *s, struct kv_error *err)
{
	enum kv_status status = KV_OK;
	for (uint32_t first = 0; first < s->customer_count && status == KV_OK; first += BATCH_CUSTOMERS) {
		struct shop_name names[BATCH_CUSTOMERS * CUSTOMER_KEYS];
		struct kv_slice keys[ARRAY_SIZE(names)];
		struct kv_outcome outcomes[ARRAY_SIZE(names)] = {0};
		struct kv_options o = KV_OPTIONS_INIT;
		o.bucket = s->bucket;
		o.level = KV_LEVEL_STRONG;
		o.timeout_ms = s->load->timeout_ms;
		uint32_t count = MIN(s->customer_count - first, (uint32_t)BATCH_CUSTOMERS) * CUSTOMER_KEYS;
		for (uint32_t i = 0; i < count; i++) {
			names[i] = name_of(s, first + i / CUSTOMER_KEYS, i % CUSTOMER_KEYS);
			keys[i] = kv_slice_str(names[i].text);
		}
		status = kv_mdel(verify_load_client(s->load, 0), &o, keys, count, outcomes, err);
		kv_outcomes_release(outcomes, count);
	}
	return status;
}

void verify_shop_release(struct verify_shop *s)
{
	for (uint32_t i = 0; i < s->port_count; i++)
		redis_url_release(&s->ports[i]);
	if (s->shoppers)
		pthread_mutex_destroy(&s->lock);
	free(s->ports);
	free(s->shoppers);
	free(s->customers);
}
