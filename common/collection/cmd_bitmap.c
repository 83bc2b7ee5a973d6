/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The commands on bitmaps. A bitmap is a string whose bit 0 is the highest bit of its first byte, and which reads as zeros beyond
 * its end. It has no pages and no draft, so a write makes the whole new string in the call's `stored`.
 */
#include "collection/call.h"

#define OFFSET_LIMIT (INT64_C(1) << 32) /* Redis's; a write is bounded by `size_max` long before */

enum { BYTE_BITS = 8, WORD_BITS = 64, BITOP_SOURCES = 3 /* the first of these arguments */ };

__extension__ typedef __int128 wide_int; /* holds the sum of any field and any increment */

/** Pads the new string with zeros to SIZE bytes. */
static bool grow(struct coll_call *call, uint64_t size)
{
	struct buf *made = &call->progress->stored;
	if (size > call->size_max)
		return coll_fail_as(call, FAILURE_TOO_LARGE,
				    "the bitmap would have %llu bytes, but limits.value_size is %u; "
				    "raise that limit, or spread the bits over several keys",
				    (unsigned long long)size, call->size_max);
	size_t added = size - MIN(size, made->size);
	if (added > 0)
		memset(buf_extend(made, added), 0, added);
	return true;
}

/** Begins the new string as OLD, with room for BITS bits. */
static bool copy_string(struct coll_call *call, struct slice old, uint64_t bits)
{
	buf_append_slice(&call->progress->stored, old);
	return grow(call, MAX((bits + BYTE_BITS - 1) / BYTE_BITS, (uint64_t)old.size));
}

static uint8_t mask_of(uint64_t offset) { return (uint8_t)(0x80u >> offset % BYTE_BITS); }

static bool bit_at(struct slice bitmap, uint64_t offset)
{
	return offset / BYTE_BITS < bitmap.size && (bitmap.data[offset / BYTE_BITS] & mask_of(offset));
}

static void set_bit(struct buf *bitmap, uint64_t offset, bool bit)
{
	KV_ASSERT(offset / BYTE_BITS < bitmap->size);
	if (bit_at(buf_slice(bitmap), offset) != bit)
		bitmap->data[offset / BYTE_BITS] ^= mask_of(offset);
}

/** With a WIDTH, "#N" means the field number N. */
static bool parse_offset(struct coll_call *call, uint32_t at, uint32_t width, uint64_t *ret)
{
	struct slice text = call->argv[at];
	bool is_index = width > 0 && text.size > 0 && text.data[0] == '#';
	int64_t number = 0;
	bool is_valid = decimal_parse(is_index ? slice_of(text.data + 1, text.size - 1) : text, &number) &&
			number >= 0 && number < OFFSET_LIMIT;
	*ret = (uint64_t)number * (is_index ? width : 1);
	return (is_valid && *ret < OFFSET_LIMIT) || coll_fail(call, "bit offset is not an integer or out of range");
}

void coll_getbit(struct coll_call *call)
{
	struct slice bitmap;
	uint64_t offset;
	if (parse_offset(call, 2, /* width= */ 0, &offset) && coll_open_string(call, 0, &bitmap))
		resp_reply_integer(call->out, bit_at(bitmap, offset));
}

void coll_setbit(struct coll_call *call)
{
	struct slice old;
	uint64_t offset;
	bool bit = coll_arg_is(call, 3, "1");
	if (parse_offset(call, 2, /* width= */ 0, &offset) && !bit && !coll_arg_is(call, 3, "0"))
		coll_fail(call, "bit is not an integer or out of range");
	if (call->failed || !coll_open_string(call, 0, &old))
		return;
	resp_reply_integer(call->out, bit_at(old, offset));
	if ((offset / BYTE_BITS >= old.size || bit_at(old, offset) != bit) && copy_string(call, old, offset + 1)) {
		set_bit(&call->progress->stored, offset, bit);
		coll_store_string(call, COLL_CHANGED);
	}
}

/* ---- BITCOUNT and BITPOS ---- */

/** The bits from `from` up to, but without, `to`. There are none if `from` is not below `to`. */
struct bits {
	uint64_t from, to;
};

/** FIRST and LAST are included, count from the end if negative, and are bytes unless IN_BITS. */
static struct bits bits_of(struct slice bitmap, int64_t first, int64_t last, bool in_bits)
{
	int64_t unit = in_bits ? 1 : BYTE_BITS, count = (int64_t)bitmap.size * BYTE_BITS / unit;
	first = first < 0 ? MAX(first + count, 0) : MIN(first, count);
	last = last < 0 ? MAX(last + count, 0) : last;
	return (struct bits){(uint64_t)(first * unit), (uint64_t)((MIN(last, count - 1) + 1) * unit)};
}

static bool starts_with_word(struct bits b) { return b.from % BYTE_BITS == 0 && b.from + WORD_BITS <= b.to; }

/** The optional arguments FIRST, LAST and BYTE or BIT. */
struct bit_range {
	int64_t first, last;
	bool in_bits;
};

static bool parse_range(struct coll_call *call, uint32_t at, struct bit_range *ret)
{
	uint32_t count = call->argc - at;
	*ret = (struct bit_range){.last = -1};
	if (count > 3)
		return coll_fail(call, REASON_SYNTAX);
	return (count < 1 || coll_integer(call, at, &ret->first)) &&
	       (count < 3 || coll_either(call, at + 2, "byte", "bit", &ret->in_bits)) &&
	       (count < 2 || coll_integer(call, at + 1, &ret->last));
}

void coll_bitcount(struct coll_call *call)
{
	struct slice bitmap;
	struct bit_range r;
	if (!parse_range(call, 2, &r) || !coll_open_string(call, 0, &bitmap))
		return;

	int64_t count = 0;
	bool is_empty = r.first < 0 && r.last < r.first;
	for (struct bits b = bits_of(bitmap, r.first, r.last, r.in_bits); !is_empty && b.from < b.to;) {
		bool is_word = starts_with_word(b);
		count += is_word ? __builtin_popcountll(load_le64(bitmap.data + b.from / BYTE_BITS))
				 : bit_at(bitmap, b.from);
		b.from += is_word ? WORD_BITS : 1;
	}
	resp_reply_integer(call->out, count);
}

void coll_bitpos(struct coll_call *call)
{
	struct slice bitmap;
	struct bit_range r;
	int64_t bit = 0;
	bool has_last = call->argc > 4;
	if (coll_integer(call, 2, &bit) && bit != 0 && bit != 1)
		coll_fail(call, "The bit argument must be 1 or 0.");
	if (call->failed || !parse_range(call, 3, &r) || !coll_open_string(call, 0, &bitmap))
		return;
	if (!call->keys->exists) {
		resp_reply_integer(call->out, bit ? -1 : 0);
		return;
	}
	struct bits b = bits_of(bitmap, r.first, r.last, r.in_bits);
	bool finds_padding = b.from < b.to && !bit && !has_last;
	while (b.from < b.to && bit_at(bitmap, b.from) != bit) {
		bool skips_word = starts_with_word(b) &&
				  load_le64(bitmap.data + b.from / BYTE_BITS) == (bit ? 0 : UINT64_MAX);
		b.from += skips_word ? WORD_BITS : 1;
	}
	resp_reply_integer(call->out, b.from < b.to || finds_padding ? (int64_t)b.from : -1);
}

/* ---- BITOP ---- */

enum operation { BIT_AND, BIT_OR, BIT_XOR, BIT_NOT, BIT_OPERATIONS };

static uint64_t operate(enum operation operation, uint64_t a, uint64_t b)
{
	return operation == BIT_AND ? a & b : operation == BIT_OR ? a | b : operation == BIT_XOR ? a ^ b : ~b;
}

static void combine(enum operation operation, struct buf *made, struct slice source)
{
	KV_ASSERT(source.size <= made->size);
	size_t at = 0;
	for (; at + sizeof(uint64_t) <= source.size; at += sizeof(uint64_t))
		store_le64(made->data + at,
			   operate(operation, load_le64(made->data + at), load_le64(source.data + at)));
	for (; at < source.size; at++)
		made->data[at] = (uint8_t)operate(operation, made->data[at], source.data[at]);
	if (operation == BIT_AND && at < made->size)
		memset(made->data + at, 0, made->size - at);
}

void coll_bitop(struct coll_call *call)
{
	static const char *const names[BIT_OPERATIONS] = {"and", "or", "xor", "not"};
	struct coll_progress *p = call->progress;
	enum operation operation = BIT_AND;
	while (operation < BIT_OPERATIONS && !coll_arg_is(call, 1, names[operation]))
		operation++;
	if (operation == BIT_OPERATIONS)
		coll_fail(call, REASON_SYNTAX);
	if (operation == BIT_NOT && call->argc > BITOP_SOURCES + 1)
		coll_fail(call, "BITOP NOT must be called with a single source key.");
	for (uint32_t *done = coll_state(call, sizeof *done); BITOP_SOURCES + *done < call->argc; ++*done) {
		struct slice source;
		if (call->failed || !coll_open_string(call, 1 + *done, &source) || !grow(call, source.size) ||
		    !coll_step(&p->effort, COST_ITEM + p->stored.size / BYTES_PER_COST))
			return;
		combine(*done == 0 && operation == BIT_AND ? BIT_OR : operation, &p->stored, source);
	}
	resp_reply_integer(call->out, (int64_t)p->stored.size);
	if (p->stored.size > 0 || call->keys->exists)
		coll_store_string(call, COLL_REPLACED);
}

/* ---- BITFIELD ---- */

/** One subcommand. `overflow` lasts into the following ones. */
struct bitmap_field {
	enum { FIELD_OVERFLOW, FIELD_GET, FIELD_SET, FIELD_INCRBY } action;
	enum { OVERFLOW_WRAP, OVERFLOW_SAT, OVERFLOW_FAIL } overflow;
	bool is_signed;
	uint32_t width;
	uint64_t offset;
	int64_t operand;
};

static bool parse_type(struct coll_call *call, struct slice text, struct bitmap_field *f)
{
	int64_t width = 0;
	f->is_signed = text.size > 0 && text.data[0] == 'i';
	if (text.size == 0 || (!f->is_signed && text.data[0] != 'u') ||
	    !decimal_parse(slice_of(text.data + 1, text.size - 1), &width) || width < 1 ||
	    width > WORD_BITS - !f->is_signed)
		return coll_fail(
			call,
			"Invalid bitfield type. Use something like i16 u8. Note that u64 is not supported but i64 is.");
	f->width = (uint32_t)width;
	return true;
}

/** Reads the subcommand at the argument *NEXT, and steps over it. */
static bool parse_field(struct coll_call *call, uint32_t *next, struct bitmap_field *f)
{
	uint32_t at = *next;
	f->action = coll_arg_is(call, at, "get")      ? FIELD_GET
		    : coll_arg_is(call, at, "set")    ? FIELD_SET
		    : coll_arg_is(call, at, "incrby") ? FIELD_INCRBY
						      : FIELD_OVERFLOW;
	*next += f->action == FIELD_OVERFLOW ? 2 : f->action == FIELD_GET ? 3 : 4;
	if (*next > call->argc || (f->action == FIELD_OVERFLOW && !coll_arg_is(call, at, "overflow")))
		return coll_fail(call, REASON_SYNTAX);
	if (f->action != FIELD_OVERFLOW)
		return parse_type(call, call->argv[at + 1], f) &&
		       parse_offset(call, at + 2, f->width, &f->offset) &&
		       (f->action == FIELD_GET || coll_integer(call, at + 3, &f->operand));
	f->overflow = coll_arg_is(call, at + 1, "sat")    ? OVERFLOW_SAT
		      : coll_arg_is(call, at + 1, "fail") ? OVERFLOW_FAIL
							  : OVERFLOW_WRAP;
	return f->overflow != OVERFLOW_WRAP || coll_arg_is(call, at + 1, "wrap") ||
	       coll_fail(call, "Invalid OVERFLOW type specified");
}

/** The bits that the reply to F needs, with one for its sign or for a null. */
static uint32_t reply_bits(const struct bitmap_field *f)
{
	/* An old value is nowhere else afterwards. */
	if (f->action == FIELD_SET)
		return f->width + 1;

	/* A counter is taken not to outgrow a record, as with HINCRBY. */
	return MIN(f->width + 1, COLL_KEPT_BITS);
}

bool coll_bitfield_reply_fits(const struct coll_call *call)
{
	CLEANUP(buf_release) struct buf failure = BUF_INIT;
	struct coll_progress progress = {0};
	struct coll_call parsed = {.argc = call->argc, .argv = call->argv, .out = &failure, .progress = &progress};

	uint32_t count = 0, bits_max = 0;
	for (uint32_t next = 2; next < call->argc;) {
		struct bitmap_field f = {0};
		if (!parse_field(&parsed, &next, &f))
			return false;
		if (f.action == FIELD_OVERFLOW)
			continue;

		count++;
		bits_max = MAX(bits_max, reply_bits(&f));
	}
	return count * bits_max <= COLL_KEPT_BITS;
}

static int64_t read_field(struct slice bitmap, const struct bitmap_field *f)
{
	uint64_t bits = f->is_signed && bit_at(bitmap, f->offset) ? UINT64_MAX : 0;
	for (uint32_t i = 0; i < f->width; i++)
		bits = bits << 1 | bit_at(bitmap, f->offset + i);
	return (int64_t)bits;
}

static void write_field(struct coll_call *call, struct buf *bitmap, const struct bitmap_field *f)
{
	KV_ASSERT(f->width > 0);
	int64_t old = read_field(buf_slice(bitmap), f);
	wide_int most = ((wide_int)1 << (f->width - f->is_signed)) - 1, least = f->is_signed ? -most - 1 : 0;
	wide_int value = f->operand;
	if (f->action == FIELD_INCRBY)
		value += old;
	else if (!f->is_signed)
		value = (uint64_t)f->operand; /* so a negative one is too large, as in Redis */
	wide_int nearest = value < least ? least : MIN(value, most);
	if (nearest != value && f->overflow == OVERFLOW_FAIL) {
		resp_reply_null(call->out, call->resp3);
		return;
	}
	uint64_t bits = (uint64_t)(f->overflow == OVERFLOW_SAT ? nearest : value);
	for (uint32_t i = f->width; i-- > 0; bits >>= 1)
		set_bit(bitmap, f->offset + i, bits & 1);
	resp_reply_integer(call->out, f->action == FIELD_SET ? old : read_field(buf_slice(bitmap), f));
}

/* One pass checks the subcommands and measures the string, and a second runs them. */
void coll_bitfield(struct coll_call *call)
{
	struct coll_progress *p = call->progress;
	struct {
		uint32_t checked, done; /* the next argument of each pass */
		uint32_t count;         /* of replies */
		uint64_t end;           /* of the bits that are written */
		struct bitmap_field field;
	} *s = coll_state(call, sizeof *s);
	struct slice old;
	for (s->checked = MAX(s->checked, 2u); s->checked < call->argc;) {
		struct bitmap_field f = {0};
		if (!coll_step(&p->effort, COST_ITEM) || !parse_field(call, &s->checked, &f))
			return;
		s->count += f.action != FIELD_OVERFLOW;
		s->end = f.action >= FIELD_SET ? MAX(s->end, f.offset + f.width) : s->end;
	}
	bool writes = s->end > 0;
	if (writes && !(call->command->flags & COLL_WRITES))
		coll_fail(call, "BITFIELD_RO only supports the GET subcommand");
	if (call->failed || !coll_open_string(call, 0, &old) ||
	    (s->done == 0 && writes && !copy_string(call, old, s->end)))
		return;
	if (s->done == 0)
		resp_reply_array(call->out, s->count);
	for (s->done = MAX(s->done, 2u); s->done < call->argc;) {
		p->replied = call->out->size - call->start;
		if (!coll_step(&p->effort, COST_SEARCH) || !parse_field(call, &s->done, &s->field))
			return;
		if (s->field.action == FIELD_GET)
			resp_reply_integer(call->out, read_field(writes ? buf_slice(&p->stored) : old, &s->field));
		else if (s->field.action != FIELD_OVERFLOW)
			write_field(call, &p->stored, &s->field);
	}
	if (coll_may_reply(call) && writes && !slice_equal(buf_slice(&p->stored), old))
		coll_store_string(call, COLL_CHANGED);
}

void coll_bitfield_ro(struct coll_call *call) { coll_bitfield(call); }
