/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/move/move_invariants.h"

#include "replication/model/quorum.h"
#include "replication/move/leaving.h"
#include "replication/move/move.h"
#include "replication/replica/partition.h"
#include "replication/replica/slot.h"

static enum move_stage stored_stage_of(const struct move *move)
{
	if (move->step >= MOVE_IS_CLOSING)
		return MOVE_DONE;
	return move->step >= MOVE_IS_CHECKING || move->stays ? MOVE_CHECKING : MOVE_COPYING;
}

static const char *broken_in_move(struct node_core *core, const struct move *move, const struct row *row)
{
	const struct partition *p = partition_at(core, move->partition);
	if (!uuid_equal(&move->session, &row->move->session))
		return "a move has the session that the map gives it";
	if (ilink_is_linked(&move->copy_link) != (move->step == MOVE_IS_COPYING))
		return "a move takes turns for pages while it copies, and only then";
	if (move->stays && (move->step == MOVE_IS_EMPTYING || move->step == MOVE_IS_COPYING))
		return "a replica that stays keeps its data";
	if (move->step < MOVE_IS_JOINING)
		return NULL;
	if (!uuid_equal(&p->session, &move->session) || p->stage != stored_stage_of(move))
		return "the stored stage of a move follows its step";
	if (move->step < MOVE_IS_REPORTING && !row_old_majority(row, move->opened))
		return "a replica joins only with the floors of a quorum of the old ones";
	if (p->joined == 0 || slots_floors(core->slots, move->partition)->fence.hlc < p->joined)
		return "a replica that has joined refuses earlier ballots";
	if (move->step > MOVE_IS_JOINING && core->write_done < p->join_token)
		return "a replica copies only once its floors are durable";
	if (move->step == MOVE_IS_REPORTING && core->write_done < move->token)
		return "a move is reported as done only once that is durable";
	return NULL;
}

const char *moves_broken_invariant(struct node_core *core, uint16_t partition)
{
	const struct moves *all = core->moves;
	if (all->map_changed) /* the next tick follows the map */
		return NULL;
	const struct row row = cluster_map_row(core->map, partition);
	const struct move *found = NULL;
	uint32_t count = 0;
	for (struct ilink *l = ilist_first(&all->in); l; l = ilist_next(&all->in, l)) {
		const struct move *move = container_of(l, struct move, link);
		count += move->partition == partition;
		found = move->partition == partition ? move : found;
	}
	if (count != (row.move && map_move_awaits(&core->map->desc, row.move, core->self) ? 1 : 0))
		return "a core runs one move for each that awaits it in the map";
	if (leaving_owes(core, partition) && partition_serves(core, partition))
		return "a partition that is being given up is not served";
	return found ? broken_in_move(core, found, &row) : NULL;
}
