/* SPDX-License-Identifier: Apache-2.0 */
#include "server/script/helper/channel.h"

#include <errno.h>
#include <unistd.h>

#include "base/fd.h"

enum { READ_SIZE = 16 << 10 };

static struct buf in, out;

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

void channel_send(void)
{
	script_message_end(&out, 0);
	if (!fd_write_all(STDIN_FILENO, buf_slice(&out)))
		_exit(EXIT_FAILURE);
}

struct slice channel_receive(void)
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

void channel_exhausted(void)
{
	channel_begin(SCRIPT_MSG_EXHAUSTED, 0);
	channel_send();
	_exit(EXIT_FAILURE);
}
