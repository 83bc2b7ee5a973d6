/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/txn/parts.h"

#include "replication/model/value_delta.h"
#include "replication/txn/private_record.h"
#include "replication/txn/txns.h"

struct txn_parts parts_split(struct node_core *core, struct steps *steps)
{
	uint32_t keys_max = BUGGIFY(core, txn_parts_small) ? 1 : TXN_RECORD_KEYS_MAX;
	uint32_t part = 0, keys = 0;
	size_t size = 0;
	for (struct step_key *k = steps->keys; k != steps->keys + steps->key_count; k++) {
		if (keys == keys_max || (keys > 0 && size + k->size > TXN_RECORD_SIZE)) {
			part++;
			keys = 0;
			size = 0;
		}
		k->part = part;
		keys++;
		size += k->size;
	}
	return part > 0 ? (struct txn_parts){.id = private_parts_id(core, steps), .count = part + 1}
			: (struct txn_parts){0};
}

void parts_append_writes(struct buf *out, const struct steps *steps, uint32_t *at)
{
	KV_ASSERT(*at < steps->key_count);
	for (uint32_t part = steps->keys[*at].part; *at < steps->key_count && steps->keys[*at].part == part;
	     ++*at) {
		if (!step_key_is_stored(&steps->keys[*at]))
			continue;
		struct txn_write write = step_key_write(&steps->keys[*at]);
		CLEANUP(buf_release) struct buf delta = BUF_INIT;
		write.is_delta = value_delta_make(blob_slice(steps->keys[*at].base), write.value, &delta);
		if (write.is_delta)
			write.value = buf_slice(&delta);
		txn_write_append(out, &write);
	}
}
