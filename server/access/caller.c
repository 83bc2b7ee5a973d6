/* SPDX-License-Identifier: Apache-2.0 */
#include "server/access/caller.h"

#include <netinet/in.h>

#include "base/clock.h"
#include "base/klog.h"
#include "health/capacity.h"
#include "net/tls.h"
#include "server/access/audit_event.h"

static void take_origin(struct caller *caller, const struct address *peer)
{
	if (peer->storage.ss_family == AF_INET) {
		const struct sockaddr_in *v4 = (const void *)&peer->storage;
		memcpy(caller->origin + CALLER_ORIGIN_SIZE - sizeof v4->sin_addr, &v4->sin_addr,
		       sizeof v4->sin_addr);
		return;
	}
	const struct in6_addr *v6 = &((const struct sockaddr_in6 *)(const void *)&peer->storage)->sin6_addr;
	memcpy(caller->origin, v6, IN6_IS_ADDR_V4MAPPED(v6) ? sizeof *v6 : sizeof *v6 / 2);
}

static uint64_t renewal_due_s(struct tls_validity validity, uint64_t now_s)
{
	uint64_t due_s = validity.ends_s -
			 MIN(validity.lifetime_s / CERTIFICATE_LAST_PART, (uint64_t)CLIENT_CREDENTIAL_WARNING_S);

	/* Connections routinely outlive a short-lived certificate. Only one that arrives late shows that its renewal has failed. */
	if (validity.lifetime_s <= CLIENT_CREDENTIAL_WARNING_S && now_s < due_s)
		return 0;
	return due_s;
}

/** Metrics show only clients that stay connected. This also names those that come and go. */
static void warn_of_certificate(const struct caller *caller, uint64_t now_s)
{
	static struct log_limit limit;
	uint64_t suppressed;
	uint64_t left_s = caller->due_ends_s - MIN(caller->due_ends_s, now_s);
	if (now_s >= caller->certificate_due_s &&
	    log_limit_pass(&limit, clock_mono_us(), USEC_PER_MINUTE, &suppressed))
		log_warn(
			"client.certificate_ends", L_STR("name", caller->name), L_STR("from", caller->address),
			L_U64("left_s", left_s),
			L_STR("action", "renew the client's certificate, or the CA in its chain that expires then"),
			L_U64("suppressed", suppressed));
}

/** Each certificate is judged by its own lifetime, so that a short-lived one does not hide the end of its CA. */
static void judge_chain(struct caller *caller, const struct transport *t)
{
	uint64_t now_s = clock_wall_us() / USEC_PER_SEC;
	const struct tls_chain chain = tls_peer_chain(t, now_s + CLIENT_CREDENTIAL_WARNING_S);
	caller->certificate_ends_s = tls_chain_first(&chain).ends_s;

	for (size_t i = 0; i < chain.count; i++) {
		uint64_t due_s = renewal_due_s(chain.of[i], now_s);
		if (due_s == 0)
			continue;

		/* Of those that are overdue already, the first to expire matters. */
		bool are_both_overdue = MAX(due_s, caller->certificate_due_s) <= now_s;
		bool is_sooner = are_both_overdue ? chain.of[i].ends_s < caller->due_ends_s
						  : due_s < caller->certificate_due_s;
		if (caller->certificate_due_s == 0 || is_sooner) {
			caller->certificate_due_s = due_s;
			caller->due_ends_s = chain.of[i].ends_s;
		}
	}

	if (caller->certificate_due_s != 0)
		warn_of_certificate(caller, now_s);
}

void caller_init(struct caller *caller, struct access *access, const struct transport *t)
{
	*caller = (struct caller){
		.access = access,
		.is_private = access->network_is_trusted || t->tls || transport_is_loopback(t),
		.address = "unknown",
		.port = "native",
	};
	struct address peer = {.size = sizeof peer.storage};
	if (getpeername(t->fd, (struct sockaddr *)&peer.storage, &peer.size) == 0 &&
	    (peer.storage.ss_family == AF_INET || peer.storage.ss_family == AF_INET6)) {
		address_format(&peer, caller->address);
		take_origin(caller, &peer);
	}
	if (tls_user_name(t, caller->name, sizeof caller->name))
		caller->proof = CALLER_CERTIFICATE;

	judge_chain(caller, t);
}

void caller_log_in(struct caller *caller, const char *name, uint64_t since)
{
	KV_ASSERT(name[0] != '\0');
	snprintf(caller->name, sizeof caller->name, "%s", name);
	caller->proof = CALLER_PASSWORD;
	caller->since = since;
	caller->version = 0; /* the empty catalog, in which nobody is found */
	caller->found = 0;
	caller->until_ms = 0;
}

/** USER may be NULL. */
static bool uses_old_password(const struct caller *caller, const struct catalog_user *user)
{
	return user && caller->proof == CALLER_PASSWORD && user->old.hash.size > 0 &&
	       user->old.since == caller->since;
}

uint64_t caller_password_ends_s(const struct caller *caller, const struct catalog *catalog)
{
	if (caller->version == catalog->version)
		return caller->until_ms / 1000;

	const struct catalog_user *user = catalog_user_named(catalog, slice_str(caller->name));
	return uses_old_password(caller, user) ? user->old.until_ms / 1000 : 0;
}

static void look_up(struct caller *caller, const struct catalog *catalog)
{
	const struct catalog_user *user = catalog_user_named(catalog, slice_str(caller->name));
	bool by_password = user && caller->proof == CALLER_PASSWORD;
	bool old = uses_old_password(caller, user);
	bool valid = (user && caller->proof == CALLER_CERTIFICATE) ||
		     (by_password && user->since == caller->since) || old;
	caller->until_ms = old ? user->old.until_ms : 0;
	caller->version = catalog->version;
	caller->found = valid ? (uint32_t)(user - catalog->users) + 1 : 0;
	if (valid && caller->proof == CALLER_CERTIFICATE && !caller->certificate_logged) {
		caller->certificate_logged = true;
		audit_login(caller, caller->name, CALLER_CERTIFICATE, KV_OK, "");
	}
}

const struct catalog_user *caller_user(struct caller *caller, const struct catalog *catalog)
{
	if (!catalog)
		return NULL;
	if (caller->version != catalog->version)
		look_up(caller, catalog);
	if (caller->until_ms != 0 && clock_wall_us() / USEC_PER_MSEC >= caller->until_ms)
		caller->found = 0;
	KV_ASSERT(caller->found <= catalog->user_count);
	return caller->found > 0 ? &catalog->users[caller->found - 1] : NULL;
}

bool caller_must_log_in_again(struct caller *caller, const struct catalog *catalog)
{
	if (!catalog || !catalog->auth_enabled)
		return false;
	return caller->proof == CALLER_PASSWORD ? !caller_user(caller, catalog) : caller->login_failed;
}
