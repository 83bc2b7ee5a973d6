/* SPDX-License-Identifier: Apache-2.0 */
#include "server/redis/program/resp_lookahead.h"

#include "collection/page_key.h"

enum {
	STREAK_MIN = 16,
	FIRST_KEYS = 8,        /* a loop begins at one of so many first keys */
	VALUE_SIZE = 16 << 10, /* a larger value is not read ahead */
};

bool resp_lookahead_may_read(const struct resp_call *call, uint32_t bucket, struct slice key)
{
	const struct catalog *catalog = node_core_catalog(call->session->shard->node.core);
	const struct catalog_user *user = caller_user(&call->session->caller, catalog);
	return catalog && key.size > 0 && key.size <= KEY_SIZE_MAX &&
	       (!catalog->auth_enabled || (user && catalog_allows(catalog, user, bucket, key, ACCESS_READ)));
}

/** Counts COMMAND, which the script has called. */
static void follow(struct resp_lookahead *l, const struct lookahead_script *s, const struct resp_call *command)
{
	bool reads = !command->failed && command->op.events && command->op.step_count == 1 &&
		     !s->asked->is_series && !(command->command->flags & RESP_WRITE) && s->asked->argc > 1 &&
		     s->asked->argc <= LOOKAHEAD_ARGS_MAX;
	bool goes_on = reads && l->streak > 0 && command->command == l->row && l->next < s->key_count &&
		       slice_equal(s->asked->argv[1], s->keys[l->next]);
	l->row = command->command;
	l->streak = goes_on ? l->streak + 1 : 0;
	l->next++;
	for (uint32_t i = 0; reads && l->streak == 0 && s->key_count > STREAK_MIN && i < FIRST_KEYS; i++) {
		l->streak = slice_equal(s->asked->argv[1], s->keys[i]);
		l->next = i + 1;
	}
}

/** The view reads the next keys together, while the script uses its answers. */
static void fetch(struct resp_lookahead *l, const struct lookahead_script *s, struct resp_view *view,
		  const struct resp_call *command)
{
	if (l->next < MAX(l->fetched, RESP_PREFETCH_KEYS))
		return;
	l->fetched = MIN(s->key_count, l->next + RESP_PREFETCH_KEYS);
	for (uint32_t i = l->next; i < l->fetched; i++) {
		if (resp_lookahead_may_read(command, command->bucket, s->keys[i]))
			resp_view_foresee(view, command->bucket, s->keys[i]);
	}
}

static bool may_read_next(const struct resp_lookahead *l, const struct lookahead_script *s,
			  const struct resp_view *view, const struct resp_call *command)
{
	if (l->left == 0 || l->next >= s->key_count || l->size > SCRIPT_SERIES_SIZE_MAX || command->failed ||
	    !resp_lookahead_may_read(command, command->bucket, s->keys[l->next]))
		return false;
	const struct view_key *k = resp_view_find(view, command->bucket, s->keys[l->next]);
	return k && k->loaded && !k->now.written && blob_slice(k->now.value).size <= VALUE_SIZE &&
	       !coll_is_root(k->now.type, blob_slice(k->now.value));
}

const struct script_command *resp_lookahead_take(struct resp_lookahead *l, const struct lookahead_script *script,
						 struct resp_view *view, struct resp_call *command,
						 struct slice *ret_reply)
{
	*ret_reply = buf_slice(&command->reply);
	if (l->is_ahead) {
		KV_ASSERT(l->left > 0);
		script_expect(script->run, l->argv, l->ahead.argc, *ret_reply);
		l->size += ret_reply->size;
		l->left--;
		l->streak++;
		l->next++;
	} else {
		follow(l, script, command);
		if (l->streak < STREAK_MIN || view->deletions)
			return NULL;
		l->left = l->streak;
		l->size = 0;
		l->ahead = *script->asked;
		l->ahead.argv = memcpy(l->argv, script->asked->argv, script->asked->argc * sizeof l->argv[0]);
		buf_clear(&l->reply);
		buf_append_slice(&l->reply, *ret_reply);
	}
	*ret_reply = buf_slice(&l->reply);
	l->is_ahead = may_read_next(l, script, view, command);
	if (!l->is_ahead) {
		fetch(l, script, view, command);
		return NULL;
	}
	l->argv[1] = script->keys[l->next];
	return &l->ahead;
}
