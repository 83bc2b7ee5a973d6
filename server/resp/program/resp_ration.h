/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Lets Symfony invalidate a cache tag that has more items than one transaction can delete.
 *
 * A script that passes a limit fails as a whole and cannot catch that, because most scripts would then give a wrong result. Symfony's
 * is written for Redis Cluster: it expects that some keys are refused, stores their names, and has its client delete them. So this
 * script alone is rationed. It gets an error for each key that no longer fits, and the rest of it commits. It copies the set of the remaining
 * names and deletes the original, which becomes a rename, so that the set may have any size.
 */
#ifndef KV_SERVER_RESP_RATION_H
#define KV_SERVER_RESP_RATION_H

#include "server/resp/session/resp_call.h"

/** True if SOURCE is that script. It is known by its statements, since other lines differ between releases. */
bool resp_ration_applies(struct slice source);

/** Fails COMMAND, of a rationed script, if it needs a key for which VIEW has no room. */
void resp_ration_check(struct resp_call *command, const struct resp_view *view);

#endif
