/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The evidence in a promise. If its memory floor is below an attempt, it must name every strong copy that the replica has had of that attempt,
 * or of a record that was built on it. The model assumes this, and a coordinator repeats a write on the strength of it.
 */
#include "tests/support/test.h"

#include "base/rng.h"
#include "replication/model/record.h"
#include "replication/replica/acceptor.h"

enum { RECORDS_MAX = 14, KEPT_MAX = 4, HISTORIES = 200000 };

/** Records are numbered from 1, and each has its number as its version and client. */
struct history {
	uint32_t count;
	struct record records[RECORDS_MAX + 1];
	struct lineage lineages[RECORDS_MAX + 1][LIN_MAX];
	uint32_t carried[RECORDS_MAX + 1]; /* bits: the record and all its ancestors */
	uint32_t stored;                   /* bits: as strong copies */
	struct key_state replica;
};

/** BASE 0: a put that skipped the PREPARE. The lineage keeps at most KEPT ancestors. */
static struct record *propose(struct history *h, uint32_t base, uint32_t kept)
{
	uint32_t number = ++h->count;
	struct record *r = &h->records[number];
	*r = (struct record){.ver.hlc = number, .rid = {number, 1}};
	record_lineage(&h->records[base], /* now= */ number, h->lineages[number], r);
	record_lineage_shorten(r, kept);
	h->carried[number] = h->carried[base] | 1u << number;
	return r;
}

static void store(struct history *h, const struct record *r)
{
	acceptor_store(&h->replica, r, /* now_us= */ 0);
	if (!r->weak)
		h->stored |= 1u << r->ver.hlc;
}

struct evidence {
	uint32_t named; /* bits */
	bool is_complete;
	bool is_no_ancestor; /* of the present record */
};

static struct evidence ask_about(struct history *h, uint32_t attempt)
{
	const struct msg_replica request = {
		.ballot.hlc = RECORDS_MAX + attempt, .rid = {attempt, 1}, .search = true};
	struct carrier carriers[CARRIERS_MAX];
	struct msg_replica_reply reply = {0};
	acceptor_prepare(&h->replica, &(struct partition_floors){0}, &request, carriers, &reply);
	assert_int_equal(reply.answer, ANSWER_PROMISE);

	struct evidence e = {.is_complete = reply.memory_floor.hlc < attempt,
			     .is_no_ancestor = !version_is_none(reply.searched) && reply.searched.hlc < attempt};
	for (uint32_t i = 0; i < reply.carrier_count; i++)
		e.named |= 1u << carriers[i].copy.hlc;
	return e;
}

static void a_replica_that_had_the_loser_of_a_collision_still_knows_its_other_copies(void **state)
{
	struct history h = {0};
	store(&h, propose(&h, /* base= */ 0, /* kept= */ 0));
	store(&h, propose(&h, /* base= */ 0, /* kept= */ 0));
	while (h.count < RECORDS_MAX)
		store(&h, propose(&h, /* base= */ h.count, /* kept= */ 2));

	const struct evidence e = ask_about(&h, 1);
	assert_int_equal(e.named, 1u << 1);
	assert_true(e.is_complete);
	key_state_release(&h.replica);
}

static void the_ancestors_of_a_weak_copy_are_searched_too(void **state)
{
	struct history h = {0};
	store(&h, propose(&h, /* base= */ 0, /* kept= */ 0));
	propose(&h, /* base= */ 1, /* kept= */ 1);
	store(&h, propose(&h, /* base= */ 1, /* kept= */ 1));
	store(&h, propose(&h, /* base= */ 3, /* kept= */ 1));

	struct record *repaired = propose(&h, /* base= */ 4, /* kept= */ 1);
	repaired->weak = true;
	store(&h, repaired);

	assert_true(ask_about(&h, 2).is_no_ancestor);
	assert_false(ask_about(&h, 3).is_no_ancestor);
	key_state_release(&h.replica);
}

/** Records branch, and the replica stores, refuses or misses each. */
static void draw_history(struct history *h, struct rng *rng)
{
	for (uint64_t count = rng_between(rng, 2, RECORDS_MAX); h->count < count;) {
		uint32_t base = rng_below(rng, 2) ? h->count : (uint32_t)rng_below(rng, h->count + 1);
		struct record *r = propose(h, base, /* kept= */ (uint32_t)rng_below(rng, KEPT_MAX + 1));
		r->ver.id = rng_below(rng, 2); /* neighbours with one ID count as combined */
		r->weak = rng_below(rng, RECORDS_MAX) == 0;

		if (rng_below(rng, 3) > 0)
			store(h, r);
		else if (rng_below(rng, 2) > 0)
			memories_add_refused(&h->replica.mem, r);

		if (rng_below(rng, 4 * (uint64_t)RECORDS_MAX) == 0)
			acceptor_forget(&h->replica, /* kept= */ h->replica.mem.count / 2);
	}
}

static void check_attempt(struct history *h, uint32_t attempt, uint32_t seed)
{
	uint32_t carriers = 0;
	for (uint32_t number = attempt; number <= h->count; number++)
		carriers |= (h->carried[number] >> attempt & 1) << number;
	carriers &= h->stored;

	const struct evidence e = ask_about(h, attempt);
	if ((e.named & ~carriers) != 0 || (e.is_complete && e.named != carriers))
		fail_msg("seed %u, attempt %u: the promise names %#x, not %#x", seed, attempt, e.named, carriers);
	if (e.is_no_ancestor && (h->carried[h->replica.rec.ver.hlc] >> attempt & 1))
		fail_msg("seed %u: the search has missed attempt %u", seed, attempt);
}

static void a_promise_names_every_carrier_above_its_floor(void **state)
{
	struct history h = {0};
	for (uint32_t seed = 1; seed <= HISTORIES; seed++) {
		struct rng rng;
		rng_init(&rng, seed);
		draw_history(&h, &rng);

		for (uint32_t attempt = 1; attempt <= h.count; attempt++)
			check_attempt(&h, attempt, seed);

		key_state_release(&h.replica);
		h = (struct history){0};
	}
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_replica_that_had_the_loser_of_a_collision_still_knows_its_other_copies),
		cmocka_unit_test(the_ancestors_of_a_weak_copy_are_searched_too),
		cmocka_unit_test(a_promise_names_every_carrier_above_its_floor),
	};
	return test_run("evidence", tests);
}
