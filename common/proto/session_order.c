/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/session_order.h"

/** The bits that a choice among LEFT entries carries. */
static unsigned bits_of_choice(size_t left)
{
	unsigned bits = 0;
	while (left >>= 1)
		bits++;
	return bits;
}

size_t session_order_capacity(size_t count)
{
	KV_ASSERT(count <= SESSION_ENTRIES_MAX);
	size_t bits = 0;
	for (size_t left = count; left > 0; left--)
		bits += bits_of_choice(left);
	return bits / 8;
}

static bool precedes(const struct session_entry *a, const struct session_entry *b)
{
	if (session_is_newer(a->ver, b->ver))
		return false;
	return session_is_newer(b->ver, a->ver) || a->key_hash < b->key_hash;
}

static int compare(const void *a, const void *b)
{
	if (precedes(a, b))
		return -1;
	return precedes(b, a) ? 1 : 0;
}

void session_order_sort(struct session_entry *entries, size_t count)
{
	qsort(entries, count, sizeof *entries, compare);
}

void session_order_encode(struct session_entry *entries, size_t count, struct slice bytes)
{
	KV_ASSERT(bytes.size <= session_order_capacity(count));
	size_t at = 0; /* in bits */

	for (size_t place = 0; place < count; place++) {
		size_t choice = 0;
		for (unsigned i = 0; i < bits_of_choice(count - place) && at / 8 < bytes.size; i++, at++)
			choice |= (size_t)(bytes.data[at / 8] >> at % 8 & 1) << i;

		struct session_entry chosen = entries[place + choice];
		memmove(&entries[place + 1], &entries[place], choice * sizeof *entries);
		entries[place] = chosen;
	}
}

size_t session_order_decode(const struct session_entry *entries, size_t count,
			    uint8_t bytes[SESSION_ORDER_SIZE_MAX])
{
	size_t at = 0; /* in bits */
	memset(bytes, 0, SESSION_ORDER_SIZE_MAX);

	for (size_t place = 0; place < count; place++) {
		size_t choice = 0;
		for (size_t later = place + 1; later < count; later++)
			choice += precedes(&entries[later], &entries[place]) ? 1 : 0;

		for (unsigned i = 0; i < bits_of_choice(count - place); i++, at++)
			bytes[at / 8] |= (uint8_t)((choice >> i & 1) << at % 8);
	}
	return session_order_capacity(count);
}
