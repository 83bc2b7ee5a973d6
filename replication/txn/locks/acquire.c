/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/txn/locks/acquire.h"

#include "base/advice.h"
#include "base/mutant.h"
#include "replication/core/room.h"
#include "replication/op/op.h"
#include "replication/peers/nearest.h"
#include "replication/txn/locks/fanout.h"
#include "replication/txn/locks/locks.h"

/* Versions that follow each other without a gap would pass for the writes of one ballot (record_combined_count). */
enum { VERSION_GAP = 2 };

enum key_stage { KEY_ASKING, KEY_DIFFERS, KEY_HELD };

/** The bits are positions in its replica set. */
struct acquired_key {
	struct key_claim claim;
	enum key_stage stage;
	uint32_t pending; /* have a request that is not answered */
	uint32_t waiting; /* have said that this request waits for a rival */
	uint32_t granted;
	uint32_t refused;
	uint32_t repeated;        /* were asked again because they were behind */
	enum lock_answer refusal; /* the most telling one */

	/* The highest copy so far. */
	struct version ver;
	uint64_t fence;
	uint64_t lapse_ms;
	uint32_t base_at, base_size; /* in `bases` */
	uint32_t value_size;
	bool has_intent;
	bool lacks_value;
	bool is_counted;      /* its value is part of left_out_size */
	struct version floor; /* the highest drop floor */
};

struct renewal {
	struct txn_call call;
	struct acquire *acquire;
};

struct acquire {
	struct lock_order *order;
	struct fanout fanout;
	struct core_timer timer;
	usec_t began_us, check_us;
	uint64_t epoch;                /* of the map at the last check */
	bool has_waited;               /* for a rival */
	usec_t noticed_us;             /* when a replica last said so */
	uint32_t counts[KEY_HELD + 1]; /* of the keys at each stage */
	hlc_t promised;                /* the highest that any key's replicas have promised or stored */
	hlc_t reached;                 /* the lowest of their clocks */
	size_t left_out_size;          /* of the values that are asked for again */

	/* What a key has run into. It ends the attempt before anything else is sent. */
	enum lock_outcome outcome;
	enum kv_status status; /* KV_OK: nothing */
	const char *text;

	struct buf bases;
	struct txn_window window;
	struct renewal *renewals; /* one for each key that differs; NULL until then */
	uint32_t renewing;
	struct acquired_key keys[];
};

static timer_fn on_check;
static call_fn on_reply;

/* ---- the end ---- */

void acquire_cancel(struct node_core *core, struct acquire *a)
{
	timer_cancel(core, &a->timer);
	for (struct fanout_target *target = NULL; (target = fanout_next_sent(&a->fanout, target));)
		call_cancel(core, &target->call);

	for (uint32_t i = 0; a->renewals && i < a->counts[KEY_DIFFERS]; i++)
		txn_call_cancel(core, &a->renewals[i].call);
}

static void release_locks(struct node_core *core, struct acquire *a)
{
	for (struct fanout_target *target = NULL; (target = fanout_next_sent(&a->fanout, target));) {
		struct blob *value =
			fanout_encode(target, (struct lock_head){.flags = LOCK_ABORTED}, slice_of(NULL, 0));
		fanout_send(core, target, OP_APPLY, core_next_id(core), value, /* time_us= */ 0);
		blob_unref(value);
	}
	fanout_release(core, &a->fanout);
}

void acquire_abort(struct node_core *core, struct acquire *a)
{
	acquire_cancel(core, a);
	release_locks(core, a);
}

void acquire_free(struct node_core *core, struct acquire *a)
{
	if (!a)
		return;

	acquire_cancel(core, a);
	fanout_release(core, &a->fanout);
	txn_window_release(core, &a->window);
	free(a->renewals);
	buf_release(&a->bases);
	free(a);
}

const struct key_claim *acquire_claim(const struct acquire *a, uint32_t index)
{
	KV_ASSERT(a->keys[index].stage == KEY_HELD);
	return &a->keys[index].claim;
}

struct slice acquire_base(const struct acquire *a, uint32_t index)
{
	const struct acquired_key *key = &a->keys[index];
	return key->base_size > 0 ? slice_of(a->bases.data + key->base_at, key->base_size) : slice_of(NULL, 0);
}

bool acquire_is_blocked(const struct node_core *core, const struct acquire *a)
{
	if (core->now.mono_us < a->noticed_us + LOCK_BLOCKED_US / 2)
		return false;

	for (uint32_t i = 0; i < a->order->keys->key_count; i++) {
		if (a->keys[i].stage == KEY_ASKING && a->keys[i].waiting != 0)
			return true;
	}
	return false;
}

/** The caller may free A. */
static void finish(struct node_core *core, struct acquire *a, enum lock_outcome outcome, enum kv_status status,
		   struct slice text)
{
	acquire_cancel(core, a);
	a->order->done(core, a->order, outcome, status, text);
}

static void note_failure(struct acquire *a, enum lock_outcome outcome, enum kv_status status, const char *text)
{
	KV_ASSERT(status != KV_OK);
	if (a->status != KV_OK && a->outcome >= outcome)
		return;

	a->outcome = outcome;
	a->status = status;
	a->text = text;
}

/** TIME_MS is 0 for never. */
static bool has_come(uint64_t time_ms, struct version at) { return time_ms != 0 && time_ms <= hlc_ms(at.hlc); }

/** Gives each key its next version and the base of its write. */
static void hold_keys(struct node_core *core, struct acquire *a)
{
	const struct lock_order *order = a->order;
	hlc_t above = MUTANT(locklow) ? 0 : MAX(a->promised, order->bound) + VERSION_GAP;
	const struct version next =
		version_of_node(MAX(above, MAX(order->name.attempt.hlc, a->reached)), core->self);
	core_observe(core, next.hlc);

	for (uint32_t i = 0; i < order->keys->key_count; i++) {
		const struct acquired_key *found = &a->keys[i];
		struct step_key *key = &order->keys->keys[i];
		key->lock = (struct step_lock){.ballot = next,
					       .base = found->ver,
					       .is_first = version_is_none(found->ver),
					       .keeps_life = core_merges(core, key->bucket)};
		if (key->lock.is_first)
			key->lock.base = found->floor;

		/* A later operation on a slower clock must not find the value alive, so the attempt writes its tombstone. */
		bool has_expired =
			key->now.exists && (has_come(key->now.expires_ms, next) || has_come(found->lapse_ms, next));
		if (COVER_IF(has_expired, lock_finds_expired)) {
			key->lock.expiry = version_of_expiry(key->now.version);
			steps_forget_key(core, order->keys, key);
			key->now = (struct key_value){.version = key->lock.expiry, .fence = found->fence};
		}

		key->now.next = next;
		lock_order_note(core, key, found->value_size);
	}

	if (!a->has_waited)
		core->locks->round_us = (7 * core->locks->round_us + (core->now.mono_us - a->began_us)) / 8;
	finish(core, a, LOCKS_HELD, KV_OK, slice_str(""));
}

/** A promise may be dated ahead (op/paxos/fairness.h). No clock may take that lead over, so the keys wait for their version's time. */
static void hold_keys_when_due(struct node_core *core, struct core_timer *timer)
{
	struct acquire *a = container_of(timer, struct acquire, timer);
	usec_t wait_us = a->promised > core_clock(core)
				 ? (a->promised - core_clock(core)) * USEC_PER_MSEC / HLC_UNITS_PER_MS + 1
				 : 0;

	if (wait_us == 0) {
		hold_keys(core, a);
	} else if (core->now.mono_us + wait_us >= a->order->deadline_us) {
		finish(core, a, LOCKS_FAILED, KV_DEADLINE, slice_str(TXN_LATE_TEXT));
	} else {
		acquire_cancel(core, a);
		timer_set(core, timer, core->now.mono_us + wait_us, hold_keys_when_due);
	}
}

/* ---- copies that differ ---- */

static void on_renewed(struct node_core *core, struct txn_call *call, const struct msg_result *result)
{
	struct acquire *a = container_of(call, struct renewal, call)->acquire;

	if (result->status != KV_OK)
		finish(core, a, LOCKS_FAILED, result->status, result->message);
	else if (--a->renewing == 0)
		finish(core, a, LOCKS_RENEWED, KV_CONFLICT, slice_str(TXN_PREEMPTED_TEXT));
}

static void renew_keys(struct node_core *core, struct acquire *a)
{
	const struct lock_order *order = a->order;
	struct rewrite renew = {.kind = REWRITE_RENEW, .name = order->name};
	acquire_cancel(core, a);

	/* The holder of an intent needs a ballot to end it, which this attempt's locks would refuse. */
	for (uint32_t i = 0; i < order->keys->key_count && !version_is_none(renew.name.attempt); i++) {
		if (COVER_IF(a->keys[i].has_intent, lock_meets_intent)) {
			release_locks(core, a);
			renew.name.attempt = VERSION_NONE;
		}
	}

	COVER(lock_renews_key);
	a->renewals = xcalloc(a->counts[KEY_DIFFERS], sizeof *a->renewals);
	for (uint32_t i = 0; i < order->keys->key_count; i++) {
		if (a->keys[i].stage != KEY_DIFFERS)
			continue;

		const struct step_key *key = &order->keys->keys[i];
		struct renewal *renewal = &a->renewals[a->renewing++];
		*renewal = (struct renewal){.call = {.window = &a->window, .stored_size = a->keys[i].value_size},
					    .acquire = a};
		txn_call_key(core, &renewal->call, key->bucket, key->key, &renew, order->deadline_us, on_renewed);
	}
	KV_ASSERT(a->renewing == a->counts[KEY_DIFFERS]);
}

/* ---- asking ---- */

static void set_stage(struct acquire *a, struct acquired_key *key, enum key_stage stage)
{
	a->counts[key->stage]--;
	a->counts[stage]++;
	key->stage = stage;
}

/** Asks the replicas in BITS for the key at INDEX, and those in GIVERS for its value too. One history is enough, unless copies differ. */
static void ask(struct node_core *core, struct acquire *a, uint32_t index, const struct row *row, uint32_t bits,
		uint32_t givers)
{
	const struct step_key *step = &a->order->keys->keys[index];
	struct acquired_key *key = &a->keys[index];

	for (uint32_t i = 0; i < row->count; i++) {
		if (!(bits & 1u << i))
			continue;

		struct fanout_target *target =
			fanout_add(core, &a->fanout, index, step->part, key->claim.partition, row, i);
		const struct lock_key entry = {.bucket = step->bucket,
					       .key = blob_slice(step->key),
					       .wants_value = step->wants_value && (givers & 1u << i),
					       .wants_history = (givers & 1u << i) || key->granted != 0};
		lock_key_append(&target->entries, &entry);
	}

	key->claim.asked |= bits;
	key->pending |= bits;
	key->waiting &= ~bits;
}

/** The nearest replica in BITS, as a bit. Equally near ones go by their IDs, so that all keys choose the same nodes. */
static uint32_t nearest_of(const struct node_core *core, const struct row *row, uint32_t bits)
{
	KV_ASSERT(bits != 0);
	node_id nodes[ROW_MAX];
	struct row sorted = {.nodes = nodes};

	for (uint32_t i = 0; i < row->count; i++) {
		if (!(bits & 1u << i))
			continue;

		uint32_t at = sorted.count++;
		for (; at > 0 && nodes[at - 1] > row->nodes[i]; at--)
			nodes[at] = nodes[at - 1];
		nodes[at] = row->nodes[i];
	}
	sorted.old = sorted.next = row_everyone(&sorted);

	int position = MAX(nearest_reader(core, &sorted, sorted.old), 0);
	return 1u << row_position(row, nodes[position]);
}

static void ask_first(struct node_core *core, struct acquire *a, uint32_t index, const struct row *row,
		      uint32_t usable)
{
	uint32_t giver = nearest_of(core, row, usable & row->old), bits = giver;
	const struct step_key *key = &a->order->keys->keys[index];

	/* A member to be may have nothing yet. A replica outside a rival's quorum would grant the lock before it has the rival's write. */
	if (row->old != row->next || txn_key_is_contended(core, key->bucket, blob_slice(key->key)) ||
	    BUGGIFY(core, lock_asks_all))
		bits = usable;

	while (!row_majority(row, bits))
		bits |= nearest_of(core, row, usable & ~bits);
	ask(core, a, index, row, bits, giver);
}

/** A quorum agrees on the key at INDEX. USABLE and PROMPT are replicas. */
static void ask_for_value(struct node_core *core, struct acquire *a, uint32_t index, const struct row *row,
			  uint32_t usable, uint32_t prompt)
{
	struct acquired_key *key = &a->keys[index];
	struct lock_order *order = a->order;

	if (!key->is_counted) {
		COVER(lock_asks_for_value);
		key->is_counted = true;
		a->left_out_size += key->value_size;
		lock_order_allow(order, key->value_size);

		if (order->keys->found_size + a->left_out_size > TXN_FOUND_MAX)
			note_failure(a, LOCKS_FAILED, KV_TOO_LARGE, steps_found_too_large_text);
		else if (!lock_order_has_room(core, order, key->value_size, a->counts[KEY_ASKING] - 1))
			note_failure(a, LOCKS_FAILED, KV_OVERLOADED, ROOM_LACKING_TEXT);
	}

	uint32_t idle = key->claim.agreed & usable & ~key->pending;
	if (key->claim.agreed & key->pending & prompt)
		return;

	if (idle != 0)
		ask(core, a, index, row, nearest_of(core, row, idle), /* givers= */ idle);
	else if (!(key->claim.agreed & usable))
		note_failure(a, LOCKS_REFUSED, KV_DEADLINE, TXN_LATE_TEXT);
}

static void note_shortage(struct acquire *a, const struct acquired_key *key, const struct row *row,
			  uint32_t reachable)
{
	if (!row_majority(row, reachable | key->granted))
		note_failure(a, LOCKS_UNREACHABLE, KV_UNAVAILABLE,
			     "not enough replicas of a key responded; " ADVICE_SILENT_REPLICAS);
	else if (key->refusal == LOCK_DROPPED)
		note_failure(a, LOCKS_FAILED, KV_REFUSED, "the bucket was dropped");
	else if (key->refusal == LOCK_STUCK)
		note_failure(a, LOCKS_FAILED, KV_UNAVAILABLE, op_stuck_text);
	else if (key->refusal == LOCK_NO_ROOM)
		note_failure(a, LOCKS_FAILED, KV_NO_SPACE, op_no_room_text);
	else
		note_failure(a, LOCKS_REFUSED, KV_DEADLINE, TXN_LATE_TEXT);
}

/** Decides what the key at INDEX needs next. With IS_LATE, a replica that has said nothing so far is not counted on. */
static void plan(struct node_core *core, struct acquire *a, uint32_t index, bool is_late)
{
	struct acquired_key *key = &a->keys[index];
	if (key->stage == KEY_HELD)
		return;

	const struct row row = cluster_map_row(core->map, key->claim.partition);
	bool agrees = row_majority(&row, MUTANT(lockunequal) ? key->granted : key->claim.agreed);
	if (agrees && !key->has_intent && !key->lacks_value) {
		set_stage(a, key, KEY_HELD);
		return;
	}

	/* A request that waits for the others is still on its way to a quorum. */
	if (!is_late && key->claim.asked != 0 && !row_majority(&row, key->granted) &&
	    row_majority(&row, key->granted | key->pending))
		return;

	uint32_t reachable = fanout_reachable(core, &row);
	uint32_t prompt = row_everyone(&row), quick = prompt;
	if (!standing_is_prompt_everywhere(core)) {
		reachable &= standing_better(core, &row, STANDING_CUT_OFF);
		prompt = standing_better(core, &row, STANDING_STALLED);
		quick = standing_better(core, &row, STANDING_SLOW);
	}
	uint32_t usable = reachable & ~key->refused;

	if (agrees && !key->has_intent) {
		ask_for_value(core, a, index, &row, usable, prompt & reachable);
	} else if (row_majority(&row, key->granted)) {
		uint32_t others = key->has_intent ? 0 : usable & ~key->claim.agreed;
		ask(core, a, index, &row, others & ~key->repeated & ~key->pending, /* givers= */ 0);
		key->repeated |= others & key->granted;

		/* Asking is cheaper than a ballot, but not worth the wait for a slow replica. */
		uint32_t awaited = prompt & (key->granted | quick);
		set_stage(a, key, others & key->pending & awaited ? KEY_ASKING : KEY_DIFFERS);
	} else if (!row_majority(&row, usable | key->granted)) {
		note_shortage(a, key, &row, reachable);
	} else if (key->claim.asked == 0) {
		ask_first(core, a, index, &row, usable);
	} else if (COVER_IF(!row_majority(&row, key->granted | (key->waiting & prompt & usable)), lock_hedges)) {
		ask(core, a, index, &row, usable & ~key->claim.asked, /* givers= */ 0);
	}
}

static void send_open(struct node_core *core, struct acquire *a, uint32_t value_max)
{
	const struct lock_order *order = a->order;
	struct lock_head head = {.replaces = order->replaced, .value_max = value_max};

	if (order->keys->upkeep)
		head.flags |= LOCK_UPKEEP;
	if (order->tries > 0)
		head.flags |= LOCK_REPEATED;

	for (struct fanout_target *target; (target = fanout_next_open(&a->fanout));) {
		target->sent = fanout_encode(target, head, buf_slice(&target->entries));
		target->sent_us = core->now.mono_us;
		buf_release(&target->entries);

		uint64_t id = call_open(core, &target->call, OP_LOCK, USEC_NEVER, on_reply);
		fanout_send(core, target, OP_LOCK, id, target->sent,
			    order->deadline_us - MIN(order->deadline_us, core->now.mono_us));
	}
}

/** Acts on what the keys have planned. False if A has nothing to wait for any more, and may be gone. */
static bool advance(struct node_core *core, struct acquire *a)
{
	if (a->status != KV_OK) {
		finish(core, a, a->outcome, a->status, slice_str(a->text));
		return false;
	}

	if (a->counts[KEY_ASKING] > 0) {
		send_open(core, a, VALUE_SIZE_MAX);
		return true;
	}

	if (a->counts[KEY_DIFFERS] > 0)
		renew_keys(core, a);
	else
		hold_keys_when_due(core, &a->timer);
	return false;
}

/* ---- the replies ---- */

static void forget_value(struct acquire *a, struct acquired_key *key)
{
	if (key->is_counted)
		a->left_out_size -= key->value_size;
	key->is_counted = false;
}

/** REC is the highest copy of the key at INDEX. */
static void take_found(struct node_core *core, struct acquire *a, uint32_t index, const struct record *rec)
{
	struct acquired_key *key = &a->keys[index];
	struct steps *steps = a->order->keys;
	struct step_key *step = &steps->keys[index];
	bool exists = !version_is_none(rec->ver) && !rec->tombstone;
	bool was_counted = key->is_counted;

	forget_value(a, key);
	key->ver = rec->ver;
	key->fence = rec->fence;
	key->value_size = exists ? rec->value_size : 0;
	key->has_intent = rec->intent;
	key->lacks_value = exists && step->wants_value && !rec->has_value;

	if (!was_counted && !lock_order_has_room(core, a->order, rec->value.size, a->counts[KEY_ASKING] - 1)) {
		note_failure(a, LOCKS_FAILED, KV_OVERLOADED, ROOM_LACKING_TEXT);
		return;
	}

	const struct key_value found = {.exists = exists,
					.version = rec->org,
					.type = exists ? rec->type : VALUE_STRING,
					.expires_ms = exists ? rec->expires_ms : 0,
					.fence = rec->fence};
	steps_forget_key(core, steps, step);
	if (!steps_take(core, steps, step, found, rec->value))
		note_failure(a, LOCKS_FAILED, KV_TOO_LARGE, steps_found_too_large_text);
}

/** <0, 0 or >0 as REC is below, equal to or above the highest copy so far. Copies of one version may have seen different fences. */
static int compare(const struct acquired_key *key, const struct record *rec)
{
	if (key->granted == 0)
		return 1;

	int order = version_compare(rec->ver, key->ver);
	if (order != 0 || rec->fence == key->fence)
		return order;
	return rec->fence > key->fence ? 1 : -1;
}

static void keep_base(struct acquire *a, struct acquired_key *key, struct lock_copy copy)
{
	key->base_at = (uint32_t)a->bases.size;
	copy.rec.has_value = false;
	if (copy.has_history)
		lock_copy_append(&a->bases, &copy);
	key->base_size = (uint32_t)a->bases.size - key->base_at;
}

static void take_copy(struct node_core *core, struct acquire *a, uint32_t index, uint32_t bit,
		      const struct lock_copy *copy)
{
	struct acquired_key *key = &a->keys[index];
	hlc_t promised = MAX(copy->promised, MAX(copy->rec.ver.hlc, copy->floor.hlc));

	/* No replica would store a write above a wrong clock's promise. */
	if (copy->answer != LOCK_GRANTED || core_is_ahead(core, (struct version){.hlc = promised})) {
		key->refused |= bit;
		key->refusal = MAX(key->refusal, copy->answer);
		return;
	}

	int order = compare(key, &copy->rec);
	if (order > 0) {
		key->claim.agreed = 0;
		key->lapse_ms = copy->lapse_ms;
	}
	if (order > 0 || (order == 0 && copy->has_history))
		keep_base(a, key, *copy);
	if (order > 0 || (order == 0 && key->lacks_value && copy->rec.has_value))
		take_found(core, a, index, &copy->rec);
	if (order >= 0 && !copy->rec.weak)
		key->claim.agreed |= bit;

	key->granted |= bit;
	key->floor = version_max(key->floor, copy->floor);
	a->promised = MAX(a->promised, promised);
}

/** The replies of two epochs make no quorum together, so the attempt ends if a replica set has changed. */
static bool has_moved(struct node_core *core, struct acquire *a)
{
	if (a->epoch == core_epoch(core))
		return false;

	for (uint32_t i = 0; i < a->order->keys->key_count; i++) {
		const struct key_claim *claim = &a->keys[i].claim;
		if (COVER_IF(cluster_map_row(core->map, claim->partition).config_epoch != claim->epoch,
			     lock_meets_move)) {
			finish(core, a, LOCKS_REFUSED, KV_DEADLINE, slice_str(TXN_LATE_TEXT));
			return true;
		}
	}
	a->epoch = core_epoch(core);
	return false;
}

static uint32_t bit_of(const struct node_core *core, const struct acquired_key *key, node_id node)
{
	const struct row row = cluster_map_row(core->map, key->claim.partition);
	int position = row_position(&row, node);

	KV_ASSERT(position >= 0);
	return 1u << position;
}

static void take_notice(struct node_core *core, struct acquire *a, const struct fanout_target *target,
			struct slice notice)
{
	struct reader in = reader_of(notice);
	uint16_t awaited = reader_le16(&in);
	bool is_foreign = reader_u8(&in) != 0;
	if (in.failed || awaited >= target->count)
		return;

	a->has_waited = true;
	a->noticed_us = core->now.mono_us;
	for (uint32_t i = 0; i < target->count; i++) {
		struct acquired_key *key = &a->keys[target->indexes[i]];
		key->waiting |= key->pending & bit_of(core, key, target->node);
	}

	const struct step_key *key = &a->order->keys->keys[target->indexes[awaited]];
	if (is_foreign)
		txn_key_note_contention(core, key->bucket, blob_slice(key->key));
}

static void on_reply(struct node_core *core, struct core_call *call, const struct msg *m)
{
	struct fanout_target *target = container_of(call, struct fanout_target, call);
	struct acquire *a = container_of(target->fanout, struct acquire, fanout);
	if (call->from != target->node || has_moved(core, a))
		return;

	if (m->result.status != KV_OK) {
		take_notice(core, a, target, m->result.value);
		return;
	}

	call_cancel(core, call);
	standing_wrote(core, target->node);
	if (!core_is_ahead(core, (struct version){.hlc = m->hlc}))
		a->reached = a->reached == 0 ? m->hlc : MIN(a->reached, m->hlc);

	for (struct reader in = reader_of(m->result.value); in.rest.size > 0 && a->status == KV_OK;) {
		const struct lock_copy copy = lock_copy_take(&in);
		if (in.failed || copy.index >= target->count) {
			note_failure(a, LOCKS_FAILED, KV_CORRUPT, "a replica's reply to a lock is malformed");
			break;
		}

		uint32_t index = target->indexes[copy.index];
		struct acquired_key *key = &a->keys[index];
		uint32_t bit = bit_of(core, key, target->node);
		key->pending &= ~bit;
		key->waiting &= ~bit;
		if (key->stage != KEY_HELD)
			take_copy(core, a, index, bit, &copy);
	}

	for (uint32_t i = 0; i < target->count && a->status == KV_OK; i++)
		plan(core, a, target->indexes[i], /* is_late= */ false);
	(void)advance(core, a);
}

/* ---- time ---- */

static void give_up(struct node_core *core, struct acquire *a)
{
	if (a->has_waited)
		finish(core, a, LOCKS_FAILED, KV_CONFLICT, slice_str(TXN_PREEMPTED_TEXT));
	else
		finish(core, a, LOCKS_FAILED, KV_DEADLINE, slice_str(TXN_LATE_TEXT));
}

/** A request or its reply may be lost. A replica that still has the request ignores the repeat. */
static void repeat_requests(struct node_core *core, struct acquire *a)
{
	usec_t left_us = a->order->deadline_us - core->now.mono_us;
	usec_t wait_us = MIN(core->config.replica_timeout_us / 2, left_us) + txns_lock_us(core);

	/* Each try has as long as all before it together, since large values may be on their way. */
	for (struct fanout_target *target = NULL; (target = fanout_next_sent(&a->fanout, target));) {
		if (!call_is_running(&target->call))
			continue;

		standing_check(core, target->node);
		if (core->now.mono_us < target->sent_us + MAX(wait_us, target->sent_us - a->began_us))
			continue;

		COVER(lock_repeated);
		target->sent_us = core->now.mono_us;
		fanout_send(core, target, OP_LOCK, target->call.id, target->sent, left_us);
	}
}

static void on_check(struct node_core *core, struct core_timer *timer)
{
	struct acquire *a = container_of(timer, struct acquire, timer);
	if (a->status != KV_OK) {
		(void)advance(core, a);
		return;
	}

	if (core->now.mono_us >= a->order->deadline_us) {
		give_up(core, a);
		return;
	}
	if (has_moved(core, a))
		return;

	repeat_requests(core, a);
	for (uint32_t i = 0; i < a->order->keys->key_count; i++)
		plan(core, a, i, /* is_late= */ true);
	if (!advance(core, a))
		return;

	a->check_us = MIN(2 * a->check_us, LOCK_CHECK_MAX_US);
	timer_set(core, timer, MIN(core->now.mono_us + a->check_us, a->order->deadline_us), on_check);
}

/** How long the nearest quorums have before the other replicas are asked too. */
static usec_t patience_us(const struct node_core *core, const struct acquire *a)
{
	const struct acquired_key *first = &a->keys[0];
	const struct row row = cluster_map_row(core->map, first->claim.partition);
	usec_t read_us = nearest_patience_us(core, &row, first->claim.asked, /* spared= */ 0);

	return MAX(read_us, 2 * core->locks->round_us) + LOCK_HEDGE_US +
	       a->order->keys->key_count * LOCK_HEDGE_KEY_US;
}

struct acquire *acquire_start(struct node_core *core, struct lock_order *order)
{
	uint32_t count = order->keys->key_count;
	struct acquire *a = xcalloc(1, sizeof *a + count * sizeof a->keys[0]);

	a->order = order;
	a->began_us = core->now.mono_us;
	a->epoch = core_epoch(core);
	a->counts[KEY_ASKING] = count;
	fanout_init(&a->fanout, &order->name, order->parts);
	txn_window_init(&a->window);

	for (uint32_t i = 0; i < count && a->status == KV_OK; i++) {
		const struct place place = core_locate(core, blob_slice(order->keys->keys[i].key));
		a->keys[i].claim =
			(struct key_claim){.partition = place.partition, .epoch = place.row.config_epoch};
		plan(core, a, i, /* is_late= */ false);
	}

	/* No key is locked for a transaction that cannot have them all. */
	if (a->status != KV_OK) {
		fanout_release(core, &a->fanout);
		timer_set(core, &a->timer, core->now.mono_us, on_check);
		return a;
	}

	send_open(core, a, BUGGIFY(core, txn_values_large) ? 1 : TXN_FOUND_MAX / count);
	a->check_us = patience_us(core, a);
	timer_set(core, &a->timer, MIN(core->now.mono_us + a->check_us, order->deadline_us), on_check);
	return a;
}
