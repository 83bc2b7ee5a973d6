/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/feed/wait.h"

#include "base/advice.h"
#include "replication/core/actions.h"
#include "replication/core/room.h"
#include "replication/feed/feed.h"
#include "replication/model/intent.h"
#include "replication/peers/detector.h"
#include "replication/peers/reply_clock.h"

#define WAIT_GRID_US (WAIT_RECHECK_US / 8) /* rechecks fall on multiples of this, so that they form batches */

/** Who is answered: a client, or the core of another node. */
struct wait_origin {
	uint64_t client, id;
	node_id from;
	uint32_t shard;
};

/** Thousands of waits may be parked on one large value, which each has read by itself. They share one copy. */
struct wait_value {
	struct hmap_node node;
	struct blob *blob;
	uint32_t refs;
};

struct feed_wait {
	struct hmap_node node;
	struct core_timer timer;
	struct ilink due_link;
	struct key_reader reader;
	struct recheck recheck;
	struct core_call relay;
	struct wait_origin origin;
	uint32_t bucket;
	struct blob *key;
	struct version known;
	usec_t arrived_us, deadline_us;
	usec_t worked_us; /* start of the first read since one succeeded */
	usec_t read_us;   /* of the next read */
	bool changed;     /* the own copy, since the last read began */
	bool failed;      /* the last read */
	bool is_routine;  /* nothing but time calls for the next read, so a recheck may replace it */
	bool keys_only;   /* the value is left out */
	bool has_result;
	struct key_result result; /* of the last read that succeeded; owns its value */
	struct wait_value *value; /* which counts that value while the wait is parked; or NULL */
};

static const char crowded_text[] =
	"too many requests are waiting on this node; use another node, or raise limits.memory";

static size_t wait_size(size_t key_size) { return sizeof(struct feed_wait) + key_size; }

static void unshare_value(struct waits *all, struct feed_wait *w)
{
	struct wait_value *v = TAKE_PTR(w->value);
	if (!v || --v->refs > 0)
		return;

	all->bytes -= sizeof *v + v->blob->size;
	hmap_remove(&all->values, &v->node);
	blob_unref(v->blob);
	free(v);
}

static struct wait_value *find_value(const struct waits *all, const struct key_result *r)
{
	for (struct hmap_node *n = hmap_first_same(&all->values, r->value_hash); n; n = hmap_next_same(n)) {
		struct wait_value *v = container_of(n, struct wait_value, node);
		if (v->blob == r->value || slice_equal(blob_slice(v->blob), blob_slice(r->value)))
			return v;
	}
	return NULL;
}

/** False if there is no memory to park W with the value of its result. */
static bool share_value(struct node_core *core, struct feed_wait *w)
{
	struct waits *all = &core->feed->waits;
	struct key_result *r = &w->result;
	KV_ASSERT(!w->value);
	if (!r->value)
		return true;

	struct wait_value *v = find_value(all, r);
	if (!v && !core_has_room(core, USE_POLL, sizeof *v + r->value->size))
		return false;

	if (!v) {
		v = xmalloc(sizeof *v);
		*v = (struct wait_value){.blob = blob_ref(r->value)};
		hmap_add(&all->values, &v->node, r->value_hash);
		all->bytes += sizeof *v + v->blob->size;
	}

	v->refs++;
	w->value = v;
	blob_unref(r->value);
	r->value = blob_ref(v->blob);
	return true;
}

void waits_init(struct node_core *core) { ilist_init(&core->feed->waits.due); }

static void wait_free(struct node_core *core, struct feed_wait *w)
{
	struct waits *all = &core->feed->waits;
	hmap_remove(&all->by_key, &w->node);
	timer_cancel(core, &w->timer);
	if (ilink_is_linked(&w->due_link))
		ilist_remove(&w->due_link);
	key_read_cancel(&w->reader);
	recheck_cancel(&w->recheck);
	call_cancel(core, &w->relay);
	unshare_value(all, w);
	all->bytes -= wait_size(w->key->size);
	blob_unref(w->result.value);
	blob_unref(w->key);
	free(w);
	feed_update_hook(core);
}

/** Calls END, which frees it, for every wait. */
static void end_all(struct node_core *core, void (*end)(struct node_core *core, struct feed_wait *w))
{
	struct hmap *by_key = &core->feed->waits.by_key;
	for (struct hmap_node *node = hmap_first(by_key), *next; node; node = next) {
		next = hmap_next(by_key, node);
		end(core, container_of(node, struct feed_wait, node));
	}
	KV_ASSERT(by_key->count == 0);
}

void waits_release(struct node_core *core)
{
	end_all(core, wait_free);
	KV_ASSERT(core->feed->waits.bytes == 0);
	hmap_release(&core->feed->waits.by_key);
	hmap_release(&core->feed->waits.values);
}

static void reply(struct node_core *core, const struct wait_origin *to, const struct key_result *r,
		  const char *text)
{
	struct msg *m = core_msg(core, OP_WAIT, to->id, /* reply= */ true);
	m->shard = to->shard;
	m->result = (struct msg_result){.status = r->status,
					.message = slice_str(text),
					.version = r->version,
					.value = blob_slice(r->value),
					.value_hash = r->value_hash,
					.type = r->type,
					.expires_ms = r->expires_ms,
					.try_other = r->status == KV_UNAVAILABLE};
	core_lend_value(core, m, r->value);
	if (to->from == NODE_NONE)
		core_reply(core, to->client, m);
	else
		core_send_shard(core, to->from, to->shard, m);
}

static void finish(struct node_core *core, struct feed_wait *w)
{
	const char *text = NULL;
	enum kv_status status = feed_admit(core, w->bucket, &text);
	if (status == KV_OK && (!w->has_result || w->failed)) {
		status = KV_UNAVAILABLE;
		text = "not enough replicas of the key responded; " ADVICE_SILENT_REPLICAS;
	}
	reply(core, &w->origin, status == KV_OK ? &w->result : &(struct key_result){.status = status},
	      status == KV_OK ? "" : text);
	wait_free(core, w);
}

static void make_due(struct node_core *core, struct feed_wait *w)
{
	if (!ilink_is_linked(&w->due_link))
		ilist_push_back(&core->feed->waits.due, &w->due_link);
	core->feed_due = true;
}

static void on_timer(struct node_core *core, struct core_timer *timer)
{
	make_due(core, container_of(timer, struct feed_wait, timer));
}

/** Nobody waits for the deletion of a key that is absent. A deletion may have been purged with its version. */
static bool is_news(const struct feed_wait *w, const struct key_result *r)
{
	if (r->status == KV_NOT_FOUND && version_is_none(w->known))
		return false;
	bool flushed = r->type != VALUE_STRING && version_same_write(w->known, r->version);
	return (version_less(w->known, r->version) && !flushed) || version_is_none(r->version);
}

/** The next read is due after PAUSE_US, or when the value expires. */
static void rest(struct node_core *core, struct feed_wait *w, usec_t pause_us)
{
	if (!w->failed && w->result.expires_ms != 0) {
		uint64_t left_ms = w->result.expires_ms - MIN(w->result.expires_ms, hlc_ms(detector_time(core)));
		pause_us = MIN(pause_us, (left_ms + 1) * USEC_PER_MSEC);
	}
	w->is_routine = pause_us == WAIT_RECHECK_US;
	w->read_us = core->now.mono_us + pause_us;
	if (w->is_routine)
		w->read_us += WAIT_GRID_US - w->read_us % WAIT_GRID_US;
	make_due(core, w);
}

static void take_result(struct node_core *core, struct feed_wait *w, const struct key_result *r, usec_t pause_us)
{
	w->failed = !key_result_is_known(r);
	if (w->failed) {
		rest(core, w, FEED_REST_US);
		return;
	}

	unshare_value(&core->feed->waits, w);
	blob_unref(w->result.value);
	w->result = *r;
	w->result.value = r->value && !w->keys_only ? blob_ref(r->value) : NULL;
	w->has_result = true;

	if (is_news(w, r)) {
		finish(core, w);
	} else if (share_value(core, w)) {
		rest(core, w, pause_us);
	} else {
		reply(core, &w->origin, &(struct key_result){.status = KV_OVERLOADED}, crowded_text);
		wait_free(core, w);
	}
}

static void on_read(struct node_core *core, struct key_reader *reader, const struct key_result *result)
{
	take_result(core, container_of(reader, struct feed_wait, reader), result, WAIT_RECHECK_US);
}

static void on_rechecked(struct node_core *core, struct recheck *recheck, bool is_unchanged)
{
	rest(core, container_of(recheck, struct feed_wait, recheck), is_unchanged ? WAIT_RECHECK_US : 0);
}

static void on_relayed(struct node_core *core, struct core_call *call, const struct msg *m)
{
	struct key_result r = {.status = m ? m->result.status : KV_UNAVAILABLE};
	if (key_result_is_known(&r)) {
		r.version = m->result.version;
		r.value_hash = m->result.value_hash;
		r.type = m->result.type;
		r.expires_ms = m->result.expires_ms;
		r.value = blob_new(m->result.value);
		r.status = r.value ? r.status : KV_OVERLOADED;
	}
	take_result(core, container_of(call, struct feed_wait, relay), &r, 0);
	blob_unref(r.value);
}

static void relay(struct node_core *core, struct feed_wait *w, node_id to)
{
	usec_t wait_us = MIN(w->deadline_us - core->now.mono_us, WAIT_RECHECK_US);
	struct msg *m = core_msg(core, OP_WAIT, 0, /* reply= */ false);
	actions_hold(core->out, w->key);
	m->request = (struct msg_request){.bucket = w->bucket,
					  .key = blob_slice(w->key),
					  .has_expected = true,
					  .expected = w->known,
					  .deadline_ms = (uint32_t)MAX(wait_us / USEC_PER_MSEC, (usec_t)1),
					  .range.keys_only = w->keys_only,
					  .forwarded = true};
	call_start(core, &w->relay, to, 0, m, distance_allow_us(core, wait_us + FEED_RESEND_US, 2), on_relayed);
}

static void start_read(struct node_core *core, struct feed_wait *w)
{
	bool own = core_holds_whole(core, core_locate(core, blob_slice(w->key)).partition);
	if (own && w->is_routine && !w->changed &&
	    recheck_start(core, &w->recheck, w->bucket, blob_slice(w->key), w->result.version, on_rechecked))
		return;
	node_id via = own && !w->failed ? core->self : key_read_replica(core, blob_slice(w->key), w->failed);
	w->changed = w->is_routine = false;
	if (!w->failed)
		w->worked_us = core->now.mono_us;
	if (via == NODE_NONE || core->feed->reads.count >= FEED_READS_MAX) {
		w->failed |= via == NODE_NONE;
		w->read_us = core->now.mono_us + FEED_REST_US;
	} else if (own || w->origin.from != NODE_NONE || !w->has_result) {
		/* The first read is never relayed: a wait needs a result in case it ends early. */
		key_read(core, &w->reader, w->bucket, w->key, via, on_read);
		w->changed = !own && w->origin.from == NODE_NONE;
	} else {
		relay(core, w, via);
	}
}

static bool is_busy(const struct feed_wait *w)
{
	return key_read_is_running(&w->reader) || recheck_is_running(&w->recheck) || call_is_running(&w->relay);
}

static void advance(struct node_core *core, struct feed_wait *w)
{
	usec_t end_us = w->has_result
				? w->deadline_us
				: MAX(w->deadline_us, w->arrived_us + distance_allow_us(core, FEED_FIRST_US, 3));
	if (w->failed)
		end_us = MIN(end_us, w->worked_us + distance_allow_us(core, WATCH_IMPAIRED_US, 2));
	if (core->now.mono_us >= end_us) {
		finish(core, w);
		return;
	}
	if (w->changed)
		recheck_cancel(&w->recheck);
	if (!is_busy(w) && ((w->changed && !w->failed) || core->now.mono_us >= w->read_us))
		start_read(core, w);
	timer_set(core, &w->timer, is_busy(w) ? end_us : MIN(w->read_us, end_us), on_timer);
}

void wait_asked(struct node_core *core, uint64_t client, node_id from, const struct msg *m, usec_t arrived_us)
{
	struct waits *all = &core->feed->waits;
	const struct msg_request *r = &m->request;
	struct wait_origin origin = {.client = client, .id = m->id, .from = from, .shard = m->shard};
	const char *text = crowded_text;
	enum kv_status status = feed_admit(core, r->bucket, &text);
	if (status == KV_OK && txn_record_is(r->bucket, r->key)) {
		status = KV_REFUSED;
		text = FEED_RESERVED_TEXT;
	}

	bool has_room = all->by_key.count < WAITS_MAX && core_has_room(core, USE_POLL, wait_size(r->key.size));
	struct blob *key = status == KV_OK && has_room ? blob_new(r->key) : NULL;
	if (!key) {
		reply(core, &origin, &(struct key_result){.status = status == KV_OK ? KV_OVERLOADED : status},
		      text);
		return;
	}
	struct feed_wait *w = xmalloc(sizeof *w);
	*w = (struct feed_wait){.origin = origin,
				.bucket = r->bucket,
				.key = key,
				.known = r->expected,
				.keys_only = r->range.keys_only,
				.deadline_us = feed_deadline_us(r, arrived_us),
				.arrived_us = arrived_us};
	all->bytes += wait_size(key->size);
	hmap_add(&all->by_key, &w->node, hash64_seeded(r->key, r->bucket));
	feed_update_hook(core);
	make_due(core, w);
}

void waits_stored(struct node_core *core, uint32_t bucket, const struct note *note)
{
	struct hmap *by_key = &core->feed->waits.by_key;
	struct hmap_node *node = by_key->count ? hmap_first_same(by_key, hash64_seeded(note->key, bucket)) : NULL;
	for (; node; node = hmap_next_same(node)) {
		struct feed_wait *w = container_of(node, struct feed_wait, node);
		if (w->bucket != bucket || !slice_equal(blob_slice(w->key), note->key))
			continue;
		w->changed = true;
		make_due(core, w);
	}
}

void waits_run(struct node_core *core)
{
	for (struct ilink *link; (link = ilist_pop_front(&core->feed->waits.due));)
		advance(core, container_of(link, struct feed_wait, due_link));
}

void waits_answer_all(struct node_core *core) { end_all(core, finish); }
