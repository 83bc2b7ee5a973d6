/* SPDX-License-Identifier: Apache-2.0 */
/* Reading sagas, for operators and for workers that look for abandoned ones. */
#include "client/recipes/saga_list.h"

#include "client/recipes/saga_lease.h"

static enum kv_status site_of(struct kv_client *client, const struct kv_options *options, struct site *ret,
			      struct kv_error *err)
{
	struct kv_options o;
	enum kv_status status = recipe_options(options, &o, sizeof o, err);
	*ret = (struct site){client, o.bucket, o.timeout_ms};
	return status;
}

enum kv_status kv_saga_get(struct kv_client *client, const struct kv_options *options, const char *type,
			   const char *id, struct kv_saga **ret_saga, struct kv_error *err)
{
	CLEANUP(buf_release) struct buf key = BUF_INIT;
	CLEANUP(saga_free_ptr) struct kv_saga *saga = NULL;
	struct kv_error why;
	struct site site;
	enum kv_status status = site_of(client, options, &site, &why);
	if (status == KV_OK)
		status = saga_key(&key, type, SAGA_STATE, id, &why);
	if (status == KV_OK)
		status = saga_read(&site, recipe_slice(&key), &saga, NULL, &why);
	if (status == KV_OK)
		status = saga_lease_find_worker(&site, saga, &why);
	if (status == KV_OK)
		*ret_saga = TAKE_PTR(saga);
	return recipe_return(status, &why, err);
}

static enum kv_status open_scan(const struct site *site, const char *type, bool is_strong,
				struct kv_scan **ret_scan, struct kv_error *err)
{
	CLEANUP(buf_release) struct buf key = BUF_INIT;
	struct kv_scan_options options = KV_SCAN_OPTIONS_INIT;
	options.bucket = site->bucket;
	options.timeout_ms = site->timeout_ms;
	options.level = is_strong ? KV_LEVEL_STRONG : KV_LEVEL_EVENTUAL;
	options.replies = is_strong ? KV_REPLIES_DEFAULT : KV_REPLIES_ONE;
	options.order = KV_SCAN_ASCENDING;
	options.prefix = kv_slice_str(SAGA_PREFIX);
	if (type) {
		if (saga_key(&key, type, SAGA_STATE, "-", err) != KV_OK)
			return KV_INVALID;
		options.prefix = kv_slice_of(key.data, key.size - 1); /* without the ID */
	}
	return kv_scan_open(site->client, &options, ret_scan, err);
}

static bool is_lease(struct kv_slice key)
{
	if (key.size < strlen(SAGA_PREFIX))
		return false;
	const char *type = (const char *)key.data + strlen(SAGA_PREFIX), *end = (const char *)key.data + key.size;
	const char *kind = memchr(type, '/', (size_t)(end - type));
	return kind && (size_t)(end - kind) >= strlen(SAGA_LEASE) &&
	       memcmp(kind, SAGA_LEASE, strlen(SAGA_LEASE)) == 0;
}

enum kv_status saga_list_candidates(const struct site *site, const char *type, kv_saga_visitor visit, void *arg)
{
	struct kv_scan *scan = NULL;
	struct kv_entry entry;
	enum kv_status status = open_scan(site, type, /* is_strong= */ false, &scan, NULL);
	while (status == KV_OK && (status = kv_scan_next(scan, &entry, NULL)) == KV_OK) {
		CLEANUP(saga_free_ptr) struct kv_saga *saga = NULL;
		if (is_lease(entry.key) || saga_decode(entry.key, entry.value, &saga, NULL) != KV_OK)
			continue;
		if (!saga_is_finished(saga) && !visit(saga, arg))
			break;
	}
	kv_scan_close(scan);
	return status == KV_NOT_FOUND ? KV_OK : status;
}

enum kv_status kv_saga_list(struct kv_client *client, const struct kv_options *options, const char *type,
			    bool finished, kv_saga_visitor visit, void *arg, struct kv_error *err)
{
	struct kv_error why, corrupt = {.status = KV_OK};
	struct kv_scan *scan = NULL;
	struct kv_entry entry;
	struct site site;
	enum kv_status status = site_of(client, options, &site, &why);
	if (status == KV_OK)
		status = open_scan(&site, type, /* is_strong= */ true, &scan, &why);
	while (status == KV_OK && (status = kv_scan_next(scan, &entry, &why)) == KV_OK) {
		CLEANUP(saga_free_ptr) struct kv_saga *saga = NULL;
		if (is_lease(entry.key) || saga_decode(entry.key, entry.value, &saga, &corrupt) != KV_OK ||
		    (saga_is_finished(saga) && !finished))
			continue;
		saga_set_expiry(saga, entry.version, entry.expires_ms);
		status = saga_lease_find_worker(&site, saga, &why);
		if (status == KV_OK && !visit(saga, arg))
			break;
	}
	kv_scan_close(scan);
	if (status == KV_OK || status == KV_NOT_FOUND)
		return recipe_return(corrupt.status, &corrupt, err);
	return recipe_return(status, &why, err);
}
