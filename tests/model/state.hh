/* SPDX-License-Identifier: Apache-2.0 */
/*
 * One state of the whole system: versions, replicas, coordinators, requests in the network, and the history so far.
 *
 * A version is a rank in a dense order: a new one may be inserted anywhere the clock rule allows, which covers every
 * clock skew. Rank 0 is "never written". States are hashed as bytes, so no struct here has padding, and a new field
 * that holds a rank must be added to renumber() and used_ranks() in state.cc.
 */
#pragma once

#include <array>
#include <type_traits>

#include "tests/model/scenario.hh"

using Rank = uint8_t;
using RankSet = uint16_t;
using ReplicaSet = uint8_t;

constexpr unsigned bit(int index) { return 1u << index; }
constexpr bool has(unsigned set, int index) { return set >> index & 1; }

enum Epoch : uint8_t { OLD_EPOCH, JOINT_EPOCH, NEW_EPOCH, EPOCHS };
enum class GcStage : uint8_t { IDLE, SEALING, DROPPING };
enum class Phase : uint8_t { IDLE, READ, WRITE_BACK, PREPARE, ACCEPT, PUSH, WAITING, DONE };
enum class Reply : uint8_t { NOT_ASKED, AWAITED, GRANTED, REJECTED };

/* Why a coordinator sends an accept. The last three are identity rounds: an old value under a new version. */
enum class Purpose : uint8_t { NONE, ATTEMPT, COMBINED, DIRECT, STABILIZE_READ, STABILIZE_FAILURE, FINISH_ATTEMPT };

enum ReplyFlag : uint8_t {
	WEAK = 1,           /* read, promise: the record is a weak copy */
	OUT = 2,            /* rejected accept: the attempt was never a strong copy here */
	PROMISED_ABOVE = 2, /* read, in the variant sketchfast */
	ABOVE = 4,          /* rejected accept: a newer version is stored */
	DROPPED = 4,        /* promise: the key is absent and a tombstone was dropped */
	NO_PROMISE = 8,     /* rejected accept: no promise stands in the way */
};

struct Version {
	uint8_t value;
	uint8_t result; /* what the operation answers if this attempt takes effect */
	bool strong;    /* written by a strong operation; kept only with membership or acknowledged writes */
	Rank origin;    /* the version that wrote the value; kept only with acknowledged writes */
	Rank root;      /* where its lineage begins: a write that did not look; kept only with waiting writes */
	/* Requests that nobody waits for. They may arrive at any time or never. */
	ReplicaSet late_prepare;
	ReplicaSet late_accept[EPOCHS];
	ReplicaSet late_push[EPOCHS];
	RankSet lineage; /* the attempts that this value was built on */
};

struct Replica {
	Rank stored;
	Rank promise;
	bool weak;         /* stored under a newer promise */
	uint8_t epoch;     /* with tombstone collection instead: SEALED or 0 */
	RankSet memory;    /* versions that were strong copies here */
	Rank memory_floor; /* the memory may lack versions up to this one */
	Rank drop_floor;
	Rank rescued; /* an eventual write that a ballot has to finish */
	bool unsure;  /* it may hold an acknowledged write that no quorum has */

	/* Kept only with regions. */
	uint8_t missed;    /* by epoch: a local read could have missed State::must_show here */
	uint8_t runs;      /* by operation: the finishes and checks that are this replica's own */
	uint8_t witnesses; /* by operation: the checks that have to read this replica */
	Rank owed;         /* the move waits until this rescued write is finished */
	bool checked;      /* as a member of the move, it has checked its copy */
	uint8_t unused;
};
constexpr uint8_t SEALED = 1;

/* What a coordinator has from one replica in its present phase. */
struct Answer {
	Reply reply;
	Rank stored;
	uint8_t flags;
	Rank drop_floor;  /* read of an absent key */
	RankSet carriers; /* promise: strong copies that are one of the attempts or descend from one */
	RankSet unknown;  /* promise: attempts at or below the memory floor */
};

struct Coordinator {
	Phase phase;
	Purpose purpose;
	Rank ballot;    /* the version being prepared or accepted */
	Rank base;      /* the version being written back */
	Rank seen;      /* clock rule: the next version is above this one */
	uint8_t result; /* to answer after an identity round */
	uint8_t rounds;
	uint8_t epoch;
	Rank target;    /* the eventual write to finish */
	Rank witnessed; /* of a check: the latest origin that a witness has shown */
	RankSet attempts;
	bool invoked_late; /* Path::CACHED_PROMISE: the operation has been invoked */
	bool needs_all;    /* mutant cas1all */
	Answer from[MAX_REPLICAS];

	bool active() const { return phase != Phase::IDLE && phase != Phase::DONE; }
};

struct State {
	Version versions[MAX_VERSIONS];
	Replica replicas[MAX_REPLICAS];
	Coordinator ops[MAX_OPS];
	Rank must_show; /* the latest acknowledged write with acks=local or acks=each */
	uint8_t unused;
	uint32_t history; /* a state of the specification automaton */
	uint8_t version_count;
	uint8_t restarts, lost_replies, memory_losses; /* budgets spent */
	GcStage gc_stage;
	Rank gc_floor;
	uint8_t epoch;
	bool transferred;
	RankSet shared_attempts; /* of operation 0 and its retry */
	RankSet acknowledged;    /* eventual writes with acks=1 */
	RankSet settled;         /* eventual writes with acks=majority */
	bool retry_started;
	bool first_try_answered;
};
static_assert(std::has_unique_object_representations_v<State>, "states are hashed as bytes");

State initial_state();

/* Makes room for a new version at RANK; those from there on move up. */
void insert_version(State &state, int rank, bool strong = true);

/* Drops what can no longer matter and sorts the replicas. Returns the former index of each replica. */
using Permutation = std::array<int, MAX_REPLICAS>;
Permutation canonicalize(State &state);
