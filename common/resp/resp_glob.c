/* SPDX-License-Identifier: Apache-2.0 */
#include "resp/resp_glob.h"

#include "base/base.h"

enum { BITS = 64, BYTES = 256, WORDS_MAX = RESP_PATTERN_SIZE_MAX / BITS };

_Static_assert(RESP_PATTERN_SIZE_MAX % BITS == 0, "every element has a bit");

/** An element is anything but a star, and matches one byte. Bit sets have a bit for each element. */
struct resp_glob {
	uint32_t count;      /* of the elements */
	uint32_t head, tail; /* elements before the first star, and after the last; without a star all are head */
	uint32_t words;      /* of a bit set */
	bool has_star;
	uint64_t before_star[WORDS_MAX];
	uint64_t accepting[]; /* a bit set for each byte */
};

struct byte_set {
	uint64_t words[BYTES / BITS];
};

static uint64_t bit_of(uint32_t index) { return UINT64_C(1) << index % BITS; }

/* ---- Compiling ---- */

static void add_range(struct byte_set *set, uint32_t low, uint32_t high)
{
	KV_ASSERT(low <= high && high < BYTES);
	for (uint32_t word = low / BITS; word <= high / BITS; word++) {
		uint64_t from_low = word == low / BITS ? ~(bit_of(low) - 1) : UINT64_MAX;
		uint64_t to_high = word == high / BITS ? bit_of(high) | (bit_of(high) - 1) : UINT64_MAX;
		set->words[word] |= from_low & to_high;
	}
}

/** Reads the set that starts at *AT, behind its bracket. The end of the pattern closes it. */
static void take_brackets(struct slice pattern, size_t *at, struct byte_set *set)
{
	const uint8_t *p = pattern.data;
	size_t i = *at;
	bool negated = i < pattern.size && p[i] == '^';
	for (i += negated; i < pattern.size && p[i] != ']'; i++) {
		bool escaped = p[i] == '\\' && i + 1 < pattern.size;
		i += escaped;
		uint8_t first = p[i];
		i += !escaped && i + 2 < pattern.size && p[i + 1] == '-' ? 2 : 0;
		add_range(set, MIN(first, p[i]), MAX(first, p[i]));
	}
	*at = MIN(i + 1, pattern.size);
	for (size_t word = 0; negated && word < ARRAY_SIZE(set->words); word++)
		set->words[word] = ~set->words[word];
}

/** Reads the element at *AT, and returns the bytes that it accepts. */
static struct byte_set take_element(struct slice pattern, size_t *at)
{
	struct byte_set set = {0};
	uint8_t first = pattern.data[(*at)++];
	if (first == '[') {
		take_brackets(pattern, at, &set);
	} else if (first == '?') {
		add_range(&set, 0, BYTES - 1);
	} else {
		first = first == '\\' && *at < pattern.size ? pattern.data[(*at)++] : first;
		add_range(&set, first, first);
	}
	return set;
}

/** Marks the element only at the bytes where SET begins or ends, so that a wide set costs no more than a letter. */
static void mark_edges(struct resp_glob *glob, uint32_t element, const struct byte_set *set)
{
	uint64_t carry = 0;
	for (size_t word = 0; word < ARRAY_SIZE(set->words); word++) {
		for (uint64_t edges = set->words[word] ^ (set->words[word] << 1 | carry); edges;
		     edges &= edges - 1) {
			size_t byte = word * BITS + (size_t)__builtin_ctzll(edges);
			glob->accepting[byte * glob->words + element / BITS] |= bit_of(element);
		}
		carry = set->words[word] >> (BITS - 1);
	}
}

static size_t size_for(uint32_t words) { return sizeof(struct resp_glob) + sizeof(uint64_t) * BYTES * words; }

struct resp_glob *resp_glob_new(struct slice pattern)
{
	KV_ASSERT(pattern.size <= RESP_PATTERN_SIZE_MAX);
	uint32_t words = (uint32_t)(pattern.size + BITS - 1) / BITS;
	struct resp_glob *glob = xcalloc(1, size_for(words));
	glob->words = words;
	for (size_t at = 0; at < pattern.size;) {
		if (pattern.data[at] != '*') {
			const struct byte_set set = take_element(pattern, &at);
			mark_edges(glob, glob->count++, &set);
			++*(glob->has_star ? &glob->tail : &glob->head);
			continue;
		}
		at++;
		glob->has_star = true;
		glob->tail = 0;
		if (glob->count > 0)
			glob->before_star[(glob->count - 1) / BITS] |= bit_of(glob->count - 1);
	}
	for (size_t i = words; i < (size_t)BYTES * words; i++) /* fills in between the edges */
		glob->accepting[i] ^= glob->accepting[i - words];
	KV_ASSERT(glob->head + glob->tail <= glob->count);
	return glob;
}

size_t resp_glob_size(const struct resp_glob *glob) { return size_for(glob->words); }

uint32_t resp_glob_cost(const struct resp_glob *glob)
{
	return MAX((glob->count - glob->head - glob->tail + BITS - 1) / BITS, 1u);
}

/* ---- Matching ---- */

/** True if the COUNT elements from FIRST on accept the bytes of TEXT from AT on. */
static bool matches_at(const struct resp_glob *glob, uint32_t first, uint32_t count, struct slice text, size_t at)
{
	KV_ASSERT(at + count <= text.size);
	for (uint32_t element = first; element < first + count; element++) {
		if (!(glob->accepting[(size_t)text.data[at++] * glob->words + element / BITS] & bit_of(element)))
			return false;
	}
	return true;
}

/** Searches for the elements between head and tail. An element's bit in `state`: all up to it have matched. */
static bool finds_middle(const struct resp_glob *glob, struct slice text)
{
	uint32_t last = glob->count - glob->tail - 1;
	uint64_t state[WORDS_MAX] = {0};
	for (size_t at = glob->head; at < text.size - glob->tail; at++) {
		const uint64_t *accepting = glob->accepting + (size_t)text.data[at] * glob->words;
		uint64_t carry = bit_of(glob->head);
		for (uint32_t word = glob->head / BITS; word <= last / BITS; word++) {
			uint64_t before = state[word];
			state[word] =
				((before << 1 | carry) & accepting[word]) | (before & glob->before_star[word]);
			carry = before >> (BITS - 1);
		}
		if (state[last / BITS] & bit_of(last))
			return true;
	}
	return false;
}

bool resp_glob_match(const struct resp_glob *glob, struct slice text)
{
	return (glob->has_star ? text.size >= glob->count : text.size == glob->count) &&
	       matches_at(glob, 0, glob->head, text, 0) &&
	       matches_at(glob, glob->count - glob->tail, glob->tail, text, text.size - glob->tail) &&
	       (glob->head + glob->tail == glob->count || finds_middle(glob, text));
}

bool resp_glob_match_once(struct slice pattern, struct slice text)
{
	CLEANUP(free_ptr) struct resp_glob *glob = resp_glob_new(pattern);
	return resp_glob_match(glob, text);
}

struct slice resp_glob_prefix(struct slice pattern)
{
	static const char special[] = {'*', '?', '[', '\\'};
	size_t size = 0;
	while (size < pattern.size && !memchr(special, pattern.data[size], sizeof special))
		size++;
	return slice_of(pattern.data, size);
}
