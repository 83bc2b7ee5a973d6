/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Atomic updates of one key: get-and-set, setting or clearing a time to live, increments with a time to live, and
 * overwriting a range. The conventions of <kv/client.h> apply.
 */
#ifndef KV_UPDATE_H
#define KV_UPDATE_H

#include <kv/client.h>

#ifdef __cplusplus
extern "C" {
#endif

#pragma GCC visibility push(default)

/** What kv_update does to the value. */
enum kv_update_action {
	KV_UPDATE_KEEP = 1,     /* change only the expiry; the key must exist */
	KV_UPDATE_SET = 2,      /* store `value` */
	KV_UPDATE_DELETE = 3,   /* delete the key */
	KV_UPDATE_APPEND = 4,   /* append `value` */
	KV_UPDATE_SPLICE = 5,   /* write `value` at `offset`, and fill a gap with zero bytes */
	KV_UPDATE_ADD = 6,      /* add `delta` to a 64-bit integer without plus sign or leading zeros */
	KV_UPDATE_ADD_FLOAT = 7 /* add `value`, a floating-point number as text */
};

/** Conditions on the current expiry. A key without one counts as expiring infinitely late. */
enum kv_if_ttl {
	KV_IF_TTL_NONE = 1,   /* the key has no expiry */
	KV_IF_TTL_SOME = 2,   /* it has one */
	KV_IF_TTL_LATER = 4,  /* the new expiry is later */
	KV_IF_TTL_EARLIER = 8 /* the new expiry is earlier */
};

/** Initialize it with KV_UPDATE_INIT. Setting a field that the action does not use returns KV_INVALID. */
struct kv_update {
	uint32_t size; /* sizeof(struct kv_update) */
	enum kv_update_action action;
	struct kv_slice value;
	int64_t delta;
	/* Instead of kv_options.ttl_ms: the expiry time on the cluster's clock. A time in the past deletes the key. */
	uint64_t expires_ms;
	const struct kv_slice *if_value; /* the key must hold exactly these bytes; NULL: any */
	uint32_t offset;
	uint32_t if_ttl; /* enum kv_if_ttl, or-ed; the key must exist */
	bool keep_ttl;   /* keep an existing expiry; the new one applies only to a key without one */
	bool return_old; /* KEEP, SET, DELETE: return the previous value */
	uint8_t reserved[6];
};

#define KV_UPDATE_INIT(action) {sizeof(struct kv_update), (action), {NULL, 0}, 0, 0, NULL, 0, 0, false, false, {0}}

/**
 * Atomically checks the conditions, changes the value and sets the expiry. It is a strong write that is applied at most
 * once and gives the key a new version. The options' conditions and fencing token apply. Without ttl_ms, expires_ms or
 * keep_ttl, a new value gets its bucket's default time to live if there is one. Otherwise, and with KV_UPDATE_KEEP, the
 * key no longer expires. An absent key counts as empty, or as 0.
 *
 * On KV_OK the item's value is the previous value (return_old; see kv_item_existed), the new size as text (APPEND, SPLICE)
 * or the sum as text (ADD, ADD_FLOAT). kv_item_number reads the integers.
 *
 * KV_CONDITION_FAILED: a condition failed, the value is not a number, or the sum is out of range.
 * KV_IN_DOUBT with kv_item_is_lost: the update was applied, but its value is lost. A retry gets the same
 * value, also after a failover, except as docs/reference/retry-rules.md says under "Lost reply".
 */
enum kv_status kv_update(struct kv_client *client, const struct kv_options *options, struct kv_slice key,
			 const struct kv_update *update, struct kv_item *ret_item, struct kv_error *err);

/** Works like kv_update, and copies the key and the values. It can fail as kv_put_async does. */
enum kv_status kv_update_async(struct kv_client *client, const struct kv_options *options, struct kv_slice key,
			       const struct kv_update *update, kv_callback callback, void *arg,
			       struct kv_error *err);

/** True if the key had a value before a KEEP, SET or DELETE update, or when an update was refused. */
bool kv_item_existed(const struct kv_item *item);

/** True if the update's value is not known. After KV_CONDITION_FAILED, kv_item_existed is then not known either. */
bool kv_item_is_lost(const struct kv_item *item);

#pragma GCC visibility pop

#ifdef __cplusplus
}
#endif

#endif
