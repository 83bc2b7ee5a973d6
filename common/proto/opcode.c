/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/opcode.h"

enum msg_body opcode_body(uint16_t opcode, bool reply)
{
#define BODIES_ROW(name, number, request_body, reply_body, ...)                                                    \
	[OP_##name] = {BODY_##request_body, BODY_##reply_body},
	static const struct {
		uint8_t request, reply;
	} bodies[] = {OPCODES(BODIES_ROW)};
	_Static_assert(BODY_UNKNOWN == 0, "the gaps of the table");

	if (opcode >= ARRAY_SIZE(bodies))
		return BODY_UNKNOWN;
	return reply ? bodies[opcode].reply : bodies[opcode].request;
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
