/* SPDX-License-Identifier: Apache-2.0 */
#include "server/disk/fatal.h"

#include <signal.h>
#include <unistd.h>

#include "base/advice.h"
#include "base/klog.h"
#include "server/disk/identity.h"
#include "server/sys/log_queue.h"

enum { LAST_WORDS_S = 5 };

static struct store *explained;
static const char *marked;
static bool (*explain_fn)(struct store *store, struct error *ret);

void fatal_set_store(struct store *store, bool (*explain)(struct store *store, struct error *ret))
{
	explained = store;
	explain_fn = explain;
}

/* SIGALRM, which nobody handles, ends the process. */
void fatal_begin(void) { alarm(LAST_WORDS_S); }
void fatal_cancel(void) { alarm(0); }

void fatal_end(void)
{
	(void)log_queue_flush(LOG_QUEUE_EXIT_US);
	signal(SIGABRT, SIG_DFL); /* this is no crash, and its reason stays the last line */
	abort();
}

void fatal_set_data_dir(const char *data_dir) { marked = data_dir; }

void fatal_store(const char *event, enum kv_status status)
{
	struct error error;
	fatal_begin();
	bool known = explained && explain_fn(explained, &error);
	bool is_damaged = marked && status == KV_CORRUPT;
	log_error(
		event, L_STR("status", status_name(status)),
		L_STR("reason", known ? error.message : status_text(status)),
		L_STR("action",
		      is_damaged
			      ? "stopping because stored data is corrupt, and this data directory will not start again; "
				"check the disk; " ADVICE_SET_ASIDE
			      : "stopping because the state of the disk is unknown; check the disk, then restart the node"));
	if (is_damaged)
		identity_damage(marked);
	fatal_end();
}
