/* SPDX-License-Identifier: Apache-2.0 */
/**
 * What every test that runs a core needs around it, in the place of server/shard/: the disk, the wire and a first map. The
 * simulator and the unit fixtures decide only when each piece of work happens, and which messages arrive.
 *
 * Rows are encoded by the server's diskkey.c and kept in a store, so a core finds here what it finds in kvd. Anything that fails
 * is asserted, but for a read of a store with a planned fault. One thread.
 */
#ifndef KV_TESTS_SUPPORT_HOST_H
#define KV_TESTS_SUPPORT_HOST_H

#include "base/feature.h"
#include "base/ilist.h"
#include "replication/node_core.h"
#include "storage/row_read.h"

#define HOST_FEATURES ((UINT64_C(1) << LEVEL_HIGHEST) - 1) /* all levels of this release */

/* ---- the disk ---- */

/** An action on its way from a core to the disk and back. Owns all its bytes. Read-only unless it says otherwise. */
struct disk_work {
	struct ilink link; /* the caller's */
	enum action_kind kind;
	uint64_t token;
	bool sync;       /* settable: what it writes is durable at once */
	bool look;       /* READ: only to report */
	bool unreadable; /* settable, for a look: it finds nothing */
	bool done;       /* carried out */
	struct arena arena;

	enum disk_table table; /* READ, SCAN: of the rows that it finds */
	struct buf first, end; /* READ: the key. SCAN, DROP: the range */
	struct disk_scan scan; /* without its slices */
	struct row_filter filter;
	struct store_op *ops; /* WRITE, SAVE_MAP */
	uint32_t op_count;
	struct map_desc map;           /* SAVE_MAP: as it will be read back */
	const struct catalog *catalog; /* CATALOG */

	enum kv_status status; /* KV_OK, or what is wrong with the disk */
	bool found;            /* READ */
	struct buf value;      /* READ */
	struct disk_row *rows; /* SCAN */
	uint32_t count;
	bool complete; /* SCAN: no row behind the last */
};

/** The work that A asks for; NULL unless it is a READ, SCAN, WRITE, DROP, SAVE_MAP or CATALOG. */
struct disk_work *disk_work_new(const struct action *a);
struct disk_work *disk_work_read(const struct disk_key *key);
struct disk_work *disk_work_scan(const struct disk_scan *scan);

/** NULL is allowed. */
void disk_work_free(struct disk_work *work);
void disk_work_free_all(struct ilist *list);

static inline struct disk_work *disk_work_of(struct ilink *link)
{
	return link ? container_of(link, struct disk_work, link) : NULL;
}

static inline bool disk_work_writes(const struct disk_work *work)
{
	return work->kind == ACT_WRITE || work->kind == ACT_DROP || work->kind == ACT_SAVE_MAP;
}

/** Reads or changes the store, once; later calls do nothing. */
void disk_work_carry_out(struct disk_work *work, struct store *store);

/** Carries it out, and returns the event that ends it, without a time. That points into WORK. */
struct node_event disk_work_finish(struct disk_work *work, struct store *store);

/** Carry a write out at once, without a sync. */
void disk_apply(struct store *store, const struct disk_put *puts, uint32_t count);
void disk_put_map(struct store *store, const struct map_desc *map);

/** Reads the stored map into ARENA; false if there is none. */
bool disk_get_map(struct store *store, struct arena *arena, struct map_desc *ret);

/** The greatest clock limit that any of SHARD_COUNT cores has stored. */
hlc_t disk_hlc_limit(struct store *store, uint32_t shard_count);

/** Replays the journals of the trees, as kvd does before its cores start. */
enum kv_status disk_replay(struct store *store);

/* ---- the wire ---- */

void host_encode(const struct msg *m, struct buf *out);

/** Decodes a frame that host_encode made. RET points into FRAME and ARENA. */
void host_decode(struct slice frame, struct arena *arena, struct msg *ret);

/* ---- a small cluster ---- */

enum { HOST_NODES_MAX = 8, HOST_PARTITIONS = 16, HOST_REPLICAS = 3 };

/** Node INDEX, whose name and addresses are "nINDEX:1". */
struct map_node host_node(node_id index);

/**
 * A first map of COUNT nodes with one voter, in the caller's arrays. The replicas of partition P begin at node P * STRIDE, so with
 * STRIDE 0 the first three nodes have everything.
 */
struct map_desc host_map(uint32_t count, uint32_t stride, struct map_node *nodes,
			 node_id rows[HOST_PARTITIONS * HOST_REPLICAS], uint64_t epochs[HOST_PARTITIONS]);

/** The configuration of the only core of host_node(INDEX). MAP may be NULL. */
struct core_config host_config(node_id index, uint64_t incarnation, const struct map_desc *map);

#endif
