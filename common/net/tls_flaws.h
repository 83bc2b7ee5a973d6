/* SPDX-License-Identifier: Apache-2.0 */
/** The checks that the other side of a handshake makes, applied to our own certificate. Private to net/. Any thread. */
#ifndef KV_NET_TLS_FLAWS_H
#define KV_NET_TLS_FLAWS_H

#include "net/tls.h"

struct ssl_ctx_st;
struct x509_st;

/** See tls_flaws. 0 if CONTEXT has no certificate. */
unsigned tls_flaws_of(struct ssl_ctx_st *context, const struct tls_node *node);

/** KV_OK if FLAWS is empty. Otherwise as tls_check_flaws, about the certificate in PATH. */
enum kv_status tls_flaws_explain(unsigned flaws, const struct tls_node *node, const char *path, struct error *err);

/** True if CERT, which may be NULL, has URI:kvd-node:NAME or URI:kvd-node:*. */
bool tls_flaws_names_node(const struct x509_st *cert, struct slice name);

#endif
