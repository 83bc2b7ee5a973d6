/* SPDX-License-Identifier: Apache-2.0 */
/** Points in time as RFC 3339 text. They count milliseconds since 1970, up to the year 9999. */
#ifndef KV_CLI_TEXT_TIMESTAMP_H
#define KV_CLI_TEXT_TIMESTAMP_H

#include "base/base.h"

#define TIMESTAMP_MS_MAX UINT64_C(253402300799999)

struct timestamp {
	char text[32];
};

/** In UTC: "2026-03-01T12:00:00.250Z". */
struct timestamp timestamp_of(uint64_t ms);

/**
 * Reads RFC 3339, or a time before NOW_MS like "-1h30m". Seconds are optional, and digits beyond milliseconds are dropped. The zone is
 * required, and may follow a space: Z, UTC, GMT, +01, +0100 or +01:00.
 */
MUST_USE bool timestamp_parse(const char *text, uint64_t now_ms, uint64_t *ret_ms);

#endif
