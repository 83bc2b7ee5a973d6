/* SPDX-License-Identifier: Apache-2.0 */
#include "client/api/call.h"

#include <inttypes.h>

#include "base/hash.h"
#include "client/engine/fork.h"
#include "client/engine/work.h"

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

enum kv_status kv_work_async(struct kv_client *client, kv_work_fn work, kv_callback callback, void *arg,
			     struct kv_error *err)
{
	if (!work || !callback)
		return client_error(err, KV_INVALID, "kv_work_async needs a function and a callback");
	return work_start(&client->engine, client, work, callback, arg, err);
}

size_t kv_counters(const struct kv_client *client, struct kv_counter *ret_counters, size_t room)
{
	return report_counters(&client->engine.links.counters, ret_counters, room);
}

/* ---- Open and close ---- */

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

enum kv_status kv_open(const struct kv_config *config, struct kv_client **ret_client, struct kv_error *err)
{
	CANCEL_POSTPONED;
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
	status = engine_start(&client->engine, err);
	if (status != KV_OK) {
		engine_release(&client->engine);
		client_unref(client);
		return status;
	}
	fork_watch(&client->engine);
	*ret_client = client;
	return client_ok(err);
}

void kv_close(struct kv_client *client, unsigned drain_ms)
{
	CANCEL_POSTPONED;
	if (!client)
		return;
	struct engine *e = &client->engine;
	if (!e->inherited) {
		engine_close(e, drain_ms);
		if (!e->config.base) {
			KV_ASSERT(!pthread_equal(pthread_self(), e->thread));
			pthread_join(e->thread, NULL);
		}
		engine_fail_all(e);
	}
	fork_unwatch(e);
	if (e->inherited) /* also if one of the callbacks above has forked */
		engine_forget(e);
	engine_release(&client->engine);
	client_unref(client);
}
