/* SPDX-License-Identifier: Apache-2.0 */
/**
 * How a connection to the peer port proves that it comes from a node. Nodes trust each other completely, so without a
 * proof any client could pose as one and bypass all roles.
 *
 * There are three proofs: a node certificate; a secret that the nodes share, with which HELLO carries an HMAC-SHA256 of
 * the sender's identity; and, between nodes without a secret, a local socket of kvd's own Unix user, who could read
 * the data directory anyway. The HMAC is no defence against someone who can read the traffic.
 *
 * A proof is demanded only while users are enabled. Any thread may use a gate.
 */
#ifndef KV_SERVER_ACCESS_PEER_GATE_H
#define KV_SERVER_ACCESS_PEER_GATE_H

#include "net/transport.h"
#include "replication/model/catalog.h"

#define PEER_SECRETS_MAX     2u /* lines of the file: the first is sent, and any is accepted */
#define PEER_SECRET_SIZE_MIN 32u
#define PEER_SECRET_SIZE_MAX 256u
#define PEER_SIGNATURE_SIZE  (sizeof "secret:" + 64)

enum peer_proof { PEER_UNPROVEN, PEER_SAME_USER, PEER_SECRET, PEER_CERTIFICATE };

struct peer_gate_config {
	const char *secret_file; /* empty: none */
	bool dials_tls;
	bool users_enabled; /* by the stored catalog, which counts until the cores have one */
};

struct peer_gate;

/** KV_IO, KV_REFUSED (the file is open to others) or KV_INVALID, with the reason in ERR. */
enum kv_status peer_gate_new(const struct peer_gate_config *config, struct peer_gate **ret, struct error *err);

/** NULL is allowed. */
void peer_gate_free(struct peer_gate *gate);

/** Adds this node's signature, which lives in ROOM, to the HELLO that opens a link. Never use it on a reply. */
void peer_gate_sign(const struct peer_gate *gate, struct msg_hello *hello, char room[PEER_SIGNATURE_SIZE]);

/** The proof of the connection T, which said HELLO. With PEER_CERTIFICATE, the caller must still check its name. */
enum peer_proof peer_gate_judge(const struct peer_gate *gate, const struct transport *t,
				const struct msg_hello *hello);

/** True if connections without a proof are refused under CATALOG, which may be NULL. */
bool peer_gate_is_shut(const struct peer_gate *gate, const struct catalog *catalog);

/** The node INDEX, which may be NODE_NONE, has connected with PROOF. */
void peer_gate_note(struct peer_gate *gate, node_id index, enum peer_proof proof);

/** True if the last proof of the node INDEX was not of this node's kind, so that enabling users could cut it off. */
bool peer_gate_is_odd(const struct peer_gate *gate, node_id index);

#endif
