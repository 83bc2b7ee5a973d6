/* SPDX-License-Identifier: Apache-2.0 */
/**
 * What a strong read of every key would have found, out of the stores of some of the nodes: of each key the newest record, unless it is a deletion,
 * has expired, or was deleted for good.
 *
 * Deletions do not stay for ever: once all replicas have one they drop it and remember up to which version they did (the drop floor). So a
 * replica without the key says that a record below its floor was deleted, also where another store is from a moment earlier and still
 * has the value.
 *
 * A key that a transaction has locked gets that transaction's write if its record says that it committed, and otherwise keeps its value.
 * The transaction records themselves are left out, and so are hidden keys (schema/hidden_key.h).
 *
 * A rescued or held write of any store (backup_waiting.h) then lands as it would have, by the rules of replication/model/merge.h and
 * derived.h, on the landing marks that the stores have. So does
 * an eventual write that its replica would rescue, because another store has an older value under a newer version.
 * Last, the committed deletion lists are carried out (backup_deletions.h).
 *
 * A store counts for what its own map gives it: rows of other partitions are left-overs on their way out.
 */
#ifndef KV_SERVER_BACKUP_MERGE_H
#define KV_SERVER_BACKUP_MERGE_H

#include "collection/page.h"
#include "proto/msg.h"
#include "server/backup/backup_locks.h"
#include "server/backup/backup_waiting.h"
#include "storage/keyspace.h"
#include "storage/store.h"

struct backup_source {
	const char *name;        /* public, for messages; borrowed */
	struct store *store;     /* public; borrowed */
	struct uuid node;        /* public: whose store it is */
	struct cluster_map *map; /* private, and all below */
	struct version *drops;   /* one a partition */
	node_id index;
	struct store_scan *scan;
	struct buf key, value; /* of the present row; KEY is empty at the end */
	struct record record;  /* points into VALUE */
	struct backup_waiting waiting;
	struct backup_locks locks;
	struct backup_lock_range locks_ahead; /* those of the keys that are still to be read */
};

/** Reads the map, the floors and the locks. KV_CORRUPT, KV_NOT_FOUND: it is no node's store. SOURCE is released after an error, too. */
enum kv_status backup_source_open(struct backup_source *source, struct error *err);

/** Not the store. Accepts a struct of which only public members are set. */
void backup_source_release(struct backup_source *source);

/** The map with the highest epoch, borrowed from its source. */
const struct cluster_map *backup_merge_newest_map(const struct backup_source *sources, size_t count);

/**
 * Partitions of which a majority of replicas is not among the sources: acknowledged writes may be missing there. *ret_partitions is how
 * many there are.
 */
uint32_t backup_merge_lacks(const struct backup_source *sources, size_t count, uint32_t *ret_partitions);

/** The same for the replicas in REGION and its local writes. */
uint32_t backup_merge_lacks_locally(const struct backup_source *sources, size_t count, struct slice region);

/** Appends the page REF of a collection in BUCKET from any source that has it, or else the newest value with its number. */
void backup_merge_read_page(const struct backup_source *sources, size_t count, uint32_t bucket,
			    const struct coll_ref *ref, struct buf *out);

/** Takes a value that lives for another TTL_MS; 0: for ever. What it is given is borrowed for the call. False ends the merge with KV_CLOSED. */
typedef bool backup_take(void *arg, const struct keyspace_key *key, const struct record *record, uint64_t ttl_ms);

/**
 * KEY is about to be taken without all or a part of HELD, a held write that has lost. If that is NULL, it lacks a committed write, whose
 * delta does not fit the value that the sources have.
 */
typedef void backup_lose(void *arg, const struct keyspace_key *key, const struct record *held);

/** Milliseconds since 1970, without the cluster's clock.offset. */
typedef uint64_t backup_clock(void *arg);

/**
 * Calls TAKE for every value that still lives when its turn comes, by the clock NOW_MS: there may be hours between the first and the last.
 * An expired value is taken as a tombstone with only its expiry time and fencing token. A deleted key is taken as one if it has a token.
 * Sources are of one cluster, and each is read once.
 */
enum kv_status backup_merge(struct backup_source *sources, size_t count, backup_clock *now_ms, backup_take *take,
			    backup_lose *lose, void *arg, struct error *err);

/** The values of PIECE follow, and those of earlier pieces have all been taken. False ends the merge with KV_OK. */
typedef bool backup_begin(void *arg, uint32_t piece);

/**
 * The same for the pieces that WANTED selects (backup/backup_pieces.h). A piece is some ranges of leaves that are spread over all
 * partitions. Their keys come in turns, so that writing them keeps all nodes of a cluster busy.
 */
enum kv_status backup_merge_pieces(struct backup_source *sources, size_t count, const char *wanted,
				   backup_begin *begin, backup_clock *now_ms, backup_take *take, backup_lose *lose,
				   void *arg, struct error *err);

/** Appends the committed value of KEY, a hidden one, to OUT; nothing if it is absent. */
enum kv_status backup_merge_read(const struct backup_source *sources, size_t count, uint32_t bucket,
				 struct slice key, struct buf *out, struct error *err);

#endif
