/* SPDX-License-Identifier: Apache-2.0 */
/* backup create, ls, verify, rm: what each node keeps is asked of all at once. */
#include <kv/admin.h>
#include <kv/catalog.h>
#include <poll.h>
#include <sys/stat.h>

#include "backup/backup_dir.h"
#include "backup/backup_parts.h"
#include "base/clock.h"
#include "cli/admin/backup_cover.h"
#include "cli/admin/commands.h"
#include "cli/cluster/cluster_time.h"
#include "cli/cluster/each_node.h"
#include "cli/cluster/survey.h"
#include "cli/ctl/output.h"
#include "cli/ctl/progress.h"
#include "cli/text/interrupt.h"
#include "cli/text/json.h"
#include "cli/text/text.h"

enum {
	POLL_MS = 200,
	CATALOG_QUORUM_MS = 2000,
	EXIT_NOT_FOUND = 3,
	EXIT_LACKS = 5,
	EXIT_DAMAGED = 10,
	EXIT_REFUSED = 11
};

/* While transactions pause. The nodes that are ready in time are released before their holds end by themselves. */
enum { HOLD_POLL_MS = 5, HOLD_STEP_MS = KV_BACKUP_HOLD_MS * 4 / 10, HOLD_WAIT_MS = KV_BACKUP_HOLD_MS * 8 / 10 };

/** A node's part in what is asked. */
struct part {
	const struct kv_node *node;
	bool open;               /* to be asked (again) */
	struct kv_error err;     /* what went wrong with it; KV_OK: nothing */
	struct kv_backups *told; /* its last answer, or NULL */
};

struct asking {
	struct ctl *ctl;
	enum kv_backup_work work;
	const char *name;
	uint64_t began_ms;
	unsigned timeout_ms;
	struct kv_node *nodes;
	struct part *parts;
	size_t count;
};

static void asking_release(struct asking *a)
{
	for (size_t i = 0; i < a->count; i++)
		kv_backups_free(a->parts[i].told);
	free(a->parts);
	kv_nodes_free(a->nodes);
}

/** All nodes that hold data, open. False after an error, which was told. */
static bool asking_init(struct asking *a, struct ctl *ctl, const char *name, int *ret_code)
{
	size_t count;
	struct kv_error err;
	*a = (struct asking){.ctl = ctl, .name = name, .began_ms = clock_wall_us() / USEC_PER_MSEC};
	a->timeout_ms = ctl_timeout_ms(ctl);
	if (!ctl_open(ctl, NULL)) {
		*ret_code = ctl_not_open();
		return false;
	}
	if (kv_nodes(ctl->client, &a->nodes, &count, &err) != KV_OK) {
		*ret_code = ctl_fail(ctl, NULL, &err);
		return false;
	}
	a->parts = xcalloc(count, sizeof *a->parts);
	for (size_t i = 0; i < count; i++) {
		if (a->nodes[i].state != KV_NODE_REMOVED && a->nodes[i].state != KV_NODE_STAGED)
			a->parts[a->count++] = (struct part){.node = &a->nodes[i], .open = true};
	}
	return true;
}

static void ask_one(void *arg, size_t i)
{
	const struct asking *a = arg;
	struct part *part = &a->parts[i];
	struct kv_backups *told;
	if (!part->open)
		return;
	enum kv_status status = kv_backup(a->ctl->client, part->node->uuid, a->work, a->name, a->began_ms,
					  a->timeout_ms, &told, &part->err);
	part->open = status == KV_OK;
	if (status != KV_OK)
		return;
	kv_backups_free(part->told);
	part->told = told;
}

/** Has the open parts do WORK. */
static void ask(struct asking *a, enum kv_backup_work work)
{
	a->work = work;
	each_node(a->count, ask_one, a);
}

static const struct kv_backup_entry *entry_of(const struct part *part, const char *name)
{
	for (size_t i = 0; part->told && i < part->told->count; i++) {
		if (strcmp(part->told->entries[i].name, name) == 0)
			return &part->told->entries[i];
	}
	return NULL;
}

/** How many have the backup. */
static size_t count_holders(const struct asking *a)
{
	size_t count = 0;
	for (size_t i = 0; i < a->count; i++)
		count += entry_of(&a->parts[i], a->name) != NULL;
	return count;
}

/** True if the parts of NAME began at different times, which a restore refuses (backup_parts_match). */
static bool is_mixed(const struct asking *a, const char *name)
{
	const struct kv_backup_entry *last = NULL;
	for (size_t i = 0; i < a->count; i++) {
		const struct kv_backup_entry *entry = entry_of(&a->parts[i], name);
		if (!entry || entry->status != KV_OK)
			continue;
		if (last && last->began_ms != entry->began_ms)
			return true;
		last = entry;
	}
	return false;
}

/* ---- Work that takes time ----------------------------------------------------------------------------------------- */

/** Notes how the work ended on a node that is not at it any more. */
static void note_end(const struct asking *a, enum kv_backup_work work, struct part *part)
{
	const struct kv_backups *told = part->told;
	bool same = told->work == work && strcmp(told->work_name, a->name) == 0;
	if (!part->open || (same && told->working))
		return;
	part->open = false;
	part->err.status = same ? told->work_status : KV_OK;
	if (same)
		snprintf(part->err.message, sizeof part->err.message, "%s", told->work_message);
	if (work == KV_BACKUP_FLUSH)
		return; /* other work may have taken its place */

	const struct kv_backup_entry *entry = entry_of(part, a->name);
	if (!same && (work != KV_BACKUP_CREATE || !entry)) {
		part->err.status = KV_UNAVAILABLE;
		snprintf(part->err.message, sizeof part->err.message, "the node restarted during the operation");
	} else if (work == KV_BACKUP_CREATE && entry && entry->began_ms != a->began_ms) {
		part->err = (struct kv_error){.status = KV_REFUSED, .message = "another job made this node's part"};
	}
}

/** True while a node is at it. */
static bool note_ends(struct asking *a, enum kv_backup_work work, struct progress *progress)
{
	uint64_t done = 0, size = 0;
	bool any = false;
	for (size_t i = 0; i < a->count; i++) {
		struct part *part = &a->parts[i];
		if (part->told) {
			note_end(a, work, part);
			done += part->told->work_size_done;
			size += part->told->work_size;
		}
		any |= part->open;
	}
	progress_update(progress, done >> 20, done, size);
	return any;
}

/** Waits for the end of WORK, which the open parts have begun. False: interrupted. */
static bool wait_for_work(struct asking *a, enum kv_backup_work work)
{
	struct progress progress;
	progress_start(&progress, work == KV_BACKUP_VERIFY ? "verify" : "backup", "MiB");
	while (note_ends(a, work, &progress) && !interrupt_pending()) {
		poll(NULL, 0, POLL_MS);
		ask(a, KV_BACKUP_LIST);
	}
	progress_clear(&progress);
	if (interrupt_pending() && work != KV_BACKUP_FLUSH)
		ctl_say(a->ctl, "the nodes continue in the background; follow their progress with kvctl backup ls");
	return !interrupt_pending();
}

/** Has the open parts do WORK and waits for its end. False: interrupted. */
static bool work_and_wait(struct asking *a, enum kv_backup_work work)
{
	interrupt_defer();
	ask(a, work);
	return wait_for_work(a, work);
}

static json_t *part_row(const struct asking *a, const struct part *part, const char *good, const char *bad)
{
	const struct kv_backup_entry *entry = entry_of(part, a->name);
	CLEANUP(buf_release) struct buf size = BUF_INIT;
	json_t *row = json_object();
	json_set_text(row, "node", part->node->name);
	json_set_text(row, "state", part->err.status == KV_OK ? good : bad);
	if (entry) {
		text_append_size(&size, entry->size);
		json_set_text(row, "size", buf_cstr(&size));
		json_set_number(row, "bytes", entry->size);
		json_set_number(row, "files", entry->files);
	}
	if (part->err.status != KV_OK)
		json_set_text(row, "error",
			      *part->err.message ? part->err.message : kv_status_text(part->err.status));
	return row;
}

static const struct output_column part_columns[] = {{"NODE", "node", COLUMN_RAW},
						    {"STATE", "state", COLUMN_RAW},
						    {"SIZE", "size", COLUMN_RIGHT},
						    {"FILES", "files", COLUMN_RIGHT},
						    {"ERROR", "error", 0}};

/* ---- create ------------------------------------------------------------------------------------------------------- */

/** Such a write could land after its replicas' checkpoints, and leave its node before that one's. A silent node may return with some. */
static bool may_have_waiting_writes(struct ctl *ctl)
{
	CLEANUP(survey_release) struct survey s = {0};
	struct kv_error err;
	bool any = false, known = survey_take(ctl, &s, &err) == KV_OK;
	for (size_t i = 0; known && i < s.node_count; i++) {
		const struct kv_node_status *answer = s.answers[i];
		any |= !answer && s.nodes[i].state != KV_NODE_REMOVED;
		any |= answer && survey_waiting_writes(answer) > 0;
	}
	return any;
}

/** Transactions exist only in buckets with strong writes. The checkpoint of a single node is atomic. */
static bool needs_hold(const struct asking *a)
{
	struct kv_catalog *catalog = NULL;
	if (a->count == 1)
		return false;
	enum kv_status status = kv_catalog_get(a->ctl->client, KV_CATALOG_BUCKETS, /* name= */ NULL,
					       CATALOG_QUORUM_MS, &catalog, NULL);
	if (status != KV_OK) /* a backup is wanted most when there is no quorum */
		status = kv_catalog_get(a->ctl->client, KV_CATALOG_BUCKETS | KV_CATALOG_LOCAL, /* name= */ NULL,
					a->timeout_ms, &catalog, NULL);
	bool needs = false;
	for (size_t i = 0; status == KV_OK && i < catalog->bucket_count; i++)
		needs |= catalog->buckets[i].policy->strong_writes != 0;
	kv_catalog_free(catalog);
	return needs || may_have_waiting_writes(a->ctl);
}

static void open_unless_failed(struct asking *a)
{
	for (size_t i = 0; i < a->count; i++)
		a->parts[i].open = a->parts[i].err.status == KV_OK;
}

/** Closes the parts that have their checkpoint or have failed. If LATE, the others fail too. True while one is open. */
static bool note_checkpoints(struct asking *a, bool late)
{
	bool any = false;
	for (size_t i = 0; i < a->count; i++) {
		struct part *part = &a->parts[i];
		if (part->open)
			note_end(a, KV_BACKUP_CREATE, part);
		part->open = part->open && part->told->work_size == 0;
		if (part->open && late) {
			part->open = false;
			part->err.status = KV_DEADLINE;
			snprintf(
				part->err.message, sizeof part->err.message,
				"the checkpoint took longer than transactions may pause (%u s); check the node's disk",
				HOLD_WAIT_MS / 1000);
		}
		any |= part->open;
	}
	return any;
}

/** Leaves the parts as they are: it is too late for their replies to matter. */
static void abandon_failed(void *arg, size_t i)
{
	const struct asking *a = arg;
	struct kv_backups *told;
	if (a->parts[i].err.status != KV_OK && a->parts[i].told &&
	    kv_backup(a->ctl->client, a->parts[i].node->uuid, KV_BACKUP_ABANDON, a->name, a->began_ms, HOLD_STEP_MS,
		      &told, NULL) == KV_OK)
		kv_backups_free(told);
}

/** True if the node of PART has refused because another job has a backup of the same name. */
static bool has_other_job(const struct asking *a, struct part *part)
{
	struct kv_backups *told;
	if (part->err.status != KV_REFUSED || kv_backup(a->ctl->client, part->node->uuid, KV_BACKUP_LIST, a->name,
							a->began_ms, a->timeout_ms, &told, NULL) != KV_OK)
		return false;
	kv_backups_free(part->told);
	part->told = told;

	bool is_busy = told->working || told->work == KV_BACKUP_FLUSH;
	return entry_of(part, a->name) || (is_busy && strcmp(told->work_name, a->name) == 0);
}

/**
 * Has the open parts begin WORK, which a node grants to only one job. The first node that can do it goes alone, and so decides between
 * jobs that start together. False, with a message, if another job has won.
 */
static bool ask_first_then_rest(struct asking *a, enum kv_backup_work work)
{
	a->work = work;
	for (size_t i = 0; i < a->count; i++) {
		struct part *part = &a->parts[i];
		ask_one(a, i);
		if (has_other_job(a, part)) {
			ctl_say(a->ctl,
				"another job is creating a backup, so this one has made no part of \"%s\"; see kvctl backup ls",
				a->name);
			return false;
		}
		if (part->open) {
			part->open = false;
			ask(a, work);
			part->open = true;
			break;
		}
	}
	return true;
}

/** Returns 0 or the exit code, as create_with_hold does. */
static int create_without_hold(struct asking *a)
{
	interrupt_defer();
	if (!ask_first_then_rest(a, KV_BACKUP_CREATE))
		return EXIT_REFUSED;
	return wait_for_work(a, KV_BACKUP_CREATE) ? 0 : INTERRUPT_EXIT_CODE;
}

/** The steps that <kv/admin.h> describes. The hold is short, so an interruption waits for its end. */
static int create_with_hold(struct asking *a)
{
	if (!work_and_wait(a, KV_BACKUP_FLUSH))
		return INTERRUPT_EXIT_CODE;
	open_unless_failed(a);
	uint64_t end_ms = clock_mono_us() / USEC_PER_MSEC + HOLD_WAIT_MS;
	a->timeout_ms = HOLD_STEP_MS;
	if (!ask_first_then_rest(a, KV_BACKUP_HOLD))
		return EXIT_REFUSED;
	ask(a, KV_BACKUP_CHECKPOINT);
	for (;;) {
		uint64_t now_ms = clock_mono_us() / USEC_PER_MSEC;
		if (!note_checkpoints(a, /* late= */ now_ms >= end_ms))
			break;
		a->timeout_ms = (unsigned)MIN(end_ms - now_ms, (uint64_t)HOLD_STEP_MS);
		poll(NULL, 0, HOLD_POLL_MS);
		ask(a, KV_BACKUP_LIST);
	}
	a->timeout_ms = ctl_timeout_ms(a->ctl);
	open_unless_failed(a);
	ask(a, KV_BACKUP_RELEASE);
	each_node(a->count, abandon_failed, a);
	return wait_for_work(a, KV_BACKUP_CREATE) ? 0 : INTERRUPT_EXIT_CODE;
}

static bool is_done(const void *arg, uint16_t node)
{
	const struct asking *a = arg;
	for (size_t i = 0; i < a->count; i++) {
		if (a->parts[i].node->index == node)
			return a->parts[i].err.status == KV_OK;
	}
	return false;
}

/** Of the newest map that a node had when it made its part. */
static uint64_t newest_epoch(const struct asking *a)
{
	uint64_t epoch = 0;
	for (size_t i = 0; i < a->count; i++) {
		const struct kv_backup_entry *entry = entry_of(&a->parts[i], a->name);
		epoch = MAX(epoch, entry ? entry->map_epoch : 0);
	}
	return epoch;
}

/** The replicas as they are now: by a map as new as any node's that has made its part. */
static enum kv_status take_cover_after(struct asking *a, struct backup_cover *ret, struct kv_error *err)
{
	uint64_t epoch = newest_epoch(a);
	enum kv_status status = backup_cover_take(a->ctl->client, ret, err);
	while (status == KV_OK && ret->epoch < epoch && !interrupt_pending()) {
		/* The client hears of a newer map by an answer, and asks for it. */
		status = kv_ping(a->ctl->client, NULL, ctl_timeout_ms(a->ctl), NULL, err);
		poll(NULL, 0, POLL_MS);
		backup_cover_release(ret);
		if (status == KV_OK)
			status = backup_cover_take(a->ctl->client, ret, err);
	}
	return status;
}

static bool has_regions(struct ctl *ctl)
{
	struct kv_regions *regions = NULL;
	bool has = kv_regions_get(ctl->client, &regions, NULL) == KV_OK && regions->count > 1;
	kv_regions_free(regions);
	return has;
}

/** Says exactly what the backup holds. Gives the exit code. */
static int tell_cover(const struct asking *a, uint32_t lacks, uint32_t partitions)
{
	size_t done = 0;
	for (size_t i = 0; i < a->count; i++)
		done += a->parts[i].err.status == KV_OK;
	if (done == 0)
		ctl_say(a->ctl, "no backup was created, because every node failed");
	else if (lacks > 0)
		ctl_say(a->ctl,
			"the backup may lack acknowledged writes: %u of %u partitions have no quorum in it, or "
			"moved while it was taken. Create another backup when kvctl status reports healthy and reaches every node",
			lacks, partitions);
	else if (done < a->count)
		ctl_say(a->ctl,
			"the backup contains every write acknowledged by a quorum before it began, including all "
			"strong writes; eventual writes stored only on the missing nodes are not included%s",
			has_regions(a->ctl) ? ", even with acks=local" : "");
	else
		ctl_say(a->ctl, "the backup contains every write acknowledged before it began");
	return lacks > 0 ? EXIT_LACKS : 0;
}

static int show_created(const struct asking *a, uint32_t lacks, uint32_t partitions)
{
	json_t *document = json_object(), *rows = json_array();
	struct output out;
	for (size_t i = 0; i < a->count; i++)
		json_array_append_new(rows, part_row(a, &a->parts[i], "done", "failed"));
	if (a->ctl->args.output == OUTPUT_TABLE) {
		size_t i;
		json_t *row;
		output_begin(&out, OUTPUT_TABLE, part_columns, ARRAY_SIZE(part_columns));
		json_array_foreach(rows, i, row) output_add(&out, json_incref(row));
		output_end(&out);
	}
	json_set_text(document, "name", a->name);
	json_set_number(document, "began_ms", a->began_ms);
	json_set_number(document, "partitions", partitions);
	json_set_number(document, "partitions_without_majority", lacks);
	json_set(document, "nodes", rows);
	if (a->ctl->args.output == OUTPUT_TABLE)
		json_decref(document);
	else
		output_one(a->ctl->args.output, NULL, 0, document);
	return tell_cover(a, lacks, partitions);
}

static int create(struct asking *a, struct backup_cover *before, struct backup_cover *after)
{
	struct kv_error err;
	ask(a, KV_BACKUP_LIST);
	for (size_t i = 0; i < a->count; i++) {
		if (a->parts[i].err.status == KV_DENIED)
			return ctl_fail(a->ctl, NULL, &a->parts[i].err);
		if (a->parts[i].err.status == KV_UNAVAILABLE)
			ctl_say(a->ctl, "the backup will lack the part of %s, because kvctl cannot reach it at %s",
				a->parts[i].node->name, a->parts[i].node->client_address);
	}
	if (count_holders(a) > 0) {
		ctl_say(a->ctl,
			"backup \"%s\" already exists; choose another name, or delete it with kvctl backup rm %s",
			a->name, a->name);
		return EXIT_REFUSED;
	}
	if (backup_cover_take(a->ctl->client, before, &err) != KV_OK)
		return ctl_fail(a->ctl, NULL, &err);
	bool holds = needs_hold(a);
	a->began_ms = cluster_time_wall_ms(&(struct cluster_time){0}, a->ctl);
	int code = holds ? create_with_hold(a) : create_without_hold(a);
	if (code != 0)
		return code;
	if (newest_epoch(a) == before->epoch) /* moves that ended after the checkpoints do not matter */
		return show_created(a, backup_cover_lacks(before, before, is_done, a), before->partitions);
	if (take_cover_after(a, after, &err) != KV_OK)
		return ctl_fail(a->ctl, NULL, &err);
	return show_created(a, backup_cover_lacks(before, after, is_done, a), after->partitions);
}

static int bad_name(struct ctl *ctl, const char *name)
{
	return ctl_usage(ctl,
			 "\"%.80s\" is not a valid backup name; use 1 to 64 letters, digits, '-', '_' or '.', and "
			 "do not begin with '.'",
			 name);
}

int cmd_backup_create(struct ctl *ctl)
{
	struct asking a;
	struct backup_cover before = {0}, after = {0};
	int code = 0;
	if (!backup_name_is_good(slice_str(ctl->operands[0])))
		return bad_name(ctl, ctl->operands[0]);
	if (!asking_init(&a, ctl, ctl->operands[0], &code))
		return code;
	code = create(&a, &before, &after);
	backup_cover_release(&before);
	backup_cover_release(&after);
	asking_release(&a);
	return code;
}

/* ---- ls ----------------------------------------------------------------------------------------------------------- */

static json_t *entry_row(const struct part *part, const struct kv_backup_entry *entry, const char *state,
			 uint64_t now_ms)
{
	CLEANUP(buf_release) struct buf size = BUF_INIT, age = BUF_INIT;
	json_t *row = json_object();
	json_set_text(row, "name", entry->name);
	json_set_text(row, "node", part->node->name);
	json_set_text(row, "state", state);
	if (entry->began_ms > 0) {
		text_append_ms(&age, now_ms - MIN(entry->began_ms, now_ms));
		text_append_size(&size, entry->size);
		json_set_text(row, "age", buf_cstr(&age));
		json_set_text(row, "size", buf_cstr(&size));
		json_set_number(row, "began_ms", entry->began_ms);
		json_set_number(row, "bytes", entry->size);
		json_set_number(row, "files", entry->files);
		json_set_number(row, "map_epoch", entry->map_epoch);
	}
	return row;
}

static const char *state_of(const struct asking *a, const struct kv_backup_entry *entry)
{
	if (entry->status != KV_OK)
		return "damaged";
	return is_mixed(a, entry->name) ? "mixed" : "complete";
}

static void list_part(const struct asking *a, const struct part *part, uint64_t now_ms, struct output *out)
{
	const struct kv_backups *told = part->told;
	if (told->working && told->work == KV_BACKUP_CREATE) {
		char state[40];
		uint64_t percent = told->work_size ? told->work_size_done * 100 / told->work_size : 0;
		snprintf(state, sizeof state, "being made, %llu%%", (unsigned long long)percent);
		output_add(out, entry_row(part, &(struct kv_backup_entry){.name = told->work_name}, state, now_ms));
	}
	for (size_t i = 0; i < told->count; i++)
		output_add(out, entry_row(part, &told->entries[i], state_of(a, &told->entries[i]), now_ms));
}

int cmd_backup_ls(struct ctl *ctl)
{
	static const struct output_column columns[] = {{"NAME", "name", COLUMN_RAW},
						       {"NODE", "node", COLUMN_RAW},
						       {"STATE", "state", COLUMN_RAW},
						       {"AGE", "age", COLUMN_RIGHT},
						       {"SIZE", "size", COLUMN_RIGHT}};
	struct asking a;
	struct output out;
	int code = 0;
	if (!asking_init(&a, ctl, NULL, &code))
		return code;
	ask(&a, KV_BACKUP_LIST);
	uint64_t now_ms = cluster_time_wall_ms(&(struct cluster_time){0}, ctl);
	output_begin(&out, ctl->args.output, columns, ARRAY_SIZE(columns));
	for (size_t i = 0; i < a.count; i++) {
		if (a.parts[i].told)
			list_part(&a, &a.parts[i], now_ms, &out);
		else
			code = ctl_worse(code, ctl_fail(ctl, a.parts[i].node->name, &a.parts[i].err));
	}
	output_end(&out);
	asking_release(&a);
	return code;
}

/* ---- verify, rm --------------------------------------------------------------------------------------------------- */

static int exit_code_of(const struct kv_error *err)
{
	return err->status == KV_CORRUPT ? EXIT_DAMAGED : ctl_exit_code(err);
}

struct checking {
	struct progress progress;
	uint64_t done;
};

static bool count_read(void *arg, size_t size)
{
	struct checking *c = arg;
	c->done += size;
	progress_update(&c->progress, c->done >> 20, 0, 0);
	return true;
}

/** A copy on this machine. */
static int verify_directory(struct ctl *ctl, const char *path)
{
	struct checking checking = {0};
	struct error err;
	const struct backup_watch watch = {.read = count_read, .arg = &checking};
	progress_start(&checking.progress, "verify", "MiB");
	enum kv_status status = backup_dir_check(path, &watch, &err);
	progress_clear(&checking.progress);
	if (status == KV_OK) {
		ctl_say(ctl, "%s is intact", path);
		return 0;
	}
	ctl_say(ctl, "%s", err.message);
	return status == KV_CORRUPT ? EXIT_DAMAGED : status_exit_code(status);
}

/** A check that is impossible, as with one part of many, fails only if there is a reason to expect damage. */
static int verify_collections(struct ctl *ctl, const struct backup_parts *parts)
{
	int code = backup_check_collections(ctl);
	if (code == BACKUP_CHECK_FAILED)
		return 1;
	struct backup_info info;
	for (size_t i = 0; code != 0 && code != EXIT_DAMAGED && i < parts->count; i++) {
		if (backup_dir_read(parts->paths[i], &info, NULL) != KV_OK || !info.unrepaired)
			continue;
		ctl_say(ctl, "%s was made before kvctl repair collections, so they may lack some", parts->paths[i]);
		code = EXIT_DAMAGED;
	}
	return code == EXIT_DAMAGED ? code : 0;
}

/** The parts are intact. Several backups of one node, such as its directory backups/, are not meant to be restored together. */
static int verify_together(struct ctl *ctl, const struct backup_parts *parts)
{
	CLEANUP(free_ptr) struct backup_info *infos = xcalloc(parts->count, sizeof *infos);
	struct error err;
	bool is_series = true;
	for (size_t i = 0; i < parts->count; i++) {
		if (backup_dir_read(parts->paths[i], &infos[i], &err) != KV_OK) {
			ctl_say(ctl, "%s", err.message);
			return EXIT_DAMAGED;
		}
		for (size_t k = 0; k < i; k++)
			is_series &= uuid_equal(&infos[i].node, &infos[k].node) &&
				     infos[i].began_ms != infos[k].began_ms;
	}
	if (is_series || backup_parts_match(parts->paths, infos, parts->count, &err) == KV_OK)
		return verify_collections(ctl, parts);

	ctl_say(ctl, "%s, so a restore would refuse them; give the parts of one backup, each once", err.message);
	return EXIT_DAMAGED;
}

static bool has_part(const void *arg, uint16_t node)
{
	const struct asking *a = arg;
	for (size_t i = 0; i < a->count; i++) {
		if (a->parts[i].node->index == node)
			return entry_of(&a->parts[i], a->name) != NULL;
	}
	return false;
}

/** A restore judges by the map in the parts. Only the present map is known here, and it proves nothing if it is a later one. */
static int verify_quorums(struct asking *a)
{
	CLEANUP(backup_cover_release) struct backup_cover cover = {0};
	struct kv_error err;
	if (backup_cover_take(a->ctl->client, &cover, &err) != KV_OK)
		return ctl_fail(a->ctl, NULL, &err);

	uint32_t lacks = backup_cover_lacks(&cover, &cover, has_part, a);
	if (lacks == 0)
		return 0;
	if (cover.epoch != newest_epoch(a)) {
		ctl_say(a->ctl,
			"warning: the nodes that have a part are no quorum in today's cluster; to find out whether a restore "
			"accepts the parts, copy them to one machine and verify them there");
		return 0;
	}
	ctl_say(a->ctl,
		"%u of %u partitions have no quorum in these parts, so a restore would refuse them; create another backup",
		lacks, cover.partitions);
	return EXIT_DAMAGED;
}

static int verify_on_nodes(struct asking *a)
{
	struct output out;
	int code = 0;
	ask(a, KV_BACKUP_LIST);
	if (count_holders(a) == 0) {
		ctl_say(a->ctl, "no node has a backup \"%s\"; to verify a directory, include a slash, like ./%s",
			a->name, a->name);
		return EXIT_NOT_FOUND;
	}

	for (size_t i = 0; i < a->count; i++)
		a->parts[i].open &= entry_of(&a->parts[i], a->name) != NULL;
	if (!work_and_wait(a, KV_BACKUP_VERIFY))
		return INTERRUPT_EXIT_CODE;
	output_begin(&out, a->ctl->args.output, part_columns, ARRAY_SIZE(part_columns));
	for (size_t i = 0; i < a->count; i++) {
		const struct part *part = &a->parts[i];
		if (!entry_of(part, a->name) && part->err.status == KV_OK)
			continue; /* it was not there when the backup was made */
		output_add(&out,
			   part_row(a, part, "whole", part->err.status == KV_CORRUPT ? "damaged" : "unknown"));
		if (part->err.status != KV_OK)
			code = ctl_worse(code, exit_code_of(&part->err));
	}
	output_end(&out);
	if (is_mixed(a, a->name)) {
		ctl_say(a->ctl,
			"different jobs made these parts, so a restore would refuse them; create another backup");
		return EXIT_DAMAGED;
	}
	return code == 0 ? verify_quorums(a) : code;
}

static int verify_copies(struct ctl *ctl)
{
	CLEANUP(backup_parts_release) struct backup_parts parts = {0};
	int code = 0;
	for (int i = 0; i < ctl->operand_count; i++)
		backup_parts_add(&parts, ctl->operands[i]);
	for (size_t i = 0; i < parts.count; i++)
		code = ctl_worse(code, verify_directory(ctl, parts.paths[i]));
	return code == 0 ? verify_together(ctl, &parts) : code;
}

int cmd_backup_verify(struct ctl *ctl)
{
	struct asking a;
	int code = 0;
	if (strchr(ctl->operands[0], '/'))
		return verify_copies(ctl);
	if (ctl->operand_count > 1)
		return ctl_usage(ctl, "expected one backup name, or directories whose paths contain a slash");
	if (!backup_name_is_good(slice_str(ctl->operands[0])))
		return bad_name(ctl, ctl->operands[0]);
	if (!asking_init(&a, ctl, ctl->operands[0], &code))
		return code;
	code = verify_on_nodes(&a);
	asking_release(&a);

	/* A restore would take the same word for that directory, so a success must hold for it too. */
	struct stat local;
	if (code != 0 || stat(ctl->operands[0], &local) != 0 || !S_ISDIR(local.st_mode))
		return code;
	ctl_say(ctl, "the nodes' parts are whole; now checking the directory ./%s", ctl->operands[0]);
	return verify_copies(ctl);
}

int cmd_backup_rm(struct ctl *ctl)
{
	struct asking a;
	int code = 0;
	size_t removed = 0;
	if (!backup_name_is_good(slice_str(ctl->operands[0])))
		return bad_name(ctl, ctl->operands[0]);
	if (!asking_init(&a, ctl, ctl->operands[0], &code))
		return code;
	ask(&a, KV_BACKUP_REMOVE);
	for (size_t i = 0; i < a.count; i++) {
		const struct part *part = &a.parts[i];
		removed += part->err.status == KV_OK;
		if (part->err.status != KV_OK && part->err.status != KV_NOT_FOUND)
			code = ctl_worse(code, ctl_fail(ctl, part->node->name, &part->err));
	}
	if (removed > 0)
		ctl_say(ctl, "removed from %zu node%s", removed, text_plural(removed));
	else if (code == 0)
		ctl_say(ctl, "no node has a backup \"%s\"", a.name);
	asking_release(&a);
	return removed == 0 && code == 0 ? EXIT_NOT_FOUND : code;
}
