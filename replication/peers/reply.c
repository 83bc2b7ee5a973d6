/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/peers/reply.h"

#include "replication/core/actions.h"
#include "replication/core/core.h"
#include "replication/core/setback.h"
#include "replication/peers/detector.h"

void core_reply(struct node_core *core, uint64_t client, const struct msg *m)
{
	struct msg *sent = actions_copy(core->out, m, sizeof *m);
	/* A client's writes are made with the time it is told: with an old one they would lose to what was there long before. */
	sent->hlc = detector_clock_is_off(core) || setback_wait_ms(core) > 0 ? 0 : core_stamp(core);
	sent->epoch = core->map ? core->map->desc.epoch : 0;
	struct action *a = actions_add(core->out, ACT_REPLY);
	a->reply.client = client;
	a->reply.msg = sent;
}
