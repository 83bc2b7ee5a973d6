/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/opcode.h"

enum msg_body opcode_body(uint16_t opcode, bool reply)
{
#define BODIES_CASE(name, number, request_body, reply_body, ...)                                                   \
	case OP_##name:                                                                                            \
		return reply ? BODY_##reply_body : BODY_##request_body;
	switch (opcode) {
		OPCODES(BODIES_CASE) /* NOLINT(bugprone-branch-clone): opcodes share bodies */
	default:
		return BODY_UNKNOWN;
	}
}

const char *opcode_name(uint16_t opcode)
{
#define NAME_CASE(name, ...)                                                                                       \
	case OP_##name:                                                                                            \
		return #name;
	switch (opcode) {
		OPCODES(NAME_CASE)
		OPCODES_RESERVED(NAME_CASE)
	default:
		return "UNKNOWN";
	}
}
