/* SPDX-License-Identifier: Apache-2.0 */
#include "server/redis/channels/channel_topics.h"

#include "base/hash.h"
#include "base/hmap.h"
#include "resp/resp_glob.h"
#include "server/redis/syntax/resp_limits.h"

_Static_assert(SHARDS_MAX <= 64, "a shard is a bit of a uint64_t");

struct topic {
	struct hmap_node node; /* while it has members */
	enum topic_kind kind;
	struct slice name;
	struct resp_glob *glob; /* of a pattern */
	uint32_t count;         /* members */
	uint32_t refs;          /* members and deliveries */
	uint64_t shards;        /* a bit for each that has members */
	struct ilist members[]; /* of each shard; the name follows */
};

struct topics {
	struct server *server;
	uint32_t shard_count;
	pthread_mutex_t mutex;
	struct hmap by_name[TOPIC_KINDS];
	uint32_t cost;          /* the sum of resp_glob_cost over the patterns */
	struct ilist members[]; /* of each shard, for its thread */
};

struct topics *topics_new(struct server *server)
{
	struct topics *t = xcalloc(1, sizeof *t + server->shard_count * sizeof t->members[0]);
	t->server = server;
	t->shard_count = server->shard_count;
	pthread_mutex_init(&t->mutex, NULL);
	for (uint32_t i = 0; i < t->shard_count; i++)
		ilist_init(&t->members[i]);
	return t;
}

void topics_free(struct topics *t)
{
	KV_ASSERT(topics_is_empty(t) && t->cost == 0);
	for (int kind = 0; kind < TOPIC_KINDS; kind++)
		hmap_release(&t->by_name[kind]);
	pthread_mutex_destroy(&t->mutex);
	free(t);
}

/* ---- Members ---- */

static struct topic *topic_of(struct hmap_node *node) { return container_of(node, struct topic, node); }

static struct topic *find(const struct topics *t, uint32_t kind, struct slice name)
{
	for (struct hmap_node *n = hmap_first_same(&t->by_name[kind], hash64(name)); n; n = hmap_next_same(n)) {
		if (slice_equal(topic_of(n)->name, name))
			return topic_of(n);
	}
	return NULL;
}

size_t topics_overhead(const struct topics *t)
{
	return sizeof(struct topic) + t->shard_count * sizeof(struct ilist);
}

static struct topic *add(struct topics *t, enum topic_kind kind, struct slice name)
{
	struct resp_glob *glob = kind == TOPIC_PATTERN ? resp_glob_new(name) : NULL;
	if (glob && t->cost + resp_glob_cost(glob) > RESP_PATTERNS_COST_MAX) {
		free(glob);
		return NULL;
	}
	struct topic *topic = xcalloc(1, topics_overhead(t) + name.size);
	topic->kind = kind;
	topic->name = slice_of(memcpy(&topic->members[t->shard_count], name.data, name.size), name.size);
	topic->glob = glob;
	for (uint32_t i = 0; i < t->shard_count; i++)
		ilist_init(&topic->members[i]);
	t->cost += glob ? resp_glob_cost(glob) : 0;
	hmap_add(&t->by_name[kind], &topic->node, hash64(name));
	return topic;
}

static void unref(struct topic *topic)
{
	KV_ASSERT(topic->refs > topic->count);
	if (--topic->refs > 0)
		return;
	free(topic->glob);
	free(topic);
}

bool topics_join(struct topics *t, struct shard *s, enum topic_kind kind, struct slice name,
		 const struct topic_events *events, struct topic_member *m)
{
	KV_ASSERT(!m->topic);
	pthread_mutex_lock(&t->mutex);
	struct topic *topic = find(t, kind, name);
	topic = topic ? topic : add(t, kind, name);
	if (topic) {
		*m = (struct topic_member){.topic = topic, .events = events};
		topic->count++;
		topic->refs++;
		topic->shards |= UINT64_C(1) << s->index;
		ilist_push_back(&topic->members[s->index], &m->in_topic);
		ilist_push_back(&t->members[s->index], &m->in_shard);
	}
	pthread_mutex_unlock(&t->mutex);
	return topic != NULL;
}

void topics_leave(struct topics *t, struct shard *s, struct topic_member *m)
{
	struct topic *topic = TAKE_PTR(m->topic);
	if (!topic)
		return;
	ilist_remove(&m->in_topic);
	ilist_remove(&m->in_shard);
	pthread_mutex_lock(&t->mutex);
	if (ilist_is_empty(&topic->members[s->index]))
		topic->shards &= ~(UINT64_C(1) << s->index);
	if (--topic->count == 0) {
		hmap_remove(&t->by_name[topic->kind], &topic->node);
		t->cost -= topic->glob ? resp_glob_cost(topic->glob) : 0;
	}
	unref(topic);
	pthread_mutex_unlock(&t->mutex);
}

size_t topics_of_kind(struct topics *t, enum topic_kind kind)
{
	pthread_mutex_lock(&t->mutex);
	size_t count = t->by_name[kind].count;
	pthread_mutex_unlock(&t->mutex);
	return count;
}

bool topics_is_empty(struct topics *t)
{
	size_t count = 0;
	for (enum topic_kind kind = 0; kind < TOPIC_KINDS; kind++)
		count += topics_of_kind(t, kind);
	return count == 0;
}

void topics_lose(struct topics *t, struct shard *s, const char *why)
{
	const struct ilist *list = &t->members[s->index];
	for (struct ilink *link = ilist_first(list); link; link = ilist_next(list, link)) {
		struct topic_member *m = container_of(link, struct topic_member, in_shard);
		m->events->lost(m, why);
	}
}

/* ---- Messages ---- */

/** The topics that a channel matches, with a reference to each. */
struct matches {
	struct topic **topics;
	size_t count, capacity;
	uint64_t members, shards;
};

static void keep(struct matches *found, struct topic *topic)
{
	if (found->count == found->capacity) {
		found->capacity = MAX(found->capacity * 2, (size_t)4);
		found->topics = xrealloc(found->topics, found->capacity * sizeof(struct topic *));
	}
	found->topics[found->count++] = topic;
	found->members += topic->count;
	found->shards |= topic->shards;
	topic->refs++;
}

static struct matches match(struct topics *t, const struct msg_channel *m)
{
	const struct hmap *patterns = &t->by_name[TOPIC_PATTERN];
	struct matches found = {0};
	pthread_mutex_lock(&t->mutex);
	struct topic *exact = m->kind == TOPIC_PATTERN ? NULL : find(t, m->kind, m->name);
	if (exact)
		keep(&found, exact);
	for (struct hmap_node *n = m->kind == TOPIC_CHANNEL ? hmap_first(patterns) : NULL; n;
	     n = hmap_next(patterns, n)) {
		if (resp_glob_match(topic_of(n)->glob, m->name))
			keep(&found, topic_of(n));
	}
	pthread_mutex_unlock(&t->mutex);
	return found;
}

static void release_matches(struct topics *t, struct matches *found)
{
	if (found->count == 0)
		return;
	pthread_mutex_lock(&t->mutex);
	for (size_t i = 0; i < found->count; i++)
		unref(found->topics[i]);
	pthread_mutex_unlock(&t->mutex);
	free(found->topics);
}

uint64_t topics_count(struct topics *t, const struct msg_channel *m)
{
	struct matches found = match(t, m);
	release_matches(t, &found);
	return found.members;
}

struct delivery_leg {
	struct loop_item item;
	struct topic_delivery *delivery;
	uint32_t shard;
};

/** A message on its way to the shards. It is freed when they have run, and the last subscriber has been sent it. */
struct topic_delivery {
	struct outq_share share;
	struct budget *budget;
	struct topics *table;
	struct matches matches;
	struct slice channel, message;
	size_t size; /* taken from limits.memory */
	_Atomic uint32_t legs_left;
	struct delivery_leg legs[]; /* the channel and the message follow */
};

static void run_leg(struct loop_item *item, bool live)
{
	const struct delivery_leg *leg = container_of(item, struct delivery_leg, item);
	struct topic_delivery *d = leg->delivery;
	for (size_t i = 0; live && i < d->matches.count; i++) {
		const struct ilist *list = &d->matches.topics[i]->members[leg->shard];
		for (struct ilink *link = ilist_first(list); link; link = ilist_next(list, link)) {
			struct topic_member *m = container_of(link, struct topic_member, in_topic);
			m->events->message(m, d->channel, d->message, &d->share);
		}
	}
	if (atomic_fetch_sub(&d->legs_left, 1) > 1)
		return;
	release_matches(d->table, &d->matches);
	outq_share_unref(&d->share);
}

static void delivery_free(struct outq_share *share)
{
	struct topic_delivery *d = container_of(share, struct topic_delivery, share);
	budget_refund(d->budget, BUDGET_MESSAGES, d->size);
	free(d);
}

static struct slice copy_to(uint8_t *at, struct slice bytes)
{
	return slice_of(bytes.size > 0 ? memcpy(at, bytes.data, bytes.size) : at, bytes.size);
}

uint64_t topics_deliver(struct topics *t, const struct msg_channel *m)
{
	struct matches found = match(t, m);
	uint32_t legs = (uint32_t)__builtin_popcountll(found.shards);
	size_t size =
		sizeof(struct topic_delivery) + legs * sizeof(struct delivery_leg) + m->name.size + m->value.size;
	if (legs == 0) {
		release_matches(t, &found);
		return 0;
	}

	struct topic_delivery *d = xmalloc(size);
	uint8_t *bytes = (uint8_t *)&d->legs[legs];
	d->table = t;
	d->matches = found;
	d->channel = copy_to(bytes, m->name);
	d->message = copy_to(bytes + m->name.size, m->value);
	d->share = (struct outq_share){.refs = 1, .free = delivery_free};
	d->budget = &t->server->budget;
	d->size = size + found.capacity * sizeof(struct topic *);
	budget_charge(d->budget, BUDGET_MESSAGES, d->size);
	atomic_init(&d->legs_left, legs);

	for (uint32_t i = 0; i < legs; i++, found.shards &= found.shards - 1) {
		uint32_t shard = (uint32_t)__builtin_ctzll(found.shards);
		d->legs[i] = (struct delivery_leg){.item.run = run_leg, .delivery = d, .shard = shard};
		loop_post(&t->server->shards[shard]->loop, &d->legs[i].item);
	}
	return found.members;
}

/* ---- Rows ---- */

void topic_row_put(struct buf *rows, struct slice name, uint32_t count)
{
	KV_ASSERT(name.size <= UINT16_MAX);
	buf_append_le16(rows, (uint16_t)name.size);
	buf_append_slice(rows, name);
	buf_append_le32(rows, count);
}

bool topic_row_take(struct reader *in, struct topic_row *ret)
{
	uint16_t size = reader_le16(in);
	const uint8_t *name = reader_take(in, size);
	uint32_t count = reader_le32(in);
	if (!in->failed)
		*ret = (struct topic_row){slice_of(name, size), count};
	return !in->failed;
}

bool topics_list(struct topics *t, const struct msg_channel *query, struct buf *rows)
{
	const struct hmap *map = &t->by_name[query->kind];
	size_t end = rows->size + RESP_TOPIC_ROWS_SIZE_MAX;
	bool by_pattern = query->value.size == 0 && query->name.size <= RESP_PATTERN_SIZE_MAX;
	CLEANUP(free_ptr) struct resp_glob *glob = by_pattern ? resp_glob_new(query->name) : NULL;
	struct reader in = reader_of(query->value);
	for (struct topic_row row; query->count != 0 && rows->size <= end && topic_row_take(&in, &row);)
		topic_row_put(
			rows, row.name,
			(uint32_t)topics_count(t, &(struct msg_channel){.kind = query->kind, .name = row.name}));
	pthread_mutex_lock(&t->mutex);
	for (struct topic_row row; rows->size <= end && topic_row_take(&in, &row);) {
		const struct topic *topic = find(t, query->kind, row.name);
		topic_row_put(rows, row.name, topic ? topic->count : 0);
	}
	for (struct hmap_node *n = glob ? hmap_first(map) : NULL; n && rows->size <= end; n = hmap_next(map, n)) {
		if (resp_glob_match(glob, topic_of(n)->name))
			topic_row_put(rows, topic_of(n)->name, topic_of(n)->count);
	}
	pthread_mutex_unlock(&t->mutex);
	return rows->size <= end;
}
