/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/archive/owner.h"

static enum kv_status check_owner(const char *owner, const char *own, struct error *err)
{
	KV_ASSERT(own[0] != '\0');
	if (strcmp(owner, own) == 0)
		return KV_OK;
	return error_set(err, KV_WRONG_CLUSTER,
			 "the archive belongs to cluster %s, and this is cluster %s; give each cluster a URL "
			 "of its own, also one that was restored or promoted",
			 owner, own);
}

void owner_wrap(const struct archive *a, const struct archive_identity *identity, struct buf *out)
{
	CLEANUP(buf_release) struct buf text = BUF_INIT;
	manifest_encode_identity(identity, &text);
	envelope_wrap(a->keys, MANIFEST_IDENTITY, buf_slice(&text), out);
}

enum kv_status owner_check(const struct archive *a, struct archive_identity *ret, struct error *err)
{
	struct archive_identity stored;
	enum kv_status status = archive_read_identity(a, &stored, err);
	if (status == KV_OK)
		status = check_owner(stored.cluster, a->cluster, err);
	if (status == KV_OK)
		*ret = stored;
	return status;
}

enum kv_status owner_take(struct archive *a, struct archive_identity *identity, struct error *err)
{
	CLEANUP(buf_release) struct buf object = BUF_INIT;
	enum kv_status status = archive_identify(a, err);
	bool is_new = status == KV_NOT_FOUND;
	if (status == KV_OK)
		status = check_owner(a->cluster, identity->cluster, err);
	memcpy(a->cluster, identity->cluster, UUID_TEXT_SIZE);
	if (status != KV_OK && !is_new)
		return status;
	if (is_new && identity->keep_ms == 0)
		identity->keep_ms = ARCHIVE_KEEP_MS_DEFAULT;
	status = owner_check(a, identity, err);
	if (status != KV_OK && !archive_is_damage(status))
		return status;
	owner_wrap(a, identity, &object);
	status = objstore_create(a->store, MANIFEST_IDENTITY, buf_slice(&object), err);
	/* Only the holder of the lock makes room. Some servers report that they are full as an internal error. */
	if (!is_new && (status == KV_NO_SPACE || status == KV_UNAVAILABLE))
		return KV_OK;
	if (status == KV_OK)
		status = owner_check(a, identity, err);
	return status == KV_CORRUPT && !is_new ? KV_OK : status; /* the holder writes it again */
}

enum kv_status owner_check_marks(const struct archive *a, const struct mark_list *marks, struct error *err)
{
	if (marks->count == 0)
		return KV_OK;
	const struct mark_id suspects[] = {marks->ids[marks->count - 1], marks->twins[0], marks->twins[1]};
	const struct archive of_anyone = {.store = a->store, .keys = a->keys};
	for (size_t i = 0; i < ARRAY_SIZE(suspects) && suspects[i].token != 0; i++) {
		struct archive_mark mark;
		enum kv_status status = archive_read_mark(&of_anyone, suspects[i], &mark, err);
		if (status != KV_OK && !archive_is_damage(status))
			return status;
		if (status == KV_OK && strcmp(mark.cluster, a->cluster) != 0)
			return error_set(err, KV_WRONG_CLUSTER,
					 "cluster %s writes to this archive too, so its marks cannot be trusted; "
					 "give each cluster a new URL",
					 mark.cluster);
	}
	return KV_OK;
}
