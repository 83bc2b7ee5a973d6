/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The bulk of a move: pages of records, pulled from one old member at a time and stored by the rules of a PUSH.
 *
 * The source is the member that leaves, if it can be reached, or else the nearest of the old ones; what is copied is only for
 * speed and is checked against a majority later, so it may change at any page. Moves take turns, with a window of pages
 * requested or held at a time (replication/peers/window.h). Each move has one, so pages grow if the moves are too few to fill the window.
 * A page's rows go through the keys' slots together, as far as the transfer rate allows, and share a group commit.
 * The cursor moves on when all of them are durable.
 */
#ifndef KV_REPLICATION_MOVE_COPY_H
#define KV_REPLICATION_MOVE_COPY_H

#include "replication/move/move.h"

/** Starts at the partition's durable cursor. */
void move_copy_begin(struct node_core *core, struct move *move);

/** Stores the rows that wait, and requests pages for the moves whose turn it is. */
void moves_copy(struct node_core *core);

/** Gives back what copying holds. */
void move_copy_release(struct node_core *core, struct move *move);

#endif
