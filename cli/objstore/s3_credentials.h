/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Finds the credentials for S3, and renews them, because an archiver runs far longer than temporary ones last.
 *
 * The order is that of Amazon's tools: keys in the environment, web identity (AssumeRoleWithWebIdentity of STS), and then a profile's
 * keys or credential_process. No metadata service is asked. Credentials are renewed after half their life, and after a refusal. If
 * that fails, they are used until they expire. Any number of threads may share them.
 */
#ifndef KV_CLI_OBJSTORE_S3_CREDENTIALS_H
#define KV_CLI_OBJSTORE_S3_CREDENTIALS_H

#include "cli/objstore/s3_http.h"

struct s3_credentials;

/** Reads nothing yet. Borrows HTTP, and copies STS_URL. */
struct s3_credentials *s3_credentials_new(struct s3_http *http, const char *sts_url);
void s3_credentials_free(struct s3_credentials *c);

/** True if the environment has keys, so that no profile applies. */
bool s3_credentials_are_fixed(void);

/** KV_INVALID: none are configured. KV_DENIED: their source refused. Otherwise it fails like s3_http_send. */
enum kv_status s3_credentials_get(struct s3_credentials *c, struct s3_keys *ret, struct error *err);

/** The server has refused KEYS. True if there are others to try now. */
bool s3_credentials_replace(struct s3_credentials *c, const struct s3_keys *keys);

#endif
