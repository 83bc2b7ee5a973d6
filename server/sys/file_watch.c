/* SPDX-License-Identifier: Apache-2.0 */
#include "server/sys/file_watch.h"

#include <sys/stat.h>

#include "base/hash.h"

static uint64_t fingerprint(const struct file_watch *w)
{
	uint64_t sum = 0;
	for (size_t i = 0; i < w->count; i++) {
		struct stat about;
		if (stat(w->paths[i], &about) != 0)
			about = (struct stat){0};
		/* The change time also covers a corrected mode or owner. */
		const uint64_t facts[] = {sum,
					  about.st_dev,
					  about.st_ino,
					  (uint64_t)about.st_size,
					  (uint64_t)about.st_ctim.tv_sec,
					  (uint64_t)about.st_ctim.tv_nsec};
		sum = hash64(slice_of(facts, sizeof facts));
	}
	return sum;
}

void file_watch_init(struct file_watch *w, const char *const *paths, size_t count)
{
	*w = (struct file_watch){.paths = paths, .count = count};
	w->seen = w->taken = fingerprint(w);
}

bool file_watch_differs(const struct file_watch *w) { return fingerprint(w) != w->taken; }

bool file_watch_look(struct file_watch *w)
{
	uint64_t before = w->seen;
	w->seen = fingerprint(w);
	if (w->seen != before || w->seen == w->taken)
		return false;
	w->taken = w->seen;
	return true;
}
