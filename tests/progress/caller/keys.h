/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Names the keys of the load, and tells the judge which nodes have them.
 *
 * While a minority of the nodes is down, a transaction on 200 keys would always have one without a quorum, and could never be required
 * to succeed. So the first `spared_pct` percent of the keys get names that keep their quorum without the nodes in `victim_bits`.
 *
 * The replicas are those of the map at the setup.
 */
#ifndef KV_TESTS_PROGRESS_CALLER_KEYS_H
#define KV_TESTS_PROGRESS_CALLER_KEYS_H

#include <kv/client.h>

#include "base/buf.h"

enum { KEY_TEXT_SIZE = 24 };

/** Reads the map through CLIENT, which may block. */
void keys_init(struct kv_client *client);

/** Writes the name of the key NUMBER, which begins with PREFIX, into TEXT. */
struct kv_slice keys_name(const char *prefix, uint32_t number, char text[KEY_TEXT_SIZE]);

/** These append words of the form `KEY=REPLICAS` to LIST, with a bit for each node: for KEY, or for a key of each partition. */
void keys_list(struct buf *list, struct kv_slice key);
void keys_list_all(struct buf *list);

#endif
