/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/peers/reply_clock.h"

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

static bool answer_is_sane(const struct node_core *core, const struct msg *m)
{
	const struct msg_replica_reply *a = &m->answer;
	/* A read is judged by the greatest clock reading told, so one that cannot be taken over spoils it. */
	bool tells_time = m->opcode == OP_READ || m->opcode == OP_PREPARE;
	if (tells_time && core_is_ahead(core, (struct version){.hlc = m->hlc}))
		return false;
	if (m->opcode == OP_READ && detector_confirms_setback(core))
		return true;
	return !core_is_ahead(core, a->record.ver) && !core_is_ahead(core, a->promise) &&
	       !core_is_ahead(core, a->stored);
}

bool reply_take_clocks(struct node_core *core, const struct msg *m)
{
	const struct msg_replica_reply *a = &m->answer;
	KV_ASSERT(m->reply && opcode_is_replica(m->opcode));
	core_observe(core, a->record.ver.hlc);
	core_observe(core, a->stored.hlc);
	return answer_is_sane(core, m);
}
