/* SPDX-License-Identifier: Apache-2.0 */
/* OpenSSL comes first: its headers use names that base/banned.h poisons. */
#include <openssl/crypto.h>
#include <openssl/hmac.h>

#include "server/access/peer_gate.h"

#include <errno.h>
#include <fcntl.h>
#include <stdatomic.h>
#include <unistd.h>

#include "base/buf.h"
#include "base/bytes.h"
#include "base/secret.h"
#include "server/sys/socket_owner.h"

struct peer_gate {
	char text[PEER_SECRETS_MAX * (PEER_SECRET_SIZE_MAX + 2) +
		  1]; /* the file; one that fills this is too long */
	struct slice secrets[PEER_SECRETS_MAX];
	uint32_t secret_count;
	enum peer_proof own; /* what this node's links show */
	bool users_enabled;
	_Atomic bool odd[NODES_MAX];
};

static bool split_secrets(struct peer_gate *gate, size_t size)
{
	for (const char *at = gate->text, *end = at + size; at < end;) {
		const char *newline = memchr(at, '\n', (size_t)(end - at));
		struct slice line = slice_of(at, (size_t)((newline ? newline : end) - at));
		at += line.size + (newline != NULL);
		line.size -= line.size > 0 && line.data[line.size - 1] == '\r';
		if (line.size == 0)
			continue;
		if (line.size < PEER_SECRET_SIZE_MIN || line.size > PEER_SECRET_SIZE_MAX ||
		    gate->secret_count == PEER_SECRETS_MAX)
			return false;
		gate->secrets[gate->secret_count++] = line;
	}
	return gate->secret_count > 0 && size < sizeof gate->text;
}

static enum kv_status read_secrets(struct peer_gate *gate, const char *path, struct error *err)
{
	int fd = open(path, O_RDONLY | O_CLOEXEC | O_NOCTTY);
	ssize_t size = fd >= 0 ? read(fd, gate->text, sizeof gate->text) : -1;
	enum kv_status status =
		size >= 0 ? secret_check(fd, path, "peer secret", err)
			  : error_set(err, KV_IO, "cannot read peer.secret_file %.150s: %s", path, strerror(errno));
	if (fd >= 0)
		close(fd);
	if (status != KV_OK)
		return status;
	if (!split_secrets(gate, (size_t)size))
		return error_set(
			err, KV_INVALID,
			"peer.secret_file %.120s must have one or two lines of %u to %u bytes; make one with "
			"openssl rand -hex 32",
			path, PEER_SECRET_SIZE_MIN, PEER_SECRET_SIZE_MAX);
	return KV_OK;
}

enum kv_status peer_gate_new(const struct peer_gate_config *config, struct peer_gate **ret, struct error *err)
{
	struct peer_gate *gate = xcalloc(1, sizeof *gate);
	enum kv_status status = config->secret_file[0] ? read_secrets(gate, config->secret_file, err) : KV_OK;
	if (status != KV_OK) {
		peer_gate_free(gate);
		return status;
	}
	gate->own = config->dials_tls ? PEER_CERTIFICATE : gate->secret_count > 0 ? PEER_SECRET : PEER_SAME_USER;
	gate->users_enabled = config->users_enabled;
	*ret = gate;
	return KV_OK;
}

void peer_gate_free(struct peer_gate *gate)
{
	if (gate)
		OPENSSL_cleanse(gate->text, sizeof gate->text);
	free(gate);
}

static void sign(struct slice secret, const struct msg_hello *hello, char ret[PEER_SIGNATURE_SIZE])
{
	CLEANUP(buf_release) struct buf identity = BUF_INIT;
	buf_append(&identity, &hello->cluster, sizeof hello->cluster);
	buf_append(&identity, &hello->node, sizeof hello->node);
	buf_append_le16(&identity, hello->index);
	buf_append_le64(&identity, hello->incarnation);
	buf_append_le64(&identity, hello->boot_nonce);
	uint8_t mac[32];
	bool done =
		HMAC(EVP_sha256(), secret.data, (int)secret.size, identity.data, identity.size, mac, NULL) != NULL;
	KV_ASSERT(done);
	size_t size = (size_t)snprintf(ret, PEER_SIGNATURE_SIZE, "secret:");
	for (size_t i = 0; i < sizeof mac; i++)
		size += (size_t)snprintf(ret + size, PEER_SIGNATURE_SIZE - size, "%02x", mac[i]);
	KV_ASSERT(size == PEER_SIGNATURE_SIZE - 1);
}

void peer_gate_sign(const struct peer_gate *gate, struct msg_hello *hello, char room[PEER_SIGNATURE_SIZE])
{
	if (gate->secret_count == 0)
		return;
	sign(gate->secrets[0], hello, room);
	hello->auth_mechanisms = slice_str(room);
}

enum peer_proof peer_gate_judge(const struct peer_gate *gate, const struct transport *t,
				const struct msg_hello *hello)
{
	if (t->tls)
		return PEER_CERTIFICATE;
	struct slice offered = hello->auth_mechanisms;
	for (uint32_t i = 0; i < gate->secret_count && offered.size == PEER_SIGNATURE_SIZE - 1; i++) {
		char expected[PEER_SIGNATURE_SIZE];
		sign(gate->secrets[i], hello, expected);
		if (CRYPTO_memcmp(expected, offered.data, offered.size) == 0)
			return PEER_SECRET;
	}
	/* A node that has a secret would refuse this one's links, so it must not count as a match. */
	if (gate->secret_count > 0 || offered.size > 0)
		return PEER_UNPROVEN;
	uid_t owner;
	return socket_owner(t->fd, &owner) && owner == geteuid() ? PEER_SAME_USER : PEER_UNPROVEN;
}

bool peer_gate_is_shut(const struct peer_gate *gate, const struct catalog *catalog)
{
	return catalog ? catalog->auth_enabled : gate->users_enabled;
}

void peer_gate_note(struct peer_gate *gate, node_id index, enum peer_proof proof)
{
	if (index < NODES_MAX)
		atomic_store(&gate->odd[index], proof != gate->own);
}

bool peer_gate_is_odd(const struct peer_gate *gate, node_id index)
{
	KV_ASSERT(index < NODES_MAX);
	return atomic_load(&gate->odd[index]);
}
