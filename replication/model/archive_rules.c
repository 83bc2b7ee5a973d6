/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/model/archive_rules.h"

const char *archive_change_fault(const struct catalog_change *change)
{
	bool valid = change->prefix.size <= ARCHIVE_NAME_MAX;
	for (size_t i = 0; valid && i < change->prefix.size; i++)
		valid = change->prefix.data[i] >= ' ' && change->prefix.data[i] != 0x7F;
	if (!valid)
		return "the name of an archiver or a source has at most 200 bytes and no control characters";
	return change->number == 0 ? "the change needs a token" : NULL;
}

enum kv_status archive_change_check(const struct catalog *c, const struct catalog_change *change, struct error *err)
{
	bool archives = change->kind == CATALOG_ARCHIVE_LOCK || change->kind == CATALOG_ARCHIVE_END;
	bool begins = change->kind != CATALOG_ARCHIVE_END && change->kind != CATALOG_STANDBY_END;
	uint32_t present = archives ? c->archive.token : c->standby.token;
	if (change->kind == CATALOG_RESTORE && (c->standby.active || change->number != present + 1))
		return error_set(err, KV_CONDITION_FAILED,
				 "another restore or a standby has begun in this cluster");
	if (change->number == present + begins)
		return KV_OK;
	return error_set(err, KV_CONDITION_FAILED, "%s",
			 archives ? "another archiver has taken the lock"
				  : "another client has taken the standby over");
}

void archive_change_apply(struct catalog *draft, const struct catalog_change *change)
{
	const struct archive_state a = draft->archive;
	const struct standby_state s = draft->standby;
	bool continues = s.active && slice_equal(s.source, change->prefix);
	switch (change->kind) {
	case CATALOG_ARCHIVE_LOCK:
		draft->archive = (struct archive_state){.token = change->number,
							.active = true,
							.interval_ms = change->rate,
							.retention_ms = change->policy.retention_ms,
							.retention_bytes = change->policy.retention_bytes,
							.since_ms = a.active ? a.since_ms : hlc_ms(change->bound),
							.locked_ms = hlc_ms(change->bound),
							.name = change->prefix};
		return;
	case CATALOG_ARCHIVE_END:
		draft->archive = (struct archive_state){.token = a.token};
		return;
	case CATALOG_STANDBY_BEGIN:
		draft->standby = (struct standby_state){.token = change->number,
							.active = true,
							.exclusive = change->fields != 0,
							.first = continues ? s.first : change->number,
							.source = change->prefix};
		return;
	case CATALOG_RESTORE:
		draft->standby = (struct standby_state){.token = change->number, .source = change->prefix};
		return;
	default:
		KV_ASSERT(change->kind == CATALOG_STANDBY_END);
		draft->standby = (struct standby_state){.token = s.token};
	}
}

enum kv_status standby_admit(const struct catalog *c, uint32_t token, struct error *err)
{
	const struct standby_state *s = &c->standby;
	if (token == (s->active ? s->token : 0))
		return KV_OK;
	if (token > s->token)
		return error_set(err, KV_NOT_READY, "the node has not heard of the standby yet; try again shortly");
	if (token != 0)
		return error_set(err, KV_REFUSED, "%s, so this client may not write any more",
				 s->active ? "another client has taken the standby over"
					   : "the standby was promoted");
	return error_set(
		err, KV_REFUSED,
		"this cluster is a read-only standby; write to the primary, or run 'kvctl archive promote'");
}

enum kv_status standby_admit_change(const struct catalog *c, enum catalog_kind kind, uint32_t token,
				    struct error *err)
{
	/* Without the reset, a lost password would rule out the promotion. */
	bool exempt =
		catalog_kind_is_archival(kind) || (kind == CATALOG_ADMIN_RESET && token == STANDBY_TOKEN_RESET);
	KV_ASSERT(c->standby.active || !c->standby.exclusive);
	return exempt || (token == 0 && !c->standby.exclusive) ? KV_OK : standby_admit(c, token, err);
}
