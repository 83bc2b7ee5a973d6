/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Every message of kvd as plain C structs: the only face of the wire that other layers see.
 *
 * A `struct msg` borrows: slices and arrays point into the arena or frame it was decoded from, or into the actions it
 * was built in, and live as long as those. Absent numbers are 0 and absent slices {NULL, 0} unless a field says otherwise.
 * proto/codec.c turns a msg into a frame and back; docs/reference/protocol.md is byte-exact.
 */
#ifndef KV_PROTO_MSG_H
#define KV_PROTO_MSG_H

#include "proto/msg_archive.h"
#include "proto/msg_auth.h"
#include "proto/msg_bucket.h"
#include "proto/msg_catalog.h"
#include "proto/msg_channel.h"
#include "proto/msg_clients.h"
#include "proto/msg_feed.h"
#include "proto/msg_look.h"

struct msg {
	uint16_t opcode; /* enum msg_opcode */
	bool reply;
	uint64_t id;           /* chosen by the sender of a request, and repeated in the reply */
	hlc_t hlc;             /* the sender's hybrid logical clock; 0 from a client without one */
	uint64_t epoch;        /* the sender's map epoch; in a request to a replica, the epoch of the replica set */
	uint32_t shard;        /* background requests: the sender's shard, repeated so that the reply finds it */
	struct blob *value_in; /* not sent: the value's buffer, to keep it without a copy; may be NULL */
	union { /* one member for each row of MSG_BODIES; OPCODES says which is in use (proto/opcodes.h) */
#define MSG_MEMBER(name, member, type, ...) struct type member;
		MSG_BODIES(MSG_MEMBER)
#undef MSG_MEMBER
	};
};

/** The level a request is carried out at: what it says, or strong where it must be and nothing is said. */
static inline enum msg_level request_level(const struct msg *m)
{
	const struct msg_request *r = &m->request;
	bool strong = opcode_has(m->opcode, IS_STRONG) || r->has_expected || r->has_expected_hash ||
		      r->if_present || r->fence != 0;
	return r->level == LEVEL_DEFAULT && strong ? LEVEL_STRONG : r->level;
}

/** What a request that is not checked yet seems to ask about: a reason to fetch memory, and for nothing else. */
struct msg_glance {
	struct slice key;
	uint32_t bucket;
	uint16_t opcode;
};

/** "strong", "eventual"; "unknown" for others. Static storage. */
const char *level_text(enum msg_level level);

/** "record", "ack"; "unknown" for others. Static storage. */
const char *answer_name(enum replica_answer answer);

/** "PUT", "ACCEPT"; "UNKNOWN" for others. Static storage. */
const char *opcode_name(uint16_t opcode);

#endif
