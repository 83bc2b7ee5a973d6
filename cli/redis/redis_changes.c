/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/redis/redis_changes.h"

#include <poll.h>
#include <pthread.h>

#include "cli/redis/redis_link.h"

enum { NAME_OVERHEAD = 100 }; /* bytes */

struct redis_changes {
	struct redis_link link;
	pthread_t thread;
	pthread_mutex_t lock;
	pthread_cond_t changed;
	/* Under lock. */
	json_t *keys; /* NULL: all */
	size_t memory;
	uint64_t pongs;
	struct error error;
};

/** Under lock. NAMES is null after a flush. */
static void note_names(struct redis_changes *c, const redisReply *names)
{
	for (size_t i = 0; c->keys && i < names->elements; i++) {
		const redisReply *name = names->element[i];
		size_t before = json_object_size(c->keys);
		json_object_setn_new_nocheck(c->keys, name->str, name->len, json_null());
		c->memory += (json_object_size(c->keys) - before) * (name->len + NAME_OVERHEAD);
	}
	if (names->type != REDIS_REPLY_ARRAY || c->memory > REDIS_CHANGES_MEMORY)
		json_decref(TAKE_PTR(c->keys));
}

static enum kv_status read_until_pong(struct redis_changes *c, struct error *err)
{
	redis_link_ask(&c->link, "PING");
	for (;;) {
		CLEANUP(redis_reply_release) redisReply *reply = NULL;
		enum kv_status status = redis_link_expect(&c->link, "PING", REDIS_REPLY_ARRAY, &reply, err);
		if (status != KV_OK || reply->elements != 3) /* "message", the channel and the names */
			return status;
		pthread_mutex_lock(&c->lock);
		note_names(c, reply->element[2]);
		pthread_mutex_unlock(&c->lock);
	}
}

static void *listen_for_changes(void *arg)
{
	struct redis_changes *c = arg;
	for (struct error why = {0}; why.status == KV_OK; poll(NULL, 0, REDIS_CHANGES_PING_MS)) {
		bool answered = read_until_pong(c, &why) == KV_OK;
		pthread_mutex_lock(&c->lock);
		c->pongs += answered;
		c->error = why;
		pthread_cond_signal(&c->changed);
		pthread_mutex_unlock(&c->lock);
	}
	return NULL;
}

static enum kv_status subscribe(struct redis_link *link, struct error *err)
{
	CLEANUP(redis_reply_release) redisReply *id = NULL;
	redis_link_ask(link, "CLIENT ID");
	if (redis_link_expect(link, "CLIENT ID", REDIS_REPLY_INTEGER, &id, err) != KV_OK)
		return KV_IO;
	redis_link_ask(link, "CLIENT TRACKING on REDIRECT %lld BCAST", id->integer);
	if (redis_link_expect(link, "CLIENT TRACKING", REDIS_REPLY_STATUS, NULL, err) != KV_OK)
		return KV_IO;
	redis_link_ask(link, "SUBSCRIBE __redis__:invalidate");
	return redis_link_expect(link, "SUBSCRIBE", REDIS_REPLY_ARRAY, NULL, err);
}

enum kv_status redis_changes_open(const struct redis_url *url, struct redis_changes **ret, struct error *err)
{
	struct redis_link link = {0};
	if (redis_link_open(&link, url, err) != KV_OK || subscribe(&link, err) != KV_OK) {
		redis_link_release(&link);
		return KV_IO;
	}
	struct redis_changes *c = *ret = xmalloc(sizeof *c);
	*c = (struct redis_changes){.link = link, .keys = json_object()};
	pthread_mutex_init(&c->lock, NULL);
	pthread_cond_init(&c->changed, NULL);
	int failed = pthread_create(&c->thread, NULL, listen_for_changes, c);
	KV_ASSERT(!failed);
	return KV_OK;
}

enum kv_status redis_changes_take(struct redis_changes *c, json_t **ret_keys, struct error *err)
{
	pthread_mutex_lock(&c->lock);
	uint64_t wanted = c->pongs + 3; /* the first may answer a PING from before this call */
	while (c->pongs < wanted && c->error.status == KV_OK)
		pthread_cond_wait(&c->changed, &c->lock);
	*err = c->error;
	if (err->status == KV_OK) {
		*ret_keys = c->keys;
		c->keys = json_object();
		c->memory = 0;
	}
	pthread_mutex_unlock(&c->lock);
	return err->status;
}

void redis_changes_free(struct redis_changes *c)
{
	if (!c)
		return;
	redis_link_cut(&c->link);
	pthread_join(c->thread, NULL);
	redis_link_release(&c->link);
	json_decref(c->keys);
	pthread_cond_destroy(&c->changed);
	pthread_mutex_destroy(&c->lock);
	free(c);
}
