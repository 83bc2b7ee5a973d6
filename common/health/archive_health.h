/* SPDX-License-Identifier: Apache-2.0 */
/** The verdict on a cluster's archive and on a standby, the same in status, doctor and the status page. Stateless; any thread. */
#ifndef KV_HEALTH_ARCHIVE_HEALTH_H
#define KV_HEALTH_ARCHIVE_HEALTH_H

#include "base/buf.h"

struct archive_health {
	bool archived, standby, restore_incomplete;
	uint64_t interval_ms;
	uint64_t age_ms;         /* of the newest archive mark; without one, of the archive */
	bool marked;             /* there is an archive mark */
	bool missing;            /* there is neither an archive mark nor a working archiver */
	uint64_t standby_age_ms; /* of the newest archive mark that is applied; 0: none is */
};

/* The same limits as in conf/prometheus/kvd.rules.yml. */

static inline bool archive_health_is_stale(const struct archive_health *h)
{
	return h->archived && (h->missing || h->age_ms > 3 * h->interval_ms + 60000);
}

static inline bool archive_health_is_behind(const struct archive_health *h) { return h->standby_age_ms > 600000; }

/** Append one sentence without a full stop. H is archived, or a standby. */
void archive_health_words(const struct archive_health *h, struct buf *out);
void archive_health_standby_words(const struct archive_health *h, struct buf *out);

#endif
