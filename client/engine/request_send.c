/* SPDX-License-Identifier: Apache-2.0 */
/* Completes the message of a request for one try, with its time, deadline and attempt, and encodes it. See request.h. */
#include "base/buf_try.h"
#include "client/engine/record_place.h"
#include "client/engine/request.h"
#include "client/engine/request_inside.h"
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
 * A strong put loses its single round at the end of its direct window, and replicas remember a retry's past only for seconds. No node has
 * recorded the t0 of a write that was never sent, or only refused, so that time need not count. A transaction keeps its age once it is sent.
 */
static void renew_time(struct request *r, usec_t now_us)
{
	struct msg_request *m = &r->msg.request;
	if (!lane_is_held(&r->lane) || !r->has_time || m->level != LEVEL_STRONG || r->maybe_applied)
		return;
	if ((r->sent_count > 0 && r->msg.opcode == OP_TXN) || now_us < r->began_us + TIME_FRESH_MS * USEC_PER_MSEC)
		return;

	m->t0 = MAX(m->t0, cluster_clock_issue(&r->engine->clock, clock_boot_us()));
}

/** A write that is sure to reach its node at once names a short direct window. Its retries must keep the one that it had. */
static void choose_window(struct request *r, usec_t now_us)
{
	struct msg_request *m = &r->msg.request;
	if (r->maybe_applied || !lane_is_held(&r->lane) || m->level != LEVEL_STRONG || r->msg.opcode == OP_TXN)
		return;

	bool is_prompt = m->value.size < LINK_TRANSFER_SIZE_MIN && link_is_quick(r->at, now_us);
	m->window_ms = is_prompt ? DIRECT_WINDOW_SHORT_MS : 0;
}

static bool has_command(const struct msg *m)
{
	return opcode_body(m->opcode, false) == BODY_REQUEST &&
	       (m->request.update.action == UPDATE_COLLECTION || txn_is_command(&m->request.txn));
}

usec_t request_try_end_us(const struct request *r, usec_t now_us)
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

/** KV_OK if R may go to the node that has answered on LINK. */
static enum kv_status check_node(const struct request *r, const struct link *link, struct kv_error *err)
{
	const struct engine *e = r->engine;
	const struct msg *m = &r->msg;

	/* A tunnel or a load balancer may lead anywhere, and the request is about one node. */
	if (r->target == TARGET_NODE && !uuid_equal(&link->node, &e->route.map->nodes[r->node].uuid))
		return client_error(err, link_has_stranger(link) ? KV_WRONG_CLUSTER : KV_UNAVAILABLE,
				    "its address %s leads to another node from here", link->address);

	/* A new password needs the same protection as that of a login. */
	bool sets_password = m->opcode == OP_CATALOG_CHANGE && m->catalog_change.password.size > 0;
	if (sets_password && !credentials_may_travel(&e->config, &link->transport))
		return client_error(err, KV_REFUSED, PASSWORD_KEPT_BACK, link->address);

	return KV_OK;
}

/** Above 0, a node looks for earlier tries. It cannot always rule them out, and then doubts where it could have refused. */
static uint32_t attempt_number(const struct request *r)
{
	/* A try that was refused did nothing, so the next one is the first again. */
	uint32_t attempt = r->attempts_before;
	if (r->maybe_applied)
		attempt += r->sent_count;

	/* Whoever had the ID before may have sent the write. */
	if (attempt == 0 && r->id_given)
		return 1;

	return attempt;
}

/** Sets the fields by which nodes recognize the tries of one write. */
static void fill_identity(struct request *r, usec_t now_us)
{
	r->msg.request.attempt = attempt_number(r);

	/* An ID records its user and level, and places a transaction's record. It may change only while no try can have had an effect. */
	bool may_rename = !r->maybe_applied && lane_is_held(&r->lane);
	if (may_rename && r->msg.opcode == OP_TXN) {
		record_place_transaction(r, r->at->owner);
	} else if (may_rename) {
		lane_name(&r->lane, r->at->owner, &r->msg.request);
		write_id_add_place(&r->msg, r->at->owner);
	}

	choose_window(r, now_us);
	renew_time(r, now_us);
	request_assign_time(r);

	/* Without the cluster's time the node names the write, differently each time. */
	if (request_is_write(r) && !r->has_time)
		r->safety = RETRY_ONCE;
}

/** Sets the fields that follow from the client rather than from the call. */
static void fill_from_client(struct request *r)
{
	const struct engine *e = r->engine;
	struct msg_request *m = &r->msg.request;

	/* Whoever asks about a collection understands types. */
	if (e->config.types || has_command(&r->msg) || m->large == LARGE_PAGES)
		m->typed = true;

	if (e->config.omit_large && m->large == LARGE_REFUSE)
		m->large = LARGE_OMIT;

	m->region = e->locality.region;
	m->standby_token = request_is_write(r) ? e->standby_token : 0;
}

static void fill_admin_deadline(struct request *r, usec_t now_us, uint32_t left_ms)
{
	struct msg *m = &r->msg;
	switch (m->opcode) {
	case OP_CLUSTER_INIT:
		m->cluster_init.deadline_ms = answer_within_ms(left_ms);
		break;
	case OP_CLUSTER_CHANGE: {
		/* A refusal that comes after this try was given up would leave the change in doubt. */
		usec_t try_us = MAX(request_try_end_us(r, now_us), now_us) - now_us;
		m->change.deadline_ms = MIN(answer_within_ms((uint32_t)(try_us / USEC_PER_MSEC)), DEADLINE_MAX_MS);
		break;
	}
	case OP_CATALOG_CHANGE:
		m->catalog_change.deadline_ms = MIN(answer_within_ms(left_ms), DEADLINE_MAX_MS);
		break;
	case OP_CATALOG_LIST:
		m->catalog_list.deadline_ms = MIN(answer_within_ms(left_ms), DEADLINE_MAX_MS);
		break;
	default:
		break;
	}
}

static void fill_message(struct request *r, uint64_t id, usec_t now_us)
{
	/* It is never 0, which a node would take for its default. */
	usec_t left_us = r->deadline_us > now_us ? r->deadline_us - now_us : 1;
	uint32_t left_ms = (uint32_t)((left_us + USEC_PER_MSEC - 1) / USEC_PER_MSEC);

	r->msg.id = id;
	r->msg.epoch = route_epoch(&r->engine->route);
	if (opcode_body(r->msg.opcode, /* reply= */ false) != BODY_REQUEST) {
		fill_admin_deadline(r, now_us, left_ms);
		return;
	}

	r->msg.request.deadline_ms =
		r->policy->node_deadline_ms ? r->policy->node_deadline_ms(r, left_ms) : left_ms;
	fill_from_client(r);
	fill_identity(r, now_us);
}

static enum kv_status append_frame(const struct msg *m, struct buf *out, struct kv_error *err)
{
	if (!buf_try_reserve(out, frame_room(m)))
		return client_error(err, KV_OVERLOADED, "the client is out of memory");

	enum kv_status status = codec_encode(m, out);
	if (status != KV_OK)
		return client_error(err, status, "the request cannot be sent: %s", status_text(status));

	return KV_OK;
}

static void note_sent(struct request *r, usec_t now_us)
{
	struct engine *e = r->engine;
	r->phase = REQUEST_SENT;

	/* A poll is sent again without having failed. */
	if (r->sent_count > 0 && !request_is_poll(r)) {
		report_count(&e->links.counters.retries, 1);
		report_event(&e->config, KV_LOG_DEBUG, "request.retried", "retrying at %s after: %s",
			     r->at->address, r->error.message);
	}

	r->sent_count++;
	r->on_link.sent_us = now_us;
	request_wait_for_node(r, now_us, request_try_end_us(r, now_us));
}

/** Ends R, which its link has let go already. */
static void fail_unsent(struct request *r, const struct kv_error *why)
{
	r->at = NULL;
	request_fail(r, why->status, "%s", why->message);
}

bool request_encode(struct link_try *t, uint64_t id, struct buf *out)
{
	struct request *r = request_of(t);
	KV_ASSERT(r->phase == REQUEST_QUEUED);

	request_stretch_timeout(r);
	request_follow_link(r, r->at);
	request_follow_quorum(r);
	usec_t now_us = clock_mono_us();

	struct kv_error why;
	if (check_node(r, r->at, &why) != KV_OK) {
		fail_unsent(r, &why);
		return false;
	}

	fill_message(r, id, now_us);
	if (append_frame(&r->msg, out, &why) != KV_OK) {
		fail_unsent(r, &why);
		return false;
	}

	note_sent(r, now_us);
	return true;
}
