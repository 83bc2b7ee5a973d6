/* SPDX-License-Identifier: Apache-2.0 */
/* The calls of <kv/archive.h> about the archiver's lock, the catalog and a standby. */
#include <kv/archive.h>
#include <poll.h>

#include "base/clock.h"
#include "client/api/admin.h"
#include "client/api/catalog.h"

_Static_assert(KV_ARCHIVE_NAME_MAX == ARCHIVE_NAME_MAX && KV_ARCHIVE_LEASE_MS == ARCHIVE_LEASE_MS,
	       "the public header repeats the protocol's numbers");

enum { EXPORT_TRIES = 8, THROTTLED_PAUSE_MS = 100 };

static enum kv_status ask_once(struct kv_client *client, const struct msg *m, struct reply **ret,
			       struct kv_error *err)
{
	struct call call;
	enum kv_status status =
		admin_slow_call_init(client, &call, m->opcode, RETRY_READ, /* timeout_ms= */ 0, err);
	if (status != KV_OK)
		return status;
	call.request.msg = *m;
	status = call_run(client, &call, err);
	if (status == KV_OK)
		*ret = call.request.reply;
	return status;
}

/** Runs the request M, which may be repeated. With KV_OK, *RET is the caller's to unref. */
static enum kv_status ask(struct kv_client *client, const struct msg *m, struct reply **ret, struct kv_error *err)
{
	CANCEL_POSTPONED;
	usec_t until_us = clock_mono_us() + CHANGE_DEADLINE_MS * USEC_PER_MSEC;
	enum kv_status status = ask_once(client, m, ret, err);

	/* These requests count against their user's rate limit, but the engine waits only with requests for keys. */
	while (status == KV_THROTTLED && client->engine.config.wait_throttled && clock_mono_us() < until_us) {
		poll(NULL, 0, THROTTLED_PAUSE_MS);
		status = ask_once(client, m, ret, err);
	}
	return status;
}

/** RET_INFO and RET_STANDBY_TOKEN may be NULL. */
static enum kv_status ask_state(struct kv_client *client, struct msg_archive asked,
				struct kv_archive_info *ret_info, uint32_t *ret_standby_token, struct kv_error *err)
{
	struct reply *reply = NULL;
	enum kv_status status = ask(client, &(struct msg){.opcode = OP_ARCHIVE, .archive = asked}, &reply, err);
	if (status != KV_OK)
		return status;
	const struct msg_archive *told = &reply->msg.archive;
	if (ret_info) {
		*ret_info = (struct kv_archive_info){.size = sizeof *ret_info,
						     .archived = told->archived,
						     .locked = told->locked,
						     .standby = told->standby,
						     .interval_ms = told->interval_ms,
						     .token = told->token,
						     .now_ms = told->now_ms,
						     .since_ms = told->since_ms,
						     .mark_ms = told->progress.mark_ms,
						     .standby_mark_ms = told->progress.standby_mark_ms};
		call_copy_text(ret_info->archiver, sizeof ret_info->archiver, told->archiver);
		call_copy_text(ret_info->source, sizeof ret_info->source, told->source);
	}
	if (ret_standby_token)
		*ret_standby_token = told->standby_token;
	reply_unref(reply);
	return KV_OK;
}

static const struct msg_archive info_request = {.work = ARCHIVE_INFO};

enum kv_status kv_archive_info(struct kv_client *client, struct kv_archive_info *info, struct kv_error *err)
{
	if (info->size < sizeof *info)
		return client_error(err, KV_INVALID, "set the size of struct kv_archive_info");
	return ask_state(client, info_request, info, NULL, err);
}

static enum kv_status send_change(struct kv_client *client, struct catalog_change change, const char *name,
				  struct kv_error *err)
{
	change.prefix = slice_str(name ? name : "");
	if (change.prefix.size > ARCHIVE_NAME_MAX)
		return client_error(err, KV_INVALID, "the name has %zu bytes: at most %u are allowed",
				    change.prefix.size, ARCHIVE_NAME_MAX);
	return catalog_send_change(client, change, /* password= */ NULL, 0, err);
}

/* ---- The lock ---- */

/** Fills RET_INFO, and fails if an archiver holds the lock. */
static enum kv_status check_unlocked(struct kv_client *client, struct kv_archive_info *ret_info,
				     struct kv_error *err)
{
	enum kv_status status = ask_state(client, info_request, ret_info, NULL, err);
	if (status != KV_OK || !ret_info->locked)
		return status;
	return client_error(err, KV_CONDITION_FAILED,
			    "an archiver holds the lock (%.150s); it is free %u s after that one has died",
			    ret_info->archiver[0] ? ret_info->archiver : "unnamed", ARCHIVE_LEASE_MS / 1000);
}

enum kv_status kv_archive_lock(struct kv_client *client, const struct kv_archive_options *options,
			       uint64_t *ret_token, struct kv_error *err)
{
	struct kv_archive_options o = KV_ARCHIVE_OPTIONS_INIT;
	struct kv_archive_info info = {0};
	enum kv_status status = options ? options_copy(options, &o, sizeof o, err) : KV_OK;
	if (status == KV_OK)
		status = check_unlocked(client, &info, err);
	if (status != KV_OK)
		return status;
	const struct catalog_change change = {
		.kind = CATALOG_ARCHIVE_LOCK,
		.number = (uint32_t)info.token + 1,
		.rate = o.interval_ms ? o.interval_ms : ARCHIVE_INTERVAL_MS,
		.policy = {.retention_ms = o.retention_ms, .retention_bytes = o.retention_bytes}};
	status = send_change(client, change, o.name, err);
	if (status == KV_OK)
		*ret_token = change.number;
	return status;
}

static enum kv_status report(struct kv_client *client, enum archive_work work, uint64_t token, uint64_t mark_ms,
			     struct kv_error *err)
{
	if (token == 0 || token > UINT32_MAX)
		return client_error(err, KV_INVALID, "the token does not come from kv_archive_lock");
	const struct msg_archive asked = {.work = work, .token = (uint32_t)token, .progress.mark_ms = mark_ms};
	return ask_state(client, asked, NULL, NULL, err);
}

enum kv_status kv_archive_report(struct kv_client *client, uint64_t token, uint64_t mark_ms, struct kv_error *err)
{
	return report(client, ARCHIVE_REPORT, token, mark_ms, err);
}

enum kv_status kv_archive_unlock(struct kv_client *client, uint64_t token, struct kv_error *err)
{
	return report(client, ARCHIVE_UNLOCK, token, 0, err);
}

enum kv_status kv_archive_end(struct kv_client *client, struct kv_error *err)
{
	struct kv_archive_info info = {0};
	enum kv_status status = check_unlocked(client, &info, err);
	if (status != KV_OK || !info.archived)
		return status;
	return send_change(client,
			   (struct catalog_change){.kind = CATALOG_ARCHIVE_END, .number = (uint32_t)info.token},
			   NULL, err);
}

/* ---- The catalog ---- */

/** The versions that a quorum confirms as the newest. */
static enum kv_status find_newest(struct kv_client *client, struct msg_catalog_export *ret, struct kv_error *err)
{
	const struct msg_catalog_list no_entry = {
		.section = CATALOG_BUCKETS, .name = slice_str("-"), .latest = true};
	struct reply *reply = NULL;
	enum kv_status status =
		ask(client, &(struct msg){.opcode = OP_CATALOG_LIST, .catalog_list = no_entry}, &reply, err);
	if (status != KV_OK)
		return status;
	*ret = (struct msg_catalog_export){.version = reply->msg.catalog_list.version,
					   .map_epoch = reply->msg.epoch};
	reply_unref(reply);
	return KV_OK;
}

/** KV_AGAIN: the text has changed between two pages. */
static enum kv_status read_pages(struct kv_client *client, struct msg_catalog_export asked, struct buf *text,
				 struct kv_error *err)
{
	uint64_t hash = 0;
	buf_clear(text);
	for (bool more = true; more; asked.offset = (uint32_t)text->size) {
		struct reply *reply = NULL;
		enum kv_status status = ask(
			client, &(struct msg){.opcode = OP_CATALOG_EXPORT, .catalog_export = asked}, &reply, err);
		if (status != KV_OK)
			return status;
		const struct msg_catalog_export *page = &reply->msg.catalog_export;
		bool same = asked.offset == 0 || page->hash == hash;
		if (!buf_try_reserve(text, page->text.size + 1)) {
			reply_unref(reply);
			return client_no_memory(err);
		}
		buf_append_slice(text, page->text);
		hash = page->hash;
		more = page->text.size > 0 && text->size < page->size;
		reply_unref(reply);
		if (!same)
			return client_error(err, KV_AGAIN,
					    "the catalog changed each time that it was read; try again");
	}
	return KV_OK;
}

enum kv_status kv_archive_catalog(struct kv_client *client, char **ret_text, struct kv_error *err)
{
	CLEANUP(buf_release) struct buf text = BUF_INIT;
	struct msg_catalog_export asked;
	enum kv_status status = find_newest(client, &asked, err);
	if (status != KV_OK)
		return status;
	int tries = 0;
	do
		status = read_pages(client, asked, &text, err);
	while (status == KV_AGAIN && ++tries < EXPORT_TRIES);
	if (status != KV_OK)
		return status;
	buf_cstr(&text);
	*ret_text = (char *)TAKE_PTR(text.data);
	return KV_OK;
}

enum kv_status kv_user_import_password(struct kv_client *client, const char *name, const char *hash,
				       unsigned timeout_ms, struct kv_error *err)
{
	const struct catalog_change change = {.kind = CATALOG_USER_PASSWORD,
					      .name = slice_str(name ? name : ""),
					      .hash = slice_str(hash ? hash : "")};
	return catalog_send_change(client, change, /* password= */ NULL, timeout_ms, err);
}

enum kv_status kv_user_import_rotation(struct kv_client *client, const char *name, const char *hash,
				       uint64_t keep_old_ms, unsigned timeout_ms, struct kv_error *err)
{
	const struct catalog_change change = {.kind = CATALOG_USER_ROTATE,
					      .name = slice_str(name ? name : ""),
					      .hash = slice_str(hash ? hash : ""),
					      .policy.ttl_ms = MIN(keep_old_ms, (uint64_t)OLD_PASSWORD_MS_MAX)};
	return catalog_send_change(client, change, /* password= */ NULL, timeout_ms, err);
}

/* ---- A restore ---- */

enum kv_status kv_restore_begin(struct kv_client *client, const char *previous, const char *source,
				struct kv_error *err)
{
	struct kv_archive_info info = {0};
	uint32_t token = 0;
	enum kv_status status = ask_state(client, info_request, &info, &token, err);
	if (status != KV_OK)
		return status;
	if (strcmp(info.source, previous ? previous : "") != 0)
		return client_error(err, KV_CONDITION_FAILED,
				    "another restore or a standby has begun in this cluster");
	return send_change(client, (struct catalog_change){.kind = CATALOG_RESTORE, .number = token + 1}, source,
			   err);
}

/* ---- A standby ---- */

enum kv_status kv_standby_begin(struct kv_client *client, const char *source, struct kv_error *err)
{
	uint32_t token = 0;
	enum kv_status status = ask_state(client, info_request, NULL, &token, err);
	if (status == KV_OK)
		status = send_change(client,
				     (struct catalog_change){.kind = CATALOG_STANDBY_BEGIN, .number = token + 1},
				     source, err);
	if (status == KV_OK)
		client->engine.standby_token = token + 1;
	return status;
}

enum kv_status kv_standby_report(struct kv_client *client, uint64_t mark_ms, struct kv_error *err)
{
	const struct msg_archive asked = {.work = ARCHIVE_STANDBY_REPORT,
					  .standby_token = client->engine.standby_token,
					  .progress.standby_mark_ms = mark_ms};
	if (asked.standby_token == 0)
		return client_error(err, KV_INVALID, "this client has not called kv_standby_begin");
	return ask_state(client, asked, NULL, NULL, err);
}

enum kv_status kv_standby_end(struct kv_client *client, struct kv_error *err)
{
	uint32_t token = client->engine.standby_token;
	enum kv_status status = token == 0 ? ask_state(client, info_request, NULL, &token, err) : KV_OK;
	if (status == KV_OK && token != 0)
		status = send_change(client, (struct catalog_change){.kind = CATALOG_STANDBY_END, .number = token},
				     NULL, err);
	if (status == KV_OK)
		client->engine.standby_token = 0;
	return status;
}
