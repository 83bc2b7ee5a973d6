/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/cluster/own_setting.h"

#include "base/slice.h"

bool own_setting(const char *name)
{
	static const char *const own[] = {"node.name", "node.data_dir", "node.region", "node.zone",
					  "listen.",   "advertise.",    "join."};
	for (size_t i = 0; i < ARRAY_SIZE(own); i++) {
		if (strncmp(name, own[i], strlen(own[i])) == 0)
			return true;
	}
	return false;
}
