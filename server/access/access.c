/* SPDX-License-Identifier: Apache-2.0 */
#include "server/access/access.h"

#include "server/access/login.h"

struct access *access_new(bool network_is_trusted)
{
	struct access *access = xmalloc(sizeof *access);
	*access = (struct access){.network_is_trusted = network_is_trusted, .logins = logins_new()};
	return access;
}

void access_free(struct access *access)
{
	if (!access)
		return;
	logins_free(access->logins);
	free(access);
}
