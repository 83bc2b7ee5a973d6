/* SPDX-License-Identifier: Apache-2.0 */
/**
 * What a replica remembers of the strong copies of one key that it has overwritten: enough to say later that an attempt had
 * been stored here.
 *
 * Copies are kept oldest first, which is also the order of their versions. A copy whose overwriter was built on it does not
 * keep a lineage of its own: its ancestors are those below it in the overwriter's (`chained`). That makes a copy a few dozen
 * bytes, so that a key written a thousand times a second can still be remembered for a second.
 *
 * A chained copy does keep its newest ancestors that never were copies here: the writes that its ballot combined, and records that this
 * replica missed. Combined writes fill a lineage within milliseconds; the chain of copies then stands in for the part that was cut off.
 * A copy at which its overwriter's lineage was cut is chained too, and keeps its whole lineage.
 *
 * While coordinators compete, a replica refuses ballots that the others accept and build on, which leaves gaps in that chain. So it also
 * remembers what each refused record was built on. Those never count as copies: they only lead a search from one ancestor to the next.
 */
#ifndef KV_REPLICATION_MEMORY_H
#define KV_REPLICATION_MEMORY_H

#include "replication/model/version.h"
#include "replication/replica/replica_limits.h"

struct memory {
	struct version ver;
	struct request_id rid;
	uint64_t result;
	usec_t since_us; /* overwritten then */
	bool chained; /* ancestors: those below ver in the lineage of the next newer copy, or of the present record */
	bool whole;   /* `lin` has all its ancestors, back to a blind write */
	uint32_t lin_count;
	struct lineage *lin; /* own memory; NULL if none. Of a chained copy: the ancestors above `rest` */
	struct version rest; /* chained: its other ancestors are at most this */
};

struct memories {
	struct memory *items; /* private: a ring; NULL while it has room for one, which is `only` */
	uint32_t first, capacity;
	uint32_t count; /* read-only */
	uint32_t bytes; /* read-only: memory that all this takes */
	struct memories
		*refused;   /* private: records, by version; NULL if none. They go with the copies above them */
	struct memory only; /* private: most keys are written once in the time that this is kept */
};

/** What a coordinator asks about: any of these attempts, or this request id. */
struct sought {
	const struct version *attempts;
	uint32_t count;
	struct request_id rid;
	struct version since;  /* strong copies below it are not named */
	bool search;           /* also among the ancestors that chained copies keep */
	struct version enough; /* nothing below it is sought, so the search may end there; none: it does not */
};

/** What was found of it. */
struct found {
	uint32_t count;      /* of carriers, at most CARRIERS_MAX: the newest */
	bool more;           /* there are others */
	bool later;          /* a later write of the same lane is here: whoever asked has moved on */
	struct carrier *out; /* room for CARRIERS_MAX */
	struct version
		searched; /* with search: no ancestor of the present record above it is sought; none: not known */
	struct version foreign; /* the highest derived_foreign_base that was met: nothing up to it is ruled out */
};

void memories_release(struct memories *m);

/** The I-th oldest. */
static inline struct memory *memories_at(const struct memories *m, uint32_t i)
{
	KV_ASSERT(i < m->count);
	return m->items ? &m->items[(m->first + i) % m->capacity] : (struct memory *)&m->only;
}

/** Remembers the strong record OLD, overwritten by NEXT. There must be room: fewer than MEM_MAX. */
void memories_add(struct memories *m, const struct record *old, const struct record *next, usec_t now_us);

/** Remembers the ancestry of REC, which this replica has refused. */
void memories_add_refused(struct memories *m, const struct record *rec);

/** Begins to fetch what a write looks at: the oldest, the newest, and the room behind that. */
void memories_fetch(const struct memories *m);

/** Forgets the oldest and returns its version. */
struct version memories_forget(struct memories *m);

/** True if VER itself is among them. */
bool memories_have(const struct memories *m, struct version ver);

/**
 * A version above which FOUND, the result of a search for S, names every copy that carries something sought. None: it names all. That is often
 * far below the lin_floors of the copies, because their chain has what a full lineage has dropped. Refused records close its gaps, unless S is among them.
 */
struct version memories_gap(const struct memories *m, const struct record *rec, const struct sought *s,
			    const struct found *found);

/**
 * Adds to FOUND every strong copy, the present record REC included, that is or descends from something sought. Newer copies
 * come first, unless only a search shows that REC is one. Of each copy the newest such attempt is named.
 */
void memories_find(const struct memories *m, const struct record *rec, const struct sought *s, struct found *found);

#endif
