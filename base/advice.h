/* SPDX-License-Identifier: Apache-2.0 */
/**
 * What messages advise about a data directory that cannot be used. The diagnosis may be wrong, or the directory may hold the last
 * copy of some keys, so none advises discarding it without a check and a way back.
 */
#ifndef KV_BASE_ADVICE_H
#define KV_BASE_ADVICE_H

/** For a struct error, which has no room for more. */
#define ADVICE_KEEP_FILES "keep its files and see 'kvctl help node replace'"

#define ADVICE_SET_ASIDE                                                                                           \
	"before you replace the node, check that 'kvctl health' passes without it; "                               \
	"move its data directory aside instead of deleting it, so that you can move it back "                      \
	"(see 'kvctl help node replace')"

#endif
