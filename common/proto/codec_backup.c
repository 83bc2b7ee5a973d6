/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/client.pb-c.h"
#include "proto/codec_internal.h"
#include "proto/msg_rules.h"

enum kv_status codec_encode_backup(struct codec_out *out, const struct msg *m)
{
	Kv__Backup pb = KV__BACKUP__INIT;
	CODEC_SET_COMMON(&pb, m);
	CODEC_SET(&pb, work, m->backup.work);
	CODEC_SET_BYTES(&pb, name, m->backup.name);
	CODEC_SET(&pb, began_ms, m->backup.began_ms);
	return codec_emit(out, &pb.base, slice_of(NULL, 0));
}

enum kv_status codec_decode_backup(struct codec_in *in, const ProtobufCMessage *meta)
{
	const Kv__Backup *pb = (const Kv__Backup *)meta;
	CODEC_GET_COMMON(pb, in->msg);
	if (in->value.size > 0)
		return KV_INVALID;
	in->msg->backup = (struct msg_backup){
		.work = (enum backup_work)pb->work,
		.name = codec_get_bytes(&pb->name),
		.began_ms = pb->began_ms,
	};
	return KV_OK;
}

enum kv_status codec_encode_backups(struct codec_out *out, const struct msg *m)
{
	const struct msg_backups *b = &m->backups;
	Kv__BackupEntry entries[BACKUPS_MAX], *pointers[BACKUPS_MAX];
	Kv__Backups pb = KV__BACKUPS__INIT;
	CODEC_SET_COMMON(&pb, m);
	CODEC_SET(&pb, status, b->status);
	CODEC_SET_BYTES(&pb, message, b->message);
	CODEC_SET(&pb, work, b->work);
	CODEC_SET_BYTES(&pb, name, b->name);
	CODEC_SET(&pb, working, b->working);
	CODEC_SET(&pb, size, b->size);
	CODEC_SET(&pb, size_done, b->size_done);
	CODEC_SET(&pb, work_status, b->work_status);
	CODEC_SET_BYTES(&pb, work_message, b->work_message);
	KV_ASSERT(b->count <= BACKUPS_MAX);
	for (uint32_t i = 0; i < b->count; i++) {
		const struct backup_entry *e = &b->entries[i];
		kv__backup_entry__init(&entries[i]);
		CODEC_SET_BYTES(&entries[i], name, e->name);
		CODEC_SET(&entries[i], status, e->status);
		CODEC_SET(&entries[i], began_ms, e->began_ms);
		CODEC_SET(&entries[i], size, e->size);
		CODEC_SET(&entries[i], map_epoch, e->map_epoch);
		CODEC_SET(&entries[i], files, e->files);
		pointers[i] = &entries[i];
	}
	pb.n_entries = b->count;
	pb.entries = pointers;
	return codec_emit(out, &pb.base, slice_of(NULL, 0));
}

static void read_work(const Kv__Backups *pb, struct msg_backups *b)
{
	b->status = (enum kv_status)pb->status;
	b->message = codec_get_bytes(&pb->message);
	b->work = (enum backup_work)pb->work;
	b->name = codec_get_bytes(&pb->name);
	b->working = pb->working;
	b->size = pb->size;
	b->size_done = pb->size_done;
	b->work_status = (enum kv_status)pb->work_status;
	b->work_message = codec_get_bytes(&pb->work_message);
}

enum kv_status codec_decode_backups(struct codec_in *in, const ProtobufCMessage *meta)
{
	const Kv__Backups *pb = (const Kv__Backups *)meta;
	struct msg_backups *b = &in->msg->backups;
	CODEC_GET_COMMON(pb, in->msg);
	if (in->value.size > 0)
		return KV_INVALID;
	if (pb->n_entries > BACKUPS_MAX)
		return KV_TOO_LARGE;
	struct backup_entry *entries = CODEC_NEW(in->arena, struct backup_entry, pb->n_entries);
	if (!entries)
		return KV_TOO_LARGE;
	for (size_t i = 0; i < pb->n_entries; i++)
		entries[i] = (struct backup_entry){
			.name = codec_get_bytes(&pb->entries[i]->name),
			.status = (enum kv_status)pb->entries[i]->status,
			.began_ms = pb->entries[i]->began_ms,
			.size = pb->entries[i]->size,
			.map_epoch = pb->entries[i]->map_epoch,
			.files = pb->entries[i]->files,
		};
	read_work(pb, b);
	b->count = (uint32_t)pb->n_entries;
	b->entries = entries;
	return KV_OK;
}

enum kv_status body_check_backup(const struct msg *m)
{
	const struct msg_backup *b = &m->backup;
	CHECK(valid(b->work >= BACKUP_LIST && b->work < BACKUP_WORKS));
	CHECK(valid((b->name.size > 0) == (b->work != BACKUP_LIST)));
	return at_most(b->name.size, NAME_SIZE_MAX);
}

enum kv_status body_check_backups(const struct msg *m)
{
	const struct msg_backups *b = &m->backups;
	CHECK(at_most(b->message.size, MESSAGE_SIZE_MAX));
	CHECK(at_most(b->work_message.size, MESSAGE_SIZE_MAX));
	CHECK(at_most(b->name.size, NAME_SIZE_MAX));
	CHECK(at_most(b->count, BACKUPS_MAX));
	for (uint32_t i = 0; i < b->count; i++) {
		CHECK(valid(b->entries[i].name.size > 0));
		CHECK(at_most(b->entries[i].name.size, NAME_SIZE_MAX));
	}
	return KV_OK;
}
