/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/txn/group.h"

#include "base/mutant.h"
#include "replication/txn/reservation.h"
#include "replication/txn/roots.h"

/* A version's successor is taken by its expiry (version_of_expiry). */
enum { VERSION_STEP = 2 };

static bool fits(const struct steps *shared, const struct txn *txn)
{
	uint32_t count = shared->key_count;
	for (uint32_t i = 0; i < txn->steps.key_count; i++)
		count += !steps_find(shared, &txn->steps.keys[i]);
	return count <= TXN_RECORD_KEYS_MAX;
}

static void add_keys(struct steps *shared, const struct txn *txn)
{
	for (const struct step_key *k = txn->steps.keys; k != txn->steps.keys + txn->steps.key_count; k++) {
		struct step_key *own = steps_find(shared, k);
		if (!own) {
			own = &shared->keys[shared->key_count++];
			*own = (struct step_key){.bucket = k->bucket,
						 .key = blob_ref(k->key),
						 .hash = k->hash,
						 .gets_no_value = true};
		}
		own->wants_value |= k->wants_value;
		own->gets_no_value &= k->gets_no_value;
	}
}

/** Two tries of one request would share one link, and both be applied. */
static bool is_repeated(const struct ilist *waiting, const struct txn *txn)
{
	struct ilink *link = ilist_first(waiting);
	while (!request_id_equal(txn_of_queue(link)->name.rid, txn->name.rid))
		link = ilist_next(waiting, link);
	return link != &txn->queue_link && !MUTANT(txnpair);
}

uint32_t group_choose(const struct ilist *waiting, struct steps *ret)
{
	*ret = (struct steps){.keys = xcalloc(TXN_RECORD_KEYS_MAX, sizeof *ret->keys)};
	uint32_t count = 0;
	size_t size = 0;
	for (struct ilink *link = ilist_first(waiting); link && count < TXN_GROUP_MAX;
	     link = ilist_next(waiting, link)) {
		const struct txn *txn = txn_of_queue(link);
		size += txn->size;
		if (size > TXN_RECORD_SIZE || !fits(ret, txn) || is_repeated(waiting, txn))
			break;
		add_keys(ret, txn);
		count++;
	}
	KV_ASSERT(count > 0); /* commit_queue_enter lets only small ones wait */
	return count;
}

bool group_run(struct node_core *core, struct steps *shared, struct txn *txn, struct page_set *pages, size_t *size)
{
	struct step_key *const end = txn->steps.keys + txn->steps.key_count;
	steps_forget(core, &txn->steps);
	for (struct step_key *k = txn->steps.keys; k != end; k++) {
		const struct step_key *own = steps_find(shared, k);
		KV_ASSERT(own);
		k->now = own->now;
		k->now.written = false;
		k->now.value = k->wants_value ? blob_ref(own->now.value) : NULL;
		k->found_bytes = own->found_bytes;
	}
	roots_run(core, txn, pages);
	if (page_set_waits(pages) || txn->anchors.size > 0)
		return true; /* the run is void */
	if (!txn_reserve(core, &txn->steps))
		return false;
	*size += txn->results.size;
	for (const struct step_key *k = txn->steps.keys; k != end; k++) {
		if (!k->now.written)
			continue;
		struct step_key *own = steps_find(shared, k);
		blob_unref(own->now.value);
		own->now = k->now;
		own->now.value = blob_ref(k->now.value);
		own->now.next.id += MUTANT(txnsame) ? 0 : VERSION_STEP;
		own->found_bytes = k->now.exists ? (uint32_t)(k->key->size + blob_slice(k->now.value).size) : 0;
		*size += blob_slice(k->now.value).size;
	}
	return true;
}

void group_append_responses(struct node_core *core, const struct ilist *members, struct buf *out)
{
	CLEANUP(buf_release) struct buf response = BUF_INIT;
	for (struct ilink *link = ilist_first(members); link; link = ilist_next(members, link)) {
		const struct txn *txn = txn_of_queue(link);
		if (txn->anonymous)
			continue;
		buf_clear(&response);
		txn_append_response(core, txn, &response);
		txn_member_append(out, txn->name.rid, buf_slice(&response));
	}
}
