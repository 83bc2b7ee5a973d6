/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Regions (decision 0501): the rules that let a local read see local writes, and the property that says so.
 *
 * There are two regions: home, where all local requests are made, and the replicas outside. Only home has moves. A local read is no
 * operation here, because it changes nothing. Instead each replica notes whether it has ever failed to show the latest acknowledged
 * write. If a local quorum has, some read could have asked each of them at that moment.
 *
 * Only scenarios with -outside keep track of any of this.
 */
#pragma once

#include "tests/model/step.hh"

/* Begins operation O, a write with acks=local or acks=each. */
void regional_write(const State &state, int o);

/* Sends the write of O to the members of its epoch. */
void push_to_regions(State &state, int o);

/* Replica R has handled that push, and responds. */
Answer keep_write(State &state, int o, int r);

/* Acknowledges the write of O if it has enough keepers. */
void after_regional_push(const State &state, int o, const Label &label);

/* The coordinator of O, a write with acks=each, learns that it is settled. */
void settling_steps(const State &state, int o);

/* Begins operation O, with which a replica finishes its rescued write, or a member of the move checks its copy. */
void begin_finish(const State &state, int o);
void begin_check(const State &state, int o);

/* O has a new epoch. A finish or a check runs on the node of a replica, and a node has one map for both. */
void share_epoch_with_owner(State &state, int o);

/* Replica R has responded to a read of O. */
void note_witness(State &state, int o, int r);

/* True if those among REPLIED are all that the read of O has to hear. */
bool has_heard_witnesses(const State &state, int o, ReplicaSet replied);

/* True if O may end once its record is stable and HOLDERS have it. */
bool holders_suffice(const State &state, int o, ReplicaSet holders);

/* O, a finish or a check, ends with VERSION stable. */
void note_task_done(State &state, int o, int version);

/* True if every member that the move waits for has checked its copy, and their witnesses have confirmed. */
bool region_is_ready(const State &state);

/* Notes what each replica shows now. False if a local read can miss an acknowledged write. */
bool local_reads_see_writes(State &state);
