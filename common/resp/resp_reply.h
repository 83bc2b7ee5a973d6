/* SPDX-License-Identifier: Apache-2.0 */
/** Replies of the Redis protocol, appended to a buffer. RESP3 differs from RESP2 only where a function takes it. */
#ifndef KV_RESP_REPLY_H
#define KV_RESP_REPLY_H

#include "base/buf.h"

/** Arguments for "%.*s" that quote a client's text in an error. */
#define RESP_QUOTE(text) (int)MIN((text).size, (size_t)128), (const char *)(text).data

void resp_reply_status(struct buf *out, const char *text);
void resp_reply_integer(struct buf *out, int64_t value);
void resp_reply_bulk(struct buf *out, struct slice bytes);
void resp_reply_text(struct buf *out, const char *text);
void resp_reply_null(struct buf *out, bool resp3);
void resp_reply_null_array(struct buf *out, bool resp3);

/** VALUE is not NaN. A bulk string in RESP2. */
void resp_reply_double(struct buf *out, bool resp3, double value);

/** Text for a human, which redis-cli prints without quoting. */
void resp_reply_verbatim(struct buf *out, bool resp3, struct slice text);

/** The text begins with an error code such as ERR. Line breaks in it become spaces. */
void resp_reply_error(struct buf *out, const char *format, ...) PRINTF_LIKE(2, 3);

/** Headers. COUNT elements follow, or COUNT pairs for a map. */
void resp_reply_array(struct buf *out, size_t count);
void resp_reply_set(struct buf *out, bool resp3, size_t count);
void resp_reply_map(struct buf *out, bool resp3, size_t count);

#endif
