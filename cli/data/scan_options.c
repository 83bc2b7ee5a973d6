/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/data/scan_options.h"

int scan_options_from_flags(struct ctl *ctl, bool prefer_strong, struct kv_scan_options *ret)
{
	const struct args *args = &ctl->args;
	bool one_replica = args->raw || args->replica;
	struct kv_scan_options options = KV_SCAN_OPTIONS_INIT;
	prefer_strong |= ctl->policy.level == KV_LEVEL_STRONG && !args_given(args, FLAG_CONSISTENCY);
	options.level = prefer_strong && !one_replica ? KV_LEVEL_STRONG : KV_LEVEL_EVENTUAL;
	if (args_typed(args, FLAG_SESSION_FILE))
		options.level = KV_LEVEL_SESSION;
	if (args_typed(args, FLAG_CONSISTENCY))
		options.level = args->level == KV_LEVEL_AVAILABLE ? KV_LEVEL_EVENTUAL : args->level;
	if (options.level != KV_LEVEL_EVENTUAL && one_replica)
		return ctl_usage(ctl, "--replica and --raw read one replica, so they allow only -c eventual");

	options.replies = ctl_replies(ctl);
	if (options.replies > KV_REPLIES_ONE && one_replica)
		return ctl_usage(ctl, "--replica and --raw read one replica; omit them, or omit --replies");

	/* It has to work on the last node, whatever the defaults are. */
	if (args_given(args, FLAG_CONSISTENCY) && args->level == KV_LEVEL_AVAILABLE) {
		if (options.replies > KV_REPLIES_ONE)
			return ctl_usage(ctl,
					 "--replies applies only to eventual reads; use -c eventual, or omit it");
		options.replies = KV_REPLIES_ONE;
	}

	if (!ctl_open(ctl, NULL))
		return ctl_not_open();
	options.bucket = args->bucket;
	options.timeout_ms = ctl_timeout_ms(ctl);
	options.raw = args->raw;
	options.session = ctl->session;
	int code = 0;
	if (args->replica && (options.node = ctl_find_node(ctl, args->replica, &code)) == KV_NODE_NONE)
		return code;
	*ret = options;
	return 0;
}
