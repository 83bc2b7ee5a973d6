/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/feed/feed.h"

#include "base/mutant.h"
#include "replication/model/deletion_list.h"
#include "replication/model/intent.h"
#include "replication/op/op_limits.h"
#include "schema/stored.h"

void feed_init(struct node_core *core)
{
	key_reads_init(core);
	journals_init(core);
	journal_askers_init(core);
	follows_init(core);
	watches_init(core);
	waits_init(core);
	rechecks_init(core);
}

void feed_release(struct node_core *core)
{
	waits_release(core);
	rechecks_release(core);
	watches_release(core);
	follows_release(core);
	expiry_release(core);
	journal_askers_release(core);
	journals_release(core);
	key_reads_release(core);
}

/**
 * A move brings nothing new, so its copies are not noted: it ends only when a quorum of the old replicas has each
 * record, and two of their notes remain. A single old replica has only one.
 */
static bool is_noted(const struct node_core *core, const struct stored_change *change)
{
	if (!change->transfer)
		return true;
	struct row row = cluster_map_row(core->map, change->key->partition);
	int own = row_position(&row, core->self);
	bool copied = row.move && own >= 0 && !(row.old & 1u << own);
	return !copied || (__builtin_popcount(row.old) == 1 && __builtin_popcount(row.next) > 1);
}

static bool is_made_up(const struct record *rec)
{
	return rec->tombstone && version_equal(rec->org, version_floor(rec->org.hlc));
}

static bool is_absent(const struct record *rec) { return version_is_none(rec->ver) || rec->tombstone; }

/** A ballot may store the same value again, or a tombstone that only says that there is no record. */
static bool is_change(const struct record *before, const struct record *after)
{
	return !version_equal(before->org, after->org) && !(is_absent(before) && is_made_up(after));
}

/**
 * The archive may not have read this replica's note of the value, if it is older than its base or was lost. A mark that lacks the
 * other replica which now stores the value needs a new note from here.
 */
static bool is_adoption(const struct stored_change *change, const struct record *before, const struct record *after)
{
	return change->adopts && !is_made_up(after) && version_equal(before->org, after->org) && !MUTANT(markadopt);
}

static void append(struct node_core *core, struct journal *j, struct note note, struct disk_put *put)
{
	journal_append(core, j, &note, put);
	journal_askers_wake(core, j);
}

/** Adds NOTE, of a key in BUCKET, to the journal of all buckets. */
static void append_to_all(struct node_core *core, struct journal *all, uint32_t bucket, struct note note,
			  struct disk_put *put)
{
	uint8_t key[NOTE_BUCKET_SIZE + KEY_SIZE_MAX];
	KV_ASSERT(note.key.size <= KEY_SIZE_MAX);
	store_le32(key, bucket);
	memcpy(key + NOTE_BUCKET_SIZE, note.key.data, note.key.size);
	note.key = slice_of(key, NOTE_BUCKET_SIZE + note.key.size);
	append(core, all, note, put);
}

/** What a stored change means to those who follow its key. */
enum news {
	NEWS_NONE,
	NEWS_FOR_ARCHIVE, /* readers see the same value as before */
	NEWS_FOR_ALL,     /* also for watches and waiting gets */
};

static bool has_ttl(const struct record *rec) { return !rec->tombstone && rec->expires_ms != 0; }

/** WATCHED is the journal of the key's bucket, or NULL. */
static enum news news_of_purge(const struct journal *watched, const struct record *before)
{
	/* A tombstone was noted when it was stored. */
	if (!watched || !has_ttl(before))
		return NEWS_NONE;

	/* The value had expired before the journal's history begins. */
	if (!journal_covers_expiry(watched, before->expires_ms))
		return NEWS_NONE;

	/* No tombstone has replaced the expired value, so its purge stands for the deletion. */
	return NEWS_FOR_ALL;
}

static enum news news_of_write(const struct stored_change *change, const struct record *before,
			       const struct record *after)
{
	if (COVER_IF(is_adoption(change, before, after), feed_notes_adoption))
		return NEWS_FOR_ARCHIVE;

	if (!is_change(before, after))
		return NEWS_NONE;

	/* A flush moves a collection's items into pages, and changes none of them. */
	if (version_same_write(before->org, after->org))
		return NEWS_FOR_ARCHIVE;

	return NEWS_FOR_ALL;
}

static struct note note_of_expiry(struct slice key, const struct record *before)
{
	KV_ASSERT(has_ttl(before));
	return (struct note){
		.key = key, .version = version_of_expiry(before->org), .flags = NOTE_DELETED | NOTE_EXPIRED};
}

static struct note note_of_write(struct slice key, const struct record *before, const struct record *after)
{
	if (!after->tombstone)
		return (struct note){.key = key, .version = after->org};

	if (has_ttl(before) && version_equal(after->org, version_of_expiry(before->org)))
		return note_of_expiry(key, before);

	if (is_absent(before))
		return (struct note){.key = key, .version = after->org, .flags = NOTE_DELETED | NOTE_WAS_ABSENT};

	return (struct note){.key = key, .version = after->org, .flags = NOTE_DELETED};
}

static uint32_t on_changed(struct node_core *core, const struct stored_change *change, struct disk_put *put)
{
	const struct disk_key *key = change->key;
	const struct stored_rules *rules = stored_rules_of_key(key->bucket, key->key);
	if (rules->mark != ON_MARK_COVER)
		return 0;

	/* The archive also follows hidden keys, such as pages. */
	struct journal *watched = rules->show == SHOW_LISTED ? journal_find(core, key->bucket) : NULL;
	struct journal *archived = journal_find(core, FEED_ALL_BUCKETS);

	/* A lock changes nothing until its transaction commits. */
	bool is_purge = change->after == NULL;
	const struct record before = record_committed(change->before);
	const struct record after = is_purge ? before : record_committed(change->after);

	enum news news = is_purge ? news_of_purge(watched, &before) : news_of_write(change, &before, &after);
	if (news == NEWS_NONE)
		return 0;

	/* A waiting get needs no journal. */
	const struct note note =
		is_purge ? note_of_expiry(key->key, &before) : note_of_write(key->key, &before, &after);
	if (news == NEWS_FOR_ALL)
		waits_stored(core, key->bucket, &note);

	if (!is_noted(core, change))
		return 0;

	uint32_t count = 0;
	if (watched && news == NEWS_FOR_ALL)
		append(core, watched, note, &put[count++]);
	if (archived)
		append_to_all(core, archived, key->bucket, note, &put[count++]);

	KV_ASSERT(count <= CHANGED_PUTS_MAX);
	return MUTANT(feedvolatile) ? 0 : count;
}

void feed_update_hook(struct node_core *core)
{
	bool needed = core->feed->journals.active.count > 0 || core->feed->waits.by_key.count > 0;
	core->hooks.changed = needed ? on_changed : NULL;
}

enum kv_status feed_admit(const struct node_core *core, uint32_t bucket, const char **ret_text)
{
	if (!core->map) {
		*ret_text = "the node is not part of a cluster yet; run 'kvctl cluster init'";
		return KV_NOT_READY;
	}
	if (!core->catalog) {
		*ret_text = CATALOG_UNKNOWN_TEXT;
		return KV_NOT_READY;
	}
	if (core_is_dropped(core, bucket)) {
		*ret_text = "the bucket was dropped; a new bucket of the same name has another number";
		return KV_REFUSED;
	}
	return KV_OK;
}

usec_t feed_deadline_us(const struct msg_request *r, usec_t arrived_us)
{
	usec_t total_us =
		(r->deadline_ms ? MIN(r->deadline_ms, DEADLINE_MAX_MS) : DEADLINE_DEFAULT_MS) * USEC_PER_MSEC;
	/* Many polls can end at once. */
	return arrived_us + total_us - MIN(total_us, MIN(total_us / 10, ANSWER_MARGIN_MAX_US) + TICK_US);
}

void feed_set_map(struct node_core *core)
{
	journals_set_map(core);
	journal_askers_answer_all(core); /* they learn whether this node still holds partitions */
	follows_set_map(core);
}

void feed_set_catalog(struct node_core *core)
{
	journals_set_catalog(core);
	expiry_set_catalog(core);
	feed_update_hook(core);
	/* Grants are checked when a request arrives, so none stays parked across a change. */
	watches_answer_all(core);
	waits_answer_all(core);
}

void feed_tick(struct node_core *core)
{
	journals_tick(core);
	journal_askers_tick(core);
	expiry_tick(core);
	follows_tick(core);
}

void feed_stats(const struct node_core *core, struct core_stats *ret)
{
	const struct ilist *all = &core->feed->journals.all;
	ret->watches = core->feed->watches.by_id.count;
	ret->waits = core->feed->waits.by_key.count;
	for (const struct ilink *link = ilist_first(all); link; link = ilist_next(all, link))
		ret->feed_bytes += container_of(link, struct journal, link)->bytes;
}

void feed_run(struct node_core *core)
{
	journal_askers_run(core);
	watches_run(core);
	waits_run(core);
	rechecks_send(core);
	key_reads_send(core);
	core->feed_due = false;
}
