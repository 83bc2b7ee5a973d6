/* SPDX-License-Identifier: Apache-2.0 */
/**
 * CRC-32C for RocksDB's log and tables, from ISA-L, which picks the processor's instructions at run time.
 *
 * Distributions build RocksDB for any processor, so it uses tables, which take a tenth of the time of a large put. Where kvd carries
 * RocksDB, the linker's --wrap option sends its calls of rocksdb::crc32c::Extend here. The checksums are the same. Any thread; cannot fail.
 */
#ifndef KV_STORAGE_ROCKS_CRC_H
#define KV_STORAGE_ROCKS_CRC_H

#include <stddef.h>
#include <stdint.h>

/** The CRC-32C of some bytes whose own is CRC, followed by DATA. That of no bytes is 0. meson.build names the same symbol. */
uint32_t rocks_crc_extend(uint32_t crc, const char *data,
			  size_t size) __asm__("__wrap__ZN7rocksdb6crc32c6ExtendEjPKcm");

#endif
