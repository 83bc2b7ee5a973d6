/* SPDX-License-Identifier: Apache-2.0 */
#include "server/shard/gate.h"

#include "collection/page.h"
#include "replication/model/archive_rules.h"
#include "schema/stored.h"
#include "server/access/check.h"
#include "server/shard/throttle.h"

/** For the metrics and the hot keys. */
static void count_request(struct shard *s, const struct msg *m)
{
	const struct msg_request *r = &m->request;
	bool writes = r->txn.count > 0 ? txn_writes(&r->txn) : opcode_permission(m->opcode) == PERMIT_WRITE;
	if (r->attempt == 0 && r->txn.count == 0)
		hot_keys_note(s->hot, r->bucket, r->key, !writes);
	for (uint32_t i = 0; r->attempt == 0 && i < r->txn.count; i++)
		hot_keys_note(s->hot, r->txn.steps[i].bucket, r->txn.steps[i].key,
			      r->txn.steps[i].kind != STEP_UPDATE);
	striped_count(writes ? &s->server->stats.requests_write : &s->server->stats.requests_read, 1);
}

/** Only nodes may make or change a tree of pages. The writer of a standby copies those of its source. */
static enum kv_status check_copies_trees(struct shard *s, struct caller *caller, const struct msg *m,
					 const char *why, struct error *err)
{
	const struct catalog *catalog = node_core_catalog(s->node.core);
	uint64_t tree, number; /* no collection has tree 0, where that writer keeps its redo log */
	if (catalog && m->opcode == OP_GET && page_key_parse(m->request.key, &tree, &number) && tree == 0)
		return access_require(caller, catalog, PERMIT_ADMIN, "reading the log of a standby", err);
	if (!catalog || catalog->standby.token == 0 || !request_writes(m))
		return error_set(err, KV_REFUSED, "%s", why);
	return access_require(caller, catalog, PERMIT_ADMIN, "copying large collections", err);
}

static bool names_key(const struct msg *m, enum stored_kind kind)
{
	bool names = false;
	for (uint32_t i = 0; i < request_key_count(m); i++)
		names |= stored_kind_of_key(request_key_at(m, i).bucket, request_key_at(m, i).key) == kind;
	return names;
}

enum kv_status gate_check_values(struct shard *s, struct caller *caller, const struct msg *m, struct error *err)
{
	if (!request_writes(m))
		return KV_OK;
	const struct msg_request *r = &m->request;
	bool has_root = coll_is_root(r->type, r->value);
	for (uint32_t i = 0; i < r->txn.count; i++)
		has_root |= coll_is_root(r->txn.steps[i].type, r->txn.steps[i].value);
	return has_root ? check_copies_trees(
				  s, caller, m,
				  "the value is only the root of a large collection; restore it with kvctl", err)
			: KV_OK;
}

enum kv_status gate_check(struct shard *s, struct caller *caller, const struct msg *m, bool paid, struct error *err,
			  uint32_t *ret_wait_ms)
{
	KV_ASSERT(!m->reply);
	const struct catalog *catalog = node_core_catalog(s->node.core);
	enum kv_status status = access_check(caller, catalog, m, err);
	if (status == KV_OK && catalog && catalog->standby.token != 0 && request_writes(m))
		status = standby_admit(catalog, m->request.standby_token, err);
	/* An archive that 0.4.0 fed may hold these keys, and its standby gets them. */
	if (status == KV_OK && names_key(m, STORED_DELETION_LIST))
		status = check_copies_trees(s, caller, m,
					    "the key is reserved for the deletions of large transactions", err);
	if (status == KV_OK && names_key(m, STORED_PAGE))
		status = check_copies_trees(s, caller, m, "the key is reserved for the pages of large collections",
					    err);
	if (status == KV_OK && !paid && catalog && catalog->version > 0)
		status = throttle_admit(s, caller, catalog, m, err, ret_wait_ms);
	if (status == KV_OK && opcode_row(m->opcode).traits & (HAS_KEY | HAS_STEPS))
		count_request(s, m);
	return status;
}
