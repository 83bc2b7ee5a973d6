/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/op/watermark.h"

#include "replication/core/actions.h"
#include "replication/core/call.h"
#include "replication/op/op.h"
#include "replication/peers/detector.h"
#include "replication/replica/rescue.h"

enum {
	POSITION_US_BITS = 10,   /* a position lasts a millisecond */
	POSITION_TIME_BITS = 40, /* the incarnation is above them */
	ROUNDS_FOR_QUORUM = 5,   /* of asking replicas, until a copy leaves a doubt */
	ROUNDS_FOR_ALL = 2,      /* the same for a copy that is on a quorum */
};

#define ROUND_PAUSE_US    (50 * USEC_PER_MSEC) /* for a write that is on its way to the replica */
#define ANNOUNCE_PAUSE_US (3 * USEC_PER_MSEC)  /* for each node, between early heartbeats to all of them */
#define STOP_WAIT_US (1 * USEC_PER_SEC) /* after its last copy, a stopping node no longer waits to report on it */

/** A copy that was shown, and that some replica has not confirmed yet. */
struct watermark_check {
	struct ilink link;
	struct op *op; /* that has shown it; NULL once that has ended */
	struct core_call call;
	uint32_t bucket;
	struct blob *key;
	uint16_t partition;
	struct version ver;
	uint64_t position, epoch; /* as in its source */
	bool is_on_quorum;
	uint64_t row_epoch;        /* of the row that the bits are positions in */
	uint32_t holders, awaited; /* bits */
	uint32_t rounds;
	usec_t next_us; /* of the next round */
};

struct watermark_doubt {
	uint64_t position; /* no open copy has a lower one */
	usec_t last_us;    /* none was shown later; 0: there is no doubt */
};

struct watermark_doubts {
	struct watermark_doubt quorum, all;
	uint64_t epoch; /* no copy in doubt of a quorum was shown under an earlier map */
};

static uint64_t position_at(const struct node_core *core, usec_t mono_us)
{
	KV_ASSERT(core->config.incarnation >= 1);
	KV_ASSERT(mono_us >> POSITION_US_BITS >> POSITION_TIME_BITS == 0);
	return core->config.incarnation << POSITION_TIME_BITS | mono_us >> POSITION_US_BITS;
}

/** The bit of NODE if it is a full replica, and otherwise 0. */
static uint32_t replica_bit(const struct row *row, node_id node)
{
	int at = row_position(row, node);
	return at >= 0 ? row->old & 1u << at : 0;
}

/* ---- doubts ---- */

static void raise_doubt(struct watermark_doubt *doubt, uint64_t position, usec_t now_us)
{
	doubt->position = doubt->last_us != 0 ? MIN(doubt->position, position) : position;
	doubt->last_us = MAX(now_us, (usec_t)1);
}

static void doubt_copy(struct node_core *core, uint16_t partition, uint64_t position, uint64_t epoch,
		       bool is_on_quorum)
{
	struct watermark_doubts *doubts = &core->watermarks->doubts[partition];
	core->watermarks->has_doubts = true;
	raise_doubt(&doubts->all, position, core->now.mono_us);
	if (is_on_quorum)
		return;

	doubts->epoch = doubts->quorum.last_us != 0 ? MIN(doubts->epoch, epoch) : epoch;
	raise_doubt(&doubts->quorum, position, core->now.mono_us);
}

static void lift_doubt(const struct node_core *core, struct watermark_doubt *doubt, usec_t equal_us)
{
	if (equal_us > doubt->last_us)
		doubt->last_us = 0;
	else if (equal_us != 0)
		doubt->position = MAX(doubt->position, position_at(core, equal_us));
}

/** A rescued write is in no tree and in no handover, so neither says anything of it. */
static bool has_rescue(const struct node_core *core, uint16_t partition)
{
	return rescue_blocks_purge(core, partition, version_floor(UINT64_MAX));
}

void watermark_note_equal(struct node_core *core, uint16_t partition, usec_t quorum_us, usec_t all_us)
{
	if (!core->watermarks->has_doubts || has_rescue(core, partition))
		return;

	lift_doubt(core, &core->watermarks->doubts[partition].quorum, quorum_us);
	lift_doubt(core, &core->watermarks->doubts[partition].all, all_us);
}

/* ---- checks ---- */

/** True if a later read of this replica cannot return anything older than VER. */
static bool confirms(const struct op_reply *reply, struct version ver)
{
	if (!reply->valid)
		return false;

	/* A purge has needed every replica. */
	if (version_at_most(ver, reply->drop))
		return true;

	/* A weak copy may yield to a ballot that has not seen it. */
	if (!reply->strong || version_less(reply->ver, ver))
		return false;

	/* A ballot may have put an older value above an eventual write. */
	return !version_is_of_request(ver) || version_is_of_request(reply->ver);
}

/** True if the copy that OP shows is on a quorum, whatever the replies at hand say. */
static bool is_settled(const struct op *op)
{
	return op->level == LEVEL_STRONG || op->eventual.settled || op->any.lands;
}

static uint32_t holders_of(const struct op *op, struct version ver)
{
	/* The holders of an eventual write include weak copies. */
	if (op->opcode != OP_GET)
		return is_settled(op) ? op->holders : 0;

	uint32_t holders = 0;
	for (uint32_t i = 0; i < op->row.count; i++)
		holders |= confirms(&op->replies[i], ver) ? 1u << i : 0;
	return holders;
}

static bool is_held_here(const struct node_core *core, const struct op *op, struct version ver)
{
	uint32_t own = replica_bit(&op->row, core->self);
	if (own == 0)
		return false;
	if (op->opcode != OP_GET)
		return (op->holders & own) != 0;

	const struct op_reply *reply = &op->replies[__builtin_ctz(own)];
	return confirms(reply, ver) || (reply->valid && version_equal(reply->ver, ver));
}

static enum session_spread spread_of(const struct node_core *core, const struct op *op, struct version ver)
{
	uint32_t holders = holders_of(op, ver), own = replica_bit(&op->row, core->self);
	bool is_here = is_held_here(core, op, ver);
	if (!is_settled(op) && !row_majority(&op->row, holders))
		return is_here ? SPREAD_ALONE : SPREAD_UNKNOWN;

	/* Anti-entropy compares others with this node only, so it could not tell that one of them lacks the copy too. */
	bool others_hold = own != 0 && (holders | own) == row_everyone(&op->row);
	return is_here || others_hold ? SPREAD_SHARED : SPREAD_UNSOURCED;
}

bool watermark_lacks_source(const struct node_core *core, const struct op *op, struct version ver)
{
	KV_ASSERT(op->opcode == OP_GET);
	return spread_of(core, op, ver) == SPREAD_UNKNOWN;
}

static void check_free(struct node_core *core, struct watermark_check *check)
{
	KV_ASSERT(core->watermarks->check_count > 0);
	core->watermarks->check_count--;
	if (check->op)
		check->op->check = NULL;
	call_cancel(core, &check->call);
	ilist_remove(&check->link);
	blob_unref(check->key);
	free(check);
}

static void add_holders(struct watermark_check *check, const struct row *row, uint32_t holders)
{
	KV_ASSERT(row->config_epoch == check->row_epoch);
	check->holders |= holders;
	check->is_on_quorum |= row_majority(row, check->holders);
}

static void learn_from_op(struct watermark_check *check)
{
	check->is_on_quorum |= is_settled(check->op);
	add_holders(check, &check->op->row, holders_of(check->op, check->ver));
}

struct session_source watermark_show(struct node_core *core, struct op *op, struct version ver)
{
	KV_ASSERT(!op->check);
	KV_ASSERT(!version_is_none(ver));
	struct watermarks *w = core->watermarks;
	struct session_source source = {.spread = spread_of(core, op, ver)};
	if (!session_spread_has_node(source.spread))
		return source;

	source.node = core->self;
	source.position = w->latest = w->own.latest = position_at(core, core->now.mono_us);
	source.epoch = core_epoch(core);
	source.on_quorum = w->heard[core->self].on_quorum;
	if (w->check_count == WATERMARK_CHECKS_MAX) {
		doubt_copy(core, op->partition, source.position, source.epoch, source.spread == SPREAD_SHARED);
		return source;
	}

	op->check = xmalloc(sizeof *op->check);
	*op->check = (struct watermark_check){.op = op,
					      .bucket = op->bucket,
					      .key = blob_ref(op->key),
					      .partition = op->partition,
					      .ver = ver,
					      .position = source.position,
					      .epoch = source.epoch,
					      .row_epoch = op->row.config_epoch};
	ilist_push_back(&w->checks, &op->check->link);
	w->check_count++;
	learn_from_op(op->check);
	return source;
}

static void on_version(struct node_core *core, struct core_call *call, const struct msg *m)
{
	struct watermark_check *check = container_of(call, struct watermark_check, call);
	struct row row = cluster_map_row(core->map, check->partition);
	int at = m && row.config_epoch == check->row_epoch ? row_position(&row, call->from) : -1;
	if (at >= 0) {
		const struct op_reply reply = {.valid = m->answer.answer == ANSWER_RECORD,
					       .strong = !m->answer.record.weak,
					       .ver = m->answer.record.ver,
					       .drop = m->answer.drop_floor};
		add_holders(check, &row, confirms(&reply, check->ver) ? 1u << at : 0);
		check->awaited &= ~(1u << at);
		if (check->awaited != 0)
			return;
	}

	call_cancel(core, call);
	check->next_us = core->now.mono_us + ROUND_PAUSE_US;
	if (at >= 0 && check->holders == row_everyone(&row))
		check_free(core, check);
}

static void ask_versions(struct node_core *core, struct watermark_check *check, const struct row *row,
			 uint32_t asked)
{
	usec_t timeout_us = detector_timeout_us(core);
	uint64_t id = call_open(core, &check->call, OP_READ, timeout_us, on_version);
	check->awaited = asked;
	check->rounds++;
	actions_hold(core->out, check->key);

	for (; asked != 0; asked &= asked - 1) {
		struct msg *m = core_msg(core, OP_READ, id, /* reply= */ false);
		m->epoch = row->config_epoch;
		m->replica.partition = check->partition;
		m->replica.bucket = check->bucket;
		m->replica.key = blob_slice(check->key);
		m->replica.deadline_ms = (uint32_t)MAX(timeout_us / USEC_PER_MSEC, (usec_t)1);
		m->replica.lineage_max = 1;
		core_send(core, row->nodes[__builtin_ctz(asked)], m);
	}
}

/** Asks the replicas that have not confirmed the copy, or ends CHECK. */
static void check_advance(struct node_core *core, struct watermark_check *check)
{
	KV_ASSERT(!check->op);
	struct row row = cluster_map_row(core->map, check->partition);

	/* Replies of two rows never count together. */
	if (row.config_epoch != check->row_epoch) {
		check->row_epoch = row.config_epoch;
		check->holders = check->rounds = 0;
	}

	uint32_t lacking = row_everyone(&row) & ~check->holders, asked = 0;
	for (uint32_t i = 0; i < row.count; i++)
		asked |= detector_is_reachable(core, row.nodes[i]) ? lacking & 1u << i : 0;
	if (asked != 0 && check->rounds < (check->is_on_quorum ? ROUNDS_FOR_ALL : ROUNDS_FOR_QUORUM)) {
		ask_versions(core, check, &row, asked);
		return;
	}

	if (lacking != 0)
		doubt_copy(core, check->partition, check->position, check->epoch, check->is_on_quorum);
	check_free(core, check);
}

void watermark_op_ended(struct node_core *core, struct op *op)
{
	struct watermark_check *check = TAKE_PTR(op->check);
	KV_ASSERT(check->op == op);
	learn_from_op(check);
	check->op = NULL;
	check_advance(core, check);
}

static void tick_checks(struct node_core *core)
{
	struct ilist *checks = &core->watermarks->checks;
	for (struct ilink *link = ilist_first(checks), *next; link; link = next) {
		struct watermark_check *check = container_of(link, struct watermark_check, link);
		next = ilist_next(checks, link);
		if (check->op)
			learn_from_op(check);
		else if (!call_is_running(&check->call) && core->now.mono_us >= check->next_us)
			check_advance(core, check);
	}
}

/* ---- reporting ---- */

static void lower_by_checks(const struct watermarks *w, struct session_watermark *marks)
{
	for (struct ilink *link = ilist_first(&w->checks); link; link = ilist_next(&w->checks, link)) {
		const struct watermark_check *check = container_of(link, struct watermark_check, link);
		marks->on_all = MIN(marks->on_all, check->position);
		if (!check->is_on_quorum) {
			marks->on_quorum = MIN(marks->on_quorum, check->position);
			marks->left_epoch = MIN(marks->left_epoch, check->epoch);
			return;
		}
	}
}

/** False if PARTITION has no doubt any more. */
static bool lower_by_doubts(struct node_core *core, uint16_t partition, watermark_owes_fn *owes,
			    struct session_watermark *marks)
{
	struct watermark_doubts *doubts = &core->watermarks->doubts[partition];
	if (doubts->quorum.last_us == 0 && doubts->all.last_us == 0)
		return false;

	struct row row = cluster_map_row(core->map, partition);
	bool has_left = replica_bit(&row, core->self) == 0;
	if (has_left && !owes(core, partition) && !has_rescue(core, partition)) {
		*doubts = (struct watermark_doubts){0};
		return false;
	}

	if (doubts->all.last_us != 0)
		marks->on_all = MIN(marks->on_all, doubts->all.position);
	if (doubts->quorum.last_us == 0)
		return true;

	marks->on_quorum = MIN(marks->on_quorum, doubts->quorum.position);
	if (has_left)
		marks->left_epoch = MIN(marks->left_epoch, doubts->epoch);
	else if (core->watermarks->latest != 0) /* a node without sessions can wait for the regular comparison */
		core->hooks.missed(core, &row);
	return true;
}

static void reckon(struct node_core *core, uint64_t position, watermark_owes_fn *owes)
{
	struct watermarks *w = core->watermarks;
	struct session_watermark marks = {
		.on_quorum = position, .on_all = position, .left_epoch = core_epoch(core)};
	lower_by_checks(w, &marks);

	bool has_doubts = false;
	for (uint32_t p = core->config.shard; w->has_doubts && p < core->map->desc.partitions;
	     p += core->config.shard_count)
		has_doubts |= lower_by_doubts(core, (uint16_t)p, owes, &marks);

	w->has_doubts = has_doubts;
	w->own.marks = marks;
}

/** If the node crashed or stopped before its next regular heartbeat, the sessions that it has just served would need it until its return. */
static void announce(struct node_core *core)
{
	struct watermarks *w = core->watermarks;
	const struct detector *d = core->detector;
	bool is_awaited = w->latest != 0 && w->announced <= w->latest;
	if (!is_awaited || d->watermark.on_quorum <= w->announced)
		return;

	if (!d->stopping && core->now.mono_us < w->announced_us + ANNOUNCE_PAUSE_US * d->peers_end)
		return;

	w->announced = d->watermark.on_quorum;
	w->announced_us = core->now.mono_us;

	/* The watermark is the whole node's, so one shard speaks for all. The others only note when it does. */
	for (node_id i = 0; core->config.shard == 0 && i < d->peers_end; i++) {
		if (d->peers[i].known && detector_is_reachable(core, i))
			detector_announce(core, i);
	}
}

void watermark_tick(struct node_core *core, const struct shard_watermark *siblings, watermark_owes_fn *owes)
{
	struct watermarks *w = core->watermarks;
	tick_checks(core);

	reckon(core, position_at(core, core->now.mono_us), owes);
	if (!siblings && core->config.shard_count > 1)
		return;

	struct shard_watermark node = siblings ? shard_watermark_join(w->own, *siblings) : w->own;
	w->latest = MAX(w->latest, node.latest);
	watermark_hear(core, core->self, &node.marks);
	core->detector->watermark = w->heard[core->self];
	announce(core);
}

bool watermark_delays_stop(const struct node_core *core)
{
	const struct watermarks *w = core->watermarks;
	usec_t now_us = core->now.mono_us;
	if (w->latest < position_at(core, now_us - MIN(now_us, STOP_WAIT_US)))
		return false;

	/* Shard 0 needs a tick to send it. */
	return w->announced <= w->latest || now_us < w->announced_us + STOP_NOTICE_US;
}

/* ---- reading ---- */

void watermark_hear(struct node_core *core, node_id from, const struct session_watermark *marks)
{
	KV_ASSERT(from < NODES_MAX);
	struct session_watermark *heard = &core->watermarks->heard[from];
	heard->on_quorum = MAX(heard->on_quorum, marks->on_quorum);
	heard->on_all = MAX(heard->on_all, marks->on_all);
	heard->left_epoch = MAX(heard->left_epoch, marks->left_epoch);
}

/** Within a node, a heartbeat has the source of its watermark as its `seq`. */
void watermark_pass_on(struct node_core *core, node_id source)
{
	for (uint32_t shard = 0; shard < core->config.shard_count; shard++) {
		if (shard == core->config.shard)
			continue;

		struct msg *m = core_msg(core, OP_HEARTBEAT, core_next_id(core), /* reply= */ false);
		m->shard = shard;
		m->heartbeat = (struct msg_heartbeat){.seq = source, .watermark = core->watermarks->heard[source]};
		core_send_shard(core, core->self, shard, m);
	}
}

void watermark_hear_sibling(struct node_core *core, const struct msg *m)
{
	/* Under another map, the index may be that of another node. */
	if (m->epoch == core_epoch(core) && m->heartbeat.seq < NODES_MAX)
		watermark_hear(core, (node_id)m->heartbeat.seq, &m->heartbeat.watermark);
}

void watermark_forget(struct node_core *core, node_id node)
{
	core->watermarks->heard[node] = (struct session_watermark){0};
}

static bool is_open(uint64_t position, uint64_t watermark) { return position != 0 && position >= watermark; }

static bool may_have_only_copy(const struct node_core *core, const struct session_node *source)
{
	return source->unreported && is_open(source->alone, core->watermarks->heard[source->node].on_quorum);
}

/** True if the partition had these replicas whenever the session was served. */
static bool is_unmoved(const struct node_core *core, const struct session_past *past, const struct row *row)
{
	return past->count == 0 || (row->config_epoch <= past->first_epoch && core_epoch(core) >= past->last_epoch);
}

static uint32_t need_without_quorum(const struct node_core *core, const struct session_past *past,
				    const struct row *row)
{
	/* A move carries a copy over to a quorum only. */
	if (past->unsourced || !is_unmoved(core, past, row))
		return WATERMARK_NEVER;

	uint32_t needed = 0;
	for (const struct session_node *n = past->nodes; n < past->nodes + past->count; n++) {
		uint32_t bit = replica_bit(row, n->node);
		uint64_t on_all = core->watermarks->heard[n->node].on_all;
		if (bit != 0 && is_open(n->shared, on_all))
			return WATERMARK_NEVER;
		if (is_open(n->alone, on_all))
			needed |= bit;
	}
	return needed;
}

struct watermark_need watermark_need_of(const struct node_core *core, const struct session_past *past,
					const struct row *row)
{
	KV_ASSERT(!past->unknown);
	struct watermark_need need = {.without_quorum = need_without_quorum(core, past, row)};

	for (const struct session_node *n = past->nodes; n < past->nodes + past->count; n++) {
		const struct session_watermark *heard = &core->watermarks->heard[n->node];
		uint32_t bit = replica_bit(row, n->node);
		if (!may_have_only_copy(core, n))
			continue;

		if (bit != 0) {
			need.with_quorum |= bit;
			continue;
		}

		/* It has served the session no key of this partition, or has left nothing behind. */
		if (is_unmoved(core, past, row) || heard->left_epoch >= row->config_epoch)
			continue;

		/* It may be a former replica. If it reports at all, it will hand the copy over or say that it has none. */
		need.with_quorum = WATERMARK_NEVER;
		need.awaits_handover |= heard->left_epoch != 0 && detector_is_reachable(core, n->node);
	}
	return need;
}

bool watermark_need_is_met(const struct watermark_need *need, const struct row *row, uint32_t replied)
{
	if ((replied & row->old) != 0 && (need->without_quorum & ~replied) == 0)
		return true;

	/* While the partition moves, the new set may have gone on alone. */
	if (!row_majority(row, replied))
		return false;
	if ((need->with_quorum & ~replied) == 0)
		return true;

	/* There is nobody else to ask. */
	return (row->old & ~replied) == 0 && !need->awaits_handover;
}

node_id watermark_missing_source(const struct node_core *core, const struct session_past *past)
{
	for (const struct session_node *n = past->nodes; n < past->nodes + past->count; n++) {
		bool is_down = core->detector->peers[n->node].known && !detector_is_reachable(core, n->node);
		if (is_down && may_have_only_copy(core, n))
			return n->node;
	}
	return NODE_NONE;
}

/* ---- life ---- */

void watermarks_init(struct node_core *core) { ilist_init(&core->watermarks->checks); }

void watermarks_set_map(struct node_core *core)
{
	struct watermarks *w = core->watermarks;
	if (w->doubts)
		return;

	uint32_t partitions = core->map->desc.partitions;
	w->doubts = xcalloc(partitions, sizeof *w->doubts);
	for (uint32_t p = core->config.shard; core->config.incarnation > 1 && p < partitions;
	     p += core->config.shard_count)
		doubt_copy(core, (uint16_t)p, /* position= */ 0, /* epoch= */ 0, /* is_on_quorum= */ false);
}

void watermarks_release(struct node_core *core)
{
	for (struct ilink *link; (link = ilist_first(&core->watermarks->checks));)
		check_free(core, container_of(link, struct watermark_check, link));
	free(TAKE_PTR(core->watermarks->doubts));
}
