/* SPDX-License-Identifier: Apache-2.0 */
#include "server/redis/shared/resp_scripts.h"

#include <pthread.h>

#include "base/hash.h"
#include "resp/resp_text.h"
#include "server/redis/syntax/resp_limits.h"

/** One user's share. */
struct user {
	struct hmap_node node; /* its hash is the user's ID */
	struct ilink link;
	struct ilist queues[2]; /* of holds, by `loaded`; the oldest first */
	size_t count, size;
};

/** Keeps a script in the cache for one user. */
struct script_pin {
	struct hmap_node node;
	struct ilink link;
	struct resp_script *script;
	uint64_t use_count; /* the script's, when the pin was queued */
	bool loaded;
};

struct resp_scripts {
	pthread_mutex_t mutex; /* for all below, and for the private fields of scripts and listed runs */
	struct budget *budget;
	struct hmap by_sha, by_user, holds;
	struct ilist users;
	size_t size;
	struct ilist killable;
};

struct resp_scripts *resp_scripts_new(struct budget *budget)
{
	struct resp_scripts *scripts = xcalloc(1, sizeof *scripts);
	pthread_mutex_init(&scripts->mutex, NULL);
	scripts->budget = budget;
	ilist_init(&scripts->users);
	ilist_init(&scripts->killable);
	return scripts;
}

void resp_scripts_free(struct resp_scripts *scripts)
{
	KV_ASSERT(ilist_is_empty(&scripts->killable));
	resp_scripts_flush(scripts);
	hmap_release(&scripts->by_sha);
	hmap_release(&scripts->by_user);
	hmap_release(&scripts->holds);
	pthread_mutex_destroy(&scripts->mutex);
	free(scripts);
}

static size_t size_of(const struct resp_script *script) { return sizeof *script + script->source.size; }

void resp_script_unref(struct resp_script *script)
{
	if (!script || atomic_fetch_sub(&script->refs, 1) > 1)
		return;
	budget_refund(script->budget, BUDGET_KEPT, size_of(script));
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
		script->use_count++;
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
	budget_charge(scripts->budget, BUDGET_KEPT, size_of(script));
	return script;
}

static uint64_t hold_hash(const struct user *user, const struct resp_script *script)
{
	return user->node.hash ^ hash_of(script->sha);
}

static struct script_pin *hold_find(struct resp_scripts *scripts, const struct user *user,
				    const struct resp_script *script)
{
	for (struct hmap_node *node = hmap_first_same(&scripts->holds, hold_hash(user, script)); node;
	     node = hmap_next_same(node)) {
		struct script_pin *hold = container_of(node, struct script_pin, node);
		if (hold->script == script)
			return hold;
	}
	return NULL;
}

static struct script_pin *hold_new(struct resp_scripts *scripts, struct user *user, struct resp_script *script)
{
	struct script_pin *hold = xcalloc(1, sizeof *hold);
	hold->script = script;
	hmap_add(&scripts->holds, &hold->node, hold_hash(user, script));
	user->count++;
	user->size += sizeof *hold + size_of(script);
	scripts->size += sizeof *hold;
	budget_charge(scripts->budget, BUDGET_KEPT, sizeof *hold);
	if (script->hold_count++ == 0) {
		atomic_fetch_add(&script->refs, 1);
		hmap_add(&scripts->by_sha, &script->node, hash_of(script->sha));
		scripts->size += size_of(script);
	}
	return hold;
}

static void hold_free(struct resp_scripts *scripts, struct user *user, struct script_pin *hold)
{
	struct resp_script *script = hold->script;
	KV_ASSERT(script->hold_count > 0);
	hmap_remove(&scripts->holds, &hold->node);
	user->count--;
	user->size -= sizeof *hold + size_of(script);
	scripts->size -= sizeof *hold;
	budget_refund(scripts->budget, BUDGET_KEPT, sizeof *hold);
	free(hold);
	if (--script->hold_count > 0)
		return;
	hmap_remove(&scripts->by_sha, &script->node);
	scripts->size -= size_of(script);
	resp_script_unref(script);
}

static void hold_enqueue(struct user *user, struct script_pin *hold)
{
	hold->use_count = hold->script->use_count;
	ilist_push_back(&user->queues[hold->loaded], &hold->link);
}

/** False if USER holds nothing. */
static bool evict(struct resp_scripts *scripts, struct user *user)
{
	struct ilist *queue = &user->queues[ilist_is_empty(&user->queues[0])];
	for (struct ilink *link; (link = ilist_pop_front(queue));) {
		struct script_pin *hold = container_of(link, struct script_pin, link);
		if (hold->use_count == hold->script->use_count) {
			hold_free(scripts, user, hold);
			return true;
		}
		hold_enqueue(user, hold);
	}
	return false;
}

/** Whether the share of USER has room for COUNT scripts of SIZE bytes in all. */
static bool fits(const struct resp_scripts *scripts, const struct user *user, size_t count, size_t size)
{
	size_t size_max = MIN(budget_limit(scripts->budget) / RESP_SCRIPTS_SHARE, (uint64_t)RESP_SCRIPTS_SIZE_MAX);
	KV_ASSERT(user->size <= scripts->size);
	return count + (scripts->by_sha.count - user->count) / 2 <= RESP_SCRIPTS_MAX &&
	       size + (scripts->size - user->size) / 2 <= size_max;
}

static bool make_room(struct resp_scripts *scripts, struct user *user, size_t size)
{
	while (!fits(scripts, user, user->count + 1, user->size + size))
		if (!fits(scripts, user, 1, size) || !evict(scripts, user))
			return false;
	return true;
}

static struct user *user_of(struct resp_scripts *scripts, uint64_t id)
{
	struct hmap_node *node = hmap_first_same(&scripts->by_user, id);
	if (node)
		return container_of(node, struct user, node);
	struct user *user = xcalloc(1, sizeof *user);
	ilist_init(&user->queues[0]);
	ilist_init(&user->queues[1]);
	hmap_add(&scripts->by_user, &user->node, id);
	ilist_push_back(&scripts->users, &user->link);
	return user;
}

bool resp_scripts_keep(struct resp_scripts *scripts, struct resp_script *script, uint64_t user_id, bool loaded)
{
	pthread_mutex_lock(&scripts->mutex);
	struct user *user = user_of(scripts, user_id);
	struct resp_script *cached = look_up(scripts, slice_of(script->sha, SCRIPT_SHA_SIZE));
	struct script_pin *hold = cached ? hold_find(scripts, user, cached) : NULL;
	if (hold)
		ilist_remove(&hold->link);
	else if (make_room(scripts, user, sizeof *hold + size_of(script)))
		hold = hold_new(scripts, user, cached ? cached : script);
	if (hold) {
		hold->loaded |= loaded;
		hold_enqueue(user, hold);
	}
	pthread_mutex_unlock(&scripts->mutex);
	return hold != NULL;
}

void resp_scripts_flush(struct resp_scripts *scripts)
{
	pthread_mutex_lock(&scripts->mutex);
	for (struct ilink *link; (link = ilist_pop_front(&scripts->users));) {
		struct user *user = container_of(link, struct user, link);
		while (evict(scripts, user))
			continue;
		hmap_remove(&scripts->by_user, &user->node);
		free(user);
	}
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

/* ---- Drafts ---- */

struct drafted {
	struct hmap_node node;
	struct resp_script *script;
};

/** Ignores case. */
static uint64_t hash_digits(struct slice sha)
{
	uint64_t hash = 0;
	for (size_t i = 0; i < sha.size; i++)
		hash = hash * 37 + (sha.data[i] | 0x20u);
	return hash_u64(hash);
}

static struct resp_script *find_drafted(const struct resp_script_draft *draft, struct slice sha)
{
	for (struct hmap_node *n = hmap_first_same(&draft->added, hash_digits(sha)); n; n = hmap_next_same(n)) {
		struct resp_script *script = container_of(n, struct drafted, node)->script;
		if (resp_is(sha, script->sha))
			return script;
	}
	return NULL;
}

static void flush_draft(struct resp_script_draft *draft)
{
	for (struct hmap_node *node = hmap_first(&draft->added), *next; node; node = next) {
		struct drafted *d = container_of(node, struct drafted, node);
		next = hmap_next(&draft->added, node);
		hmap_remove(&draft->added, node);
		resp_script_unref(d->script);
		free(d);
	}
	hmap_release(&draft->added);
	*draft = (struct resp_script_draft){.flushed = true};
}

void resp_script_draft_apply(struct resp_script_draft *draft, struct resp_script *script)
{
	if (!script) {
		flush_draft(draft);
	} else if (!find_drafted(draft, slice_str(script->sha))) {
		struct drafted *d = xmalloc(sizeof *d);
		*d = (struct drafted){.script = script};
		script->refs++;
		hmap_add(&draft->added, &d->node, hash_digits(slice_str(script->sha)));
	}
}

struct resp_script *resp_script_draft_find(const struct resp_script_draft *draft, struct resp_scripts *scripts,
					   struct slice sha)
{
	struct resp_script *script = draft->added.count > 0 ? find_drafted(draft, sha) : NULL;
	if (!script)
		return draft->flushed ? NULL : resp_scripts_find(scripts, sha);
	script->refs++;
	return script;
}
