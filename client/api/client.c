/* SPDX-License-Identifier: Apache-2.0 */
#include "client/api/call.h"

#include <event2/event.h>
#include <inttypes.h>
#include <signal.h>

#include "base/hash.h"
#include "client/engine/fork.h"

const char *kv_status_name(enum kv_status status) { return status_name(status); }

const char *kv_status_text(enum kv_status status) { return status_text(status); }

const char *kv_library_version(void) { return KVD_VERSION; }

void kv_version_format(struct kv_version version, char text[KV_VERSION_TEXT_SIZE])
{
	snprintf(text, KV_VERSION_TEXT_SIZE, "%016" PRIx64 "-%016" PRIx64, version.hlc, version.id);
}

static bool parse_hex(const char *text, uint64_t *ret)
{
	uint64_t number = 0;
	for (int i = 0; i < 16; i++) {
		char c = text[i];
		uint32_t digit;
		if (c >= '0' && c <= '9')
			digit = (uint32_t)(c - '0');
		else if (c >= 'a' && c <= 'f')
			digit = (uint32_t)(c - 'a') + 10;
		else if (c >= 'A' && c <= 'F')
			digit = (uint32_t)(c - 'A') + 10;
		else
			return false;
		number = number << 4 | digit;
	}
	*ret = number;
	return true;
}

bool kv_version_parse(const char *text, struct kv_version *ret_version)
{
	struct kv_version v;
	if (strlen(text) != KV_VERSION_TEXT_SIZE - 1 || text[16] != '-')
		return false;
	if (!parse_hex(text, &v.hlc) || !parse_hex(text + 17, &v.id))
		return false;
	*ret_version = v;
	return true;
}

int kv_version_compare(struct kv_version a, struct kv_version b)
{
	if (a.hlc != b.hlc)
		return a.hlc < b.hlc ? -1 : 1;
	return a.id < b.id ? -1 : a.id > b.id;
}

uint64_t kv_hash(struct kv_slice value) { return hash64(slice_in(value)); }

/* ---- Open and close ---- */

static struct event_base *new_base(void)
{
	struct event_config *config = event_config_new();
	if (!config)
		return NULL;
	event_config_set_flag(config, EVENT_BASE_FLAG_NOLOCK | EVENT_BASE_FLAG_PRECISE_TIMER);
	struct event_base *base = event_base_new_with_config(config);
	event_config_free(config);
	return base;
}

static void *thread_main(void *arg)
{
	struct kv_client *client = arg;
	event_base_dispatch(client->own_base);
	client->thread_ended = true;
	return NULL;
}

/* The program's signals are none of this thread's business. */
static int start_thread(struct kv_client *client)
{
	sigset_t all, before;
	sigfillset(&all);
	pthread_sigmask(SIG_SETMASK, &all, &before);
	int failed = pthread_create(&client->thread, NULL, thread_main, client);
	pthread_sigmask(SIG_SETMASK, &before, NULL);
	return failed;
}

/* Puts the engine into its event loop. Errors leave nothing behind. */
static enum kv_status client_start(struct kv_client *client, struct kv_error *err)
{
	struct engine *e = &client->engine;
	if (e->config.base)
		return engine_attach(e, e->config.base, err);
	client->own_base = new_base();
	if (!client->own_base)
		return client_error(err, KV_OVERLOADED, "cannot create an event loop: out of file descriptors");
	enum kv_status status = engine_attach(e, client->own_base, err);
	int failed = status == KV_OK ? start_thread(client) : 0;
	if (failed)
		status = client_error(err, KV_OVERLOADED, "cannot start a thread: %s", strerror(failed));
	if (status != KV_OK) {
		engine_detach(e);
		event_base_free(TAKE_PTR(client->own_base));
	}
	return status;
}

/* The parent's own loop cannot be freed: its thread was inside it, and its epoll instance is shared with the parent. */
static void client_forget(struct kv_client *client)
{
	engine_forget(&client->engine);
	client->own_base = NULL;
}

enum kv_status client_restart(struct kv_client *client, struct kv_error *err)
{
	struct event_base *base = client->engine.config.base;
	client_forget(client);
	/* Harmless if the program has done it. Without it the new sockets would be added to the parent's epoll instance. */
	if (base && event_reinit(base) != 0)
		return client_error(err, KV_INVALID,
				    "the event loop cannot be used after fork(): event_reinit failed; "
				    "open a new client in a new loop");
	return client_start(client, err);
}

struct kv_client *client_ref(struct kv_client *client)
{
	unsigned before = atomic_fetch_add(&client->references, 1);
	KV_ASSERT(before > 0);
	return client;
}

void client_unref(struct kv_client *client)
{
	if (atomic_fetch_sub(&client->references, 1) > 1)
		return;
	engine_release_locks(&client->engine);
	free(client);
}

static void client_free(struct kv_client *client)
{
	engine_release(&client->engine);
	if (client->own_base)
		event_base_free(client->own_base);
	session_unref(client->session);
	defaults_cache_release(&client->defaults);
	client_unref(client);
}

enum kv_status kv_open(const struct kv_config *config, struct kv_client **ret_client, struct kv_error *err)
{
	if (config->endpoint_count == 0)
		return client_error(err, KV_INVALID,
				    "no endpoints: set \"endpoints\" to the host:port of one or more nodes");
	struct kv_client *client = xcalloc(1, sizeof *client);
	enum kv_status status = engine_init(&client->engine, config, err);
	if (status != KV_OK) {
		free(client);
		return status;
	}
	client->references = 1;
	client->session = kv_session_new();
	status = client_start(client, err);
	if (status != KV_OK) {
		client_free(client);
		return status;
	}
	fork_watch(&client->engine);
	*ret_client = client;
	return client_ok(err);
}

void kv_close(struct kv_client *client, unsigned drain_ms)
{
	if (!client)
		return;
	struct engine *e = &client->engine;
	if (!e->inherited) {
		engine_close(e, drain_ms);
		if (client->own_base) {
			KV_ASSERT(!pthread_equal(pthread_self(), client->thread));
			pthread_join(client->thread, NULL);
		}
		engine_fail_all(e);
	}
	fork_unwatch(e);
	if (e->inherited) /* also if one of the callbacks above has forked */
		client_forget(client);
	client_free(client);
}
