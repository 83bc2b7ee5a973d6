/* SPDX-License-Identifier: Apache-2.0 */
#include "server/resp/shared/resp_scripts.h"

#include <pthread.h>

#include "base/hash.h"
#include "base/resp_text.h"
#include "server/resp/syntax/resp_limits.h"

struct resp_scripts {
	pthread_mutex_t mutex; /* for all below, and for the private fields of scripts and listed runs */
	struct budget *budget;
	struct hmap by_sha;
	struct ilist by_use[2]; /* by `loaded`; least recently used first */
	size_t size;
	struct ilist killable;
};

struct resp_scripts *resp_scripts_new(struct budget *budget)
{
	struct resp_scripts *scripts = xcalloc(1, sizeof *scripts);
	pthread_mutex_init(&scripts->mutex, NULL);
	scripts->budget = budget;
	ilist_init(&scripts->by_use[0]);
	ilist_init(&scripts->by_use[1]);
	ilist_init(&scripts->killable);
	return scripts;
}

void resp_scripts_free(struct resp_scripts *scripts)
{
	KV_ASSERT(ilist_is_empty(&scripts->killable));
	resp_scripts_flush(scripts);
	hmap_release(&scripts->by_sha);
	pthread_mutex_destroy(&scripts->mutex);
	free(scripts);
}

static size_t size_of(const struct resp_script *script) { return sizeof *script + script->source.size; }

void resp_script_unref(struct resp_script *script)
{
	if (!script || atomic_fetch_sub(&script->refs, 1) > 1)
		return;
	budget_give(script->budget, size_of(script));
	free(script);
}

/** The same for both cases of a hexadecimal digit. */
static uint64_t hash_of(const void *sha)
{
	uint64_t words[2];
	memcpy(words, sha, sizeof words);
	words[0] |= UINT64_C(0x2020202020202020);
	words[1] |= UINT64_C(0x2020202020202020);
	return hash64(slice_of(words, sizeof words));
}

static struct resp_script *look_up(struct resp_scripts *scripts, struct slice sha)
{
	for (struct hmap_node *node = hmap_first_same(&scripts->by_sha, hash_of(sha.data)); node;
	     node = hmap_next_same(node)) {
		struct resp_script *script = container_of(node, struct resp_script, node);
		if (!resp_is(sha, script->sha))
			continue;
		ilist_remove(&script->link);
		ilist_push_back(&scripts->by_use[script->loaded], &script->link);
		return script;
	}
	return NULL;
}

struct resp_script *resp_scripts_find(struct resp_scripts *scripts, struct slice sha)
{
	if (sha.size != SCRIPT_SHA_SIZE)
		return NULL;
	pthread_mutex_lock(&scripts->mutex);
	struct resp_script *script = look_up(scripts, sha);
	if (script)
		atomic_fetch_add(&script->refs, 1);
	pthread_mutex_unlock(&scripts->mutex);
	return script;
}

struct resp_script *resp_scripts_get(struct resp_scripts *scripts, struct slice source)
{
	char sha[SCRIPT_SHA_SIZE + 1];
	script_sha1(source, sha);
	struct resp_script *script = resp_scripts_find(scripts, slice_of(sha, SCRIPT_SHA_SIZE));
	if (script)
		return script;
	script = xmalloc(sizeof *script + source.size);
	*script = (struct resp_script){
		.source = slice_of(script + 1, source.size), .refs = 1, .budget = scripts->budget};
	if (source.size > 0)
		memcpy(script + 1, source.data, source.size);
	memcpy(script->sha, sha, sizeof sha);
	budget_take_always(scripts->budget, size_of(script));
	return script;
}

/** False if the cache is empty. */
static bool evict(struct resp_scripts *scripts)
{
	struct ilink *link = ilist_pop_front(&scripts->by_use[ilist_is_empty(&scripts->by_use[0])]);
	if (!link)
		return false;
	struct resp_script *script = container_of(link, struct resp_script, link);
	hmap_remove(&scripts->by_sha, &script->node);
	scripts->size -= size_of(script);
	resp_script_unref(script);
	return true;
}

void resp_scripts_keep(struct resp_scripts *scripts, struct resp_script *script, bool loaded)
{
	size_t size_max = MIN(budget_limit(scripts->budget) / RESP_SCRIPTS_SHARE, (uint64_t)RESP_SCRIPTS_SIZE_MAX);
	pthread_mutex_lock(&scripts->mutex);
	struct resp_script *cached = look_up(scripts, slice_of(script->sha, SCRIPT_SHA_SIZE));
	if (cached) {
		ilist_remove(&cached->link);
		cached->loaded |= loaded;
	} else {
		while ((scripts->by_sha.count >= RESP_SCRIPTS_MAX || scripts->size + size_of(script) > size_max) &&
		       evict(scripts))
			continue;
		cached = script;
		cached->loaded = loaded;
		atomic_fetch_add(&cached->refs, 1);
		hmap_add(&scripts->by_sha, &cached->node, hash_of(cached->sha));
		scripts->size += size_of(cached);
	}
	ilist_push_back(&scripts->by_use[cached->loaded], &cached->link);
	pthread_mutex_unlock(&scripts->mutex);
}

void resp_scripts_flush(struct resp_scripts *scripts)
{
	pthread_mutex_lock(&scripts->mutex);
	while (evict(scripts))
		continue;
	KV_ASSERT(scripts->size == 0);
	pthread_mutex_unlock(&scripts->mutex);
}

size_t resp_scripts_count(struct resp_scripts *scripts, size_t *ret_size)
{
	pthread_mutex_lock(&scripts->mutex);
	size_t count = scripts->by_sha.count;
	*ret_size = scripts->size;
	pthread_mutex_unlock(&scripts->mutex);
	return count;
}

void resp_scripts_list(struct resp_scripts *scripts, struct resp_killable *run, const char *user)
{
	if (run->user)
		return;
	pthread_mutex_lock(&scripts->mutex);
	run->user = user;
	ilist_push_back(&scripts->killable, &run->link);
	pthread_mutex_unlock(&scripts->mutex);
}

void resp_scripts_unlist(struct resp_scripts *scripts, struct resp_killable *run)
{
	if (!run->user)
		return;
	pthread_mutex_lock(&scripts->mutex);
	run->user = NULL;
	ilist_remove(&run->link);
	pthread_mutex_unlock(&scripts->mutex);
}

bool resp_scripts_kill(struct resp_scripts *scripts, const char *user)
{
	bool found = false;
	pthread_mutex_lock(&scripts->mutex);
	for (struct ilink *link = ilist_first(&scripts->killable); link;
	     link = ilist_next(&scripts->killable, link)) {
		struct resp_killable *run = container_of(link, struct resp_killable, link);
		if (user && strcmp(user, run->user) != 0)
			continue;
		run->killed = true;
		found = true;
	}
	pthread_mutex_unlock(&scripts->mutex);
	return found;
}
