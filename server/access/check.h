/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The one place that decides whether a client may make a request: role-based, allow-only, denied by default.
 *
 * The permission column of proto/opcodes.h says what a request needs, and the catalog what the caller has. The node
 * that received the request from the client decides, before any core sees it. Nodes trust what other nodes forward,
 * and nothing is checked where writes are applied, so replicas with different catalogs cannot diverge.
 *
 * Replies are not filtered. Instead, a write whose reply depends on the stored value also needs read access.
 *
 * The checks return KV_OK, KV_DENIED, or KV_NOT_READY if CATALOG is NULL (not known yet), with the reason in ERR.
 * They allow everything while users are disabled. They run on the caller's thread and take no lock.
 */
#ifndef KV_SERVER_ACCESS_CHECK_H
#define KV_SERVER_ACCESS_CHECK_H

#include "server/access/caller.h"

/** Whether CALLER may send REQUEST. */
enum kv_status access_check(struct caller *caller, const struct catalog *catalog, const struct msg *request,
			    struct error *err);

/** The same for an act without a request. PERMISSION is PERMIT_USER, _MONITOR or _ADMIN; WHAT names the act. */
enum kv_status access_require(struct caller *caller, const struct catalog *catalog,
			      enum opcode_permission permission, const char *what, struct error *err);

/** True if access_require would return KV_OK. Nothing is recorded as a denial. */
bool access_has(struct caller *caller, const struct catalog *catalog, enum opcode_permission permission);

#endif
