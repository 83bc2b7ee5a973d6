/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The settings of Amazon's tools: the AWS_* variables, and one profile of the shared files ~/.aws/config and ~/.aws/credentials.
 *
 * A profile is a JSON object of texts. Stateless; any thread.
 */
#ifndef KV_CLI_OBJSTORE_S3_PROFILE_H
#define KV_CLI_OBJSTORE_S3_PROFILE_H

#include "cli/text/json.h"

/** Adds the settings of AWS_PROFILE, or of "default", to PROFILE. Missing files are empty. KV_INVALID: a file cannot be read. */
enum kv_status s3_profile_load(json_t *profile, struct error *err);

/** The first that is not empty of two variables, or NULL. SECOND may be NULL. */
const char *s3_profile_variable(const char *first, const char *second);

/** The text NAME of OBJECT, which owns it. NULL if it is absent or empty. */
const char *s3_profile_text(const json_t *object, const char *name);

/** Two variables as above, and then the setting NAME of PROFILE. */
const char *s3_profile_setting(const json_t *profile, const char *first, const char *second, const char *name);

#endif
