/* SPDX-License-Identifier: Apache-2.0 */
/** Advice that several messages give, so that they agree. */
#ifndef KV_BASE_ADVICE_H
#define KV_BASE_ADVICE_H

/** A timeout does not show that a node is down. */
#define ADVICE_SILENT_REPLICAS "nodes may be busy or unreachable, see 'kvctl doctor'"

/** For a request that lacks its quorum, and is strong only because nobody has chosen anything. */
#define ADVICE_DEFAULT_LEVEL                                                                                       \
	"the default level strong needs a quorum; level eventual, set in the client or the bucket, does not"

/*
 * For a data directory that cannot be used. The diagnosis may be wrong, or the directory may hold the last copy of some keys, so
 * discarding it needs a check and a way back. The first is for a struct error, which has no room for more.
 */
#define ADVICE_KEEP_FILES "keep its files and see 'kvctl help node replace'"

#define ADVICE_SET_ASIDE                                                                                           \
	"before you replace the node, check that 'kvctl health' passes without it; "                               \
	"move its data directory aside instead of deleting it, so that you can move it back "                      \
	"(see 'kvctl help node replace')"

#endif
