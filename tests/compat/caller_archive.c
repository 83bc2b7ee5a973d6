/* SPDX-License-Identifier: Apache-2.0 */
/* A program that uses the calls of feature level 4: collections and an archiver's. It is compiled against released headers. */
#include <kv/archive.h>

#include "tests/compat/caller.h"

static void check_hash(enum kv_type type, struct kv_slice value)
{
	struct kv_member *member = GUARDED(struct kv_member);
	size_t position = 0;
	CHECK(type == KV_TYPE_HASH && kv_collection_next(type, value, &position, member));
	CHECK(is(member->name, "field") && is(member->value, "value"));
	CHECK(!kv_collection_next(type, value, &position, member));
}

static void a_collection(void)
{
	struct kv_options *options = GUARDED(struct kv_options);
	struct kv_member *member = GUARDED(struct kv_member);
	struct kv_slice value;
	*options = (struct kv_options)KV_OPTIONS_INIT;
	options->level = KV_LEVEL_STRONG;
	*member = (struct kv_member){.name = S("field"), .value = S("value")};
	CHECK(kv_collection_encode(KV_TYPE_HASH, member, 1, &value, err) == KV_OK);
	CHECK(kv_put_typed(client, options, S("hash"), KV_TYPE_HASH, value, NULL, err) == KV_OK);
	free((void *)value.data);
}

static const struct kv_change *next_of(struct kv_changes *changes, enum kv_change_kind kind)
{
	for (;;) {
		const struct kv_change *change;
		enum kv_status status = kv_changes_next(changes, 1000, &change, err);
		CHECK(status == KV_OK || status == KV_DEADLINE || status == KV_UNAVAILABLE);
		if (status == KV_OK && change->kind == kind)
			return change;
	}
}

static void a_base(void)
{
	struct kv_base *base;
	const struct kv_change *change;
	CHECK(kv_base_open(client, &base, err) == KV_OK);
	do
		CHECK(kv_base_next(base, &change, err) == KV_OK);
	while (!is(change->key, "hash"));
	check_hash(change->type, change->value);
	kv_base_close(base);
}

static void an_archiver(void)
{
	struct kv_archive_options *options = GUARDED(struct kv_archive_options);
	struct kv_archive_info *info = GUARDED(struct kv_archive_info);
	struct kv_changes *changes;
	const struct kv_change *change;
	uint64_t token;
	*options = (struct kv_archive_options)KV_ARCHIVE_OPTIONS_INIT;
	CHECK(kv_archive_lock(client, options, &token, err) == KV_OK);
	CHECK(kv_changes_open(client, kv_slice_of(NULL, 0), &changes, err) == KV_OK);
	next_of(changes, KV_CHANGE_RESYNC);
	a_collection();
	do
		change = next_of(changes, KV_CHANGE_PUT);
	while (!is(change->key, "hash"));
	check_hash(change->type, change->value);
	a_base();
	uint64_t mark = kv_changes_mark(changes);
	change = next_of(changes, KV_CHANGE_MARK);
	CHECK(change->mark == mark && kv_archive_report(client, token, change->ended_ms, err) == KV_OK);
	kv_changes_close(changes);
	info->size = sizeof *info;
	CHECK(kv_archive_info(client, info, err) == KV_OK && info->archived && !info->standby);
	CHECK(kv_archive_unlock(client, token, err) == KV_OK);
}

int main(int argc, char **argv)
{
	open_client(argc, argv);
	an_archiver();
	kv_close(client, 0);
	puts("all calls worked");
	return 0;
}
