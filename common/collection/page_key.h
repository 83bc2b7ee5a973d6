/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The reserved keys that hold the pages of large collections, in the bucket of their root. Stored data depends on this format.
 *
 *   PAGE_KEY_PREFIX | the tree's ID | the page's number
 *
 * Both numbers are 16 lowercase hexadecimal digits. So a tree's keys are adjacent in the key index, and never contain a {tag}:
 * the numbers decide their partition (page_place.h). Number 0 is the tree's anchor, whose value is the key of the root.
 * All of these values are strings without an expiry.
 */
#ifndef KV_COLLECTION_PAGE_KEY_H
#define KV_COLLECTION_PAGE_KEY_H

#include "base/slice.h"

#define PAGE_KEY_PREFIX "\xff\xffkvd.page:"
#define PAGE_KEY_END    "\xff\xffkvd.page;" /* the least key above all with the prefix */

/** Follows the name of a collection. */
#define PAGE_LOST_TEXT                                                                                             \
	"has lost a page; run 'kvctl repair collections' to keep its other items, or restore or delete the key"

enum {
	PAGE_ANCHOR = 0,
	PAGE_KEY_DIGITS = 16,
	PAGE_KEY_PREFIX_SIZE = sizeof PAGE_KEY_PREFIX - 1,
	PAGE_KEY_SIZE = PAGE_KEY_PREFIX_SIZE + 2 * PAGE_KEY_DIGITS,
};

/** The key of page NUMBER of TREE, written into BYTES. */
static inline struct slice page_key_make(uint64_t tree, uint64_t number, uint8_t bytes[PAGE_KEY_SIZE])
{
	static const uint8_t digits[] = "0123456789abcdef";
	memcpy(bytes, PAGE_KEY_PREFIX, PAGE_KEY_PREFIX_SIZE);
	for (size_t i = PAGE_KEY_DIGITS; i-- > 0; tree >>= 4, number >>= 4) {
		bytes[PAGE_KEY_PREFIX_SIZE + i] = digits[tree & 15];
		bytes[PAGE_KEY_PREFIX_SIZE + PAGE_KEY_DIGITS + i] = digits[number & 15];
	}
	return slice_of(bytes, PAGE_KEY_SIZE);
}

/** False unless page_key_make can have made KEY. */
static inline bool page_key_parse(struct slice key, uint64_t *ret_tree, uint64_t *ret_number)
{
	uint64_t words[2] = {0, 0};
	if (key.size != PAGE_KEY_SIZE || memcmp(key.data, PAGE_KEY_PREFIX, PAGE_KEY_PREFIX_SIZE) != 0)
		return false;
	for (size_t i = 0; i < PAGE_KEY_SIZE - PAGE_KEY_PREFIX_SIZE; i++) {
		uint64_t c = key.data[PAGE_KEY_PREFIX_SIZE + i], *word = &words[i / PAGE_KEY_DIGITS];
		if ((c < '0' || c > '9') && (c < 'a' || c > 'f'))
			return false;
		*word = *word << 4 | (c <= '9' ? c - '0' : c - 'a' + 10);
	}
	*ret_tree = words[0];
	*ret_number = words[1];
	return true;
}

/** True for the key of a page or an anchor. */
static inline bool page_key_is(struct slice key)
{
	uint64_t tree, number;
	return page_key_parse(key, &tree, &number);
}

#endif
