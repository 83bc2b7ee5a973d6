/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/peers/one_read.h"

#include "replication/core/core.h"
#include "replication/model/quorum.h"
#include "replication/peers/detector.h"

#define WINDOW_US (250 * USEC_PER_MSEC)

/* A disk is much slower than another if its reads take so many times as long, and the margin on top. */
#define SLOW_TIMES     3u
#define SLOW_MARGIN_US 250u

#define PATIENCE_READS 4u /* times the mean of a read */
#define PATIENCE_SHARE 4u /* but at most this part of a replica's timeout */

/* ---- the secret, and trust ---- */

void one_read_init(struct node_core *core)
{
	KV_ASSERT(!core->config.one_read || !siphash_key_is_zero(core->config.digest_secret.key));
	core->one_read->secret = core->config.digest_secret;
}

static bool is_older(struct digest_secret a, struct digest_secret b)
{
	if (a.drawn_us != b.drawn_us)
		return a.drawn_us < b.drawn_us;
	return a.key.low < b.key.low;
}

void one_read_report(const struct node_core *core, struct msg_heartbeat *h)
{
	const struct one_read *own = core->one_read;
	h->secret = own->on ? own->secret : (struct digest_secret){0};
	h->disk_read_us = (uint32_t)MIN(own->disk_us, (usec_t)UINT32_MAX);
	h->offer_was_wrong = own->found_wrong;
}

void one_read_hear(struct node_core *core, struct one_read_peer *peer, const struct msg_heartbeat *h)
{
	peer->key = h->secret.key;
	peer->disk_read_us = h->disk_read_us;
	peer->found_wrong |= h->offer_was_wrong;

	if (!siphash_key_is_zero(h->secret.key) && is_older(h->secret, core->one_read->secret))
		core->one_read->secret = h->secret;
}

struct siphash_key one_read_key(const struct node_core *core)
{
	return core->one_read->on ? core->one_read->secret.key : (struct siphash_key){0};
}

bool one_read_is_shared(const struct node_core *core, const struct row *row, uint32_t bits)
{
	for (uint32_t i = 0; i < row->count; i++) {
		const struct one_read_peer *peer = &core->detector->peers[row->nodes[i]].one_read;
		if (bits & 1u << i && !siphash_key_equal(peer->key, core->one_read->secret.key))
			return false;
	}
	return true;
}

void one_read_distrust(struct node_core *core)
{
	core->one_read->found_wrong = true;
	core->one_read->on = false;
}

static bool any_node_found_wrong(const struct node_core *core)
{
	for (node_id i = 0; i < core->detector->peers_end; i++) {
		const struct peer *peer = &core->detector->peers[i];
		if (peer->known && peer->one_read.found_wrong)
			return true;
	}
	return core->one_read->found_wrong;
}

/* ---- the speed of reads ---- */

void one_read_note_read(struct node_core *core, usec_t total_us, usec_t disk_us)
{
	struct one_read *own = core->one_read;
	own->total_sum_us += total_us;
	own->disk_sum_us += disk_us;
	own->count++;
	own->overdue = false;
}

void one_read_note_overdue(struct node_core *core) { core->one_read->overdue = true; }

static void end_window(struct one_read *own, usec_t now_us)
{
	KV_ASSERT(own->count > 0);
	own->total_us = own->total_sum_us / own->count;
	own->disk_us = own->disk_sum_us / own->count;
	own->total_sum_us = own->disk_sum_us = 0;
	own->count = 0;
	own->window_end_us = now_us + WINDOW_US;
}

bool one_read_is_slow(const struct node_core *core, const struct row *row)
{
	const struct one_read *own = core->one_read;
	if (own->overdue || core->disk.state.stalled || core->disk.state.degraded)
		return true;

	/* Queues are left out: where disks are the limit, more reads would only make them longer. */
	uint32_t faster = 0;
	for (uint32_t i = 0; i < row->count; i++) {
		usec_t theirs_us = core->detector->peers[row->nodes[i]].one_read.disk_read_us;
		if (row->nodes[i] != core->self && own->disk_us > SLOW_TIMES * theirs_us + SLOW_MARGIN_US)
			faster |= 1u << i;
	}
	return faster != 0 && row_majority(row, faster);
}

usec_t one_read_patience_us(const struct node_core *core)
{
	return MIN(READ_HEDGE_MIN_US + PATIENCE_READS * core->one_read->total_us,
		   core->config.replica_timeout_us / PATIENCE_SHARE);
}

void one_read_tick(struct node_core *core)
{
	struct one_read *own = core->one_read;
	own->suspended = any_node_found_wrong(core);
	own->on = core->config.one_read && !own->suspended;

	if (own->count > 0 && core->now.mono_us >= own->window_end_us)
		end_window(own, core->now.mono_us);
}
