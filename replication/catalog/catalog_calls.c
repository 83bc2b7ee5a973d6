/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/catalog/catalog_calls.h"

#include "base/mutant.h"
#include "replication/catalog/catalog_copy.h"
#include "replication/catalog/catalog_list.h"
#include "replication/cluster/map_register.h"
#include "replication/cluster/membership.h"
#include "replication/core/actions.h"
#include "replication/core/core.h"
#include "replication/core/setback.h"
#include "replication/model/archive_rules.h"
#include "replication/model/catalog_image.h"
#include "replication/model/catalog_rules.h"
#include "replication/peers/detector.h"
#include "replication/peers/reply_clock.h"

enum call_phase {
	CALL_WAITING,   /* for the register, or for the catalog of the map in force */
	CALL_PROPOSED,  /* the register is working on it */
	CALL_COMMITTED, /* waits for the other nodes */
};

struct catalog_call {
	struct ilink link;
	enum call_phase phase;
	uint16_t opcode;
	uint64_t client;
	usec_t deadline_us, committed_us;
	bool looked;                  /* a quorum confirmed the map after the request arrived */
	bool confirmed;               /* `version` is now that in which its new bucket is confirmed */
	uint64_t version;             /* that the change was proposed as and may have become; 0: none */
	uint64_t id;                  /* of the change */
	struct buf bytes;             /* the encoded change, or the texts of `list` */
	struct catalog_change change; /* borrows from bytes */
	uint32_t standby_token;
	struct msg_catalog_list list;
};

void catalog_calls_init(struct node_core *core) { ilist_init(&core->catalog_calls->calls); }

static void call_free(struct node_core *core, struct catalog_call *call)
{
	ilist_remove(&call->link);
	core->catalog_calls->count--;
	buf_release(&call->bytes);
	free(call);
}

void catalog_calls_release(struct node_core *core)
{
	struct ilink *link;
	while ((link = ilist_first(&core->catalog_calls->calls)))
		call_free(core, container_of(link, struct catalog_call, link));
}

/* ---- replies ---- */

static void answer(struct node_core *core, uint64_t client, uint16_t opcode, enum kv_status status,
		   enum msg_outcome outcome, const char *text)
{
	struct msg *m = core_msg(core, opcode, 0, /* reply= */ true);
	struct slice message = actions_copy_slice(core->out, slice_str(text));
	if (opcode == OP_CATALOG_LIST)
		m->catalog_list = (struct msg_catalog_list){.status = status, .message = message};
	else
		m->result = (struct msg_result){.status = status,
						.in_doubt = status == KV_IN_DOUBT,
						.outcome = outcome,
						.message = message};
	core_reply(core, client, m);
}

static void answer_list(struct node_core *core, uint64_t client, const struct catalog *c,
			const struct msg_catalog_list *asked)
{
	struct msg *m = core_msg(core, OP_CATALOG_LIST, 0, /* reply= */ true);
	catalog_list(c, asked, core->out, &m->catalog_list);
	core_reply(core, client, m);
}

static void call_end(struct node_core *core, struct catalog_call *call, enum kv_status status, const char *text)
{
	bool unconfirmed = call->phase == CALL_COMMITTED && status == KV_IN_DOUBT;
	answer(core, call->client, call->opcode, status, unconfirmed ? OUTCOME_COMMITTED : OUTCOME_NONE, text);
	call_free(core, call);
}

static void call_give_up(struct node_core *core, struct catalog_call *call)
{
	if (call->version != 0)
		call_end(
			core, call, KV_IN_DOUBT,
			"the change may or may not have been made, because a quorum of the voters did not confirm it in "
			"time; list the catalog to find out");
	else
		call_end(core, call, KV_UNAVAILABLE, map_register_refusal(core, &(struct error){0}));
}

/* ---- through the register ---- */

static void call_commit(struct node_core *core, struct catalog_call *call)
{
	call->phase = CALL_COMMITTED;
	call->committed_us = core->now.mono_us;
	/* A node that is half cut off never confirms, and the archiver's lease is running already. */
	if (call->change.kind == CATALOG_ARCHIVE_LOCK)
		call->deadline_us =
			MIN(call->deadline_us, call->committed_us + ARCHIVE_LEASE_MS * USEC_PER_MSEC / 3);
}

static void call_decided(struct node_core *core, void *owner, enum map_verdict verdict)
{
	struct catalog_call *call = owner;
	call->phase = CALL_WAITING;
	if (verdict == MAP_FAILED)
		call->version = 0;
	if (verdict == MAP_DONE)
		call_commit(core, call);
	else if (verdict != MAP_OTHER)
		call_give_up(core, call);
}

static void call_looked(struct node_core *core, void *owner, enum map_verdict verdict)
{
	struct catalog_call *call = owner;
	call->phase = CALL_WAITING;
	call->looked = verdict == MAP_DONE;
	if (verdict == MAP_DONE)
		catalog_calls_advance(core);
	else if (verdict != MAP_OTHER)
		call_give_up(core, call);
}

static void call_propose(struct node_core *core, struct catalog_call *call, const struct catalog *c)
{
	struct map_desc next = core->map->desc;
	next.epoch++;
	next.catalog_version = call->version = c->version + 1;
	next.catalog_change = buf_slice(&call->bytes);
	call->phase = CALL_PROPOSED;
	map_register_propose(core, &next, call->deadline_us, call_decided, call);
}

/** C is the catalog of the map in force, and the register is free. */
static void call_run(struct node_core *core, struct catalog_call *call, const struct catalog *c)
{
	if (call->version != 0 && c->version >= call->version + CATALOG_RECENT) {
		call_give_up(core, call); /* too many changes since to tell */
		return;
	}
	if (call->version != 0 && c->version >= call->version && !MUTANT(catalogtwice) &&
	    COVER_IF(c->recent[call->version % CATALOG_RECENT] == call->id, catalog_change_found)) {
		call_commit(core, call);
		return;
	}
	call->version = 0;
	struct error err = {0};
	bool lists = call->opcode == OP_CATALOG_LIST;
	if (!lists && standby_admit_change(c, call->change.kind, call->standby_token, &err) == KV_OK &&
	    catalog_check(c, &call->change, &err) == KV_OK) {
		call_propose(core, call, c);
		return;
	}
	if (!call->looked && !MUTANT(catalogstale)) {
		call->phase = CALL_PROPOSED;
		map_register_look(core, call->deadline_us, call_looked, call);
	} else if (lists) {
		answer_list(core, call->client, c, &call->list);
		call_free(core, call);
	} else {
		call_end(core, call, err.status, err.message);
	}
}

/* ---- in force everywhere ---- */

/** A node that has just come back counts as down until it has answered twice, but it may be serving already. */
static bool is_awaited(const struct node_core *core, const struct catalog_call *call, node_id node)
{
	const struct peer *p = &core->detector->peers[node];
	usec_t now_us = core->now.mono_us;
	bool returning = p->known && p->asked_us != 0 && now_us < p->asked_us + PING_SUSPECT_US &&
			 now_us < call->committed_us + PING_DOWN_US;
	return core->catalog_copy->in_force[node] < call->version &&
	       (detector_is_reachable(core, node) || returning);
}

/**
 * True while CALL, which is in force here, has created a bucket that is about to be confirmed. The reply waits a little for that,
 * so that a transaction can follow it.
 */
static bool awaits_confirmation(const struct node_core *core, struct catalog_call *call)
{
	const struct catalog *c = core->catalog_copy->durable;
	usec_t left_us = call->deadline_us - MIN(call->deadline_us, call->committed_us);
	if (call->change.kind != CATALOG_BUCKET_CREATE || call->confirmed || !c ||
	    core->now.mono_us >= call->committed_us + MIN(distance_allow_us(core, CONFIRM_WAIT_US, 4), left_us / 2))
		return false;
	const struct catalog_bucket *bucket = catalog_bucket_numbered(c, call->change.number);
	if (!bucket || !bucket->policy.strong_writes)
		return false;
	if (bucket->bound == 0)
		return detector_first_unreachable(core) == NODE_NONE;
	call->confirmed = true;
	call->version = c->version;
	return true;
}

static void call_spread(struct node_core *core, struct catalog_call *call)
{
	struct catalog_calls *s = core->catalog_calls;
	bool announce = call->version > s->announced || core->now.mono_us >= s->announce_us;
	node_id awaited = NODE_NONE;
	for (node_id i = 0; i < core->map->desc.node_count; i++) {
		if (!is_awaited(core, call, i))
			continue;
		awaited = i;
		if (!announce || i == core->self)
			continue;
		struct msg *m = core_msg(core, OP_CATALOG_SYNC, core_next_id(core), /* reply= */ false);
		m->catalog_sync.version = call->version;
		core_send(core, i, m);
	}
	if (announce) {
		s->announced = MAX(s->announced, call->version);
		s->announce_us = core->now.mono_us + VOTE_RESEND_US;
	}
	if (awaited == NODE_NONE) {
		if (!awaits_confirmation(core, call))
			call_end(core, call, KV_OK, "");
	} else if (core->now.mono_us >= call->deadline_us) {
		struct slice name = core->map->desc.nodes[awaited].name;
		struct error err;
		(void)error_set(
			&err, KV_IN_DOUBT,
			"the change is committed, but node %.*s did not confirm in time that it is in force there",
			(int)name.size, name.size > 0 ? (const char *)name.data : "");
		call_end(core, call, err.status, err.message);
	}
}

static bool is_late(const struct node_core *core, const struct catalog_call *call)
{
	/* It may have been made, and only the voters can tell. */
	if (call->version != 0)
		return core->now.mono_us >= call->deadline_us;

	return map_register_is_too_late(core, call->deadline_us);
}

void catalog_calls_advance(struct node_core *core)
{
	struct catalog_calls *s = core->catalog_calls;
	for (struct ilink *link = ilist_first(&s->calls); link;) {
		struct catalog_call *call = container_of(link, struct catalog_call, link);
		link = ilist_next(&s->calls, link);
		const struct catalog *c = catalog_copy_current(core);
		if (call->phase == CALL_COMMITTED)
			call_spread(core, call);
		else if (call->phase == CALL_WAITING && is_late(core, call))
			call_give_up(core, call);
		else if (call->phase == CALL_WAITING && c && !map_register_is_busy(core) &&
			 !membership_is_busy(core))
			call_run(core, call, c);
	}
}

/* ---- arrival ---- */

static enum kv_status admit(const struct node_core *core, const struct msg *m, struct error *err)
{
	bool changes = m->opcode == OP_CATALOG_CHANGE;
	if (!core->map)
		return error_set(err, KV_NOT_READY,
				 "the node is not part of a cluster yet; run 'kvctl cluster init'");
	if (!changes && !m->catalog_list.latest)
		return core->catalog ? KV_OK : error_set(err, KV_NOT_READY, "%s", CATALOG_UNKNOWN_TEXT);
	if (core->catalog_calls->count >= CATALOG_CALLS_MAX)
		return error_set(err, KV_OVERLOADED, "too many requests about the catalog are waiting; try again");
	if (changes && m->catalog_change.password.size > 0)
		return error_set(err, KV_UNSUPPORTED, "this node cannot hash passwords");
	return changes ? catalog_change_check(&m->catalog_change.change, err) : KV_OK;
}

static void keep_change(struct node_core *core, struct catalog_call *call, const struct catalog_change *change)
{
	struct catalog_change timed = *change;
	timed.bound = core_stamp(core);          /* kept only for CATALOG_ARCHIVE_LOCK */
	if (change->kind == CATALOG_USER_ROTATE) /* logins are checked by the machine's clock */
		timed.bound = hlc_from_wall_us(core->now.wall_us - setback_offset_ms(core) * USEC_PER_MSEC);
	if (change->kind == CATALOG_STANDBY_BEGIN)
		timed.fields = call->standby_token != 0;
	catalog_change_encode(&timed, core_span(core, core_next_id(core)), &call->bytes);
	struct reader r = reader_of(buf_slice(&call->bytes));
	bool whole = catalog_change_decode(&r, &call->change, &call->id);
	KV_ASSERT(whole && call->bytes.size <= CATALOG_CHANGE_MAX);
}

static void keep_list(struct catalog_call *call, const struct msg_catalog_list *list)
{
	buf_reserve(&call->bytes, 1);
	buf_append_slice(&call->bytes, list->name);
	buf_append_slice(&call->bytes, list->after);
	call->list =
		(struct msg_catalog_list){.section = list->section,
					  .name = slice_of(call->bytes.data, list->name.size),
					  .after = slice_of(call->bytes.data + list->name.size, list->after.size)};
}

void catalog_calls_asked(struct node_core *core, uint64_t client, const struct msg *m, usec_t arrived_us)
{
	struct error err;
	bool changes = m->opcode == OP_CATALOG_CHANGE;
	KV_ASSERT(core->config.shard == 0);
	if (admit(core, m, &err) != KV_OK) {
		answer(core, client, m->opcode, err.status, OUTCOME_NONE, err.message);
		return;
	}
	if (!changes && !m->catalog_list.latest) {
		answer_list(core, client, core->catalog, &m->catalog_list);
		return;
	}
	uint32_t deadline_ms = changes ? m->catalog_change.deadline_ms : m->catalog_list.deadline_ms;
	struct catalog_call *call = xcalloc(1, sizeof *call);
	call->opcode = m->opcode;
	call->client = client;
	call->standby_token = changes ? m->catalog_change.standby_token : 0;
	call->deadline_us = arrived_us + (deadline_ms ? deadline_ms : CHANGE_DEADLINE_MS) * USEC_PER_MSEC;
	if (changes)
		keep_change(core, call, &m->catalog_change.change);
	else
		keep_list(call, &m->catalog_list);
	ilist_push_back(&core->catalog_calls->calls, &call->link);
	core->catalog_calls->count++;
	catalog_calls_advance(core);
}
