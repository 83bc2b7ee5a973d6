/* SPDX-License-Identifier: Apache-2.0 */
#include "server/resp/resp_text.h"

bool resp_is(struct slice text, const char *word)
{
	for (size_t i = 0; i < text.size; i++) {
		uint8_t byte = text.data[i];
		if (byte >= 'A' && byte <= 'Z')
			byte += 'a' - 'A';
		if (word[i] == '\0' || byte != (uint8_t)word[i])
			return false;
	}
	return word[text.size] == '\0';
}

/** Tests BYTE against the set that starts at *AT, behind its bracket, and steps over it. The end closes a set. */
static bool set_has(struct slice pattern, size_t *at, uint8_t byte)
{
	const uint8_t *p = pattern.data;
	size_t i = *at;
	bool negated = i < pattern.size && p[i] == '^', found = false;
	for (i += negated; i < pattern.size && p[i] != ']'; i++) {
		if (p[i] == '\\' && i + 1 < pattern.size) {
			found |= p[++i] == byte;
		} else if (i + 2 < pattern.size && p[i + 1] == '-') {
			found |= byte >= MIN(p[i], p[i + 2]) && byte <= MAX(p[i], p[i + 2]);
			i += 2;
		} else {
			found |= p[i] == byte;
		}
	}
	*at = MIN(i + 1, pattern.size);
	return found != negated;
}

/** Tests BYTE against the element at *AT, which is no star, and steps over it. */
static bool element_matches(struct slice pattern, size_t *at, uint8_t byte)
{
	uint8_t first = pattern.data[(*at)++];
	if (first == '[')
		return set_has(pattern, at, byte);
	if (first == '\\' && *at < pattern.size)
		return pattern.data[(*at)++] == byte;
	return first == '?' || first == byte;
}

/* Only the last star needs to be retried: whatever an earlier one could absorb, it can absorb too. */
bool resp_glob_match(struct slice pattern, struct slice text)
{
	size_t at = 0, next = 0, star_at = 0, star_next = 0;
	while (next < text.size) {
		if (at < pattern.size && pattern.data[at] == '*') {
			star_at = ++at;
			star_next = next;
		} else if (at < pattern.size && element_matches(pattern, &at, text.data[next])) {
			next++;
		} else if (star_at > 0) {
			at = star_at;
			next = ++star_next;
		} else {
			return false;
		}
	}
	while (at < pattern.size && pattern.data[at] == '*')
		at++;
	return at == pattern.size;
}

struct slice resp_glob_prefix(struct slice pattern)
{
	static const char special[] = {'*', '?', '[', '\\'};
	size_t size = 0;
	while (size < pattern.size && !memchr(special, pattern.data[size], sizeof special))
		size++;
	return slice_of(pattern.data, size);
}
