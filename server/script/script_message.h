/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The messages between a node and a script process. Pure functions, which both programs link.
 *
 * A message is its size (le32), its kind (one byte, which counts in the size) and the kind's fields. A string is its
 * size (le32) and its bytes. A list is its length (le32) and that many strings.
 *
 * The two sides take turns: RUN, any number of COMMAND and ANSWER pairs, then DONE or DIVERGED. A RUN in the place of
 * an ANSWER abandons the run before it, and so does a BUNDLE. Each run of a BUNDLE ends with its first COMMAND, DONE or
 * DIVERGED, and gets no ANSWER.
 */
#ifndef KV_SERVER_SCRIPT_MESSAGE_H
#define KV_SERVER_SCRIPT_MESSAGE_H

#include "base/buf.h"
#include "base/bytes.h"
#include "server/script/script_limits.h"

#define SCRIPT_PROTOCOL    1u
#define SCRIPT_HEADER_SIZE 4u

enum script_kind {
	/* From a process. These values are stable, so that a node recognizes the helper of another release. */
	SCRIPT_MSG_READY = 1, /* the process is confined. Byte: SCRIPT_PROTOCOL */
	SCRIPT_MSG_REFUSED,   /* it cannot be confined, and exits. Byte: 0; the reason */
	SCRIPT_MSG_COMMAND,   /* byte: flags; a list */
	SCRIPT_MSG_LOG,       /* byte: Redis's level; the text */
	SCRIPT_MSG_DONE,      /* byte: flags; one RESP value */
	SCRIPT_MSG_DIVERGED,  /* byte: 0 */
	SCRIPT_MSG_EXHAUSTED, /* it has reached its memory limit, and exits. Byte: 0 */
	/* From the node. */
	SCRIPT_MSG_ANSWER, /* byte: a count; one RESP value; so many bytes, 0 or 1, for script_answer_ahead */
	/*
	 * Byte: flags; slot (le32); seed (le64); SHA-1; the lists KEYS and ARGV; the source (a string); then for each
	 * command to replay two strings: its COMMAND message without the size, and its answer.
	 */
	SCRIPT_MSG_RUN,
	SCRIPT_MSG_BUNDLE, /* byte: 0; RUN messages */
	SCRIPT_MSG_ANSWERS, /* in the place of ANSWER. Byte: 0; the answer (a string); what script_expect has named, as in a replay */
	/* From a process, which keeps the turn. Byte: by how many SCRIPT_GROWTH_SIZE its heap has grown in this run */
	SCRIPT_MSG_GROWN,
};

enum script_flag {
	SCRIPT_FLAG_RESP3 = 1,        /* RUN, COMMAND */
	SCRIPT_FLAG_COMPILE_ONLY = 2, /* RUN */
	SCRIPT_FLAG_CACHED = 4,       /* RUN: the source is left out. DONE: the slot holds the script */
	SCRIPT_FLAG_CHECK_ONLY = 8,   /* COMMAND */
	SCRIPT_FLAG_RETIRE = 16,      /* DONE: the process has grown large */
	SCRIPT_FLAG_SERIES = 32,      /* COMMAND */
	SCRIPT_FLAG_GROWTH = 64,      /* RUN: send GROWN */
};

enum script_log_level { SCRIPT_LOG_DEBUG, SCRIPT_LOG_VERBOSE, SCRIPT_LOG_NOTICE, SCRIPT_LOG_WARNING };

/** A checked message from a process. The slices point into the input. */
struct script_message {
	enum script_kind kind;
	uint8_t byte;
	struct slice whole; /* without the size */
	struct slice rest;  /* what follows the byte */
	uint32_t argc;      /* COMMAND */
};

enum script_verdict { SCRIPT_PARSED, SCRIPT_INCOMPLETE, SCRIPT_MALFORMED };

/** Checks the first message in INPUT, which a process sent and which may be anything. */
MUST_USE enum script_verdict script_message_parse(struct slice input, struct script_message *ret);

/** Fills ARGV with the argc arguments of a COMMAND that was parsed. WHOLE is the message's, or a copy of it. */
void script_message_arguments(struct slice whole, struct slice *argv);

/** True if REPLY is exactly one RESP value that a client of that protocol can take as the reply to a command. */
bool script_reply_is_valid(struct slice reply, bool resp3);

/** Removes one line and its CRLF from R and returns the line. Fails R if the line is empty or has no CRLF. */
struct slice script_reply_line(struct reader *r);

/** Appends the start of a message, and returns the offset for script_message_end. */
size_t script_message_begin(struct buf *out, enum script_kind kind, uint8_t byte);
void script_message_end(struct buf *out, size_t offset);

void script_put_string(struct buf *out, struct slice bytes);
struct slice script_take_string(struct reader *r);

#endif
