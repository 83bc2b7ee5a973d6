/* SPDX-License-Identifier: Apache-2.0 */
/**
 * What the operator (workload/admin.h) does about regions: name the first, give one replicas or take them away, remove one, and give up
 * one that is lost. It adds the nodes of a new region like any others.
 */
#ifndef KV_SIM_PROCEDURES_H
#define KV_SIM_PROCEDURES_H

#include "proto/msg.h"

struct sim;

/** True if the cluster is still to get its first region. No machine can join before that. *RET is then the change to ask for. */
bool procedures_name(const struct sim *sim, struct msg_change *ret);

/** True if all nodes of a region are dead. *RET is then the change that gives it up. */
bool procedures_give_up(struct sim *sim, struct msg_change *ret);

/** Draws a change of a region into *RET. False if there is none to ask for, as when it has destroyed a region instead. */
bool procedures_draw(struct sim *sim, struct msg_change *ret);

/** True if the staged numbers of replicas are too small for the dead nodes that a commit would leave in the map. */
bool procedures_are_reckless(const struct sim *sim);

#endif
