/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/verify/verify_derived.h"

#include <inttypes.h>
#include <poll.h>

#include "base/clock.h"
#include "base/secret.h"
#include "cli/ctl/password.h"
#include "cli/load/redis_link.h"
#include "cli/verify/verify_nodes.h"
#include "cli/verify/verify_transfers.h"

enum {
	ROUND_MS = 1000,
	ROUNDS_AHEAD = 4, /* a session is created so early, so that a node which is cut off meanwhile has it */
	ROUNDS_BACK = 15, /* keys are revisited so long, so that sides which serve one after the other meet too */
	PAUSE_MS = 25,
	GLANCE_MS = 200, /* the timeout of strong requests between the commands, which may have no quorum */
	ASK_MS = 1000,
	TEXT_SIZE = 48,
};

enum token_state { TOKEN_SENT, TOKEN_ACKNOWLEDGED, TOKEN_CONFIRMED /* by a quorum */ };
enum session_state { SESSION_NONE, SESSION_UNKNOWN, SESSION_LIVE, SESSION_DELETED };

/* The keys of a round. Writer I has the key KEY_OWN + I. */
enum { KEY_LOG, KEY_SESSION, KEY_OWN };

struct verify_round {
	struct buf tokens; /* an enum token_state a byte; token I is the text "<I>" */
	enum session_state session;
	uint32_t own_sent, own_acknowledged; /* a bit for each writer */
};

struct verify_derived_name {
	char text[TEXT_SIZE];
};

static struct verify_derived_name key_of(const struct verify_derived *d, uint32_t round, uint32_t key)
{
	struct verify_derived_name name;
	snprintf(name.text, sizeof name.text, "%" PRIu32 "/available/%" PRIu32 "/%" PRIu32, d->load->bucket, round,
		 key);
	return name;
}

static struct verify_derived_name token_of(size_t index)
{
	struct verify_derived_name name;
	snprintf(name.text, sizeof name.text, "<%zu>", index);
	return name;
}

static uint32_t count_token(struct kv_slice log, size_t index)
{
	const struct verify_derived_name token = token_of(index);
	size_t size = strlen(token.text);
	uint32_t count = 0;
	for (size_t at = 0; log.data && at + size <= log.size; at++)
		count += memcmp((const char *)log.data + at, token.text, size) == 0;
	return count;
}

static struct kv_options strong_options(const struct verify_derived *d, uint32_t timeout_ms)
{
	struct kv_options o = KV_OPTIONS_INIT;
	o.bucket = d->bucket;
	o.level = KV_LEVEL_STRONG;
	o.timeout_ms = timeout_ms;
	return o;
}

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

enum kv_status verify_derived_open(struct verify_derived *d, const struct ctl *ctl, struct error *err)
{
	struct kv_node *nodes = NULL;
	size_t count = 0;
	enum kv_status status = KV_OK;
	if (kv_nodes(ctl->client, &nodes, &count, NULL) != KV_OK)
		return error_set(err, KV_UNAVAILABLE, "no node responds");
	for (uint32_t i = 0; i < MIN(d->load->client_count, VERIFY_ANY_WRITERS_MAX) && status == KV_OK; i++) {
		CLEANUP(buf_release) struct buf text = BUF_INIT;
		struct kv_node_status *answer = NULL;
		for (size_t n = 0; n < count; n++) {
			if (nodes[n].index == d->load->clients[i].node &&
			    kv_status_get(ctl->client, nodes[n].uuid, MAX(d->load->timeout_ms, (uint32_t)ASK_MS),
					  &answer, NULL) == KV_OK &&
			    *answer->redis_address)
				buf_printf(&text, "redis://%s", answer->redis_address);
			kv_node_status_free(TAKE_PTR(answer));
		}
		if (text.size == 0)
			continue;
		struct verify_derived_writer *w = &d->writers[d->writer_count++];
		*w = (struct verify_derived_writer){.all = d, .index = i};
		status = redis_url_parse(buf_cstr(&text), &w->url, err);
		w->url.timeout_ms = d->load->timeout_ms;
		if (status == KV_OK)
			status = add_login(ctl, &w->url, err);
	}
	kv_nodes_free(nodes);
	return status;
}

/* ---- Writing ---- */

/** Takes the lock. The result is valid until unlock_round. */
static struct verify_round *lock_round(struct verify_derived *d, uint32_t round)
{
	pthread_mutex_lock(&d->lock);
	if (round >= d->round_count) {
		d->rounds = xrealloc(d->rounds, (round + 1) * sizeof *d->rounds);
		memset(d->rounds + d->round_count, 0, (round + 1 - d->round_count) * sizeof *d->rounds);
		d->round_count = round + 1;
	}
	return &d->rounds[round];
}

static void unlock_round(struct verify_derived *d) { pthread_mutex_unlock(&d->lock); }

static size_t new_token(struct verify_derived *d, uint32_t round)
{
	struct buf *tokens = &lock_round(d, round)->tokens;
	size_t index = tokens->size;
	buf_append_u8(tokens, TOKEN_SENT);
	unlock_round(d);
	return index;
}

static void raise_token(struct verify_derived *d, uint32_t round, size_t index, enum token_state state)
{
	struct buf *tokens = &lock_round(d, round)->tokens;
	KV_ASSERT(index < tokens->size);
	tokens->data[index] = MAX(tokens->data[index], (uint8_t)state);
	unlock_round(d);
}

/** True if the session of ROUND was in the state FROM. It is then in the state TO. */
static bool move_session(struct verify_derived *d, uint32_t round, enum session_state from, enum session_state to)
{
	struct verify_round *r = lock_round(d, round);
	bool was = r->session == from;
	r->session = was ? to : r->session;
	unlock_round(d);
	return was;
}

static bool connect_port(struct verify_derived_writer *w, struct redis_link *link)
{
	if (redis_link_open(link, &w->url, &w->failure) == KV_OK) {
		/* A node that is cut off sends strong connections away, so the level comes first. */
		redis_link_ask(link, "KV.CONSISTENCY available");
		redis_link_ask(link, "SELECT " VERIFY_TXN_BUCKET);
		if (redis_link_expect(link, "KV.CONSISTENCY", REDIS_REPLY_STATUS, NULL, &w->failure) == KV_OK &&
		    redis_link_expect(link, "SELECT", REDIS_REPLY_STATUS, NULL, &w->failure) == KV_OK)
			return true;
	}
	redis_link_release(link);
	return false;
}

/** Sends "COMMAND KEY ARGUMENT" and OPTION, which may be empty. True if it was acknowledged; otherwise it may still take effect. */
static bool send_command(struct verify_derived_writer *w, struct redis_link *link, const char *command,
			 struct verify_derived_name key, const char *argument, const char *option)
{
	CLEANUP(redis_reply_release) redisReply *reply = NULL;
	redis_link_ask(link, *option ? "KV.WITH available %s %s %s %s" : "KV.WITH available %s %s %s", command,
		       key.text, argument, option);
	if (redis_link_receive(link, &reply, &w->failure) != KV_OK) {
		redis_link_release(link);
		return false;
	}
	if (reply->type == REDIS_REPLY_ERROR) {
		redis_reply_unexpected(command, reply, &w->failure);
		return false;
	}
	w->all->done++;
	return true;
}

static void write_on_port(struct verify_derived_writer *w, struct redis_link *link, uint32_t round)
{
	struct verify_derived *d = w->all;
	struct verify_round *r = lock_round(d, round);
	uint32_t bit = 1u << w->index;
	bool is_first = !(r->own_sent & bit);
	r->own_sent |= bit;
	unlock_round(d);
	uint64_t choice = rng_below(&w->rng, 4);
	uint32_t later = round + (uint32_t)rng_below(&w->rng, ROUNDS_AHEAD + 1);
	if (is_first) {
		bool done = send_command(w, link, "APPEND", key_of(d, round, KEY_OWN + w->index), "own", "");
		lock_round(d, round)->own_acknowledged |= done ? bit : 0;
		unlock_round(d);
	} else if (choice == 0) {
		send_command(w, link, "EXPIRE", key_of(d, later, KEY_SESSION), "86400", "");
	} else if (choice == 1) {
		send_command(w, link, "SET", key_of(d, later, KEY_SESSION), "changed", "XX");
	} else {
		size_t index = new_token(d, round);
		if (send_command(w, link, "APPEND", key_of(d, round, KEY_LOG), token_of(index).text, ""))
			raise_token(d, round, index, TOKEN_ACKNOWLEDGED);
	}
}

static void confirm_log(struct verify_derived *d, struct kv_client *client, uint32_t round)
{
	const struct kv_options o = strong_options(d, GLANCE_MS);
	CLEANUP(kv_item_release) struct kv_item item = {0};
	if (kv_get(client, &o, kv_slice_str(key_of(d, round, KEY_LOG).text), &item, NULL) != KV_OK)
		return;
	struct buf *tokens = &lock_round(d, round)->tokens;
	for (size_t i = 0; i < tokens->size; i++)
		tokens->data[i] = count_token(item.value, i) > 0 ? TOKEN_CONFIRMED : tokens->data[i];
	unlock_round(d);
}

/** A session is created once, and deleted only after that was acknowledged, so no late try can bring it back. */
static void act_strongly(struct verify_derived_writer *w, uint32_t round)
{
	struct verify_derived *d = w->all;
	struct kv_client *client = verify_load_client(d->load, w->index);
	const struct kv_options o = strong_options(d, GLANCE_MS);
	uint64_t choice = rng_below(&w->rng, 4);
	uint32_t later = round + (uint32_t)rng_below(&w->rng, ROUNDS_AHEAD + 1);
	if (move_session(d, later, SESSION_NONE, SESSION_UNKNOWN)) {
		if (kv_put(client, &o, kv_slice_str(key_of(d, later, KEY_SESSION).text), kv_slice_str("new"), NULL,
			   NULL) == KV_OK)
			move_session(d, later, SESSION_UNKNOWN, SESSION_LIVE);
	} else if (choice == 0 && move_session(d, round, SESSION_LIVE, SESSION_LIVE)) {
		if (kv_del(client, &o, kv_slice_str(key_of(d, round, KEY_SESSION).text), NULL, NULL) == KV_OK)
			move_session(d, round, SESSION_LIVE, SESSION_DELETED);
	} else if (choice == 1) {
		confirm_log(d, client, round);
	} else {
		size_t index = new_token(d, round);
		if (kv_append(client, &o, kv_slice_str(key_of(d, round, KEY_LOG).text),
			      kv_slice_str(token_of(index).text), NULL, NULL, NULL) == KV_OK)
			raise_token(d, round, index, TOKEN_CONFIRMED);
	}
}

static void *writer_run(void *arg)
{
	struct verify_derived_writer *w = arg;
	const struct verify_derived *d = w->all;
	CLEANUP(redis_link_release) struct redis_link link = {0};
	for (uint32_t step = 0; step == 0 || !d->stop; step++) {
		uint32_t round = (uint32_t)((clock_mono_us() - d->start_us) / (ROUND_MS * USEC_PER_MSEC));
		if (rng_below(&w->rng, 2))
			round -= (uint32_t)rng_below(&w->rng, MIN(round, (uint32_t)ROUNDS_BACK) + 1);
		if (step % 3 == 2)
			act_strongly(w, round);
		else if (redis_link_is_open(&link) || connect_port(w, &link))
			write_on_port(w, &link, round);
		poll(NULL, 0, redis_link_is_open(&link) ? PAUSE_MS : GLANCE_MS);
	}
	return NULL;
}

void verify_derived_start(struct verify_derived *d, uint64_t seed)
{
	KV_ASSERT(!d->started);
	d->started = true;
	d->start_us = clock_mono_us();
	pthread_mutex_init(&d->lock, NULL);
	for (struct verify_derived_writer *w = d->writers; w < d->writers + d->writer_count; w++) {
		rng_init(&w->rng, ~seed + w->index);
		int error = pthread_create(&w->thread, NULL, writer_run, w);
		KV_ASSERT(error == 0);
	}
}

void verify_derived_stop(struct verify_derived *d)
{
	d->stop = true;
	for (uint32_t i = 0; d->started && i < d->writer_count; i++)
		pthread_join(d->writers[i].thread, NULL);
}

/* ---- The end ---- */

/** One pass over all keys. */
struct verify_derived_audit {
	struct verify_derived *d;
	struct kv_client *client;
	struct verdict *verdict; /* what no landing can put right */
	struct verdict missing;  /* the first write that is nowhere; a node may still hold it */
	bool trusts_ledger;
	struct kv_error *err;
};

/** False after an error. An absent key leaves ITEM without a value. */
static bool read_key(struct verify_derived_audit *a, struct verify_derived_name key, struct kv_item *item)
{
	const struct kv_options o = strong_options(a->d, a->d->load->timeout_ms);
	enum kv_status status = kv_get(a->client, &o, kv_slice_str(key.text), item, a->err);
	return status == KV_OK || status == KV_NOT_FOUND;
}

/** Appends the values that the ledgers have of KEY. A node that does not respond also keeps the nodes from counting as settled. */
static void read_ledger(const struct verify_derived_audit *a, struct verify_derived_name key, struct buf *out)
{
	struct kv_ledger_options o = KV_LEDGER_OPTIONS_INIT;
	struct kv_ledger *ledger;
	struct kv_ledger_entry entry;
	o.bucket = a->d->bucket;
	o.timeout_ms = a->d->load->timeout_ms;
	o.key = kv_slice_str(key.text);
	if (kv_ledger_open(a->client, &o, &ledger, NULL) != KV_OK)
		return;
	for (enum kv_status status; (status = kv_ledger_next(ledger, &entry, NULL)) != KV_NOT_FOUND;) {
		if (status == KV_OK)
			buf_append(out, entry.value.data, entry.value.size);
	}
	kv_ledger_close(ledger);
}

static bool check_log(struct verify_derived_audit *a, uint32_t round)
{
	const struct buf *tokens = &a->d->rounds[round].tokens;
	const struct verify_derived_name key = key_of(a->d, round, KEY_LOG);
	CLEANUP(kv_item_release) struct kv_item item = {0};
	CLEANUP(buf_release) struct buf kept = BUF_INIT;
	bool has_asked = false;
	if (tokens->size > 0 && !read_key(a, key, &item))
		return false;
	for (size_t i = 0; i < tokens->size && !a->verdict->violated; i++) {
		uint32_t count = count_token(item.value, i);
		if (count > 1 || (count == 0 && tokens->data[i] == TOKEN_CONFIRMED))
			verdict_fail(a->verdict, "available", UINT32_MAX,
				     "%s has the appended text <%zu> %" PRIu32 " times%s", key.text, i, count,
				     count ? "" : ", although a quorum had it");
		if (count > 0 || tokens->data[i] != TOKEN_ACKNOWLEDGED)
			continue;
		a->d->conflicts++;
		if (!has_asked)
			read_ledger(a, key, &kept);
		has_asked = true;
		if (a->trusts_ledger && !a->missing.violated &&
		    count_token(kv_slice_of(kept.data, kept.size), i) == 0)
			verdict_fail(
				&a->missing, "available", UINT32_MAX,
				"appending <%zu> to %s was acknowledged, but neither the key nor the conflict ledger has it",
				i, key.text);
	}
	return true;
}

static bool check_round(struct verify_derived_audit *a, uint32_t round)
{
	const struct verify_round *r = &a->d->rounds[round];
	for (uint32_t key = KEY_SESSION; key < KEY_OWN + VERIFY_ANY_WRITERS_MAX && !a->verdict->violated; key++) {
		CLEANUP(kv_item_release) struct kv_item item = {0};
		const struct verify_derived_name name = key_of(a->d, round, key);
		if (key == KEY_SESSION ? r->session != SESSION_DELETED
				       : !(r->own_acknowledged & 1u << (key - KEY_OWN)))
			continue;
		if (!read_key(a, name, &item))
			return false;
		if (key == KEY_SESSION && item.value.data)
			verdict_fail(a->verdict, "available", UINT32_MAX, "%s exists again after a strong delete",
				     name.text);
		else if (key != KEY_SESSION && !item.value.data && !a->missing.violated)
			verdict_fail(
				&a->missing, "available", UINT32_MAX,
				"the only write of %s was acknowledged, but no replica has it and no node holds it",
				name.text);
	}
	return a->verdict->violated || check_log(a, round);
}

enum kv_status verify_derived_check(struct verify_derived *d, unsigned wait_ms, bool (*stops)(void),
				    struct verdict *v, struct kv_error *err)
{
	struct kv_client *client = verify_load_client(d->load, 0);
	usec_t until_us = clock_mono_us() + wait_ms * USEC_PER_MSEC;
	for (bool last = false; !last && !stops(); poll(NULL, 0, GLANCE_MS)) {
		last = clock_mono_us() >= until_us;
		const struct verify_nodes nodes = verify_nodes_ask(client, d->load->timeout_ms);
		if (nodes.hold && !last)
			continue;
		/* An entry is not fsynced, so a crash may lose it. */
		bool restarted = nodes.uptime_min_ms * USEC_PER_MSEC < clock_mono_us() - d->start_us;
		struct verify_derived_audit a = {.d = d,
						 .client = client,
						 .verdict = v,
						 .trusts_ledger = !nodes.evicted && !restarted,
						 .err = err};
		bool read = true;
		d->conflicts = 0;
		for (uint32_t round = 0; round < d->round_count && read && !v->violated; round++)
			read = check_round(&a, round);
		if (v->violated || (read && !a.missing.violated && !nodes.hold))
			return KV_OK;
		if (last && !read)
			return err->status;
		if (last && !nodes.hold && !nodes.silent) {
			*v = a.missing;
			return KV_OK;
		}
	}
	return verify_nodes_may_hold(err);
}

enum kv_status verify_derived_clean(struct verify_derived *d, struct kv_error *err)
{
	enum kv_status status = KV_OK;
	for (uint32_t round = 0; round < d->round_count; round++) {
		const struct verify_round *r = &d->rounds[round];
		const struct kv_options o = strong_options(d, d->load->timeout_ms);
		uint32_t written = (r->tokens.size > 0) << KEY_LOG | (r->session != SESSION_NONE) << KEY_SESSION |
				   r->own_sent << KEY_OWN;
		for (uint32_t key = 0; written >> key && status == KV_OK; key++) {
			if (written & 1u << key)
				status = kv_del(verify_load_client(d->load, 0), &o,
						kv_slice_str(key_of(d, round, key).text), NULL, err);
		}
	}
	return status;
}

void verify_derived_release(struct verify_derived *d)
{
	for (uint32_t i = 0; i < d->writer_count; i++)
		redis_url_release(&d->writers[i].url);
	for (uint32_t i = 0; i < d->round_count; i++)
		buf_release(&d->rounds[i].tokens);
	free(d->rounds);
	if (d->started)
		pthread_mutex_destroy(&d->lock);
}
