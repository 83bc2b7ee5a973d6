/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/redis/redis_info.h"

#include <ctype.h>

#include "base/hash.h"

/** The number after LABEL in TEXT; 0 if there is none. */
static uint64_t number_after(const char *text, const char *label)
{
	const char *found = strstr(text, label);
	return found ? strtoull(found + strlen(label), NULL, 10) : 0;
}

static void take_line(struct redis_info *info, char *name)
{
	static const char command[] = "cmdstat_";
	char *value = name;
	while (isgraph((uint8_t)*value) && *value != ':')
		value++;
	if (*value != ':')
		return;
	*value++ = '\0';
	if (strcmp(name, "run_id") == 0 || strcmp(name, "master_replid") == 0) {
		info->run = hash64_seeded(slice_str(value), info->run);
	} else if (strcmp(name, "master_link_status") == 0) {
		info->is_stale = strcmp(value, "up") != 0;
	} else if (strncmp(name, command, strlen(command)) == 0 && number_after(value, "calls=") > 0) {
		json_set_number(info->calls, name + strlen(command), number_after(value, "calls="));
	} else if (strncmp(name, "db", 2) == 0 && isdigit((uint8_t)name[2]) && number_after(value, "keys=") > 0) {
		json_set_number(info->databases, name + 2, number_after(value, "keys="));
		info->keys += number_after(value, "keys=");
		info->expiring_hashes +=
			number_after(value, "subexpiry=") + number_after(value, "keys_with_volatile_items=");
	}
}

enum kv_status redis_info_read(struct redis_info *info, struct redis_link *link, struct error *err)
{
	CLEANUP(redis_reply_release) redisReply *reply = NULL;
	redis_link_ask(link, "INFO all");
	if (redis_link_receive(link, &reply, err) != KV_OK)
		return KV_IO;
	if (redis_reply_is_error(reply, "NOAUTH") || redis_reply_is_error(reply, "BUSY"))
		return redis_reply_unexpected("INFO", reply, err);
	bool known = reply->type == REDIS_REPLY_STRING;
	const char *text = known ? reply->str : "";
	if (number_after(text, "\nloading:") != 0)
		return error_set(err, KV_IO, "Redis is still loading its data; wait until it has finished");
	uint64_t limit = number_after(text, "\nmaxmemory:");
	redis_info_release(info);
	*info = (struct redis_info){.known = known,
				    .is_cluster = number_after(text, "\ncluster_enabled:") != 0,
				    .is_syncing = number_after(text, "\nmaster_sync_in_progress:") != 0,
				    .room = limit ? limit - MIN(limit, number_after(text, "\nused_memory:"))
						  : INT64_MAX,
				    .major = number_after(text, "\nredis_version:"),
				    .evicted = number_after(text, "\nevicted_keys:"),
				    .databases = json_object(),
				    .calls = json_object()};
	for (char *rest = known ? reply->str : NULL; rest;)
		take_line(info, strsep(&rest, "\r\n"));
	return KV_OK;
}

void redis_info_release(struct redis_info *info)
{
	json_decref(info->databases);
	json_decref(info->calls);
	*info = (struct redis_info){0};
}
