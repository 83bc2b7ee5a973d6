/* SPDX-License-Identifier: Apache-2.0 */
/** What an operation keeps as a Paxos proposer. paxos.h defines the terms. Bits are positions in the replica set. */
#ifndef KV_REPLICATION_OP_PAXOS_STATE_H
#define KV_REPLICATION_OP_PAXOS_STATE_H

#include "base/ilist.h"
#include "replication/model/record.h"
#include "replication/op/op_limits.h"

struct page_set;
struct retry_response_note;
struct turn;

/** What an accept round writes. */
enum accept_kind {
	ACCEPT_MINE,     /* the operation's own value */
	ACCEPT_ADOPT,    /* the record as it is: an attempt of this operation is in it */
	ACCEPT_IDENTITY, /* the record as it is, for a read */
	ACCEPT_REAPED,   /* the same without some fields that have expired, in `made` */
	ACCEPT_EVENTUAL, /* the eventual write that the operation finishes */
	ACCEPT_LANDING,  /* a write with ACKS_ANY, under its own origin */
	ACCEPT_REWRITE,  /* what a transaction's command makes of the record */
	ACCEPT_FAILED,   /* the record as it is, for a condition that does not hold */
};

/** Why a write is refused. It is reported once the record that refuses it is stable. */
struct paxos_failure {
	enum kv_status status;
	const char *text; /* static */
	struct msg_update_result update;
};

struct paxos_state {
	/* the present ballot */
	struct version ballot;
	enum accept_kind accept_kind;
	struct version holder; /* REWRITE: the attempt whose journalled locks it passes; none: no lock */
	bool defers; /* REWRITE: it ends at the first sign of a rival, to meet it at the preferred coordinator */
	bool values_wanted;       /* the next PREPARE asks for values */
	bool values_own;          /* the present one has asked only the own replica for a large value */
	uint32_t spliced;         /* bits: were sent a spliced ACCEPT, and not the whole one yet */
	struct record_copy whole; /* the record of that ACCEPT, */
	bool adopts;              /* and its flag */
	struct msg_splice splice; /* of an ACCEPT that waits in `whole` until its replies are stored */
	bool unlisted;            /* REWRITE: it builds on a lock that has added no index row */
	bool yielded;             /* it has waited for a distant rival (fairness.h) */
	bool promised;            /* a quorum has promised at least once */
	uint32_t reaped;          /* ACCEPT_REAPED: so many fields */
	struct blob *made;        /* owned: the new value */
	struct blob *reply;       /* owned: of the command on a collection that was evaluated last */
	uint64_t result;          /* of the attempt in flight, as its record keeps it */
	struct paxos_failure failure;

	/* a large collection */
	struct page_set *pages;  /* owned; NULL until the write has met a root */
	uint64_t outdated_stamp; /* of the last root whose pages were gone */
	uint32_t unflushed;      /* size of the value that the write leaves, if that is due for a flush; else 0 */

	/* its place among the ballots of this core on the key */
	struct turn *turn; /* NULL: none */
	struct ilink turn_link;
	bool followed;         /* REWRITE: its transaction's next command will use the promise */
	struct version next;   /* ballot asked for with the present ACCEPT; none if not */
	uint32_t next_holders; /* bits: have promised it */

	/* direct writes */
	uint32_t direct_tries;
	bool fenced;   /* a replica holds a fencing token */
	uint32_t out;  /* bits: rejected the attempt, and never had it */
	uint32_t dead; /* bits: the same, and never can have it; all of them hold dead_under */
	struct version dead_under;
	uint32_t forgotten_count;
	struct version forgotten[DIRECT_TRIES_MAX]; /* attempts that the responses to them proved dead */

	/* attempts */
	bool attempt_open;                 /* one was sent and not proven dead */
	bool traced;                       /* one was made, here or elsewhere */
	bool late;                         /* so long after t0 that the client may have tried again elsewhere */
	bool ballot_is_early;              /* a quorum has promised it, and its time has not come */
	bool unknowable;                   /* the fate of the request cannot be determined any more */
	hlc_t collected;                   /* deletions up to it may have been purged without a trace */
	struct retry_response_note *notes; /* UPDATE: the responses to them (retry_response.h) */
	struct version sought;             /* the attempt for which no stored reply was found */
	uint32_t attempt_count;
	uint8_t below_ballot[ATTEMPTS_MAX];    /* clock units from each attempt up to the ballot that combined it */
	struct version attempts[ATTEMPTS_MAX]; /* not initialised beyond attempt_count */
};

static inline void paxos_state_check(const struct paxos_state *p)
{
	KV_VERIFY_ASSERT(p->attempt_count <= ATTEMPTS_MAX);
	KV_VERIFY_ASSERT(p->forgotten_count <= p->direct_tries && p->direct_tries <= DIRECT_TRIES_MAX);
	KV_VERIFY_ASSERT((p->dead & ~p->out) == 0);
	KV_VERIFY_ASSERT(p->next_holders == 0 || !version_is_none(p->next));
	KV_VERIFY_ASSERT(p->turn || !ilink_is_linked(&p->turn_link));
}

#endif
