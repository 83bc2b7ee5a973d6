/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/restore/restore_progress.h"

#include "base/bytes.h"
#include "base/clock.h"
#include "base/hash.h"
#include "base/rng.h"
#include "cli/ctl/rate_limit.h"
#include "cli/restore/restore_lease.h"
#include "cli/text/interrupt.h"

#define RECORD_EACH_US (2 * USEC_PER_SEC)

/** The record names keys of all buckets, so it is in one that only a grant on all buckets covers in practice. */
#define RECORD_BUCKET RESTORE_VERIFY_FIRST

/** Raise it whenever the record changes, or a source divides its keys in another way. */
enum { PIECES_LAYOUT = 2 };

/** The record has its generation, one of these for each piece, and the sample. */
enum piece_state { PIECE_OPEN = '0', PIECE_DONE = '1' };

static struct kv_options options_of(const struct ctl *ctl)
{
	struct kv_options options = KV_OPTIONS_INIT;
	options.bucket = RECORD_BUCKET;
	options.level = KV_LEVEL_STRONG;
	options.timeout_ms = ctl_timeout_ms(ctl);
	return options;
}

/** Adds the record, if there is one, to p->done. KV_REFUSED: the one that this run knew is gone. */
static enum kv_status load(struct restore_progress *p, struct ctl *ctl, struct kv_version *ret_version,
			   struct kv_error *err)
{
	CLEANUP(kv_item_release) struct kv_item item = {0};
	const struct kv_options options = options_of(ctl);
	enum kv_status status =
		RATE_LIMIT_RETRY(err, kv_get(ctl->client, &options, kv_slice_str(p->key), &item, err));
	if (status != KV_OK && status != KV_NOT_FOUND)
		return status;
	struct slice value = ctl_bytes(item.value);
	size_t head_size = sizeof p->generation + p->pieces;
	bool found = status == KV_OK && value.size >= head_size;
	uint64_t generation = found ? load_le64(value.data) : 0;
	if (p->generation != 0 && generation != p->generation) {
		*err = (struct kv_error){.status = KV_REFUSED,
					 .message = "another run has ended this restore or started it over"};
		return KV_REFUSED;
	}
	p->generation = generation;
	p->recorded |= found;
	*ret_version = status == KV_OK ? item.version : (struct kv_version){0};
	if (!found)
		return KV_OK;

	for (uint32_t i = 0; i < p->pieces; i++) {
		if (value.data[sizeof generation + i] == PIECE_DONE)
			p->done[i] = PIECE_DONE;
	}
	restore_sample_merge(&p->sample, slice_of(value.data + head_size, value.size - head_size));
	return KV_OK;
}

/** Replaces the record of that VERSION with p->done. */
static enum kv_status replace(struct restore_progress *p, struct ctl *ctl, const struct kv_version *version,
			      struct kv_error *err)
{
	CLEANUP(buf_release) struct buf value = BUF_INIT;
	struct kv_options options = options_of(ctl);
	options.ttl_ms = RESTORE_LEASE_TTL_MS;
	options.expected = version;
	uint64_t generation = p->generation;
	while (generation == 0)
		rng_entropy_bytes(&generation, sizeof generation);
	buf_append_le64(&value, generation);
	buf_append_str(&value, p->done);
	restore_sample_encode(&p->sample, p->sample_room, &value);
	p->recorded = true;
	enum kv_status status = RATE_LIMIT_RETRY(
		err, kv_put(ctl->client, &options, kv_slice_str(p->key), ctl_slice(buf_slice(&value)), NULL, err));
	if (status == KV_OK)
		p->generation = generation;
	return status;
}

static enum kv_status store(struct restore_progress *p, struct ctl *ctl, struct kv_error *err)
{
	struct kv_version version;
	enum kv_status status;
	for (;;) {
		status = load(p, ctl, &version, err);
		if (status == KV_OK)
			status = replace(p, ctl, &version, err);

		/* limits.value_size may be as low as 1 KiB. */
		if (status == KV_TOO_LARGE && p->sample_room > 0)
			p->sample_room /= 2;
		else if (status != KV_CONDITION_FAILED)
			return status;
	}
}

static void reset(struct restore_progress *p)
{
	memset(p->done, PIECE_OPEN, p->pieces);
	restore_sample_release(&p->sample);
	p->generation = 0;
	p->recorded = false;
}

static enum kv_status forget(struct restore_progress *p, struct ctl *ctl, struct kv_error *err)
{
	const struct kv_options options = options_of(ctl);
	reset(p);
	enum kv_status status =
		RATE_LIMIT_RETRY(err, kv_del(ctl->client, &options, kv_slice_str(p->key), NULL, err));
	return status == KV_NOT_FOUND ? KV_OK : status;
}

static uint32_t count_done(const struct restore_progress *p)
{
	uint32_t count = 0;
	for (uint32_t i = 0; i < p->pieces; i++)
		count += p->done[i] != PIECE_OPEN;
	return count;
}

/** Whoever repeats a complete restore, or has emptied a bucket since, wants all keys written. */
static enum kv_status load_if_valid(struct restore_progress *p, struct ctl *ctl, struct kv_error *err)
{
	struct kv_version version;
	enum kv_status status;
	do {
		status = load(p, ctl, &version, err);
		/* A share without pieces may just be late, since the others do not wait for it. */
		if (status == KV_OK && count_done(p) == p->pieces && ctl->args.share <= p->pieces) {
			p->repeats = true;
			reset(p);
			status = replace(p, ctl, &version, err);
		}
	} while (status == KV_CONDITION_FAILED);
	if (status != KV_OK)
		return status;

	uint32_t bucket = 0;
	status = restore_sample_check(&p->sample, ctl, &bucket, err);
	if (status != KV_NOT_FOUND)
		return status;
	ctl_say(ctl, "restored keys of bucket %u have been deleted, so the restore starts over", bucket);
	return forget(p, ctl, err);
}

int restore_progress_open(struct restore_progress *p, struct ctl *ctl, const struct restore_source *source,
			  bool enabled)
{
	const struct args *args = &ctl->args;
	CLEANUP(buf_release) struct buf name = BUF_INIT;
	struct kv_error err;
	KV_ASSERT(source->pieces > 0 && source->pieces <= BACKUP_PIECES_MAX);
	*p = (struct restore_progress){
		.pieces = source->pieces, .enabled = enabled, .sample_room = RESTORE_SAMPLE_SIZE_MAX};
	memset(p->done, PIECE_OPEN, p->pieces);
	buf_printf(&name, "%d %s %s %d %d", PIECES_LAYOUT, source->cluster, source->state, args->overwrite,
		   args->no_expiry);
	snprintf(p->key, sizeof p->key, "\xff" STAGING_KEY_INFIX "%016llx",
		 (unsigned long long)hash64_seeded(buf_slice(&name), source->variant));
	if (enabled && load_if_valid(p, ctl, &err) != KV_OK)
		return ctl_fail(ctl, NULL, &err);
	if (args->share > 1 && !p->recorded) {
		ctl_say(ctl,
			"share 1 has not prepared this cluster for these files and flags; start it first, and wait until it says so");
		return status_exit_code(KV_REFUSED);
	}
	for (uint32_t i = 0; i < p->pieces; i++) {
		bool is_own = args->shares == 0 || i % args->shares == args->share - 1;
		p->wanted[i] = is_own && p->done[i] == PIECE_OPEN ? BACKUP_PIECE_WANTED : BACKUP_PIECE_SKIPPED;
	}
	return 0;
}

void restore_progress_release(struct restore_progress *p) { restore_sample_release(&p->sample); }

int restore_progress_check(struct restore_progress *p, struct ctl *ctl, const struct restore_buckets *buckets)
{
	struct kv_error err;
	for (size_t i = 0; i < buckets->count && count_done(p) > 0; i++) {
		if (buckets->items[i].step == RESTORE_BUCKET_USE)
			continue;
		if (forget(p, ctl, &err) != KV_OK)
			return ctl_fail(ctl, NULL, &err);
		ctl_say(ctl,
			"a bucket was dropped since this restore began, so it has to start over; run it again");
		return status_exit_code(KV_REFUSED);
	}
	return 0;
}

int restore_progress_begin(struct restore_progress *p, struct ctl *ctl)
{
	struct kv_error err;
	p->due_us = clock_mono_us() + RECORD_EACH_US;
	if (p->repeats && ctl->args.shares > 0)
		ctl_say(ctl, "this restore was complete, so it starts over");
	if (count_done(p) > 0)
		ctl_say(ctl, "continuing: %u of %u pieces are restored already", count_done(p), p->pieces);
	if (ctl->args.share != 1)
		return 0;
	if (store(p, ctl, &err) != KV_OK)
		return ctl_fail(ctl, NULL, &err);
	ctl_say(ctl, "the cluster is prepared; the other shares can start");
	return 0;
}

static void note_done(struct restore_progress *p, uint32_t end)
{
	KV_ASSERT(end <= p->pieces);
	for (uint32_t i = 0; i < end; i++) {
		if (p->wanted[i] == BACKUP_PIECE_WANTED)
			p->done[i] = PIECE_DONE;
	}
}

void restore_progress_reach(struct restore_progress *p, struct ctl *ctl, struct row_writer *writer, uint32_t pieces,
			    uint64_t damaged)
{
	if (!p->enabled || pieces <= p->seen)
		return;
	p->seen = pieces;
	if (clock_mono_us() < p->due_us)
		return;
	(void)row_writer_drain(writer);
	/* A source that is read in several passes may have had the flaw in any piece. */
	if (row_writer_failures(writer) + damaged == 0 && !interrupt_pending()) {
		note_done(p, pieces);
		(void)store(p, ctl, &(struct kv_error){0}); /* the last one makes up for a failure, or reports it */
	}
	p->due_us = clock_mono_us() + RECORD_EACH_US;
}

/** Ends a run without --share. If that has skipped no piece, it does not depend on the record. */
static enum kv_status end_alone(struct restore_progress *p, struct ctl *ctl, struct kv_error *err)
{
	enum kv_status status =
		strchr(p->wanted, BACKUP_PIECE_SKIPPED) ? load(p, ctl, &(struct kv_version){0}, err) : KV_OK;
	return status == KV_OK ? forget(p, ctl, err) : status;
}

int restore_progress_end(struct restore_progress *p, struct ctl *ctl, uint64_t damaged, uint32_t *ret_left)
{
	struct kv_error err;
	enum kv_status status = KV_OK;
	if (damaged == 0)
		note_done(p, p->pieces);
	/* The record of a shared restore stays, for the shares that start late. */
	if (p->recorded)
		status = ctl->args.shares > 0 ? store(p, ctl, &err) : end_alone(p, ctl, &err);
	if (status != KV_OK)
		return ctl_fail(ctl, "cannot record the progress", &err);
	*ret_left = ctl->args.shares > 0 ? p->pieces - count_done(p) : 0;
	if (*ret_left > 0 && damaged > 0)
		ctl_say(ctl,
			"this share has damaged collections, so it does not count as done; after the other shares, finish the restore without --share");
	else if (*ret_left > 0)
		ctl_say(ctl, "this share is done; %u of %u pieces are left to the others", *ret_left, p->pieces);
	else if (ctl->args.shares > 0)
		ctl_say(ctl, "all shares are done");
	return 0;
}
