/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/model/rewrite.h"

#include "base/cover.h"
#include "base/mutant.h"
#include "replication/model/deletion_list.h"
#include "replication/model/life.h"

static struct blob *blob_of(struct slice first, struct slice second)
{
	struct blob *blob = blob_new_uninit(first.size + second.size);
	KV_ASSERT(blob);
	if (first.size > 0)
		memcpy(blob->data, first.data, first.size);
	if (second.size > 0)
		memcpy(blob->data + first.size, second.data, second.size);
	return blob;
}

struct blob *rewrite_encode(const struct rewrite *cmd)
{
	CLEANUP(buf_release) struct buf head = BUF_INIT;
	buf_append_u8(&head, (uint8_t)cmd->kind);
	txn_name_append(&head, &cmd->name);
	version_append(&head, cmd->dead);
	buf_append_le64(&head, cmd->after);
	buf_append_le32(&head, cmd->tries);
	buf_append_u8(&head, cmd->want_value);
	if (cmd->value_max != 0)
		buf_append_le32(&head, cmd->value_max);
	return blob_of(buf_slice(&head), cmd->body);
}

bool rewrite_decode(struct slice bytes, struct rewrite *ret)
{
	struct reader in = reader_of(bytes);
	struct txn_write write;
	ret->kind = reader_u8(&in);
	ret->name = txn_name_take(&in);
	ret->dead = version_take(&in);
	ret->after = reader_le64(&in);
	ret->tries = reader_le32(&in);
	ret->want_value = reader_u8(&in) != 0;
	ret->value_max = 0;
	if (ret->kind == REWRITE_LOCK && in.rest.size > 0)
		ret->value_max = reader_le32(&in);
	ret->body = in.rest;
	if (in.failed || ret->kind < REWRITE_LOCK || ret->kind > REWRITE_RENEW)
		return false;
	if (ret->kind == REWRITE_DELETE && ret->dead.hlc >= ret->after)
		return false;
	if (ret->kind == REWRITE_DECIDE || ret->kind == REWRITE_RESOLVE) {
		struct txn_record record = txn_record_decode(ret->body);
		enum txn_state other = ret->kind == REWRITE_DECIDE ? TXN_LINKED : TXN_ABORTED;
		return txn_name_equal(&record.name, &ret->name) &&
		       (txn_record_is_decided(&record) || record.state == other);
	}
	return ret->body.size == 0 || (ret->kind == REWRITE_UNLOCK && txn_write_take(&in, &write));
}

/* ---- keys ---- */

static bool is_dead(const struct rewrite *cmd, const struct txn_name *holder)
{
	return request_id_equal(holder->rid, cmd->name.rid) && version_at_most(holder->attempt, cmd->dead);
}

bool rewrite_waits_for(const struct rewrite *cmd, const struct txn_name *holder)
{
	if (cmd->kind == REWRITE_DELETE)
		return true;
	if (cmd->kind == REWRITE_RENEW)
		return version_is_none(cmd->name.attempt);
	return cmd->kind == REWRITE_LOCK && !txn_name_equal(holder, &cmd->name) && !is_dead(cmd, holder);
}

static enum rewrite_verdict judge_key(const struct rewrite *cmd, const struct record *r)
{
	if (cmd->kind == REWRITE_RENEW)
		return r->intent && version_is_none(cmd->name.attempt) ? VERDICT_WAITS : VERDICT_CHANGES;
	if (r->intent && cmd->kind == REWRITE_DELETE)
		return VERDICT_WAITS;
	if (cmd->kind == REWRITE_DELETE)
		return !r->tombstone && deletion_covers(cmd->dead, r->org) ? VERDICT_CHANGES : VERDICT_SAME;
	if (!r->intent && cmd->kind == REWRITE_UNLOCK)
		return VERDICT_SAME;
	if (!r->intent)
		return r->value_size > VALUE_SIZE_MAX - INTENT_SIZE ? VERDICT_TOO_LARGE : VERDICT_CHANGES;
	struct txn_name holder = intent_decode(r->value).holder;
	bool own = txn_name_equal(&holder, &cmd->name);
	if (cmd->kind == REWRITE_UNLOCK)
		return own || is_dead(cmd, &holder) ? VERDICT_CHANGES : VERDICT_SAME;
	if (own)
		return VERDICT_SAME;
	return rewrite_waits_for(cmd, &holder) ? VERDICT_WAITS : VERDICT_CHANGES;
}

/** Makes FIRST and SECOND the value of R. */
static struct blob *set_value(struct record *r, struct slice first, struct slice second)
{
	struct blob *value = blob_of(first, second);
	r->tombstone = false;
	r->has_value = true;
	r->value = blob_slice(value);
	r->value_size = (uint32_t)value->size;
	r->value_hash = hash64(r->value);
	return value;
}

static struct blob *keep_value(struct record *r)
{
	if (r->tombstone)
		return NULL;
	struct blob *value = blob_of(r->value, slice_of(NULL, 0));
	r->value = blob_slice(value);
	return value;
}

static struct blob *lock(const struct rewrite *cmd, struct record *r)
{
	struct record was = record_committed(r);
	/* The value has expired under the lock of an earlier attempt. */
	if (record_expired(&was, r->ver.hlc))
		was = (struct record){.tombstone = true, .org = version_of_expiry(was.org)};
	const struct intent intent = {.holder = cmd->name,
				      .tries = cmd->tries,
				      .version = r->ver,
				      .fence = r->fence,
				      .expires_ms = was.expires_ms,
				      .value_hash = was.value_hash};
	uint8_t bytes[INTENT_SIZE];
	intent_encode(&intent, bytes);
	r->org = was.org;
	r->type = was.type;
	r->intent = was.tombstone ? INTENT_ON_ABSENT : INTENT_ON_VALUE;
	r->expires_ms = 0;
	return set_value(r, was.value, slice_of(bytes, sizeof bytes));
}

static struct blob *unlock(const struct rewrite *cmd, struct record *r)
{
	struct txn_name holder = intent_decode(r->value).holder;
	struct reader in = reader_of(cmd->body);
	struct txn_write write;
	bool writes = txn_name_equal(&holder, &cmd->name) && txn_write_take(&in, &write);
	CLEANUP(buf_release) struct buf made = BUF_INIT;
	/* A ballot builds on the newest copy of a quorum. So only an unsafe recovery, which has lost the real lock, gets here. */
	if (!record_unlock(r, writes ? &write : NULL, &made))
		COVER(txn_delta_lost);
	return keep_value(r);
}

/** The origin is not the ballot, so that a write from after the commit survives even if it lands later. */
static struct blob *delete_value(const struct rewrite *cmd, struct record *r)
{
	KV_ASSERT(r->org.hlc < cmd->after);
	r->org = (struct version){.hlc = cmd->after};
	r->tombstone = true;
	r->has_value = false;
	r->value = slice_of(NULL, 0);
	r->type = VALUE_STRING;
	r->value_size = 0;
	r->value_hash = r->expires_ms = 0;
	life_note(r, LIFE_FOUND_NOTHING, /* manner= */ 0);
	return NULL;
}

/* ---- transaction records ---- */

static bool has_ended(const struct rewrite *cmd, const struct record *r, hlc_t now)
{
	return r->tombstone && hlc_from_ms(txn_end_ms(cmd->name.t0)) <= now;
}

/** A coordinator begins an attempt only when its earlier ones cannot commit. Others may run the parent of a part, but not the part. */
static bool renews_link(const struct rewrite *cmd, const struct txn_record *linked)
{
	struct txn_record link = txn_record_decode(cmd->body);
	return link.state == TXN_LINKED && request_id_equal(link.parent.rid, linked->parent.rid) &&
	       version_less(linked->name.attempt, link.name.attempt);
}

static enum rewrite_verdict judge_record(const struct rewrite *cmd, const struct record *r)
{
	struct txn_record record = txn_record_decode(r->value);
	bool aborted = record.state == TXN_ABORTED && version_at_most(cmd->name.attempt, record.name.attempt);
	if (cmd->kind == REWRITE_OPEN)
		return VERDICT_SAME;
	bool links = txn_record_links(&record, &cmd->name), names = txn_record_names(&record, &cmd->name);
	if (cmd->kind == REWRITE_FINISH)
		return links || (names && record.state == TXN_DECIDED) ? VERDICT_CHANGES : VERDICT_SAME;
	if (cmd->kind == REWRITE_RESOLVE)
		return links ? VERDICT_CHANGES : VERDICT_SAME;
	if (attempt_reuses(cmd->name.attempt)) {
		bool is_late =
			version_at_most(cmd->name.attempt, record.name.attempt) && record.state != TXN_ABSENT;
		if (MUTANT(recordlate) && cmd->kind == REWRITE_ABORT && !names)
			return VERDICT_CHANGES;
		return is_late ? VERDICT_SAME : VERDICT_CHANGES;
	}
	if (record.state == TXN_LINKED)
		return cmd->kind == REWRITE_DECIDE && !links && (renews_link(cmd, &record) || MUTANT(txnrelink))
			       ? VERDICT_CHANGES
			       : VERDICT_SAME;
	bool decided = txn_record_is_decided(&record);
	if (cmd->kind == REWRITE_DECIDE && (decided ? MUTANT(txntwice) && !names : MUTANT(txnunfenced)))
		return VERDICT_CHANGES;
	return decided || aborted ? VERDICT_SAME : VERDICT_CHANGES;
}

/** No link may expire while its parent can still commit. A part's is ended by its replicas, like a lock (txn/lock_queue.h). */
static uint64_t expiry_of(const struct txn_record *record, uint64_t before_ms)
{
	bool linked = record->state == TXN_LINKED;
	if (record->state == TXN_DECIDED || (linked && !record->member))
		return 0;

	/* It also rules out the earlier attempts, whose transactions may be younger. */
	if (attempt_reuses(record->name.attempt))
		return txn_end_ms(record->name.attempt.hlc);

	return MAX(before_ms, txn_end_ms(MAX(record->name.t0, linked ? record->parent.t0 : 0)));
}

static struct blob *change_record(const struct rewrite *cmd, struct record *r)
{
	/* The tombstone is written all the same: it rules out a decision that a lower ballot left at a minority. */
	if (COVER_IF(has_ended(cmd, r, r->ver.hlc), txn_too_old))
		return NULL;
	struct txn_record record = {.state = TXN_ABORTED, .name = cmd->name};
	if (cmd->kind == REWRITE_DECIDE || cmd->kind == REWRITE_RESOLVE) {
		record = txn_record_decode(cmd->body);
	} else if (cmd->kind == REWRITE_FINISH) {
		record.state = TXN_FINISHED;
		record.response = txn_record_decode(r->value).response;
	}
	CLEANUP(buf_release) struct buf bytes = BUF_INIT;
	txn_record_append(&bytes, &record);
	r->org = r->ver;
	r->expires_ms = expiry_of(&record, r->expires_ms);
	return set_value(r, buf_slice(&bytes), slice_of(NULL, 0));
}

enum rewrite_verdict rewrite_judge(const struct rewrite *cmd, const struct record *r)
{
	KV_ASSERT(r->tombstone || r->has_value);
	return rewrite_is_on_record(cmd) ? judge_record(cmd, r) : judge_key(cmd, r);
}

struct blob *rewrite_apply(const struct rewrite *cmd, struct record *r)
{
	enum rewrite_verdict verdict = rewrite_judge(cmd, r);
	KV_ASSERT(verdict == VERDICT_SAME || verdict == VERDICT_CHANGES);
	if (verdict == VERDICT_SAME || cmd->kind == REWRITE_RENEW)
		return keep_value(r);
	if (rewrite_is_on_record(cmd))
		return change_record(cmd, r);
	if (cmd->kind == REWRITE_DELETE)
		return delete_value(cmd, r);
	return cmd->kind == REWRITE_LOCK ? lock(cmd, r) : unlock(cmd, r);
}

bool rewrite_has_lost(const struct rewrite *cmd, const struct record *before, const struct record *after,
		      struct txn_write *ret)
{
	struct reader in = reader_of(cmd->body);
	if (cmd->kind != REWRITE_UNLOCK || !before->intent || !txn_write_take(&in, ret) || !ret->is_delta)
		return false;
	struct txn_name holder = intent_decode(before->value).holder;
	return txn_name_equal(&holder, &cmd->name) && version_less(after->org, ret->version);
}
