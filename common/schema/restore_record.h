/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The catalog's record of a full restore (kv_restore_begin) names the restored state in words, like "the backup NAME of TIME of
 * cluster ID". Until all keys are stored, kvctl puts a prefix before those words, and nodes report the restore as incomplete.
 * `backup abandon` replaces that prefix with another, by which the audit log knows it.
 */
#ifndef KV_SCHEMA_RESTORE_RECORD_H
#define KV_SCHEMA_RESTORE_RECORD_H

#include "base/buf.h"

#define RESTORE_RECORD_INCOMPLETE "part of "
#define RESTORE_RECORD_ABANDONED  "an abandoned restore of "

static inline bool restore_record_has(struct slice record, const char *prefix)
{
	return record.size > strlen(prefix) && memcmp(record.data, prefix, strlen(prefix)) == 0;
}

static inline bool restore_record_is_incomplete(struct slice record)
{
	return restore_record_has(record, RESTORE_RECORD_INCOMPLETE);
}

#endif
