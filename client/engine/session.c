/* SPDX-License-Identifier: Apache-2.0 */
#include "client/engine/session.h"

#include "client/model/options.h"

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
	free(session);
}

/* ---- Entries ---- */

/* Under the lock. SESSION_ENTRIES_MAX if the key has none. */
static uint32_t find(const struct kv_session *s, uint64_t key_hash)
{
	for (uint32_t i = 0; i < s->count; i++) {
		if (s->entries[i].key_hash == key_hash)
			return i;
	}
	return SESSION_ENTRIES_MAX;
}

static void remove_at(struct kv_session *s, uint32_t at)
{
	KV_ASSERT(at < s->count);
	s->count--;
	memmove(&s->entries[at], &s->entries[at + 1], (s->count - at) * sizeof s->entries[0]);
}

/* Under the lock. The key has no entry, but may have had a newer one. Without any all replicas are asked, which is right. */
static bool may_be_outdated(const struct kv_session *s, struct version ver, uint64_t since)
{
	return s->evictions != since && !session_is_newer(ver, s->evicted);
}

static void count_eviction(struct kv_session *s, struct version ver)
{
	if (session_is_newer(ver, s->evicted))
		s->evicted = ver;
	s->evictions++;
	s->overflowed = true;
}

static void evict(struct kv_session *s, uint32_t at)
{
	count_eviction(s, s->entries[at].ver);
	remove_at(s, at);
}

/* Under the lock. */
static void note(struct kv_session *s, struct session_entry entry, uint64_t since)
{
	uint32_t at = find(s, entry.key_hash);
	if (at < s->count) {
		if (session_is_newer(s->entries[at].ver, entry.ver))
			entry.ver = s->entries[at].ver;
		remove_at(s, at);
	} else if (may_be_outdated(s, entry.ver, since)) {
		return;
	} else if (s->count == SESSION_ENTRIES_MAX) {
		evict(s, 0);
	}
	s->entries[s->count++] = entry;
	KV_ASSERT(s->count <= SESSION_ENTRIES_MAX);
}

hlc_t session_token_hlc(struct slice token)
{
	return session_entry_count(token) > 0 ? session_entry_at(token, 0).ver.hlc : 0;
}

void session_note(struct kv_session *session, uint64_t key_hash, struct version ver)
{
	if (ver.hlc == 0 && ver.id == 0)
		return;
	pthread_mutex_lock(session->lock);
	note(session, (struct session_entry){.key_hash = key_hash, .ver = ver}, SESSION_SINCE_EVER);
	pthread_mutex_unlock(session->lock);
}

void session_forget(struct kv_session *session, uint64_t key_hash, hlc_t before)
{
	pthread_mutex_lock(session->lock);
	uint32_t at = find(session, key_hash);
	if (at < session->count)
		evict(session, at);
	count_eviction(session, (struct version){.hlc = before, .id = UINT64_MAX});
	pthread_mutex_unlock(session->lock);
}

/* ---- Tokens ---- */

size_t session_key_token(struct kv_session *session, uint64_t key_hash, uint8_t token[SESSION_KEY_SIZE])
{
	pthread_mutex_lock(session->lock);
	uint32_t at = find(session, key_hash);
	size_t size = session_write(session->overflowed, session->entries + at, at < session->count, token);
	pthread_mutex_unlock(session->lock);
	return size;
}

size_t kv_session_export(struct kv_session *session, uint8_t token[KV_SESSION_TOKEN_SIZE_MAX])
{
	pthread_mutex_lock(session->lock);
	size_t size = session_write(session->overflowed, session->entries, session->count, token);
	pthread_mutex_unlock(session->lock);
	return size;
}

uint64_t session_evictions(struct kv_session *session)
{
	pthread_mutex_lock(session->lock);
	uint64_t evictions = session->evictions;
	pthread_mutex_unlock(session->lock);
	return evictions;
}

bool session_absorb(struct kv_session *session, struct slice token, uint64_t since)
{
	if (token.size == 0)
		return true;
	if (session_flaw(token))
		return false;
	pthread_mutex_lock(session->lock);
	session->overflowed |= session_is_overflowed(token);
	for (size_t i = 0; i < session_entry_count(token); i++)
		note(session, session_entry_at(token, i), since);
	pthread_mutex_unlock(session->lock);
	return true;
}

enum kv_status kv_session_import(struct kv_session *session, struct kv_slice token, struct kv_error *err)
{
	if (!session_absorb(session, slice_in(token), SESSION_SINCE_EVER))
		return client_error(err, KV_INVALID, "these %zu bytes are not a valid session token", token.size);
	return client_ok(err);
}
