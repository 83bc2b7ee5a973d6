/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/ctl/flags.h"

#include <ctype.h>

#define INFO(id, type, field, long_name, help_text, ...)                                                           \
	[FLAG_##id] = {.name = (long_name), .help = (help_text), __VA_ARGS__},

static const struct flag_info flags[FLAG_COUNT] = {FLAG_TABLE(INFO, INFO)};

const struct flag_info *flag_info(enum flag flag)
{
	KV_ASSERT(flag < FLAG_COUNT);
	return &flags[flag];
}

void flag_variable(enum flag flag, struct buf *out)
{
	buf_append_str(out, "KVCTL_");
	for (const char *at = flag_info(flag)->name; *at; at++)
		buf_append_u8(out, *at == '-' ? '_' : (uint8_t)toupper((unsigned char)*at));
}

bool flags_have(const enum flag *list, enum flag flag)
{
	for (; *list != FLAG_COUNT; list++) {
		if (*list == flag)
			return true;
	}
	return false;
}
