/* SPDX-License-Identifier: Apache-2.0 */
/** A shard's session watermark (struct shard_watermark), which it writes and the other shards read. Its fields need not be of one moment. */
#ifndef KV_SERVER_SHARED_WATERMARK_H
#define KV_SERVER_SHARED_WATERMARK_H

#include <stdint.h>

struct shared_watermark {
	_Atomic uint64_t on_quorum, on_all, left_epoch, latest;
};

#endif
