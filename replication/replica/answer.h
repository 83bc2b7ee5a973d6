/* SPDX-License-Identifier: Apache-2.0 */
/**
 * What this node answers as a replica. An answer leaves only when every write it tells of is durable, but to a PUSH or READ whose
 * sender does not ask for that.
 */
#ifndef KV_REPLICATION_ANSWER_H
#define KV_REPLICATION_ANSWER_H

#include "replication/core/core.h"
#include "replication/replica/served.h"
#include "replication/replica/slot.h"

/** Answers REQ without a word about its key. */
void answer_plain(struct node_core *core, node_id to, const struct msg *req, enum replica_answer answer);

/** The same, because the disk is nearly full. */
void answer_no_room(struct node_core *core, node_id to, const struct msg *req);

/** The same, because REQ is spliced and cannot be made whole. */
void answer_no_base(struct node_core *core, node_id to, const struct msg *req);

/** To a read that has met a lock, and cannot learn whether its holder has committed. */
void answer_unknown_fate(struct node_core *core, node_id to, const struct msg *req, bool is_stuck);

/** Sends M, which is copied; its record points into BYTES. */
void answer_now(struct node_core *core, node_id to, const struct served *served, const struct msg *m,
		struct blob *bytes);

/** Sends M, the answer to REQ about SLOT's key, when the key's last write is durable; at once if REQ does not ask for that. */
void answer_durable(struct node_core *core, node_id to, const struct served *served, const struct msg *req,
		    const struct msg *m, struct slot *slot);

/** Writes up to core->write_done became durable: answers that waited for them go. */
void answers_let_go(struct node_core *core);

void answers_init(struct node_core *core);
void answers_release(struct node_core *core);

#endif
