/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The clients of both ports: who they are and how many requests they send. Every list of clients is made from this.
 *
 * Each shard keeps the clients of its own connections, and only its thread touches them, so counting a request needs no
 * lock, atomic or clock. Whoever wants to see all of them sends a sweep from shard to shard.
 *
 * A request often turns out to be slow only after its client has given up, so a shard also remembers the last
 * CLIENTS_DEPARTED_MAX that have left. A struct client therefore outlives its struct conn.
 */
#ifndef KV_SERVER_SHARD_CLIENTS_H
#define KV_SERVER_SHARD_CLIENTS_H

#include "base/hmap.h"
#include "server/link/conn.h"

enum { CLIENTS_DEPARTED_MAX = 256 };

struct caller;
struct shard;

/** Read-only outside this module. */
struct client {
	uint64_t requests;
	uint64_t counted;    /* `requests` when the present window began */
	const char *command; /* the last one; static storage */
	struct ilink busy_link;
	uint64_t id;                 /* never 0; modulo the number of shards, it is the client's shard */
	struct conn *conn;           /* NULL once it has left */
	const struct caller *caller; /* the port's; the same */
	bool redis;
	uint64_t rate; /* requests per second in the last window */
	usec_t opened_us;
	usec_t active_us; /* the end of the last window with a request */
	struct buf name;
	char address[ADDRESS_TEXT_SIZE];
	char user[NAME_SIZE_MAX + 1]; /* only once it has left */
	struct ilink link;
	struct hmap_node node;
};

/** The first of some credentials to expire. A connection outlives its certificate, so nobody would notice before the next one. */
struct client_end {
	uint64_t at_s; /* since 1970; 0: there is none */
	uint64_t client;
	uint64_t expires_s; /* of a renewal: when its certificate expires */
};

struct client_ends {
	struct client_end certificate;
	struct client_end renewal;  /* the first that is due */
	struct client_end password; /* one that was replaced, and is accepted for a while */
};

/** Replaces *FIRST if OTHER comes before it. */
void client_end_keep_first(struct client_end *first, struct client_end other);

struct clients {
	struct client_ends ends; /* of the open ones, at the last clients_find_ends */
	bool ends_outdated;      /* a client has come, gone or sent a request since */
	uint64_t ends_version;   /* of the catalog then */
	struct ilist open;       /* in the order of their IDs */
	struct ilist busy;       /* those with a request in this window or the last */
	struct ilist departed;
	uint32_t departed_count;
	struct hmap by_id;
	uint64_t first_id; /* of the node's range */
	uint64_t requests; /* of all, in this window */
	uint64_t rate;     /* of all, in the last */
	usec_t window_us;  /* when this one began */
};

void clients_init(struct clients *all);

/** All connections are closed. */
void clients_release(struct clients *all);

/** Sets c->client. CALLER stays valid until clients_leave, which ignores a connection without a client. */
void clients_enter(struct shard *s, struct conn *c, const struct caller *caller);
void clients_leave(struct shard *s, struct conn *c);

/** Frees the departed beyond the limit. Only after conn_set_flush, when no closed connection refers to them. */
void clients_trim(struct clients *all);

/** Computes the rates if CLIENT_WINDOW_US have passed. It does not touch idle clients. */
void clients_turn(struct clients *all, usec_t now_us);

/** Updates `ends` of the shard's clients. It visits them only if they can have credentials, and something has changed. */
void clients_find_ends(struct shard *s);

static inline void clients_count(struct clients *all, struct client *c, const char *command)
{
	all->requests++;
	c->requests++;
	c->command = command;
	if (!ilink_is_linked(&c->busy_link))
		ilist_push_back(&all->busy, &c->busy_link);
}

/** Spaces and bytes that are not printable ASCII become underscores. */
void client_set_name(struct client *c, struct slice name);

/** The texts are borrowed until the shard does something else. */
struct client_row client_describe(const struct shard *s, const struct client *c, usec_t now_us);

/** The client ID of S, which may have left. NULL if S does not know it. */
const struct client *clients_find(const struct shard *s, uint64_t id);

/** Writes "user@address (name)", or "" if S does not know the ID any more. */
void clients_label(const struct shard *s, uint64_t id, char ret[CLIENT_LABEL_SIZE]);

/** ROW with its texts in ARENA, which has room. */
struct client_row client_row_copy(const struct client_row *row, struct arena *arena);

#endif
