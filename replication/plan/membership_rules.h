/* SPDX-License-Identifier: Apache-2.0 */
/**
 * What each change does to the map, and when it is refused. Pure: the map, the change and what the asker knows.
 */
#ifndef KV_REPLICATION_MEMBERSHIP_RULES_H
#define KV_REPLICATION_MEMBERSHIP_RULES_H

#include "replication/plan/map_draft.h"

/** A change as it is carried out. Slices are the caller's. */
struct change_order {
	enum change_kind kind;
	bool by_token;        /* ADD: the node asked itself, with the token whose hash is token_hash */
	bool automatic;       /* ADD: it asked without one; it replaces its namesake, and is committed at once */
	bool at_once;         /* LEAVE: it is committed too, and nothing else with it */
	node_id node;         /* NODE_NONE: none. ADD: whom it replaces */
	struct map_node self; /* ADD: the node, without index and state */
	struct slice address, client_address; /* ADDRESS */
	uint64_t features;                    /* ADDRESS: of the node */
	uint32_t weight, replicas;
	struct slice zone, region;
	struct map_settings settings; /* SETTINGS */
	uint64_t clock_offset_max_ms; /* SETTINGS: see setback_offset_max_ms */
	uint64_t token_hash;          /* TOKEN, ADD by token */
	uint64_t expires_ms;          /* TOKEN */
	uint64_t epoch;               /* COMMIT, at_once: of the map that was planned on; 0: any */
	uint64_t now_ms;              /* on the cluster's clock */
	uint32_t fresh_max;           /* ADD: see tenure_next_index; 0: NODES_MAX */
	bool keeps_one_replica; /* The configuration has chosen one replica for the node's region, or the cluster */
	bool may_have_happened; /* an earlier try may have become a map that was not seen here */
	const bool *live;       /* by index: nodes not known to be down */
	/* ADDRESS: what other nodes told of theirs and the map does not have yet, by index; NULL: nothing */
	const struct change_order *const *told;
};

#define NO_INDEX_TEXT                                                                                              \
	"all 256 node indexes are in use; wait until removed nodes have been replaced in every partition"
_Static_assert(NODES_MAX == 256, "NO_INDEX_TEXT names it");

enum change_effect {
	CHANGE_DRAFTED = 1, /* the draft is the map to propose */
	CHANGE_NOTHING = 2, /* the map is already so */
	CHANGE_REFUSED = 3,
};

/** Applies ORDER to DRAFT, a copy of the map in force. REFUSED: the reason is in ERR and DRAFT is spent. */
MUST_USE enum change_effect change_apply(struct map_draft *draft, const struct change_order *order,
					 struct error *err);

#endif
