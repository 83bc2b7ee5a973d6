/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The catalog's record of a full restore (kv_restore_begin) names the restored state in words, like "the backup NAME of TIME of
 * cluster ID". Until all keys are stored, kvctl puts a prefix before those words, and nodes report the restore as incomplete.
 */
#ifndef KV_SCHEMA_RESTORE_RECORD_H
#define KV_SCHEMA_RESTORE_RECORD_H

#include "base/buf.h"

#define RESTORE_RECORD_INCOMPLETE "part of "

enum { RESTORE_RECORD_INCOMPLETE_SIZE = sizeof RESTORE_RECORD_INCOMPLETE - 1 };

static inline bool restore_record_is_incomplete(struct slice record)
{
	return record.size > RESTORE_RECORD_INCOMPLETE_SIZE &&
	       memcmp(record.data, RESTORE_RECORD_INCOMPLETE, RESTORE_RECORD_INCOMPLETE_SIZE) == 0;
}

#endif
