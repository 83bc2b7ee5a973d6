/* SPDX-License-Identifier: Apache-2.0 */
#include "health/restart.h"

const char *restart_obstacle_text(uint64_t obstacle)
{
	static const char *const texts[] = {
		[RESTART_CONFIG] =
			"its configuration file is missing or invalid, or has a new address that is unusable or needs --moved",
		[RESTART_TLS] =
			"its TLS files are missing, invalid or expired, or peers or clients would refuse them",
		[RESTART_ENCRYPTION_KEY] = "its encryption key is missing or does not fit its data",
		[RESTART_PEER_SECRET] = "its peer secret is missing or invalid",
		[RESTART_DIRECTORY] = "it cannot write to its data or audit directory",
		[RESTART_DISK] = "its disk is too full",
		[RESTART_HUNG] = "reading its files hangs",
	};
	KV_ASSERT(obstacle != RESTART_POSSIBLE);
	return obstacle < ARRAY_SIZE(texts) ? texts[obstacle] : "it lacks something that it needs";
}
