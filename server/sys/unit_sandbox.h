/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Predicts whether the next start of kvd can write to a directory.
 *
 * systemd builds a service's sandbox when it starts it. After an operator has added ReadWritePaths=/srv/kvd, the running process still
 * sees /srv/kvd as read-only. So where only a read-only mount is in the way, this reads the files of the service's unit. If it finds
 * none, it accepts a directory that exists and that the user's permissions allow: somebody has prepared that for kvd.
 *
 * It does not expand specifiers such as %i, or read paths with spaces. The calls block on the file system, and none fails.
 */
#ifndef KV_SERVER_SYS_UNIT_SANDBOX_H
#define KV_SERVER_SYS_UNIT_SANDBOX_H

#include "base/base.h"

enum sandbox_access {
	SANDBOX_UNKNOWN, /* the process belongs to no service with ProtectSystem=, or its unit uses what this cannot read */
	SANDBOX_READ_ONLY,
	SANDBOX_OPENED,  /* the path is at or below a directory that exists, and that ReadWritePaths= names */
	SANDBOX_CREATED, /* it is at or below one that systemd creates, such as LogsDirectory= */
};

/** What the unit of this process says about the absolute PATH. ROOT precedes /proc and systemd's folders, and is "" outside tests. */
enum sandbox_access unit_sandbox_access(const char *root, const char *path);

/** 0 if the next start can create DIRECTORY or write to it, and otherwise the errno that it would get. */
int unit_sandbox_predict(const char *directory);

#endif
