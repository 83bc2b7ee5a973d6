/* SPDX-License-Identifier: Apache-2.0 */
#include "verify/check_kept.h"

/* The writes that may have taken effect, by key and then in order of invocation. */
struct check_kept {
	const struct history *h;
	const struct history_op **writes;
	uint32_t *first;      /* per key, and one more: position of its first write */
	uint64_t *expires_at; /* per key: invocation of its first put with a time to live */
};

/* What one observation says about the key. */
struct check_kept_sight {
	const struct history_op *op;     /* NULL: the observation is a copy in the settled cluster */
	const struct replica_copy *copy; /* that copy */
	uint32_t key;
	bool shows_lone;      /* an eventual read that has to reflect even a write on one replica */
	bool absent;          /* the key may have been absent */
	bool present;         /* it may have had a value */
	uint64_t content;     /* that value; CONTENT_NONE: unknown */
	struct stamp version; /* its version if the content is unknown; none: unknown too */
};

/* --- writes --- */

static bool may_take_effect(const struct history_op *op)
{
	return history_is_write(op) && op->outcome != HISTORY_REFUSED && op->outcome != HISTORY_FAILED;
}

static int by_key(const void *a, const void *b)
{
	const struct history_op *x = *(const struct history_op *const *)a,
				*y = *(const struct history_op *const *)b;
	if (x->key != y->key)
		return x->key < y->key ? -1 : 1;
	return (x->invoke > y->invoke) - (x->invoke < y->invoke);
}

static void kept_init(struct check_kept *k, const struct history *h)
{
	*k = (struct check_kept){.h = h,
				 .writes = xcalloc((size_t)h->count + 1, sizeof(const struct history_op *)),
				 .first = xcalloc((size_t)h->key_count + 1, sizeof k->first[0]),
				 .expires_at = xcalloc(h->key_count, sizeof k->expires_at[0])};
	uint32_t count = 0;
	for (uint32_t key = 0; key < h->key_count; key++)
		k->expires_at[key] = HISTORY_NEVER;
	for (uint32_t i = 0; i < h->count; i++) {
		const struct history_op *op = &h->ops[i];
		KV_ASSERT(op->key < h->key_count);
		if (!may_take_effect(op))
			continue;
		k->writes[count++] = op;
		k->first[op->key + 1]++;
		if (op->ttl_ms)
			k->expires_at[op->key] = MIN(k->expires_at[op->key], op->invoke);
	}
	for (uint32_t key = 0; key < h->key_count; key++)
		k->first[key + 1] += k->first[key];
	qsort(k->writes, count, sizeof(const struct history_op *), by_key);
}

static void kept_release(struct check_kept *k)
{
	free(k->writes);
	free(k->first);
	free(k->expires_at);
}

/* The position after the last write of KEY that was invoked before MOMENT. */
static uint32_t end_before(const struct check_kept *k, uint32_t key, uint64_t moment)
{
	uint32_t low = k->first[key], high = k->first[key + 1];
	while (low < high) {
		uint32_t middle = low + (high - low) / 2;
		if (k->writes[middle]->invoke < moment)
			low = middle + 1;
		else
			high = middle;
	}
	return low;
}

/* --- order --- */

/* A write that a crash may have taken need not stay, but if it does, it keeps its place in the order. */
static bool was_acknowledged(const struct history_op *op)
{
	return op->outcome == HISTORY_DONE || (op->may_be_lost && !stamp_is_none(op->version));
}

/* Whether the client that sent B had itself received the acknowledgement of A. */
static bool is_same_client(const struct history_op *a, const struct history_op *b)
{
	return a->client == b->client && a->life == b->life && !a->relayed;
}

static bool precedes(const struct history *h, const struct history_op *a, const struct history_op *b)
{
	if (!was_acknowledged(a) || a->complete > b->invoke)
		return false;
	if (is_same_client(a, b) || stamp_less(a->version, b->version))
		return true;
	return b->invoke_us > a->complete_us && b->invoke_us - a->complete_us > h->clock_bound_us;
}

static bool is_eventual_read(const struct check_kept_sight *s) { return s->op && !history_is_strong(s->op); }

/* True if some replica that has acknowledged WRITE must be among those that the observation S has read. */
static bool overlaps(const struct check_kept_sight *s, const struct history_op *write)
{
	enum history_replies replies = is_eventual_read(s) ? s->op->replies : HISTORY_REPLIES_MAJORITY;
	bool reads_quorum = replies == HISTORY_REPLIES_MAJORITY || replies == HISTORY_REPLIES_ALL;
	if (history_is_strong(write))
		return reads_quorum;

	/* A crash may take it from all that have acknowledged it. */
	if (write->no_sync)
		return false;

	switch (write->acks) {
	case HISTORY_ACKS_ALL:
		return true;
	case HISTORY_ACKS_EACH:
		return reads_quorum || replies == HISTORY_REPLIES_LOCAL;
	case HISTORY_ACKS_MAJORITY:
		return reads_quorum;
	case HISTORY_ACKS_LOCAL:
		return replies == HISTORY_REPLIES_ALL ||
		       (replies == HISTORY_REPLIES_LOCAL && s->op->region == write->region);
	case HISTORY_ACKS_DEFAULT:
	case HISTORY_ACKS_ONE:
		break;
	}
	return s->shows_lone;
}

static bool must_reflect(const struct check_kept_sight *s, const struct history_op *write)
{
	if (write->outcome != HISTORY_DONE)
		return false;
	if (!s->op)
		return true;
	return write->complete < s->op->invoke && overlaps(s, write);
}

/* The last write that S has to reflect and SOURCE precedes, or NULL. SOURCE NULL: the key before any write. */
static const struct history_op *find_lost(const struct check_kept *k, const struct check_kept_sight *s,
					  const struct history_op *source)
{
	for (uint32_t i = end_before(k, s->key, s->op ? s->op->invoke : HISTORY_NEVER); i > k->first[s->key]; i--) {
		const struct history_op *write = k->writes[i - 1];
		if (source && write->invoke < source->complete)
			break;
		if (must_reflect(s, write) && (!source || precedes(k->h, source, write)))
			return write;
	}
	return NULL;
}

/* --- sources --- */

static bool may_leave_absent(const struct check_kept *k, const struct check_kept_sight *s,
			     const struct history_op *write)
{
	if (write->kind == HISTORY_DELETE)
		return true;
	/* An increment or an append inherits the expiry time of the value that it changes. */
	if (history_keeps_ttl(write))
		return k->expires_at[s->key] < write->complete;
	if (!write->ttl_ms || !s->op)
		return write->ttl_ms != 0;
	usec_t end_us = write->invoke_us + write->ttl_ms * USEC_PER_MSEC;
	return end_us <= s->op->complete_us || end_us - s->op->complete_us <= k->h->clock_bound_us;
}

static bool may_leave_value(const struct check_kept *k, const struct check_kept_sight *s,
			    const struct history_op *write)
{
	if (write->kind == HISTORY_DELETE)
		return false;
	if (s->content == CONTENT_NONE)
		return stamp_is_none(s->version) || stamp_is_none(write->version) ||
		       stamp_equal(s->version, write->version);
	if (write->kind == HISTORY_EXPIRE)
		return !write->has_found || write->found == s->content;
	int64_t number;
	if (write->kind == HISTORY_ADD)
		return content_is_number(s->content, &number) && (!write->has_result || write->result == number);
	const struct history_link *link = history_link_of(k->h, s->content);
	return write->value == (link ? link->piece : s->content);
}

/** True if an attempt of OP can have left what S saw, although no response says so. SOURCE is the write that S was traced to, or NULL. */
static bool attempt_fits(const struct check_kept_sight *s, const struct history_op *source,
			 const struct history_op *op)
{
	if (op->key != s->key || !history_is_strong(op))
		return false;

	if (s->absent)
		return op->kind == HISTORY_DELETE;

	/* Other values are unique, but two increments can have the same sum. */
	return op->kind == HISTORY_ADD && source && source->kind == HISTORY_ADD;
}

/*
 * An eventual read can see the attempt of a strong write that a later ballot cancels. True if S has a version that is newer than LOST,
 * and a write was running that can have made it.
 */
static bool may_see_cancelled_attempt(const struct history *h, const struct check_kept_sight *s,
				      const struct history_op *source, const struct history_op *lost)
{
	if (!is_eventual_read(s) || !stamp_less(lost->version, s->op->version))
		return false;

	for (const struct history_op *op = h->ops; op < h->ops + h->count; op++) {
		bool was_running = op->invoke < s->op->complete && op->complete > lost->invoke;
		if (was_running && attempt_fits(s, source, op))
			return true;
	}
	return false;
}

static bool report(const struct check_kept_sight *s, const struct history_op *source, const struct history_op *lost,
		   struct verdict *v)
{
	char who[48], what[96];
	if (s->op)
		snprintf(who, sizeof who, "#%u saw", s->op->index);
	else
		snprintf(who, sizeof who, "node %u ends with", s->copy->node);
	if (source)
		snprintf(what, sizeof what, "the result of #%u, an earlier write of %s client", source->index,
			 is_same_client(source, lost) ? "the same" : "another");
	else
		snprintf(what, sizeof what, "no value, although nothing deleted it");
	if (is_eventual_read(s))
		return verdict_fail(v, "overlap", s->key, "a read with replies=%s has missed #%u: %s %s",
				    history_replies_name(s->op->replies), lost->index, who, what);
	return verdict_fail(v, "kept", s->key, "#%u was acknowledged and is lost: %s %s", lost->index, who, what);
}

static bool check_sight(const struct check_kept *k, const struct check_kept_sight *s, struct verdict *v)
{
	KV_ASSERT(s->key < k->h->key_count);
	KV_ASSERT(s->absent || s->present);
	const struct history_op *source = NULL, *lost = NULL;
	if (s->absent && !(lost = find_lost(k, s, NULL)))
		return true;
	uint32_t end = end_before(k, s->key, s->op ? s->op->complete : HISTORY_NEVER);
	for (uint32_t i = end; i > k->first[s->key]; i--) {
		const struct history_op *write = k->writes[i - 1];
		bool fits = (s->absent && may_leave_absent(k, s, write)) ||
			    (s->present && may_leave_value(k, s, write));
		if (!fits || write == s->op)
			continue;
		const struct history_op *missed = find_lost(k, s, write);
		if (!missed)
			return true;
		if (!source) {
			source = write;
			lost = missed;
		}
	}
	return !lost || may_see_cancelled_attempt(k->h, s, source, lost) || report(s, source, lost, v);
}

/* --- observations --- */

static struct check_kept_sight sight_of_content(const struct history_op *op, uint32_t key, uint64_t content)
{
	bool absent = content == CONTENT_NONE;
	return (struct check_kept_sight){
		.op = op, .key = key, .absent = absent, .present = !absent, .content = content};
}

/* Judges S and, if its content was left by an append, the value that this append extended. */
static bool check_content(const struct check_kept *k, const struct check_kept_sight *s, struct verdict *v)
{
	if (!check_sight(k, s, v))
		return false;
	if (s->content == CONTENT_NONE)
		return true;
	const struct history_link *link = history_link_of(k->h, s->content);
	uint64_t piece = link ? link->piece : s->content;
	if (piece >= CONTENT_PUT_MAX)
		return true;
	uint32_t end = end_before(k, s->key, s->op ? s->op->complete : HISTORY_NEVER);
	for (uint32_t i = end; i > k->first[s->key]; i--) {
		const struct history_op *write = k->writes[i - 1];
		if (write->value != piece)
			continue;
		struct check_kept_sight base = sight_of_content(write, s->key, link ? link->base : CONTENT_NONE);
		return write->kind != HISTORY_APPEND || check_sight(k, &base, v);
	}
	return true;
}

/* What a strong write that was carried out must have found. False if it does not depend on the key. */
static bool sight_of_write(const struct history_op *op, struct check_kept_sight *ret)
{
	const struct history_condition *when = &op->when;
	if (op->has_found) {
		*ret = sight_of_content(op, op->key, op->found);
	} else if (when->has_value) {
		*ret = sight_of_content(op, op->key, when->value);
	} else if (when->has_version && stamp_is_none(when->version)) {
		*ret = sight_of_content(op, op->key, CONTENT_NONE);
	} else if (when->has_version || when->present) {
		*ret = (struct check_kept_sight){.op = op, .key = op->key, .present = true};
		ret->version = when->has_version ? when->version : ret->version;
	} else if (op->kind == HISTORY_ADD && op->has_result) {
		int64_t before;
		if (__builtin_sub_overflow(op->result, op->delta, &before))
			return false;
		*ret = sight_of_content(op, op->key, content_number(before));
		ret->absent = before == 0;
	} else {
		return false;
	}
	return true;
}

/* False if OP says nothing about what the key held. */
static bool sight_of(const struct history_op *op, struct check_kept_sight *ret)
{
	if (!history_is_strong(op) || op->kind == HISTORY_ASK)
		return false;
	if (op->kind == HISTORY_GET) {
		*ret = sight_of_content(op, op->key, op->value);
		return history_is_answered(op);
	}
	if (op->outcome == HISTORY_DONE)
		return sight_of_write(op, ret);
	if (op->outcome != HISTORY_FAILED || op->fenced_off)
		return false;
	if (op->has_found)
		*ret = sight_of_content(op, op->key, op->found);
	else
		*ret = (struct check_kept_sight){.op = op, .key = op->key, .present = true, .version = op->version};
	return op->has_found || !stamp_is_none(op->version);
}

bool check_kept(const struct history *h, struct verdict *v)
{
	struct check_kept k;
	kept_init(&k, h);
	bool holds = true;
	for (uint32_t i = 0; holds && i < h->count; i++) {
		struct check_kept_sight s;
		holds = !sight_of(&h->ops[i], &s) || check_content(&k, &s, v);
	}
	kept_release(&k);
	return holds;
}

bool check_overlap(const struct history *h, struct verdict *v)
{
	struct check_kept k;
	kept_init(&k, h);

	bool holds = true;
	for (uint32_t i = 0; holds && i < h->count; i++) {
		const struct history_op *op = &h->ops[i];
		if (op->replies == HISTORY_REPLIES_DEFAULT || !history_is_answered(op))
			continue;

		KV_ASSERT(op->kind == HISTORY_GET && op->level == HISTORY_EVENTUAL);
		struct check_kept_sight s = sight_of_content(op, op->key, op->value);
		s.shows_lone = op->replies == HISTORY_REPLIES_ALL && !h->rows_change;
		holds = check_sight(&k, &s, v);
	}

	kept_release(&k);
	return holds;
}

bool check_kept_replicas(const struct history *h, const struct replicas *r, struct verdict *v)
{
	struct check_kept k;
	kept_init(&k, h);
	bool holds = true;
	for (uint32_t i = 0; holds && i < r->count; i++) {
		struct check_kept_sight s = sight_of_content(NULL, r->copies[i].key, r->copies[i].value);
		s.copy = &r->copies[i];
		holds = check_content(&k, &s, v);
	}
	kept_release(&k);
	return holds;
}
