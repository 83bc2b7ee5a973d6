/* SPDX-License-Identifier: Apache-2.0 */
#include "storage/wal_check.h"

#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <unistd.h>

#include "base/buf.h"
#include "base/bytes.h"

/* RocksDB's log: blocks of 32 KiB, in each fragments of checksum u32, length u16, type u8 (all little-endian) and the
   bytes; a rest of less than a header is zeros. The checksum is CRC-32C of type and bytes, masked. A record is one full fragment, or
   a first one, any number of middle ones and a last one. */
enum {
	TYPE_FULL = 1,
	TYPE_FIRST = 2,
	TYPE_LAST = 4,
	LENGTH_AT = 4,
	TYPE_AT = 6,
	READ_SIZE = 1 << 20,
};

static uint32_t crc_table[256];

static void crc_table_fill(void)
{
	for (uint32_t i = 0; i < ARRAY_SIZE(crc_table); i++) {
		uint32_t crc = i;
		for (int bit = 0; bit < 8; bit++)
			crc = crc >> 1 ^ (0x82F63B78u & -(crc & 1));
		crc_table[i] = crc;
	}
}

/** True if the checksum in the header at AT is that of a fragment which ends at END. */
static bool checksum_matches(struct slice log, size_t at, size_t end)
{
	KV_ASSERT(at + WAL_HEADER_SIZE <= end && end <= log.size);
	uint32_t crc = UINT32_MAX;
	for (size_t i = at + TYPE_AT; i < end; i++)
		crc = crc >> 8 ^ crc_table[(crc ^ log.data[i]) & 0xFF];
	crc = ~crc;
	return load_le32(log.data + at) == (crc >> 15 | crc << 17) + 0xA282EAD8u;
}

static size_t block_end(size_t at) { return at - at % WAL_BLOCK_SIZE + WAL_BLOCK_SIZE; }

static size_t claimed_end(struct slice log, size_t at)
{
	return at + WAL_HEADER_SIZE + load_le16(log.data + at + LENGTH_AT);
}

/** The type of the good fragment at AT, or 0 if there is none. */
static unsigned fragment_type(struct slice log, size_t at)
{
	if (log.size - at < WAL_HEADER_SIZE)
		return 0;
	unsigned type = log.data[at + TYPE_AT];
	size_t end = claimed_end(log, at);
	bool fits = type >= TYPE_FULL && type <= TYPE_LAST && end <= MIN(log.size, block_end(at));
	return fits && checksum_matches(log, at, end) ? type : 0;
}

/** True if the part that some sector has of the range holds only zeros. */
static bool has_blank_sector(struct slice log, size_t at, size_t end)
{
	while (at < end) {
		size_t sector_end = MIN(end, at - at % WAL_SECTOR_SIZE + WAL_SECTOR_SIZE);
		while (at < sector_end && log.data[at] == 0)
			at++;
		if (at == sector_end)
			return true;
		at = sector_end;
	}
	return false;
}

/** What the bad fragment at AT looks like. */
static enum wal_tail classify(struct slice log, size_t at)
{
	if (log.size - at < WAL_HEADER_SIZE)
		return WAL_TORN;
	size_t end = claimed_end(log, at);
	if (log.size <= block_end(at) && checksum_matches(log, at, log.size))
		return WAL_GARBLED; /* all of it is there, and only its length is wrong */
	if (end > block_end(at))
		return WAL_GARBLED;
	return end > log.size || has_blank_sector(log, at, end) ? WAL_TORN : WAL_GARBLED;
}

struct wal_report wal_check(struct slice log, wal_record_fn *visit, void *arg)
{
	static pthread_once_t once = PTHREAD_ONCE_INIT;
	pthread_once(&once, crc_table_fill);
	struct wal_report report = {.size = log.size};
	CLEANUP(buf_release) struct buf record = BUF_INIT;
	bool inside = false; /* a record has begun and not ended */
	for (size_t at = 0; at < log.size;) {
		if (block_end(at) - at < WAL_HEADER_SIZE) {
			at = block_end(at);
			continue;
		}
		unsigned type = fragment_type(log, at);
		bool begins = type == TYPE_FULL || type == TYPE_FIRST;
		if (report.tail == WAL_CLEAN && (type == 0 || begins == inside))
			report.tail = type == 0 ? classify(log, at) : WAL_DAMAGED;
		if (begins && report.tail != WAL_CLEAN)
			report.tail = WAL_DAMAGED;
		if (begins)
			buf_clear(&record);
		inside = type != 0 && (begins || inside);
		size_t end = type == 0 ? at + 1 : claimed_end(log, at);
		if (inside)
			buf_append(&record, log.data + at + WAL_HEADER_SIZE, end - at - WAL_HEADER_SIZE);
		at = end;
		if (!inside || (type != TYPE_FULL && type != TYPE_LAST))
			continue;
		inside = false;
		if (report.tail == WAL_CLEAN)
			report.intact_size = end;
		if (visit)
			visit(arg, buf_slice(&record));
	}
	if (report.tail == WAL_CLEAN && report.intact_size < log.size)
		report.tail = WAL_TORN;
	return report;
}

enum kv_status wal_check_file(int directory, const char *name, wal_record_fn *visit, void *arg,
			      struct wal_report *ret)
{
	int fd = openat(directory, name, O_RDONLY | O_CLOEXEC);
	if (fd < 0)
		return errno == ENOENT ? KV_NOT_FOUND : KV_IO;
	CLEANUP(buf_release) struct buf log = BUF_INIT;
	ssize_t got;
	do {
		buf_reserve(&log, READ_SIZE);
		got = read(fd, log.data + log.size, READ_SIZE);
		log.size += got > 0 ? (size_t)got : 0;
	} while (got > 0 || (got < 0 && errno == EINTR));
	int error = errno;
	close(fd);
	errno = error;
	if (got < 0)
		return KV_IO;
	*ret = wal_check(buf_slice(&log), visit, arg);
	return KV_OK;
}
