/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The cluster-wide settings in a full restore.
 *
 * The source's value replaces a default. A value that the operator gave the new cluster stays, unless it is a lower limit on the size of
 * values. A source may also hold values above its own limit, from before that was lowered, so the limit rises for them during the restore.
 * A share never raises it for them, since it cannot know when the others no longer need that.
 * Functions that return an exit code have reported their error.
 */
#ifndef KV_CLI_RESTORE_RESTORE_SETTINGS_H
#define KV_CLI_RESTORE_RESTORE_SETTINGS_H

#include <jansson.h>

#include "cli/ctl/ctl.h"

/** Zero-initialised, it leaves the limit alone. Private. */
struct restore_settings {
	uint64_t value_size;        /* limits.value_size as it is to stay */
	uint64_t value_size_raised; /* as it is now */
};

/** 0 if ENTRIES leave the setting at its default. */
uint64_t restore_settings_value(const json_t *entries, const char *name);

/** Applies the settings among ENTRIES (restore_catalog.h), and waits until the reachable nodes have them. */
int restore_settings_apply(struct restore_settings *s, struct ctl *ctl, const json_t *entries);

/** For a standby: applies the settings that the source has changed or reset between its entries BEFORE and AFTER. */
int restore_settings_update(struct ctl *ctl, const json_t *before, const json_t *after);

/** Raises the limit if a value of SIZE bytes exceeds it. If that fails, so does the write. */
void restore_settings_admit(struct restore_settings *s, struct ctl *ctl, size_t size);

/** Undoes restore_settings_admit. */
int restore_settings_finish(struct restore_settings *s, struct ctl *ctl);

#endif
