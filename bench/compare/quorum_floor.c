/* SPDX-License-Identifier: Apache-2.0 */
/*
 * What a request to three replicas cannot do without, on kvd's own loop, transport, commit thread and engine. There are no versions,
 * promises, checks, retries or time-outs.
 *
 *     quorum_floor DIRECTORY KEYS FRAME_SIZE OPERATION
 *
 *   put_strong    whoever is asked passes the record on to two others, all three log, store and sync it in groups, and two that have
 *                 done so are enough for the answer; nothing is read
 *   put_eventual  the same, answered at once
 *   get_strong    whoever is asked, and one other, take the record out of an array
 *   get_eventual  only who is asked does
 *
 * Holds KEYS records before it prints its address. Reads the addresses of the two others, a line each; ends with its standard input. A
 * request is FRAME_SIZE bytes and comes back as it is (bench/compare/load_echo.c).
 */
#include <errno.h>
#include <stdio.h>
#include <unistd.h>

#include "base/bytes.h"
#include "base/clock.h"
#include "base/hash.h"
#include "base/rng.h"
#include "bench/compare/dial.h"
#include "net/transport.h"
#include "server/disk/commit.h"
#include "server/shard/shard_sched.h"
#include "server/sys/listener.h"
#include "storage/store_rocks.h"

enum { OTHERS = 2, KEY_SIZE = 16, ID_SIZE = 4, REQUESTS_MAX = 1 << 14, INPUT_SIZE = 1 << 18, PRELOAD_BATCH = 1000 };

#define HELLO 'r' /* the first byte of a link between replicas; a client's is another */

#define SCHED_CHOOSE_US (100 * USEC_PER_MSEC)

enum kind { NEW, CLIENT, LEADER, FOLLOWER }; /* whoever is at the other end */

/* Streams are few and stay until the end: an answer may be under way to one that is closed. */
struct stream {
	struct transport transport;
	struct event readable;
	enum kind kind;
	bool closed, has_output;
	struct buf in, out;
	struct stream *next; /* of those with output */
};

/* A record on its way to the disk. */
struct put {
	struct commit_write write;
	struct store_op op;
	struct stream *from;
	uint32_t id; /* the leader's */
	unsigned held, left;
	uint8_t *value;
	uint8_t key[KEY_SIZE];
};

static struct {
	struct loop loop;
	struct store *store;
	struct commit *commit;
	struct shard_sched sched;
	struct loop_timer sched_timer;
	bool reads, strong;                   /* the operation */
	bool awaited;                         /* a write of this round is */
	uint8_t *records;                     /* for reads */
	struct stream *readers[REQUESTS_MAX]; /* who waits for the other replica, by id */
	struct rng rng;
	uint64_t keys;
	size_t frame_size;
	struct stream *others[OTHERS], *with_output;
	unsigned others_count;
	struct put *led[REQUESTS_MAX]; /* by id */
	uint32_t next_id;
} floor_;

static void die(const char *what)
{
	fprintf(stderr, "quorum_floor: %s\n", what);
	exit(1);
}

/* ---- streams ---- */

static void say(struct stream *s, const void *bytes, size_t size)
{
	buf_append(&s->out, bytes, size);
	if (s->has_output)
		return;
	s->has_output = true;
	s->next = floor_.with_output;
	floor_.with_output = s;
}

/** Once a round, whatever it was made of. */
static void flush(void *data)
{
	(void)data;
	while (floor_.with_output) {
		struct stream *s = floor_.with_output;
		floor_.with_output = s->next;
		s->has_output = false;
		struct iovec part = {s->out.data, s->out.size};
		size_t sent = 0;
		if (!s->closed &&
		    (transport_write(&s->transport, &part, 1, &sent) != TRANSPORT_OK || sent < s->out.size) &&
		    s->kind != CLIENT)
			die("a link does not take what it is given");
		buf_clear(&s->out);
	}
	if (floor_.awaited)
		commit_hurry(floor_.commit);
	floor_.awaited = false;
	floor_.sched.rounds++;
}

static void on_sched_timer(void *data)
{
	usec_t now_us = clock_mono_us();
	shard_sched_choose(&floor_.sched, now_us);
	loop_timer_set(&floor_.sched_timer, now_us + SCHED_CHOOSE_US);
}

/* ---- puts ---- */

static void number_to_key(uint64_t number, uint8_t key[KEY_SIZE])
{
	store_le64(key, hash_u64(number));
	store_le64(key + 8, number);
}

static void end_of(struct put *p)
{
	floor_.led[p->id % REQUESTS_MAX] = NULL;
	free(p);
}

/** One more replica has it. */
static void held(struct put *p)
{
	if (++p->held == 2 && floor_.strong)
		say(p->from, p->value, floor_.frame_size);
	if (--p->left == 0)
		end_of(p);
}

static void on_durable(struct loop_item *item, bool live)
{
	struct put *p = container_of(item, struct put, write.done);
	uint8_t id[ID_SIZE];
	if (!live)
		return;
	if (p->from->kind == CLIENT) {
		held(p);
		return;
	}
	store_le32(id, p->id);
	say(p->from, id, sizeof id);
	free(p);
}

static struct put *store_one(struct stream *from, const uint8_t key[KEY_SIZE], const uint8_t *value, uint32_t id)
{
	struct put *p = xmalloc(sizeof *p + floor_.frame_size);
	*p = (struct put){.write = {.done.run = on_durable, .owner = &floor_.loop, .count = 1},
			  .from = from,
			  .id = id,
			  .left = 1};
	p->value = (uint8_t *)(p + 1);
	memcpy(p->key, key, KEY_SIZE);
	memcpy(p->value, value, floor_.frame_size);
	p->op = (struct store_op){.table = STORE_DATA,
				  .key = slice_of(p->key, KEY_SIZE),
				  .value = slice_of(p->value, floor_.frame_size)};
	p->write.ops = &p->op;
	p->write.may_wait = !floor_.strong;
	floor_.awaited |= commit_queue(floor_.commit, &p->write);
	return p;
}

static void lead(struct stream *client, const uint8_t *frame)
{
	uint8_t head[ID_SIZE + KEY_SIZE];
	uint32_t id = floor_.next_id++;
	if (floor_.led[id % REQUESTS_MAX])
		die("too many puts are under way");
	store_le32(head, id);
	number_to_key(rng_below(&floor_.rng, floor_.keys), head + ID_SIZE);
	struct put *p = store_one(client, head + ID_SIZE, frame, id);
	p->left = 1 + OTHERS;
	floor_.led[id % REQUESTS_MAX] = p;
	for (int i = 0; i < OTHERS; i++) {
		say(floor_.others[i], head, sizeof head);
		say(floor_.others[i], frame, floor_.frame_size);
	}
	if (!floor_.strong)
		say(client, frame, floor_.frame_size);
}

static void follow(struct stream *leader, const uint8_t *message)
{
	store_one(leader, message + ID_SIZE, message + ID_SIZE + KEY_SIZE, load_le32(message));
}

/* ---- gets ---- */

static const uint8_t *any_record(void)
{
	return floor_.records + rng_below(&floor_.rng, floor_.keys) * floor_.frame_size;
}

/** Between replicas a question is an id and a key, its answer the id and as many bytes of the record. */
static void take_get(struct stream *s, const uint8_t *message)
{
	if (s->kind == LEADER) {
		say(s, message, ID_SIZE);
		say(s, any_record(), KEY_SIZE);
	} else if (s->kind == FOLLOWER) {
		say(floor_.readers[load_le32(message) % REQUESTS_MAX], any_record(), floor_.frame_size);
	} else if (floor_.strong) {
		uint8_t question[ID_SIZE + KEY_SIZE] = {0};
		store_le32(question, floor_.next_id);
		floor_.readers[floor_.next_id++ % REQUESTS_MAX] = s;
		say(floor_.others[0], question, sizeof question);
	} else {
		say(s, any_record(), floor_.frame_size);
	}
}

/* ---- input ---- */

static size_t message_size(enum kind kind)
{
	if (floor_.reads && kind != CLIENT)
		return ID_SIZE + KEY_SIZE;
	return kind == CLIENT   ? floor_.frame_size
	       : kind == LEADER ? ID_SIZE + KEY_SIZE + floor_.frame_size
				: ID_SIZE;
}

static void take(struct stream *s, const uint8_t *message)
{
	floor_.sched.messages++;
	if (floor_.reads)
		take_get(s, message);
	else if (s->kind == CLIENT)
		lead(s, message);
	else if (s->kind == LEADER)
		follow(s, message);
	else
		held(floor_.led[load_le32(message) % REQUESTS_MAX]);
}

static void on_readable(int fd, short what, void *data)
{
	(void)fd, (void)what;
	struct stream *s = data;
	size_t got = 0, at = 0;
	struct iovec part = {buf_extend(&s->in, INPUT_SIZE), INPUT_SIZE};
	enum transport_result result = transport_read(&s->transport, &part, 1, &got);
	s->in.size -= INPUT_SIZE - got;
	if (result == TRANSPORT_AGAIN)
		return;
	if (result != TRANSPORT_OK) {
		event_del(&s->readable);
		transport_close(&s->transport);
		s->closed = true;
		return;
	}
	if (s->kind == NEW) {
		s->kind = s->in.data[0] == HELLO ? LEADER : CLIENT;
		at = s->kind == LEADER;
	}
	for (size_t size = message_size(s->kind); s->in.size - at >= size; at += size)
		take(s, s->in.data + at);
	buf_consume(&s->in, at);
}

static struct stream *stream_new(int fd, enum kind kind)
{
	struct stream *s = xcalloc(1, sizeof *s);
	s->kind = kind;
	transport_init_tcp(&s->transport, fd);
	event_assign(&s->readable, floor_.loop.base, fd, EV_READ | EV_PERSIST, on_readable, s);
	event_add(&s->readable, NULL);
	return s;
}

static void on_accepted(void *owner, int fd)
{
	(void)owner;
	(void)stream_new(fd, NEW);
}

/* ---- start ---- */

/** The addresses of the others, one line after the other; its end is the program's. */
static void on_input(int fd, short what, void *data)
{
	(void)what, (void)data;
	static char line[64];
	static size_t size;
	if (read(fd, line + size, 1) <= 0) {
		loop_stop(&floor_.loop);
		return;
	}
	if (line[size] != '\n') {
		size = MIN(size + 1, sizeof line - 1);
		return;
	}
	line[size] = '\0';
	size = 0;
	int other = floor_.others_count < OTHERS ? dial(line) : -1;
	if (other < 0)
		die("an address on standard input is no good");
	floor_.others[floor_.others_count] = stream_new(other, FOLLOWER);
	say(floor_.others[floor_.others_count++], &(char){HELLO}, 1);
}

static void preload(void)
{
	struct store_op ops[PRELOAD_BATCH];
	static uint8_t keys[PRELOAD_BATCH][KEY_SIZE];
	CLEANUP(free_ptr) uint8_t *value = xcalloc(1, floor_.frame_size);
	for (uint64_t i = 0; i < floor_.keys; i += PRELOAD_BATCH) {
		size_t count = MIN(floor_.keys - i, (uint64_t)PRELOAD_BATCH);
		for (size_t k = 0; k < count; k++) {
			number_to_key(i + k, keys[k]);
			ops[k] = (struct store_op){.table = STORE_DATA,
						   .key = slice_of(keys[k], KEY_SIZE),
						   .value = slice_of(value, floor_.frame_size)};
		}
		if (store_write(floor_.store, ops, count, /* sync= */ false) != KV_OK)
			die("a write failed");
	}
}

int main(int argc, char **argv)
{
	if (argc != 5)
		die("usage: quorum_floor DIRECTORY KEYS FRAME_SIZE OPERATION");
	floor_.reads = strstr(argv[4], "get");
	floor_.strong = strstr(argv[4], "strong");
	floor_.keys = strtoull(argv[2], NULL, 10);
	floor_.frame_size = strtoul(argv[3], NULL, 10);
	if (floor_.keys < 1 || floor_.frame_size < KEY_SIZE || floor_.frame_size > 1 << 20)
		die("a number is out of range");
	struct rocks_config config = {.path = argv[1],
				      .cache_size = (uint64_t)128 << 20,
				      .write_buffer_size = ROCKS_WRITE_BUFFER_SIZE_DEFAULT,
				      .create_if_missing = true};
	struct error err;
	struct address bound;
	struct listener listener = {0};
	struct event input;
	int fd;
	if (store_rocks_open(&config, &floor_.store, &err) != KV_OK || loop_init(&floor_.loop, &err) != KV_OK ||
	    listener_bind("127.0.0.1:0", 0, &fd, &bound, &err) != KV_OK)
		die(err.message);
	rng_init(&floor_.rng, rng_entropy());
	size_t size = floor_.keys * floor_.frame_size;
	if (floor_.reads)
		floor_.records = memset(xmalloc(size), 'v', size);
	else
		preload();
	loop_timer_init(&floor_.sched_timer, &floor_.loop, on_sched_timer, NULL);
	on_sched_timer(NULL);
	floor_.commit = commit_new(floor_.store);
	loop_set_after_round(&floor_.loop, flush, NULL);
	listener_start(&listener, &floor_.loop, fd, on_accepted, NULL);
	event_assign(&input, floor_.loop.base, STDIN_FILENO, EV_READ | EV_PERSIST, on_input, NULL);
	event_add(&input, NULL);
	char text[ADDRESS_TEXT_SIZE];
	address_format(&bound, text);
	printf("%s\n", text);
	fflush(stdout);
	loop_run(&floor_.loop);
	commit_free(floor_.commit);
	store_close(floor_.store);
	return 0;
}
