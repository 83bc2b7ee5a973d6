/* SPDX-License-Identifier: Apache-2.0 */
/**
 * A node's cache of scripts, by SHA-1, and its list of the slow runs that SCRIPT KILL can end.
 *
 * Some clients do not recover from NOSCRIPT, so a user evicts only its own scripts, and a script stays while any user holds it.
 * A user's share is RESP_SCRIPTS_MAX scripts of RESP_SCRIPTS_SIZE_MAX bytes, less half of what only others hold. These are the
 * dynamic thresholds of Choudhury and Hahne: each user leaves room for the next, and all stay below twice the limits.
 *
 * Eviction is by second chance. It takes a script that came with SCRIPT LOAD only if none came with EVAL: a client that
 * generates scripts must not displace those of a client that loads them once. Scripts count in limits.memory. Any thread.
 */
#ifndef KV_SERVER_REDIS_SCRIPTS_H
#define KV_SERVER_REDIS_SCRIPTS_H

#include "base/hmap.h"
#include "base/ilist.h"
#include "server/script/script_source.h"
#include "server/sys/budget.h"

struct resp_script {
	char sha[SCRIPT_SHA_SIZE + 1]; /* read-only, and source */
	struct slice source;

	/* private */
	_Atomic uint32_t refs;
	struct budget *budget;
	struct hmap_node node;
	uint32_t hold_count;
	uint64_t use_count;
};

struct resp_scripts;

/** BUDGET outlives the cache and its scripts. */
struct resp_scripts *resp_scripts_new(struct budget *budget);
void resp_scripts_free(struct resp_scripts *scripts);

/** A reference to the script with SHA, in either case. NULL if it is not cached. */
struct resp_script *resp_scripts_find(struct resp_scripts *scripts, struct slice sha);

/** A reference to the cached script with SOURCE, or to a new one that is not cached yet. */
struct resp_script *resp_scripts_get(struct resp_scripts *scripts, struct slice source);

/** Caches SCRIPT for the user whose request_owner is USER_ID. LOADED: it came with SCRIPT LOAD. False if it exceeds the share. */
bool resp_scripts_keep(struct resp_scripts *scripts, struct resp_script *script, uint64_t user_id, bool loaded);

void resp_scripts_flush(struct resp_scripts *scripts);

/** The number of cached scripts. *RET_SIZE gets their bytes. */
size_t resp_scripts_count(struct resp_scripts *scripts, size_t *ret_size);

/** NULL is allowed. */
void resp_script_unref(struct resp_script *script);

/**
 * What the commands of one MULTI block have done to the cache so far. The cache itself changes only after the commit, but a later
 * command of the block must already find a script that an earlier one has brought. Zeroed, it is empty. For one thread.
 */
struct resp_script_draft {
	bool flushed;      /* read-only: nothing that the nodes have cached counts */
	struct hmap added; /* private */
};

/** Takes a reference of its own to SCRIPT. NULL stands for SCRIPT FLUSH, which also frees all that DRAFT holds. */
void resp_script_draft_apply(struct resp_script_draft *draft, struct resp_script *script);

/** As resp_scripts_find, in the cache as DRAFT would leave it. */
struct resp_script *resp_script_draft_find(const struct resp_script_draft *draft, struct resp_scripts *scripts,
					   struct slice sha);

/** A run that SCRIPT KILL can see. Its owner polls `killed`. Zeroed, it is not listed. */
struct resp_killable {
	_Atomic bool killed;
	const char *user; /* private, and below */
	struct ilink link;
};

/** USER outlives the listing. Both calls are for the owner's thread, and do nothing if there is nothing to change. */
void resp_scripts_list(struct resp_scripts *scripts, struct resp_killable *run, const char *user);
void resp_scripts_unlist(struct resp_scripts *scripts, struct resp_killable *run);

/** Marks the listed runs of USER, or all if that is NULL. False if there is none. */
bool resp_scripts_kill(struct resp_scripts *scripts, const char *user);

#endif
