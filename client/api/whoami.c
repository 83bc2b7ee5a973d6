/* SPDX-License-Identifier: Apache-2.0 */
/* kv_whoami: who a node takes this client for. */
#include <kv/catalog.h>

#include "client/api/admin.h"

struct whoami_told {
	struct kv_login out;
	char user[NAME_SIZE_MAX + 1];
	char text[AUTH_ROLES_SIZE_MAX + 1];
	const char *roles[USER_ROLES_MAX + 2];
};

static struct kv_login *login_build(const struct msg_auth *a)
{
	struct whoami_told *told = xcalloc(1, sizeof *told);
	call_copy_text(told->user, sizeof told->user, a->user);
	call_copy_text(told->text, sizeof told->text, a->roles);
	size_t count = 0;
	char *rest = NULL;
	for (char *role = strtok_r(told->text, " ", &rest); role && count < ARRAY_SIZE(told->roles);
	     role = strtok_r(NULL, " ", &rest))
		told->roles[count++] = role;
	told->out = (struct kv_login){.user = a->user.size > 0 ? told->user : NULL,
				      .by_certificate = a->by_certificate,
				      .auth_enabled = a->enabled,
				      .role_count = count,
				      .roles = told->roles};
	return &told->out;
}

enum kv_status kv_whoami(struct kv_client *client, unsigned timeout_ms, struct kv_login **ret_login,
			 struct kv_error *err)
{
	struct call call;
	enum kv_status status =
		admin_call_init(client, &call, OP_AUTH, RETRY_READ, /* target= */ NULL, timeout_ms, err);
	if (status == KV_OK)
		status = call_run(client, &call, err);
	if (status != KV_OK)
		return status;
	*ret_login = login_build(&call.request.reply->msg.auth);
	reply_unref(call.request.reply);
	return KV_OK;
}

void kv_login_free(struct kv_login *login) { free(login); }
