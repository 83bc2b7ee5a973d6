/* SPDX-License-Identifier: Apache-2.0 */
#include "server/redis/shared/resp_cursors.h"

#include <pthread.h>

#include "base/rng.h"
#include "server/redis/syntax/resp_limits.h"

#define RESP_CURSORS 1024u /* SCANs with a prefix whose position a node remembers */

/* A cursor lies in [SAVED, 2 * SAVED), and its remainder by RESP_CURSORS is the index of its slot. */
#define SAVED (UINT64_C(1) << 52)

_Static_assert(SAVED % RESP_CURSORS == 0, "the low bits of a cursor are its slot");

struct position {
	uint64_t cursor; /* 0: unused */
	struct buf key;
};

struct iteration {
	uint64_t scope;
	uint64_t used; /* `saves` at its last save */
	struct position positions[2];
};

struct resp_cursors {
	pthread_mutex_t mutex;
	struct rng rng;
	uint64_t saves;
	struct iteration slots[RESP_CURSORS];
};

struct resp_cursors *resp_cursors_new(void)
{
	struct resp_cursors *cursors = xcalloc(1, sizeof *cursors);
	pthread_mutex_init(&cursors->mutex, NULL);
	rng_init(&cursors->rng, rng_entropy());
	return cursors;
}

void resp_cursors_free(struct resp_cursors *cursors)
{
	for (size_t i = 0; i < RESP_CURSORS; i++) {
		buf_release(&cursors->slots[i].positions[0].key);
		buf_release(&cursors->slots[i].positions[1].key);
	}
	pthread_mutex_destroy(&cursors->mutex);
	free(cursors);
}

bool resp_cursor_is_saved(uint64_t cursor) { return cursor / SAVED == 1; }

static const struct position *position_of(const struct resp_cursors *cursors, uint64_t cursor, uint64_t scope)
{
	const struct iteration *slot = &cursors->slots[cursor % RESP_CURSORS];
	const struct position *position = &slot->positions[slot->positions[1].cursor == cursor];
	return cursor != 0 && position->cursor == cursor && slot->scope == scope ? position : NULL;
}

static size_t take_oldest_slot(struct resp_cursors *cursors, uint64_t scope)
{
	size_t oldest = 0;
	for (size_t i = 1; i < RESP_CURSORS; i++) {
		if (cursors->slots[i].used < cursors->slots[oldest].used)
			oldest = i;
	}
	struct iteration *slot = &cursors->slots[oldest];
	slot->scope = scope;
	slot->positions[0].cursor = slot->positions[1].cursor = 0;
	return oldest;
}

uint64_t resp_cursors_save(struct resp_cursors *cursors, uint64_t previous, uint64_t scope, struct slice key)
{
	KV_ASSERT(key.size > 0);
	pthread_mutex_lock(&cursors->mutex);
	const struct position *before = position_of(cursors, previous, scope);
	size_t index = before ? previous % RESP_CURSORS : take_oldest_slot(cursors, scope);
	struct iteration *slot = &cursors->slots[index];
	struct position *next = &slot->positions[before == &slot->positions[0]];
	uint64_t cursor = SAVED + rng_below(&cursors->rng, SAVED / RESP_CURSORS) * RESP_CURSORS + index;
	slot->used = ++cursors->saves;
	next->cursor = cursor;
	buf_clear(&next->key);
	buf_append_slice(&next->key, key);
	pthread_mutex_unlock(&cursors->mutex);
	return cursor;
}

bool resp_cursors_find(struct resp_cursors *cursors, uint64_t cursor, uint64_t scope, struct buf *out)
{
	pthread_mutex_lock(&cursors->mutex);
	const struct position *position = position_of(cursors, cursor, scope);
	if (position)
		buf_append_slice(out, buf_slice(&position->key));
	pthread_mutex_unlock(&cursors->mutex);
	return position != NULL;
}
