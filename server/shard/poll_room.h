/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Flow control for the replies to long polls. Polls take no place in a connection's window, and one write can answer
 * thousands of them at once, each with a large value. A reply that finds no room is dropped and replaced by KV_AGAIN,
 * which loses nothing: the client sends the same cursor or version again.
 *
 * Each such retry costs a strong read, so they are paced: retry_after_ms gives every refused poll its own turn on the
 * connection's virtual clock, in order of refusal. A poll counts its refusals in `attempt`, and gets more room each time
 * (aging). Otherwise the watches that were just served, whose next page is ready sooner, would keep the others out.
 *
 * On the thread of the connection's shard.
 */
#ifndef KV_SERVER_POLL_ROOM_H
#define KV_SERVER_POLL_ROOM_H

#include "server/link/conn.h"

#define POLL_SMALL_SIZE   256u         /* such a reply always has room, because a refusal is no smaller */
#define POLL_ROOM_FIRST   (4u << 20)   /* unsent output of a connection, from which on a poll's reply is dropped */
#define POLL_ROOM_STEP    (512u << 10) /* more for each attempt */
#define POLL_AGE_MAX      12u          /* attempts that count */
#define POLL_RETRY_RATE   (64u << 20)  /* bytes a second of the replies that a connection asks for again */
#define POLL_RETRY_MAX_US (60 * USEC_PER_SEC)
#define POLL_BACKOFF_MAX  10u /* doublings of the shortest wait, which is 1 ms at first */

/** About the size of REPLY's frame, without encoding it. */
size_t poll_reply_size(const struct msg *reply);

/** True if C can take a reply of SIZE bytes to a poll that was refused AGE times, and stay open. */
bool poll_room_on(const struct conn *c, size_t size, uint32_t age);

/**
 * What C is sent in place of a reply of SIZE bytes that has no room. Reserves the turn that it names. The wait also grows
 * with AGE, because a shortage of memory outlasts the turns of a connection.
 */
struct msg poll_refusal(struct conn *c, uint16_t opcode, uint64_t id, size_t size, uint32_t age, usec_t now_us);

#endif
