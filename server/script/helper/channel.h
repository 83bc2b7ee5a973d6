/* SPDX-License-Identifier: Apache-2.0 */
/** The helper's end of the socket, which is descriptor 0. The calls block, and end the process if the node is gone. */
#ifndef KV_SERVER_SCRIPT_CHANNEL_H
#define KV_SERVER_SCRIPT_CHANNEL_H

#include "server/script/script_message.h"

/** Starts a message in the place of the last one. The caller appends its fields to the buffer. */
struct buf *channel_begin(enum script_kind kind, uint8_t byte);

/** The message so far, without its size. */
struct slice channel_draft(void);

/** Inside a bundle, the messages of all its runs leave together. */
void channel_send(void);

/** Sends a whole MESSAGE, and keeps the draft. Not in a bundle. */
void channel_send_other(struct slice message);

/**
 * The next message without its size, borrowed until the next call. It has at least its kind and its byte. A BUNDLE is
 * returned run by run.
 */
struct slice channel_receive(void);

/** Reports that the memory limit is reached, and exits. A script could catch a Lua error and go on allocating. */
NORETURN void channel_exhausted(void);

#endif
