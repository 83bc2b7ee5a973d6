/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/op/paxos/packed_reply.h"

#include <inttypes.h>

#include "base/decimal.h"
#include "collection/limits.h"
#include "replication/model/write.h"
#include "resp/resp_reply.h"

/* These are stored. PACKED_UNCHANGED has the tag before them. */
enum reply_tag {
	TAG_BARE = PACKED_INTEGER + 2,
	TAG_BULK,
	TAG_DOUBLE,
	TAG_STREAM_ID,
	TAG_ARRAY /* of one element */
};

_Static_assert(COLL_KEPT_BITS == PACKED_TAG_SHIFT, "clients pipeline the commands whose reply fits");

enum {
	SYMBOL_BITS = 4,
	SYMBOLS_MAX = PACKED_TAG_SHIFT / SYMBOL_BITS,
	SEQUENCE_BITS = 14,
	ELEMENTS_MAX = PACKED_TAG_SHIFT / 2,
	REPLY_SIZE_MAX = 160, /* no longer one fits */
};

/* The first ends a number. */
static const char symbols[1 << SYMBOL_BITS] = {0,   '0', '1', '2', '3', '4', '5', '6',
					       '7', '8', '9', '.', '-', '+', 'e'};

static uint64_t low_bits(uint64_t number, unsigned count) { return number & ((UINT64_C(1) << count) - 1); }

static uint64_t with_tag(uint64_t tag, uint64_t bits)
{
	return tag << PACKED_TAG_SHIFT | low_bits(bits, PACKED_TAG_SHIFT);
}

/** What is added to an element of WIDTH bits. That leaves 0 for a null. */
static int64_t element_bias(unsigned width) { return INT64_C(1) << (width - 1); }

static void decode_array(unsigned count, uint64_t bits, struct buf *out)
{
	KV_ASSERT(count >= 1 && count <= ELEMENTS_MAX);
	unsigned width = PACKED_TAG_SHIFT / count;

	resp_reply_array(out, count);
	for (unsigned i = 0; i < count; i++) {
		uint64_t element = low_bits(bits >> i * width, width);
		if (element == 0)
			resp_reply_null(out, /* resp3= */ false);
		else
			resp_reply_integer(out, (int64_t)element - element_bias(width));
	}
}

bool packed_reply_decode(uint64_t result, struct buf *out)
{
	uint64_t tag = result >> PACKED_TAG_SHIFT, bits = low_bits(result, PACKED_TAG_SHIFT);
	if (tag < TAG_BARE || tag >= TAG_ARRAY + ELEMENTS_MAX)
		return false;

	if (tag >= TAG_ARRAY) {
		decode_array((unsigned)(tag - TAG_ARRAY + 1), bits, out);
		return true;
	}

	CLEANUP(buf_release) struct buf text = BUF_INIT;
	if (tag == TAG_STREAM_ID) {
		buf_printf(&text, "%" PRIu64 "-%" PRIu64, bits >> SEQUENCE_BITS, low_bits(bits, SEQUENCE_BITS));
	} else {
		for (; bits != 0; bits >>= SYMBOL_BITS)
			buf_append(&text, &symbols[low_bits(bits, SYMBOL_BITS)], sizeof symbols[0]);
	}

	if (tag == TAG_BARE)
		buf_printf(out, "%s", buf_cstr(&text));
	else if (tag == TAG_DOUBLE)
		buf_printf(out, ",%s\r\n", buf_cstr(&text));
	else
		resp_reply_text(out, buf_cstr(&text));
	return true;
}

/* ---- Encoding: each step drops what does not fit, and a comparison at the end notices that ---- */

/** The part of TEXT after the first MARK; all of it if there is none. */
static struct slice after(struct slice text, char mark)
{
	const uint8_t *at = memchr(text.data, mark, text.size);
	return at ? slice_of(at + 1, text.size - (size_t)(at + 1 - text.data)) : text;
}

/** The same before it. */
static struct slice before(struct slice text, char mark)
{
	const uint8_t *at = memchr(text.data, mark, text.size);
	return at ? slice_of(text.data, (size_t)(at - text.data)) : text;
}

static uint64_t pack_symbols(struct slice text)
{
	uint64_t bits = 0;
	for (size_t i = 0; i < MIN(text.size, (size_t)SYMBOLS_MAX); i++) {
		const char *symbol = memchr(symbols, text.data[i], sizeof symbols);
		if (!symbol)
			break;
		bits |= (uint64_t)(symbol - symbols) << i * SYMBOL_BITS;
	}
	return bits;
}

static uint64_t pack_stream_id(struct slice text)
{
	int64_t ms, sequence;
	if (!decimal_parse(before(text, '-'), &ms) || !decimal_parse(after(text, '-'), &sequence))
		return 0;
	return (uint64_t)ms << SEQUENCE_BITS | (uint64_t)sequence;
}

/** TEXT follows the mark of an array. */
static uint64_t pack_array(struct slice text)
{
	int64_t count;
	if (!decimal_parse(before(text, '\r'), &count) || count < 1 || count > ELEMENTS_MAX)
		return 0;

	unsigned width = PACKED_TAG_SHIFT / (unsigned)count;
	uint64_t bits = 0;
	for (unsigned i = 0; i < count; i++) {
		text = after(text, '\n');
		int64_t number;
		if (decimal_parse(after(before(text, '\r'), ':'), &number))
			bits |= low_bits((uint64_t)number + (uint64_t)element_bias(width), width) << i * width;
	}
	return with_tag(TAG_ARRAY + (uint64_t)count - 1, bits);
}

static uint64_t pack(struct slice reply)
{
	KV_ASSERT(reply.size > 0);
	if (reply.data[0] == '*')
		return pack_array(after(reply, '*'));
	if (reply.data[0] == ',')
		return with_tag(TAG_DOUBLE, pack_symbols(after(reply, ',')));
	if (reply.data[0] != '$')
		return with_tag(TAG_BARE, pack_symbols(reply));

	struct slice text = before(after(reply, '\n'), '\r');
	if (text.size <= SYMBOLS_MAX)
		return with_tag(TAG_BULK, pack_symbols(text));
	return with_tag(TAG_STREAM_ID, pack_stream_id(text));
}

bool packed_reply_encode(struct slice reply, uint64_t *ret)
{
	if (reply.size == 0 || reply.size > REPLY_SIZE_MAX)
		return false;

	CLEANUP(buf_release) struct buf decoded = BUF_INIT;
	*ret = pack(reply);
	return packed_reply_decode(*ret, &decoded) && slice_equal(buf_slice(&decoded), reply);
}
