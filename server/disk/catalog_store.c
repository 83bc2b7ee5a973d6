/* SPDX-License-Identifier: Apache-2.0 */
#include "server/disk/catalog_store.h"

#include "replication/model/catalog_image.h"
#include "replication/model/catalog_rules.h"
#include "schema/stored.h"

/** An absent row is empty. */
static enum kv_status read_row(struct store *store, const char *name, struct buf *ret)
{
	enum kv_status status = store_get(store, STORE_META, slice_str(name), /* cache_only= */ false, ret);
	return status == KV_NOT_FOUND ? KV_OK : status;
}

enum kv_status catalog_store_load(struct store *store, const struct catalog **ret, struct error *err)
{
	CLEANUP(buf_release) struct buf image = BUF_INIT, log = BUF_INIT;
	enum kv_status status = read_row(store, META_CATALOG, &image);
	if (status == KV_OK)
		status = read_row(store, META_CATALOG_LOG, &log);
	if (status != KV_OK)
		return error_set(err, status, "the stored catalog cannot be read: %s", status_text(status));
	const struct catalog *base = image.size > 0 ? catalog_decode(buf_slice(&image)) : catalog_empty();
	const struct catalog *c = base ? catalog_replay(base, buf_slice(&log)) : NULL;
	catalog_unref(base);
	if (!c)
		return error_set(err, KV_CORRUPT, "the stored catalog of buckets and users is damaged");
	*ret = c;
	return KV_OK;
}

enum kv_status catalog_store_fit_map(struct store *store, struct map_desc *map, struct error *err)
{
	const struct catalog *c = NULL;
	enum kv_status status = catalog_store_load(store, &c, err);
	if (c && c->version + (map->catalog_change.size > 0) < map->catalog_version) {
		map->catalog_version = c->version;
		map->catalog_change = slice_of(NULL, 0);
	}
	catalog_unref(c);
	return status;
}
