/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/verify/verify_parts.h"

#include <inttypes.h>
#include <kv/catalog.h>

#include "cli/ctl/ctl.h"
#include "cli/verify/verify_end.h"
#include "cli/verify/verify_nodes.h"
#include "verify/check_serial.h"

enum { CREATE_MAX_MS = 10000, CATCH_UP_MS = 15000 };

static bool runs(const struct verify_parts *p, enum verify_part_kind kind)
{
	return p->parts[kind].skipped.size == 0 && (kind != VERIFY_PART_SHOP || p->shop.port_count > 0);
}

static void skip(struct verify_parts *p, enum verify_part_kind kind, const struct kv_error *err)
{
	buf_append_str(&p->parts[kind].skipped, err->message[0] ? err->message : kv_status_name(err->status));
}

static enum kv_status find_bucket(struct kv_client *client, uint32_t timeout_ms, bool any, uint32_t *ret,
				  struct kv_error *err)
{
	struct kv_bucket_policy policy = KV_BUCKET_POLICY_INIT;
	policy.strong_writes = 1;
	policy.acks = any ? KV_ACKS_ANY : KV_ACKS_DEFAULT;
	/* A change of the catalog takes longer than the requests that the time-out is meant for. */
	uint32_t create_ms = MAX(timeout_ms, MIN(3 * timeout_ms, (uint32_t)CREATE_MAX_MS));
	enum kv_status status = kv_bucket_find(client, VERIFY_TXN_BUCKET, timeout_ms, ret, err);
	if (status != KV_NOT_FOUND)
		return status;
	status = kv_bucket_create(client, VERIFY_TXN_BUCKET, &policy, create_ms, ret, err);
	/* Another run may have been faster. */
	if (status != KV_OK && kv_bucket_find(client, VERIFY_TXN_BUCKET, timeout_ms, ret, NULL) == KV_OK)
		return KV_OK;
	return status;
}

static void connect_transfers(struct verify_parts *p)
{
	for (uint32_t i = 0; i < p->transfers.client_count; i++)
		p->transfers.clients[i].kv = verify_load_client(p->load, i);
}

static bool is_unconfirmed(struct verify_parts *p)
{
	struct kv_catalog *found;
	if (kv_catalog_get(p->client, KV_CATALOG_BUCKETS | KV_CATALOG_LOCAL, VERIFY_TXN_BUCKET, p->load->timeout_ms,
			   &found, NULL) != KV_OK)
		return false;
	bool unconfirmed = found->bucket_count > 0 && kv_bucket_is_unconfirmed(&found->buckets[0]);
	kv_catalog_free(found);
	return unconfirmed;
}

static void open_transfers(struct verify_parts *p, struct kv_client *client)
{
	const struct verify_load *l = p->load;
	struct verify_transfers *t = &p->transfers;
	struct kv_error err;
	t->client_count = MIN(l->client_count, VERIFY_TRANSFER_CLIENTS_MAX);
	connect_transfers(p);
	t->timeout_ms = l->timeout_ms;
	snprintf(t->prefix, sizeof t->prefix, "%" PRIu32 "/", l->bucket);
	bool any = runs(p, VERIFY_PART_ANY);
	enum kv_status status = find_bucket(client, l->timeout_ms, any, &t->bucket, &err);
	if (status == KV_DENIED)
		buf_printf(
			&p->parts[VERIFY_PART_TXNS].skipped,
			"this user may not create a bucket; an admin can run: kvctl bucket create " VERIFY_TXN_BUCKET
			" --strong-writes%s",
			any ? " --acks any" : "");
	else if (status != KV_OK)
		skip(p, VERIFY_PART_TXNS, &err);
}

/** Half of the writes go to the bucket of the transactions, which an earlier release may have created without that policy. */
static void open_any(struct verify_parts *p)
{
	const struct verify_load *l = p->load;
	struct kv_catalog *found = NULL;
	struct kv_bucket_policy policy = KV_BUCKET_POLICY_INIT;
	struct kv_error err;
	p->any.load = l;
	p->any.buckets[0] = p->any.buckets[1] = l->bucket;
	if (!runs(p, VERIFY_PART_TXNS) || !runs(p, VERIFY_PART_ANY))
		return;
	p->any.buckets[1] = p->transfers.bucket;
	policy.acks = KV_ACKS_ANY;
	enum kv_status status = kv_catalog_get(p->client, KV_CATALOG_BUCKETS | KV_CATALOG_LOCAL, VERIFY_TXN_BUCKET,
					       l->timeout_ms, &found, &err);
	if (status == KV_OK && found->bucket_count > 0 && found->buckets[0].policy->acks != KV_ACKS_ANY)
		status = kv_bucket_set(p->client, VERIFY_TXN_BUCKET, &policy, KV_POLICY_ACKS, CREATE_MAX_MS, &err);
	kv_catalog_free(found);
	if (status == KV_DENIED)
		buf_append_str(
			&p->parts[VERIFY_PART_ANY].skipped,
			"this user may not change a bucket; an admin can run: kvctl bucket set " VERIFY_TXN_BUCKET
			" --acks any");
	else if (status != KV_OK)
		skip(p, VERIFY_PART_ANY, &err);
}

/** It needs the bucket of the transactions with acks=any, whose lack is reported already. */
static void open_shop(struct verify_parts *p, const struct ctl *ctl)
{
	struct error err;
	p->shop.load = p->load;
	p->shop.bucket = p->transfers.bucket;
	if (runs(p, VERIFY_PART_TXNS) && runs(p, VERIFY_PART_ANY) && verify_shop_open(&p->shop, ctl, &err) != KV_OK)
		buf_append_str(&p->parts[VERIFY_PART_SHOP].skipped, err.message);
}

void verify_parts_open(struct verify_parts *p, struct verify_load *load, const struct ctl *ctl, uint64_t seed)
{
	struct kv_client *client = ctl->client;
	struct kv_error err;
	*p = (struct verify_parts){
		.load = load,
		.client = client,
		.parts = {{.check = "range", .what = "ordered scans", .field = "scans"},
			  {.check = "watch", .what = "watches", .field = "watch_events"},
			  {.check = "serial", .what = "transactions", .field = "transactions"},
			  {.check = "any", .what = "writes with acks=any", .field = "any_writes"},
			  {.check = "available",
			   .what = "Redis commands at level available",
			   .field = "available_writes"}}};
	if (verify_scan_open(&p->scan, load, seed, &err) != KV_OK)
		skip(p, VERIFY_PART_SCANS, &err);
	if (verify_watch_open(&p->watch, load, client, &err) != KV_OK)
		skip(p, VERIFY_PART_WATCHES, &err);
	open_transfers(p, client);
	open_any(p);
	open_shop(p, ctl);
}

void verify_parts_start(struct verify_parts *p, uint64_t seed)
{
	p->has_transfers = runs(p, VERIFY_PART_TXNS);
	if (p->has_transfers)
		verify_transfers_start(&p->transfers, seed);
	if (runs(p, VERIFY_PART_ANY))
		verify_any_start(&p->any, seed);
	if (runs(p, VERIFY_PART_SHOP))
		verify_shop_start(&p->shop, seed);
}

void verify_parts_step(struct verify_parts *p)
{
	if (runs(p, VERIFY_PART_SCANS))
		verify_scan_step(&p->scan);
	if (runs(p, VERIFY_PART_WATCHES))
		verify_watch_step(&p->watch);
}

void verify_parts_stop(struct verify_parts *p)
{
	verify_any_stop(&p->any);
	if (runs(p, VERIFY_PART_ANY) && p->any.done == 0)
		buf_append_str(&p->parts[VERIFY_PART_ANY].skipped, "none succeeded");
	verify_shop_stop(&p->shop);
	if (runs(p, VERIFY_PART_SHOP) && p->shop.done == 0)
		buf_printf(&p->parts[VERIFY_PART_SHOP].skipped, "none succeeded: %s", p->shop.failure.message);
	if (!p->has_transfers)
		return;
	verify_transfers_stop(&p->transfers);
	if (p->transfers.refused.status != KV_OK)
		skip(p, VERIFY_PART_TXNS, &p->transfers.refused);
	else if (p->transfers.committed == 0 && is_unconfirmed(p))
		buf_append_str(&p->parts[VERIFY_PART_TXNS].skipped,
			       "all nodes have to be up once to confirm the new bucket " VERIFY_TXN_BUCKET);
}

/* The report shows a key's history only for the checkers that can shorten it, so it goes into the detail here. */
static void explain_watch(struct verify_parts *p, struct verdict *v)
{
	char text[VERIFY_KEY_TEXT];
	if (v->key >= p->load->plan.key_count)
		return;
	verify_plan_key(&p->load->plan, v->key, text);
	buf_printf(&p->detail, "key %s:\n", text);
	history_print(&p->load->history, v->key, &p->detail);
	verify_watch_print(&p->watch, v->key, &p->detail);
	v->key = UINT32_MAX;
}

static enum kv_status check_part(struct verify_parts *p, enum verify_part_kind kind, bool (*stops)(void),
				 struct verdict *v, struct kv_error *err)
{
	enum kv_status status = KV_OK;
	if (kind == VERIFY_PART_SCANS) {
		status = verify_scan_check(&p->scan, v, err);
		p->parts[kind].count = p->scan.count;
		buf_append_slice(&p->detail, buf_slice(&p->scan.detail));
	} else if (kind == VERIFY_PART_WATCHES) {
		status = verify_watch_check(&p->watch, CATCH_UP_MS, stops, v, err);
		p->parts[kind].count = p->watch.events;
		if (v->violated)
			explain_watch(p, v);
	} else if (kind == VERIFY_PART_ANY) {
		verify_nodes_await_landings(p->client, p->load->timeout_ms, stops);
		status = verify_any_check(&p->any, CATCH_UP_MS, stops, v, err);
		p->parts[kind].count = p->any.done;
	} else if (kind == VERIFY_PART_SHOP) {
		status = verify_shop_check(&p->shop, CATCH_UP_MS, stops, v, err);
		p->parts[kind].count = p->shop.done;
	} else {
		connect_transfers(p);
		/* A lock whose holder ran out of time may delay the first try. */
		status = verify_transfers_close(&p->transfers, err);
		if (status != KV_OK && !stops())
			status = verify_transfers_close(&p->transfers, err);
		p->parts[kind].count = p->transfers.committed;
		if (!check_serial(&p->transfers.history, v))
			serial_print_named(&p->transfers.history, v, &p->detail);
	}
	p->parts[kind].checked = status == KV_OK || v->violated;
	return status;
}

static bool has_lost_a_node(const struct verify_load *l)
{
	bool lost = false;
	for (uint32_t i = 0; i < l->client_count; i++)
		lost |= l->clients[i].lost;
	return lost;
}

enum kv_status verify_parts_check(struct verify_parts *p, bool (*stops)(void), struct verdict *v,
				  struct kv_error *err)
{
	enum kv_status status = KV_OK;
	for (enum verify_part_kind kind = 0; kind < VERIFY_PARTS && status == KV_OK && !v->violated && !stops();
	     kind++) {
		if (runs(p, kind))
			status = check_part(p, kind, stops, v, err);
		if (verify_end_is_outage(status) && !v->violated && has_lost_a_node(p->load)) {
			skip(p, kind, err);
			status = KV_OK;
		}
	}
	return status;
}

enum kv_status verify_parts_clean(struct verify_parts *p, struct kv_client *client, struct kv_error *err)
{
	enum kv_status status = verify_scan_clean(&p->scan, client, err);
	if (status == KV_OK)
		status = verify_any_clean(&p->any, err);
	if (status == KV_OK)
		status = verify_shop_clean(&p->shop, err);
	bool never_wrote =
		!p->has_transfers || (p->transfers.refused.status == KV_DENIED && p->transfers.committed == 0);
	return status != KV_OK || never_wrote ? status : verify_transfers_clean(&p->transfers, client, err);
}

void verify_parts_release(struct verify_parts *p)
{
	verify_any_release(&p->any);
	verify_shop_release(&p->shop);
	verify_scan_release(&p->scan);
	verify_watch_release(&p->watch);
	if (p->has_transfers)
		verify_transfers_release(&p->transfers);
	for (uint32_t i = 0; i < VERIFY_PARTS; i++)
		buf_release(&p->parts[i].skipped);
	buf_release(&p->detail);
}
