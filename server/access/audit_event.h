/* SPDX-License-Identifier: Apache-2.0 */
/**
 * What the audit log says about logins, denials and administrative acts. docs/reference/security.md lists the
 * fields.
 *
 * Only fields that are named here are copied from a request, and no password, hash, token or stored value is among
 * them. Any thread. All calls do nothing if the log is off.
 */
#ifndef KV_SERVER_ACCESS_AUDIT_EVENT_H
#define KV_SERVER_ACCESS_AUDIT_EVENT_H

#include "server/access/audit.h"

/** A login as USER on the connection of CALLER has ended with STATUS. */
void audit_login(const struct caller *caller, const char *user, enum caller_proof proof, enum kv_status status,
		 const char *message);

/** CALLER was denied REQUEST, or if that is NULL the act named WHAT. CATALOG may be NULL. */
void audit_denial(const struct caller *caller, const struct catalog *catalog, const struct msg *request,
		  const char *what, const char *why);

/** True if REQUEST needs the role admin or backup and changes something, reads password hashes, reports a rebuilt collection, or dismisses a lost write. */
static inline bool audit_is_act(const struct msg *request)
{
	if (request->opcode == OP_CATALOG_EXPORT || request->opcode == OP_DISMISS)
		return true;
	if (opcode_permission(request->opcode) != PERMIT_ADMIN)
		return false;
	if (request->opcode == OP_REPAIR)
		return request->repair.run || request->repair.scrub || request->repair.rebuilt.size > 0;
	return request->opcode != OP_BACKUP || request->backup.work != BACKUP_LIST;
}

/** False if an act of CALLER must be refused because its line could not be queued (audit_has_room). */
bool audit_admits_act(struct caller *caller, const struct catalog *catalog);

/**
 * Begins the line about REQUEST, to be ended when its outcome is known. NULL unless audit_is_act. Only for a request
 * that needs the role admin or backup.
 */
struct audit_line *audit_act(const struct caller *caller, const struct msg *request);

/** The same for a request that other users can make too. NULL also if it has only been counted. */
struct audit_line *audit_act_of_user(struct caller *caller, const struct catalog *catalog,
				     const struct msg *request);

/** As audit_act_of_user, for an act on a bucket that is not one request. */
struct audit_line *audit_act_on_bucket(struct caller *caller, const struct catalog *catalog, const char *action,
				       uint32_t bucket);

/** Records an admin's act that has no arguments and cannot fail. */
void audit_act_done(const struct caller *caller, const char *action);

/** Ends LINE (may be NULL), which is about a CLIENT_KILL that has closed COUNT connections. */
void audit_kill_ended(struct audit_line *line, uint64_t count);

/** Ends LINE (may be NULL) with the outcome that REPLY reports. */
void audit_act_answered(struct audit_line *line, const struct msg *reply);

#endif
