/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/archive/redo_log.h"

#include "base/bytes.h"

enum kv_status redo_log_append(struct redo_log *log, struct slice chunk)
{
	KV_ASSERT(chunk.size > 0);
	log->last = (struct redo_version){0};
	return log->set(log, ++log->count, chunk, &log->last);
}

static enum kv_status set_anchor(struct redo_log *log, uint64_t count, struct redo_version last,
				 struct redo_version *version)
{
	CLEANUP(buf_release) struct buf anchor = BUF_INIT;
	buf_append_le64(&anchor, count);
	buf_append_le64(&anchor, last.hlc);
	buf_append_le64(&anchor, last.id);
	return log->set(log, REDO_LOG_ANCHOR, buf_slice(&anchor), version);
}

enum kv_status redo_log_commit(struct redo_log *log)
{
	struct redo_version version = (struct redo_version){0};
	if (log->count == 0)
		return KV_OK;

	enum kv_status status = set_anchor(log, /* count= */ 0, /* last= */ (struct redo_version){0}, &version);
	if (status == KV_OK)
		status = set_anchor(log, log->count, log->last, &version);
	return status == KV_OK ? redo_log_settle(log) : status;
}

static enum kv_status apply_if_committed(struct redo_log *log, struct slice anchor)
{
	CLEANUP(buf_release) struct buf chunk = BUF_INIT;
	struct reader in = reader_of(anchor);
	uint64_t count = reader_le64(&in);
	struct redo_version found, named = {.hlc = reader_le64(&in)};
	named.id = reader_le64(&in);
	if (count == 0) /* it is void */
		return KV_OK;
	if (in.failed) /* release 0.4.0 names no version */
		return log->apply(log, count);
	enum kv_status status = log->get(log, count, &chunk, &found);
	if (status == KV_OK && found.hlc == named.hlc && found.id == named.id)
		return log->apply(log, count);
	return status == KV_NOT_FOUND ? KV_OK : status;
}

/** From the end, so that what an interruption leaves has no gap. */
static enum kv_status remove_chunks(struct redo_log *log)
{
	CLEANUP(buf_release) struct buf chunk = BUF_INIT, versions = BUF_INIT;
	struct redo_version version;
	enum kv_status status;
	uint64_t count = 0;
	for (; (status = log->get(log, count + 1, &chunk, &version)) == KV_OK; count++)
		buf_append(&versions, &version, sizeof version);
	for (status = status == KV_NOT_FOUND ? KV_OK : status; status == KV_OK && count > 0; count--) {
		memcpy(&version, versions.data + (count - 1) * sizeof version, sizeof version);
		status = log->set(log, count, slice_of(NULL, 0), &version);
	}
	return status;
}

enum kv_status redo_log_settle(struct redo_log *log)
{
	CLEANUP(buf_release) struct buf anchor = BUF_INIT;
	struct redo_version version;
	log->count = 0;
	enum kv_status status = log->get(log, REDO_LOG_ANCHOR, &anchor, &version);
	if (status == KV_NOT_FOUND)
		return remove_chunks(log);
	if (status == KV_OK)
		status = apply_if_committed(log, buf_slice(&anchor));
	if (status == KV_OK)
		status = log->set(log, REDO_LOG_ANCHOR, slice_of(NULL, 0), &version);
	return status == KV_OK ? remove_chunks(log) : status;
}
