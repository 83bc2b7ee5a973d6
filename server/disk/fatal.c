/* SPDX-License-Identifier: Apache-2.0 */
#include "server/disk/fatal.h"

#include <unistd.h>

#include "base/klog.h"
#include "server/disk/identity.h"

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

void fatal_set_data_dir(const char *data_dir) { marked = data_dir; }

void fatal_store(const char *event, enum kv_status status)
{
	struct error error;
	fatal_begin();
	bool known = explained && explain_fn(explained, &error);
	log_error(
		event, L_STR("status", status_name(status)),
		L_STR("reason", known ? error.message : status_text(status)),
		L_STR("action",
		      "stopping because the state of the disk is unknown; check the disk, then restart the node"));
	if (marked && status == KV_CORRUPT)
		identity_damage(marked);
	abort();
}
