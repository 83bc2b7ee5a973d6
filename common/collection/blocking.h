/* SPDX-License-Identifier: Apache-2.0 */
/** The blocking pops and moves, as kvd's own clients run them: by attempts with a command that does not block. Pure. */
#ifndef KV_COLLECTION_BLOCKING_H
#define KV_COLLECTION_BLOCKING_H

#include "base/decimal.h"
#include "collection/command.h"
#include "resp/resp_text.h"

struct coll_blocking {
	const char *name;
	const char *attempt;
	const char *
		side; /* if set, the arguments are keys, which the attempt takes between their number and this word */
	bool timeout_first; /* and not last */
};

/** Ignores case. NULL for any other command. */
static inline const struct coll_blocking *coll_blocking_find(struct slice name)
{
	static const struct coll_blocking all[] = {
		{"blpop", "lmpop", "left", false},   {"brpop", "lmpop", "right", false},
		{"bzpopmin", "zmpop", "min", false}, {"bzpopmax", "zmpop", "max", false},
		{"blmpop", "lmpop", NULL, true},     {"bzmpop", "zmpop", NULL, true},
		{"blmove", "lmove", NULL, false},    {"brpoplpush", "rpoplpush", NULL, false}};
	for (size_t i = 0; i < ARRAY_SIZE(all); i++) {
		if (resp_is(name, all[i].name))
			return &all[i];
	}
	return NULL;
}

/** Reads a timeout in seconds. 0 means forever, and gives one of 30,000 years. False if it is no number from 0 on. */
MUST_USE static inline bool coll_blocking_timeout(struct slice text, uint64_t *ret_us)
{
	const double forever = 1e12;
	double seconds;
	if (!decimal_parse_double(text, &seconds) || seconds < 0)
		return false;
	*ret_us = (uint64_t)((seconds > 0 && seconds < forever ? seconds : forever) * 1e6);
	return true;
}

#endif
