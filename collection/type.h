/* SPDX-License-Identifier: Apache-2.0 */
/** The type of a key's value. The numbers are stored and sent, so they never change. */
#ifndef KV_COLLECTION_TYPE_H
#define KV_COLLECTION_TYPE_H

enum value_type { VALUE_STRING, VALUE_HASH, VALUE_SET, VALUE_ZSET, VALUE_LIST };

#endif
