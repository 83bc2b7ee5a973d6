/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/bucket/census.h"

#include "replication/core/actions.h"
#include "replication/core/core.h"
#include "replication/index/expired_bytes.h"
#include "replication/peers/detector.h"
#include "replication/peers/reply_clock.h"
#include "replication/tree/tree.h"

enum { ENTRIES_PER_US = 10 }; /* sums are reused for some ten times as long as it took to add them up */

_Static_assert(SHARDS_MAX <= 64, "a core is a bit of a uint64_t");

/* ---- sums ---- */

static void sums_release(struct usage_sums *s)
{
	free(s->rows);
	*s = (struct usage_sums){0};
}

void census_release(struct node_core *core)
{
	sums_release(&core->census->own);
	sums_release(&core->census->sums);
	sums_release(&core->census->unlanded);
}

/** Replaces S with a zeroed row for each bucket that is to be counted. */
static void sums_begin(struct usage_sums *s, const struct catalog *c, bool quotas_only)
{
	sums_release(s);
	s->rows = xcalloc(c->bucket_count + CENSUS_NUMBERED_END, sizeof *s->rows);
	bool numbered = !quotas_only && c->bucket_count + CENSUS_NUMBERED_END <= BUCKETS_MAX;
	for (; numbered && s->count < CENSUS_NUMBERED_END; s->count++)
		s->rows[s->count].bucket = s->count;
	for (uint32_t i = 0; i < c->bucket_count; i++) {
		const struct catalog_bucket *bucket = catalog_bucket_in_order(c, i);
		if (quotas_only ? bucket->policy.quota_bytes != 0
				: !numbered || bucket->number >= CENSUS_NUMBERED_END)
			s->rows[s->count++].bucket = bucket->number;
	}
}

/** Adds ROW if its bucket is counted. Rows come in order of number; *AT, 0 at first, is how far they have come. */
static void sums_add(struct usage_sums *s, uint32_t *at, const struct usage_row *row)
{
	while (*at < s->count && s->rows[*at].bucket < row->bucket)
		++*at;
	if (*at == s->count || s->rows[*at].bucket != row->bucket)
		return;
	s->rows[*at].keys += row->keys;
	s->rows[*at].bytes += row->bytes;
}

static void sums_add_encoded(struct usage_sums *s, struct slice rows)
{
	struct reader in = reader_of(rows);
	struct usage_row row;
	for (uint32_t at = 0; usage_row_take(&in, &row);)
		sums_add(s, &at, &row);
}

static struct slice sums_encode(struct node_core *core, const struct usage_sums *s, bool named_only)
{
	KV_ASSERT(s->count <= BUCKETS_MAX);
	uint8_t *bytes = actions_alloc(core->out, (size_t)s->count * USAGE_ROW_SIZE + 1);
	size_t size = 0;
	for (uint32_t i = 0; i < s->count; i++) {
		uint32_t bucket = s->rows[i].bucket;
		if (s->rows[i].bytes == 0 ||
		    (named_only && bucket < CENSUS_NUMBERED_END && !catalog_bucket_numbered(core->catalog, bucket)))
			continue;
		usage_row_put(bytes + size, &s->rows[i]);
		size += USAGE_ROW_SIZE;
	}
	return slice_of(bytes, size);
}

/** Fills S from this core's partitions. Returns the number of entries that it read. */
static uint64_t count_own(const struct node_core *core, bool quotas_only, struct usage_sums *s)
{
	uint64_t read = 0;
	sums_begin(s, core->catalog, quotas_only);
	for (uint32_t p = core->config.shard; p < core->map->desc.partitions; p += core->config.shard_count) {
		const struct tree_usage *u = tree_usage_of(core, (uint16_t)p);
		if (!u || !core_holds_whole(core, (uint16_t)p))
			continue;
		s->partitions++;
		read += u->count + 1;
		for (uint32_t i = 0, at = 0; i < u->count && at < s->count; i++) {
			const struct usage_entry *e = &u->entries[i];
			uint64_t expired = MIN(expired_bytes_of(core, (uint16_t)p, e->bucket), e->bytes);
			sums_add(s, &at, &(struct usage_row){e->bucket, e->keys, e->bytes - expired});
		}
	}
	return read;
}

const struct usage_sums *census_own(struct node_core *core)
{
	struct census *c = core->census;
	KV_ASSERT(core->map && core->catalog);
	if (core->now.mono_us >= c->own_until_us)
		c->own_until_us =
			core->now.mono_us + count_own(core, /* quotas_only= */ true, &c->own) / ENTRIES_PER_US;
	return &c->own;
}

static struct slice encode_own_unlanded(struct node_core *core)
{
	if (!core->catalog || core->unlanded.entries.size == 0)
		return slice_of(NULL, 0);

	CLEANUP(sums_release) struct usage_sums s = {0};
	sums_begin(&s, core->catalog, /* quotas_only= */ true);
	for (uint32_t i = 0; i < s.count; i++)
		s.rows[i].bytes = (uint64_t)tally_get(&core->unlanded, s.rows[i].bucket);
	return sums_encode(core, &s, /* named_only= */ false);
}

/* ---- messages ---- */

static struct msg *message(struct node_core *core, uint64_t id, bool reply, uint32_t to_core)
{
	struct msg *m = core_msg(core, OP_CENSUS, id, reply);
	m->shard = to_core;
	m->usage.core = core->config.shard;
	return m;
}

static void send_to(struct node_core *core, node_id node, struct msg *m)
{
	if (node != core->self || m->shard == core->config.shard) {
		core_send(core, node, m);
		return;
	}
	struct action *to_other_core = actions_add(core->out, ACT_SEND);
	to_other_core->send.to = node;
	to_other_core->send.msg = m;
}

static void answer_sums(struct node_core *core, node_id from, const struct msg *asked)
{
	struct msg *m = message(core, asked->id, /* reply= */ true, asked->usage.core);
	CLEANUP(sums_release) struct usage_sums all = {0};
	const struct usage_sums *sums = &all;
	if (core->catalog && asked->usage.quotas_only)
		sums = census_own(core);
	else if (core->catalog)
		count_own(core, /* quotas_only= */ false, &all);
	m->usage.partitions = sums->partitions;
	m->usage.rows = sums_encode(core, sums, /* named_only= */ false);
	m->usage.unlanded = encode_own_unlanded(core);
	send_to(core, from, m);
}

void census_ask_total(struct node_core *core)
{
	struct msg *m = message(core, core_next_id(core), /* reply= */ false, 0);
	m->usage.total = true;
	send_to(core, core->self, m);
}

/* ---- rounds ---- */

static uint32_t cores_to_ask(const struct node_core *core, node_id node)
{
	const struct peer *p = &core->detector->peers[node];
	if (node == core->self)
		return core->config.shard_count;
	return p->known && p->state != PEER_DOWN ? MIN(p->shards, SHARDS_MAX) : 0;
}

static void begin_round(struct node_core *core)
{
	struct census *c = core->census;
	KV_ASSERT(core->config.shard == 0 && c->id == 0);
	bool quotas_only = c->waiting.client_count == 0;
	c->served = c->waiting;
	c->waiting.cores = c->waiting.client_count = 0;
	c->id = core_next_id(core);
	c->missing_count = 0;
	memset(c->missing, 0, sizeof c->missing);
	sums_begin(&c->sums, core->catalog, quotas_only);
	sums_begin(&c->unlanded, core->catalog, /* quotas_only= */ true);
	for (node_id node = 0; node < core->map->desc.node_count; node++) {
		for (uint32_t i = 0; i < cores_to_ask(core, node); i++) {
			struct msg *m = message(core, c->id, /* reply= */ false, i);
			m->usage.quotas_only = quotas_only;
			send_to(core, node, m);
			c->missing[node] |= UINT64_C(1) << i;
			c->missing_count++;
		}
	}
	c->end_us = core->now.mono_us +
		    distance_allow_us(core, quotas_only ? CENSUS_TIMEOUT_US : CENSUS_CLIENT_TIMEOUT_US, 1);
	c->next_us = core->now.mono_us + c->missing_count * CENSUS_GAP_US;
}

/** SUM over the copies that were counted, as a total over the partitions. */
static uint64_t scale(uint64_t sum, uint32_t copies, uint32_t partitions)
{
	if (copies <= partitions)
		return sum;
	return sum / copies * partitions + (sum % copies * partitions + copies / 2) / copies;
}

static uint32_t copies_in_map(const struct node_core *core)
{
	uint32_t copies = 0;
	for (uint32_t p = 0; p < core->map->desc.partitions; p++)
		copies += (uint32_t)__builtin_popcount(cluster_map_row(core->map, (uint16_t)p).old);
	return copies;
}

static void end_round(struct node_core *core)
{
	struct census *c = core->census;
	struct usage_sums *s = &c->sums;
	KV_ASSERT(c->id != 0);
	for (uint32_t i = 0; i < s->count; i++) {
		s->rows[i].keys = scale(s->rows[i].keys, s->partitions, core->map->desc.partitions);
		s->rows[i].bytes = scale(s->rows[i].bytes, s->partitions, core->map->desc.partitions);
	}
	struct slice rows = sums_encode(core, s, /* named_only= */ true);
	struct slice unlanded = sums_encode(core, &c->unlanded, /* named_only= */ true);
	for (uint32_t i = 0; i < core->config.shard_count; i++) {
		if (!(c->served.cores & UINT64_C(1) << i))
			continue;
		struct msg *m = message(core, c->id, /* reply= */ true, i);
		m->usage.total = true;
		m->usage.rows = rows;
		m->usage.unlanded = unlanded;
		send_to(core, core->self, m);
	}
	bool estimated = c->served.client_count > 0 && s->partitions != copies_in_map(core);
	for (uint32_t i = 0; i < c->served.client_count; i++) {
		struct msg *m =
			core_msg(core, c->served.clients[i].opcode, c->served.clients[i].id, /* reply= */ true);
		m->usage = (struct msg_usage){.estimated = estimated, .rows = rows};
		if (m->opcode == OP_CENSUS)
			m->usage.rows = sums_encode(core, s, /* named_only= */ false);
		core_reply(core, c->served.clients[i].client, m);
	}
	c->id = 0;
}

void census_tick(struct node_core *core)
{
	struct census *c = core->census;
	if (c->id != 0 && (c->missing_count == 0 || core->now.mono_us >= c->end_us))
		end_round(core);
	bool wanted = c->waiting.cores != 0 || c->waiting.client_count > 0;
	if (c->id == 0 && wanted && core->catalog && core->now.mono_us >= c->next_us)
		begin_round(core);
}

static void take_sums(struct node_core *core, node_id from, const struct msg *m)
{
	struct census *c = core->census;
	uint64_t bit = UINT64_C(1) << m->usage.core;
	if (c->id == 0 || m->id != c->id || !(c->missing[from] & bit))
		return;
	c->missing[from] &= ~bit;
	c->missing_count--;
	c->sums.partitions += m->usage.partitions;
	sums_add_encoded(&c->sums, m->usage.rows);
	sums_add_encoded(&c->unlanded, m->usage.unlanded);
}

void census_message(struct node_core *core, node_id from, const struct msg *m)
{
	KV_ASSERT(m->opcode == OP_CENSUS && m->usage.core < SHARDS_MAX);
	if (m->reply)
		take_sums(core, from, m);
	else if (!m->usage.total)
		answer_sums(core, from, m);
	else if (from == core->self && core->config.shard == 0)
		core->census->waiting.cores |= UINT64_C(1) << m->usage.core;
	census_tick(core);
}

void census_asked(struct node_core *core, uint64_t client, const struct msg *m, usec_t arrived_us)
{
	struct census_askers *w = &core->census->waiting;
	KV_ASSERT(core->config.shard == 0);
	bool ready = core->map && core->catalog;
	/* Only named buckets have a usage. */
	bool unnamed = ready && m->opcode != OP_CENSUS && core->catalog->bucket_count == 0;
	if (ready && !unnamed && w->client_count < CENSUS_CLIENTS_MAX) {
		w->clients[w->client_count].client = client;
		w->clients[w->client_count].opcode = m->opcode;
		w->clients[w->client_count++].id = m->id;
		census_tick(core);
		return;
	}
	struct msg *reply = core_msg(core, m->opcode, m->id, /* reply= */ true);
	if (!unnamed) {
		reply->usage.status = ready ? KV_OVERLOADED : KV_NOT_READY;
		reply->usage.message = slice_str(ready ? "too many clients are waiting for the size of buckets"
						       : CATALOG_UNKNOWN_TEXT);
	}
	core_reply(core, client, reply);
}
