/* SPDX-License-Identifier: Apache-2.0 */
/* What is said on a link beside requests: who is there, whether it lives, how much it has to replay. */
#include "proto/client.pb-c.h"
#include "proto/codec_internal.h"
#include "proto/opcode.h"
#include "proto/peer.pb-c.h"

/** Memory for the marks of one message while it is encoded. */
struct mark_room {
	Kv__ProgressMark items[PROGRESS_MARKS_MAX], *pointers[PROGRESS_MARKS_MAX];
};

static Kv__ProgressMark **put_marks(struct progress_marks marks, struct mark_room *room)
{
	KV_ASSERT(marks.count <= PROGRESS_MARKS_MAX);
	for (uint32_t i = 0; i < marks.count; i++) {
		Kv__ProgressMark *pb = room->pointers[i] = &room->items[i];
		kv__progress_mark__init(pb);
		CODEC_SET(pb, node, marks.items[i].node);
		CODEC_SET(pb, run, marks.items[i].run);
		CODEC_SET(pb, first, marks.items[i].first);
		CODEC_SET(pb, count, marks.items[i].count);
		CODEC_SET(pb, forked, marks.items[i].forked);
	}
	return room->pointers;
}

static enum kv_status get_marks(struct codec_in *in, Kv__ProgressMark *const *pb, size_t count,
				struct progress_marks *ret)
{
	*ret = (struct progress_marks){0};
	if (count == 0)
		return KV_OK;
	struct progress_mark *items =
		count <= PROGRESS_MARKS_MAX ? CODEC_NEW(in->arena, struct progress_mark, count) : NULL;
	if (!items)
		return KV_TOO_LARGE;
	for (size_t i = 0; i < count; i++) {
		items[i] = (struct progress_mark){
			.forked = pb[i]->forked, .run = pb[i]->run, .first = pb[i]->first, .count = pb[i]->count};
		if (!codec_get_u16(pb[i]->node, &items[i].node))
			return KV_INVALID;
	}
	*ret = (struct progress_marks){items, (uint32_t)count};
	return KV_OK;
}

enum kv_status codec_encode_hello(struct codec_out *out, const struct msg *m)
{
	const struct msg_hello *h = &m->hello;
	Kv__Hello pb = KV__HELLO__INIT;
	CODEC_SET_COMMON(&pb, m);
	CODEC_SET(&pb, kind, (Kv__HelloKind)h->kind);
	CODEC_SET(&pb, proto_min, h->proto_min);
	CODEC_SET(&pb, proto_max, h->proto_max);
	CODEC_SET(&pb, features, h->features);
	CODEC_SET_UUID(&pb, cluster, &h->cluster);
	CODEC_SET_UUID(&pb, node, &h->node);
	CODEC_SET_NODE(&pb, index, h->index);
	CODEC_SET(&pb, incarnation, h->incarnation);
	CODEC_SET(&pb, boot_nonce, h->boot_nonce);
	CODEC_SET_BYTES(&pb, name, h->name);
	CODEC_SET_BYTES(&pb, peer_address, h->peer_address);
	CODEC_SET_BYTES(&pb, http_address, h->http_address);
	CODEC_SET_BYTES(&pb, redis_address, h->redis_address);
	CODEC_SET(&pb, map_epoch, h->map_epoch);
	CODEC_SET(&pb, shards, h->shards);
	CODEC_SET(&pb, frame_size_max, h->frame_size_max);
	CODEC_SET(&pb, window, h->window);
	CODEC_SET_BYTES(&pb, auth_mechanisms, h->auth_mechanisms);
	CODEC_SET(&pb, status, h->status);
	CODEC_SET_BYTES(&pb, message, h->message);
	CODEC_SET_BYTES(&pb, user, h->user);
	CODEC_SET(&pb, span_us, h->span_us);
	CODEC_SET(&pb, region, h->region);
	struct mark_room room;
	pb.n_marks = h->marks.count;
	pb.marks = put_marks(h->marks, &room);
	return codec_emit(out, &pb.base, slice_of(NULL, 0));
}

enum kv_status codec_decode_hello(struct codec_in *in, const ProtobufCMessage *meta)
{
	const Kv__Hello *pb = (const Kv__Hello *)meta;
	struct msg_hello *h = &in->msg->hello;
	CODEC_GET_COMMON(pb, in->msg);
	if (in->value.size > 0 || !codec_get_uuid(&pb->cluster, &h->cluster) ||
	    !codec_get_uuid(&pb->node, &h->node) || !CODEC_GET_NODE(pb, index, &h->index))
		return KV_INVALID;
	h->kind = (enum hello_kind)pb->kind;
	h->proto_min = pb->proto_min;
	h->proto_max = pb->proto_max;
	h->features = pb->features;
	h->incarnation = pb->incarnation;
	h->boot_nonce = pb->boot_nonce;
	h->name = codec_get_bytes(&pb->name);
	h->peer_address = codec_get_bytes(&pb->peer_address);
	h->http_address = codec_get_bytes(&pb->http_address);
	h->redis_address = codec_get_bytes(&pb->redis_address);
	h->map_epoch = pb->map_epoch;
	h->shards = pb->shards;
	h->frame_size_max = pb->frame_size_max;
	h->window = pb->window;
	h->region = pb->region;
	h->auth_mechanisms = codec_get_bytes(&pb->auth_mechanisms);
	h->status = (enum kv_status)pb->status;
	h->message = codec_get_bytes(&pb->message);
	h->user = codec_get_bytes(&pb->user);
	h->span_us = pb->span_us;
	return get_marks(in, pb->marks, pb->n_marks, &h->marks);
}

enum kv_status codec_encode_progress(struct codec_out *out, const struct msg *m)
{
	Kv__Progress pb = KV__PROGRESS__INIT;
	struct mark_room room;
	CODEC_SET_COMMON(&pb, m);
	CODEC_SET(&pb, stored, m->progress.stored);
	pb.n_marks = m->progress.marks.count;
	pb.marks = put_marks(m->progress.marks, &room);
	return codec_emit(out, &pb.base, slice_of(NULL, 0));
}

enum kv_status codec_decode_progress(struct codec_in *in, const ProtobufCMessage *meta)
{
	const Kv__Progress *pb = (const Kv__Progress *)meta;
	CODEC_GET_COMMON(pb, in->msg);
	in->msg->progress.stored = pb->stored;
	return in->value.size > 0 ? KV_INVALID : get_marks(in, pb->marks, pb->n_marks, &in->msg->progress.marks);
}

enum kv_status codec_encode_heartbeat(struct codec_out *out, const struct msg *m)
{
	const struct msg_heartbeat *h = &m->heartbeat;
	Kv__Heartbeat pb = KV__HEARTBEAT__INIT;
	CODEC_SET_COMMON(&pb, m);
	CODEC_SET(&pb, seq, h->seq);
	CODEC_SET(&pb, sent_us, h->sent_us);
	CODEC_SET(&pb, incarnation, h->incarnation);
	CODEC_SET(&pb, map_epoch, h->map_epoch);
	CODEC_SET(&pb, health, h->health);
	CODEC_SET(&pb, queue_us, h->queue_us);
	CODEC_SET(&pb, disk_p99_us, h->disk_p99_us);
	CODEC_SET(&pb, disk_free_pct, h->disk_free_pct);
	CODEC_SET(&pb, disk_low, h->disk_low);
	CODEC_SET(&pb, disk_stalled, h->disk_stalled);
	CODEC_SET(&pb, starting, h->starting);
	CODEC_SET(&pb, building, h->building);
	CODEC_SET(&pb, holds_nothing, h->holds_nothing);
	CODEC_SET(&pb, lock_age_ms, h->lock_age_ms);
	CODEC_SET(&pb, stored_hlc, h->stored_hlc);
	CODEC_SET(&pb, shards, h->shards);
	CODEC_SET(&pb, drained, h->drained);
	CODEC_SET(&pb, quorum_us, h->quorum_us);
	CODEC_SET(&pb, secret_low, h->secret.key.low);
	CODEC_SET(&pb, secret_high, h->secret.key.high);
	CODEC_SET(&pb, secret_us, h->secret.drawn_us);
	CODEC_SET(&pb, disk_read_us, h->disk_read_us);
	CODEC_SET(&pb, offer_was_wrong, h->offer_was_wrong);
	CODEC_SET(&pb, has_bad_link, h->has_bad_link);
	CODEC_SET(&pb, stopping, h->stopping);
	CODEC_SET(&pb, on_quorum, h->watermark.on_quorum);
	CODEC_SET(&pb, on_all, h->watermark.on_all);
	CODEC_SET(&pb, left_epoch, h->watermark.left_epoch);
	CODEC_SET(&pb, core, h->core);
	uint32_t backlog[2 * PING_BACKLOG_MAX];
	KV_ASSERT(h->backlog.count <= PING_BACKLOG_MAX);
	for (uint32_t i = 0; i < h->backlog.count; i++) {
		backlog[pb.n_backlog++] = h->backlog.items[i].target;
		backlog[pb.n_backlog++] = h->backlog.items[i].pending;
	}
	pb.backlog = backlog;
	return codec_emit(out, &pb.base, slice_of(NULL, 0));
}

enum kv_status codec_decode_heartbeat(struct codec_in *in, const ProtobufCMessage *meta)
{
	const Kv__Heartbeat *pb = (const Kv__Heartbeat *)meta;
	CODEC_GET_COMMON(pb, in->msg);
	in->msg->heartbeat = (struct msg_heartbeat){
		.seq = pb->seq,
		.sent_us = pb->sent_us,
		.incarnation = pb->incarnation,
		.map_epoch = pb->map_epoch,
		.health = pb->health,
		.queue_us = pb->queue_us,
		.disk_p99_us = pb->disk_p99_us,
		.disk_free_pct = pb->disk_free_pct,
		.disk_low = pb->disk_low,
		.stored_hlc = pb->stored_hlc,
		.shards = pb->shards,
		.drained = pb->drained,
		.quorum_us = pb->quorum_us,
		.secret.key.low = pb->secret_low,
		.secret.key.high = pb->secret_high,
		.secret.drawn_us = pb->secret_us,
		.disk_read_us = pb->disk_read_us,
		.offer_was_wrong = pb->offer_was_wrong,
		.has_bad_link = pb->has_bad_link,
		.stopping = pb->stopping,
		.watermark = {.on_quorum = pb->on_quorum, .on_all = pb->on_all, .left_epoch = pb->left_epoch},
		.disk_stalled = pb->disk_stalled,
		.starting = pb->starting,
		.building = pb->building,
		.holds_nothing = pb->holds_nothing,
		.lock_age_ms = pb->lock_age_ms,
		.core = pb->core,
	};
	if (pb->n_backlog % 2 != 0 || pb->n_backlog / 2 > PING_BACKLOG_MAX)
		return KV_INVALID;
	struct hint_backlog *backlog = &in->msg->heartbeat.backlog;
	for (size_t i = 0; i < pb->n_backlog; i += 2) {
		backlog->items[backlog->count].target = pb->backlog[i];
		backlog->items[backlog->count++].pending = pb->backlog[i + 1];
	}
	return in->value.size == 0 ? KV_OK : KV_INVALID;
}

enum kv_status codec_encode_hint(struct codec_out *out, const struct msg *m)
{
	Kv__Hint pb = KV__HINT__INIT;
	CODEC_SET_COMMON(&pb, m);
	CODEC_SET(&pb, pending, m->hint.pending);
	CODEC_SET(&pb, granted, m->hint.granted);
	CODEC_SET(&pb, pace_ms, m->hint.pace_ms);
	if (m->hint.mark) {
		CODEC_SET(&pb, mark, true);
		CODEC_SET(&pb, partition, m->hint.partition);
		CODEC_SET_NODE(&pb, target, m->hint.target);
	}
	return codec_emit(out, &pb.base, slice_of(NULL, 0));
}

enum kv_status codec_decode_hint(struct codec_in *in, const ProtobufCMessage *meta)
{
	const Kv__Hint *pb = (const Kv__Hint *)meta;
	CODEC_GET_COMMON(pb, in->msg);
	struct msg_hint *h = &in->msg->hint;
	*h = (struct msg_hint){
		.pending = pb->pending, .granted = pb->granted, .pace_ms = pb->pace_ms, .mark = pb->mark};
	if (h->mark && (!codec_get_u16(pb->partition, &h->partition) || !CODEC_GET_NODE(pb, target, &h->target)))
		return KV_INVALID;
	return in->value.size == 0 ? KV_OK : KV_INVALID;
}
