/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/core/disk_call.h"

#include "replication/core/actions.h"
#include "replication/core/core.h"

struct disk_call {
	struct hmap_node node;
	disk_read_fn *read;
	disk_scan_fn *scan; /* both NULL: cancelled */
	void *owner;
};

static uint64_t add(struct node_core *core, struct disk_call what)
{
	struct disk_call *call = xmalloc(sizeof *call);
	*call = what;
	hmap_add(&core->reads, &call->node, hash_u64(++core->token_last));
	return core->token_last;
}

static struct disk_call *find(const struct node_core *core, uint64_t token)
{
	struct hmap_node *node = hmap_first_same(&core->reads, hash_u64(token)); /* hash_u64 is a permutation */
	KV_ASSERT(node);
	return container_of(node, struct disk_call, node);
}

void core_read(struct node_core *core, const struct disk_key *key, disk_read_fn *done, void *owner)
{
	struct action *a = actions_add(core->out, ACT_READ);
	a->read.token = add(core, (struct disk_call){.read = done, .owner = owner});
	a->read.key = *key;
	core->stats.disk_reads++;
}

void core_look(struct node_core *core, const struct disk_key *key, disk_read_fn *done, void *owner)
{
	core_read(core, key, done, owner);
	core->out->items[core->out->count - 1].read.look = true;
}

uint64_t core_scan(struct node_core *core, const struct disk_scan *scan, disk_scan_fn *done, void *owner)
{
	struct action *a = actions_add(core->out, ACT_SCAN);
	a->scan.token = add(core, (struct disk_call){.scan = done, .owner = owner});
	a->scan.scan = *scan;
	return a->scan.token;
}

void core_scan_cancel(struct node_core *core, uint64_t token)
{
	if (token != 0)
		find(core, token)->scan = NULL;
}

void disk_calls_done(struct node_core *core, const struct node_event *ev)
{
	bool is_read = ev->kind == EV_READ_DONE;
	struct disk_call *found = find(core, is_read ? ev->read.token : ev->scan.token), call = *found;
	KV_ASSERT(is_read == (call.read != NULL));
	hmap_remove(&core->reads, &found->node);
	free(found);
	if (is_read)
		call.read(core, call.owner, &ev->read);
	else if (call.scan)
		call.scan(core, call.owner, ev->scan.rows, ev->scan.count, ev->scan.done);
}

void disk_calls_release(struct node_core *core)
{
	for (struct hmap_node *node; (node = hmap_first(&core->reads));) {
		hmap_remove(&core->reads, node);
		free(container_of(node, struct disk_call, node));
	}
	hmap_release(&core->reads);
}
