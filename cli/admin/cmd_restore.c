/* SPDX-License-Identifier: Apache-2.0 */
/* backup restore: kvd reads the copied files, and what it writes is loaded. */
#include <errno.h>
#include <fcntl.h>
#include <spawn.h>
#include <sys/wait.h>
#include <unistd.h>

#include "cli/admin/commands.h"
#include "cli/admin/restore_catalog.h"
#include "cli/data/commands.h"
#include "cli/dev/dev_node.h"
#include "common/backup_dir.h"

enum { EXIT_DAMAGED = 10, EXIT_REFUSED = 11 };

/** Starts kvd --read-backup with the directories. *ret_fd is what it writes. -1 after an error, which was told. */
static pid_t start_reader(struct ctl *ctl, const char *kvd, const char *what, int *ret_fd)
{
	int ends[2];
	pid_t child = -1;
	size_t count = 0;
	CLEANUP(free_ptr) const char **arguments = xcalloc((size_t)ctl->operand_count + 8, sizeof *arguments);
	arguments[count++] = "kvd";
	arguments[count++] = "--read-backup";
	arguments[count++] = what;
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
		posix_spawn_file_actions_t actions;
		posix_spawn_file_actions_init(&actions);
		posix_spawn_file_actions_adddup2(&actions, ends[1], STDOUT_FILENO);
		failed = posix_spawn(&child, kvd, &actions, NULL, (char *const *)(uintptr_t)arguments, environ);
		posix_spawn_file_actions_destroy(&actions);
		close(ends[1]);
		*ret_fd = ends[0];
		if (failed)
			close(ends[0]);
	}
	if (failed)
		ctl_say(ctl, "%s: %s", kvd, strerror(failed));
	return failed ? -1 : child;
}

/** The cluster that was backed up has newer values, and deletions, that a restore would undo. */
static int check_cluster(struct ctl *ctl)
{
	struct backup_info info;
	struct kv_cluster_info cluster;
	struct error why;
	struct kv_error err;
	char id[UUID_TEXT_SIZE];
	enum kv_status status = backup_dir_read(ctl->operands[0], &info, &why);
	if (status != KV_OK) {
		ctl_say(ctl, "%s", why.message);
		return status_exit_code(status);
	}
	if (kv_cluster_info(ctl->client, &cluster, &err) != KV_OK)
		return ctl_fail(ctl, NULL, &err);
	uuid_format(&info.cluster, id);
	if (strcmp(id, cluster.uuid) != 0)
		return 0;
	ctl_say(ctl, "cannot restore into the cluster that was backed up, because keys deleted since then "
		     "would reappear. Restore into a new cluster, or recover single keys with kvd "
		     "--read-backup DIR... | grep ... | kvctl load -");
	return EXIT_REFUSED;
}

/** Closes FD, by which the reader ends after an interruption, and returns its exit code. */
static int end_reader(pid_t reader, int fd)
{
	int ended = 0;
	close(fd);
	while (waitpid(reader, &ended, 0) < 0 && errno == EINTR)
		continue;
	return WIFEXITED(ended) ? WEXITSTATUS(ended) : 1;
}

static int restore_entries(struct ctl *ctl, const char *kvd)
{
	int fd;
	pid_t reader = start_reader(ctl, kvd, "--catalog", &fd);
	if (reader < 0)
		return 1;
	int code = restore_catalog(ctl, fd);
	int read_code = end_reader(reader, fd);
	if (code != 0 || read_code != 0)
		ctl_say(ctl,
			"the keys are restored, but not all buckets, users and roles; fix the cause and run it again");
	return code != 0 ? code : read_code;
}

int cmd_backup_restore(struct ctl *ctl)
{
	char kvd[DEV_PATH_SIZE];
	struct error why;
	struct kv_options options;
	int fd;
	if (!ctl_write_options(ctl, /* strong_only= */ true, &options))
		return 2;
	options.if_absent = true; /* run again, it undoes nothing that was written meanwhile */
	if (dev_find_kvd(kvd, &why) != KV_OK) {
		ctl_say(ctl, "%s", why.message);
		return 1;
	}
	if (!ctl_open(ctl, NULL))
		return ctl_not_open();
	int code = check_cluster(ctl);
	if (code != 0)
		return code;
	pid_t reader = start_reader(ctl, kvd, "--fences", &fd);
	if (reader < 0)
		return 1;
	ctl->args.format = ROWS_JSONL;
	code = ctl_load(ctl, fd, NULL, &options);
	int read_code = end_reader(reader, fd);
	if (code == 0 && read_code == 0)
		return restore_entries(ctl, kvd);
	if (read_code == EXIT_REFUSED)
		ctl_say(ctl, "the restore was refused for the reason above; nothing was restored");
	else if (read_code == EXIT_DAMAGED)
		ctl_say(ctl,
			"the restore is incomplete because the backup is damaged; find the damaged part with kvctl backup verify DIR, and restore without it");
	else
		ctl_say(ctl, "the restore is incomplete; fix the cause and run it again to restore the rest");
	return ctl_worse(code, read_code);
}
