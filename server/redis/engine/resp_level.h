/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The consistency level of a connection, and the causal state that a client library would keep for it: a clock floor
 * that orders its writes after everything it has seen, and at level session the versions of the keys it used.
 *
 * The level is that of KV.WITH or KV.CONSISTENCY, else that of the bucket's policy, else strong.
 */
#ifndef KV_SERVER_REDIS_LEVEL_H
#define KV_SERVER_REDIS_LEVEL_H

#include "proto/msg.h"

struct node_core;
struct resp_seen;

/** What a client has asked for. Zeroed, it leaves everything to the bucket's policy. */
struct resp_choice {
	enum msg_level level;
	uint32_t staleness_ms;
	enum msg_acks acks;
	enum msg_replies replies; /* with LEVEL_EVENTUAL */
	bool available;           /* with LEVEL_EVENTUAL and ACKS_ANY */
};

/** Zero-initialised is valid. */
struct resp_level {
	struct resp_choice choice; /* of KV.CONSISTENCY */
	bool has_sent_any;         /* private */
	uint32_t acks_used;        /* private: by the writes so far, a bit for each value */
	hlc_t floor;               /* private */
	struct resp_seen *seen;    /* private */
};

void resp_level_release(struct resp_level *level);

/** POLICY, that of a bucket, with the level, bound, acks and replies that apply to a client that has chosen OWN. */
struct bucket_policy resp_level_in_force(const struct resp_choice *own, struct bucket_policy policy);

/** The level of a plain put under the POLICY in force. */
enum msg_level resp_level_of_puts(const struct bucket_policy *policy);

/** Makes POLICY say how the bucket with NUMBER takes writes now. */
void resp_level_refresh(struct bucket_policy *policy, const struct node_core *core, uint32_t number);

/**
 * Sets the level of M and what goes with it, by the POLICY in force. M may point into OWN until the next call. Returns the SINCE for
 * resp_level_learn.
 */
uint64_t resp_level_apply(struct resp_level *own, const struct bucket_policy *policy, struct msg *m);

/** How many replicas have each write that the connection has made, at least. A majority before the first. */
uint32_t resp_level_least_copies(const struct resp_level *own, const struct node_core *core);

/** The connection has read or written VERSION of KEY in a transaction, so that is on a quorum. */
void resp_level_note(struct resp_level *own, const struct bucket_policy *policy, uint32_t bucket, struct slice key,
		     struct version version);

/** The connection cannot list the keys or versions that it has written, so a session trusts none that it remembers. */
void resp_level_note_many(struct resp_level *own, const struct bucket_policy *policy);

/** Takes the TOKEN, which may be empty, of a response about KEY. */
void resp_level_learn(struct resp_level *own, uint32_t bucket, struct slice key, struct slice token,
		      uint64_t since);

#endif
