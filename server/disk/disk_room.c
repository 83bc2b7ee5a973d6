/* SPDX-License-Identifier: Apache-2.0 */
#include "server/disk/disk_room.h"

#include <sys/statvfs.h>

#include "server/sys/server_limits.h"

enum {
	RESERVE_PARTS = 20,
	DISK_INODE_RESERVE_MAX = 1024,
	WORKING_INODES = 16,
};

bool disk_room_measure(const char *directory, uint64_t configured_reserve, struct disk_room *ret)
{
	struct statvfs disk;
	if (statvfs(directory, &disk) != 0 || disk.f_blocks == 0 || disk.f_frsize == 0)
		return false;

	*ret = (struct disk_room){.size = (uint64_t)disk.f_blocks * disk.f_frsize};
	ret->free = (uint64_t)disk.f_bavail * disk.f_frsize;
	ret->default_reserve = MIN(ret->size / RESERVE_PARTS, (uint64_t)DISK_RESERVE_MAX);
	ret->reserve = configured_reserve ? configured_reserve : ret->default_reserve;

	/* Btrfs reports no inodes, and CephFS more free ones than it has. */
	if (disk.f_files > 0 && disk.f_favail <= disk.f_files) {
		ret->inodes = disk.f_files;
		ret->inodes_free = disk.f_favail;
		ret->inodes_reserve = MIN(ret->inodes / RESERVE_PARTS, (uint64_t)DISK_INODE_RESERVE_MAX);
	}
	return true;
}

static uint32_t percent(uint64_t part, uint64_t whole)
{
	return whole == 0 ? 100 : (uint32_t)(100.0 * (double)part / (double)whole);
}

uint32_t disk_room_free_pct(const struct disk_room *room)
{
	uint32_t scarcer = MIN(percent(room->free, room->size), percent(room->inodes_free, room->inodes));
	return MAX(scarcer, 1u);
}

bool disk_room_lacks_inodes(const struct disk_room *room)
{
	return room->inodes > 0 && room->inodes_free < WORKING_INODES;
}
