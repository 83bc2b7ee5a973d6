/* SPDX-License-Identifier: Apache-2.0 */
#include "server/status/http_gate.h"

#include "base/base64.h"
#include "base/clock.h"
#include "server/access/audit_event.h"
#include "server/access/check.h"
#include "server/access/login.h"
#include "server/shard/shard.h"

#define CHALLENGE "WWW-Authenticate: Basic realm=\"kvd\", charset=\"UTF-8\"\r\n"
#define ACT       "the HTTP port"

enum session_state { SESSION_SETTLED, SESSION_WAITING, SESSION_ANSWERED };

/** Who is at the other end of one connection. */
struct http_gate_session {
	struct caller connected; /* by its certificate, or anonymous */
	struct caller user;      /* by `credentials` */
	struct buf credentials;
	enum session_state state; /* of that login */
	struct login_result result;
	bool sees_details;
};

static void wipe(struct buf *secret)
{
	if (secret->size > 0)
		explicit_bzero(secret->data, secret->size);
	buf_release(secret);
}

void http_gate_forget(void *session)
{
	if (session)
		wipe(&((struct http_gate_session *)session)->credentials);
	free(session);
}

static bool refuse(struct http_answer *answer, int code, const char *why)
{
	answer->code = code;
	answer->extra = code == 401 ? CHALLENGE : code == 403 ? NULL : "Retry-After: 2\r\n";
	buf_printf(&answer->body, "%s\n", why);
	return false;
}

static bool postpone(struct http_answer *answer)
{
	answer->code = HTTP_LATER;
	return false;
}

static void on_login(void *owner, uint64_t handle, const struct login_result *result)
{
	struct http_client *client = http_find(owner, handle);
	if (!client)
		return;
	struct http_gate_session *session = client->session;
	KV_ASSERT(session->state == SESSION_WAITING);
	session->state = SESSION_ANSWERED;
	session->result = *result;
	http_resume(client);
}

static bool start_login(struct http_client *client, const struct catalog *catalog, struct slice credentials,
			struct http_answer *answer)
{
	struct http_gate_session *session = client->session;
	CLEANUP(wipe) struct buf text = BUF_INIT;
	buf_reserve(&text, credentials.size); /* so that wipe sees the only copy */
	const uint8_t *colon = base64_decode(&text, credentials) ? memchr(text.data, ':', text.size) : NULL;
	if (!colon) {
		const char *why = "the Authorization header must be Basic, with user:password in base64";
		audit_login(&session->connected, "", CALLER_PASSWORD, KV_INVALID, why);
		return refuse(answer, 401, why);
	}
	wipe(&session->credentials);
	buf_append_slice(&session->credentials, credentials);
	session->user = session->connected;
	session->state = SESSION_WAITING;
	size_t name_size = (size_t)(colon - text.data);
	const struct login_reply_to to = {.loop = client->http->config.loop,
					  .done = on_login,
					  .owner = client->http,
					  .handle = client->handle};
	login_start(&session->user, catalog, slice_of(text.data, name_size),
		    slice_of(colon + 1, text.size - name_size - 1), &to);
	return postpone(answer);
}

/** True once session->user is the user of CREDENTIALS. */
static bool log_in(struct http_client *client, const struct catalog *catalog, struct slice credentials,
		   struct http_answer *answer)
{
	struct http_gate_session *session = client->session;
	struct error err;
	if (session->state == SESSION_WAITING)
		return postpone(answer);
	if (session->state == SESSION_SETTLED) {
		bool holds = slice_equal(credentials, buf_slice(&session->credentials)) &&
			     caller_user(&session->user, catalog);
		return holds || start_login(client, catalog, credentials, answer);
	}
	session->state = SESSION_SETTLED;
	enum kv_status status = login_finish(&session->user, &session->result, &err);
	if (status == KV_OK)
		return true;
	wipe(&session->credentials);
	return refuse(answer, status == KV_DENIED ? 401 : status == KV_THROTTLED ? 429 : 503, err.message);
}

static bool admit_user(struct http_client *client, const struct catalog *catalog, struct slice credentials,
		       struct http_answer *answer)
{
	struct http_gate_session *session = client->session;
	struct caller *caller = credentials.size > 0 ? &session->user : &session->connected;
	struct error err;
	if (credentials.size > 0 && !log_in(client, catalog, credentials, answer))
		return false;
	if (access_require(caller, catalog, PERMIT_MONITOR, ACT, &err) == KV_OK)
		return true;
	return refuse(answer, caller_user(caller, catalog) ? 403 : 401, err.message);
}

static bool admit_without_users(const struct config *config, const struct http_client *client,
				struct http_answer *answer)
{
	const struct http_gate_session *session = client->session;
	const char *why = "this node requires a client certificate with a name, signed by its CA (tls.client_auth)";
	if (!client->transport.tls || !config->tls_client_auth || session->connected.proof == CALLER_CERTIFICATE)
		return true;
	audit_denial(&session->connected, NULL, NULL, ACT, why);
	return refuse(answer, 403, why);
}

bool http_gate_admit(struct server *server, struct http_client *client, const struct http_request *request,
		     struct http_answer *answer)
{
	if (!client->session) {
		struct http_gate_session *session = client->session = xcalloc(1, sizeof *session);
		caller_init(&session->connected, server->access, &client->transport);
		session->connected.port = "http";
	}
	const struct catalog *catalog = shard_catalog(server->shards[0]);
	if (!catalog && clock_mono_us() < client->asked_us + HTTP_GATE_PATIENCE_US)
		return postpone(answer);
	if (!catalog)
		return refuse(answer, 503, CATALOG_UNKNOWN_TEXT);
	struct http_gate_session *session = client->session;
	bool admitted = catalog->auth_enabled || session->state != SESSION_SETTLED
				? admit_user(client, catalog, request->credentials, answer)
				: admit_without_users(server->config, client, answer);
	session->sees_details = catalog->auth_enabled || !server->tls || !server->config->tls_client_auth ||
				session->connected.proof == CALLER_CERTIFICATE;
	catalog_unref(catalog);
	return admitted;
}

bool http_gate_shows_details(const struct http_client *client)
{
	return ((const struct http_gate_session *)client->session)->sees_details;
}
