/* SPDX-License-Identifier: Apache-2.0 */
#include "storage/rocks_crc.h"

#include <isa-l/crc.h>

#include "base/base.h"

#define PIECE_SIZE_MAX ((size_t)1 << 30) /* ISA-L takes an int */

/* Link-time optimization sees no caller. */
__attribute__((used)) uint32_t rocks_crc_extend(uint32_t crc, const char *data, size_t size)
{
	KV_ASSERT(data || size == 0);
	uint32_t state = ~crc;
	for (size_t at = 0; at < size; at += PIECE_SIZE_MAX)
		state = crc32_iscsi((unsigned char *)data + at, (int)MIN(size - at, PIECE_SIZE_MAX), state);
	return ~state;
}
