/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/support/host.h"

#include "base/bytes.h"
#include "replication/model/catalog.h"
#include "replication/model/record.h"
#include "schema/stored.h"
#include "server/disk/diskkey.h"
#include "server/disk/tree_store.h"
#include "storage/index_read.h"
#include "tests/support/frames.h"

#define WORK_BYTES_MAX ((size_t)1 << 30)

/* ---- what is asked ---- */

static struct slice keep(struct disk_work *work, struct slice bytes)
{
	struct slice copy = arena_copy(&work->arena, bytes);
	KV_ASSERT(copy.size == bytes.size);
	return copy;
}

static void take_puts(struct disk_work *work, const struct disk_put *puts, uint32_t count)
{
	work->ops = xcalloc(count, sizeof work->ops[0]);
	work->op_count = count;
	for (uint32_t i = 0; i < count; i++) {
		buf_clear(&work->first);
		diskkey_encode(&work->first, &puts[i].key);
		work->ops[i] = (struct store_op){.table = diskkey_table(puts[i].key.table),
						 .remove = puts[i].remove,
						 .key = keep(work, buf_slice(&work->first)),
						 .value = keep(work, puts[i].value)};
	}
}

static void take_map(struct disk_work *work, const struct map_desc *map)
{
	enum kv_status status = codec_map_encode(map, &work->value);
	if (status == KV_OK)
		status = codec_map_decode(buf_slice(&work->value), &work->arena, &work->map);
	KV_ASSERT(status == KV_OK);
	const struct disk_put put = {.key = {.table = DISK_META, .key = slice_str(META_MAP)},
				     .value = buf_slice(&work->value)};
	take_puts(work, &put, 1);
}

static void take_scan(struct disk_work *work, const struct disk_scan *scan)
{
	work->table = scan->table == DISK_INDEX ? DISK_DATA : scan->table;
	work->scan = (struct disk_scan){.table = scan->table,
					.index = {.reverse = scan->index.reverse,
						  .keys_only = scan->index.keys_only,
						  .partitions = keep(work, scan->index.partitions)},
					.filter.on = scan->filter.on,
					.rows_max = scan->rows_max,
					.bytes_max = scan->bytes_max};
	work->filter = diskkey_filter(&scan->filter);
	diskkey_range(scan, &work->first, &work->end);
}

static struct disk_work *work_new(const struct action *a, uint64_t token)
{
	struct disk_work *work = xmalloc(sizeof *work);
	*work = (struct disk_work){.kind = a->kind, .token = token, .arena = ARENA_INIT(WORK_BYTES_MAX)};
	return work;
}

struct disk_work *disk_work_new(const struct action *a)
{
	struct disk_work *work = NULL;
	switch (a->kind) {
	case ACT_READ:
		work = work_new(a, a->read.token);
		work->look = a->read.look;
		work->table = a->read.key.table;
		diskkey_encode(&work->first, &a->read.key);
		break;
	case ACT_SCAN:
		work = work_new(a, a->scan.token);
		take_scan(work, &a->scan.scan);
		break;
	case ACT_WRITE:
		work = work_new(a, a->write.token);
		take_puts(work, a->write.puts, a->write.count);
		break;
	case ACT_DROP:
		work = work_new(a, a->drop.token);
		work->ops = xcalloc(DISKKEY_DROPS_MAX, sizeof work->ops[0]);
		work->op_count = diskkey_drop(a, &work->first, work->ops);
		break;
	case ACT_SAVE_MAP:
		work = work_new(a, 0);
		take_map(work, a->save_map.map);
		break;
	case ACT_CATALOG:
		work = work_new(a, 0);
		work->catalog = catalog_ref(a->catalog);
		break;
	default:
		break;
	}
	return work;
}

struct disk_work *disk_work_read(const struct disk_key *key)
{
	return disk_work_new(&(struct action){.kind = ACT_READ, .read.key = *key});
}

struct disk_work *disk_work_scan(const struct disk_scan *scan)
{
	return disk_work_new(&(struct action){.kind = ACT_SCAN, .scan.scan = *scan});
}

void disk_work_free(struct disk_work *work)
{
	if (!work)
		return;
	arena_release(&work->arena);
	buf_release(&work->first);
	buf_release(&work->end);
	buf_release(&work->filter.bytes);
	buf_release(&work->value);
	catalog_unref(work->catalog);
	free(work->ops);
	free(work->rows);
	free(work);
}

void disk_work_free_all(struct ilist *list)
{
	while (!ilist_is_empty(list))
		disk_work_free(disk_work_of(ilist_pop_front(list)));
}

/* ---- carrying it out ---- */

/** A node does this for the values that it has compressed. Here it is those of even size. */
static void leave_value_out(struct disk_work *work, struct disk_row *row)
{
	struct record rec;
	if (record_peek(row->value, &rec) != KV_OK || rec.intent || row->value.size % 2 != 0 ||
	    (work->scan.keeps_collections && rec.type != VALUE_STRING))
		return;

	CLEANUP(buf_release) struct buf head = BUF_INIT;
	row->left_out = record_value_size(row->value);
	buf_append(&head, row->value.data, row->value.size - row->left_out);
	record_seal_head(head.data, head.size);
	row->value = keep(work, buf_slice(&head));
}

static void add_row(void *owner, const struct store_row *row)
{
	struct disk_work *work = owner;
	if ((work->count & (work->count - 1)) == 0) /* full at each power of two */
		work->rows = xrealloc(work->rows, MAX((size_t)work->count * 2, (size_t)1) * sizeof work->rows[0]);
	struct disk_row *to = &work->rows[work->count++];
	bool parsed = diskkey_decode(work->table, keep(work, row->key), &to->key);
	KV_ASSERT(parsed);
	to->value = keep(work, row->value);
	to->left_out = 0;
	if (work->scan.heads)
		leave_value_out(work, to);
}

static enum kv_status scan_rows(struct disk_work *work, struct store *store)
{
	const struct disk_scan *s = &work->scan;
	struct slice first = buf_slice(&work->first), end = buf_slice(&work->end);
	if (s->table == DISK_INDEX) {
		const struct index_read query = {first,       end,          s->index.reverse,  s->index.partitions,
						 s->rows_max, s->bytes_max, s->index.keys_only};
		return index_read(store, &query, add_row, work, &work->complete);
	}
	const struct row_read query = {diskkey_table(s->table), first,       end,
				       &work->filter,           s->rows_max, s->bytes_max};
	return row_read(store, &query, add_row, work, &work->complete);
}

static void write_ops(struct store *store, const struct store_op *ops, size_t count, bool sync)
{
	enum kv_status status = store_write(store, ops, count, sync);
	KV_ASSERT(status == KV_OK);
}

/** One batch a row: a crash may leave any part of the range behind. */
static enum kv_status drop_rows(const struct disk_work *work, struct store *store)
{
	enum kv_status status = KV_OK;
	for (size_t i = 0; status == KV_OK && i < work->op_count; i++) {
		const struct store_op *range = &work->ops[i];
		struct store_scan *scan = NULL;
		struct store_row row;
		status = store_scan_open(store, range->table, range->key, range->value, &scan);
		while (status == KV_OK && store_scan_next(store, scan, &row, &status))
			write_ops(store, &(struct store_op){.table = range->table, .remove = true, .key = row.key},
				  1, work->sync);
		store_scan_close(store, scan);
	}
	return status;
}

void disk_work_carry_out(struct disk_work *work, struct store *store)
{
	if (work->done || work->unreadable)
		return;
	work->done = true;
	if (work->kind == ACT_READ) {
		enum kv_status status = store_get(store, diskkey_table(work->table), buf_slice(&work->first),
						  /* cache_only: */ false, &work->value);
		work->found = status == KV_OK;
		work->status = status == KV_NOT_FOUND ? KV_OK : status;
	} else if (work->kind == ACT_SCAN) {
		work->status = scan_rows(work, store);
	} else if (work->kind == ACT_DROP) {
		work->status = drop_rows(work, store);
	} else if (work->ops) {
		write_ops(store, work->ops, work->op_count, work->sync);
	}
}

struct node_event disk_work_finish(struct disk_work *work, struct store *store)
{
	disk_work_carry_out(work, store);
	KV_ASSERT(work->status == KV_OK);
	switch (work->kind) {
	case ACT_READ:
		return (struct node_event){.kind = EV_READ_DONE,
					   .read = {.token = work->token,
						    .found = work->found,
						    .unreadable = work->unreadable,
						    .value = buf_slice(&work->value)}};
	case ACT_SCAN:
		return (struct node_event){.kind = EV_SCAN_DONE,
					   .scan = {work->token, work->count, work->rows, work->complete}};
	case ACT_SAVE_MAP:
		return (struct node_event){.kind = EV_MAP_SAVED, .map.map = &work->map};
	case ACT_CATALOG:
		return (struct node_event){.kind = EV_CATALOG, .catalog = work->catalog};
	default:
		return (struct node_event){.kind = EV_WRITE_DONE, .write.token = work->token};
	}
}

/* ---- at once ---- */

static void act_now(struct store *store, const struct action *a)
{
	struct disk_work *work = disk_work_new(a);
	disk_work_carry_out(work, store);
	disk_work_free(work);
}

void disk_apply(struct store *store, const struct disk_put *puts, uint32_t count)
{
	act_now(store, &(struct action){.kind = ACT_WRITE, .write = {.count = count, .puts = puts}});
}

void disk_put_map(struct store *store, const struct map_desc *map)
{
	act_now(store, &(struct action){.kind = ACT_SAVE_MAP, .save_map.map = map});
}

bool disk_get_map(struct store *store, struct arena *arena, struct map_desc *ret)
{
	CLEANUP(buf_release) struct buf bytes = BUF_INIT;
	if (store_get(store, STORE_META, slice_str(META_MAP), /* cache_only: */ false, &bytes) != KV_OK)
		return false;
	arena->limit = codec_arena_max(bytes.size);
	enum kv_status status = codec_map_decode(buf_slice(&bytes), arena, ret);
	KV_ASSERT(status == KV_OK);
	return true;
}

enum kv_status disk_replay(struct store *store) { return tree_store_replay(store); }

hlc_t disk_hlc_limit(struct store *store, uint32_t shard_count)
{
	hlc_t limit = 0;
	for (uint32_t i = 0; i < shard_count; i++) {
		char name[32];
		CLEANUP(buf_release) struct buf bytes = BUF_INIT;
		snprintf(name, sizeof name, "%s/%u", META_HLC_LIMIT, i);
		if (store_get(store, STORE_META, slice_str(name), /* cache_only: */ false, &bytes) != KV_OK)
			continue;
		KV_ASSERT(bytes.size == sizeof limit);
		limit = MAX(limit, load_le64(bytes.data));
	}
	return limit;
}

/* ---- the wire ---- */

void host_encode(const struct msg *m, struct buf *out)
{
	enum kv_status status = codec_encode(m, out);
	KV_ASSERT(status == KV_OK);
}

void host_decode(struct slice frame, struct arena *arena, struct msg *ret)
{
	struct frame_parts parts;
	bool whole = frame_split(frame, &parts);
	KV_ASSERT(whole);
	arena->limit = codec_arena_max(parts.meta.size);
	enum kv_status status = codec_decode(&parts.header, parts.meta, parts.value, arena, ret);
	KV_ASSERT(status == KV_OK);
}

/* ---- a small cluster ---- */

struct map_node host_node(node_id index)
{
	static const char *const names[HOST_NODES_MAX] = {"n0:1", "n1:1", "n2:1", "n3:1",
							  "n4:1", "n5:1", "n6:1", "n7:1"};
	KV_ASSERT(index < HOST_NODES_MAX);
	struct slice name = slice_str(names[index]);
	return (struct map_node){.index = index,
				 .uuid = {{(uint8_t)(index + 1)}},
				 .state = NODE_NORMAL,
				 .name = name,
				 .peer_address = name,
				 .client_address = name,
				 .weight = 1,
				 .features = HOST_FEATURES};
}

struct map_desc host_map(uint32_t count, uint32_t stride, struct map_node *nodes,
			 node_id rows[HOST_PARTITIONS * HOST_REPLICAS], uint64_t epochs[HOST_PARTITIONS])
{
	KV_ASSERT(count > 0);
	for (node_id i = 0; i < count; i++)
		nodes[i] = host_node(i);
	for (uint32_t p = 0; p < HOST_PARTITIONS; p++) {
		epochs[p] = 1;
		for (uint32_t i = 0; i < HOST_REPLICAS; i++)
			rows[p * HOST_REPLICAS + i] = (node_id)((p * stride + i) % count);
	}
	return (struct map_desc){.cluster = {{9}},
				 .name = slice_str("test"),
				 .epoch = 1,
				 .partitions = HOST_PARTITIONS,
				 .replicas = HOST_REPLICAS,
				 .node_count = count,
				 .nodes = nodes,
				 .rows = rows,
				 .config_epochs = epochs,
				 .voter_count = 1,
				 .feature_level = LEVEL_HIGHEST};
}

struct core_config host_config(node_id index, uint64_t incarnation, const struct map_desc *map)
{
	struct map_node node = host_node(index);
	return (struct core_config){.seed = index + 1u,
				    .shard_count = 1,
				    .node = node.uuid,
				    .incarnation = incarnation,
				    .boot_nonce = 100 * incarnation + index,
				    .name = node.name,
				    .peer_address = node.peer_address,
				    .client_address = node.client_address,
				    .weight = node.weight,
				    .features = node.features,
				    .map = map};
}
