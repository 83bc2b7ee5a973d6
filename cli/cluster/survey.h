/* SPDX-License-Identifier: Apache-2.0 */
/**
 * What every node says of itself and of the others, asked of all at once: the material of status and hint ls.
 */
#ifndef KV_CLI_SURVEY_H
#define KV_CLI_SURVEY_H

#include "base/buf.h"
#include "base/types.h"
#include "cli/ctl/ctl.h"

struct kv_regions;

struct survey {
	struct kv_cluster_info cluster;
	struct kv_node *nodes;
	size_t node_count;
	struct kv_regions *regions;      /* for survey_region */
	struct kv_node_status **answers; /* one a node; NULL: none came */
	struct kv_error *errors;         /* one a node: why not */
	usec_t *asked_us, *answered_us;  /* one a node: when, by this machine's wall clock */
	bool *out_of_reach;              /* one a node: no answer came, but other nodes still hear it */
};

/**
 * KV_NOT_READY: a node answers and is part of no cluster. KV_DENIED: the user may not ask.
 * KV_WRONG_CLUSTER: the cluster was replaced since the client was opened. Others: no node could be
 * asked for the map.
 *
 * If a node does not answer although others see it as up, this waits until they would have noticed its failure.
 */
enum kv_status survey_take(struct ctl *ctl, struct survey *ret, struct kv_error *err);

/** Accepts a zeroed struct. Fits CLEANUP. */
void survey_release(struct survey *s);

/** Appends that node I is out of reach, and which address kvctl needs. */
void survey_reach_words(const struct survey *s, size_t i, struct buf *out);

/** Takes a survey, and says which nodes are out of reach. Returns whether any is. */
bool survey_tell_reach(struct ctl *ctl);

/** Warns of each node that has acknowledged writes which a read of a quorum may miss. It hardly waits for silent nodes. */
void survey_warn_of_lone_writes(struct ctl *ctl);

/** Position of the node with that index in nodes, or node_count. */
size_t survey_position(const struct survey *s, uint16_t index);

/** The region of node I, which S owns; "" if the cluster has none. */
const char *survey_region(const struct survey *s, size_t i);

/** A counter of an answer by its name; 0 if it has none of that name. */
uint64_t survey_counter(const struct kv_node_status *answer, const char *name);

/** What node I reports of node PEER, as its counter "peer_3_WHAT"; 0 if it reports nothing. */
uint64_t survey_peer_counter(const struct survey *s, size_t i, size_t peer, const char *what);

/** How many acknowledged writes wait on the node of ANSWER, held or rescued (schema/stored.h). */
uint64_t survey_waiting_writes(const struct kv_node_status *answer);

/** How long node I has been unresponsive: the longest time that another node reports. 0: none does. */
uint64_t survey_silent_ms(const struct survey *s, size_t i);

/** Node I's clock less this machine's, and how wrong that may be: half of the time the answer took. False: not known. */
MUST_USE bool survey_clock(const struct survey *s, size_t i, int64_t *ret_ms, uint64_t *ret_error_ms);

/** The clock that most of the responding nodes agree on. */
struct agreed_clock {
	int64_t ahead_ms; /* of this machine's */
	bool has_quorum;  /* those nodes are a majority of the members, and more than one */
};

/** It hardly waits. False: not known. */
MUST_USE bool survey_agreed_clock(struct ctl *ctl, struct agreed_clock *ret);

/** What ANSWER's node tells of itself, or NULL. */
const struct kv_peer_status *survey_myself(const struct kv_node_status *answer);

#endif
