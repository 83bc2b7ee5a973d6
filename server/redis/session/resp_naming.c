/* SPDX-License-Identifier: Apache-2.0 */
#include "server/redis/session/resp_naming.h"

#include "base/clock.h"
#include "base/klog.h"
#include "collection/page_key.h"
#include "replication/core/core.h"
#include "replication/peers/detector.h"
#include "server/access/audit_event.h"
#include "server/redis/engine/resp_request.h"
#include "server/redis/shared/resp_host.h"

static const struct catalog *catalog_of(const struct resp_session *s)
{
	return node_core_catalog(s->shard->node.core);
}

static bool lacks_name(const struct resp_session *s, uint32_t number)
{
	const struct catalog *catalog = catalog_of(s);
	return catalog && number >= 1 && number <= DATABASES_MAX && !catalog_bucket_numbered(catalog, number) &&
	       !catalog_is_dropped(catalog, number);
}

static bool all_are_up(const struct resp_session *s)
{
	const struct node_core *core = s->shard->node.core;
	return core->map && detector_first_unreachable(core) == NODE_NONE;
}

/** Writes a name for NUMBER that no bucket has into TEXT. False if there is none. */
static bool pick_name(const struct resp_session *s, uint32_t number, char text[DATABASE_NAME_SIZE])
{
	return !catalog_bucket_named(catalog_of(s), catalog_database_name(number, text)) ||
	       !catalog_bucket_named(catalog_of(s), catalog_database_second_name(number, text));
}

bool resp_naming_allows_reads(const struct resp_session *s, uint32_t number) { return lacks_name(s, number); }

/* With a node down the name would not be confirmed, so it would not help those that can do without. */
static bool is_worth_name(const struct resp_session *s, enum resp_need need)
{
	if (need == NEED_ORDER)
		return all_are_up(s) && catalog_of(s)->bucket_count < BUCKETS_MAX;
	return need == NEED_WRITE_LOCKS || ((need == NEED_PAGES || need == NEED_READ_LOCKS) && all_are_up(s));
}

bool resp_naming_is_due(struct resp_session *s, uint32_t number, enum resp_need need)
{
	const struct catalog *catalog = catalog_of(s);
	char name[DATABASE_NAME_SIZE];
	if (!lacks_name(s, number) || catalog->standby.active || !is_worth_name(s, need) ||
	    !pick_name(s, number, name))
		return false;
	/* The name changes how others write there, so a mere reader cannot bring it about. */
	const struct catalog_user *user = catalog->auth_enabled ? caller_user(&s->caller, catalog) : NULL;
	return !catalog->auth_enabled || (user && catalog_allows_some(catalog, user, number, ACCESS_WRITE));
}

/* The policy has no level, so the reads of native clients stay as they are. */
static bool build(struct resp_request *r, struct msg *m)
{
	struct resp_session *s = r->owner;
	const struct resp_naming *naming = r->data;
	m->catalog_change.change = (struct catalog_change){.kind = CATALOG_BUCKET_CREATE,
							   .name = slice_str(naming->name),
							   .number = (uint32_t)(naming - s->shared->namings),
							   .policy.strong_writes = true};
	resp_host_audit(r, audit_act_of_user(&s->caller, catalog_of(s), m));
	return true;
}

static void on_done(struct resp_request *r, const struct msg *reply)
{
	const struct resp_session *s = r->owner;
	const struct resp_naming *naming = r->data;
	if (lacks_name(s, (uint32_t)(naming - s->shared->namings)) &&
	    status_class(reply->result.status) != STATUS_DONE)
		log_warn("redis.naming_failed", L_STR("bucket", naming->name),
			 L_BYTES("reason", reply->result.message));
}

/* It is logged beforehand, because the connection may close before the response. */
static void propose(struct resp_call *call, uint32_t number)
{
	static const struct resp_request_events events = {.build = build, .done = on_done};
	struct resp_session *s = call->session;
	struct resp_naming *naming = &s->shared->namings[number];
	usec_t now_us = clock_mono_us();
	if (now_us < naming->next_us || !pick_name(s, number, naming->name))
		return;
	naming->next_us = now_us + RESP_CREATION_CLAIM_US;
	log_info("redis.naming", L_U64("database", number), L_STR("bucket", naming->name),
		 L_STR("command", call->command->name), L_U64("client", s->id),
		 L_STR("effect", "its writes need a quorum from now on, unless they have acks=any"));
	struct resp_request *r = resp_request_start(&s->shared->engine, OP_CATALOG_CHANGE, &events, s);
	r->data = naming;
	r->retries = RETRIES_NONE;
	ilist_push_back(&s->requests, &r->link);
}

bool resp_naming_delays(struct resp_call *call, uint32_t number, enum resp_need need)
{
	struct resp_session *s = call->session;
	if (resp_naming_is_due(s, number, need)) {
		call->unnamed = !resp_call_has_time(call);
		if (!call->unnamed)
			propose(call, number);
		return !call->unnamed;
	}
	/* A transaction is retried until all nodes have confirmed the name, but a collection would meet its limit meanwhile. */
	const struct catalog_bucket *named = need == NEED_PAGES && call->waiting_us != 0 && catalog_of(s)
						     ? catalog_bucket_numbered(catalog_of(s), number)
						     : NULL;
	return named && catalog_bucket_is_unconfirmed(named) && all_are_up(s) && resp_call_has_time(call);
}
