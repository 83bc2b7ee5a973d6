/* SPDX-License-Identifier: Apache-2.0 */
/* backup restore: kvd reads the copied files, and what it writes is the source of a restore (restore.h). */
#include <errno.h>
#include <fcntl.h>
#include <kv/admin.h>
#include <signal.h>
#include <unistd.h>

#include "backup/backup_dir.h"
#include "backup/backup_parts.h"
#include "backup/backup_pieces.h"
#include "base/clock.h"
#include "base/hash.h"
#include "cli/admin/commands.h"
#include "cli/cluster/cluster_time.h"
#include "cli/dev/dev_node.h"
#include "cli/restore/restore.h"
#include "cli/restore/restore_catalog.h"
#include "cli/restore/restore_target.h"
#include "cli/text/child.h"
#include "cli/text/interrupt.h"
#include "cli/text/rows_reader.h"
#include "cli/text/text.h"
#include "cli/text/timestamp.h"

enum { EXIT_USAGE = 2, EXIT_DAMAGED = 10, EXIT_REFUSED = 11, COUNT_DIGITS_MAX = 10 };

enum { PIPE_SIZE = 1 << 20 }; /* what kvd writes at a time; with less, it and the cluster would work in turns */

/** kvd leaves expired values out, so it needs the target's time. False if this machine has that, or there is no target. */
static bool append_time_shift(struct ctl *ctl, struct buf *out)
{
	if (!ctl->client)
		return false;
	uint64_t wall_ms = cluster_time_earliest_wall_ms(&(struct cluster_time){0}, ctl);
	int64_t shift_ms = (int64_t)(wall_ms - clock_wall_us() / USEC_PER_MSEC);
	buf_printf(out, "%jd", (intmax_t)shift_ms);
	return llabs(shift_ms) > KV_CLOCK_DRIFT_MAX_MS;
}

/** Starts kvd --read-backup with the directories. *ret_fd is what it writes. -1 after an error, which was told. */
static pid_t start_reader(struct ctl *ctl, const char *kvd, const char *what, const char *pieces, int *ret_fd)
{
	int ends[2];
	pid_t child = -1;
	size_t count = 0;
	CLEANUP(free_ptr) const char **arguments = xcalloc((size_t)ctl->operand_count + 13, sizeof *arguments);
	arguments[count++] = "kvd";
	arguments[count++] = "--read-backup";
	arguments[count++] = what;
	if (pieces) {
		arguments[count++] = "--pieces";
		arguments[count++] = pieces;
	}
	CLEANUP(buf_release) struct buf shift = BUF_INIT;
	if (append_time_shift(ctl, &shift)) {
		arguments[count++] = "--time-shift";
		arguments[count++] = buf_cstr(&shift);
	}
	if (ctl->args.no_expiry)
		arguments[count++] = "--no-expiry";
	if (ctl->args.yes)
		arguments[count++] = "--yes";
	if (ctl->args.encryption_key_files) {
		arguments[count++] = "--encryption-key-file";
		arguments[count++] = ctl->args.encryption_key_files;
	}
	arguments[count++] = "--";
	for (int i = 0; i < ctl->operand_count; i++)
		arguments[count++] = ctl->operands[i];
	int failed = pipe2(ends, O_CLOEXEC) == 0 ? 0 : errno;
	if (!failed) {
		(void)fcntl(ends[0], F_SETPIPE_SZ, PIPE_SIZE);
		const struct child_options options = {
			.argv = (char *const *)(uintptr_t)arguments, .program = kvd, .output_fd = ends[1]};
		failed = child_start(&options, &child);
		close(ends[1]);
		*ret_fd = ends[0];
		if (failed)
			close(ends[0]);
	}
	if (failed)
		ctl_say(ctl, "%s: %s", kvd, strerror(failed));
	return failed ? -1 : child;
}

/** The kvd that reads the parts. */
struct reader {
	struct ctl *ctl;
	pid_t pid;
	int fd; /* its output */
	struct rows_reader rows;
	bool rows_open;
	const char *wanted;
	uint32_t pieces, piece; /* of the backup, and of the last row */
	int signal;             /* that ended it; 0: none */
};

/** Closes the pipe, by which kvd ends if it has more to write, and returns its exit code. */
static int end_reader(struct reader *r)
{
	rows_reader_release(&r->rows);
	close(r->fd);
	int code = child_wait(r->pid);
	r->signal = code > CHILD_SIGNALLED ? code - CHILD_SIGNALLED : 0;
	return r->signal == 0 ? code : 1;
}

static void say_damaged(const struct ctl *ctl)
{
	ctl_say(ctl,
		"the backup is damaged; find the damaged part with kvctl backup verify DIR, and restore without it");
}

/** Appends exactly SIZE bytes, so that the rows stay in the pipe. */
static bool read_exactly(int fd, size_t size, struct buf *out)
{
	uint8_t *at = buf_extend(out, size);
	while (size > 0) {
		ssize_t got = read(fd, at, size);
		if (got == 0 || (got < 0 && (errno != EINTR || interrupt_pending())))
			return false;
		at += MAX(got, (ssize_t)0);
		size -= (size_t)MAX(got, (ssize_t)0);
	}
	return true;
}

/** Reads what precedes the rows (BACKUP_ALL in server/backup/backup_read.h). kvd writes it after all its checks. */
static bool read_entries(int fd, json_t *entries)
{
	CLEANUP(buf_release) struct buf count = BUF_INIT, text = BUF_INIT;
	uint64_t size;
	do {
		if (count.size > COUNT_DIGITS_MAX || !read_exactly(fd, 1, &count))
			return false;
	} while (count.data[count.size - 1] != '\n');
	count.size--;
	if (!text_count(buf_cstr(&count), 0, UINT32_MAX, &size) || (size > 0 && !read_exactly(fd, size, &text)))
		return false;
	return restore_entries_parse(buf_cstr(&text), entries);
}

int backup_check_collections(struct ctl *ctl)
{
	struct reader r = {.ctl = ctl, .pid = -1};
	char kvd[DEV_PATH_SIZE];
	struct error why;
	if (dev_find_kvd(kvd, &why) == KV_OK)
		r.pid = start_reader(ctl, kvd, "--restorable", /* pieces= */ NULL, &r.fd);
	else
		ctl_say(ctl, "%s", why.message);
	int code = r.pid < 0 ? 1 : end_reader(&r);
	if (r.signal != 0) {
		ctl_say(ctl,
			"large collections were not checked: signal %d ended kvd, perhaps for lack of memory; run this again",
			r.signal);
		return BACKUP_CHECK_FAILED;
	}
	if (r.pid >= 0 && code == EXIT_FAILURE) {
		ctl_say(ctl, "large collections were not checked; fix the error above and run this again");
		return BACKUP_CHECK_FAILED;
	}
	if (code != 0 && code != EXIT_DAMAGED)
		ctl_say(ctl,
			"large collections were not checked for missing pages, and a restore may need more parts; to check both, kvctl needs kvd, all parts of one backup, and their keys");
	return code;
}

/** Starts kvd and reads its ENTRIES. -1 if the rows follow, and otherwise its exit code. */
static int read_head(struct reader *r, const char *kvd, const char *pieces, json_t *entries)
{
	r->pid = start_reader(r->ctl, kvd, "--all", pieces, &r->fd);
	if (r->pid < 0)
		return 1;
	return read_entries(r->fd, entries) ? -1 : end_reader(r);
}

static int open_backup(void *arg, const char *wanted, json_t *entries)
{
	struct reader *r = arg;
	char kvd[DEV_PATH_SIZE];
	struct error why;
	if (dev_find_kvd(kvd, &why) != KV_OK) {
		ctl_say(r->ctl, "%s", why.message);
		return 1;
	}
	r->wanted = wanted;
	int code = read_head(r, kvd, wanted, entries);
	if (code < 0)
		return 0;
	if (code == EXIT_DAMAGED)
		say_damaged(r->ctl);
	else if (code == EXIT_USAGE || code == 0)
		ctl_say(r->ctl, "%s is not of the same release as kvctl; name the right one in $KVD", kvd);
	ctl_say(r->ctl, "%snothing was restored",
		code == EXIT_REFUSED ? "the restore was refused for the reason above; " : "");
	return code == 0 ? 1 : code;
}

static enum kv_status read_row(void *arg, struct row *row, struct error *why)
{
	struct reader *r = arg;
	const struct rows_file file = {
		.fd = r->fd, .format = ROWS_JSONL, .options = {.encoding = "binary", .is_from_kvd = true}};
	enum kv_status status = r->rows_open ? KV_OK : rows_reader_open(&r->rows, &file, why);
	r->rows_open = true;
	if (status == KV_OK)
		status = rows_read(&r->rows, row, why);
	if (status != KV_OK)
		return status;
	if (row->piece < r->piece || row->piece >= r->pieces)
		return error_set(why, KV_IO,
				 "kvd wrote its pieces out of order; use the kvd of the same release as kvctl");
	r->piece = row->piece;
	return KV_OK;
}

static uint32_t pieces_read(void *arg) { return ((const struct reader *)arg)->piece; }

static void measure(void *arg, uint64_t *ret_part, uint64_t *ret_whole)
{
	const struct reader *r = arg;
	*ret_part = *ret_whole = 0;
	for (uint32_t i = 0; i < r->pieces && r->pieces > 1; i++) {
		*ret_part += r->wanted[i] == BACKUP_PIECE_WANTED && i < r->piece;
		*ret_whole += r->wanted[i] == BACKUP_PIECE_WANTED;
	}
}

static int close_backup(void *arg, bool at_end)
{
	struct reader *r = arg;
	if (!at_end)
		kill(r->pid, SIGTERM); /* or it would merge until it next writes */
	int code = end_reader(r);
	if (code == EXIT_DAMAGED)
		say_damaged(r->ctl);
	return at_end || code == EXIT_DAMAGED ? code : 0;
}

/** Returns the size of all PARTS. *RET_VARIANT stands for the set of them. kvd reports unreadable ones. */
static uint64_t sum_parts(const struct backup_parts *parts, uint64_t *ret_variant)
{
	uint64_t size = 0;
	*ret_variant = 0;
	for (size_t i = 0; i < parts->count; i++) {
		struct backup_info info;
		struct error ignored;
		if (backup_dir_read(parts->paths[i], &info, &ignored) != KV_OK)
			continue;
		size += info.size;
		*ret_variant += hash64_seeded(slice_of(info.node.bytes, sizeof info.node.bytes), info.size);
	}
	return size;
}

/** INFO is that of the first part. Salvaged parts have no time, so their SIZE tells them from others. */
static void name_state(struct backup_info info, uint64_t size, struct buf *out)
{
	if (info.began_ms != 0) {
		buf_printf(out, "the backup %s of %s", info.name,
			   timestamp_of(MIN(info.began_ms, TIMESTAMP_MS_MAX)).text);
		return;
	}
	buf_printf(out, "%llu salvaged bytes", (unsigned long long)size);
}

int cmd_backup_restore(struct ctl *ctl)
{
	CLEANUP(backup_parts_release) struct backup_parts parts = {0};
	CLEANUP(buf_release) struct buf state = BUF_INIT;
	struct backup_info info;
	struct error why;
	char cluster[UUID_TEXT_SIZE];
	backup_parts_add(&parts, ctl->operands[0]);
	for (int i = 1; i < ctl->operand_count; i++)
		backup_parts_add(&parts, ctl->operands[i]);
	enum kv_status status = backup_dir_read(parts.paths[0], &info, &why);
	if (status != KV_OK) {
		ctl_say(ctl, "%s", why.message);
		return status_exit_code(status);
	}
	uuid_format(&info.cluster, cluster);
	uint64_t variant, size = sum_parts(&parts, &variant);
	name_state(info, size, &state);
	struct reader reader = {.ctl = ctl, .pieces = BACKUP_PIECES_MAX};
	while (reader.pieces > 1 && size / reader.pieces < BACKUP_PIECE_SIZE_MIN)
		reader.pieces /= 2;
	const struct restore_source source = {.cluster = cluster,
					      .state = buf_cstr(&state),
					      .pieces = reader.pieces,
					      .variant = variant,
					      .arg = &reader,
					      .open = open_backup,
					      .read = read_row,
					      .pieces_read = pieces_read,
					      .measure = measure,
					      .close = close_backup};
	return restore_run(ctl, &source);
}

int cmd_backup_abandon(struct ctl *ctl)
{
	return ctl_open(ctl, NULL) ? restore_target_abandon(ctl) : ctl_not_open();
}
