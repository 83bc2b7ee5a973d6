/* SPDX-License-Identifier: Apache-2.0 */
/** Adds any number of items to a collection, or removes them, with commands as large as the cluster takes. One owner. */
#ifndef KV_CLI_DATA_ITEM_SENDER_H
#define KV_CLI_DATA_ITEM_SENDER_H

#include "cli/ctl/ctl.h"
#include "collection/encoding.h"

enum {
	ITEM_SENDER_COMMAND_SIZE = 1 << 20, /* bytes of items; halved until the cluster takes it */
	ITEM_SENDER_COMMAND_ITEMS = 4096,
	ITEM_SENDER_CLOCK_MS = 2000, /* by which the cluster's clock may be ahead when a command arrives */
};

/** Only a list takes ITEM_PREPEND, and it does not take ITEM_REMOVE. */
enum item_action { ITEM_ADD, ITEM_PREPEND, ITEM_REMOVE };

/** The caller sets all but the private fields. It owns nothing. */
struct item_sender {
	struct kv_client *client;
	struct kv_options
		options; /* the first command sets if_present, so that a key that expires does not begin again */
	struct slice key;
	enum value_type type;
	bool has_state;      /* of a stream: its items are removed as they are stored, so that no counter changes */
	size_t refused_size; /* private, and the next */
	uint64_t lasts_ms;   /* when the last of the items that were added expires; UINT64_MAX: never */
};

/** True if all that S has added are fields that have expired, or are about to. A key with no others may then be gone. */
bool item_sender_may_have_lapsed(const struct item_sender *s);

/** ITEMS are encoded one after another, without a header. The errors of kv_command. KV_CLOSED: Ctrl-C. */
enum kv_status item_sender_send(struct item_sender *s, enum item_action action, struct slice items,
				struct kv_error *err);

#endif
