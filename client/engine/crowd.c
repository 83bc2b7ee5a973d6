/* SPDX-License-Identifier: Apache-2.0 */
#include "client/engine/crowd.h"

/** -1 if there is none. */
static int index_of(const struct crowd *crowd, uint64_t key)
{
	for (int i = 0; i < (int)ARRAY_SIZE(crowd->keys); i++) {
		if (atomic_load_explicit(&crowd->keys[i], memory_order_relaxed) == key)
			return i;
	}
	return -1;
}

static void replace(struct crowd *crowd, uint64_t from, uint64_t to)
{
	int index = index_of(crowd, from);
	if (index >= 0)
		atomic_store_explicit(&crowd->keys[index], to, memory_order_relaxed);
}

void crowd_add(struct crowd *crowd, uint64_t key) { replace(crowd, 0, key); }

void crowd_remove(struct crowd *crowd, uint64_t key) { replace(crowd, key, 0); }

bool crowd_has(const struct crowd *crowd, uint64_t key) { return index_of(crowd, key) >= 0; }
