/* SPDX-License-Identifier: Apache-2.0 */
#include "server/disk/disk_room.h"

#include <sys/statvfs.h>

#include "server/sys/server_limits.h"

enum { RESERVE_PARTS = 20 };

bool disk_room_measure(const char *directory, uint64_t configured_reserve, struct disk_room *ret)
{
	struct statvfs disk;
	if (statvfs(directory, &disk) != 0 || disk.f_blocks == 0 || disk.f_frsize == 0)
		return false;

	ret->size = (uint64_t)disk.f_blocks * disk.f_frsize;
	ret->free = (uint64_t)disk.f_bavail * disk.f_frsize;
	ret->default_reserve = MIN(ret->size / RESERVE_PARTS, (uint64_t)DISK_RESERVE_MAX);
	ret->reserve = configured_reserve ? configured_reserve : ret->default_reserve;
	return true;
}
