/* SPDX-License-Identifier: Apache-2.0 */
#include "server/shard/node_disk.h"

#include "base/blob.h"
#include "base/clock.h"
#include "base/fetch.h"
#include "replication/model/record.h"
#include "server/disk/diskkey.h"
#include "server/disk/fatal.h"
#include "storage/index_read.h"
#include "storage/keyspace.h"
#include "storage/packed_row.h"

enum {
	MISSES_MAX = 32, /* of node.read_misses */
	TRY_ONE_IN = 16,
	SPARES_MAX = 256,
	READS_SIZE_MIN = 1 << 20,  /* of node.reads_size, from which on reads wait while the account is full */
	RESUMED_MAX = 64,          /* reads with the threads while others are postponed */
	SPARE_SIZE_MAX = 64 << 10, /* a spare read keeps no larger buffer */
	HELD_SIZE_MIN =
		4096, /* a smaller record is copied: that takes less than to fetch it from another thread's cache */
};

_Static_assert((int)HELD_SIZE_MIN <= (int)PACKED_ROW_VALUE_MIN, "only a record that is held is packed");

/** What reads and scans share: their results count in the budget. */
struct disk_job {
	struct reader_job reader;
	struct node *node;
	struct ilink link; /* in one of the node's lists */
	bool is_postponed; /* a thread has given it back undone */
	size_t charged;    /* for its result */
};

struct node_read {
	struct disk_job job;
	uint64_t token;
	enum store_table table;
	struct buf key, value;
	bool look, found, unreadable;
	uint32_t took_us;
};

static bool is_backlogged(const struct node *n)
{
	return atomic_load_explicit(&n->reads_size, memory_order_relaxed) > READS_SIZE_MIN &&
	       budget_is_full(n->config.budget, /* size= */ 0);
}

/** On any thread, as soon as the SIZE of the result is known, so that the other threads stop. */
static void charge(struct disk_job *job, size_t size)
{
	if (size <= MEMORY_TRIFLE_SIZE && job->charged == 0)
		return;

	atomic_fetch_add(&job->node->reads_size, size - job->charged);
	budget_settle(job->node->config.budget, BUDGET_OPERATIONS, &job->charged, size);
}

static void pool(struct node *n, struct disk_job *job)
{
	n->reads_pooled++;
	if (!job->reader.brief) {
		reader_submit(n->config.reader, &job->reader);
		return;
	}
	reader_queue(n->config.reader, &job->reader);
	n->reads_queued = true;
}

static void pool_in_turn(struct node *n, struct disk_job *job)
{
	if (ilist_is_empty(&n->postponed))
		pool(n, job);
	else
		ilist_push_back(&n->postponed, &job->link);
}

/** A backlog consists of jobs that are yet to come back, so this is called again whenever it leaves some waiting. */
static void resume_postponed(struct node *n)
{
	while (!ilist_is_empty(&n->postponed) && n->reads_pooled < RESUMED_MAX && !is_backlogged(n))
		pool(n, container_of(ilist_pop_front(&n->postponed), struct disk_job, link));
}

/** JOB has come back from the pool. False if it is undone, and waits for its turn again. */
static bool unpool(struct disk_job *job)
{
	struct node *n = job->node;
	KV_ASSERT(n->reads_pooled > 0);
	n->reads_pooled--;
	if (!job->is_postponed)
		return true;

	/* It is older than those that were postponed on arrival. */
	ilist_push_front(&n->postponed, &job->link);
	resume_postponed(n);
	return false;
}

/** The core has had the result of JOB. */
static void refund(struct disk_job *job)
{
	charge(job, 0);
	resume_postponed(job->node);
}

static bool is_answer(enum kv_status status) { return status == KV_OK || status == KV_NOT_FOUND; }

static void unpack(struct node_read *read)
{
	charge(&read->job, packed_row_full_size(buf_slice(&read->value)));
	if (read->table == STORE_DATA)
		packed_row_unpack(&read->value);
}

static void read_work(struct reader_job *job)
{
	struct node_read *read = container_of(job, struct node_read, job.reader);
	struct store *store = read->job.node->config.store;
	struct slice key = buf_slice(&read->key);

	read->job.is_postponed = is_backlogged(read->job.node);
	if (read->job.is_postponed)
		return;

	usec_t began_us = clock_mono_us();
	enum kv_status status = read->look
					? store_look(store, read->table, key, &read->value)
					: store_get(store, read->table, key, /* cache_only: */ false, &read->value);
	read->took_us = (uint32_t)MIN(clock_mono_us() - began_us + 1, (usec_t)UINT32_MAX);
	read->unreadable = !is_answer(status);
	if (read->unreadable && !read->look)
		fatal_store("read.failed", status);
	read->found = status == KV_OK;
	unpack(read);
}

static void read_free(struct node_read *read)
{
	charge(&read->job, 0);
	buf_release(&read->key);
	buf_release(&read->value);
	free(read);
}

static struct node_event read_event(const struct node_read *read)
{
	return (struct node_event){
		.kind = EV_READ_DONE,
		.read = {.token = read->token,
			 .found = read->found,
			 .unreadable = read->unreadable,
			 .took_us = read->took_us,
			 .value = buf_slice(&read->value)},
	};
}

static void read_done(struct loop_item *item, bool live)
{
	struct node_read *read = container_of(item, struct node_read, job.reader.done);
	if (!live) {
		read_free(read);
		return;
	}

	if (!unpool(&read->job))
		return;

	struct node *n = read->job.node;
	struct node_event event = read_event(read);
	node_step(n, &event);
	node_disk_recycle(n, read);
}

static struct node_read *read_new(struct node *n)
{
	struct ilink *link = ilist_pop_front(&n->spare);
	if (link) {
		n->spare_count--;
		return container_of(link, struct node_read, job.link);
	}
	struct node_read *read = xcalloc(1, sizeof *read);
	read->job.node = n;
	read->job.reader = (struct reader_job){
		.done.run = read_done, .owner = n->config.loop, .work = read_work, .brief = true};
	return read;
}

/** As store_get from memory only. A miss costs half a read, so while most reads miss, only a sample is tried. */
static enum kv_status try_memory(struct node *n, struct node_read *read)
{
	if (n->read_misses > MISSES_MAX / 2 && ++n->read_skips < TRY_ONE_IN)
		return KV_AGAIN;
	n->read_skips = 0;
	enum kv_status status = store_get(n->config.store, read->table, buf_slice(&read->key),
					  /* cache_only: */ true, &read->value);
	if (status == KV_AGAIN)
		n->read_misses += n->read_misses < MISSES_MAX;
	else
		n->read_misses -= n->read_misses > 0;

	/* Decompressing this much would hold up the loop. */
	struct slice row = buf_slice(&read->value);
	if (packed_row_is(row) && packed_row_full_size(row) > PACKER_LOOP_SIZE_MAX) {
		buf_clear(&read->value);
		return KV_AGAIN;
	}

	unpack(read);
	return status;
}

void node_disk_read(struct node *n, uint64_t token, const struct disk_key *key, bool look)
{
	struct node_read *read = read_new(n);
	read->token = token;
	read->table = diskkey_table(key->table);
	buf_clear(&read->key);
	buf_clear(&read->value);
	diskkey_encode(&read->key, key);
	read->look = look;
	read->unreadable = false;
	read->took_us = 0;
	if (look) {
		pool(n, &read->job);
		return;
	}
	enum kv_status status = is_backlogged(n) ? KV_AGAIN : try_memory(n, read);
	if (status == KV_AGAIN) {
		striped_count(&n->config.stats->reads_pooled, 1);
		pool_in_turn(n, &read->job);
		return;
	}
	if (!is_answer(status))
		fatal_store("read.failed", status);
	striped_count(&n->config.stats->reads_cached, 1);
	read->found = status == KV_OK;
	ilist_push_back(&n->ready, &read->job.link);
}

struct node_read *node_disk_next_ready(struct node *n, struct node_event *ret)
{
	struct ilink *link = ilist_pop_front(&n->ready);
	if (!link)
		return NULL;
	struct node_read *read = container_of(link, struct node_read, job.link);
	*ret = read_event(read);
	return read;
}

void node_disk_recycle(struct node *n, struct node_read *read)
{
	refund(&read->job);

	if (n->spare_count == SPARES_MAX) {
		read_free(read);
		return;
	}
	if (read->value.capacity > SPARE_SIZE_MAX)
		buf_release(&read->value);
	ilist_push_front(&n->spare, &read->job.link);
	n->spare_count++;
}

struct node_write {
	struct commit_write write;
	struct node *node;
	uint64_t token;
	struct blob *held;       /* what one of the values lies in; NULL: all follow OPS */
	struct packing *packing; /* of that value; or NULL */
	struct store_op ops[];   /* and their keys and values */
};

static void submit_scans(struct node *n);

static void write_done(struct loop_item *item, bool live)
{
	struct node_write *w = container_of(item, struct node_write, write.done);
	if (live && !w->write.followed) { /* the event tells of all before it, too */
		w->node->write_done = w->token;
		submit_scans(w->node);
		struct node_event event = {.kind = EV_WRITE_DONE,
					   .write = {.token = w->token, .began_us = w->write.began_us}};
		node_step(w->node, &event);
	}
	packing_unref(w->packing);
	blob_unref(w->held);
	free(w);
}

/** The commit thread has used that memory last, and filling it would stall. So the room for the next write is fetched early. */
static struct node_write *write_room(struct node *n, size_t size)
{
	if (size > COMMIT_SMALL_WRITE_SIZE)
		return xmalloc(size);
	struct node_write *w = n->next_write ? n->next_write : xmalloc(size);
	n->next_write = xmalloc(COMMIT_SMALL_WRITE_SIZE);
	fetch(n->next_write, COMMIT_SMALL_WRITE_SIZE);
	return w;
}

/** One allocation, for OP_COUNT operations and SIZE bytes; RET_BYTES is for them: it never grows, nor is it released. */
static struct node_write *write_new(struct node *n, uint64_t token, size_t op_count, size_t size,
				    struct buf *ret_bytes)
{
	struct node_write *w = write_room(n, sizeof *w + op_count * sizeof w->ops[0] + size);
	w->write = (struct commit_write){
		.done.run = write_done, .owner = n->config.loop, .ops = w->ops, .count = op_count};
	w->node = n;
	w->held = NULL;
	w->packing = NULL;
	w->token = n->write_issued = token;
	*ret_bytes = (struct buf){.data = (uint8_t *)(w->ops + op_count), .capacity = size};
	return w;
}

/** A write of a large record, which is not copied; one at most: COUNT if there is none. */
static uint32_t find_held(const struct disk_put *puts, uint32_t count)
{
	uint32_t i = 0;
	while (i < count && !(puts[i].value.size >= HELD_SIZE_MIN && blob_has(puts[i].value_in, puts[i].value)))
		i++;
	return i;
}

void node_disk_write(struct node *n, const struct action *write)
{
	KV_ASSERT(write->kind == ACT_WRITE && write->write.count > 0);
	const struct disk_put *puts = write->write.puts;
	uint32_t count = write->write.count, held = find_held(puts, count);
	size_t size = 0;
	for (uint32_t i = 0; i < count; i++)
		size += DISKKEY_PREFIX_MAX + puts[i].key.key.size +
			(puts[i].remove || i == held ? 0 : puts[i].value.size);
	struct buf bytes;
	struct node_write *w = write_new(n, write->write.token, count, size, &bytes);
	for (uint32_t i = 0; i < count; i++) {
		size_t start = bytes.size;
		diskkey_encode(&bytes, &puts[i].key);
		size_t end = bytes.size;
		if (!puts[i].remove && i != held)
			buf_append_slice(&bytes, puts[i].value);
		w->ops[i] = (struct store_op){.table = diskkey_table(puts[i].key.table),
					      .remove = puts[i].remove,
					      .key = slice_of(bytes.data + start, end - start),
					      .value = slice_of(bytes.data + end, bytes.size - end)};
	}
	if (held < count) {
		w->held = blob_ref(puts[held].value_in);
		w->ops[held].value = puts[held].value;

		const struct commit_stats *stats = commit_stats(n->config.commit);
		bool disk_tight = atomic_load_explicit(&stats->room_tight, memory_order_relaxed);
		if (packer_wants(&n->packer, &puts[held], disk_tight, clock_mono_us()))
			w->packing = packer_pack(&n->packer, &w->write, &w->ops[held]);
	}
	KV_ASSERT(bytes.data == (uint8_t *)(w->ops + count));
	w->write.lane = n->lane;
	w->write.may_wait = write->write.may_wait;
	n->write_awaited |= commit_queue(n->config.commit, &w->write);
}

void node_disk_drop(struct node *n, const struct action *drop)
{
	struct buf bytes;
	struct node_write *w = write_new(n, drop->drop.token, DISKKEY_DROPS_MAX, DISKKEY_DROP_SIZE_MAX, &bytes);
	w->write.count = diskkey_drop(drop, &bytes, w->ops);
	KV_ASSERT(bytes.data == (uint8_t *)(w->ops + DISKKEY_DROPS_MAX));
	w->write.drops = true;
	commit_submit(n->config.commit, &w->write);
}

struct row_sizes {
	uint32_t key, value, left_out;
};

struct node_scan {
	struct disk_job job;
	uint64_t after_write;        /* it shows this write and all before it */
	struct commit_write barrier; /* instead, for the index: it shows the writes of all shards so far */
	uint64_t token;
	enum disk_table table;
	enum chore chore;
	uint32_t rows_max, bytes_max;
	struct buf first, end;
	struct row_filter filter;
	bool reverse, keys_only, heads, keeps_collections;
	struct buf partitions;
	struct buf bytes;        /* keys and values of the rows, one after the other */
	struct row_sizes *sizes; /* of each row */
	struct disk_row *rows;
	uint32_t count;
	bool done;
};

static void scan_free(struct node_scan *scan)
{
	charge(&scan->job, 0);
	buf_release(&scan->first);
	buf_release(&scan->end);
	buf_release(&scan->filter.bytes);
	buf_release(&scan->partitions);
	buf_release(&scan->bytes);
	free(scan->sizes);
	free(scan->rows);
	free(scan);
}

/** Appends the record of the data row STORED. Returns the size of its value if that is left out. */
static uint32_t append_record(struct node_scan *scan, struct slice stored)
{
	struct slice head;
	if (!scan->heads || !packed_row_head(stored, &head) || head.size < RECORD_HEADER_SIZE ||
	    (scan->keeps_collections && record_head_type(head) != VALUE_STRING)) {
		packed_row_append_record(stored, &scan->bytes);
		return 0;
	}

	record_seal_head(memcpy(buf_extend(&scan->bytes, head.size), head.data, head.size), head.size);
	return (uint32_t)(packed_row_full_size(stored) - head.size);
}

static void scan_take(void *owner, const struct store_row *row)
{
	struct node_scan *scan = owner;
	KV_ASSERT(scan->count < scan->rows_max);
	struct row_sizes *sizes = &scan->sizes[scan->count++];
	*sizes = (struct row_sizes){.key = (uint32_t)row->key.size};
	buf_append_slice(&scan->bytes, row->key);

	size_t start = scan->bytes.size;
	if (scan->table == DISK_DATA)
		sizes->left_out = append_record(scan, row->value);
	else
		buf_append_slice(&scan->bytes, row->value);
	sizes->value = (uint32_t)(scan->bytes.size - start);
}

/** On a thread. Background work has its own pace (chores.h), so only the scans that somebody waits for are postponed. */
static bool postpones(struct node_scan *scan)
{
	scan->job.is_postponed = scan->chore == CHORE_NONE && is_backlogged(scan->job.node);
	return scan->job.is_postponed;
}

static void end_work(struct node_scan *scan, enum kv_status status)
{
	if (status != KV_OK)
		fatal_store("scan.failed", status);
	charge(&scan->job, scan->bytes.size);
}

static void index_work(struct reader_job *job)
{
	struct node_scan *scan = container_of(job, struct node_scan, job.reader);
	if (postpones(scan))
		return;

	const struct index_read query = {.first = buf_slice(&scan->first),
					 .end = buf_slice(&scan->end),
					 .reverse = scan->reverse,
					 .keys_only = scan->keys_only,
					 .partitions = buf_slice(&scan->partitions),
					 .rows_max = scan->rows_max,
					 .bytes_max = scan->bytes_max};
	enum kv_status status = index_read(scan->job.node->config.store, &query, scan_take, scan, &scan->done);
	end_work(scan, status);
}

static void scan_work(struct reader_job *job)
{
	struct node_scan *scan = container_of(job, struct node_scan, job.reader);
	if (postpones(scan))
		return;

	const struct row_read query = {.table = diskkey_table(scan->table),
				       .first = buf_slice(&scan->first),
				       .end = buf_slice(&scan->end),
				       .filter = &scan->filter,
				       .rows_max = scan->rows_max,
				       .bytes_max = scan->bytes_max};
	enum kv_status status = row_read(scan->job.node->config.store, &query, scan_take, scan, &scan->done);
	end_work(scan, status);
}

/** Points the rows into the bytes. A key of another shape than its table's is damage. */
static void scan_resolve(struct node_scan *scan)
{
	scan->rows = xcalloc(scan->count + 1, sizeof *scan->rows);
	const uint8_t *at = scan->bytes.data;
	for (uint32_t i = 0; i < scan->count; i++) {
		struct slice key = slice_of(at, scan->sizes[i].key);
		if (!diskkey_decode(scan->table, key, &scan->rows[i].key))
			fatal_store("scan.failed", KV_CORRUPT);
		at += key.size;
		scan->rows[i].value = slice_of(at, scan->sizes[i].value);
		scan->rows[i].left_out = scan->sizes[i].left_out;
		at += scan->sizes[i].value;
	}
}

static void scan_done(struct loop_item *item, bool live)
{
	struct node_scan *scan = container_of(item, struct node_scan, job.reader.done);
	if (!live) {
		scan_free(scan);
		return;
	}
	if (scan->chore == CHORE_NONE && !unpool(&scan->job))
		return;

	scan_resolve(scan);
	struct node_event event = {
		.kind = EV_SCAN_DONE,
		.scan = {.token = scan->token, .count = scan->count, .rows = scan->rows, .done = scan->done},
	};
	node_step(scan->job.node, &event);
	refund(&scan->job);
	scan_free(scan);
}

static void submit_scan(struct node_scan *scan)
{
	_Static_assert((int)CHORE_COUNT <= (int)CHORE_KINDS_MAX, "each kind has a queue");
	if (scan->chore == CHORE_NONE)
		pool_in_turn(scan->job.node, &scan->job);
	else
		chores_submit(scan->job.node->config.chores, scan->chore, &scan->job.reader);
}

/** Those that have waited long enough. */
static void submit_scans(struct node *n)
{
	struct ilink *link;
	while ((link = ilist_first(&n->scans))) {
		struct node_scan *scan = container_of(link, struct node_scan, job.link);
		if (scan->after_write > n->write_done)
			return;
		ilist_remove(link);
		submit_scan(scan);
	}
}

static void submit_index_scan(struct loop_item *item, bool live)
{
	struct node_scan *scan = container_of(item, struct node_scan, barrier.done);
	if (live)
		submit_scan(scan);
	else
		scan_free(scan);
}

void node_disk_scan(struct node *n, uint64_t token, const struct disk_scan *asked)
{
	KV_ASSERT(asked->rows_max > 0);
	struct node_scan *scan = xcalloc(1, sizeof *scan);
	scan->job.reader = (struct reader_job){.done.run = scan_done, .owner = n->config.loop, .work = scan_work};
	scan->job.node = n;
	scan->token = token;
	scan->table = asked->table;
	scan->chore = asked->chore;
	scan->heads = asked->heads;
	scan->keeps_collections = asked->keeps_collections;
	scan->rows_max = asked->rows_max;
	scan->bytes_max = asked->bytes_max;
	scan->sizes = xmalloc(asked->rows_max * sizeof *scan->sizes); /* most scans use few, so none is cleared */
	diskkey_range(asked, &scan->first, &scan->end);
	scan->filter = diskkey_filter(&asked->filter);
	if (asked->table == DISK_INDEX) {
		scan->job.reader.work = index_work;
		scan->table = DISK_DATA;
		scan->keys_only = asked->index.keys_only;
		scan->reverse = asked->index.reverse;
		buf_append_slice(&scan->partitions, asked->index.partitions);
		/* A write without fsync is acknowledged before it reaches the store. */
		scan->barrier = (struct commit_write){.done.run = submit_index_scan, .owner = n->config.loop};
		if (!commit_queue_barrier(n->config.commit, &scan->barrier))
			submit_scan(scan);
		return;
	}
	scan->after_write = n->write_issued;
	ilist_push_back(&n->scans, &scan->job.link);
	if (scan->after_write > n->write_done)
		commit_hurry(n->config.commit);
	submit_scans(n);
}

void node_disk_release(struct node *n)
{
	KV_ASSERT(ilist_is_empty(&n->ready));
	free(n->next_write);
	for (struct ilink *link; (link = ilist_pop_front(&n->spare));)
		read_free(container_of(link, struct node_read, job.link));
	for (struct ilink *link; (link = ilist_pop_front(&n->postponed));) {
		struct loop_item *done = &container_of(link, struct disk_job, link)->reader.done;
		done->run(done, /* live= */ false);
	}
	for (struct ilink *link; (link = ilist_pop_front(&n->scans));)
		scan_free(container_of(link, struct node_scan, job.link));
}
