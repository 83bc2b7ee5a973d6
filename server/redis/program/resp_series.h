/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Spares a script that deletes many keys one by one an exchange with its interpreter for each, which costs more than the command.
 *
 * Once the script has added some keys in a row to a deletion list, it gets that list's predictions as the next answers
 * (script_answer_ahead). It reports the calls later, and each is then checked and evaluated like any other command. If a reply differs
 * from its prediction, the attempt does not commit. An attempt embeds a zeroed one.
 */
#ifndef KV_SERVER_REDIS_SERIES_H
#define KV_SERVER_REDIS_SERIES_H

#include "server/redis/engine/resp_deletions.h"
#include "server/script/script.h"

/** All private. */
struct resp_series {
	const struct script_command *reported; /* while its calls are evaluated */
	uint32_t checked;                      /* of those */
	struct slice argv[2];                  /* of the present one */
	uint32_t deleted;                      /* keys in the list after the last command */
	uint32_t streak;                       /* commands in a row that added one each */
	uint32_t told_count;
	bool told[SCRIPT_SERIES_MAX];
};

/** The command to evaluate: ASKED itself, or the next call of the series that it reports. It may point into S. */
struct script_command resp_series_next(struct resp_series *s, const struct script_command *asked);

/** Takes the REPLY to that command. Returns the series if it has further calls; otherwise it answers RUN. D is NULL without a list. */
const struct script_command *resp_series_answer(struct resp_series *s, struct script_run *run,
						struct resp_deletions *d, struct slice reply);

#endif
