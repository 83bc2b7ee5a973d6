/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/model/clock_periods.h"

#include "base/bytes.h"

#define AHEAD_MAX_MS ((int64_t)hlc_ms(UINT64_MAX)) /* the whole range of the clock */

static int64_t gap_after_ms(const struct clock_periods *p, uint32_t i)
{
	return llabs(p->of[i].ahead_ms - p->of[i + 1].ahead_ms);
}

/** Makes one period of the one at I and the next. */
static void join(struct clock_periods *p, uint32_t i)
{
	KV_ASSERT(i + 1 < p->count && i + 1 != p->settled);
	p->of[i + 1].ahead_ms = MIN(p->of[i].ahead_ms, p->of[i + 1].ahead_ms);

	p->count--;
	if (i < p->settled)
		p->settled--;
	memmove(&p->of[i], &p->of[i + 1], (p->count - i) * sizeof p->of[0]);
}

/** Joins the closest neighbours if that loses nothing, or if there is no room otherwise. */
static void make_room(struct clock_periods *p)
{
	uint32_t closest = 0;
	int64_t least_ms = INT64_MAX;
	for (uint32_t i = 0; i + 1 < p->count; i++) {
		bool are_alike = i + 1 != p->settled;
		if (are_alike && gap_after_ms(p, i) < least_ms) {
			closest = i;
			least_ms = gap_after_ms(p, i);
		}
	}

	if (least_ms == 0 || p->count == CLOCK_PERIODS_MAX)
		join(p, closest);
}

uint32_t clock_periods_enter(struct clock_periods *p)
{
	const struct clock_period newest = p->count > 0 ? p->of[p->count - 1] : (struct clock_period){0};
	if (!clock_periods_are_settled(p) && newest.ahead_ms == 0)
		return newest.last;

	make_room(p);
	KV_ASSERT(p->count < CLOCK_PERIODS_MAX);
	p->of[p->count++] = (struct clock_period){.last = newest.last + 1};
	return newest.last + 1;
}

void clock_periods_shift(struct clock_periods *p, int64_t back_ms)
{
	for (uint32_t i = p->settled; i < p->count; i++)
		p->of[i].ahead_ms += back_ms;
}

/** Of the period that stands for NUMBER; p->count if there is none. */
static uint32_t index_of(const struct clock_periods *p, uint32_t number)
{
	uint32_t i = 0;
	while (i < p->count && p->of[i].last < number)
		i++;
	return i;
}

void clock_periods_settle_confirmed(struct clock_periods *p)
{
	uint8_t right = (uint8_t)index_of(p, p->confirmed);
	if (p->confirmed == 0 || right < p->settled || right == p->count)
		return;

	int64_t later_jumps_ms = p->of[right].ahead_ms;
	for (; p->settled <= right; p->settled++)
		p->of[p->settled].ahead_ms -= later_jumps_ms;
}

hlc_t clock_periods_correct(const struct clock_periods *p, uint32_t number, hlc_t at)
{
	/* A salvaged store may lack the summary. */
	uint32_t i = index_of(p, number);
	if (i == p->count)
		return at;

	hlc_t error = hlc_from_ms((uint64_t)llabs(p->of[i].ahead_ms));
	if (p->of[i].ahead_ms < 0)
		return at + error;
	return at > error ? at - error : at;
}

void clock_periods_append(const struct clock_periods *p, struct buf *out)
{
	for (uint32_t i = 0; i < p->count; i++) {
		buf_append_le32(out, p->of[i].last);
		buf_append_le64(out, (uint64_t)p->of[i].ahead_ms);
	}

	buf_append_le64(out, p->setback_limit);
	buf_append_le32(out, p->confirmed);
	buf_append_u8(out, p->knew_better);
	buf_append_u8(out, p->settled);
	buf_append_u8(out, p->count);
}

bool clock_periods_take(struct slice *bytes, struct clock_periods *ret)
{
	if (bytes->size == 0)
		return false;

	struct clock_periods p = {.count = bytes->data[bytes->size - 1]};
	size_t size = (size_t)p.count * CLOCK_PERIOD_SIZE + CLOCK_PERIODS_TAIL_SIZE;
	if (p.count > CLOCK_PERIODS_MAX || size > bytes->size)
		return false;

	struct reader in = reader_of(slice_of(bytes->data + bytes->size - size, size));
	for (uint32_t i = 0; i < p.count; i++) {
		p.of[i].last = reader_le32(&in);
		p.of[i].ahead_ms = (int64_t)reader_le64(&in);
		if (p.of[i].ahead_ms < -AHEAD_MAX_MS || p.of[i].ahead_ms > AHEAD_MAX_MS)
			return false;
	}

	p.setback_limit = reader_le64(&in);
	p.confirmed = reader_le32(&in);
	p.knew_better = reader_u8(&in) != 0;
	p.settled = reader_u8(&in);
	if (p.settled > p.count)
		return false;

	bytes->size -= size;
	*ret = p;
	return true;
}
