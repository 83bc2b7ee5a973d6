/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/objstore/s3_credentials.h"

#include <pthread.h>

#include "base/clock.h"
#include "base/secret.h"
#include "cli/objstore/s3_process.h"
#include "cli/objstore/s3_profile.h"
#include "cli/objstore/s3_xml.h"
#include "cli/text/timestamp.h"

struct s3_credentials {
	struct s3_http *http;
	char *sts_url;
	pthread_mutex_t lock;
	struct s3_keys keys;           /* under lock, like the times */
	uint64_t renew_ms, expires_ms; /* on the wall clock; 0: there are no keys */
};

static uint64_t now_ms(void) { return clock_wall_us() / USEC_PER_MSEC; }

static bool copy_key(const char *text, char *ret, size_t room)
{
	return !text || (!strpbrk(text, "\r\n") && (size_t)snprintf(ret, room, "%s", text) < room);
}

/** Any of the texts may be NULL. An error changes nothing. */
static enum kv_status adopt(struct s3_credentials *c, const char *source, const char *access, const char *secret,
			    const char *token, const char *expiration, struct error *err)
{
	struct s3_keys keys = {0};
	uint64_t expires_ms = TIMESTAMP_MS_MAX, began_ms = now_ms();
	if (!copy_key(access, keys.access, sizeof keys.access) ||
	    !copy_key(secret, keys.secret, sizeof keys.secret) || !copy_key(token, keys.token, sizeof keys.token))
		return error_set(err, KV_INVALID, "the credentials from %s are too long or hold a line break",
				 source);
	if (!keys.access[0] || !keys.secret[0])
		return error_set(err, KV_INVALID, "the credentials from %s lack the access key or the secret key",
				 source);
	if (expiration && !timestamp_parse(expiration, 0, &expires_ms))
		return error_set(err, KV_INVALID, "the Expiration from %s is not like 2026-03-01T12:00:00Z",
				 source);
	if (expires_ms <= began_ms)
		return error_set(err, KV_DENIED, "the credentials from %s have expired; check it and the clock",
				 source);
	c->keys = keys;
	c->expires_ms = expires_ms;
	c->renew_ms = began_ms + (expires_ms - began_ms) / 2;
	return KV_OK;
}

/* ---- Sources ---- */

static enum kv_status ask_process(struct s3_credentials *c, const char *command, struct error *err)
{
	CLEANUP(buf_release) struct buf text = BUF_INIT;
	enum kv_status status = s3_process_run(command, &text, err);
	if (status != KV_OK)
		return status;
	CLEANUP(json_release) json_t *reply = json_loads(buf_cstr(&text), 0, NULL);
	if (json_integer_value(json_object_get(reply, "Version")) != 1)
		return error_set(err, KV_DENIED, "credential_process must print a JSON object with \"Version\": 1");
	return adopt(c, "credential_process", s3_profile_text(reply, "AccessKeyId"),
		     s3_profile_text(reply, "SecretAccessKey"), s3_profile_text(reply, "SessionToken"),
		     s3_profile_text(reply, "Expiration"), err);
}

/** The token is read each time, because Kubernetes replaces its file. */
static enum kv_status write_form(const json_t *profile, const char *token_file, struct buf *out, struct error *err)
{
	const char *role = s3_profile_setting(profile, "AWS_ROLE_ARN", NULL, "role_arn");
	const char *session = s3_profile_setting(profile, "AWS_ROLE_SESSION_NAME", NULL, "role_session_name");
	if (!role)
		return error_set(err, KV_INVALID, "a web identity token needs a role; set AWS_ROLE_ARN");
	CLEANUP(free_ptr) char *token = xmalloc(S3_CREDENTIALS_SIZE_MAX);
	struct error why;
	if (secret_read(token_file, token, S3_CREDENTIALS_SIZE_MAX, &why) != KV_OK)
		return error_set(err, KV_DENIED, "no web identity token: %.200s", why.message);
	buf_append_str(out, "Action=AssumeRoleWithWebIdentity&Version=2011-06-15&RoleArn=");
	s3_http_escape(out, role);
	buf_append_str(out, "&RoleSessionName=");
	s3_http_escape(out, session ? session : "kvctl");
	buf_append_str(out, "&WebIdentityToken=");
	s3_http_escape(out, token);
	return KV_OK;
}

static enum kv_status ask_sts(struct s3_credentials *c, const json_t *profile, const char *token_file,
			      struct error *err)
{
	CLEANUP(buf_release) struct buf form = BUF_INIT, reply = BUF_INIT, text = BUF_INIT;
	CLEANUP(s3_xml_release) struct s3_xml d = {0};
	struct error why;
	long code = 0;
	enum kv_status status = write_form(profile, token_file, &form, err);
	if (status != KV_OK)
		return status;
	const struct s3_http_request request = {.method = "POST",
						.url = c->sts_url,
						.body = buf_slice(&form),
						.reply_size_max = S3_CREDENTIALS_SIZE_MAX};
	status = s3_http_send(c->http, &request, /* keys= */ NULL, &reply, &code, &why);
	if (status != KV_OK)
		return error_set(err, status == KV_TOO_LARGE ? KV_IO : status, "STS: %.200s", why.message);
	if (s3_xml_parse(buf_slice(&reply), &d) && code == 200)
		return adopt(c, "STS", buf_cstr(&d.access_key), buf_cstr(&d.secret_key), buf_cstr(&d.session_token),
			     buf_cstr(&d.expiration), err);
	const char *name = buf_cstr(&d.code);
	bool passes = code == 200 || code == 429 || code >= 500 || strcmp(name, "IDPCommunicationError") == 0 ||
		      strcmp(name, "Throttling") == 0;
	return error_set(err, passes ? KV_UNAVAILABLE : KV_DENIED, "STS: HTTP %ld%.90s%s", code,
			 s3_xml_error(&d, &text), passes ? "" : "; check the token and the role's trust policy");
}

bool s3_credentials_are_fixed(void) { return s3_profile_variable("AWS_ACCESS_KEY_ID", NULL) != NULL; }

static enum kv_status fetch(struct s3_credentials *c, struct error *err)
{
	if (s3_credentials_are_fixed())
		return adopt(c, "the AWS_* variables", getenv("AWS_ACCESS_KEY_ID"), getenv("AWS_SECRET_ACCESS_KEY"),
			     getenv("AWS_SESSION_TOKEN"), NULL, err);
	CLEANUP(json_release) json_t *p = json_object();
	enum kv_status status = s3_profile_load(p, err);
	if (status != KV_OK)
		return status;
	const char *token_file =
		s3_profile_setting(p, "AWS_WEB_IDENTITY_TOKEN_FILE", NULL, "web_identity_token_file");
	const char *access = s3_profile_text(p, "aws_access_key_id"),
		   *command = s3_profile_text(p, "credential_process");
	if (token_file)
		return ask_sts(c, p, token_file, err);
	if (s3_profile_text(p, "role_arn") || (s3_profile_text(p, "sso_role_name") && !command))
		return error_set(err, KV_INVALID,
				 "kvctl cannot assume this profile's role; use another profile with "
				 "credential_process = aws configure export-credentials --profile NAME");
	if (access)
		return adopt(c, "the profile", access, s3_profile_text(p, "aws_secret_access_key"),
			     s3_profile_text(p, "aws_session_token"), NULL, err);
	if (command)
		return ask_process(c, command, err);
	return error_set(err, KV_INVALID,
			 "no credentials; set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or "
			 "AWS_WEB_IDENTITY_TOKEN_FILE, or an AWS_PROFILE with keys or a credential_process");
}

/* ---- Renewing ---- */

enum kv_status s3_credentials_get(struct s3_credentials *c, struct s3_keys *ret, struct error *err)
{
	pthread_mutex_lock(&c->lock);
	enum kv_status status = now_ms() < c->renew_ms ? KV_OK : fetch(c, err);
	if (status != KV_OK && now_ms() < c->expires_ms) {
		c->renew_ms = MIN(now_ms() + S3_CREDENTIALS_RETRY_MS, c->expires_ms);
		status = KV_OK;
	}
	KV_ASSERT(c->renew_ms <= c->expires_ms);
	if (status == KV_OK)
		*ret = c->keys;
	pthread_mutex_unlock(&c->lock);
	return status;
}

bool s3_credentials_replace(struct s3_credentials *c, const struct s3_keys *keys)
{
	pthread_mutex_lock(&c->lock);
	bool differ = memcmp(keys, &c->keys, sizeof *keys) != 0;
	if (!differ && fetch(c, NULL) == KV_OK)
		differ = memcmp(keys, &c->keys, sizeof *keys) != 0;
	pthread_mutex_unlock(&c->lock);
	return differ;
}

struct s3_credentials *s3_credentials_new(struct s3_http *http, const char *sts_url)
{
	struct s3_credentials *c = xcalloc(1, sizeof *c);
	c->http = http;
	c->sts_url = xstrdup(sts_url);
	pthread_mutex_init(&c->lock, NULL);
	return c;
}

void s3_credentials_free(struct s3_credentials *c)
{
	pthread_mutex_destroy(&c->lock);
	explicit_bzero(&c->keys, sizeof c->keys);
	free(c->sts_url);
	free(c);
}
