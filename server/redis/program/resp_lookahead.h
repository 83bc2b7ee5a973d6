/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Spares a script that reads its KEYS one by one an exchange with its interpreter for each, which costs more than the command.
 *
 * Once the script has run the same reading command on some of its keys in a row, the program evaluates it on the next ones as well, and
 * sends these replies along (script_expect). A read has no effect, so nothing has to be undone if the script does something else.
 * Only small values that the view has already are read ahead, and only with a grant, so no limit or denial meets a command that the
 * script never calls. Such a command does count towards the rate limit. An attempt embeds a zeroed one, and releases it.
 */
#ifndef KV_SERVER_REDIS_LOOKAHEAD_H
#define KV_SERVER_REDIS_LOOKAHEAD_H

#include "server/redis/engine/resp_view.h"
#include "server/redis/session/resp_call.h"
#include "server/script/script.h"

enum { LOOKAHEAD_ARGS_MAX = 8 }; /* of a command that is read ahead */

/** All private. */
struct resp_lookahead {
	const struct resp_command *row; /* of the last command */
	uint32_t next;                  /* index in KEYS after its key */
	uint32_t streak;                /* commands in a row that were like it */
	uint32_t fetched;               /* the keys before this index have been asked for */
	uint32_t left;                  /* commands that may yet be read ahead for this answer */
	size_t size;                    /* of their replies so far */
	bool is_ahead;                  /* the command that is being evaluated is `ahead` */
	struct buf reply;               /* to the command that the script waits for */
	struct script_command ahead;
	struct slice argv[LOOKAHEAD_ARGS_MAX];
};

/** What a script is doing. */
struct lookahead_script {
	struct script_run *run;
	const struct script_command *asked;
	const struct slice *keys;
	uint32_t key_count;
};

/**
 * Takes the reply of COMMAND, which the script has called or which was read ahead. Returns the next command to evaluate. With NULL,
 * the script is to get *RET_REPLY, which is borrowed until the next call.
 */
const struct script_command *resp_lookahead_take(struct resp_lookahead *l, const struct lookahead_script *script,
						 struct resp_view *view, struct resp_call *command,
						 struct slice *ret_reply);

static inline void resp_lookahead_release(struct resp_lookahead *l) { buf_release(&l->reply); }

/** True if the user of CALL may read KEY. Nothing is logged. */
bool resp_lookahead_may_read(const struct resp_call *call, uint32_t bucket, struct slice key);

#endif
