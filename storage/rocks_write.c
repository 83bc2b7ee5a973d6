/* SPDX-License-Identifier: Apache-2.0 */
#include "storage/rocks_write.h"

#include <errno.h>
#include <sched.h>
#include <semaphore.h>
#include <stdatomic.h>

#include "base/fetch.h"

enum {
	BATCH_KEPT_MAX = 1 << 20, /* bytes of a batch whose memory the next one has */
	BATCH_FETCHED = 8 << 10,  /* bytes of that memory, which the last sync has let grow cold */
	VALUE_FETCHED = 256,      /* bytes of a value; the processor finds the rest by itself */
};

/** What one thread needs to write. */
struct rocks_writer {
	struct store_rocks *r;
	rocksdb_writebatch_t *batch; /* empty between writes; or NULL */
	struct cipher_lease *lease;  /* NULL: the store is not encrypted */
	struct buf sealed;           /* scratch */
	struct store_part part;      /* what to write next */
	bool has_thread;             /* which writes after GO and posts DONE; an empty part ends it */
	pthread_t thread;
	sem_t go, done;
};

/** All writes so far are durable unless one has failed. The mark says so before any of them is acknowledged. */
static enum kv_status mark_synced(struct store_rocks *r)
{
	if (store_rocks_failed(r) != KV_OK)
		return store_rocks_failed(r);
	if (sync_file_advance(&r->sync_file, rocksdb_get_latest_sequence_number(r->db)))
		return KV_OK;
	return store_rocks_fail(r, "write of " SYNC_POINT_FILE, xstrdup(strerror(errno)));
}

static void batch_add(struct rocks_writer *w, const struct store_op *op)
{
	KV_ASSERT(op->table < STORE_TABLE_COUNT);
	KV_ASSERT(op->key.size > 0);
	const char *key = (const char *)op->key.data;
	if (op->remove) {
		rocksdb_writebatch_delete_cf(w->batch, w->r->tables[op->table], key, op->key.size);
		return;
	}
	struct slice value = op->value;
	if (w->r->cipher) {
		buf_clear(&w->sealed);
		cipher_lease_seal(w->lease, (uint8_t)op->table, op->key, value, &w->sealed);
		value = buf_slice(&w->sealed);
	}
	rocksdb_writebatch_put_cf(w->batch, w->r->tables[op->table], key, op->key.size,
				  value.size > 0 ? (const char *)value.data : "", value.size);
}

/** An error fails the store and is never retried: the kernel forgets pages whose sync failed. */
static void batch_write(struct store_rocks *r, rocksdb_writebatch_t *batch, bool sync)
{
	char *message = NULL;
	rocksdb_write(r->db, sync ? r->write_synced : r->write_unsynced, batch, &message);
	if (message)
		(void)store_rocks_fail(r, "write", message);
}

/** Counts the records of the part. True if it has the store's first packed row. */
static bool count_savings(struct rocks_writer *w)
{
	struct store_rocks *r = w->r;
	struct rocks_savings sum = {0};
	for (size_t i = 0; i < w->part.count; i++) {
		const struct store_op *op = &w->part.ops[i];
		if (op->table == STORE_DATA && !op->remove)
			rocks_savings_add(r, (struct store_row){op->key, op->value}, &sum);
	}
	atomic_fetch_add(&r->written_full_size, sum.full_size);
	if (sum.saved_size == 0)
		return false;

	atomic_fetch_add(&r->written_saved_size, sum.saved_size);
	return !atomic_load(&r->has_packed_rows);
}

static void write_part(struct rocks_writer *w, bool sync)
{
	const struct store_op *ops = w->part.ops;
	rocks_stop_counting();
	if (!w->batch)
		w->batch = rocksdb_writebatch_create();
	KV_ASSERT(rocksdb_writebatch_count(w->batch) == 0);
	size_t size;
	fetch(rocksdb_writebatch_data(w->batch, &size), MIN(w->part.count * VALUE_FETCHED, (size_t)BATCH_FETCHED));
	for (size_t i = 0; i < w->part.count; i++) /* another thread has made them */
		fetch(ops[i].value.data, MIN(ops[i].value.size, (size_t)VALUE_FETCHED));
	for (size_t i = 0; i < w->part.count; i++)
		batch_add(w, &ops[i]);

	bool has_first_packed = count_savings(w);
	if (has_first_packed)
		rocksdb_writebatch_put_cf(w->batch, w->r->probe, ROCKS_PACKED_KEY, strlen(ROCKS_PACKED_KEY), "", 0);
	batch_write(w->r, w->batch, sync);
	if (has_first_packed)
		atomic_store(&w->r->has_packed_rows, true);

	rocksdb_writebatch_data(w->batch, &size);
	if (size > BATCH_KEPT_MAX) {
		rocksdb_writebatch_destroy(TAKE_PTR(w->batch));
		buf_release(&w->sealed);
	} else {
		rocksdb_writebatch_clear(w->batch);
	}
}

/** Gives PART, and the nonces for it, to writer INDEX, which is idle. Writer 0 is the calling thread's. */
static struct rocks_writer *assign(struct store_rocks *r, size_t index, struct store_part part)
{
	KV_ASSERT(index < ARRAY_SIZE(r->writers));
	if (!r->writers[index]) {
		r->writers[index] = xcalloc(1, sizeof(struct rocks_writer));
		r->writers[index]->r = r;
	}
	struct rocks_writer *w = r->writers[index];
	w->part = part;
	atomic_fetch_add_explicit(&r->ops, part.count, memory_order_relaxed);
	if (r->cipher) {
		uint64_t bytes = 0;
		for (size_t i = 0; i < part.count; i++)
			bytes += part.ops[i].remove ? 0 : part.ops[i].value.size;
		cipher_lease(r->cipher, part.count, bytes, &w->lease);
	}
	return w;
}

static void wait_for(sem_t *semaphore)
{
	while (sem_wait(semaphore) != 0)
		KV_ASSERT(errno == EINTR);
}

static void *writer_main(void *data)
{
	struct rocks_writer *w = data;
	/* Waking a writer must not preempt the caller, which is on its way into the write queue. */
	if (sched_getscheduler(0) == SCHED_OTHER)
		(void)sched_setscheduler(0, SCHED_BATCH, &(struct sched_param){0});
	for (wait_for(&w->go); w->part.count > 0; wait_for(&w->go)) {
		write_part(w, /* sync= */ true);
		sem_post(&w->done);
	}
	return NULL;
}

static void start_thread(struct rocks_writer *w)
{
	sem_init(&w->go, 0, 0);
	sem_init(&w->done, 0, 0);
	int failed = pthread_create(&w->thread, NULL, writer_main, w);
	KV_ASSERT(failed == 0);
	pthread_setname_np(w->thread, "kvd-writer");
	w->has_thread = true;
}

/** Returns when R may take the COUNT PARTS, which make one batch. */
static void make_way(struct store_rocks *r, const struct store_part *parts, size_t count)
{
	uint64_t size = 0;
	struct merge_window records = {0};
	for (const struct store_part *part = parts; part < parts + count; part++) {
		for (size_t i = 0; i < part->count; i++) {
			const struct store_op *op = &part->ops[i];
			uint64_t row_size = op->key.size + (op->remove ? 0 : op->value.size);
			size += row_size;
			if (op->table != STORE_DATA)
				continue;

			records.size += row_size;
			records.largest_row = MAX(records.largest_row, row_size);
		}
	}

	rocks_memtable_note(r, records);
	rocks_throttle_wait(r, size);
}

static void count_batches(struct store_rocks *r, uint64_t batches, bool sync)
{
	atomic_fetch_add_explicit(&r->batches, batches, memory_order_relaxed);
	atomic_fetch_add_explicit(&r->syncs, sync ? batches : 0, memory_order_relaxed);
}

enum kv_status rocks_write(struct store *s, const struct store_op *ops, size_t count, bool sync)
{
	struct store_rocks *r = store_rocks_of(s);
	if (store_rocks_failed(r) != KV_OK)
		return store_rocks_failed(r);
	make_way(r, &(struct store_part){ops, count}, 1);
	count_batches(r, 1, sync);
	char *message = NULL;
	if (count > 0)
		write_part(assign(r, 0, (struct store_part){ops, count}), sync);
	else if (sync)
		rocksdb_flush_wal(r->db, /* sync= */ 1, &message);
	if (message)
		return store_rocks_fail(r, "sync", message);
	return sync ? mark_synced(r) : store_rocks_failed(r);
}

enum kv_status rocks_write_parts(struct store *s, const struct store_part *parts, size_t count)
{
	struct store_rocks *r = store_rocks_of(s);
	KV_ASSERT(count > 0 && count <= STORE_PARTS_MAX);
	if (store_rocks_failed(r) != KV_OK)
		return store_rocks_failed(r);

	make_way(r, parts, count);

	count_batches(r, 2, /* sync= */ true); /* the empty one, and the parts together */
	struct rocks_writer *own = assign(r, 0, (struct store_part){0});
	for (size_t i = 1; i <= count; i++) {
		KV_ASSERT(parts[i - 1].count > 0);
		struct rocks_writer *w = assign(r, i, parts[i - 1]);
		if (!w->has_thread)
			start_thread(w);
	}
	for (size_t i = 1; i <= count; i++)
		sem_post(&r->writers[i]->go);
	write_part(own, /* sync= */ true);
	for (size_t i = 1; i <= count; i++)
		wait_for(&r->writers[i]->done);
	return mark_synced(r);
}

enum kv_status rocks_write_batch(struct store_rocks *r, rocksdb_writebatch_t *batch)
{
	batch_write(r, batch, /* sync= */ true);
	return mark_synced(r);
}

void rocks_write_release(struct store_rocks *r)
{
	for (size_t i = 0; i < ARRAY_SIZE(r->writers) && r->writers[i]; i++) {
		struct rocks_writer *w = TAKE_PTR(r->writers[i]);
		if (w->has_thread) {
			w->part.count = 0;
			sem_post(&w->go);
			pthread_join(w->thread, NULL);
			sem_destroy(&w->go);
			sem_destroy(&w->done);
		}
		if (w->batch)
			rocksdb_writebatch_destroy(w->batch);
		cipher_lease_free(w->lease);
		buf_release(&w->sealed);
		free(w);
	}
}
