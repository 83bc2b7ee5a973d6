/* SPDX-License-Identifier: Apache-2.0 */
#include "storage/rocks_pace.h"

#include <stdatomic.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/base.h"
#include "base/clock.h"
#include "storage/rocks_census.h"
#include "storage/throttle_policy.h"

enum {
	PIECE_SIZE = 64 << 10, /* bytes of keys and values */
	REST_TIMES = 2,        /* as long as the piece took */
	REST_MAX_US = 20 * 1000,
	NO_REST_TIMES = 2, /* the files that are compacted together */
};

_Static_assert(NO_REST_TIMES < (int)THROTTLE_FROM, "compactions have all they need before writes are slowed down");

usec_t rocks_pace_rest_us(usec_t took_us, unsigned files, unsigned compacted)
{
	KV_ASSERT(compacted > 0);
	unsigned no_rest = NO_REST_TIMES * compacted;
	if (files >= no_rest)
		return 0;
	usec_t rest_us = REST_TIMES * MIN(took_us, (usec_t)REST_MAX_US);
	if (files > compacted)
		rest_us = rest_us * (no_rest - files) / (no_rest - compacted);
	return MIN(rest_us, (usec_t)REST_MAX_US);
}

/** RocksDB's filter: says "keep", and is where the thread can rest without holding anything. */
static unsigned char keep(void *state, int level, const char *key, size_t key_size, const char *value,
			  size_t value_size, char **new_value, size_t *new_value_size, unsigned char *value_changed)
{
	(void)level, (void)key, (void)value, (void)new_value, (void)new_value_size, (void)value_changed;
	static _Thread_local size_t bytes;
	static _Thread_local usec_t since_us;
	bytes += key_size + value_size;
	if (bytes < PIECE_SIZE)
		return 0;
	bytes = 0;
	struct rocks_pace *p = state;
	rocksdb_t *db = atomic_load(&p->db);
	if (!db)
		return 0; /* still opening: the other fields are not set, and no request needs room yet */
	usec_t rest_us = rocks_pace_rest_us(clock_mono_us() - since_us, rocks_first_files(db, p->table),
					    atomic_load(&p->compacted));
	if (rest_us > 0 && !atomic_load(&p->hurried) && clock_mono_us() >= atomic_load(&p->hurried_until_us))
		usleep((useconds_t)rest_us);
	since_us = clock_mono_us();
	return 0;
}

static void no_destructor(void *state) { (void)state; }

static const char *name(void *state)
{
	(void)state;
	return "kvd.pace";
}

void rocks_pace_init(struct rocks_pace *p)
{
	*p = (struct rocks_pace){.filter = rocksdb_compactionfilter_create(p, no_destructor, keep, name)};
	KV_ASSERT(p->filter);
}

void rocks_pace_start(struct rocks_pace *p, rocksdb_t *db, rocksdb_column_family_handle_t *table,
		      unsigned compacted)
{
	KV_ASSERT(!atomic_load(&p->db));
	p->table = table;
	atomic_store(&p->compacted, compacted);
	atomic_store(&p->db, db);
}

void rocks_pace_release(struct rocks_pace *p) { rocksdb_compactionfilter_destroy(p->filter); }
