/* SPDX-License-Identifier: Apache-2.0 */
/**
 * What the machine gives this process.
 */
#ifndef KV_BASE_MACHINE_H
#define KV_BASE_MACHINE_H

#include <stdint.h>

/** Bytes of memory: the machine's, or what the control group of the process may have, if that is less. */
uint64_t machine_memory(void);

/** The smaller of PHYSICAL and what LIMIT says, the text of a memory.max: a number of bytes, or "max". */
uint64_t machine_memory_within(uint64_t physical, const char *limit);

/**
 * Processors that this process can keep busy, at least 1: those it may run on, or what its control group may have of their time,
 * rounded up, if that is less.
 */
uint64_t machine_cores(void);

/** The smaller of CORES and what LIMIT says, the text of a cpu.max: microseconds, or "max", and the period they are for. */
uint64_t machine_cores_within(uint64_t cores, const char *limit);

/** The system's file of trusted certificates, at the path that this distribution uses. Static storage; NULL if there is none. */
const char *machine_ca_file(void);

/**
 * What to trust besides OpenSSL's defaults, which name the file BUILT_IN: machine_ca_file if that is missing, as in an OpenSSL from
 * another distribution. NULL otherwise, and if SSL_CERT_FILE or SSL_CERT_DIR says what to trust.
 */
const char *machine_ca_file_for(const char *built_in);

#endif
