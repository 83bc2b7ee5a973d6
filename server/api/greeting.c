/* SPDX-License-Identifier: Apache-2.0 */
#include "server/api/greeting.h"

#include "base/clock.h"
#include "base/klog.h"
#include "replication/hello.h"
#include "server/access/audit_event.h"
#include "server/access/peer_gate.h"
#include "server/shard/progress.h"
#include "server/sys/release.h"

#define REFUSAL_LOG_INTERVAL_US (1 * USEC_PER_SEC) /* whoever is refused may come again at once */
#define WAITING_LOG_INTERVAL_US (10 * USEC_PER_SEC)

/**
 * Whether a node may come in as what HELLO says. Its certificate has to name the node that the map has under that number, not the
 * one that it says it is: else any node's key would open every other one's place.
 */
static enum kv_status judge_peer(struct shard *s, const struct conn *c, const struct msg_hello *hello,
				 struct error *err)
{
	bool known = !hello_lacks_map(s->node.core, hello);
	struct slice name = known ? node_core_name_of(s->node.core, hello->index) : slice_of(NULL, 0);
	uint64_t life = node_core_life_of(s->node.core, hello->index, hello->incarnation);
	enum kv_status status = hello_judge(s->node.core, hello, err);
	if (status == KV_WRONG_CLUSTER)
		atomic_store(&s->server->stats.foreign_us, clock_mono_us());
	if (status == KV_OK)
		status = tls_check_node(&c->transport, name.size > 0 ? name : hello->name, err);
	if (status == KV_OK && hello->index < NODES_MAX && known)
		status =
			lives_judge(&s->server->lives, hello->index, life, hello->boot_nonce, clock_mono_us(), err);
	if (status == KV_OK)
		status = progress_judge(s, hello, /* reply= */ false, err);
	else if (status == KV_IDENTITY && progress_disputes(s, hello, err))
		status = KV_NOT_READY;
	return status == KV_OK ? hello_admit(s->node.core, hello, err) : status;
}

static void let_in(struct shard *s, struct conn *c, const struct msg_hello *hello)
{
	c->peer = hello->index;
	if (hello->index >= NODES_MAX || hello->incarnation == 0)
		return;
	c->life = node_core_life_of(s->node.core, hello->index, hello->incarnation);
	if (lives_enter(&s->server->lives, c->peer, c->life, hello->boot_nonce, clock_mono_us()))
		lives_save(&s->server->lives, s->server->commit, &s->loop);
}

/** This node has yet to get the map to judge HELLO by: until then its messages come from nobody. */
static void keep_claim(struct conn *c, const struct msg_hello *hello)
{
	struct claim {
		struct msg_hello hello; /* first, so that freeing it frees the marks */
		struct progress_mark marks[HELLO_MARKS_MAX];
	} *claim = xmalloc(sizeof *claim);
	KV_ASSERT(hello->marks.count <= HELLO_MARKS_MAX);
	for (uint32_t i = 0; i < hello->marks.count; i++)
		claim->marks[i] = hello->marks.items[i];
	c->claim = &claim->hello;
	*c->claim = (struct msg_hello){.kind = hello->kind,
				       .cluster = hello->cluster,
				       .node = hello->node,
				       .index = hello->index,
				       .incarnation = hello->incarnation,
				       .boot_nonce = hello->boot_nonce,
				       .map_epoch = hello->map_epoch,
				       .features = hello->features,
				       .marks = {claim->marks, hello->marks.count}};
}

static void describe_node(struct shard *s, struct msg_hello *ret)
{
	hello_fill(s->node.core, ret);
	ret->kind = HELLO_PEER;
	ret->proto_min = release.proto_min;
	ret->proto_max = release.proto_max;
	ret->frame_size_max = FRAME_HEADER_SIZE + META_SIZE_ADMIN_MAX + s->conns.config.value_size_max;
	ret->window = s->conns.config.inflight_max;
	ret->shards = s->server->shard_count;
	ret->http_address = slice_str(s->server->pages.own);
	ret->redis_address = slice_str(s->server->redis_ports.own);
}

void greeting_fill(struct shard *s, struct msg_hello *ret)
{
	static _Thread_local char signature[PEER_SIGNATURE_SIZE];
	describe_node(s, ret);
	ret->span_us = 0;
	ret->region = 0;
	peer_gate_sign(s->server->peer_gate, ret, signature);
}

static bool is_shut_out(const struct shard *s, const struct conn *c)
{
	return c->caller && peer_gate_is_shut(s->server->peer_gate, node_core_catalog(s->node.core));
}

static enum kv_status judge_proof_and_peer(struct shard *s, struct conn *c, const struct msg_hello *hello,
					   struct error *err)
{
	enum peer_proof proof = peer_gate_judge(s->server->peer_gate, &c->transport, hello);
	if (proof == PEER_UNPROVEN) {
		KV_ASSERT(!c->caller);
		c->caller = xmalloc(sizeof *c->caller);
		caller_init(c->caller, s->server->access, &c->transport);
		c->caller->port = "peer";
	}
	if (is_shut_out(s, c)) {
		(void)error_set(
			err, KV_DENIED,
			"users are enabled, so a node must prove that it is one; give every node a certificate, "
			"or the same peer.secret_file");
		audit_denial(c->caller, NULL, NULL, opcode_name(OP_HELLO), err->message);
		return KV_DENIED;
	}
	enum kv_status status = judge_peer(s, c, hello, err);
	if (status == KV_OK)
		peer_gate_note(s->server->peer_gate, hello->index, proof);
	return status;
}

static enum kv_status judge_client(const struct msg_hello *hello, const struct msg_hello *own, struct error *err)
{
	if (uuid_is_zero(&hello->cluster) || uuid_equal(&hello->cluster, &own->cluster))
		return KV_OK;
	char asked[UUID_TEXT_SIZE], here[UUID_TEXT_SIZE];
	uuid_format(&hello->cluster, asked);
	uuid_format(&own->cluster, here);
	if (uuid_is_zero(&own->cluster))
		return error_set(err, KV_WRONG_CLUSTER,
				 "this node is not in a cluster, but cluster %s was requested; check the address",
				 asked);
	return error_set(err, KV_WRONG_CLUSTER,
			 "this node belongs to cluster %s, but cluster %s was requested; check the address", here,
			 asked);
}

static enum kv_status judge_hello(struct shard *s, struct conn *c, const struct msg_hello *hello,
				  const struct msg_hello *own, struct error *err)
{
	if (hello->proto_min > release.proto_max || hello->proto_max < release.proto_min)
		return error_set(
			err, KV_VERSION,
			"protocol versions %u to %u were offered, but this node supports %u to %u; upgrade the "
			"older side",
			hello->proto_min, hello->proto_max, release.proto_min, release.proto_max);
	if (hello->kind != c->kind)
		return error_set(err, KV_DENIED,
				 c->kind == HELLO_PEER ? "this is the peer address; clients must connect to %s"
						       : "this is the client address; nodes must connect to %s",
				 doors_advertised(s->server, c->kind == HELLO_PEER ? HELLO_CLIENT : HELLO_PEER));
	if (s->draining)
		return error_set(err, KV_CLOSED, "the node is shutting down; connect to another node");
	if (hello->kind != HELLO_PEER)
		return judge_client(hello, own, err);
	return judge_proof_and_peer(s, c, hello, err);
}

static void log_refusal(const struct shard *s, const struct msg_hello *hello, enum kv_status status)
{
	static struct log_limit limit;
	uint64_t suppressed;
	if (log_limit_pass(&limit, clock_mono_us(), REFUSAL_LOG_INTERVAL_US, &suppressed))
		log_warn("hello.refused", L_STR("status", status_name(status)),
			 L_STR("reason", s->hello_error.message), L_BYTES("name", hello->name),
			 L_U64("suppressed", suppressed));
}

void greeting_take(struct shard *s, struct conn *c, const struct msg_hello *hello, struct msg *ret_reply)
{
	struct msg_hello *answer = &ret_reply->hello;
	describe_node(s, answer);
	s->hello_error.message[0] = '\0';
	answer->status = judge_hello(s, c, hello, answer, &s->hello_error);
	answer->message = slice_str(s->hello_error.message);
	if (c->kind == HELLO_PEER && (answer->status == KV_OK || answer->status == KV_NOT_READY))
		answer->marks = progress_greet(s, hello->index, /* reply: */ true);
	if (answer->status != KV_OK) {
		log_refusal(s, hello, answer->status);
		return;
	}
	answer->proto_min = MIN(hello->proto_max, release.proto_max);
	answer->proto_max = answer->proto_min;
	if (c->kind != HELLO_PEER)
		return;
	if (hello->index != NODE_NONE && hello_lacks_map(s->node.core, hello))
		keep_claim(c, hello);
	else
		let_in(s, c, hello);
	pages_note(&s->server->pages, hello->index, hello->http_address);
	pages_note(&s->server->redis_ports, hello->index, hello->redis_address);
}

bool greeting_is_settled(struct shard *s, struct conn *c)
{
	struct error err;
	bool succeeded = c->life != 0 && c->life != node_core_life_of(s->node.core, c->peer, c->life);
	if (succeeded || is_shut_out(s, c)) {
		conn_close(c);
		return false;
	}
	if (!c->claim || hello_lacks_map(s->node.core, c->claim))
		return true;
	CLEANUP(free_ptr) struct msg_hello *claim = TAKE_PTR(c->claim);
	enum kv_status status = judge_peer(s, c, claim, &err);
	if (status == KV_OK)
		let_in(s, c, claim);
	else
		conn_close(c); /* it says HELLO again, and hears why */
	return status == KV_OK;
}

static void log_waiting(const struct msg *reply)
{
	static struct log_limit limits[2];
	bool joins = reply->opcode == OP_JOIN;
	uint64_t suppressed;
	if ((joins ? reply->join.status : reply->init.status) == KV_OK ||
	    !log_limit_pass(&limits[joins], clock_mono_us(), WAITING_LOG_INTERVAL_US, &suppressed))
		return;
	CLEANUP(buf_release) struct buf why = BUF_INIT;
	if (!joins) {
		buf_append_str(&why, "cannot form a cluster with ");
		buf_append_slice(&why, reply->init.self.peer_address);
		buf_append_str(&why, ": ");
	}
	buf_append_slice(&why, joins ? reply->join.message : reply->init.message);
	log_warn("join.waiting", L_BYTES("reason", buf_slice(&why)), L_U64("suppressed", suppressed));
}

bool greeting_allows_join(struct shard *s, struct conn *c, const struct msg *msg)
{
	KV_ASSERT(msg->opcode == OP_JOIN || msg->opcode == OP_INIT_RESERVE);
	if (msg->reply && node_core_partitions(s->node.core) == 0)
		log_waiting(msg);
	if (msg->reply || msg->opcode != OP_JOIN || msg->join.token.size > 0)
		return true;
	struct error err;
	enum kv_status status =
		c->caller
			? error_set(
				  &err, KV_DENIED,
				  "join.automatic needs a certificate, or the same peer.secret_file as the members")
			: tls_check_node(&c->transport, msg->join.self.name, &err);
	if (status == KV_OK)
		return true;
	if (c->caller)
		audit_denial(c->caller, NULL, NULL, opcode_name(OP_JOIN), err.message);
	conn_send_error(c, msg->opcode, msg->id, KV_DENIED, "%s", err.message);
	return false;
}
