/* SPDX-License-Identifier: Apache-2.0 */
#include "health/archive_health.h"

#include "base/duration.h"

void archive_health_words(const struct archive_health *h, struct buf *out)
{
	KV_ASSERT(h->archived);
	if (h->missing) {
		buf_append_str(out,
			       "this cluster is meant to be archived, but has no mark and no working archiver");
		return;
	}
	buf_append_str(out, h->marked ? "the newest mark of the archive is "
				      : "the archive has no mark yet, and began ");
	duration_append_us(out, h->age_ms * USEC_PER_MSEC);
	buf_append_str(out, h->marked ? " old" : " ago");
}

void archive_health_standby_words(const struct archive_health *h, struct buf *out)
{
	KV_ASSERT(h->standby);
	buf_append_str(out, "this cluster is a read-only standby");
	if (h->standby_age_ms == 0) {
		buf_append_str(out, " that has applied no mark yet");
		return;
	}
	buf_append_str(out, "; its newest mark is ");
	duration_append_us(out, h->standby_age_ms * USEC_PER_MSEC);
	buf_append_str(out, " old");
}
