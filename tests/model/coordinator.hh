/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Coordinators of strong operations. coordinator.cc has their actions and the delivery of their requests, decide.cc
 * chooses the action after a reply. A function that takes a State by value emits the states it leads to.
 *
 * Handling a request and receiving its reply is one step. A slow or dead coordinator is one that takes no more steps.
 */
#pragma once

#include "tests/model/step.hh"

/* Begins PHASE: forgets the answers and asks every member. */
void broadcast(Coordinator &op, Phase phase);

/* Sends the operation's own value under the newly inserted version RANK, without a prepare. */
void send_attempt(State &state, int o, int rank, Purpose purpose);

/* Sends VALUE under the prepared ballot, as a descendant of BASE. */
void send_accept(State &state, int o, int base, Purpose purpose, int value, int result);

/* The retry and the first try know each other's attempts by the request id. */
void learn_shared_attempts(State &state, int o);

/* O, a finish or a check in a region, ends with VERSION stable. */
void end_task(State state, int o, int version, const Label &label);

/* O ends with RESULT, as a part of some other step. */
Label note_response(State &state, int o, int result);

void respond(State state, int o, int result, const Label &label);
void give_up(State state, int o, const Label &label);
void start_ballot(const State &state, int o, const Label &label);
void wait_for_turn(State state, int o, const Label &label);
void retry_direct(const State &state, int o, const Label &label);

/* Replica R handles the request that O awaits from it, and O acts on the reply. */
void deliver(const State &state, int o, int r, const Label &prefix);
void deliver_first_request(const State &state, int o);
void decide(State state, int o, const Label &label);
