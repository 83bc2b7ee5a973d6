/* SPDX-License-Identifier: Apache-2.0 */
/* What one run explores: the operations, the budgets of faults and the rules taken away. Set once, then only read. */
#pragma once

#include <bitset>
#include <cstdint>
#include <string>

constexpr int MAX_REPLICAS = 7;
constexpr int MAX_OPS = 6;
constexpr int MAX_VERSIONS = 15; /* alive at one time */

/* X(identifier, name on the command line, what it changes) */
#define MUTANTS(X)                                                                                                 \
	X(NOWB, "nowb", "a strong get answers the greatest version without making it stable")                      \
	X(NOWEAK, "noweak", "a record stored under a newer promise counts as stable")                              \
	X(NOPROM, "noprom", "accept ignores the promise")                                                          \
	X(NOVER, "nover", "accept checks the promise only, not the stored version")                                \
	X(SUPER, "super", "an accept below the stored version is acknowledged")                                    \
	X(NAIVE, "naive", "a put retries with a fresh version after a partial accept")                             \
	X(NAIVECAS, "naivecas", "a CAS runs again after a partial accept")                                         \
	X(NOHIST, "nohist", "a replica keeps no memory of overwritten attempts")                                   \
	X(NOLIN, "nolin", "accept carries no lineage")                                                             \
	X(PUSHSTRONG, "pushstrong", "a push under a newer promise is stored as strong")                            \
	X(CASFAIL, "casfail", "a failed CAS answers without making the record stable")                             \
	X(CAS1, "cas1", "one-round CAS: a majority stores the expected version")                                   \
	X(CAS1ALL, "cas1all", "one-round CAS: all replicas store the expected version")                            \
	X(CRASHPROM, "crashprom", "a restart forgets promises and raises no floor")                                \
	X(CRASHHIST, "crashhist", "a restart forgets attempts and raises no floor")                                \
	X(DEADPROM, "deadprom", "a direct attempt counts as dead whatever was promised")                           \
	X(WBPROM, "wbprom", "write-back ignores the promise")                                                      \
	X(WBSUPER, "wbsuper", "a write-back below the stored version is acknowledged")                             \
	X(SKETCHFAST, "sketchfast", "(safe variant) no fast get under a newer promise")                            \
	X(NOCOUNT, "nocount", "an attempt seen at one replica counts as effective")                                \
	X(TWOOUT, "twoout", "an attempt missing at one replica counts as dead")                                    \
	X(GCNOALL, "gcnoall", "a tombstone is dropped when a majority is sealed and in step")                      \
	X(GCNOSEAL, "gcnoseal", "writes below the seal are stored")                                                \
	X(GCNOSYNC, "gcnosync", "a tombstone is dropped before the records are in step")                           \
	X(GCABSENT, "gcabsent", "an absent replica counts as holder of any tombstone")                             \
	X(GCWEAK, "gcweak", "a tombstone that is weak somewhere may be dropped")                                   \
	X(GCNOVIRT, "gcnovirt", "an absent reply is no tombstone at its drop floor")                               \
	X(GCDUP, "gcdup", "(variant) late accepts and pushes arrive any number of times")                          \
	X(NOEPOCH, "noepoch", "replicas serve requests of an older epoch")                                         \
	X(NOJOINT, "nojoint", "the joint epoch needs a majority of the old set only")                              \
	X(NOXFER, "noxfer", "the new epoch starts without the transfer")                                           \
	X(NOALLB, "noallb", "the new epoch starts when a majority of the new set is ready")                        \
	X(NOFLOOR, "nofloor", "the new epoch starts without the fence")                                            \
	X(PHASEMIX, "phasemix", "an accept goes on in a newer epoch than its prepare")                             \
	X(PUSHEPOCH, "pushepoch", "strong records read in an older epoch are repaired")                            \
	X(LOSEDISK, "losedisk", "a replica that lost its disk votes at once")                                      \
	X(LOSEDISK2, "losedisk2", "a replica that lost its disk catches up and votes in the same epoch")           \
	X(LINCOUNT, "lincount", "an attempt and its descendants are counted together")                             \
	X(LINACK, "linack", "an accept is acknowledged because a descendant was stored")                           \
	X(YLOW, "ylow", "a retry's ballot need not be above the direct attempts")                                  \
	X(YFAIL, "yfail", "a retry answers a failed condition without recording it")                               \
	X(YBLIND, "yblind", "a retry ignores the request id")                                                      \
	X(FAILSHORT, "failshort", "a CAS with an attempt outstanding fails on a stable record at once")            \
	X(NORESCUE, "norescue", "no eventual write is rescued")                                                    \
	X(NOGUARD, "noguard", "a write that is overwritten by a newer attempt is not rescued")                     \
	X(NOREFUSED, "norefused", "a write that meets a strong operation's record is not rescued")                 \
	X(WEAKSAFE, "weaksafe", "a weak copy of an eventual write counts as safe")                                 \
	X(ANYACK, "anyack", "any quorum of responses acknowledges acks=majority")                                  \
	X(REFINISH, "refinish", "a ballot writes a rescued value whatever it finds")                               \
	X(COMBINELOW, "combinelow", "a write joins a ballot below its own earlier attempt")                        \
	X(COMBINEBLIND, "combineblind", "a write joins a ballot whatever became of its earlier attempts")          \
	X(COMBINENOLIN, "combinenolin", "the lineage does not name the combined writes")                           \
	X(COMBINETWICE, "combinetwice", "a write joins the ballot of its own retry")                               \
	X(COMBINEEARLY, "combineearly", "a combined CAS fails before the quorum has accepted")                     \
	X(COMBINEFOUND, "combinefound", "a waiting write responds from a record that is not stable")               \
	X(HALF, "half", "half of an even set is a majority")                                                       \
	X(LOCALONE, "localone", "acks=local waits for one keeper")                                                 \
	X(EACHMAJORITY, "eachmajority", "acks=each waits for any quorum")                                          \
	X(NOKEEP, "nokeep", "a local or each write that meets a later attempt is not rescued")                     \
	X(KEEPEQUAL, "keepequal", "with regions too, a replica that equals a quorum stops rescuing")               \
	X(LOCALVERSION, "localversion", "a local read takes the highest version")                                  \
	X(LOCALUNSAVED, "localunsaved", "a local read is shown no rescued write")                                  \
	X(DROPEARLY, "dropearly", "a rescued write is dropped before the own record has it")                       \
	X(DROPJOINT, "dropjoint", "a rescued write is dropped before the region's new set has it")                 \
	X(REGIONBLIND, "regionblind", "a member of a move compares with any majority")                             \
	X(CHECKOWN, "checkown", "a member of a move need not store what its check finds")                          \
	X(CHECKHIDDEN, "checkhidden", "a check ends on a record that hides the write of a witness")                \
	X(CHECKBALLOT, "checkballot", "a check ends on such a record if a ballot has found it")                    \
	X(NOCONFIRM, "noconfirm", "a move does not wait for the rescued writes of its witnesses")                  \
	X(CONFIRMOLD, "confirmold", "a move does not wait for a rescued write that stands for an older one")       \
	X(PREPVER, "prepver", "prepare checks the promise only, not the stored version")

enum class Mutant {
#define X(identifier, name, what) identifier,
	MUTANTS(X)
#undef X
		COUNT
};

enum class Kind {
	GET,
	PUT,
	DELETE,
	SWAP,
	CAS,
	EVENTUAL_PUT,
	EVENTUAL_DELETE,
	ONE_PUT,
	MAJORITY_PUT,
	LOCAL_PUT,
	EACH_PUT,
	FINISH,
	RENEW,
	REPAIR,
	TRANSFER
};

/* How a strong write begins. */
enum class Path {
	BALLOT,         /* prepare, then accept */
	READ_FIRST,     /* ABD: read the versions, then accept above them */
	DIRECT,         /* one accept under a fresh version */
	ONE_ROUND_CAS,  /* one conditional accept; unsafe, for the mutants cas1 and cas1all */
	CACHED_PROMISE, /* the prepare is done before the operation is invoked */
	WAITING,        /* waits in the key's turn, and may join the ballot of another write */
	RETRY,          /* operation 0 again, by another coordinator under the same request id */
};

struct Operation {
	Kind kind = Kind::GET;
	Path path = Path::BALLOT;
	int expected = 0; /* the value that a CAS expects */
};

struct Scenario {
	Operation ops[MAX_OPS];
	int op_count = 0;
	int retry_op = -1; /* the operation with Path::RETRY, if any */
	int replicas = 3;
	int old_size = 3, new_size = 3; /* of the replica set, in a change of membership */
	int outside = 0;                /* replicas in another region; 0 without regions */
	int write_rounds = 2;           /* ballots of a write */
	int get_rounds = 1;             /* ballots of a get */
	int lost_replies = 0;
	int restarts = 0;
	int memory_losses = 0;
	bool timeouts = false;
	bool late_prepares = true;
	bool reads_wait = false;   /* a read may wait for more replies than a quorum */
	bool acknowledges = false; /* some eventual write is acknowledged */
	bool combines = false;     /* some write waits in the turn */
	bool gc = false;
	bool membership = false;
	std::bitset<size_t(Mutant::COUNT)> mutants;
	uint64_t max_states = 400000000;
	uint64_t walks = 0; /* random walks instead of the full search */
	uint64_t seed = 1;
};

inline Scenario scenario;

inline bool mutant(Mutant which) { return scenario.mutants[size_t(which)]; }
inline bool shrinks() { return scenario.new_size < scenario.old_size; }
inline bool has_regions() { return scenario.outside > 0; }
inline Kind kind_of(int op) { return scenario.ops[op].kind; }
inline Path path_of(int op) { return scenario.ops[op].path; }
inline bool is_read(int op) { return kind_of(op) == Kind::GET || kind_of(op) == Kind::TRANSFER; }
inline bool is_blind_write(int op) { return kind_of(op) == Kind::PUT || kind_of(op) == Kind::DELETE; }
inline bool is_conditional(int op) { return kind_of(op) == Kind::SWAP || kind_of(op) == Kind::CAS; }
inline bool is_regional_write(int op) { return kind_of(op) == Kind::LOCAL_PUT || kind_of(op) == Kind::EACH_PUT; }
inline int round_limit(int op) { return is_read(op) ? scenario.get_rounds : scenario.write_rounds; }
inline bool shares_request_id(int op) { return scenario.retry_op >= 0 && (op == 0 || op == scenario.retry_op); }

/* The client's request that a coordinator works on. */
inline int request_of(int op) { return op == scenario.retry_op ? 0 : op; }

constexpr int ABSENT = 0;         /* the value of a key that was deleted or never written */
constexpr int CAS_SUCCEEDED = 15; /* a result that is no value */

inline int value_written_by(int op)
{
	bool deletes = kind_of(op) == Kind::DELETE || kind_of(op) == Kind::EVENTUAL_DELETE;
	return deletes ? ABSENT : request_of(op) + 1;
}
