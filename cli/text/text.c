/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/text/text.h"

#include <limits.h>

#include "base/duration.h"
#include "base/types.h"

struct unit {
	const char *name;
	uint64_t factor;
};

/** Digits and the name of a unit, nothing else. */
static bool parse_with_unit(const char *text, const struct unit *units, size_t count, uint64_t *ret)
{
	uint64_t value = 0;
	const char *at = text;
	for (; *at >= '0' && *at <= '9'; at++) {
		if (__builtin_mul_overflow(value, 10u, &value) ||
		    __builtin_add_overflow(value, (uint64_t)(*at - '0'), &value))
			return false;
	}
	if (at == text)
		return false;
	for (size_t i = 0; i < count; i++) {
		if (strcmp(at, units[i].name) == 0)
			return !__builtin_mul_overflow(value, units[i].factor, ret);
	}
	return false;
}

bool text_duration_ms(const char *text, uint64_t *ret_ms) { return duration_parse_ms(slice_str(text), ret_ms); }

static bool parse_between(const char *text, const struct unit *units, size_t count, uint64_t min, uint64_t max,
			  uint64_t *ret)
{
	uint64_t value;
	if (!parse_with_unit(text, units, count, &value) || value < min || value > max)
		return false;
	*ret = value;
	return true;
}

bool text_count(const char *text, uint64_t min, uint64_t max, uint64_t *ret)
{
	static const struct unit units[] = {{"", 1}};
	return parse_between(text, units, ARRAY_SIZE(units), min, max, ret);
}

bool text_int64(const char *text, int64_t *ret)
{
	bool negative = *text == '-';
	const char *start = text + (negative || *text == '+'), *at = start;
	int64_t value = 0;
	for (; *at >= '0' && *at <= '9'; at++) {
		int digit = *at - '0';
		if (__builtin_mul_overflow(value, 10, &value) ||
		    __builtin_add_overflow(value, negative ? -digit : digit, &value))
			return false;
	}
	if (at == start || *at != '\0')
		return false;
	*ret = value;
	return true;
}

bool text_size(const char *text, uint64_t min, uint64_t max, uint64_t *ret)
{
	static const struct unit units[] = {{"", 1},           {"B", 1},          {"KiB", 1u << 10},
					    {"MiB", 1u << 20}, {"GiB", 1u << 30}, {"TiB", UINT64_C(1) << 40}};
	return parse_between(text, units, ARRAY_SIZE(units), min, max, ret);
}

void text_append_ms(struct buf *out, uint64_t ms) { text_append_us(out, ms * USEC_PER_MSEC); }

void text_append_us(struct buf *out, uint64_t us) { duration_append_us(out, us); }

void text_append_size(struct buf *out, uint64_t size)
{
	static const char *const names[] = {"KiB", "MiB", "GiB", "TiB", "PiB"};
	if (size < 1024) {
		buf_printf(out, "%llu B", (unsigned long long)size);
		return;
	}
	double value = (double)size / 1024;
	size_t unit = 0;
	for (; value >= 1024 && unit + 1 < ARRAY_SIZE(names); unit++)
		value /= 1024;
	buf_printf(out, "%.1f %s", value, names[unit]);
}

void text_escape(struct buf *out, struct slice bytes)
{
	for (size_t i = 0; i < bytes.size; i++) {
		switch (bytes.data[i]) {
		case '\t':
			buf_append_str(out, "\\t");
			break;
		case '\n':
			buf_append_str(out, "\\n");
			break;
		case '\r':
			buf_append_str(out, "\\r");
			break;
		case '\\':
			buf_append_str(out, "\\\\");
			break;
		default:
			buf_append_u8(out, bytes.data[i]);
		}
	}
}

void text_escape_all(struct buf *out, struct slice bytes)
{
	for (size_t i = 0; i < bytes.size; i++) {
		uint8_t byte = bytes.data[i];
		if ((byte < ' ' && !strchr("\t\n\r", byte)) || byte > '~' || byte == 0)
			buf_printf(out, "\\x%02x", byte);
		else
			text_escape(out, slice_of(&byte, 1));
	}
}

/** What a backslash and CODE stand for; 0: nothing. */
static uint8_t escaped_byte(uint8_t code, bool with_quotes)
{
	switch (code) {
	case 't':
		return '\t';
	case 'n':
		return '\n';
	case 'r':
		return '\r';
	case '\\':
		return code;
	case '"':
		return with_quotes ? code : 0;
	default:
		return 0;
	}
}

bool text_unescape(struct buf *out, struct slice text, bool with_quotes)
{
	size_t before = out->size;
	for (size_t i = 0; i < text.size; i++) {
		uint8_t byte = text.data[i];
		if (byte == '\\') {
			byte = i + 1 < text.size ? escaped_byte(text.data[++i], with_quotes) : 0;
			if (byte == 0) {
				out->size = before;
				return false;
			}
		}
		buf_append_u8(out, byte);
	}
	return true;
}

enum { WORD_SIZE_MAX = 32 };

/** Letters to insert, drop, change or swap between two words; SIZE_MAX if one is too long to compare. */
static size_t edit_distance(const char *a, const char *b)
{
	size_t a_size = strlen(a), b_size = strlen(b);
	if (a_size > WORD_SIZE_MAX || b_size > WORD_SIZE_MAX)
		return SIZE_MAX;
	size_t rows[WORD_SIZE_MAX + 1][WORD_SIZE_MAX + 1];
	for (size_t i = 0; i <= a_size; i++) {
		for (size_t j = 0; j <= b_size; j++) {
			if (i == 0 || j == 0) {
				rows[i][j] = i + j;
				continue;
			}
			size_t best = rows[i - 1][j - 1] + (a[i - 1] != b[j - 1]);
			best = MIN(best, MIN(rows[i - 1][j], rows[i][j - 1]) + 1);
			if (i > 1 && j > 1 && a[i - 1] == b[j - 2] && a[i - 2] == b[j - 1])
				best = MIN(best, rows[i - 2][j - 2] + 1);
			rows[i][j] = best;
		}
	}
	return rows[a_size][b_size];
}

const char *text_nearest(const char *word, const char *const *words, size_t count)
{
	const char *nearest = NULL;
	size_t least = MAX(strlen(word) / 3, (size_t)1) + 1;
	for (size_t i = 0; i < count; i++) {
		size_t distance = words[i] ? edit_distance(word, words[i]) : SIZE_MAX;
		if (distance < least) {
			least = distance;
			nearest = words[i];
		}
	}
	return nearest;
}
