/* SPDX-License-Identifier: Apache-2.0 */
/* A node's backups. */
#include <kv/admin.h>

#include "client/api/admin.h"

_Static_assert(KV_BACKUP_REMOVE == (int)BACKUP_REMOVE && KV_BACKUP_ABANDON == (int)BACKUP_ABANDON,
	       "numbers are the wire's");
_Static_assert(KV_BACKUP_HOLD_MS == BACKUP_HOLD_US / USEC_PER_MSEC, "the lease is the node's");

/** What the public struct points to is in the arena. */
struct told {
	struct kv_backups out;
	struct arena arena;
	bool short_of_memory;
};

static const char *keep_text(struct told *told, struct slice text)
{
	char *kept = arena_alloc(&told->arena, text.size + 1);
	told->short_of_memory |= !kept;
	if (kept)
		call_copy_text(kept, text.size + 1, text);
	return kept;
}

static struct kv_backups *backups_build(const struct msg_backups *m)
{
	struct told *told = xcalloc(1, sizeof *told);
	told->arena = ARENA_INIT(SIZE_MAX / 4); /* what arrived is bounded */
	struct kv_backup_entry *list = arena_alloc(&told->arena, (m->count + 1) * sizeof *list);
	for (uint32_t i = 0; list && i < m->count; i++) {
		const struct backup_entry *from = &m->entries[i];
		list[i] = (struct kv_backup_entry){
			.name = keep_text(told, from->name),
			.status = from->status,
			.began_ms = from->began_ms,
			.size = from->size,
			.map_epoch = from->map_epoch,
			.files = from->files,
		};
	}
	told->out = (struct kv_backups){
		.work = (enum kv_backup_work)m->work,
		.work_name = keep_text(told, m->name),
		.working = m->working,
		.work_size = m->size,
		.work_size_done = m->size_done,
		.work_status = m->work_status,
		.work_message = keep_text(told, m->work_message),
		.count = m->count,
		.entries = list,
	};
	if (list && !told->short_of_memory)
		return &told->out;
	kv_backups_free(&told->out);
	return NULL;
}

enum kv_status kv_backup(struct kv_client *client, const char *target, enum kv_backup_work work, const char *name,
			 uint64_t began_ms, unsigned timeout_ms, struct kv_backups **ret_backups,
			 struct kv_error *err)
{
	struct call call;
	if (!target || (work != KV_BACKUP_LIST && (!name || strlen(name) > NAME_SIZE_MAX || !*name)))
		return client_error(err, KV_INVALID,
				    "a backup request needs a target node and a name of 1 to %u bytes",
				    NAME_SIZE_MAX);
	/* Asked twice to create or remove, a node says that it is there, or gone, already: that would look like a failure. */
	bool repeats = work == KV_BACKUP_LIST || work == KV_BACKUP_VERIFY;
	enum kv_status status = admin_call_init(client, &call, OP_BACKUP, repeats ? RETRY_READ : RETRY_ONCE, target,
						timeout_ms, err);
	if (status != KV_OK)
		return status;
	call.request.msg.backup = (struct msg_backup){
		.work = (enum backup_work)work,
		.name = work == KV_BACKUP_LIST ? slice_of(NULL, 0) : slice_str(name),
		.began_ms = began_ms,
	};
	status = call_run(client, &call, err);
	if (status != KV_OK)
		return status;
	*ret_backups = backups_build(&call.request.reply->msg.backups);
	reply_unref(call.request.reply);
	return *ret_backups ? KV_OK : client_no_memory(err);
}

void kv_backups_free(struct kv_backups *backups)
{
	struct told *told = (struct told *)backups;
	if (!told)
		return;
	arena_release(&told->arena);
	free(told);
}
