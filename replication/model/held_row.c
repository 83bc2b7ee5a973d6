/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/model/held_row.h"

#include "base/bytes.h"
#include "base/mutant.h"
#include "replication/model/derived.h"
#include "replication/model/life.h"
#include "replication/model/tally.h"
#include "replication/model/txn_record.h"

enum {
	PARTITION_AT = sizeof META_PREFIX(META_HELD) - 1,
	LEAF_AT = PARTITION_AT + 2,
	BUCKET_AT = LEAF_AT + 2,
	KEY_AT = BUCKET_AT + 4,
	RESULT_DERIVED = 1,
	RESULT_SHARED = 2,
	RESULT_DATED = 4,
	ENTRY_FORMAT = 128,
	ENTRY_SUM_AT = 4,
	ENTRY_SUM_END = 8,
	ENTRY_HEADER_SIZE = 16,
	MERGING_FORMAT = 129,
	MERGING_HEAD_SIZE = 122,
	DETAILED_FORMAT = 130,
	DETAILED_HEAD_SIZE = MERGING_HEAD_SIZE + 29,
	ARRIVALS_FORMAT = 131,
	ARRIVAL_COUNTS_AT = 2,
	ARRIVAL_SIZE = 20,
};

void held_row_name(struct buf *out, const struct held_row *row)
{
	buf_append_str(out, META_PREFIX(META_HELD));
	buf_append_be16(out, row->partition);
	buf_append_be16(out, row->leaf);
	buf_append_be32(out, row->bucket);
	buf_append_slice(out, row->key);
}

bool held_row_parse(struct slice name, struct held_row *ret)
{
	if (name.size <= KEY_AT || memcmp(name.data, META_PREFIX(META_HELD), PARTITION_AT) != 0)
		return false;
	*ret = (struct held_row){.partition = load_be16(name.data + PARTITION_AT),
				 .leaf = load_be16(name.data + LEAF_AT),
				 .bucket = load_be32(name.data + BUCKET_AT),
				 .key = slice_of(name.data + KEY_AT, name.size - KEY_AT)};
	return true;
}

struct blob *held_row_encode(const struct held_write *w)
{
	struct record rec = w->rec;
	KV_ASSERT(w->derived ? version_less(w->base, rec.org) : version_equal(rec.ver, rec.org));
	bool is_shared = !version_is_none(w->shared);
	KV_ASSERT(!is_shared || held_write_is_timed(w));
	rec.result = (w->derived ? RESULT_DERIVED : 0u) | (is_shared ? RESULT_SHARED : 0u) |
		     (w->dated ? RESULT_DATED : 0u);
	rec.lin_floor = is_shared ? w->shared : w->derived ? w->base : VERSION_NONE;
	return record_encode(&rec);
}

static void take_base(struct held_write *w)
{
	uint64_t kind = version_is_of_request(w->rec.org) ? w->rec.result : 0;
	w->derived = kind & RESULT_DERIVED;
	w->dated = kind & RESULT_DATED;
	w->shared = kind & RESULT_SHARED ? w->rec.lin_floor : VERSION_NONE;
	w->base = !w->derived ? VERSION_NONE : kind & RESULT_SHARED ? w->rec.ver : w->rec.lin_floor;
	w->rec.result = 0;
	w->rec.lin_floor = VERSION_NONE;
}

static bool is_merging_format(uint8_t format) { return format == MERGING_FORMAT || format == DETAILED_FORMAT; }

static void append_details(const struct held_write *w, struct buf *head)
{
	buf_append_le64(head, w->read_expires_ms);
	buf_append_le64(head, w->touched);
	buf_append_le64(head, w->chosen_expires_ms);
	buf_append_le32(head, (uint32_t)w->cleared.notes.size);
	buf_append_u8(head, (uint8_t)w->cleared.type);
}

/** Takes the cleared notes from the front of w->change.notes. False if the details are malformed. */
static bool take_details(struct reader *head, struct held_write *w)
{
	const struct slice notes = w->change.notes;
	w->read_expires_ms = reader_le64(head);
	w->touched = reader_le64(head);
	w->chosen_expires_ms = reader_le64(head);
	uint32_t size = reader_le32(head);
	w->cleared.type = reader_u8(head);
	if (head->failed || size > notes.size || !value_type_is_known(w->cleared.type))
		return false;

	if (size > 0) {
		w->cleared.notes = slice_of(notes.data, size);
		w->change.notes = slice_of(notes.data + size, notes.size - size);
	}
	return true;
}

void held_write_append(const struct held_write *w, struct buf *head, struct buf *body)
{
	const struct record *r = &w->rec;
	uint8_t format = w->detailed ? DETAILED_FORMAT : MERGING_FORMAT;
	KV_ASSERT(w->detailed || w->cleared.notes.size == 0);
	const uint8_t bytes[] = {
		format, r->has_value, (uint8_t)r->type, w->change.flags, (uint8_t)w->change.type, (uint8_t)w->read};
	const uint64_t words[] = {r->ver.hlc, r->ver.id,     r->org.hlc,    r->org.id,      w->base.hlc,
				  w->base.id, r->expires_ms, r->value_hash, w->read_digest, w->born,
				  w->first,   w->put,        w->deleted,    w->seal};
	_Static_assert(sizeof bytes + sizeof(uint32_t) + sizeof words == MERGING_HEAD_SIZE, "the head is these");
	buf_append(head, bytes, sizeof bytes);
	buf_append_le32(head, (uint32_t)r->value.size);
	for (size_t i = 0; i < ARRAY_SIZE(words); i++)
		buf_append_le64(head, words[i]);
	if (w->detailed)
		append_details(w, head);

	buf_append_slice(body, r->value);
	buf_append_slice(body, w->cleared.notes);
	buf_append_slice(body, w->change.notes);
}

bool held_write_take(struct slice head, struct slice body, struct held_write *ret)
{
	struct reader in = reader_of(head);
	struct record *r = &ret->rec;
	uint64_t *words[] = {&r->ver.hlc,   &r->ver.id,     &r->org.hlc,    &r->org.id,        &ret->base.hlc,
			     &ret->base.id, &r->expires_ms, &r->value_hash, &ret->read_digest, &ret->born,
			     &ret->first,   &ret->put,      &ret->deleted,  &ret->seal};
	uint8_t format = reader_u8(&in);
	*ret = (struct held_write){.merges = is_merging_format(format), .detailed = format == DETAILED_FORMAT};
	r->has_value = reader_u8(&in) != 0;
	r->tombstone = !r->has_value;
	r->type = reader_u8(&in);
	ret->change.flags = reader_u8(&in);
	ret->change.type = reader_u8(&in);
	ret->read = reader_u8(&in);
	r->value_size = reader_le32(&in);
	for (size_t i = 0; i < ARRAY_SIZE(words); i++)
		*words[i] = reader_le64(&in);
	if (in.failed || !ret->merges || r->value_size > (r->has_value ? body.size : 0))
		return false;
	r->value = slice_of(body.data, r->value_size);
	if (body.size > r->value_size)
		ret->change.notes = slice_of(body.data + r->value_size, body.size - r->value_size);
	if (ret->detailed && !take_details(&in, ret))
		return false;
	return value_type_is_known(r->type) && value_type_is_known(ret->change.type) &&
	       ret->read <= HELD_READ_VALUE && !(r->ver.id & LIFE_MARK_LOST);
}

static uint32_t entry_sum(struct slice value)
{
	return (uint32_t)hash64_two(slice_of(value.data, ENTRY_SUM_AT),
				    slice_of(value.data + ENTRY_SUM_END, value.size - ENTRY_SUM_END));
}

/** OUT has the rest of the entry E. */
static void append_arrivals(const struct held_entry *e, struct buf *out)
{
	for (uint32_t i = 0; i < e->count; i++) {
		const struct held_write *w = &e->writes[i];
		out->data[ARRIVAL_COUNTS_AT + i] = w->arrival_count;
		if (w->arrival_count > 0)
			out->data[0] = ARRIVALS_FORMAT;

		for (uint32_t k = 0; k < w->arrival_count; k++) {
			buf_append_le64(out, w->arrivals[k].time);
			buf_append_le64(out, w->arrivals[k].at);
			buf_append_le32(out, w->arrivals[k].period);
		}
	}
}

static bool take_arrivals(struct reader in, const uint8_t counts[HELD_WRITES_MAX], struct held_entry *e)
{
	for (uint32_t i = 0; i < e->count; i++) {
		struct held_write *w = &e->writes[i];
		if (counts[i] > HELD_TIMES_MAX)
			return false;

		w->arrival_count = counts[i];
		for (uint32_t k = 0; k < w->arrival_count; k++) {
			w->arrivals[k].time = reader_le64(&in);
			w->arrivals[k].at = reader_le64(&in);
			w->arrivals[k].period = reader_le32(&in);
		}
	}
	return !in.failed && in.rest.size == 0;
}

struct blob *held_entry_encode(const struct held_entry *e)
{
	KV_ASSERT(e->count == 1 || (e->count == HELD_WRITES_MAX && e->writes[1].merges));
	struct blob *record = e->writes[0].merges ? NULL : held_row_encode(&e->writes[0]);
	KV_ASSERT(record || e->writes[0].merges);
	if (record && e->count == 1 && e->covered == 0 && e->writes[0].arrival_count == 0)
		return record;
	CLEANUP(buf_release) struct buf out = BUF_INIT;
	buf_append(&out, (const uint8_t[ENTRY_HEADER_SIZE]){ENTRY_FORMAT, e->frozen}, ENTRY_HEADER_SIZE);
	if (record)
		buf_append_slice(&out, blob_slice(record));
	else
		held_write_append(&e->writes[0], &out, &out);
	blob_unref(record);
	store_le32(out.data + ENTRY_SUM_END, e->covered);
	store_le32(out.data + ENTRY_SUM_END + sizeof e->covered, (uint32_t)(out.size - ENTRY_HEADER_SIZE));
	if (e->count > 1)
		held_write_append(&e->writes[1], &out, &out);
	append_arrivals(e, &out);
	store_le32(out.data + ENTRY_SUM_AT, entry_sum(buf_slice(&out)));
	struct blob *bytes = blob_new(buf_slice(&out));
	KV_ASSERT(bytes);
	return bytes;
}

static bool take_record(struct slice bytes, struct held_write *ret)
{
	if (record_decode(bytes, &ret->rec) != KV_OK)
		return false;
	take_base(ret);
	return true;
}

static bool take_merging(struct slice bytes, struct held_write *ret)
{
	struct reader in = reader_of(bytes);
	size_t head_size = bytes.data[0] == DETAILED_FORMAT ? DETAILED_HEAD_SIZE : MERGING_HEAD_SIZE;
	const uint8_t *head = reader_take(&in, head_size);
	return !in.failed && held_write_take(slice_of(head, head_size), in.rest, ret);
}

bool held_entry_decode(struct slice value, struct held_entry *ret)
{
	*ret = (struct held_entry){.count = 1};
	if (value.size <= ENTRY_HEADER_SIZE || (value.data[0] != ENTRY_FORMAT && value.data[0] != ARRIVALS_FORMAT))
		return take_record(value, &ret->writes[0]);

	const uint8_t *counts = value.data + ARRIVAL_COUNTS_AT;
	size_t arrivals_size = ((size_t)counts[0] + counts[1]) * ARRIVAL_SIZE;
	if (arrivals_size > value.size - ENTRY_HEADER_SIZE)
		return false;

	size_t end = value.size - arrivals_size;
	struct reader in = reader_of(slice_of(value.data + ENTRY_SUM_END, end - ENTRY_SUM_END));
	ret->frozen = value.data[1] != 0;
	ret->covered = reader_le32(&in);
	const struct slice first = sized_take(&in);
	if (in.failed || first.size == 0 || load_le32(value.data + ENTRY_SUM_AT) != entry_sum(value))
		return false;
	ret->count += in.rest.size > 0;
	return (is_merging_format(first.data[0]) ? take_merging : take_record)(first, &ret->writes[0]) &&
	       (ret->count == 1 || take_merging(in.rest, &ret->writes[1])) &&
	       take_arrivals(reader_of(slice_of(value.data + end, arrivals_size)), counts, ret);
}

bool held_row_decode(struct slice value, struct held_write *ret)
{
	struct held_entry e;
	bool is_whole = held_entry_decode(value, &e);
	*ret = *held_entry_last(&e);
	return is_whole;
}

bool held_row_peek(struct slice value, struct record *ret)
{
	CLEANUP(buf_release) struct buf aligned = BUF_INIT;
	struct held_write w;
	buf_append_slice(&aligned, value);
	bool is_whole = held_row_decode(buf_slice(&aligned), &w);
	*ret = (struct record){.ver = w.rec.ver, .org = w.rec.org};
	return is_whole;
}

enum { SUM_SIZE = 24, SUM_WITH_WINDOW_SIZE = 48 };

_Static_assert(SUM_SIZE % TALLY_ENTRY_SIZE == 0 && SUM_WITH_WINDOW_SIZE % TALLY_ENTRY_SIZE == 0 &&
		       CLOCK_PERIOD_SIZE % TALLY_ENTRY_SIZE == 0 && CLOCK_PERIODS_TAIL_SIZE % TALLY_ENTRY_SIZE != 0,
	       "the size of a summary tells whether it has periods");

struct slice held_sum_name(uint16_t partition, uint8_t bytes[HELD_SUM_NAME_SIZE])
{
	memcpy(bytes, META_PREFIX(META_HELD_SUM), HELD_SUM_NAME_SIZE - 2);
	store_be16(bytes + HELD_SUM_NAME_SIZE - 2, partition);
	return slice_of(bytes, HELD_SUM_NAME_SIZE);
}

void held_sum_append(const struct held_sum *sum, struct slice charges, struct buf *out)
{
	buf_append_le64(out, sum->count);
	buf_append_le64(out, sum->bytes);
	buf_append_le64(out, sum->oldest);

	const struct held_window *window = &sum->lead.window;
	if (window->ms != 0 || charges.size > 0) {
		buf_append_le64(out, window->ms);
		buf_append_le64(out, window->since);
		buf_append_le64(out, window->until);
		buf_append_slice(out, charges);
	}

	if (sum->lead.periods.count > 0)
		clock_periods_append(&sum->lead.periods, out);
}

bool held_sum_decode(struct slice value, struct held_sum *ret, struct slice *ret_charges)
{
	struct held_sum sum = {0};
	if (value.size % TALLY_ENTRY_SIZE != 0 && !clock_periods_take(&value, &sum.lead.periods))
		return false;

	struct reader in = reader_of(value);
	sum.count = reader_le64(&in);
	sum.bytes = reader_le64(&in);
	sum.oldest = reader_le64(&in);
	if (in.rest.size > 0) {
		sum.lead.window.ms = reader_le64(&in);
		sum.lead.window.since = reader_le64(&in);
		sum.lead.window.until = reader_le64(&in);
	}
	if (in.failed || in.rest.size % TALLY_ENTRY_SIZE != 0)
		return false;

	*ret = sum;
	*ret_charges = in.rest;
	return true;
}

/* ---- Times from a clock that was ahead ---- */

uint32_t held_write_times(struct held_write *w, hlc_t *ret[HELD_TIMES_MAX])
{
	if (!w->merges) {
		ret[0] = &w->rec.ver.hlc;
		return 1;
	}

	hlc_t *all[HELD_TIMES_MAX] = {&w->rec.org.hlc, &w->first, &w->put, &w->deleted, &w->touched, &w->born};
	memcpy(ret, all, sizeof all);

	/* A birth that it has taken from its copy comes from another clock. */
	bool has_own_birth = w->born > w->base.hlc || version_is_of_request(w->base);
	return has_own_birth ? HELD_TIMES_MAX : HELD_TIMES_MAX - 1;
}

const struct held_arrival *held_write_arrival(const struct held_write *w, hlc_t time)
{
	for (uint32_t i = 0; i < w->arrival_count; i++) {
		if (w->arrivals[i].time == time)
			return &w->arrivals[i];
	}
	return NULL;
}

/** True if a time of W lies further beyond its arrival than clocks may differ. */
static bool came_from_future(const struct held_write *w, const struct clock_periods *periods)
{
	for (const struct held_arrival *a = w->arrivals; a != w->arrivals + w->arrival_count; a++) {
		if (a->time > clock_periods_correct(periods, a->period, a->at) + hlc_from_ms(MAX_DRIFT_MS))
			return true;
	}
	return false;
}

static hlc_t correct_by_window(const struct held_window *window, hlc_t time)
{
	hlc_t error = hlc_from_ms(window->ms);
	return time > MAX(window->since, error) && time <= window->until ? time - error : time;
}

hlc_t held_write_true_time(const struct held_write *w, const struct held_lead *lead, hlc_t time)
{
	if (w->arrival_count == 0)
		return correct_by_window(&lead->window, time);

	/* All times of a write are corrected or none, so that they keep their order. */
	const struct held_arrival *a = held_write_arrival(w, time);
	if (!a || !came_from_future(w, &lead->periods))
		return time;

	/* Nothing was made after it arrived. */
	return MIN(time, clock_periods_correct(&lead->periods, a->period, a->at));
}

void held_write_correct(struct held_write *w, const struct held_lead *lead)
{
	KV_ASSERT(w->merges);

	hlc_t *times[HELD_TIMES_MAX];
	uint32_t count = held_write_times(w, times);
	for (uint32_t i = 0; i < count && !MUTANT(mergeclock); i++)
		*times[i] = held_write_true_time(w, lead, *times[i]);
}
