/* SPDX-License-Identifier: Apache-2.0 */
/** The free bytes and inodes of a disk, and how many of them are to stay free. Any thread. */
#ifndef KV_SERVER_DISK_DISK_ROOM_H
#define KV_SERVER_DISK_DISK_ROOM_H

#include "base/base.h"

struct disk_room {
	uint64_t size, free;      /* in bytes, as the next two */
	uint64_t default_reserve; /* a twentieth of the disk, at most DISK_RESERVE_MAX */
	uint64_t reserve;         /* as configured, or else the default */

	/* All 0 if the file system has no fixed number of them. */
	uint64_t inodes, inodes_free;
	uint64_t inodes_reserve; /* a twentieth, at most DISK_INODE_RESERVE_MAX */
};

/** The free share of bytes or inodes, whichever is smaller: 1 to 100. */
uint32_t disk_room_free_pct(const struct disk_room *room);

/** True if the new files of a start, or of a compaction and a flush, may not find their inodes. */
bool disk_room_lacks_inodes(const struct disk_room *room);

/** Measures the disk of DIRECTORY. CONFIGURED_RESERVE is limits.disk_reserve. False if the file system does not report its size. */
MUST_USE bool disk_room_measure(const char *directory, uint64_t configured_reserve, struct disk_room *ret);

#endif
