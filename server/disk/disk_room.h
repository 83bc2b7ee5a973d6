/* SPDX-License-Identifier: Apache-2.0 */
/** The free space of a disk, and how much of it is to stay free. Any thread. */
#ifndef KV_SERVER_DISK_DISK_ROOM_H
#define KV_SERVER_DISK_DISK_ROOM_H

#include "base/base.h"

/** In bytes. */
struct disk_room {
	uint64_t size, free;
	uint64_t default_reserve; /* a twentieth of the disk, at most DISK_RESERVE_MAX */
	uint64_t reserve;         /* as configured, or else the default */
};

/** Measures the disk of DIRECTORY. CONFIGURED_RESERVE is limits.disk_reserve. False if the file system does not report its size. */
MUST_USE bool disk_room_measure(const char *directory, uint64_t configured_reserve, struct disk_room *ret);

#endif
