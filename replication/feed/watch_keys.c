/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The dirty keys of a watch. A note is dealt with once a read returns its version or a later one, or once a read that
 * began after the note has included the replica that sent it. Any other read may have run ahead of the write.
 *
 * The delete of an absent key may leave a tombstone, which must make no event. One replica cannot tell, because it may have missed the
 * value. So the watch is silent only if its client knows that the key is absent, or if a quorum has found no value to delete.
 */
#include "base/mutant.h"
#include "replication/feed/watch_inside.h"
#include "replication/model/quorum.h"
#include "replication/peers/detector.h"
#include "replication/peers/isolation.h"

enum { GIVEN_WAYS = 4 };

/** What one node has noted of a key. */
struct tell {
	hlc_t stamp;            /* of its first note that is not dealt with */
	hlc_t next_stamp;       /* of its first note since the read began; 0: none */
	struct version first;   /* the version of its first note */
	struct version version; /* of its last note */
	node_id node;
	uint8_t core, flags;
	bool failed; /* a read through that node has */
};

struct dirty {
	struct hmap_node node;
	struct ilink link; /* in watch.waiting or watch.reading */
	struct key_reader reader;
	struct watch *watch;
	struct blob *key;  /* as it was noted */
	struct blob *read; /* without its bucket */
	uint32_t bucket;
	usec_t rest_us;  /* after a read that failed or left a doubt: the next begins then; otherwise 0 */
	usec_t doubt_us; /* until then it waits for notes that show whether there was a value; 0: it has not */
	struct version valued; /* the newest note that has stored or deleted a value, until a read has shown it */
	struct tell *tells;
	uint16_t count;
	node_id via;
	bool was_read;
};

/* ---- what was delivered: a set that forgets, which costs a repeated event at worst ---- */

static uint64_t fingerprint(const struct watch *w, uint64_t key_hash, struct version version, bool deleted)
{
	if (!w->mark)
		version = version_of_write(version);
	return hash_u64(key_hash ^ hash_u64(version.hlc ^ hash_u64(version.id * 2 + deleted) ^ version.id >> 63)) |
	       1;
}

static uint64_t *given_ways(const struct node_core *core, uint64_t print)
{
	return core->feed->watches.given + (print >> 32) % (WATCH_GIVEN_MAX / GIVEN_WAYS) * GIVEN_WAYS;
}

/** NULL if the set lacks PRINT. */
static uint64_t *find_print(const struct node_core *core, uint64_t print)
{
	uint64_t *ways = given_ways(core, print);
	for (uint32_t i = 0; i < GIVEN_WAYS; i++) {
		if (ways[i] == print)
			return &ways[i];
	}
	return NULL;
}

static void add_print(struct node_core *core, uint64_t print)
{
	uint64_t *ways = given_ways(core, print);
	memmove(ways + 1, ways, (GIVEN_WAYS - 1) * sizeof *ways);
	ways[0] = print;
}

static bool was_given(const struct node_core *core, const struct watch *w, uint64_t key_hash,
		      struct version version, bool deleted)
{
	/* "No record" may be true again later. */
	return !version_is_none(version) && find_print(core, fingerprint(w, key_hash, version, deleted));
}

/** Stands for "the client knows that the key is absent". */
static uint64_t print_of_absence(uint64_t key_hash) { return hash_u64(key_hash) | 1; }

static void set_known_absent(struct node_core *core, uint64_t key_hash, bool is_absent)
{
	uint64_t *found = find_print(core, print_of_absence(key_hash));
	if (found && !is_absent)
		*found = 0;
	if (!found && is_absent)
		add_print(core, print_of_absence(key_hash));
}

void watch_keys_given(struct node_core *core, const struct watch *w, struct slice key, struct version version,
		      bool deleted)
{
	uint64_t key_hash = hash64_seeded(key, w->serial);
	if (!version_is_none(version))
		add_print(core, fingerprint(w, key_hash, version, deleted));
	if (!w->mark)
		set_known_absent(core, key_hash, deleted);
}

/** A watch that is behind meets many notes of a key that one read has dealt with. Without this it would fall further behind. */
static struct watch_newest *newest_of(const struct node_core *core, uint64_t key_hash)
{
	return &core->feed->watches.newest[key_hash % ARCHIVE_NEWEST_MAX];
}

static bool is_outdated(const struct node_core *core, uint64_t key_hash, struct version version)
{
	const struct watch_newest *newest = newest_of(core, key_hash);
	return newest->key_hash == key_hash && version_less(version, newest->version);
}

/* ---- dirty keys ---- */

static size_t dirty_size(const struct dirty *d)
{
	size_t copies = d->read == d->key ? 1 : 2;
	return sizeof *d + copies * (sizeof *d->key + d->key->size) + REPLICAS_DEFAULT * sizeof *d->tells;
}

static void dirty_free(struct node_core *core, struct dirty *d)
{
	struct watches *all = &core->feed->watches;
	KV_ASSERT(!key_read_is_running(&d->reader));
	ilist_remove(&d->link);
	hmap_remove(&all->dirty, &d->node);
	all->dirty_bytes -= dirty_size(d);
	d->watch->dirty_count--;
	blob_unref(d->key);
	blob_unref(d->read);
	free(d->tells);
	free(d);
}

/** Watches that nobody polls get half of the memory at most, and each watch can always go on with a few keys. */
bool watch_keys_have_room(const struct node_core *core, const struct watch *w)
{
	size_t budget = w->poll.open ? WATCH_DIRTY_BYTES : WATCH_DIRTY_BYTES / 2;
	return w->dirty_count < WATCH_DIRTY_MIN ||
	       (w->dirty_count < watch_dirty_max(w) && core->feed->watches.dirty_bytes < budget);
}

static struct dirty *find_dirty(const struct node_core *core, const struct watch *w, uint64_t hash,
				struct slice key)
{
	struct hmap_node *node = hmap_first_same(&core->feed->watches.dirty, hash);
	for (; node; node = hmap_next_same(node)) {
		struct dirty *d = container_of(node, struct dirty, node);
		if (d->watch == w && slice_equal(blob_slice(d->key), key))
			return d;
	}
	return NULL;
}

static void add_tell(struct dirty *d, node_id node, uint32_t from_core, const struct note *note)
{
	uint32_t at = 0;
	while (at < d->count && (d->tells[at].node != node || d->tells[at].core != from_core))
		at++;
	if (at == d->count) {
		d->tells = xrealloc(d->tells, ++d->count * sizeof *d->tells);
		d->tells[at] = (struct tell){
			.stamp = note->stamp, .first = note->version, .node = node, .core = (uint8_t)from_core};
	}
	struct tell *t = &d->tells[at];
	t->stamp = MIN(t->stamp, note->stamp);
	t->next_stamp = t->next_stamp ? MIN(t->next_stamp, note->stamp) : note->stamp;
	if (version_at_most(t->version, note->version)) {
		t->version = note->version;
		t->flags = note->flags;
	}
}

bool watch_keys_add(struct node_core *core, struct watch *w, node_id node, uint32_t from_core,
		    const struct note *note, struct blob **key)
{
	struct watches *all = &core->feed->watches;
	bool watched =
		w->one_key ? slice_equal(note->key, watch_prefix(w)) : key_has_prefix(note->key, watch_prefix(w));
	uint32_t bucket;
	struct slice read = note_key(w->follow->bucket, note->key, &bucket);
	if (!watched || read.size == 0 || read.size > KEY_SIZE_MAX || note->stamp <= w->nodes[node].position)
		return true;
	watch_nodes_noted(w, node, from_core, note->stamp);
	uint64_t hash = hash64_seeded(note->key, w->serial);
	if (was_given(core, w, hash, note->version, note->flags & NOTE_DELETED) ||
	    (w->mark && is_outdated(core, hash, note->version)))
		return true;
	struct dirty *d = find_dirty(core, w, hash, note->key);
	if (!d) {
		if (!watch_keys_have_room(core, w) || COVER_IF(BUGGIFY(core, watch_full), watch_overflows))
			return false;
		*key = *key ? *key : blob_new(note->key);
		KV_ASSERT(*key);
		d = xmalloc(sizeof *d);
		*d = (struct dirty){.watch = w, .key = blob_ref(*key), .bucket = bucket};
		d->read = w->mark ? blob_new(read) : blob_ref(*key);
		KV_ASSERT(d->read);
		hmap_add(&all->dirty, &d->node, hash);
		ilist_push_back(&w->waiting, &d->link);
		all->dirty_bytes += dirty_size(d);
		w->dirty_count++;
		watch_make_due(core, w);
	}
	add_tell(d, node, from_core, note);
	if (!(note->flags & NOTE_WAS_ABSENT))
		d->valued = version_max(d->valued, note->version);
	if (d->doubt_us != 0) {
		d->rest_us = 0; /* this note may end the doubt */
		watch_make_due(core, w);
	}
	return true;
}

static void stop_reading(struct dirty *d)
{
	key_read_cancel(&d->reader);
	ilist_remove(&d->link);
	ilist_push_back(&d->watch->waiting, &d->link);
	d->watch->reading_count--;
}

void watch_keys_stop(struct watch *w)
{
	for (struct ilink *link; (link = ilist_first(&w->reading));)
		stop_reading(container_of(link, struct dirty, link));
}

void watch_keys_clear(struct node_core *core, struct watch *w)
{
	watch_keys_stop(w);
	for (struct ilink *link; (link = ilist_first(&w->waiting));)
		dirty_free(core, container_of(link, struct dirty, link));
}

static void hold_back(const struct ilist *keys, hlc_t *positions)
{
	for (struct ilink *link = ilist_first(keys); link; link = ilist_next(keys, link)) {
		const struct dirty *d = container_of(link, struct dirty, link);
		for (uint32_t i = 0; i < d->count; i++)
			positions[d->tells[i].node] = MIN(positions[d->tells[i].node], d->tells[i].stamp - 1);
	}
}

void watch_keys_hold_back(const struct watch *w, hlc_t *positions)
{
	if (MUTANT(feedcursor))
		return;
	hold_back(&w->waiting, positions);
	hold_back(&w->reading, positions);
}

static void hold_back_cores(const struct watch *w, const struct ilist *keys, hlc_t *positions)
{
	for (struct ilink *link = ilist_first(keys); link; link = ilist_next(keys, link)) {
		const struct dirty *d = container_of(link, struct dirty, link);
		for (const struct tell *t = d->tells; t != d->tells + d->count; t++) {
			const struct watch_core *c = watch_find_core(w, t->node, t->core);
			if (c)
				positions[c - w->cores] = MIN(positions[c - w->cores], t->stamp - 1);
		}
	}
}

void watch_keys_hold_back_cores(const struct watch *w, hlc_t *positions)
{
	KV_ASSERT(w->core_count <= CURSOR_AHEAD_MAX);
	hold_back_cores(w, &w->waiting, positions);
	hold_back_cores(w, &w->reading, positions);
}

/* ---- reading ---- */

/** A node that has left the key's replicas has handed its record over, and they have noted it. */
static bool is_replica(const struct node_core *core, const struct dirty *d, const struct tell *t)
{
	struct row row = core_locate(core, blob_slice(d->read)).row;
	return row_position(&row, t->node) >= 0 && d->watch->follow->nodes[t->node].count > 0;
}

static bool can_read(const struct node_core *core, const struct dirty *d, const struct tell *t)
{
	return !t->failed && detector_is_reachable(core, t->node) && is_replica(core, d, t);
}

/** True if T is dealt with by RESULT, or no longer this key's business. */
static bool settle(struct node_core *core, struct dirty *d, struct tell *t, const struct key_result *result)
{
	if (version_at_most(t->version, result->version) || MUTANT(feedearly))
		return true;
	if (t->node == d->via) {
		t->stamp = t->next_stamp;
		archive_mark_void(d->watch, t->node);
		if (t->stamp == 0)
			watch_late_void(d->watch, t->node, t->version);
		return t->stamp == 0;
	}
	if (t->next_stamp != 0 || can_read(core, d, t))
		return false;
	if (COVER_IF(is_replica(core, d, t), watch_defers))
		watch_nodes_defer(core, d->watch, t->node, t->core, t->stamp, FEED_REST_US);
	else
		watch_late_void(d->watch, t->node, t->version);
	return true;
}

static bool has_one_teller(const struct dirty *d)
{
	KV_ASSERT(d->count > 0);
	for (uint32_t i = 1; i < d->count; i++) {
		if (d->tells[i].node != d->tells[0].node)
			return false;
	}
	return true;
}

/**
 * True if a quorum has had no value from the key's first note up to VERSION. A value that the client has seen was on a quorum too, so one of
 * these replicas has noted its end before, and that note has made its event.
 */
static bool quorum_had_no_value(const struct node_core *core, const struct dirty *d, struct version version)
{
	KV_ASSERT(version_is_none(d->valued) && d->count > 0);
	const struct row row = core_locate(core, blob_slice(d->read)).row;

	/* A new replica does not note what it copies, so it cannot speak for the time before its first note. */
	struct version first = d->tells[0].first;
	for (const struct tell *t = d->tells; t != d->tells + d->count; t++) {
		if (version_less(t->first, first))
			first = t->first;
	}

	uint32_t witnesses = 0;
	for (const struct tell *t = d->tells; t != d->tells + d->count; t++) {
		int position = row_position(&row, t->node);
		bool covers_all = version_equal(t->first, first) && version_at_most(version, t->version);
		if (position >= 0 && covers_all && watch_nodes_has_all_notes(d->watch, t->node))
			witnesses |= 1u << position;
	}
	return row_majority(&row, witnesses);
}

enum key_news { KEY_CHANGED, KEY_STAYED_ABSENT, KEY_IN_DOUBT };

static enum key_news news_of(const struct node_core *core, const struct dirty *d, const struct key_result *result)
{
	/* The archive keeps every tombstone. */
	if (d->watch->mark)
		return KEY_CHANGED;

	if (!version_is_none(d->valued) || result->status != KV_NOT_FOUND || result->expired)
		return KEY_CHANGED;

	if (find_print(core, print_of_absence(d->node.hash)) || quorum_had_no_value(core, d, result->version))
		return KEY_STAYED_ABSENT;

	/* A needless event is better than a missing one. */
	if (d->doubt_us != 0 && core->now.mono_us >= d->doubt_us)
		return KEY_CHANGED;

	return KEY_IN_DOUBT;
}

/** False if the key has to be read again: the page has no room, or other notes are awaited. */
static bool deliver(struct node_core *core, struct dirty *d, const struct key_result *result)
{
	struct watch *w = d->watch;
	bool deleted = result->status == KV_NOT_FOUND, expired = result->expired;
	if (was_given(core, w, d->node.hash, result->version, deleted))
		return true;

	enum key_news news = news_of(core, d, result);
	if (COVER_IF(news == KEY_STAYED_ABSENT, watch_stays_absent)) {
		set_known_absent(core, d->node.hash, true);
		return true;
	}

	if (has_one_teller(d) &&
	    watch_late_skips(core, w, blob_slice(d->key), d->tells[0].node, d->tells[0].stamp, result))
		return true;

	if (news == KEY_IN_DOUBT) {
		if (d->doubt_us == 0)
			d->doubt_us = core->now.mono_us + distance_allow_us(core, WATCH_DOUBT_US, 2);
		d->rest_us = d->doubt_us;
		return false;
	}

	struct blob *value = w->poll.keys_only ? NULL : result->value;
	if (!watch_reply_fits(w, 1, d->key->size + blob_slice(value).size)) {
		w->poll.full = true;
		w->window = MAX(w->poll.count, 1u);
		return false;
	}
	for (uint32_t i = 0; i < d->count; i++)
		expired |= d->tells[i].flags & NOTE_EXPIRED && version_equal(d->tells[i].version, result->version);
	enum watch_event gone = expired ? WATCH_EXPIRE : WATCH_DELETE;
	watch_reply_add(core, w,
			(struct reply_event){.type = deleted ? gone : WATCH_PUT,
					     .version = result->version,
					     .key = d->key,
					     .value = value,
					     .value_hash = result->value_hash,
					     .fence = result->fence,
					     .value_type = result->type,
					     .expires_ms = result->expires_ms});
	if (!w->poll.full && w->poll.count >= w->window)
		w->window = MIN(w->window * 2, w->mark ? ARCHIVE_WINDOW_MAX : WATCH_WINDOW_MAX);
	return true;
}

static void on_read(struct node_core *core, struct key_reader *reader, const struct key_result *result)
{
	struct dirty *d = container_of(reader, struct dirty, reader);
	stop_reading(d);
	watch_make_due(core, d->watch);
	d->was_read = true;
	if (d->watch->mark && core_is_dropped(core, d->bucket)) {
		dirty_free(core, d);
		return;
	}
	if (!key_result_is_known(result)) {
		for (uint32_t i = 0; i < d->count; i++)
			d->tells[i].failed |= d->tells[i].node == d->via;
		d->rest_us = core->now.mono_us + (d->rest_us ? FEED_REST_US : 0);
		return;
	}
	d->rest_us = 0;
	if (!deliver(core, d, result))
		return;
	if (d->watch->mark)
		*newest_of(core, d->node.hash) = (struct watch_newest){d->node.hash, result->version};
	uint16_t kept = 0;
	for (uint32_t i = 0; i < d->count; i++) {
		if (!settle(core, d, &d->tells[i], result))
			d->tells[kept++] = d->tells[i];
	}
	d->count = kept;
	d->doubt_us = 0;
	if (version_at_most(d->valued, result->version))
		d->valued = VERSION_NONE;
	if (kept == 0)
		dirty_free(core, d);
}

/** The node with the oldest note, so that none holds the cursor back for long. For the archive this node comes first, once. */
static node_id choose_via(struct node_core *core, const struct dirty *d)
{
	const struct tell *best = NULL;
	for (uint32_t i = 0; i < d->count; i++) {
		if (d->watch->mark && !d->was_read && d->tells[i].node == core->self &&
		    can_read(core, d, &d->tells[i]))
			return core->self;
		if ((!best || d->tells[i].stamp < best->stamp) && can_read(core, d, &d->tells[i]))
			best = &d->tells[i];
	}
	return best ? best->node : key_read_replica(core, blob_slice(d->read), d->rest_us != 0);
}

/** A watch keeps some keys that wait for their quorum, because their notes may be deleted meanwhile. More would crowd out the others. */
static void park_if_crowded(struct node_core *core, struct dirty *d)
{
	struct watch *w = d->watch;
	if (w->dirty_count <= WATCH_STUCK_MAX && watch_keys_have_room(core, w))
		return;
	for (const struct tell *t = d->tells; t != d->tells + d->count; t++) {
		if (!watch_nodes_can_park(w, t->node, t->core))
			return;
	}

	for (const struct tell *t = d->tells; t != d->tells + d->count; t++)
		watch_nodes_park(w, t->node, t->core, t->stamp);
	dirty_free(core, d);
}

/** A read of such a key would fail, and take the place of one that works. */
static bool is_stuck(const struct node_core *core, const struct dirty *d)
{
	const struct slice key = blob_slice(d->read);
	return !follow_hears_quorum(core, d->watch->follow, key) &&
	       !isolation_has_quorum(core, core_locate(core, key).partition);
}

void watch_keys_read(struct node_core *core, struct watch *w)
{
	uint32_t window = MIN(w->window, w->poll.limit);
	for (struct ilink *link = ilist_first(&w->waiting), *next; link && w->reading_count < window; link = next) {
		next = ilist_next(&w->waiting, link);
		struct dirty *d = container_of(link, struct dirty, link);
		if (core->feed->reads.count >= FEED_READS_MAX) {
			watch_wake_at(w, core->now.mono_us + TICK_US);
			return;
		}
		if (!w->mark && is_stuck(core, d)) {
			watch_wake_at(w, core->now.mono_us + FEED_JUDGE_US);
			park_if_crowded(core, d);
			continue;
		}
		d->via = d->rest_us <= core->now.mono_us ? choose_via(core, d) : NODE_NONE;
		if (d->via == NODE_NONE) {
			watch_wake_at(w, core->now.mono_us + FEED_REST_US);
			continue;
		}
		for (uint32_t i = 0; i < d->count; i++)
			d->tells[i].next_stamp = 0;
		ilist_remove(link);
		ilist_push_back(&w->reading, link);
		w->reading_count++;
		d->reader.thrifty = w->mark != NULL;
		key_read(core, &d->reader, d->bucket, d->read, d->via, on_read);
	}
}
