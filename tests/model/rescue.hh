/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Acknowledged eventual writes: the rules that keep them, and the invariant that says so.
 *
 * A replica that drops such a write for the record of a strong operation first rescues it, unless it knows that the write is
 * safe. A ballot then finishes the write: if the value it finds is older, it writes the rescued one under its old origin.
 * Only scenarios with the operations A or M, or with regions, keep track of any of this.
 */
#pragma once

#include "tests/model/step.hh"

/* REPLICA is about to store VERSION in place of its record. */
void rescue_overwritten(const State &state, Replica &replica, int version, bool weak);

/* Replica R has handled the push of VERSION, and answers for it from now on. */
void become_keeper(State &state, int r, int version);

/* The coordinator's own replica has handled the push of VERSION, and the write is acknowledged with acks=1. */
void acknowledge_one(State &state, int r, int version);

/* A quorum holds a value that is not older than the target of operation O. */
void note_finished(State &state, int o);

/* Anti-entropy finds a replica equal to a quorum, which ends its doubt. */
void comparison_steps(const State &state);

/* False if an acknowledged write can no longer take effect, or a later ballot could miss one that a quorum acknowledged. */
bool acknowledged_writes_are_kept(const State &state);
