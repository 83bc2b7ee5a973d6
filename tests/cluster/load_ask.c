/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/cluster/load_inside.h"

#include "base/bytes.h"
#include "cli/verify/verify_call.h"
#include "tests/cluster/value.h"

enum { TOKEN_HEAD_SIZE = 2, TOKEN_ENTRY_SIZE = 24 };

/* ---- sessions ---- */

struct stamp load_session_entry(const struct load_thread *t, uint32_t key)
{
	uint8_t token[KV_SESSION_TOKEN_SIZE_MAX];
	size_t size = kv_session_export(t->session, token);
	uint64_t hash = t->load->hashes[key];
	for (size_t at = TOKEN_HEAD_SIZE; at + TOKEN_ENTRY_SIZE <= size; at += TOKEN_ENTRY_SIZE) {
		if (load_le64(token + at) == hash)
			return (struct stamp){.hi = load_le64(token + at + 8), .lo = load_le64(token + at + 16)};
	}
	return (struct stamp){0, 0};
}

/* ---- asking ---- */

/* What the answer holds besides the item. */
struct answer {
	struct kv_item item;
	struct kv_error err;
	enum kv_write_outcome outcome;
};

static void send(struct load_thread *t, const struct asked *a, struct answer *ret)
{
	const struct history_op *op = &a->op;
	struct kv_version expected;
	struct kv_options options = verify_call_options(op, &a->hash, &expected);
	char text[64];
	uint8_t bytes[LOAD_VALUE_MAX];
	struct kv_slice key = load_key(&t->load->options, op->key, text), value = {0};
	options.session = op->session ? t->session : NULL;
	options.receipt = op->kind == HISTORY_GET; /* tells the version of what was deleted, too */
	if (op->size > 0) {
		value_write(op->value, op->key, op->size, bytes);
		value = kv_slice_of(bytes, op->size);
	}
	switch (op->kind) {
	case HISTORY_GET:
		(void)kv_get(t->client, &options, key, &ret->item, &ret->err);
		return;
	case HISTORY_PUT:
		(void)kv_put(t->client, &options, key, value, &ret->item, &ret->err);
		return;
	case HISTORY_DELETE:
		(void)kv_del(t->client, &options, key, &ret->item, &ret->err);
		return;
	case HISTORY_ADD:
		(void)kv_add(t->client, &options, key, op->delta, NULL, &ret->item, &ret->err);
		return;
	case HISTORY_APPEND:
		(void)kv_append(t->client, &options, key, value, NULL, &ret->item, &ret->err);
		return;
	case HISTORY_ASK:
		(void)kv_outcome(t->client, NULL, key, &a->about, &ret->outcome, &ret->item, &ret->err);
		return;
	case HISTORY_EXPIRE:
		break; /* never drawn */
	}
	KV_UNREACHABLE("history kind");
}

/* ---- what answers say ---- */

static uint64_t content_in(struct history *h, struct slice bytes, uint32_t key)
{
	return value_content(h, kv_slice_of(bytes.data, bytes.size), key);
}

/** What the thread's next conditions and questions are about. */
static void remember(struct load_thread *t, const struct history_op *op, const struct answer *r)
{
	if (op->outcome == HISTORY_DOUBT) {
		t->doubt.known = op->level == HISTORY_STRONG && r->err.write.t0 != 0;
		t->doubt.op = op->index;
		t->doubt.key = op->key;
		t->doubt.id = r->err.write;
	}
	if (op->kind != HISTORY_GET || op->outcome == HISTORY_REFUSED || op->level != HISTORY_STRONG ||
	    op->key >= t->load->options.busy_keys)
		return;
	t->saw.known = true;
	t->saw.key = op->key;
	t->saw.version = op->version;
	t->saw.content = op->value;
	t->saw.hash = op->outcome == HISTORY_DONE ? kv_hash(r->item.value) : 0;
}

void load_ask(struct load_thread *t, struct asked *a)
{
	struct load *l = t->load;
	struct answer r = {0};
	send(t, a, &r);
	struct stamp token = a->op.session ? load_session_entry(t, a->op.key) : (struct stamp){0, 0};
	pthread_mutex_lock(&l->lock);
	struct history_op *op = &l->history.ops[a->op.index];
	enum history_outcome outcome =
		verify_call_record(&l->history, op->index, content_in, /* doubt: */ false, &r.err, &r.item);
	bool answered = outcome == HISTORY_DONE || outcome == HISTORY_ABSENT;
	if (answered)
		op->token = token;
	remember(t, op, &r);
	pthread_mutex_unlock(&l->lock);
	if (answered && a->op.kind != HISTORY_ASK)
		atomic_fetch_add_explicit(&l->successes[a->op.level == HISTORY_STRONG][a->op.kind != HISTORY_GET],
					  1, memory_order_relaxed);
	kv_item_release(&r.item);
}
