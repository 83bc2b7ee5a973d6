/* SPDX-License-Identifier: Apache-2.0 */
#include "server/backup/salvage_catalog.h"

#include "replication/model/catalog_image.h"
#include "replication/model/catalog_rules.h"
#include "schema/stored.h"

void salvage_catalog_take(struct salvage_catalog *s, struct store_row row)
{
	if (slice_equal(row.key, slice_str(META_CATALOG))) {
		const struct catalog *found = catalog_decode(row.value);
		bool newer = found && (!s->image || found->version > s->image->version);
		catalog_unref(newer ? s->image : found);
		s->image = newer ? found : s->image;
	} else if (slice_equal(row.key, slice_str(META_CATALOG_LOG))) {
		s->logs = xrealloc(s->logs, (s->log_count + 1) * sizeof *s->logs);
		s->logs[s->log_count] = (struct buf)BUF_INIT;
		buf_append_slice(&s->logs[s->log_count++], row.value);
	}
}

static bool ends_with(struct slice bytes, struct slice end)
{
	return end.size == 0 ||
	       (end.size <= bytes.size && slice_equal(slice_of(bytes.data + bytes.size - end.size, end.size), end));
}

/** IMAGE after LOG, or NULL unless that has VERSION. */
static const struct catalog *replay_to(const struct catalog *image, struct slice log, uint64_t version)
{
	const struct catalog *c = catalog_replay(image, log);
	if (c && c->version == version)
		return c;
	catalog_unref(c);
	return NULL;
}

/** For a node that stopped after it had stored MAP, and before it had stored the map's change in the catalog. */
static const struct catalog *catch_up(const struct catalog *image, struct slice log, const struct map_desc *map)
{
	const struct catalog *before = replay_to(image, log, map->catalog_version - 1);
	const struct catalog *c = before ? replay_to(before, map->catalog_change, map->catalog_version) : NULL;
	catalog_unref(before);
	return c;
}

const struct catalog *salvage_catalog_result(const struct salvage_catalog *s, const struct map_desc *map)
{
	const struct catalog *image = s->image ? catalog_ref(s->image) : catalog_empty();
	if (image->version >= map->catalog_version)
		return image;
	const struct catalog *c = catch_up(image, slice_of(NULL, 0), map);
	for (size_t i = s->log_count; !c && i-- > 0;) {
		if (ends_with(buf_slice(&s->logs[i]), map->catalog_change))
			c = replay_to(image, buf_slice(&s->logs[i]), map->catalog_version);
	}
	struct slice last = s->log_count > 0 ? buf_slice(&s->logs[s->log_count - 1]) : slice_of(NULL, 0);
	if (!c && !ends_with(last, map->catalog_change))
		c = catch_up(image, last, map);
	if (!c)
		return image;
	catalog_unref(image);
	return c;
}

void salvage_catalog_release(struct salvage_catalog *s)
{
	for (size_t i = 0; i < s->log_count; i++)
		buf_release(&s->logs[i]);
	free(s->logs);
	catalog_unref(s->image);
	*s = (struct salvage_catalog){0};
}
