/* SPDX-License-Identifier: Apache-2.0 */
/* archive run and archive end: an archiver waits for the cluster's lock, and works (archiver.h) for as long as it holds it. */
#include <kv/admin.h>
#include <kv/archive.h>
#include <unistd.h>

#include "base/clock.h"
#include "cli/archive/archive_ctl.h"
#include "cli/archive/archiver.h"
#include "cli/archive/commands.h"
#include "cli/archive/retention.h"
#include "cli/cluster/each_node.h"
#include "cli/objstore/backoff.h"
#include "cli/restore/archive_intent.h"
#include "cli/text/interrupt.h"

enum { LOCK_POLL_MS = 500, ASK_MS = 3000, HOST_ROOM = 64 };

struct archive_run {
	struct ctl *ctl;
	struct archive archive;
	struct archive_identity identity; /* as last read */
	uint64_t interval_ms;
	bool confirmed; /* as a spare, it has seen a mark of the holder */
};

/* ---- Plain text ---- */

struct run_inquiry {
	struct kv_client *client;
	const struct kv_node *nodes;
	_Atomic bool answered, encrypted, denied;
};

static void ask_node(void *arg, size_t i)
{
	struct run_inquiry *q = arg;
	struct kv_settings *all;
	if (q->nodes[i].state == KV_NODE_REMOVED)
		return;
	enum kv_status status = kv_settings_get(q->client, q->nodes[i].uuid, ASK_MS, &all, NULL);
	if (status_class(status) == STATUS_FINAL)
		q->denied = true;
	if (status != KV_OK)
		return;
	for (const struct kv_setting *s = all->settings; s != all->settings + all->count; s++) {
		if (strcmp(s->name, "storage.encryption_key_file") == 0 && s->value && *s->value)
			q->encrypted = true;
	}
	q->answered = true;
	kv_settings_free(all);
}

static int check_plain_text(struct ctl *ctl)
{
	struct kv_node *nodes;
	struct kv_error err;
	size_t count;
	if (ctl->args.encryption_key_files || ctl->args.unencrypted)
		return 0;
	if (kv_nodes(ctl->client, &nodes, &count, &err) != KV_OK)
		return ctl_fail(ctl, NULL, &err);
	struct run_inquiry q = {.client = ctl->client, .nodes = nodes};
	each_node(count, ask_node, &q);
	kv_nodes_free(nodes);
	if (q.answered && !q.encrypted)
		return 0;
	if (!q.answered && !q.denied) {
		ctl_say(ctl, "no node responds; see kvctl status");
		return status_exit_code(KV_UNAVAILABLE);
	}
	ctl_say(ctl, "%s, and the archive would be in plain text; pass --encryption-key-file, or --unencrypted",
		q.encrypted ? "this cluster encrypts its data at rest"
			    : "no node told this user whether it encrypts its data at rest");
	return status_exit_code(KV_REFUSED);
}

/* ---- The lock ---- */

/** deploy waits for these words. The holder of the lock may be writing to another URL, so the archive is the witness. */
static void confirm_holder(struct archive_run *r, const struct kv_archive_info *info)
{
	CLEANUP(mark_list_release) struct mark_list marks = {0};
	if (r->confirmed || r->ctl->args.once ||
	    archive_list_marks(&r->archive, &(struct mark_id){.token = info->token}, &marks, NULL) != KV_OK ||
	    marks.count == 0)
		return;
	r->confirmed = true;
	ctl_say(r->ctl, "a mark is stored by %s", info->archiver);
}

static enum kv_status try_lock(const struct archive_run *r, uint64_t *ret_token, struct kv_error *err)
{
	const struct archive_identity wanted = retention_with_flags(r->identity, &r->ctl->args);
	struct kv_archive_options options = KV_ARCHIVE_OPTIONS_INIT;
	char host[HOST_ROOM] = "", name[KV_ARCHIVE_NAME_MAX + 1];
	gethostname(host, sizeof host - 1);
	snprintf(name, sizeof name, "%s:%d %.120s", host, (int)getpid(), r->archive.url);
	options.name = name;
	options.interval_ms = (uint32_t)r->interval_ms;
	options.retention_ms = wanted.backlog_ms;
	options.retention_bytes = wanted.backlog_bytes;
	return kv_archive_lock(r->ctl->client, &options, ret_token, err);
}

/** An archiver that cannot use the storage must leave the lock to one that can. */
static int await_storage(struct archive_run *r)
{
	struct error why;
	for (unsigned failures = 1; owner_take(&r->archive, &r->identity, &why) != KV_OK; failures++) {
		if (r->ctl->args.once || term_is_refusal(why.status))
			return archive_ctl_fail(r->ctl, &why);
		if (failures == 1)
			ctl_say(r->ctl, "waiting for the storage: %s", why.message);
		if (!backoff_sleep(backoff_ms(failures)))
			return INTERRUPT_EXIT_CODE;
	}
	return 0;
}

/** Waits as a spare while another archiver holds the lock, and for a cluster that is unavailable. */
static int take_lock(struct archive_run *r, uint64_t *ret_token)
{
	struct ctl *ctl = r->ctl;
	usec_t until_us = ctl->args.once ? clock_mono_us() + 2 * USEC_PER_MSEC * KV_ARCHIVE_LEASE_MS : USEC_NEVER;
	enum kv_status reported = KV_OK;
	do {
		struct kv_archive_info info = {.size = sizeof info};
		struct kv_error err;
		enum kv_status status = kv_archive_info(ctl->client, &info, &err);
		int code = status == KV_OK && !info.locked ? await_storage(r) : 0;
		if (code != 0)
			return code;
		if (status == KV_OK)
			status = try_lock(r, ret_token, &err);
		if (status == KV_OK)
			return 0;
		if (status_class(status) == STATUS_FINAL || clock_mono_us() > until_us)
			return ctl_fail(ctl, NULL, &err);
		if (status != reported)
			ctl_say(ctl, "waiting %s: %s",
				status == KV_CONDITION_FAILED ? "as a spare" : "for the cluster", err.message);
		reported = status;
		if (info.locked)
			confirm_holder(r, &info);
	} while (backoff_sleep(LOCK_POLL_MS));
	return INTERRUPT_EXIT_CODE;
}

/** Returns -1 if another term should follow: the lock was lost, or the archive needs a new base. */
static int serve_term(struct archive_run *r)
{
	struct ctl *ctl = r->ctl;
	struct term term = {
		.ctl = ctl, .archive = &r->archive, .interval_ms = r->interval_ms, .once = ctl->args.once};
	struct error why;
	int code = take_lock(r, &term.lock_token);
	if (code != 0)
		return code;
	term.identity = r->identity;
	term_begin(&term);
	code = check_plain_text(ctl); /* again: a spare may have waited for months */
	if (code == 0) {
		ctl_say(ctl, "archiving cluster %s to %s", r->archive.cluster, r->archive.url);
		archiver_run(&term);
	}
	enum kv_status status = term_release(&term, &why);
	r->identity = term.identity;
	if (code != 0 || status == KV_OK)
		return code == 0 && interrupt_pending() ? INTERRUPT_EXIT_CODE : code;
	code = archive_ctl_fail(ctl, &why);
	return (status == KV_CONDITION_FAILED || term.damaged) && !term.once ? -1 : code;
}

/* ---- Commands ---- */

/** Finds the mistakes in the set-up. Nobody may be reading the log of a service, so the cluster learns of them too. */
static int prepare(struct archive_run *r)
{
	struct ctl *ctl = r->ctl;
	struct kv_cluster_info cluster;
	struct kv_archive_info info = {.size = sizeof info};
	struct kv_error err;
	struct error why;
	if (ctl->args.unencrypted && ctl->args.encryption_key_files)
		return ctl_usage(ctl, "--unencrypted cannot be combined with --encryption-key-file");
	int code = archive_ctl_init(&r->archive, ctl, ctl->operands[0]);
	if (code == status_exit_code(KV_INVALID))
		return code;
	if (!ctl_open(ctl, NULL))
		return code != 0 ? code : ctl_not_open();
	if (kv_cluster_info(ctl->client, &cluster, &err) != KV_OK ||
	    kv_archive_info(ctl->client, &info, &err) != KV_OK)
		return code != 0 ? code : ctl_fail(ctl, NULL, &err);
	r->identity = retention_with_flags(r->identity, &ctl->args);
	memcpy(r->identity.cluster, cluster.uuid, UUID_TEXT_SIZE);
	if (code == 0)
		code = check_plain_text(ctl);
	if (code == 0 && owner_take(&r->archive, &r->identity, &why) != KV_OK)
		code = archive_ctl_fail(ctl, &why);
	if (code != 0 && !info.standby)
		archive_intent_declare(ctl);
	return code;
}

int cmd_archive_run(struct ctl *ctl)
{
	const struct args *args = &ctl->args;
	struct archive_run r = {.ctl = ctl,
				.interval_ms = args->mark_interval_ms ? args->mark_interval_ms
								      : ARCHIVE_INTERVAL_MS_DEFAULT};
	if (r.interval_ms < ARCHIVE_INTERVAL_MS_MIN || r.interval_ms > ARCHIVE_INTERVAL_MS_MAX)
		return ctl_usage(ctl, "--interval must be from 100ms to 1d");
	if (args->strict && !args->once)
		return ctl_usage(ctl, "--strict needs --once");
	int code = prepare(&r);
	if (code == 0) {
		interrupt_defer();
		interrupt_on_terminate();
		do
			code = serve_term(&r);
		while (code < 0);
	}
	archive_release(&r.archive);
	return code == INTERRUPT_EXIT_CODE && !args->once ? 0 : code;
}

int cmd_archive_end(struct ctl *ctl)
{
	struct kv_error err;
	if (!ctl_open(ctl, NULL))
		return ctl_not_open();
	if (kv_archive_end(ctl->client, &err) != KV_OK)
		return ctl_fail(ctl, NULL, &err);
	ctl_say(ctl, "this cluster is no longer archived; the archive itself is unchanged");
	return 0;
}
