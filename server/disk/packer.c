/* SPDX-License-Identifier: Apache-2.0 */
#include "server/disk/packer.h"

#include "base/hash.h"
#include "replication/model/record.h"
#include "schema/stored.h"
#include "storage/packed_row.h"

_Static_assert(PACKED_ROW_VALUE_MAX == VALUE_SIZE_MAX, "a damaged row cannot ask for more than a record takes");

struct packing {
	struct reader_job job;
	struct store_op *op; /* not to be touched once `ready` is posted */
	struct buf row;
	sem_t ready;
	unsigned references; /* of the write and the job, which come back in any order */
};

/** Notes a write of KEY. True if the last one was a moment ago. */
static bool is_hot(struct packer *p, const struct disk_key *key, usec_t now_us)
{
	uint64_t hash = hash64_seeded(key->key, key->bucket);
	struct packer_recent *recent = &p->recent[hash % PACKER_RECENT_KEYS];
	bool hot = recent->hash == hash && now_us < recent->written_us + PACKER_HOT_US;
	*recent = (struct packer_recent){.hash = hash, .written_us = now_us};
	return hot;
}

bool packer_wants(struct packer *p, const struct disk_put *put, bool disk_tight, usec_t now_us)
{
	if (!p->pool || put->remove || put->key.table != DISK_DATA)
		return false;

	/* A transaction's record is soon replaced, and so are the pages of a collection. */
	if (stored_kind_of_key(put->key.bucket, put->key.key) != STORED_KEY)
		return false;

	/* So is a lock. Scans without values also need its intent, which follows the value. */
	struct record rec;
	record_reread(put->value, /* left_out= */ 0, &rec);
	if (rec.intent)
		return false;

	/* Each command on a collection rewrites its root. */
	if (rec.type != VALUE_STRING)
		return false;

	/* The next write will probably replace this row too. */
	if (is_hot(p, &put->key, now_us) && !disk_tight)
		return false;

	return packed_row_is_promising(rec.value);
}

static void pack(struct packing *packing)
{
	struct slice record = packing->op->value;
	if (packed_row_pack(record, record_value_size(record), &packing->row))
		packing->op->value = buf_slice(&packing->row);
}

static void pack_in_pool(struct reader_job *job)
{
	struct packing *packing = container_of(job, struct packing, job);
	pack(packing);
	sem_post(&packing->ready);
}

static void job_done(struct loop_item *item, bool live)
{
	packing_unref(container_of(item, struct packing, job.done));
}

struct packing *packer_pack(const struct packer *p, struct commit_write *write, struct store_op *op)
{
	KV_ASSERT(p->pool && !write->ready);
	struct packing *packing = xmalloc(sizeof *packing);
	*packing = (struct packing){.op = op, .references = 1};
	sem_init(&packing->ready, 0, 0);
	if (op->value.size <= PACKER_LOOP_SIZE_MAX) {
		pack(packing);
		return packing;
	}

	write->ready = &packing->ready;
	packing->references++;
	packing->job = (struct reader_job){.done.run = job_done, .owner = write->owner, .work = pack_in_pool};
	reader_submit(p->pool, &packing->job);
	return packing;
}

void packing_unref(struct packing *packing)
{
	if (!packing || --packing->references > 0)
		return;

	sem_destroy(&packing->ready);
	buf_release(&packing->row);
	free(packing);
}
