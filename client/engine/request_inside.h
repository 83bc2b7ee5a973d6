/* SPDX-License-Identifier: Apache-2.0 */
/**
 * What the files of request.h share. All of it is for the I/O thread.
 *
 *   request.c        the start, routing, and the end
 *   request_send.c   the message of one try
 *   request_reply.c  what a reply leads to
 *   request_wait.c   the timer: progress, the deadline, and leaving a node that does not respond
 */
#ifndef KV_CLIENT_ENGINE_REQUEST_INSIDE_H
#define KV_CLIENT_ENGINE_REQUEST_INSIDE_H

#include "client/engine/engine.h"

enum {
	DETOURS_MAX = 3,     /* nodes that one request passes by: a minority of seven */
	ATTEMPT_MIN_MS = 20, /* less than this left: no try after the present one */
	READY_WAIT_MS =
		3000, /* twice the longest wait of a node for its clock; a node that takes longer may be stuck */
};

#define STRONG_TRY_TEXT                                                                                            \
	"a strong try got no response, and the bucket's acks ask for more than a quorum; write the key again"

#define WEAK_TRY_TEXT                                                                                              \
	"the write must be strong, but a try at a weaker level may have been applied; read the key, or write it again with a new request ID"

/* request.c */

void request_set_error(struct request *r, enum kv_status status, const char *format, ...) PRINTF_LIKE(3, 4);

/** Takes R out of the list or link that it is in. GAVE_UP as of link_remove. */
void request_detach(struct request *r, bool gave_up);

/** R, which is in no list, is routed in this turn. */
void request_make_ready(struct request *r);

/** Every path ends here, once. R is detached, and has its error but for in_doubt. */
void request_finish(struct request *r, bool answered_in_doubt);

void request_spend_budget(struct engine *e);

/** The reply of R is not its outcome. What it told of its time is kept, for that may be all that is known in the end. */
void request_drop_reply(struct request *r);

/** R, which is in no list, waits for a map. */
void request_park(struct request *r);

/** R, which is in no list, waits for the earlier writes of its chain. */
void request_stay_behind(struct request *r);

/** Retries R after a pause, or gives up if no time would be left for the try. */
void request_back_off(struct request *r, uint32_t at_least_ms);

/** A member of the cluster is not ready for R. True while that should pass by itself, and so uses up no attempt. */
MUST_USE bool request_awaits_readiness(struct request *r);

/** Ends R with the error that it has, at the end of its tries. */
void request_give_up(struct request *r);

/** R may try every node again. */
void request_begin_round(struct request *r);

/* request_reply.c */

/** R is ready, and has `refused_before_map_us`. True if it now pauses or ends, as after a refusal that comes later than the map. */
bool request_checks_region_late(struct request *r);

/** Ends or retries R, which is in no list, as its reply says. */
void request_take_answer(struct request *r);

/** Gives R the error of its last reply again. */
void request_set_error_of_reply(struct request *r);

/* request_wait.c */

/** Sets the timeout of R, which begins at START_US. */
void request_start_timeout(struct request *r, usec_t start_us);

/** Lengthens a default timeout by what has been learned about the distance of the nodes since R began. */
void request_stretch_timeout(struct request *r);

/** The work of R's last try was undone, so the next may get more time (progress.h). */
void request_note_wasted_try(struct request *r);

/** As progress_note, for R and for the writes that wait behind it. */
void request_note_progress(struct request *r, enum progress_sign sign, usec_t at_us);

/** Notes how far the earlier writes of R's keys have got. */
void request_follow_line(struct request *r);

/** Notes what has moved on LINK, on which R waits or has just waited. */
void request_follow_link(struct request *r, const struct link *link);

/** Notes that a node which R can use has its quorums. That must not keep R where it is, so it counts only when a try begins or ends, or when R's time is up. */
void request_follow_quorum(struct request *r);

/** R, which is on no link, waits for something else than a time. */
void request_wait(struct request *r);

/** R has become QUEUED. */
void request_wait_in_queue(struct request *r);

void request_on_timer(struct timer *timer);
void request_time_out(struct request *r);

/* For request_policy_usual. */
usec_t request_share_end_us(const struct request *r, usec_t now_us);
void request_share_passed(struct request *r);

#endif
