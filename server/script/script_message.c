/* SPDX-License-Identifier: Apache-2.0 */
#include "server/script/script_message.h"

#include "base/decimal.h"

size_t script_message_begin(struct buf *out, enum script_kind kind, uint8_t byte)
{
	size_t offset = out->size;
	uint8_t *at = buf_extend(out, SCRIPT_HEADER_SIZE + 2);
	at[SCRIPT_HEADER_SIZE] = (uint8_t)kind;
	at[SCRIPT_HEADER_SIZE + 1] = byte;
	return offset;
}

void script_message_end(struct buf *out, size_t offset)
{
	size_t size = out->size - offset - SCRIPT_HEADER_SIZE;
	KV_ASSERT(size <= UINT32_MAX);
	store_le32(out->data + offset, (uint32_t)size);
}

void script_put_string(struct buf *out, struct slice bytes)
{
	KV_ASSERT(bytes.size <= UINT32_MAX);
	buf_append_le32(out, (uint32_t)bytes.size);
	buf_append_slice(out, bytes);
}

struct slice script_take_string(struct reader *r)
{
	uint32_t size = reader_le32(r);
	const uint8_t *data = reader_take(r, size);
	return r->failed ? slice_str("") : slice_of(data, size);
}

struct slice script_reply_line(struct reader *r)
{
	const uint8_t *text = r->rest.data;
	size_t size = 0;
	while (size < r->rest.size && text[size] != '\r' && text[size] != '\n')
		size++;
	reader_take(r, size + 2);
	r->failed = r->failed || size == 0 || text[size] != '\r' || text[size + 1] != '\n';
	return r->failed ? slice_str("?") : slice_of(text, size);
}

static bool skip_bulk(struct reader *r, int64_t size)
{
	if (size < 0 || size > SCRIPT_MESSAGE_SIZE_MAX)
		return false;
	reader_take(r, (size_t)size);
	const uint8_t *end = reader_take(r, 2);
	return end && end[0] == '\r' && end[1] == '\n';
}

/** Skips one value without its elements, and adds their number to *PENDING. */
static bool skip_value(struct reader *r, bool resp3, uint64_t *pending)
{
	struct slice line = script_reply_line(r);
	if (r->failed)
		return false;
	uint8_t type = line.data[0];
	struct slice text = slice_of(line.data + 1, line.size - 1);
	int64_t number;
	switch (type) {
	case '+':
	case '-':
		return true;
	case ',':
	case '(':
		return resp3;
	case '_':
		return resp3 && text.size == 0;
	case '#':
		return resp3 && text.size == 1 && (text.data[0] == 't' || text.data[0] == 'f');
	case ':':
		return decimal_parse(text, &number);
	case '$':
		return decimal_parse(text, &number) && (number == -1 || skip_bulk(r, number));
	case '=':
		return resp3 && decimal_parse(text, &number) && number >= 4 && skip_bulk(r, number);
	case '*':
	case '~':
	case '%':
		if ((type != '*' && !resp3) || !decimal_parse(text, &number) || number < 0 ||
		    number > SCRIPT_MESSAGE_SIZE_MAX)
			return false;
		*pending += (uint64_t)number * (type == '%' ? 2 : 1);
		return true;
	default:
		return false;
	}
}

bool script_reply_is_valid(struct slice reply, bool resp3)
{
	struct reader r = reader_of(reply);
	for (uint64_t pending = 1; pending > 0; pending--)
		if (!skip_value(&r, resp3, &pending))
			return false;
	return r.rest.size == 0;
}

static bool check_command(struct script_message *m)
{
	struct reader r = reader_of(m->rest);
	m->argc = reader_le32(&r);
	if (m->argc == 0 || m->argc > SCRIPT_ARGS_MAX)
		return false;
	for (uint32_t i = 0; i < m->argc && !r.failed; i++)
		script_take_string(&r);
	return !r.failed && r.rest.size == 0;
}

static bool check_fields(struct script_message *m)
{
	switch (m->kind) {
	case SCRIPT_MSG_READY:
	case SCRIPT_MSG_DIVERGED:
	case SCRIPT_MSG_EXHAUSTED:
	case SCRIPT_MSG_GROWN:
		return m->rest.size == 0;
	case SCRIPT_MSG_REFUSED:
	case SCRIPT_MSG_LOG:
		return m->byte <= SCRIPT_LOG_WARNING && m->rest.size <= SCRIPT_LOG_SIZE_MAX;
	case SCRIPT_MSG_COMMAND:
		return check_command(m);
	case SCRIPT_MSG_DONE:
		return true; /* its reply is checked against the run's protocol */
	default:
		return false;
	}
}

enum script_verdict script_message_parse(struct slice input, struct script_message *ret)
{
	if (input.size < SCRIPT_HEADER_SIZE)
		return SCRIPT_INCOMPLETE;
	uint32_t size = load_le32(input.data);
	if (size < 2 || size > SCRIPT_MESSAGE_SIZE_MAX)
		return SCRIPT_MALFORMED;
	if (input.size - SCRIPT_HEADER_SIZE < size)
		return SCRIPT_INCOMPLETE;
	const uint8_t *at = input.data + SCRIPT_HEADER_SIZE;
	struct script_message m = {.kind = (enum script_kind)at[0],
				   .byte = at[1],
				   .whole = slice_of(at, size),
				   .rest = slice_of(at + 2, size - 2)};
	if (!check_fields(&m))
		return SCRIPT_MALFORMED;
	*ret = m;
	return SCRIPT_PARSED;
}

void script_message_arguments(struct slice whole, struct slice *argv)
{
	struct reader r = reader_of(whole);
	reader_take(&r, 2);
	uint32_t argc = reader_le32(&r);
	for (uint32_t i = 0; i < argc; i++)
		argv[i] = script_take_string(&r);
	KV_ASSERT(!r.failed);
}
