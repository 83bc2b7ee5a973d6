/* SPDX-License-Identifier: Apache-2.0 */
/* The rules of replica R: READ, PREPARE, ACCEPT, COPY (write-back) and PUSH. Each changes that replica alone. */
#pragma once

#include "tests/model/state.hh"

enum class Write {
	OWN_ATTEMPT, /* its coordinator asks whether it was ever stored */
	PLAIN,       /* an identity round, or an accept that nobody waits for */
	WRITE_BACK,
};

void store(Replica &replica, int version, bool weak);
Answer on_read(const State &state, int r);
Answer on_prepare(State &state, int r, int ballot, RankSet attempts);
bool on_accept(State &state, int r, int version, Write write);
bool on_one_round_cas(State &state, int r, int version);
void on_push(State &state, int r, int version);

/* The ReplyFlags that go with a rejected accept. */
uint8_t rejection_flags(const State &state, int r, int version);
