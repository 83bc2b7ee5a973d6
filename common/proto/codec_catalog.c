/* SPDX-License-Identifier: Apache-2.0 */
/* The catalog of buckets, users and roles. Whether a change is valid is decided by the node, which can say why not. */
#include "proto/catalog.pb-c.h"
#include "proto/codec_internal.h"
#include "proto/msg_rules.h"

static void set_item(Kv__CatalogItem *pb, const struct catalog_change *c)
{
	kv__catalog_item__init(pb);
	CODEC_SET(pb, kind, c->kind);
	CODEC_SET_BYTES(pb, name, c->name);
	CODEC_SET(pb, number, c->number);
	CODEC_SET(pb, fields, c->fields);
	CODEC_SET(pb, level, c->policy.level);
	CODEC_SET(pb, staleness_ms, c->policy.staleness_ms);
	CODEC_SET(pb, acks, c->policy.acks);
	CODEC_SET(pb, replies, c->policy.replies);
	CODEC_SET(pb, ttl_ms, c->policy.ttl_ms);
	CODEC_SET(pb, quota_bytes, c->policy.quota_bytes);
	CODEC_SET(pb, retention_ms, c->policy.retention_ms);
	CODEC_SET(pb, retention_bytes, c->policy.retention_bytes);
	CODEC_SET(pb, bucket_rate, c->policy.rate);
	CODEC_SET(pb, strong_writes, c->policy.strong_writes);
	CODEC_SET(pb, no_index, c->policy.no_index);
	CODEC_SET(pb, available, c->policy.available);
	CODEC_SET_BYTES(pb, hash, c->hash);
	CODEC_SET(pb, user_rate, c->rate);
	CODEC_SET_BYTES(pb, role, c->role);
	CODEC_SET(pb, access, c->access);
	CODEC_SET(pb, all_buckets, c->all_buckets);
	CODEC_SET_BYTES(pb, bucket, c->bucket);
	CODEC_SET_BYTES(pb, prefix, c->prefix);
	CODEC_SET(pb, password_set, c->has_password);
	CODEC_SET(pb, unconfirmed, c->unconfirmed);
}

static struct catalog_change get_item(const Kv__CatalogItem *pb)
{
	return (struct catalog_change){
		.kind = (enum catalog_kind)pb->kind,
		.name = codec_get_bytes(&pb->name),
		.number = pb->number,
		.fields = pb->fields,
		.policy = {.level = (enum msg_level)pb->level,
			   .staleness_ms = pb->staleness_ms,
			   .acks = (enum msg_acks)pb->acks,
			   .replies = (enum msg_replies)pb->replies,
			   .ttl_ms = pb->ttl_ms,
			   .quota_bytes = pb->quota_bytes,
			   .retention_ms = pb->retention_ms,
			   .retention_bytes = pb->retention_bytes,
			   .rate = pb->bucket_rate,
			   .strong_writes = pb->strong_writes,
			   .no_index = pb->no_index,
			   .available = pb->available},
		.hash = codec_get_bytes(&pb->hash),
		.rate = pb->user_rate,
		.role = codec_get_bytes(&pb->role),
		.access = pb->access,
		.all_buckets = pb->all_buckets,
		.bucket = codec_get_bytes(&pb->bucket),
		.prefix = codec_get_bytes(&pb->prefix),
		.has_password = pb->password_set,
		.unconfirmed = pb->unconfirmed,
	};
}

enum kv_status codec_encode_catalog_change(struct codec_out *out, const struct msg *m)
{
	Kv__CatalogChange pb = KV__CATALOG_CHANGE__INIT;
	Kv__CatalogItem item;
	CODEC_SET_COMMON(&pb, m);
	set_item(&item, &m->catalog_change.change);
	pb.change = &item;
	CODEC_SET_BYTES(&pb, password, m->catalog_change.password);
	CODEC_SET(&pb, deadline_ms, m->catalog_change.deadline_ms);
	CODEC_SET(&pb, standby_token, m->catalog_change.standby_token);
	return codec_emit(out, &pb.base, slice_of(NULL, 0));
}

enum kv_status codec_decode_catalog_change(struct codec_in *in, const ProtobufCMessage *meta)
{
	const Kv__CatalogChange *pb = (const Kv__CatalogChange *)meta;
	CODEC_GET_COMMON(pb, in->msg);
	if (in->value.size > 0 || !pb->change)
		return KV_INVALID;
	in->msg->catalog_change = (struct msg_catalog_change){.change = get_item(pb->change),
							      .password = codec_get_bytes(&pb->password),
							      .standby_token = pb->standby_token,
							      .deadline_ms = pb->deadline_ms};
	return KV_OK;
}

enum kv_status body_check_catalog_change(const struct msg *m)
{
	CHECK(valid(m->catalog_change.deadline_ms <= DEADLINE_MAX_MS));
	return at_most(m->catalog_change.password.size, PASSWORD_SIZE_MAX);
}

enum kv_status codec_encode_catalog_list(struct codec_out *out, const struct msg *m)
{
	const struct msg_catalog_list *l = &m->catalog_list;
	Kv__CatalogList pb = KV__CATALOG_LIST__INIT;
	CODEC_SET_COMMON(&pb, m);
	CODEC_SET(&pb, section, l->section);
	CODEC_SET_BYTES(&pb, name, l->name);
	CODEC_SET_BYTES(&pb, after, l->after);
	CODEC_SET(&pb, latest, l->latest);
	CODEC_SET(&pb, deadline_ms, l->deadline_ms);
	CODEC_SET(&pb, status, l->status);
	CODEC_SET_BYTES(&pb, message, l->message);
	CODEC_SET(&pb, version, l->version);
	CODEC_SET(&pb, auth_enabled, l->auth_enabled);
	CODEC_SET(&pb, more, l->more);
	CLEANUP(free_ptr) Kv__CatalogItem *items = xcalloc(l->count + 1, sizeof *items);
	CLEANUP(free_ptr) Kv__CatalogItem **pointers = xcalloc(l->count + 1, sizeof(void *));
	for (uint32_t i = 0; i < l->count; i++) {
		set_item(&items[i], &l->items[i]);
		pointers[i] = &items[i];
	}
	pb.n_items = l->count;
	pb.items = pointers;
	return codec_emit(out, &pb.base, slice_of(NULL, 0));
}

enum kv_status codec_decode_catalog_list(struct codec_in *in, const ProtobufCMessage *meta)
{
	const Kv__CatalogList *pb = (const Kv__CatalogList *)meta;
	CODEC_GET_COMMON(pb, in->msg);
	if (in->value.size > 0)
		return KV_INVALID;
	struct catalog_change *items =
		pb->n_items <= CATALOG_ITEMS_MAX ? CODEC_NEW(in->arena, struct catalog_change, pb->n_items) : NULL;
	if (!items)
		return KV_TOO_LARGE;
	for (size_t i = 0; i < pb->n_items; i++)
		items[i] = get_item(pb->items[i]);
	in->msg->catalog_list = (struct msg_catalog_list){
		.section = (enum catalog_section)pb->section,
		.name = codec_get_bytes(&pb->name),
		.after = codec_get_bytes(&pb->after),
		.latest = pb->latest,
		.deadline_ms = pb->deadline_ms,
		.status = (enum kv_status)pb->status,
		.message = codec_get_bytes(&pb->message),
		.version = pb->version,
		.auth_enabled = pb->auth_enabled,
		.more = pb->more,
		.count = (uint32_t)pb->n_items,
		.items = items,
	};
	return KV_OK;
}

enum kv_status body_check_catalog_list(const struct msg *m)
{
	const struct msg_catalog_list *l = &m->catalog_list;
	CHECK(valid(m->reply || (l->section >= CATALOG_BUCKETS && l->section <= CATALOG_ROLES)));
	CHECK(valid(l->deadline_ms <= DEADLINE_MAX_MS));
	CHECK(at_most(MAX(l->name.size, l->after.size), NAME_SIZE_MAX));
	CHECK(at_most(l->message.size, MESSAGE_SIZE_MAX));
	CHECK(at_most(l->count, CATALOG_ITEMS_MAX));
	for (uint32_t i = 0; i < l->count; i++) {
		CHECK(valid(l->items[i].name.size > 0 && l->items[i].hash.size == 0));
		CHECK(at_most(l->items[i].name.size, NAME_SIZE_MAX));
	}
	return KV_OK;
}

enum kv_status codec_encode_catalog_sync(struct codec_out *out, const struct msg *m)
{
	Kv__CatalogSync pb = KV__CATALOG_SYNC__INIT;
	CODEC_SET_COMMON(&pb, m);
	CODEC_SET(&pb, version, m->catalog_sync.version);
	CODEC_SET(&pb, core, m->catalog_sync.core);
	CODEC_SET(&pb, bound, m->catalog_sync.bound);
	CODEC_SET(&pb, written, m->catalog_sync.written);
	return codec_emit(out, &pb.base, m->catalog_sync.image);
}

enum kv_status codec_decode_catalog_sync(struct codec_in *in, const ProtobufCMessage *meta)
{
	const Kv__CatalogSync *pb = (const Kv__CatalogSync *)meta;
	CODEC_GET_COMMON(pb, in->msg);
	in->msg->catalog_sync = (struct msg_catalog_sync){.version = pb->version,
							  .core = pb->core,
							  .bound = pb->bound,
							  .written = pb->written,
							  .image = in->value};
	return KV_OK;
}

enum kv_status body_check_catalog_sync(const struct msg *m)
{
	CHECK(valid(m->catalog_sync.core < SHARDS_MAX));
	CHECK(valid(m->catalog_sync.image.size == 0 || (m->opcode == OP_CATALOG_PULL && m->reply)));
	return at_most(m->catalog_sync.image.size, CATALOG_IMAGE_MAX);
}

enum kv_status codec_encode_rate_report(struct codec_out *out, const struct msg *m)
{
	const struct msg_rate_report *report = &m->rate_report;
	Kv__RateReport pb = KV__RATE_REPORT__INIT;
	Kv__RateUse uses[RATE_USES_MAX], *pointers[RATE_USES_MAX];
	KV_ASSERT(report->count <= RATE_USES_MAX);
	CODEC_SET_COMMON(&pb, m);
	for (uint32_t i = 0; i < report->count; i++) {
		pointers[i] = &uses[i];
		kv__rate_use__init(&uses[i]);
		CODEC_SET(&uses[i], id, report->uses[i].id);
		CODEC_SET(&uses[i], rate, report->uses[i].rate);
		CODEC_SET(&uses[i], used, report->uses[i].used);
		CODEC_SET(&uses[i], balance, report->uses[i].balance);
	}
	pb.n_uses = report->count;
	pb.uses = pointers;
	return codec_emit(out, &pb.base, slice_of(NULL, 0));
}

enum kv_status codec_decode_rate_report(struct codec_in *in, const ProtobufCMessage *meta)
{
	const Kv__RateReport *pb = (const Kv__RateReport *)meta;
	CODEC_GET_COMMON(pb, in->msg);
	if (in->value.size > 0)
		return KV_INVALID;
	struct rate_use *uses =
		pb->n_uses <= RATE_USES_MAX ? CODEC_NEW(in->arena, struct rate_use, pb->n_uses) : NULL;
	if (!uses)
		return KV_TOO_LARGE;
	for (size_t i = 0; i < pb->n_uses; i++) {
		const Kv__RateUse *use = pb->uses[i];
		uses[i] = (struct rate_use){
			.id = use->id, .rate = use->rate, .used = use->used, .balance = use->balance};
	}
	in->msg->rate_report = (struct msg_rate_report){.count = (uint32_t)pb->n_uses, .uses = uses};
	return KV_OK;
}

enum kv_status body_check_rate_report(const struct msg *m)
{
	CHECK(at_most(m->rate_report.count, RATE_USES_MAX));
	for (uint32_t i = 0; i < m->rate_report.count; i++)
		CHECK(valid(m->rate_report.uses[i].rate > 0));
	return KV_OK;
}
