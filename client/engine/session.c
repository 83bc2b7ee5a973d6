/* SPDX-License-Identifier: Apache-2.0 */
#include "client/engine/session.h"

#include "client/model/options.h"

#define RESERVE_KEYS_MAX 16384u /* enough for 200,000 keys a second, if their sources report within 30 ms */

/* Sessions share a few locks, so that fork() can take them all however many sessions there are. */
static struct {
	_Alignas(64) pthread_mutex_t mutex;
} locks[16] = {[0 ... 15] = {PTHREAD_MUTEX_INITIALIZER}};

static void lock_all(void)
{
	for (size_t i = 0; i < ARRAY_SIZE(locks); i++)
		pthread_mutex_lock(&locks[i].mutex);
}

static void unlock_all(void)
{
	for (size_t i = 0; i < ARRAY_SIZE(locks); i++)
		pthread_mutex_unlock(&locks[i].mutex);
}

static void install(void)
{
	int failed = pthread_atfork(lock_all, unlock_all, unlock_all);
	KV_ASSERT(!failed);
}

struct kv_session *kv_session_new(void)
{
	static pthread_once_t once = PTHREAD_ONCE_INIT;
	static atomic_uint made;
	pthread_once(&once, install);
	struct kv_session *s = xcalloc(1, sizeof *s);
	atomic_init(&s->refs, 1);
	session_memory_init(&s->memory, SESSION_MEMORY_KEYS, RESERVE_KEYS_MAX);
	s->lock = &locks[made++ % ARRAY_SIZE(locks)].mutex;
	return s;
}

void kv_session_free(struct kv_session *session) { session_unref(session); }

struct kv_session *session_ref(struct kv_session *session)
{
	atomic_fetch_add_explicit(&session->refs, 1, memory_order_relaxed);
	return session;
}

void session_unref(struct kv_session *session)
{
	if (!session || atomic_fetch_sub_explicit(&session->refs, 1, memory_order_acq_rel) != 1)
		return;
	session_memory_release(&session->memory);
	free(session);
}

hlc_t session_token_hlc(struct slice token)
{
	if (session_entry_count(token) == 0)
		return 0;

	struct session_entry first = session_entry_at(token, 0);
	return session_is_annex(first) ? 0 : first.ver.hlc;
}

void session_note(struct kv_session *session, uint64_t key_hash, struct version ver)
{
	pthread_mutex_lock(session->lock);
	session_memory_note(&session->memory, key_hash, ver);
	pthread_mutex_unlock(session->lock);
}

void session_forget(struct kv_session *session, uint64_t key_hash, hlc_t before)
{
	pthread_mutex_lock(session->lock);
	session_memory_forget(&session->memory, key_hash, before);
	pthread_mutex_unlock(session->lock);
}

size_t session_key_token(struct kv_session *session, uint64_t key_hash, bool is_bound, size_t batch_size,
			 uint8_t token[SESSION_ASK_SIZE], uint64_t *ret_since)
{
	pthread_mutex_lock(session->lock);
	size_t size = session_memory_ask_in_batch(&session->memory, key_hash, is_bound,
						  session->is_private ? 1 : batch_size, token);
	*ret_since = is_bound ? session->memory.evictions : SESSION_SINCE_EVER;
	pthread_mutex_unlock(session->lock);
	return size;
}

size_t session_scan_token(struct kv_session *session, uint8_t token[SESSION_ASK_SIZE])
{
	pthread_mutex_lock(session->lock);
	size_t size = session_memory_ask_all(&session->memory, token);
	pthread_mutex_unlock(session->lock);
	return size;
}

bool session_absorb(struct kv_session *session, struct slice token, uint64_t since)
{
	pthread_mutex_lock(session->lock);
	bool is_token = session_memory_absorb(&session->memory, token, since);
	pthread_mutex_unlock(session->lock);
	return is_token;
}

size_t kv_session_export(struct kv_session *session, uint8_t token[KV_SESSION_TOKEN_SIZE_MAX])
{
	pthread_mutex_lock(session->lock);
	size_t size = session_memory_export(&session->memory, token);
	pthread_mutex_unlock(session->lock);
	return size;
}

enum kv_status kv_session_import(struct kv_session *session, struct kv_slice token, struct kv_error *err)
{
	pthread_mutex_lock(session->lock);
	bool is_token = session_memory_import(&session->memory, slice_in(token));
	pthread_mutex_unlock(session->lock);

	if (!is_token)
		return client_error(err, KV_INVALID, "these %zu bytes are not a valid session token", token.size);
	return client_ok(err);
}
