/* SPDX-License-Identifier: Apache-2.0 */
#include "server/sys/crash_streak.h"

#include <unistd.h>

#include "server/sys/files.h"

uint64_t crash_streak_begin(const char *data_dir)
{
	CLEANUP(buf_release) struct buf text = BUF_INIT;
	uint64_t crashes = 0;
	if (files_read(data_dir, CRASH_STREAK_FILE, &text, NULL) == KV_OK)
		crashes = strtoull(buf_cstr(&text), NULL, 10);

	buf_clear(&text);
	buf_printf(&text, "%ju\n", (uintmax_t)crashes + 1);
	(void)!files_replace(data_dir, CRASH_STREAK_FILE, buf_slice(&text), NULL);
	return crashes;
}

void crash_streak_end(const char *data_dir)
{
	CLEANUP(buf_release) struct buf path = BUF_INIT;
	buf_printf(&path, "%s/" CRASH_STREAK_FILE, data_dir);
	unlink(buf_cstr(&path));
}
