/* SPDX-License-Identifier: Apache-2.0 */
/* Hashes whose fields expire, plain and with pages, against a model. tests/redis/redis_diff.py compares the commands with Valkey's. */
#include "tests/support/test.h"

#include <inttypes.h>

#include "base/rng.h"
#include "collection/field_expiry.h"
#include "collection/salvage.h"
#include "tests/support/paged.h"

enum { FIELDS = 400, SEEDS = 40, COMMANDS = 400, START_MS = 1000 };

/** Field number N is named fN, and its value is a number. */
struct field {
	bool is_stored;
	uint64_t value, expires_ms;
};

struct trial {
	struct paged hash;
	struct rng rng;
	uint32_t field_count;
	struct field fields[FIELDS];
	struct buf line, expected;
};

static bool is_alive(const struct trial *t, const struct field *f)
{
	return f->is_stored && (f->expires_ms == 0 || f->expires_ms > t->hash.now_ms);
}

static uint32_t count_alive(const struct trial *t)
{
	uint32_t count = 0;
	for (uint32_t i = 0; i < t->field_count; i++)
		count += is_alive(t, &t->fields[i]);
	return count;
}

static void expect_content(struct trial *t, const struct field *f)
{
	if (is_alive(t, f))
		buf_printf(&t->expected, "$%d\r\n%" PRIu64 "\r\n", snprintf(NULL, 0, "%" PRIu64, f->value),
			   f->value);
	else
		buf_append_str(&t->expected, "$-1\r\n");
}

enum kind { SET_EXPIRING, SET_LASTING, SET_KEEPING, EXPIRE, PERSIST, GET_EXPIRING, GET_DELETING, TIME, KINDS };

/** Does to F what a command of KIND does. */
static void model(struct trial *t, enum kind kind, struct field *f, uint64_t expires_ms)
{
	bool was_alive = is_alive(t, f);
	if (kind <= SET_KEEPING) {
		uint64_t kept_ms = kind == SET_KEEPING && was_alive ? f->expires_ms : 0;
		*f = (struct field){true, rng_below(&t->rng, 100000), kind == SET_EXPIRING ? expires_ms : kept_ms};
		buf_printf(&t->line, " %" PRIu64, f->value);
	} else if (kind == GET_EXPIRING || kind == GET_DELETING) {
		expect_content(t, f);
	} else if (!was_alive) {
		buf_append_str(&t->expected, ":-2\r\n");
	} else if (kind == EXPIRE) {
		buf_printf(&t->expected, ":%d\r\n", expires_ms > t->hash.now_ms ? 1 : 2);
	} else {
		int64_t answer = kind == TIME ? (int64_t)f->expires_ms : 1;
		buf_printf(&t->expected, ":%" PRId64 "\r\n", f->expires_ms != 0 ? answer : -1);
	}

	if (was_alive && (kind == EXPIRE || kind == GET_EXPIRING || kind == PERSIST))
		f->expires_ms = kind == PERSIST ? 0 : expires_ms;
	if (kind == GET_DELETING)
		f->is_stored = false;
}

static void run_command(struct trial *t, enum kind kind)
{
	static const char *const heads[KINDS] = {"hsetex a pxat", "hsetex a",      "hsetex a keepttl",
						 "hpexpireat a",  "hpersist a",    "hgetex a pxat",
						 "hgetdel a",     "hpexpiretime a"};
	uint64_t count = 1 + rng_below(&t->rng, rng_below(&t->rng, 6) ? 4 : 120);
	uint64_t expires_ms = t->hash.now_ms + rng_below(&t->rng, rng_below(&t->rng, 2) ? 20 : 600);
	buf_clear(&t->line);
	buf_clear(&t->expected);
	buf_append_str(&t->line, heads[kind]);
	if (kind == SET_EXPIRING || kind == EXPIRE || kind == GET_EXPIRING)
		buf_printf(&t->line, " %" PRIu64, expires_ms);
	buf_printf(&t->line, " fields %" PRIu64, count);
	if (kind <= SET_KEEPING)
		buf_append_str(&t->expected, ":1\r\n");
	else
		buf_printf(&t->expected, "*%" PRIu64 "\r\n", count);

	for (; count > 0; count--) {
		uint64_t number = rng_below(&t->rng, t->field_count);
		buf_printf(&t->line, " f%" PRIu64, number);
		model(t, kind, &t->fields[number], expires_ms);
	}
	assert_string_equal(paged_run(&t->hash, "%s", buf_cstr(&t->line)), buf_cstr(&t->expected));
}

/** Asserts that the fields in REPLY are alive and distinct, and returns their number. */
static uint32_t count_named(const struct trial *t, const char *reply)
{
	bool seen[FIELDS] = {0};
	uint32_t count = 0;
	for (const char *at = reply; (at = strstr(at, "\nf")); at++, count++) {
		unsigned long number = strtoul(at + 2, NULL, 10);
		assert_true(is_alive(t, &t->fields[number]) && !seen[number]);
		seen[number] = true;
	}
	return count;
}

static uint32_t number_in(const char *reply) { return (uint32_t)strtoul(reply + 1, NULL, 10); }

static void check_reads(struct trial *t)
{
	uint32_t alive = count_alive(t), few = 1 + (uint32_t)rng_below(&t->rng, 5);
	assert_int_equal(number_in(paged_run(&t->hash, "hlen a")), alive);
	assert_int_equal(count_named(t, paged_run(&t->hash, "hkeys a")), alive);
	assert_int_equal(number_in(buf_cstr(&t->hash.reply)), alive);
	assert_int_equal(count_named(t, paged_run(&t->hash, "hscan a 0 count 9999")), alive);
	assert_int_equal(count_named(t, paged_run(&t->hash, "hrandfield a 9999")), alive);
	assert_int_equal(count_named(t, paged_run(&t->hash, "hrandfield a %u", few)), MIN(few, alive));
}

/** The value answers for its items without pages, and its plain form is canonical. */
static void check_value(struct trial *t)
{
	const struct slice value = paged_value(&t->hash);
	assert_true(t->hash.exists || count_alive(t) == 0);
	if (!t->hash.exists)
		return;
	paged_check(&t->hash);
	paged_run(&t->hash, "flatten a");
	const struct slice plain = buf_slice(&t->hash.reply);
	assert_null(coll_flaw(VALUE_HASH, plain));
	assert_true(coll_is_root(VALUE_HASH, value) || slice_equal(value, plain));
	assert_int_equal(coll_first_expiry_ms(VALUE_HASH, value), coll_first_expiry_ms(VALUE_HASH, plain));
	assert_int_equal(coll_lapse_ms(VALUE_HASH, value, INT64_MAX), coll_lapse_ms(VALUE_HASH, plain, INT64_MAX));
	assert_int_equal(coll_lapse_ms(VALUE_HASH, value, t->hash.now_ms) != 0, count_alive(t) == 0);
}

static void reap(struct trial *t)
{
	while (number_in(paged_run(&t->hash, "hreap a")) == COLL_REAPED_MAX)
		continue;
	uint64_t first_ms = coll_first_expiry_ms(VALUE_HASH, paged_value(&t->hash));
	assert_true(first_ms == 0 || first_ms > t->hash.now_ms);
}

/** A flush is planned, and applied some commands later. */
static void go_on_flushing(struct trial *t, struct coll_flush *flush)
{
	struct paged *p = &t->hash;
	if (flush->step.size > 0 && p->exists) {
		assert_true(paged_commit(p, flush));
		coll_flush_release(flush);
	} else if (p->exists && coll_flush_is_due(VALUE_HASH, paged_value(p), p->page_size)) {
		assert_int_equal(paged_plan(p, flush), COLL_DONE);
	}
}

static void run_trial(uint64_t seed)
{
	static const uint32_t page_sizes[] = {32, 100, 400, 1 << 20}, field_counts[] = {6, 40, FIELDS};
	struct trial t = {.field_count = field_counts[seed % ARRAY_SIZE(field_counts)]};
	CLEANUP(coll_flush_release) struct coll_flush flush = {0};
	rng_init(&t.rng, seed);
	paged_init(&t.hash, page_sizes[seed % ARRAY_SIZE(page_sizes)]);
	t.hash.now_ms = START_MS;
	t.hash.seed = UINT32_MAX;
	t.hash.cold = rng_below(&t.rng, 2);
	t.hash.drafts = rng_below(&t.rng, 2);
	t.hash.effort = rng_below(&t.rng, 2) ? 0 : 30;
	t.hash.budget = rng_below(&t.rng, 2) ? 4 : COLL_FLUSH_BUDGET;
	bool all_expire = rng_below(&t.rng, 3) == 0;

	for (uint32_t i = 0; i < COMMANDS; i++) {
		enum kind kind = (enum kind)rng_below(&t.rng, KINDS);
		bool may_last = kind == SET_LASTING || kind == SET_KEEPING || kind == PERSIST;
		run_command(&t, all_expire && may_last ? SET_EXPIRING : kind);
		t.hash.now_ms += rng_below(&t.rng, rng_below(&t.rng, 50) ? 8 : 700);
		if (rng_below(&t.rng, 8) == 0)
			check_reads(&t);
		if (t.hash.exists && rng_below(&t.rng, 10) == 0)
			reap(&t);
		if (!t.hash.exists)
			coll_flush_release(&flush);
		if (rng_below(&t.rng, 3) == 0)
			go_on_flushing(&t, &flush);
		if (rng_below(&t.rng, 4) == 0)
			check_value(&t);
	}
	paged_release(&t.hash);
	buf_release(&t.line);
	buf_release(&t.expected);
}

static void random_commands_agree_with_the_model(void **state)
{
	for (uint64_t seed = 0; seed < SEEDS; seed++)
		run_trial(seed);
}

static void the_stored_bytes_are_as_documented(void **state)
{
	PAGED(p, COLL_PAGE_SIZE);
	paged_run(&p, "hset a a xy");
	paged_run(&p, "hpexpireat a 300 fields 1 a");
	assert_true(slice_equal(paged_value(&p), slice_of("\4\1\0\0\0\x80\0\xac\2\1a\2xy", 14)));
	paged_run(&p, "hpersist a fields 1 a");
	assert_true(slice_equal(paged_value(&p), slice_of("\1\1\0\0\0\1a\2xy", 10)));

	assert_non_null(coll_flaw(VALUE_HASH, slice_of("\1\1\0\0\0\x80\0\xac\2\1a\2xy", 14)));
	assert_non_null(coll_flaw(VALUE_HASH, slice_of("\4\1\0\0\0\1a\2xy", 10)));
	assert_non_null(coll_flaw(VALUE_HASH, slice_of("\4\2\0\0\0\x80\0\0\1a\0\x80\0\1\1b\0", 17)));
	assert_non_null(coll_flaw(VALUE_SET, slice_of("\4\1\0\0\0\x80\0\1\1a", 10)));
}

static void a_reader_gets_the_fields_that_are_alive(void **state)
{
	PAGED(p, COLL_PAGE_SIZE);
	CLEANUP(buf_release) struct buf out = BUF_INIT;
	paged_run(&p, "hload a a x 5 b y 9");
	assert_false(coll_live_fields(paged_value(&p), 4, /* keeps_times= */ true, &out));
	assert_true(coll_live_fields(paged_value(&p), 5, /* keeps_times= */ true, &out));
	assert_true(slice_equal(buf_slice(&out), slice_of("\4\1\0\0\0\x80\0\x09\1b\1y", 12)));
	buf_clear(&out);
	assert_true(coll_live_fields(paged_value(&p), 99, /* keeps_times= */ false, &out));
	assert_true(slice_equal(buf_slice(&out), slice_of("\1\1\0\0\0\1b\1y", 9)));
}

/** Field N of COUNT expires at N + 1. */
static void fill(struct paged *p, uint32_t count)
{
	p->seed = UINT32_MAX;
	for (uint32_t i = 0; i < count; i++) {
		paged_run(p, "hload a f%u value %u", i, i + 1);
		if (i % 64 == 0)
			paged_settle(p);
	}
	paged_settle(p);
}

static void the_cost_follows_what_has_expired(void **state)
{
	PAGED(p, 512);
	fill(&p, 8000);
	assert_true(p.page_count > 500);
	p.now_ms = 3;

	const char *const commands[] = {"hlen a", "hget a f1", "hrandfield a", "hpexpire a 9 fields 1 f7999",
					"hreap a"};
	for (size_t i = 0; i < ARRAY_SIZE(commands); i++) {
		p.reads = 0;
		paged_run(&p, "%s", commands[i]);
		assert_in_range(p.reads, 1, 40);
	}
	assert_string_equal(buf_cstr(&p.reply), ":3\r\n");

	p.now_ms = 4000;
	p.reads = 0;
	assert_string_equal(paged_run(&p, "hlen a"), ":3999\r\n");
	assert_in_range(p.reads, 1, 10);
}

static void the_index_goes_with_the_last_expiry(void **state)
{
	PAGED(p, 128);
	fill(&p, 600);
	paged_run(&p, "hset a lasting x");
	p.now_ms = 600;
	while (number_in(paged_run(&p, "hreap a")) > 0)
		paged_settle(&p);
	paged_check(&p);
	assert_false(coll_has_expiry(VALUE_HASH, paged_value(&p)));
	assert_in_range(p.page_count, 0, 8);
}

struct damaged {
	struct coll_parts parts;
	const struct paged *hash;
	uint64_t lost;
};

static void read_page(struct coll_parts *parts, const struct coll_ref *ref, struct buf *out)
{
	const struct damaged *d = container_of(parts, struct damaged, parts);
	if (ref->number != d->lost && ref->number < d->hash->page_limit)
		buf_append_slice(out, buf_slice(&d->hash->pages[ref->number].bytes));
}

static void a_salvage_takes_no_entry_of_the_index_for_a_field(void **state)
{
	PAGED(p, 128);
	CLEANUP(buf_release) struct buf part = BUF_INIT;
	uint32_t salvages = 0;
	fill(&p, 200);
	for (uint64_t lost = 1; lost < p.page_limit; lost++) {
		struct damaged d = {{.type = VALUE_HASH, .root = paged_value(&p), .read = read_page}, &p, lost};
		struct coll_salvage result;
		struct coll_item item;
		salvages += coll_salvage(&d.parts, &result);
		assert_true(coll_parts_next(&d.parts, COLL_PART_SIZE, &part));
		for (struct coll_iter it = coll_iter_of(VALUE_HASH, buf_slice(&part)); coll_iter_next(&it, &item);)
			assert_true(slice_equal(item.value, slice_str("value")) && item.expires_ms != 0);
		coll_parts_release(&d.parts);
	}
	assert_in_range(salvages, 1, p.page_count - 1);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(random_commands_agree_with_the_model),
		cmocka_unit_test(the_stored_bytes_are_as_documented),
		cmocka_unit_test(a_reader_gets_the_fields_that_are_alive),
		cmocka_unit_test(the_cost_follows_what_has_expired),
		cmocka_unit_test(the_index_goes_with_the_last_expiry),
		cmocka_unit_test(a_salvage_takes_no_entry_of_the_index_for_a_field),
	};
	return test_run("coll_field_expiry", tests);
}
