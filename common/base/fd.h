/* SPDX-License-Identifier: Apache-2.0 */
/** File descriptors whose calls may wait. */
#ifndef KV_BASE_FD_H
#define KV_BASE_FD_H

#include "base/slice.h"

/** Writes all of BYTES, however many calls it takes. False, with errno, if that cannot be. */
MUST_USE bool fd_write_all(int fd, struct slice bytes);

#endif
