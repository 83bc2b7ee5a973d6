/* SPDX-License-Identifier: Apache-2.0 */
#include "collection/hyperloglog.h"

#include <math.h>

#include "base/bytes.h"

#define MAGIC "HYLL"

enum encoding { ENCODING_DENSE, ENCODING_SPARSE };

enum {
	MAGIC_SIZE = sizeof MAGIC - 1,
	HEADER_SIZE = 16,
	STALE_MARK = 0x80, /* in the header's last byte */

	RANK_BITS = 6,
	RANK_MASK = (1 << RANK_BITS) - 1,
	GROUP_RANKS = 4, /* that fill a whole number of bytes: */
	GROUP_SIZE = 3,
	DENSE_SIZE = HYPERLOGLOG_REGISTERS / GROUP_RANKS * GROUP_SIZE,

	RUN_OF_RANKS = 0x80,
	RUN_OF_MANY_ZEROS = 0x40,
	FEW_ZEROS_MAX = 64,
	RUN_LENGTH_BITS = 2,
	RUN_LENGTH_MAX = 1 << RUN_LENGTH_BITS,
	RUN_RANK_MAX = 32,
};

/* ---- Decoding ---- */

static enum hyperloglog_flaw merge_dense(struct hyperloglog *h, const uint8_t *group)
{
	uint8_t highest = 0;
	for (uint8_t *rank = h->ranks; rank < h->ranks + HYPERLOGLOG_REGISTERS; group += GROUP_SIZE) {
		uint32_t bits = load_le16(group) | (uint32_t)group[2] << 16;
		for (int i = 0; i < GROUP_RANKS; i++, rank++, bits >>= RANK_BITS) {
			*rank = MAX(*rank, (uint8_t)(bits & RANK_MASK));
			highest = MAX(highest, *rank);
		}
	}
	h->is_dense = true;
	return highest <= HYPERLOGLOG_RANK_MAX ? HYPERLOGLOG_SOUND : HYPERLOGLOG_DAMAGED;
}

struct run {
	uint32_t length;
	uint8_t rank;
};

static struct run read_run(struct reader *in)
{
	uint32_t code = reader_u8(in);
	if (code & RUN_OF_RANKS)
		return (struct run){code % RUN_LENGTH_MAX + 1,
				    (uint8_t)((code >> RUN_LENGTH_BITS) % RUN_RANK_MAX + 1)};
	if (code & RUN_OF_MANY_ZEROS)
		return (struct run){.length = (code % FEW_ZEROS_MAX << 8 | reader_u8(in)) + 1};
	return (struct run){.length = code + 1};
}

static enum hyperloglog_flaw merge_sparse(struct hyperloglog *h, struct slice runs)
{
	uint32_t at = 0;
	for (struct reader in = reader_of(runs); in.rest.size > 0;) {
		const struct run run = read_run(&in);
		if (in.failed || run.length > HYPERLOGLOG_REGISTERS - at)
			return HYPERLOGLOG_DAMAGED;

		for (uint32_t i = at; run.rank > 0 && i < at + run.length; i++)
			h->ranks[i] = MAX(h->ranks[i], run.rank);
		at += run.length;
	}
	return at == HYPERLOGLOG_REGISTERS ? HYPERLOGLOG_SOUND : HYPERLOGLOG_DAMAGED;
}

enum hyperloglog_flaw hyperloglog_merge(struct hyperloglog *h, struct slice string)
{
	if (string.size < HEADER_SIZE || memcmp(string.data, MAGIC, MAGIC_SIZE) != 0)
		return HYPERLOGLOG_FOREIGN;

	const struct slice body = slice_of(string.data + HEADER_SIZE, string.size - HEADER_SIZE);
	uint8_t encoding = string.data[MAGIC_SIZE];
	if (encoding == ENCODING_SPARSE)
		return merge_sparse(h, body);
	if (encoding == ENCODING_DENSE && body.size == DENSE_SIZE)
		return merge_dense(h, body.data);
	return HYPERLOGLOG_FOREIGN;
}

/* ---- Encoding ---- */

/** How many registers from AT on are 0. */
static uint32_t count_zeros(const struct hyperloglog *h, uint32_t at)
{
	uint32_t end = at;
	while (end + sizeof(uint64_t) <= HYPERLOGLOG_REGISTERS && load_le64(h->ranks + end) == 0)
		end += sizeof(uint64_t);
	while (end < HYPERLOGLOG_REGISTERS && h->ranks[end] == 0)
		end++;
	return end - at;
}

/** Appends the run that begins with register AT, and returns its length. */
static uint32_t append_run(const struct hyperloglog *h, uint32_t at, struct buf *out)
{
	uint32_t rank = h->ranks[at], length = rank == 0 ? count_zeros(h, at) : 1;
	KV_ASSERT(rank <= RUN_RANK_MAX);
	if (rank == 0) {
		if (length > FEW_ZEROS_MAX)
			buf_append_u8(out, (uint8_t)(RUN_OF_MANY_ZEROS | (length - 1) >> 8));
		buf_append_u8(out, (uint8_t)(length - 1));
		return length;
	}

	while (length < RUN_LENGTH_MAX && at + length < HYPERLOGLOG_REGISTERS && h->ranks[at + length] == rank)
		length++;
	buf_append_u8(out, (uint8_t)(RUN_OF_RANKS | (rank - 1) << RUN_LENGTH_BITS | (length - 1)));
	return length;
}

/** False if a rank or the string is too large for this encoding. */
static bool append_sparse(const struct hyperloglog *h, struct buf *out)
{
	for (uint32_t at = 0; at < HYPERLOGLOG_REGISTERS;) {
		if (h->ranks[at] > RUN_RANK_MAX)
			return false;
		at += append_run(h, at, out);
		if (out->size > HYPERLOGLOG_SPARSE_SIZE_MAX)
			return false;
	}
	return true;
}

static void append_dense(const struct hyperloglog *h, struct buf *out)
{
	uint8_t *group = buf_extend(out, DENSE_SIZE);
	for (const uint8_t *rank = h->ranks; rank < h->ranks + HYPERLOGLOG_REGISTERS; group += GROUP_SIZE) {
		uint32_t bits = 0;
		for (int i = 0; i < GROUP_RANKS; i++)
			bits |= (uint32_t)*rank++ << i * RANK_BITS;
		store_le16(group, (uint16_t)bits);
		group[2] = (uint8_t)(bits >> 16);
	}
}

void hyperloglog_encode(const struct hyperloglog *h, struct buf *out)
{
	KV_ASSERT(out->size == 0);
	uint8_t header[HEADER_SIZE] = {[MAGIC_SIZE] = ENCODING_SPARSE, [HEADER_SIZE - 1] = STALE_MARK};
	memcpy(header, MAGIC, MAGIC_SIZE);
	buf_append(out, header, sizeof header);
	if (!h->is_dense && append_sparse(h, out))
		return;

	out->size = HEADER_SIZE;
	out->data[MAGIC_SIZE] = ENCODING_DENSE;
	append_dense(h, out);
}

/* ---- Adding ---- */

/** Austin Appleby's MurmurHash64A on a little-endian machine, with the seed that the format prescribes. */
static uint64_t hash_of(struct slice element)
{
	constexpr uint64_t SEED = 0xadc83b19;
	constexpr uint64_t FACTOR = 0xc6a4a7935bd1e995;
	constexpr int SHIFT = 47;
	uint64_t hash = SEED ^ element.size * FACTOR;

	struct reader in = reader_of(element);
	while (in.rest.size >= sizeof(uint64_t)) {
		uint64_t word = reader_le64(&in) * FACTOR;
		hash = (hash ^ (word ^ word >> SHIFT) * FACTOR) * FACTOR;
	}
	if (in.rest.size > 0) {
		uint8_t tail[sizeof(uint64_t)] = {0};
		memcpy(tail, in.rest.data, in.rest.size);
		hash = (hash ^ load_le64(tail)) * FACTOR;
	}

	hash = (hash ^ hash >> SHIFT) * FACTOR;
	return hash ^ hash >> SHIFT;
}

bool hyperloglog_add(struct hyperloglog *h, struct slice element)
{
	uint64_t hash = hash_of(element), rest = hash >> HYPERLOGLOG_INDEX_BITS;
	uint8_t rank = rest == 0 ? HYPERLOGLOG_RANK_MAX : (uint8_t)(__builtin_ctzll(rest) + 1);
	uint8_t *kept = &h->ranks[hash % HYPERLOGLOG_REGISTERS];
	bool is_higher = rank > *kept;
	*kept = MAX(*kept, rank);
	return is_higher;
}

/* ---- Counting ---- */

/** Ertl's sigma corrects for the SHARE of the registers that are empty, which is below 1. */
static double sigma(double share)
{
	double sum = share, power = share;
	for (int k = 0;; k++) {
		power *= power;
		double next = sum + ldexp(power, k);
		if (next <= sum)
			return sum;
		sum = next;
	}
}

/** His tau corrects for the registers at the highest rank. SHARE is that of the others. */
static double tau(double share)
{
	double sum = 1 - share, root = share;
	for (int k = 1; share > 0; k++) {
		root = sqrt(root);
		double next = sum - ldexp((1 - root) * (1 - root), -k);
		if (next >= sum)
			return sum / 3;
		sum = next;
	}
	return 0;
}

int64_t hyperloglog_count(const struct hyperloglog *h)
{
	constexpr double REGISTERS = HYPERLOGLOG_REGISTERS;
	constexpr double ALPHA = 0.5 / M_LN2;
	uint32_t histogram[RANK_MASK + 1] = {0};
	for (uint32_t at = 0; at < HYPERLOGLOG_REGISTERS; at += sizeof(uint64_t)) {
		uint64_t ranks = load_le64(h->ranks + at);
		for (; ranks != 0; ranks >>= 8)
			histogram[ranks & RANK_MASK]++;
	}
	uint32_t used = 0;
	for (int rank = 1; rank <= HYPERLOGLOG_RANK_MAX; rank++)
		used += histogram[rank];
	if (used == 0)
		return 0;

	double sum = REGISTERS * tau(1 - histogram[HYPERLOGLOG_RANK_MAX] / REGISTERS);
	for (int rank = HYPERLOGLOG_RANK_MAX - 1; rank > 0; rank--)
		sum = (sum + histogram[rank]) / 2;
	sum += REGISTERS * sigma(1 - used / REGISTERS);

	double estimate = sum > 0 ? ALPHA * REGISTERS * REGISTERS / sum : HUGE_VAL;
	return estimate < 0x1p63 ? llround(estimate) : INT64_MAX;
}
