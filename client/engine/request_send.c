/* SPDX-License-Identifier: Apache-2.0 */
/* Completes the message of a request for one try, with its time, deadline and attempt, and encodes it. See request.h. */
#include "base/buf_try.h"
#include "client/engine/engine.h"
#include "client/engine/request.h"
#include "client/link/credentials.h"
#include "client/model/write_id.h"
#include "collection/page_key.h"
#include "proto/codec.h"
#include "proto/opcode.h"
#include "proto/request_facts.h"

enum { TIME_FRESH_MS = 20 }; /* a strong write that was queued for longer gets a new t0 */

void request_assign_time(struct request *r)
{
	struct engine *e = r->engine;
	if (r->has_time || request_is_in_line(r) || !request_is_write(r) || !opcode_is_client(r->msg.opcode))
		return;
	if (!cluster_clock_is_set(&e->clock))
		return;
	/* The session may come from another client, whose clock is ahead of this one's or, in a damaged token, of all: other writes go by ours. */
	hlc_t seen = session_token_hlc(r->msg.request.session);
	r->msg.request.t0 = write_time(cluster_clock_issue(&e->clock, clock_boot_us()), seen);
	if (r->msg.request.level == LEVEL_STRONG)
		r->msg.request.after = e->clock.eventual;
	else
		e->clock.eventual = MAX(e->clock.eventual, r->msg.request.t0);
	r->has_time = true;
}

/** For a node that waits for another one: it is to say which did not answer before nobody listens any more. */
static uint32_t answer_within_ms(uint32_t left_ms) { return MAX(left_ms - left_ms / 10, 1u); }

/*
 * A strong put loses its fast round DIRECT_WINDOW_MS after its t0. Nobody knows the t0 of a write that was never sent,
 * so the time in the queue need not count.
 */
static void renew_time(struct request *r, usec_t left_us)
{
	struct msg_request *m = &r->msg.request;
	if (lane_is_held(&r->lane) && r->has_time && r->sent_count == 0 && m->level == LEVEL_STRONG &&
	    left_us + TIME_FRESH_MS * USEC_PER_MSEC < r->timeout_ms * USEC_PER_MSEC)
		m->t0 = MAX(m->t0, cluster_clock_issue(&r->engine->clock, clock_boot_us()));
}

static bool writes_collection(const struct msg *m)
{
	if (opcode_body(m->opcode, false) != BODY_REQUEST)
		return false;
	bool writes = m->request.type != VALUE_STRING;
	for (uint32_t i = 0; i < m->request.txn.count; i++)
		writes |= m->request.txn.steps[i].type != VALUE_STRING;
	return writes;
}

static bool has_command(const struct msg *m)
{
	return opcode_body(m->opcode, false) == BODY_REQUEST &&
	       (m->request.update.action == UPDATE_COLLECTION || txn_is_command(&m->request.txn));
}

static usec_t try_end_us(const struct request *r, usec_t now_us)
{
	return retry_unanswered(r->safety) ? r->policy->attempt_end_us(r, now_us) : r->deadline_us;
}

/** Enough for the frame of M, so that the encoder, which would abort, need not allocate. */
static size_t frame_room(const struct msg *m)
{
	enum { FIELDS_SIZE = 1024, STEP_FIELDS_SIZE = 256 };
	if (opcode_body(m->opcode, false) != BODY_REQUEST)
		return 0;
	return FIELDS_SIZE + request_size(&m->request) + (size_t)m->request.txn.count * STEP_FIELDS_SIZE;
}

bool request_encode(struct link_try *t, uint64_t id, struct buf *out)
{
	struct request *r = request_of(t);
	struct engine *e = r->engine;
	struct msg *m = &r->msg;
	request_stretch_timeout(r);
	usec_t now_us = clock_mono_us();
	usec_t left_us = r->deadline_us > now_us ? r->deadline_us - now_us : 1;
	uint32_t left_ms = (uint32_t)((left_us + USEC_PER_MSEC - 1) / USEC_PER_MSEC);
	if (r->target == TARGET_NODE && !uuid_equal(&r->at->node, &e->route.map->nodes[r->node].uuid)) {
		enum kv_status status = link_has_stranger(r->at) ? KV_WRONG_CLUSTER : KV_UNAVAILABLE;
		request_fail(r, status, "its address %s leads to another node from here", TAKE_PTR(r->at)->address);
		return false;
	}
	if (m->opcode == OP_CATALOG_CHANGE && m->catalog_change.password.size > 0 &&
	    !credentials_may_travel(&e->config, &r->at->transport)) {
		request_fail(r, KV_REFUSED, PASSWORD_KEPT_BACK, TAKE_PTR(r->at)->address);
		return false;
	}
	/* Such a node could not say what is wrong, and may close the connection. */
	bool is_old = m->opcode == OP_TXN && r->at->feature_level == FEATURE_TXN;
	const char *limit = is_old ? msg_txn_beyond_level_3(&m->request.txn) : NULL;
	if (limit) {
		r->at = NULL;
		request_fail(r, KV_TOO_LARGE, "%s", limit);
		return false;
	}
	/* Such a node would ignore the type, and store a string. It would call a command malformed. */
	if ((r->at->feature_level < FEATURE_TYPES && writes_collection(m)) ||
	    (r->at->feature_level < FEATURE_PAGES && has_command(m))) {
		request_fail(r, KV_UNSUPPORTED, "%s is too old for collections" FEATURE_ADVICE,
			     TAKE_PTR(r->at)->address);
		return false;
	}
	if (r->at->feature_level < FEATURE_HELD && request_may_be_held(r)) {
		request_fail(r, KV_UNSUPPORTED, "%s is too old for acks=any" FEATURE_ADVICE,
			     TAKE_PTR(r->at)->address);
		return false;
	}
	/* Such a node would ignore the flag, and store a policy that promises less. */
	if (r->at->feature_level < FEATURE_AVAILABLE && m->opcode == OP_CATALOG_CHANGE &&
	    m->catalog_change.change.policy.available) {
		request_fail(r, KV_UNSUPPORTED, "%s is too old for available" FEATURE_ADVICE,
			     TAKE_PTR(r->at)->address);
		return false;
	}
	m->id = id;
	m->epoch = route_epoch(&e->route);
	if (opcode_body(m->opcode, false) == BODY_REQUEST) {
		m->request.typed |= e->config.types || has_command(m) || m->request.large == LARGE_PAGES;
		if (e->config.omit_large && m->request.large == LARGE_REFUSE)
			m->request.large = LARGE_OMIT;
		m->request.deadline_ms = r->policy->node_deadline_ms(r, left_ms);
		m->request.standby_token = request_is_write(r) ? e->standby_token : 0;
		/* A node cannot rule out what a retry's first try did, so it doubts where it could refuse. A try that was
		 * refused did nothing, and the next one is the first again. */
		m->request.attempt = r->attempts_before + (r->maybe_applied ? r->sent_count : 0);
		m->request.attempt = MAX(m->request.attempt, (uint32_t)r->id_given);
		if (!r->maybe_applied && lane_is_held(&r->lane)) {
			lane_name(&r->lane, r->at->owner, &m->request);
			write_id_add_place(m, r->at->owner);
		}
		renew_time(r, left_us);
		request_assign_time(r);
		if (request_is_write(r) && !r->has_time)
			r->safety = RETRY_ONCE; /* the node makes a name for it, another one each time */
	} else if (m->opcode == OP_CLUSTER_INIT) {
		m->cluster_init.deadline_ms = answer_within_ms(left_ms);
	} else if (m->opcode == OP_CLUSTER_CHANGE) {
		/* A refusal that comes after this try was given up would leave the change in doubt. */
		usec_t try_us = MAX(try_end_us(r, now_us), now_us) - now_us;
		m->change.deadline_ms = MIN(answer_within_ms((uint32_t)(try_us / USEC_PER_MSEC)), DEADLINE_MAX_MS);
	} else if (m->opcode == OP_CATALOG_CHANGE) {
		m->catalog_change.deadline_ms = MIN(answer_within_ms(left_ms), DEADLINE_MAX_MS);
	} else if (m->opcode == OP_CATALOG_LIST) {
		m->catalog_list.deadline_ms = MIN(answer_within_ms(left_ms), DEADLINE_MAX_MS);
	}
	if (!buf_try_reserve(out, frame_room(m))) {
		r->at = NULL;
		request_fail(r, KV_OVERLOADED, "the client is out of memory");
		return false;
	}
	enum kv_status status = codec_encode(m, out);
	if (status != KV_OK) {
		r->at = NULL;
		request_fail(r, status, "the request cannot be sent: %s", status_text(status));
		return false;
	}
	r->phase = REQUEST_SENT;
	if (r->sent_count > 0 && !request_is_poll(r)) {
		report_count(&e->links.counters.retries, 1);
		report_event(&e->config, KV_LOG_DEBUG, "request.retried", "retrying at %s after: %s",
			     r->at->address, r->error.message);
	}
	r->sent_count++;
	r->on_link.sent_us = now_us;
	request_wait_for_node(r, now_us, try_end_us(r, now_us));
	return true;
}
