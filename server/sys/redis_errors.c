/* SPDX-License-Identifier: Apache-2.0 */
#include "server/sys/redis_errors.h"

#include "server/sys/stats.h"

const char *const redis_error_codes[] = {"BUSY",      "BUSYGROUP",   "CORRUPT",   "CRASHED",   "ERR",
					 "EXECABORT", "INDOUBT",     "LOADING",   "MISCONF",   "NOAUTH",
					 "NOGROUP",   "NOPERM",      "NOPROTO",   "NOSCRIPT",  "NOTBUSY",
					 "OOM",       "READONLY",    "REFUSED",   "REPLYLOST", "TOOLARGE",
					 "TRYAGAIN",  "UNSUPPORTED", "WRONGPASS", "WRONGTYPE", "OTHER"};

_Static_assert(ARRAY_SIZE(redis_error_codes) == REDIS_ERROR_CODES, "each code has a counter");

enum { CODE_OTHER = REDIS_ERROR_CODES - 1 };

void redis_errors_count(struct redis_errors *errors, struct slice reply)
{
	KV_ASSERT(redis_reply_fails(reply));
	size_t end = 1;
	while (end < reply.size && reply.data[end] != ' ' && reply.data[end] != '\r')
		end++;
	const struct slice code = slice_of(reply.data + 1, end - 1);

	size_t index = 0;
	while (index < CODE_OTHER && !slice_equal(code, slice_str(redis_error_codes[index])))
		index++;
	stats_add(&errors->counts[index], 1);
}
