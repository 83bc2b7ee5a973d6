/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/cluster/staged.h"

#include <poll.h>

#include "base/clock.h"
#include "base/region_list.h"
#include "cli/cluster/change.h"
#include "cli/cluster/region_view.h"
#include "cli/text/text.h"

enum { POLL_MS = 2 };

#define MAP_WAIT_US (10 * USEC_PER_SEC)

void staged_node_words(const struct kv_node *node, const struct kv_node *nodes, size_t count,
		       const struct kv_staged *staged, struct buf *words)
{
	KV_ASSERT(words->size == 0);
	if (node->state == KV_NODE_STAGED && node->replaces != KV_NODE_NONE)
		buf_printf(words, "replaces %s", change_node_name(nodes, count, node->replaces));
	else if (node->state == KV_NODE_STAGED)
		buf_append_str(words, "joins");
	else if (node->gone_staged)
		buf_append_str(words, "gone");
	else if (node->leave_staged)
		buf_append_str(words, "leaves");
	else if (node->keep_staged)
		buf_append_str(words, "stays");
	const struct kv_staged_node *next =
		staged && node->index < staged->node_count ? &staged->nodes[node->index] : NULL;
	if (next && next->weight != 0)
		buf_printf(words, "%sweight %u", words->size ? ", " : "", next->weight);
	if (next && next->has_zone)
		buf_printf(words, "%s%s%s", words->size ? ", " : "", next->zone[0] ? "zone " : "no zone",
			   next->zone);
}

static void describe_replicas(const struct kv_regions *regions, const struct kv_staged *staged, struct buf *out)
{
	if (regions->count == 0 && staged->replicas != 0)
		buf_printf(out, "%sthe replication factor becomes %u", out->size ? ", " : "", staged->replicas);

	for (size_t i = 0; i < regions->count; i++) {
		const struct kv_region *region = regions->regions[i];
		if (region->replicas_next != region->replicas)
			buf_printf(out, "%sregion %s goes from %u to %u replica%s", out->size ? ", " : "",
				   region->name, region->replicas, region->replicas_next,
				   text_plural(region->replicas_next));
	}
}

/** True if a node joins, and the only change of replicas is the one that the cluster stages with its third node. */
static bool follows_nodes(const struct region_view *view, const struct kv_staged *staged, uint32_t replicas)
{
	bool any_joins = false;
	for (size_t i = 0; i < view->node_count; i++)
		any_joins |= view->nodes[i].state == KV_NODE_STAGED;
	return any_joins && replicas < REGION_REPLICAS_DEFAULT &&
	       staged->replicas == replicas - 1 + REGION_REPLICAS_DEFAULT;
}

static enum kv_status describe(struct ctl *ctl, uint32_t replicas, struct staged *s, struct kv_error *err)
{
	struct buf *out = &s->words;
	CLEANUP(region_view_release) struct region_view view = {0};
	struct kv_staged *staged;
	enum kv_status status = region_view_read(ctl, &view, err);
	if (status == KV_OK)
		status = kv_staged_get(ctl->client, &staged, err);
	if (status != KV_OK)
		return status;

	buf_clear(out);
	for (const struct kv_node *node = view.nodes; node < view.nodes + view.node_count; node++) {
		CLEANUP(buf_release) struct buf words = BUF_INIT;
		staged_node_words(node, view.nodes, view.node_count, staged, &words);
		if (words.size > 0)
			buf_printf(out, "%s%s %s%s", out->size ? ", " : "", node->name,
				   node->gone_staged ? "is " : "", buf_cstr(&words));
	}
	size_t nodes_size = out->size;
	describe_replicas(view.regions, staged, out);
	s->own_size = follows_nodes(&view, staged, replicas) ? nodes_size : out->size;
	kv_staged_free(staged);
	return KV_OK;
}

enum kv_status staged_read(struct ctl *ctl, uint64_t epoch, struct staged *s, struct kv_error *err)
{
	for (usec_t until_us = clock_mono_us() + MAP_WAIT_US; clock_mono_us() < until_us; poll(NULL, 0, POLL_MS)) {
		/* The client may get another map between any two calls. */
		struct kv_cluster_info before, after;
		enum kv_status status = kv_cluster_info(ctl->client, &before, err);
		if (status == KV_OK)
			status = describe(ctl, before.replicas, s, err);
		if (status == KV_OK)
			status = kv_cluster_info(ctl->client, &after, err);
		if (status != KV_OK)
			return status;
		s->epoch = after.epoch;
		if (before.epoch == after.epoch && after.epoch >= epoch)
			return KV_OK;
		(void)kv_ping(ctl->client, NULL, ctl_timeout_ms(ctl), NULL,
			      NULL); /* whose response announces a newer map */
	}
	*err = (struct kv_error){.status = KV_UNAVAILABLE,
				 .message = "no node has sent the newest cluster map; try again"};
	return err->status;
}

void staged_release(struct staged *s) { buf_release(&s->words); }
