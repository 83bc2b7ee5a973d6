/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/peers/backlog.h"

/** Drops the reports of core CORE of FROM, and of the cores that a node with SHARDS of them does not have. */
static void drop(struct backlog_table *table, node_id from, uint32_t core, uint32_t shards)
{
	KV_ASSERT(table->count <= BACKLOG_REPORTS_MAX);
	uint32_t kept = 0;
	for (uint32_t i = 0; i < table->count; i++) {
		const struct backlog_report *report = &table->reports[i];
		if (report->from != from || (report->core != core && report->core < shards))
			table->reports[kept++] = *report;
	}
	table->count = kept;
}

void backlog_hear(struct backlog_table *table, node_id from, const struct msg_heartbeat *heartbeat)
{
	const struct hint_backlog *backlog = &heartbeat->backlog;
	KV_ASSERT(backlog->count <= PING_BACKLOG_MAX);
	drop(table, from, heartbeat->core, heartbeat->shards);
	for (uint32_t i = 0; i < backlog->count && table->count < BACKLOG_REPORTS_MAX; i++)
		table->reports[table->count++] = (struct backlog_report){.from = from,
									 .core = heartbeat->core,
									 .target = backlog->items[i].target,
									 .pending = backlog->items[i].pending};
}

void backlog_forget(struct backlog_table *table, node_id from)
{
	drop(table, from, /* core= */ 0, /* shards= */ 0);
}

uint64_t backlog_pending(const struct backlog_table *table, node_id target)
{
	uint64_t pending = 0;
	for (uint32_t i = 0; i < table->count; i++)
		pending += table->reports[i].target == target ? table->reports[i].pending : 0;
	return pending;
}
