/* SPDX-License-Identifier: Apache-2.0 */
#include "client/link/credentials.h"

#include "base/secret.h"

enum kv_status credentials_load(struct kv_config *config, struct kv_error *err)
{
	bool has_password = config->password[0], has_file = config->password_file[0];
	if (has_password && has_file)
		return client_error(err, KV_INVALID, "set either password or password_file, not both");
	if ((has_password || has_file) != (config->user[0] != '\0'))
		return client_error(err, KV_INVALID, "user must be set together with password_file or password");
	if (!has_file)
		return KV_OK;
	struct error why;
	enum kv_status status = secret_read(config->password_file, config->password, sizeof config->password, &why);
	return status == KV_OK ? KV_OK : client_error(err, status, "%s", why.message);
}

void credentials_refresh(struct kv_config *config)
{
	char fresh[sizeof config->password] = "";
	if (config->password_file[0] && secret_is_rereadable(config->password_file) &&
	    secret_read(config->password_file, fresh, sizeof fresh, NULL) == KV_OK)
		memcpy(config->password, fresh, sizeof fresh);
	explicit_bzero(fresh, sizeof fresh);
}

bool credentials_may_travel(const struct kv_config *config, const struct transport *t)
{
	return t->tls || config->insecure || transport_is_loopback(t);
}

bool credentials_are_taken(const struct msg_hello *hello)
{
	struct slice rest = hello->auth_mechanisms;
	while (rest.size > 0) {
		const uint8_t *space = memchr(rest.data, ' ', rest.size);
		size_t size = space ? (size_t)(space - rest.data) : rest.size;
		if (slice_equal(slice_of(rest.data, size), slice_str(AUTH_MECHANISM_PASSWORD)))
			return true;
		size += space != NULL;
		rest = slice_of(rest.data + size, rest.size - size);
	}
	return false;
}
