/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/restore/archive_intent.h"

#include <kv/archive.h>

#include "cli/restore/restore_catalog.h"

/* The first archiver begins with a base, and needs no earlier changes. */
enum { BACKLOG_MS = 60000 };

int archive_intent_declare(struct ctl *ctl)
{
	struct kv_archive_info info = {.size = sizeof info};
	struct kv_archive_options options = KV_ARCHIVE_OPTIONS_INIT;
	struct kv_error err;
	uint64_t token = 0;
	options.retention_ms = BACKLOG_MS;
	enum kv_status status = kv_archive_info(ctl->client, &info, &err);
	if (status == KV_OK && !info.archived)
		status = kv_archive_lock(ctl->client, &options, &token, &err);
	if (status != KV_OK && status != KV_CONDITION_FAILED)
		return ctl_fail(ctl, "cannot record that this cluster needs an archive", &err);
	if (token == 0)
		return 0;
	(void)kv_archive_unlock(ctl->client, token, NULL); /* or it expires */
	ctl_say(ctl,
		"this cluster is not archived yet, and warns until kvctl archive run works on a URL of its own; "
		"if it needs no archive, run kvctl archive end");
	return 0;
}

bool archive_intent_in(const json_t *entries)
{
	for (size_t i = 0; i < json_array_size(entries); i++) {
		const json_t *entry = json_array_get(entries, i);
		if (restore_entry_is(entry, "setting") &&
		    strcmp(restore_entry_text(entry, "name"), "archived") == 0)
			return true;
	}
	return false;
}
