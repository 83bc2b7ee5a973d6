/* SPDX-License-Identifier: Apache-2.0 */
/** A pool of real script processes on a loop that the test turns. */
#ifndef KV_TESTS_SCRIPT_FIXTURE_H
#define KV_TESTS_SCRIPT_FIXTURE_H

#include "server/script/script.h"

struct fixture {
	struct loop loop;
	struct server_stats stats;
	struct budget budget;
	struct script_pool *pool;
};

/** One run. Set the first fields, or leave them zero. */
struct trial {
	struct script_request request;   /* without source and SHA-1 */
	void (*answer)(struct trial *t); /* NULL: the test answers later */
	struct script_run *run;
	const struct script_command *command; /* the last one */
	uint32_t commands;
	bool done;
	enum script_outcome outcome;
	struct buf reply;
};

void fixture_init(struct fixture *f, struct script_pool_options options);
void fixture_release(struct fixture *f);

/** Runs callbacks until CONDITION holds. */
#define fixture_until(f, condition)                                                                                \
	while (!(condition))                                                                                       \
	event_base_loop((f)->loop.base, EVLOOP_ONCE)

void trial_start(struct trial *t, struct fixture *f, const char *source);
void trial_release(struct trial *t);

/** Waits for the end of T, checks its outcome and the start of its reply, and releases it. */
void trial_expect(struct trial *t, struct fixture *f, enum script_outcome outcome, const char *prefix);

#endif
