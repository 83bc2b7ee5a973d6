/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/inspect/explain.h"

#include "base/status.h"
#include "cli/text/text.h"

static bool is_none(struct kv_version v) { return v.hlc == 0 && v.id == 0; }

static bool is_same(struct kv_version a, struct kv_version b) { return kv_version_compare(a, b) == 0; }

static bool is_member(const struct explain_node *n) { return n->old || n->next; }

static bool is_joining(const struct explain_node *n) { return n->next && !n->old; }

/** A move is still copying to it: what it lacks means nothing yet. */
static bool is_filling(const struct explain_node *n) { return is_joining(n) && n->e.stage != KV_MOVE_DONE; }

/** What is in memory is known to be whole, whatever became of the disk below it. */
static bool is_damaged(const struct explain_node *n)
{
	return n->answers && (n->e.disk == KV_ON_DISK_DAMAGED || n->e.disk == KV_ON_DISK_UNREADABLE);
}

/** What it says of its copy can be built on. */
static bool tells(const struct explain_node *n) { return n->answers && (!is_damaged(n) || n->e.in_memory); }

static bool has_copy(const struct explain_node *n) { return tells(n) && !is_none(n->e.copy); }

static bool is_expired(const struct explain *x, const struct explain_node *n)
{
	return n->e.expires_ms != 0 && n->e.expires_ms <= x->now_ms;
}

/** It has no copy, and has purged deletions as new as the newest copy. */
static bool is_purged_past(const struct explain *x, const struct explain_node *n)
{
	return x->newest && is_member(n) && !is_filling(n) && tells(n) && is_none(n->e.copy) &&
	       kv_version_compare(x->newest->e.copy, n->e.drop) <= 0;
}

/** Only a tombstone or an expired value is ever purged. */
static bool dropped_newest(const struct explain *x, const struct explain_node *n)
{
	return is_purged_past(x, n) && (x->newest->e.tombstone || is_expired(x, x->newest));
}

static bool has_newest(const struct explain *x, const struct explain_node *n)
{
	return has_copy(n) && is_same(n->e.version, x->newest->e.version);
}

bool explain_is_behind(const struct explain *x, const struct explain_node *n)
{
	return x->newest && is_member(n) && tells(n) && !has_newest(x, n) && !dropped_newest(x, n) &&
	       !is_filling(n);
}

/** The same version with another value: no rule allows that. */
static bool contradicts(const struct explain *x, const struct explain_node *n)
{
	return x->newest && is_member(n) && has_copy(n) && is_same(n->e.copy, x->newest->e.copy) &&
	       (n->e.value_hash != x->newest->e.value_hash || n->type != x->newest->type ||
		n->e.tombstone != x->newest->e.tombstone);
}

static bool pick_stuck(const struct explain *x, const struct explain_node *n)
{
	return n->answers && n->e.is_stuck;
}

static bool has_majority(const struct explain *x)
{
	return x->old_serving * 2 > x->old_count && (!x->moving || x->next_serving * 2 > x->next_count);
}

static void count_node(struct explain *x, const struct explain_node *n)
{
	bool serves = n->answers && n->e.serves && !is_damaged(n);
	if (n->answers)
		x->now_ms = MAX(x->now_ms, n->e.clock_ms);
	if (!is_member(n))
		return;
	x->members++;
	x->answering += n->answers;
	x->filling += is_filling(n);
	x->old_count += n->old;
	x->next_count += n->next;
	x->old_serving += n->old && serves;
	x->next_serving += n->next && serves;
	if (has_copy(n) && (!x->newest || kv_version_compare(x->newest->e.copy, n->e.copy) < 0))
		x->newest = n;
}

void explain_judge(struct explain *x, const struct explain_node *nodes, size_t count, bool moving)
{
	*x = (struct explain){.nodes = nodes, .count = count, .moving = moving};
	for (size_t i = 0; i < count; i++)
		count_node(x, &nodes[i]);
	bool damaged = false, behind = false, stuck = false;
	for (size_t i = 0; i < count; i++) {
		const struct explain_node *n = &nodes[i];
		damaged |= (is_member(n) && is_damaged(n)) || contradicts(x, n);
		behind |= explain_is_behind(x, n);
		stuck |= pick_stuck(x, n);
		x->holders += x->newest && is_member(n) && has_newest(x, n);
	}
	if (damaged)
		x->state = EXPLAIN_DAMAGED;
	else if (!has_majority(x))
		x->state = EXPLAIN_NO_MAJORITY;
	else if (stuck)
		x->state = EXPLAIN_LOCKED;
	else if (behind)
		x->state = EXPLAIN_BEHIND;
	else if (x->answering < x->members)
		x->state = EXPLAIN_PARTIAL;
	else
		x->state = x->newest ? EXPLAIN_AGREE : EXPLAIN_NOWHERE;
}

/* ---- Words ---- */

static bool is_held(const struct explain *x)
{
	bool held = false;
	for (size_t i = 0; i < x->count; i++)
		held |= x->nodes[i].held.key;
	return held;
}

/** "n1", "n1 and n3", "n1, n2 and n3": the nodes for which PICK holds. Returns how many. */
static size_t append_names(const struct explain *x,
			   bool (*pick)(const struct explain *, const struct explain_node *), struct buf *out)
{
	size_t count = 0, told = 0;
	for (size_t i = 0; i < x->count; i++)
		count += pick(x, &x->nodes[i]);
	for (size_t i = 0; i < x->count; i++) {
		if (!pick(x, &x->nodes[i]))
			continue;
		buf_printf(out, "%s%s", told == 0 ? "" : told + 1 == count ? " and " : ", ", x->nodes[i].name);
		told++;
	}
	return count;
}

static bool pick_serving(const struct explain *x, const struct explain_node *n)
{
	return is_member(n) && n->answers && n->e.serves && !is_damaged(n);
}

static bool pick_damaged(const struct explain *x, const struct explain_node *n)
{
	return is_member(n) && is_damaged(n);
}

static bool pick_holder(const struct explain *x, const struct explain_node *n)
{
	return x->newest && is_member(n) && has_newest(x, n) && !is_damaged(n);
}

/** What the newest copy is: "version V, 5 B". */
static void append_newest(const struct explain *x, struct buf *out)
{
	char version[KV_VERSION_TEXT_SIZE];
	if (!x->newest) {
		buf_append_str(out, "the key does not exist");
		return;
	}
	const struct kv_explanation *e = &x->newest->e;
	kv_version_format(e->version, version);
	if (e->tombstone) {
		buf_printf(out, "the key is deleted, version %s", version);
		return;
	}
	buf_printf(out, "version %s, ", version);
	if (x->newest->type != KV_TYPE_STRING)
		buf_printf(out, "a %s of %s", kv_type_name(x->newest->type),
			   x->collection_size > 0 ? "about " : "");
	text_append_size(out, x->collection_size > 0 ? x->collection_size : e->value_size);
	if (is_expired(x, x->newest))
		buf_append_str(out, ", expired");
}

static void append_missing_majority(const struct explain *x, struct buf *out)
{
	if (x->moving)
		buf_printf(out, "%u of %u current and %u of %u new replicas are available", x->old_serving,
			   x->old_count, x->next_serving, x->next_count);
	else
		buf_printf(out, "%u of %u replica%s %s available", x->old_serving, x->old_count,
			   text_plural(x->old_count), x->old_serving == 1 ? "is" : "are");
	buf_append_str(out, ": no quorum, so strong requests for this key fail; eventual requests ");
	CLEANUP(buf_release) struct buf names = BUF_INIT;
	if (append_names(x, pick_serving, &names) > 0)
		buf_printf(out, "are served by %s", buf_cstr(&names));
	else
		buf_append_str(out, "fail as well");
}

static void append_behind_names(const struct explain *x, struct buf *out)
{
	if (append_names(x, explain_is_behind, out) == 1)
		buf_append_str(out, " is behind");
	else
		buf_append_str(out, " are behind");
	buf_append_str(out, "; the newest copy is ");
	if (x->newest->e.tombstone)
		buf_append_str(out, "a tombstone: ");
	append_newest(x, out);
	buf_append_str(out, ", on ");
	append_names(x, pick_holder, out);
}

static void append_agreement(const struct explain *x, struct buf *out)
{
	CLEANUP(buf_release) struct buf purged = BUF_INIT;
	size_t purged_count = append_names(x, dropped_newest, &purged);
	uint32_t filled = x->members - x->filling;
	const char *which = x->filling > 0 ? "present " : "";
	if (purged_count > 0) {
		buf_printf(out, "%s %s purged the key; on ", buf_cstr(&purged), purged_count == 1 ? "has" : "have");
		append_names(x, pick_holder, out);
		buf_append_str(out, ": ");
	} else if (x->state == EXPLAIN_PARTIAL) {
		buf_printf(out, "%u of %u replicas responded and agree: ", x->answering, x->members);
	} else if (filled == 1) {
		buf_printf(out, "the only %sreplica reports: ", which);
	} else {
		buf_printf(out, "all %u %sreplicas agree: ", filled, which);
	}
	append_newest(x, out);
}

void explain_words(const struct explain *x, struct buf *out)
{
	switch (x->state) {
	case EXPLAIN_AGREE:
	case EXPLAIN_PARTIAL:
		append_agreement(x, out);
		return;
	case EXPLAIN_NOWHERE:
		buf_printf(out, "no %sreplica has the key: %s", x->filling > 0 ? "present " : "",
			   is_held(x) ? "its write is still held"
				      : "it was never written, or its tombstone was purged");
		return;
	case EXPLAIN_BEHIND:
		append_behind_names(x, out);
		return;
	case EXPLAIN_NO_MAJORITY:
		append_missing_majority(x, out);
		return;
	case EXPLAIN_LOCKED:
		buf_append_str(out, "the key is locked on ");
		append_names(x, pick_stuck, out);
		buf_append_str(
			out,
			" by a transaction that lost the quorum of another key while deciding; writes and strong "
			"reads fail until the missing nodes return");
		return;
	case EXPLAIN_DAMAGED: {
		CLEANUP(buf_release) struct buf names = BUF_INIT;
		size_t count = append_names(x, pick_damaged, &names);
		if (count == 0)
			buf_append_str(out, "replicas hold different values with the same version");
		else
			buf_printf(out, "the record%s on %s %s damaged", count == 1 ? "" : "s", buf_cstr(&names),
				   count == 1 ? "is" : "are");
		return;
	}
	}
	KV_UNREACHABLE("explain state");
}

/* ---- Notes ---- */

/** Who keeps a hint of the key, or a mark for its partition, for N; false: nobody that answers. */
static bool append_keepers(const struct explain *x, const struct explain_node *n, struct buf *out)
{
	bool any = false;
	for (size_t i = 0; i < x->count; i++) {
		const struct explain_node *keeper = &x->nodes[i];
		for (uint32_t j = 0; keeper->answers && j < keeper->e.hint_count; j++) {
			const struct kv_explained_hint *hint = &keeper->e.hints[j];
			if (hint->target != n->index)
				continue;
			buf_printf(out, "%s%s", any ? " and " : "",
				   hint->key ? "a hint is pending on "
					     : "the whole partition is marked for repair on ");
			buf_append_str(out, keeper->name);
			any = true;
		}
	}
	return any;
}

static void note_behind(const struct explain *x, const struct explain_node *n, struct buf *out)
{
	char version[KV_VERSION_TEXT_SIZE];
	kv_version_format(n->e.version, version);
	if (is_none(n->e.copy))
		buf_printf(out, "%s has no copy; ", n->name);
	else
		buf_printf(out, "%s has %s %s; ", n->name, n->e.tombstone ? "a tombstone with version" : "version",
			   version);
	if (is_purged_past(x, n))
		buf_append_str(
			out,
			"it has purged deletions newer than this version, so repair will not copy it; either the key was deleted or the node has lost data; write or delete the key to settle it\n");
	else if (append_keepers(x, n, out))
		buf_append_str(out, "; the write is delivered when the node is reachable\n");
	else
		buf_append_str(
			out,
			"no hint is pending; a strong read of the key or the next anti-entropy repair (kvctl repair run) will update it\n");
}

static void note_silent(const struct explain *x, const struct explain_node *n, struct buf *out)
{
	buf_printf(out, "%s is not responding (%s)", n->name, n->error ? n->error : "no answer");
	CLEANUP(buf_release) struct buf keepers = BUF_INIT;
	if (append_keepers(x, n, &keepers))
		buf_printf(out, "; %s", buf_cstr(&keepers));
	buf_append_str(out, "\n");
}

static void note_damaged(const struct explain *x, const struct explain_node *n, struct buf *out)
{
	CLEANUP(buf_release) struct buf holders = BUF_INIT;
	buf_printf(out,
		   n->e.disk == KV_ON_DISK_UNREADABLE
			   ? "%s cannot read the block that holds the record (checksum mismatch)"
			   : "%s has a record that does not match its checksum",
		   n->name);
	if (n->e.in_memory)
		buf_append_str(out, "; it still has the value in memory");
	buf_append_str(out, ". The node stops when it needs this record. It cannot safely copy it from other "
			    "replicas, because the record may have held a Paxos promise. Stop the node and replace "
			    "it: kvctl node replace ");
	buf_printf(out, "%s ADDRESS, then kvctl cluster commit", n->name);
	size_t count = append_names(x, pick_holder, &holders);
	if (count > 0)
		buf_printf(out, ". No data is lost: %s %s an intact copy", buf_cstr(&holders),
			   count == 1 ? "has" : "have");
	else
		buf_append_str(out, ". No other responding replica has the key");
	buf_append_str(out, "\n");
}

static const char *stage_word(enum kv_move_stage stage)
{
	switch (stage) {
	case KV_MOVE_WAITING:
		return "has not started copying";
	case KV_MOVE_OPENING:
		return "is fetching the Paxos ballot floors from the current replicas";
	case KV_MOVE_COPYING:
		return "is copying the data";
	case KV_MOVE_CHECKING:
		return "is verifying the copied data";
	case KV_MOVE_DONE:
		return "has all the data and is waiting for the new cluster map";
	}
	return "is in a stage that this version of kvctl does not know";
}

static void note_moving(const struct explain *x, const struct explain_node *n, struct buf *out)
{
	if (is_joining(n)) {
		buf_printf(out, "%s is becoming a replica", n->name);
		if (n->answers)
			buf_printf(out, " and %s", stage_word(n->e.stage));
		buf_append_str(out, "\n");
	} else if (n->old && !n->next) {
		buf_printf(out, "%s remains a replica until the partition move finishes\n", n->name);
	}
}

static void note_copy(const struct explain *x, const struct explain_node *n, struct buf *out)
{
	const struct kv_explanation *e = &n->e;
	if (contradicts(x, n))
		buf_printf(out,
			   "%s and %s hold different values with the same version; please report this as a bug\n",
			   n->name, x->newest->name);
	if (has_copy(n) && e->weak)
		buf_printf(
			out,
			"%s's copy is weak, which is normal after hinted handoff or repair and needs no action: it is stored, and a strong read that needs it confirms it first\n",
			n->name);

	/* A healthy key has such a promise too: its last coordinator has taken one for the next write. */
	bool is_healthy = x->state == EXPLAIN_AGREE || x->state == EXPLAIN_PARTIAL;
	if (!is_healthy && has_copy(n) && kv_version_compare(e->copy, e->promised) < 0)
		buf_printf(
			out,
			"%s has promised a Paxos ballot newer than its copy: a write may be in flight, or have been abandoned\n",
			n->name);
	if (e->writing)
		buf_printf(out, "%s is writing the key to disk\n", n->name);
	if (!e->serves && is_member(n) && !is_joining(n))
		buf_printf(out, "%s does not serve the partition yet\n", n->name);
}

static void note_node(const struct explain *x, const struct explain_node *n, struct buf *out)
{
	if (!is_member(n)) {
		if (has_copy(n))
			buf_printf(
				out,
				"%s is not a replica but still has a copy, which will be removed once it is no longer needed\n",
				n->name);
		return;
	}
	if (x->moving)
		note_moving(x, n, out);
	if (!n->answers) {
		note_silent(x, n, out);
		return;
	}
	if (is_damaged(n))
		note_damaged(x, n, out);
	if (explain_is_behind(x, n))
		note_behind(x, n, out);
	note_copy(x, n, out);
}

/** Of the nodes' maps one is newer: they are being told, or cannot be. */
static void note_maps(const struct explain *x, struct buf *out)
{
	uint64_t newest = 0;
	for (size_t i = 0; i < x->count; i++)
		newest = MAX(newest, x->nodes[i].answers ? x->nodes[i].e.config_epoch : 0);
	for (size_t i = 0; i < x->count; i++) {
		const struct explain_node *n = &x->nodes[i];
		if (n->answers && is_member(n) && n->e.config_epoch < newest)
			buf_printf(
				out,
				"%s has the partition's replica set from map epoch %llu, while other nodes have epoch %llu\n",
				n->name, (unsigned long long)n->e.config_epoch, (unsigned long long)newest);
	}
}

static void note_held(const struct explain *x, const struct explain_node *n, struct buf *out)
{
	if (!n->held.key)
		return;
	char version[KV_VERSION_TEXT_SIZE];
	kv_version_format(n->held.version, version);
	buf_printf(out, "%s has held a write with version %s for ", n->name, version);
	text_append_ms(out, x->now_ms - MIN(x->now_ms, n->held.created_ms));
	buf_printf(out, "; it lands when %s reaches a quorum, and the ledger lists it if it loses\n", n->name);
}

void explain_notes(const struct explain *x, struct buf *out)
{
	if (x->state == EXPLAIN_DAMAGED && !has_majority(x)) {
		append_missing_majority(x, out);
		buf_append_str(out, "\n");
	}
	if (x->moving)
		buf_append_str(
			out,
			"the partition is moving: strong requests need a quorum of both the current and the new replicas\n");
	for (size_t i = 0; i < x->count; i++) {
		note_held(x, &x->nodes[i], out);
		note_node(x, &x->nodes[i], out);
	}
	note_maps(x, out);
	if (x->state == EXPLAIN_BEHIND && x->holders * 2 <= x->members && x->answering == x->members)
		buf_printf(
			out,
			"the newest version is on %u of %u replicas: either an eventual write is still replicating, or a strong write did not reach a quorum; the next strong read settles it\n",
			x->holders, x->members);
	if (x->newest && x->newest->e.fence != 0)
		buf_printf(out, "writes with a fencing token need a token of at least %llu\n",
			   (unsigned long long)x->newest->e.fence);
}

/* ---- Names ---- */

const char *explain_holds(const struct explain *x, const struct explain_node *n)
{
	if (!n->answers)
		return "no answer";
	if (n->e.disk == KV_ON_DISK_UNREADABLE)
		return "unreadable";
	if (n->e.disk == KV_ON_DISK_DAMAGED)
		return "damaged";
	if (is_none(n->e.copy))
		return "nothing";
	return n->e.tombstone ? "deletion" : is_expired(x, n) ? "expired" : "value";
}

const char *explain_state_name(enum explain_state state)
{
	static const char *const names[] = {
		[EXPLAIN_AGREE] = "agree",   [EXPLAIN_NOWHERE] = "nowhere",         [EXPLAIN_PARTIAL] = "partial",
		[EXPLAIN_BEHIND] = "behind", [EXPLAIN_NO_MAJORITY] = "no_majority", [EXPLAIN_DAMAGED] = "damaged",
		[EXPLAIN_LOCKED] = "locked"};
	return names[state];
}

int explain_exit_code(enum explain_state state)
{
	enum { CHECK_FAILED = 10 };
	switch (state) {
	case EXPLAIN_NOWHERE:
		return status_exit_code(KV_NOT_FOUND);
	case EXPLAIN_NO_MAJORITY:
	case EXPLAIN_LOCKED:
		return status_exit_code(KV_UNAVAILABLE);
	case EXPLAIN_DAMAGED:
		return CHECK_FAILED;
	default:
		return 0;
	}
}
