/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Write combining: writes that wait in a key's turn join the ballot of another write, the leader.
 *
 * The model allows more than kvd does. A waiting write may join the ballot of any coordinator, in any order, and may start a ballot
 * of its own at any time. Its version may lie anywhere between the record that the ballot builds on and the ballot.
 */
#pragma once

#include "tests/model/step.hh"

/* LEADER has just sent its changed value on top of BASE. Emits every way in which waiting writes can be part of that. */
void combine_waiting(const State &state, int leader, int base, const Label &label);

/* Emits the state in which a waiting retry has found its first try among the ancestors of STABLE. */
void combine_settle_retry(State state, int stable, const Label &label);

/* A quorum has accepted LEADER's ballot: the writes that joined it respond. */
Label combine_accepted(State &state, int leader);

/* ATTEMPT has taken effect: the waiting writes that were combined with it respond. */
Label combine_found(State &state, int attempt);
