/* SPDX-License-Identifier: Apache-2.0 */
#include "client/engine/recheck.h"

#include "base/hash.h"
#include "client/engine/engine.h"
#include "proto/opcode.h"

struct engine_recheck {
	struct request read;
	struct request *write;
};

static bool lacks_version(const struct request *r)
{
	const struct msg_request *m = &r->msg.request;
	if (r->error.status != KV_CONDITION_FAILED || !opcode_has(r->msg.opcode, KEY_WRITE) || !r->reply ||
	    r->reply->msg.opcode != r->msg.opcode || m->update.action == UPDATE_COLLECTION)
		return false;
	const struct msg_result *result = &r->reply->msg.result;
	bool compares = m->has_expected || m->has_expected_hash || m->update.if_match || m->update.if_ttl;
	if (result->update.refusal == REFUSAL_UNKNOWN)
		return compares || m->if_present;

	/* A node names this reason for a repeated update that can have no other. */
	return r->msg.opcode == OP_UPDATE && result->update.refusal == REFUSAL_CONDITION && compares &&
	       result->version.hlc == 0 && result->update.lost;
}

static bool condition_fails(const struct msg_request *m, const struct msg_result *found)
{
	if (found->status == KV_NOT_FOUND)
		return m->update.action == UPDATE_KEEP || m->if_present || m->has_expected_hash ||
		       m->update.if_match || (m->has_expected && m->expected.hlc != 0);
	if (m->has_expected && (m->expected.hlc != found->version.hlc || m->expected.id != found->version.id))
		return true;
	if (found->type != VALUE_STRING)
		return false;
	size_t size = m->update.match_size;
	if (m->update.if_match &&
	    !slice_equal(found->value, slice_of(size ? m->value.data + m->value.size - size : NULL, size)))
		return true;
	return m->has_expected_hash && m->expected_hash != hash64(found->value);
}

/** Makes the reply of READ that of the refused write R. */
static void take_reply(struct request *r, struct request *read)
{
	reply_unref(r->reply);
	r->reply = TAKE_PTR(read->reply);
	r->reply->msg.opcode = r->msg.opcode;
	struct msg_result *result = &r->reply->msg.result;
	result->update.existed = result->status == KV_OK;
	result->update.refusal = REFUSAL_CONDITION;
	if (result->status != KV_OK)
		result->version = (struct version){0};
	result->status = KV_CONDITION_FAILED;
}

static void read_done(struct request *read)
{
	struct engine_recheck *c = container_of(read, struct engine_recheck, read);
	struct request *r = c->write;
	KV_ASSERT(r->phase == REQUEST_DONE);
	bool answered = read->error.status == KV_OK || read->error.status == KV_NOT_FOUND;
	if (answered && condition_fails(&r->msg.request, &read->reply->msg.result))
		take_reply(r, read);
	ilist_push_back(&r->engine->finished, &r->place);
	reply_unref(read->reply);
	reply_unref(read->timed);
	free(c);
}

bool recheck_start(struct request *r)
{
	KV_ASSERT(r->phase == REQUEST_DONE);
	if (!lacks_version(r))
		return false;
	r->reply->msg.result.update.refusal = REFUSAL_UNKNOWN;
	r->reply->msg.result.update.lost = true;
	usec_t left_us = r->deadline_us - MIN(r->deadline_us, clock_mono_us());
	if (left_us < USEC_PER_MSEC)
		return false;
	const struct msg_request *m = &r->msg.request;
	struct engine_recheck *c = xmalloc(sizeof *c);
	struct request *read = &c->read;
	c->write = r;
	request_init(read, OP_GET, TARGET_KEY, RETRY_READ, read_done);
	read->msg.request = (struct msg_request){.bucket = m->bucket,
						 .key = m->key,
						 .level = LEVEL_STRONG,
						 .session = m->session,
						 .trace = m->trace,
						 .receipt_wanted = m->receipt_wanted,
						 .timeline_wanted = m->timeline_wanted};
	read->key_hash = r->key_hash;
	read->timeout_ms = (uint32_t)(left_us / USEC_PER_MSEC);
	read->tries_max = r->tries_max;
	read->prefer = r->served_by;
	read->internal = read->hedged = read->mapless = true;
	request_start(read, r->engine);
	return true;
}
