/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Accepted connections: bytes to checked messages and answers back to bytes, within limits.
 *
 * A connection says HELLO first, within HELLO_TIMEOUT_US. Every frame is checked (header sum, limits, body sum) before
 * it is decoded; what is wrong is answered by a typed error and, where the stream cannot be followed any further, by closing.
 * An idle connection holds no buffer: input is read into one scratch buffer of the shard, and only the part of a frame
 * that has not arrived in full is kept. A round of the loop reads all that has come first, and serves it then.
 *
 * Back-pressure: with `inflight_max` requests unanswered, or much unsent output, the connection is not read. Nor is it while a large request
 * waits for memory (conn_memory.c). A client that takes no answers is closed after CONN_STALL_US, and after CONN_UNREAD_US if its output
 * has passed CONN_OUTPUT_MAX or others wait for that memory. What the kernel holds counts too (conn_socket.c).
 *
 * A connection with a conn_stream speaks another protocol. It has the same encryption, memory budget and time limits,
 * but no HELLO and no frames: the stream is given the bytes. Its client may write a whole pipeline before it reads, so only the
 * budget limits its replies, and it is still read while they stand still (conn_ahead.c).
 *
 * All calls on the loop's thread. A closed connection stays in memory until conn_set_flush; who keeps it longer keeps a
 * handle, which a closed connection no longer answers to.
 */
#ifndef KV_SERVER_CONN_H
#define KV_SERVER_CONN_H

#include "base/arena.h"
#include "base/ilist.h"
#include "net/tls.h"
#include "proto/frame.h"
#include "proto/msg.h"
#include "server/link/flow.h"
#include "server/link/outq.h"
#include "server/sys/address.h"
#include "server/sys/loop.h"
#include "server/sys/presence.h"
#include "server/sys/stats.h"
#include "server/sys/workspace.h"

#define CONN_SCRATCH_SIZE ((size_t)256 << 10) /* read at once */
#define CONN_ARRIVALS_MAX 64u                 /* reads that wait to be served */
#define CONN_STALL_US     (30 * USEC_PER_SEC) /* unsent output without progress */
#define CONN_UNREAD_US    (1 * USEC_PER_SEC)  /* the same if it is too much */
#define CONN_OUTPUT_FAIR  ((size_t)64 << 10)  /* so much unsent output is never too much */
#define CONN_RETRY_MS     100u /* that the client of a frame which has found no memory is told to wait */
#define CONN_WAIT_US  (DEADLINE_DEFAULT_MS * USEC_PER_MSEC / 3) /* for a frame to get memory, until it is refused */
#define CONN_INPUT_US (60 * USEC_PER_SEC)                       /* for a large request to arrive, */
#define CONN_INPUT_SIZE_MIN ((size_t)1 << 20)                   /* or for so much more of it */
#define CONN_SILENT_US (2 * USEC_PER_SEC) /* the same pace must hold over this time if others wait for its memory */
#define CONN_LEASE_US                                                                                              \
	(200 * USEC_PER_MSEC) /* memory that is set aside for a request lapses after so long without input */
#define CONN_TURN_SIZE    ((size_t)64 << 10)   /* read in one turn of a client that pipelines */
#define CONN_TURNS_MIN_US (5 * USEC_PER_MSEC)  /* of a round, for reading clients while others wait, */
#define CONN_TURNS_MAX_US (50 * USEC_PER_MSEC) /* or as long as the rest of the round has taken, up to this */
#define CONN_STALE_US                                                                                              \
	(200 * USEC_PER_MSEC) /* of waiting for turns, after which every other one goes to the last in line */
#define CONN_KERNEL_UNSENT_SIZE (64 << 10) /* of a client's output, which the kernel takes before it can send it */
#define CONN_LINGER_US          (1 * USEC_PER_SEC)   /* for the other side to read the last answer */
#define CONN_AHEAD_US           (50 * USEC_PER_MSEC) /* a stream's output stands still, until it is read ahead */
#define CONN_FULL_US            (5 * USEC_PER_SEC) /* the same without memory for that, until its pipeline is cut */

struct conn;
struct conn_set;

/** A protocol other than the native one. Only `take` may send requests to a core. */
struct conn_stream {
	/* A connection was accepted. Returns what c->session is to be. */
	void *(*open)(const struct conn_stream *stream, void *owner, struct conn *c);
	/* Returns how many bytes of INPUT it consumed; it is shown the rest again. After conn_wake INPUT may be empty. */
	size_t (*take)(void *session, struct slice input);
	/* True, with RET pointing into INPUT, if that seems to begin with a request about a key. It may be wrong. */
	bool (*glance)(const void *session, struct slice input, struct msg_glance *ret);
	/* Sends WHY as an error about the whole connection. */
	void (*refuse)(void *session, const char *why);
	/* The connection is closed, and no caller up the stack refers to it. */
	void (*free)(void *session);
	const char *full; /* sent to a client that limits.connections has no place for */
};

enum { CONN_GLANCES_MAX = 16 };

enum conn_state {
	CONN_HELLO, /* nothing but HELLO is taken */
	CONN_OPEN,
	CONN_CLOSING, /* what is queued is sent, what arrives is thrown away */
	CONN_DEAD,    /* closed; freed at the end of the round */
};

/** How much input a connection had at some time. */
struct conn_mark {
	usec_t at_us;
	size_t size;
};

/** Private to conn_memory.c. */
struct conn_upload {
	struct ilink link;                      /* while its input is charged */
	struct conn_mark lease, silence, limit; /* for CONN_LEASE_US, CONN_SILENT_US and CONN_INPUT_US */
	size_t held_size;                       /* conn.held_size at the last of them */
	size_t granted_size; /* that it has asked for and got; what it has read beyond that is only charged */
	bool has_lapsed;     /* it gets memory in steps, as its bytes arrive */
	bool is_quiet;       /* and asks for the next step only after another read */
};

/** Private to conn_socket.c, but for reading. */
struct conn_socket {
	struct ilink output_link, window_link;
	size_t output_size;     /* that the kernel held at the last check */
	size_t unmeasured_size; /* written since */
	usec_t moved_us;        /* when that output last advanced */
	usec_t used_us;         /* when it last had much input */
	uint32_t grown_size, unchecked_size;
	uint32_t resumed_count; /* times that the present output has gone on after a pause */
	bool is_narrowed;
};

/** Only conn_presence.c changes the first three. */
struct conn_presence {
	usec_t seen_us;      /* the client was there at this time, or later */
	usec_t unread_us;    /* input may have been waiting in the socket since then; 0: none has */
	usec_t asked_us;     /* conn_set.checked_us when the kernel last said that it is there */
	usec_t sent_us;      /* of the last output, or earlier */
	bool wants_no_reply; /* to its last write. It has not given up on anything if it leaves. */
};

struct conn {
	struct conn_set *set; /* read-only, and down to peer */
	uint64_t handle;
	enum conn_state state;
	enum hello_kind kind;             /* what may connect here; which door it came in by */
	node_id peer;                     /* of a peer: its index, NODE_NONE before it has one */
	uint64_t life;                    /* of a peer with an index: its incarnation, as HELLO said; 0 before */
	struct msg_hello *claim;          /* of a peer: the owner's, who frees it when told that it is closed */
	bool knows_field_expiry;          /* read-only: its HELLO has FEATURE_FIELD_EXPIRY */
	struct caller *caller;            /* of a native client after HELLO; the owner's, like claim */
	struct auth_wait *auth_wait;      /* the same, while its password is checked */
	struct client *client;            /* the owner's; NULL for a peer, and before a native HELLO */
	bool reserved;                    /* the owner's: it is beyond limits.connections */
	uint32_t inflight;                /* requests not answered yet */
	uint32_t polls;                   /* parked requests (IS_POLL); not in `inflight`. The owner counts them */
	usec_t poll_turn_us;              /* the owner's: when the poll that was refused last is to return */
	const struct conn_stream *stream; /* NULL: the native protocol */
	void *session;                    /* the stream's */
	bool input_ended;                 /* stream: the client sends no more, but may wait for replies */
	bool has_said_fin;                /* a peer has closed it, and not by a reset */
	struct transport transport;       /* private, and all below */
	bool awaits_end;                  /* by conn_await_end */
	bool held;                        /* by conn_hold */
	struct event read_event, write_event;
	bool reading, writing, ended;
	bool pipelines;         /* it had several requests in flight after its last read */
	bool arrived;           /* among the arrivals */
	bool plain;             /* said HELLO without encryption, and is counted for it */
	struct buf in;          /* the beginning of a frame; while reading is paused, whole frames too */
	size_t need;            /* bytes until `in` can be looked at again */
	uint64_t skip;          /* bytes of a refused body still to come */
	struct workspace space; /* of a client's input */
	struct workspace_deadline space_deadline;
	size_t expected_size, held_size; /* by conn_expect */
	bool has_consumed;               /* a request has left `in` since `space` was released */
	size_t in_taken, out_taken;      /* charged: of a peer's input; of the output */
	bool is_pushed;                  /* its output counts as BUDGET_MESSAGES */
	struct outq out;
	struct conn_ahead *ahead; /* stream: input that follows `in`; usually NULL */
	size_t credit;            /* stream: input consumed while output was waiting, less the output sent */
	bool stalled;             /* stream: nothing was sent for CONN_AHEAD_US */
	struct ilink all_link, dirty_link, resume_link, watch_link, turn_link;
	struct ilist *watch; /* the time limit that runs, if any */
	usec_t watched_us;
	struct conn_upload upload;
	struct conn_socket socket;
	struct conn_presence presence;
	struct flow_in flow;
};

/** What the set's owner does with what arrives. Called on the loop; messages are borrowed for the call. */
struct conn_events {
	/* Judges a HELLO and fills the reply, clock and epoch included; a status other than KV_OK closes after the reply. */
	void (*hello)(void *owner, struct conn *c, const struct msg_hello *hello, struct msg *ret_reply);
	/* It is closed; not called again. NULL: nobody wants to know. */
	void (*closed)(void *owner, struct conn *c);
	/* FRAMES, unchecked and of any connections, are next. Returns how many of these bytes it need not be shown again. May be NULL. */
	size_t (*coming)(void *owner, struct slice frames);
	/* The same for the first requests of up to CONN_GLANCES_MAX streams. May be NULL. */
	void (*streams_coming)(void *owner, const struct msg_glance *glances, size_t count);
	/* Any message after HELLO. HEADER, META and VALUE are the frame it came from. */
	void (*message)(void *owner, struct conn *c, const struct frame_header *header, struct slice meta,
			struct slice value, const struct msg *msg);
};

struct conn_config {
	struct loop *loop;
	const struct conn_events *events;
	void *owner;
	struct workspace_desk *desk; /* of the loop */
	struct server_stats *stats;
	struct tls *tls;        /* NULL: connections are not encrypted */
	bool clients_certified; /* encrypted, clients show a certificate, as nodes do */
	bool streams_certified; /* the same for clients of the Redis port */
	bool plain_too;         /* who does not speak TLS is taken as well */
	uint32_t inflight_max;
	uint32_t value_size_max;          /* from clients; nodes may send up to VALUE_SIZE_MAX */
	size_t output_max;                /* 0 = CONN_OUTPUT_MAX */
	uint32_t silent_max[HELLO_KINDS]; /* encrypted, without HELLO, by kind: one more ends the oldest */
};

/** Connections of one kind that have not said HELLO, or were refused for it. */
struct conn_silent {
	struct ilist watch; /* in the order of expiry */
	uint32_t count;
};

/** What one read put into the scratch buffer, behind the one before. */
struct conn_arrival {
	struct conn *conn;
	size_t size;
};

struct conn_set {
	struct conn_config config; /* read-only, and count */
	uint32_t count;
	bool clients_wait; /* public: their requests are queued, so they are read in turn, and nobody looks ahead */
	struct conn_slot *slots; /* private, and all below */
	uint32_t slot_count, slot_free;
	struct ilist all, dirty, resume, dead;
	struct ilist stall_watch, linger_watch; /* each in the order of expiry */
	struct ilist input_watch;
	struct ilist
		turns[2];    /* clients that are readable, and wait for conn_set_read_in_turn; by conn.pipelines */
	bool overtakes;      /* see CONN_STALE_US */
	bool is_in_turn;     /* inside that call */
	bool turn;           /* the last of the two */
	size_t round_size;   /* read from clients since then */
	usec_t turns_end_us; /* of its last call */
	struct ilist sending, wide_windows; /* of conn_socket.c; the second by the time of their last use */
	size_t silent_size;                 /* its part of budget.silent_size */
	usec_t checked_us,
		polled_us; /* the last check of the times, and the one before: all sockets have been polled since */
	struct conn_silent silent[HELLO_KINDS]; /* by kind: a crowd at one door ends nobody at the other */
	uint8_t *scratch;
	size_t filled, shown; /* bytes of it that the arrivals take; that the owner has seen coming */
	struct conn_arrival arrivals[CONN_ARRIVALS_MAX];
	uint32_t arrival_count;
	struct arena arena; /* of the message being decoded */
	bool draining;
	bool reads_little; /* memory is short, so a read must not bring in much of a large request */
};

void conn_set_init(struct conn_set *set, const struct conn_config *config);

/** Closes all connections. Accepts a zeroed struct. */
void conn_set_release(struct conn_set *set);

/** Takes a connected non-blocking socket. May close the one of its kind that has been silent longest. */
void conn_accept(struct conn_set *set, int fd, enum hello_kind kind);

/** The same for a client that speaks STREAM; NULL is the native protocol. */
struct conn *conn_accept_stream(struct conn_set *set, int fd, enum hello_kind kind,
				const struct conn_stream *stream);

/** The connection that HANDLE was taken from, or NULL if it is closed. */
struct conn *conn_find(struct conn_set *set, uint64_t handle);

/** Queues a message; it leaves with the next conn_set_flush. */
void conn_send(struct conn *c, const struct msg *msg);

/** The same for a frame encoded elsewhere. */
void conn_send_bytes(struct conn *c, struct slice frame);

/**
 * Queues an error about one request, as the reply to its opcode where that can carry one, else as an ERROR frame.
 * REQUEST_ID 0: about the whole connection.
 */
void conn_send_error(struct conn *c, uint16_t opcode, uint64_t request_id, enum kv_status status,
		     const char *format, ...) PRINTF_LIKE(5, 6);

/** A request was handed on and will be answered; it was answered. */
void conn_request_began(struct conn *c);
void conn_request_ended(struct conn *c);

/** For streams: append to the buffer that `open` returns, then call `close`. */
struct buf *conn_output_open(struct conn *c);
void conn_output_close(struct conn *c);

/** For streams: true if SIZE bytes that its client has not asked for may be queued. Otherwise C, which is too far behind, is closed. */
MUST_USE bool conn_admit_push(struct conn *c, size_t size);

/** For streams: queues BYTES, which SHARE owns, without a copy. */
void conn_send_shared(struct conn *c, struct outq_share *share, struct slice bytes);

/**
 * For streams: the command at the start of what `take` has left has at least EXPECTED_SIZE bytes, and the stream holds HELD_SIZE bytes of
 * commands that cannot run without further input. Takes effect with the next conn_hold.
 */
static inline void conn_expect(struct conn *c, size_t expected_size, size_t held_size)
{
	c->expected_size = expected_size;
	c->held_size = held_size;
}

static inline struct budget *conn_budget(const struct conn *c) { return c->set->config.desk->budget; }

/** True if the client has closed its side, also while the connection is not read. Asks the kernel. */
bool conn_has_hung_up(const struct conn *c);

/** Whether the client was there within PRESENCE_US before AT_US, or later. May ask the kernel. */
enum presence conn_presence(struct conn *c, usec_t at_us);

/**
 * A client's close arrives only after all that it has sent. So while AWAITS, a stream that is held is read ahead, unless memory is
 * short. Takes effect with the next conn_hold.
 */
static inline void conn_await_end(struct conn *c, bool awaits) { c->awaits_end = awaits; }

/** Stops or resumes reading. */
void conn_hold(struct conn *c, bool held);

/** For streams: `take` is called before this round of the loop ends. */
void conn_wake(struct conn *c);

/** True while so much output is unsent that no more should be produced. A stream is woken when that ends. */
bool conn_is_backlogged(const struct conn *c);

static inline size_t conn_unsent_size(const struct conn *c) { return c->out.size; }

/** True while nothing more may be taken from the connection. */
bool conn_is_paused(const struct conn *c);

/** Sends what is queued, then closes. */
void conn_finish(struct conn *c);

/** Closes at once. */
void conn_close(struct conn *c);

/**
 * While clients_wait, or once a round has read much, clients are read only here, for about half of the time. Call it in each round. One that read a whole flood would take seconds, and
 * so would each step of the requests that have started. Every other turn goes to a client that does not pipeline.
 */
void conn_set_read_in_turn(struct conn_set *set);

/** Serves what was read and empties the scratch buffer. */
void conn_set_serve(struct conn_set *set);

/** End of a round: serves what was read, writes output, goes on with connections whose window opened, frees the closed ones. */
void conn_set_flush(struct conn_set *set);

/** Closes what overstayed a time limit. Call every 100 ms or so. */
void conn_set_check_times(struct conn_set *set, usec_t now_us);

/** Tells every client to go elsewhere and answers further requests with KV_CLOSED. Nodes stay connected. */
void conn_set_drain(struct conn_set *set);

/** Calls VISIT for every connection; it may close the one it is given. */
void conn_set_each(struct conn_set *set, void (*visit)(void *owner, struct conn *c));

/** True if no client waits for an answer or for bytes of one. */
bool conn_set_is_quiet(const struct conn_set *set);

/** Internal to conn.c and conn_set.c: starts a time limit (one of the set's lists; NULL ends it). */
void conn_watch(struct conn *c, struct ilist *watch);

/** Internal: starts the one for reading the last answer. Who was refused at HELLO stays among the silent. */
void conn_watch_end(struct conn *c);

/** Internal: begins to read; reads; goes on with what was kept while reading was paused; writes what is queued. */
void conn_start(struct conn *c);
void conn_read(struct conn *c);
void conn_resume(struct conn *c);
void conn_flush(struct conn *c);

/** Internal: C is readable. False if it may be read at once; otherwise it waits for conn_set_read_in_turn. */
bool conn_takes_turn(struct conn *c);

/** Internal: the handshake is over, and its time limit with it. */
void conn_open(struct conn *c);

/** Internal to conn_memory.c: C is new; `in` has grown or shrunk; C takes no more input. */
void conn_memory_init(struct conn *c);
void conn_memory_count(struct conn *c);
void conn_memory_release(struct conn *c);

static inline enum budget_use conn_output_use(const struct conn *c)
{
	return c->is_pushed ? BUDGET_MESSAGES : BUDGET_REPLIES;
}

/** Internal: true if C may be read, as far as memory goes. If it WANTS to be and may not, it is queued for the memory. */
bool conn_memory_allows_reading(struct conn *c, bool wants);

/** Internal: the size to which `in` may grow. */
size_t conn_memory_granted_size(const struct conn *c);

/** Internal: the bytes that the next read of C may put into a scratch buffer with ROOM. */
size_t conn_memory_read_size(const struct conn *c, size_t room);

/** Internal: applies the time limits of input, and of output that others wait for. */
void conn_memory_check_times(struct conn_set *set, usec_t now_us);

/** Internal: charges what C has queued, and what the kernel holds of its output. */
void conn_charge_output(struct conn *c);

/** Internal to conn_socket.c: C is new; SIZE bytes were read; were written; it is closed; the kernel is asked again. */
void conn_socket_init(struct conn *c);
void conn_socket_note_input(struct conn *c, size_t size);
void conn_socket_note_output(struct conn *c, size_t size);
void conn_socket_release(struct conn *c);
void conn_socket_check_times(struct conn_set *set, usec_t now_us);

/** Internal: closes C, and drops the output that the kernel holds. */
void conn_abort(struct conn *c);

/** Internal to conn_presence.c: C is new; is not read for now; `reading` has changed; bytes were read, and IS_DRAINED if no more were there. */
void conn_presence_init(struct conn *c);
void conn_presence_note_delay(struct conn *c);
void conn_presence_note_reading(struct conn *c);
void conn_presence_note_input(struct conn *c, bool is_drained);

/** Internal: answers the request of which a part is kept with KV_OVERLOADED, and skips its rest. */
void conn_refuse_frame(struct conn *c);

/** Internal: what conn_send_error sends to a native client. It points to TEXT. */
struct msg conn_error(uint16_t opcode, uint64_t request_id, enum kv_status status, struct slice text);

/** Internal: switches the read event on or off. */
void conn_update_reading(struct conn *c);

/** True if input has used up its share of the memory, so pipelines get no more of it. */
bool conn_memory_is_short(const struct conn_set *set);

/** Logs that C is ended for its unread output, because of LIMIT; the same, and counts it. */
void conn_log_unread(const struct conn *c, const char *limit);
void conn_note_overrun(const struct conn *c, const char *limit);

/** Logs that C is ended because it has stopped with HELD_SIZE bytes of input that others wait for. */
void conn_log_silent(const struct conn *c, size_t held_size);

/** The address of the other side, or "unknown". */
void conn_format_remote(const struct conn *c, char ret[ADDRESS_TEXT_SIZE]);

/** Internal: a stream's pipeline has advanced, so CONN_STALL_US begins again. */
void conn_note_progress(struct conn *c);

/** Internal: shows the stream what was kept and DATA, and keeps what it leaves. */
void conn_show_stream(struct conn *c, const uint8_t *data, size_t size);

/** Internal: an open stream has made no progress for STILL_US. May begin to read ahead. */
void conn_ahead_check(struct conn *c, usec_t still_us);

/** Internal, with c->ahead: queues input; queues its end; schedules the next piece, and says whether to read. */
void conn_ahead_add(struct conn *c, const uint8_t *data, size_t size);
void conn_ahead_end(struct conn *c);
bool conn_ahead_update(struct conn *c);

/** Internal: an open stream begins to read ahead. */
void conn_ahead_begin(struct conn *c);

/** Internal: drops what was read ahead, if anything. */
void conn_ahead_free(struct conn *c);

#endif
