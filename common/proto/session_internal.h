/* SPDX-License-Identifier: Apache-2.0 */
/** What session_export.c needs of session_memory.c. Every call but session_copy_of keeps the invariant of session_memory.h. */
#ifndef KV_PROTO_SESSION_INTERNAL_H
#define KV_PROTO_SESSION_INTERNAL_H

#include "proto/session_memory.h"

static inline bool session_is_reserved(const struct session_copy *place) { return place->spread == SPREAD_ALONE; }

/** The index in m->past of NODE, which is the source of an entry. */
size_t session_place_of(const struct session_memory *m, node_id node);

/** Gives the source a place in the past. If there is none left, the copy loses its source. */
struct session_copy session_copy_of(struct session_memory *m, struct session_entry entry,
				    struct session_source source);

/** The session has seen COPY. SINCE is as for session_memory_absorb. */
void session_note_copy(struct session_memory *m, struct session_copy copy, uint64_t since);

/** The past that M would have if it forgot every key. */
struct session_past session_past_of_all(const struct session_memory *m);

/** The session has forgotten a version up to VER. */
void session_count_eviction(struct session_memory *m, struct version ver);

/** The past covers COPY from now on. The caller removes its entry. */
void session_add_to_past(struct session_memory *m, const struct session_copy *copy);

/** Takes one entry out of m->copies. */
void session_make_room(struct session_memory *m);

typedef bool session_entry_fn(const struct session_entry *entry, const void *data);

/** Forgets the keys for which IS_CHOSEN returns true. */
void session_evict_if(struct session_memory *m, session_entry_fn *is_chosen, const void *data);

#endif
