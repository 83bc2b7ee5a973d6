/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The entries of a source's catalog, and the restore of its roles and users.
 *
 * Entries are JSON objects with a "type", in the order in which they can be applied: "setting" (a name and a number), then what
 * `kvd --read-backup --catalog` prints. A role or user that exists keeps its password and gains the source's grants.
 * Functions that return an exit code have reported their error.
 */
#ifndef KV_CLI_RESTORE_RESTORE_CATALOG_H
#define KV_CLI_RESTORE_RESTORE_CATALOG_H

#include <jansson.h>

#include "cli/ctl/ctl.h"

/** What messages call the source: "backup" or "archive". */
const char *restore_noun(const struct ctl *ctl);

/** Appends the entries in TEXT, one on each line, to the array ENTRIES. False if a line is not JSON. */
MUST_USE bool restore_entries_parse(const char *text, json_t *entries);

/** Fields of an entry. One that is missing is "" or 0. */
const char *restore_entry_text(const json_t *entry, const char *field);
uint64_t restore_entry_number(const json_t *entry, const char *field);
bool restore_entry_is(const json_t *entry, const char *type);

/** True if the source's cluster required a login. */
bool restore_catalog_has_auth(const json_t *entries);

/** Names the buckets, roles, users and admins that a full restore would bring. */
void restore_catalog_preview(const struct ctl *ctl, const json_t *entries);

/** Restores the roles and users. The buckets exist. */
int restore_catalog_access(struct ctl *ctl, const json_t *entries);

/** Restores the grants on the bucket named BUCKET to the roles that exist, and names each. */
int restore_catalog_grants(struct ctl *ctl, const json_t *entries, const char *bucket);

#endif
