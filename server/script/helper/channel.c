/* SPDX-License-Identifier: Apache-2.0 */
#include "server/script/helper/channel.h"

#include <errno.h>
#include <unistd.h>

#include "base/fd.h"

enum { READ_SIZE = 16 << 10 };

static struct buf in, out;
static bool in_bundle;
static struct reader bundle; /* its further runs, in `in` */
static struct buf held;      /* what its earlier runs have sent */

static void empty(struct buf *b)
{
	if (b->capacity > SCRIPT_BUFFER_KEPT_MAX)
		buf_release(b);
	buf_clear(b);
}

struct buf *channel_begin(enum script_kind kind, uint8_t byte)
{
	empty(&out);
	script_message_begin(&out, kind, byte);
	return &out;
}

struct slice channel_draft(void) { return slice_of(out.data + SCRIPT_HEADER_SIZE, out.size - SCRIPT_HEADER_SIZE); }

static void write_all(struct slice bytes)
{
	if (!fd_write_all(STDIN_FILENO, bytes))
		_exit(EXIT_FAILURE);
}

static void write_held(void)
{
	write_all(buf_slice(&held));
	empty(&held);
}

void channel_send(void)
{
	script_message_end(&out, 0);
	if (held.size > 0 && held.size + out.size > SCRIPT_HELD_SIZE_MAX)
		write_held();
	if (in_bundle && out.size <= SCRIPT_HELD_SIZE_MAX)
		buf_append_slice(&held, buf_slice(&out));
	else
		write_all(buf_slice(&out));
}

void channel_send_other(struct slice message)
{
	KV_ASSERT(!in_bundle && held.size == 0);
	write_all(message);
}

static struct slice read_message(void)
{
	empty(&in);
	size_t wanted = SCRIPT_HEADER_SIZE;
	while (in.size < wanted) {
		buf_reserve(&in, MAX(wanted - in.size, (size_t)READ_SIZE));
		ssize_t size = read(STDIN_FILENO, in.data + in.size, in.capacity - in.size);
		if (size < 0 && errno == EINTR)
			continue;
		if (size <= 0)
			_exit(EXIT_SUCCESS);
		buf_extend(&in, (size_t)size);
		if (in.size >= SCRIPT_HEADER_SIZE)
			wanted = SCRIPT_HEADER_SIZE + (size_t)load_le32(in.data);
	}
	/* The node sends one message a turn. */
	KV_ASSERT(in.size == wanted);
	KV_ASSERT(wanted >= SCRIPT_HEADER_SIZE + 2);
	return slice_of(in.data + SCRIPT_HEADER_SIZE, in.size - SCRIPT_HEADER_SIZE);
}

struct slice channel_receive(void)
{
	if (bundle.rest.size == 0) {
		if (held.size > 0)
			write_held();
		struct slice message = read_message();
		in_bundle = message.data[0] == SCRIPT_MSG_BUNDLE;
		if (!in_bundle)
			return message;
		bundle = reader_of(slice_of(message.data + 2, message.size - 2));
	}
	struct slice run = script_take_string(&bundle);
	KV_ASSERT(!bundle.failed && run.size >= 2);
	return run;
}

void channel_exhausted(void)
{
	in_bundle = false;
	channel_begin(SCRIPT_MSG_EXHAUSTED, 0);
	channel_send();
	_exit(EXIT_FAILURE);
}
