/* SPDX-License-Identifier: Apache-2.0 */
#include "base/secret.h"

#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <libgen.h>
#include <pwd.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define BYTE_ORDER_MARK "\xEF\xBB\xBF"

static bool is_shared_volume(const struct stat *directory)
{
	return (directory->st_mode & (S_ISGID | S_IWGRP)) == (S_ISGID | S_IWGRP);
}

static bool group_may_replace(const char *path, gid_t group)
{
	CLEANUP(free_ptr) char *real = realpath(path, NULL);
	struct stat above;
	return real && stat(dirname(real), &above) == 0 && is_shared_volume(&above) && above.st_gid == group;
}

enum kv_status secret_check(int fd, const char *path, const char *what, struct error *err)
{
	struct stat about;
	if (fstat(fd, &about) != 0)
		return error_set(err, KV_IO, "cannot access %.150s: %s", path, strerror(errno));
	if (!(about.st_mode & S_IRWXO) && (!(about.st_mode & S_IWGRP) || group_may_replace(path, about.st_gid)))
		return KV_OK;
	return error_set(
		err, KV_REFUSED,
		"%.120s: other users can access this %.20s (mode %04o); run chmod 600, or 640 to let its group read it",
		path, what, about.st_mode & ALLPERMS);
}

static enum kv_status refuse_owner(const char *path, uid_t owner, struct error *err)
{
	char user[32];
	const struct passwd *entry = getpwuid(owner);
	if (entry)
		snprintf(user, sizeof user, "%s", entry->pw_name);
	else
		snprintf(user, sizeof user, "#%u", owner);
	return error_set(err, KV_REFUSED,
			 "%.100s belongs to user %s, who could not open files created by this user; run kvd as "
			 "the owner (sudo -u %s)",
			 path, user, user);
}

enum kv_status secret_claim_directory(const char *path, struct error *err)
{
	struct stat about;
	if (stat(path, &about) != 0)
		return error_set(err, KV_IO, "cannot access %.150s: %s", path, strerror(errno));
	if (about.st_uid == geteuid())
		return KV_OK;
	if (geteuid() == 0 || (about.st_uid != 0 && !is_shared_volume(&about)))
		return refuse_owner(path, about.st_uid, err);
	if (faccessat(AT_FDCWD, path, R_OK | W_OK | X_OK, AT_EACCESS) != 0)
		return error_set(
			err, KV_REFUSED,
			"user %u cannot write to %.100s; give it to that user (chown), or let one of its groups "
			"write there (fsGroup in a pod)",
			geteuid(), path);
	return KV_OK;
}

void secret_protect_output(int fd)
{
	struct stat about;
	if (fstat(fd, &about) == 0 && S_ISREG(about.st_mode) && about.st_size == 0)
		(void)!fchmod(fd, about.st_mode & S_IRWXU);
}

static int protect_entry(const char *path, const struct stat *about, int kind, struct FTW *at)
{
	if (kind != FTW_SL && about->st_uid == geteuid() && (about->st_mode & (S_IRWXG | S_IRWXO)))
		(void)!chmod(path, about->st_mode & ALLPERMS & ~(mode_t)(S_IRWXG | S_IRWXO));
	return 0;
}

void secret_protect_tree(const char *path)
{
	enum { OPEN_DIRECTORIES_MAX = 8 };
	CLEANUP(free_ptr) char *real = realpath(path, NULL);
	if (real)
		(void)nftw(real, protect_entry, OPEN_DIRECTORIES_MAX, FTW_PHYS);
}

static enum kv_status unreadable(const char *path, struct error *err)
{
	return error_set(err, KV_IO, "cannot read the password file %.150s: %s", path, strerror(errno));
}

static enum kv_status read_line(int fd, const char *path, char *ret, size_t room, struct error *err)
{
	size_t size = 0;
	for (char byte; size < room;) {
		ssize_t got = read(fd, &byte, 1);
		if (got < 0 && errno != EINTR)
			return unreadable(path, err);
		if (got == 0 || (got == 1 && byte == '\n'))
			break;
		if (got == 1)
			ret[size++] = byte;
		/* Editors on Windows begin a file with a byte order mark. */
		if (size == sizeof BYTE_ORDER_MARK - 1 && memcmp(ret, BYTE_ORDER_MARK, size) == 0)
			size = 0;
	}
	size -= size > 0 && ret[size - 1] == '\r';
	if (size == 0 || size == room || memchr(ret, '\0', size))
		return error_set(err, KV_INVALID, "the first line of %.150s must be a password of 1 to %zu bytes",
				 path, room - 1);
	ret[size] = '\0';
	return KV_OK;
}

static enum kv_status read_password(const char *path, bool checked, char *ret, size_t room, struct error *err)
{
	KV_ASSERT(room > 1);
	int fd = open(path, O_RDONLY | O_CLOEXEC | O_NOCTTY);
	enum kv_status status = fd < 0 ? unreadable(path, err) : KV_OK;
	if (status == KV_OK && checked)
		status = secret_check(fd, path, "password", err);
	if (status == KV_OK)
		status = read_line(fd, path, ret, room, err);
	if (fd >= 0)
		close(fd);
	if (status != KV_OK)
		explicit_bzero(ret, room);
	return status;
}

enum kv_status secret_read(const char *path, char *ret, size_t room, struct error *err)
{
	return read_password(path, /* checked= */ false, ret, room, err);
}

enum kv_status secret_read_checked(const char *path, char *ret, size_t room, struct error *err)
{
	return read_password(path, /* checked= */ true, ret, room, err);
}

bool secret_is_rereadable(const char *path)
{
	struct stat about;
	return stat(path, &about) == 0 && S_ISREG(about.st_mode);
}
