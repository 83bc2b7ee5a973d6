/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/index/index.h"

#include "base/bytes.h"
#include "base/mutant.h"
#include "collection/page_key.h"
#include "replication/core/actions.h"
#include "replication/model/intent.h"
#include "schema/stored.h"

enum { ROW_VALUE_SIZE = 4 };

bool index_covers(const struct node_core *core, uint32_t bucket)
{
	const struct catalog *c = core->catalog_stored;
	const struct catalog_bucket *named = c && c->bucket_count > 0 ? catalog_bucket_numbered(c, bucket) : NULL;
	return !named || !named->policy.no_index;
}

/** False if KEY never gets a row, so that nothing removes one either. */
static bool may_have_row(uint32_t bucket, struct slice key)
{
	return stored_rules_of_key(bucket, key)->show != SHOW_NEVER;
}

bool index_covers_key(const struct node_core *core, uint32_t bucket, struct slice key)
{
	if (!may_have_row(bucket, key))
		return false;

	/* The pages of collections have rows in any bucket, by which the sweeper finds them. */
	return index_covers(core, bucket) || page_key_is(key);
}

struct disk_put index_row(struct node_core *core, const struct disk_key *key, bool remove)
{
	KV_ASSERT(key->table == DISK_DATA);
	struct disk_put put = {.key = {.table = DISK_INDEX, .bucket = key->bucket, .key = key->key},
			       .remove = remove};
	if (remove)
		return put;
	uint8_t *value = actions_alloc(core->out, ROW_VALUE_SIZE);
	store_le16(value, key->partition);
	store_le16(value + 2, key->leaf);
	put.value = slice_of(value, ROW_VALUE_SIZE);
	return put;
}

/** Only the value of a lock on an absent key tells whether it has got a row. */
static bool has_row(const struct record *rec)
{
	return record_may_exist(rec) && (rec->has_value || rec->intent != INTENT_ON_ABSENT);
}

void index_put(struct node_core *core, const struct disk_key *key, const struct record *before,
	       const struct record *after, struct disk_put *puts, uint32_t *count)
{
	if (!may_have_row(key->bucket, key->key))
		return;
	bool goes = !after || (MUTANT(unlistearly) && after->tombstone);
	bool appears =
		!goes && record_may_exist(after) && !has_row(before) && !(MUTANT(indexrevive) && before->tombstone);
	/* Also in a bucket without an index: its number may have been in use before it was named. */
	if (goes || (appears && index_covers_key(core, key->bucket, key->key)))
		puts[(*count)++] = index_row(core, key, /* remove= */ goes);
}

void index_unlist(struct node_core *core, const struct disk_key *key, const struct record *here,
		  struct version deleted)
{
	bool gone = version_is_none(here->ver) || (!record_may_exist(here) && version_equal(here->org, deleted));
	if (!gone && !MUTANT(unlistany))
		return;
	struct disk_put put = index_row(core, key, /* remove= */ true);
	core_write(core, &put, 1);
	core_write_may_wait(core);
	core->stats.index_unlisted++;
}

void index_remove_rows(struct node_core *core, const struct disk_row *rows, uint32_t count)
{
	if (count == 0)
		return;
	struct disk_put *puts = actions_alloc(core->out, count * sizeof *puts);
	for (uint32_t i = 0; i < count; i++)
		puts[i] = index_row(core, &rows[i].key, /* remove= */ true);
	core_write(core, puts, count);
}
