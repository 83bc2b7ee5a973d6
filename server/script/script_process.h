/* SPDX-License-Identifier: Apache-2.0 */
/**
 * One child process that runs kvd-script, and the socket to it. The child is a fresh image with an empty environment
 * and no descriptor but that socket, so it inherits nothing that the node has read. For one loop's thread.
 */
#ifndef KV_SERVER_SCRIPT_PROCESS_H
#define KV_SERVER_SCRIPT_PROCESS_H

#include <sys/types.h>

#include "base/ilist.h"
#include "server/script/script_message.h"
#include "server/sys/loop.h"

struct script_process;

/** A callback may kill the process, but must not reap it. None runs after script_process_kill. */
struct script_process_events {
	/** MESSAGE is borrowed for the call. */
	void (*message)(struct script_process *p, const struct script_message *message);
	/** The process has ended, or has sent something malformed. The owner kills it. */
	void (*broken)(struct script_process *p, const char *reason);
};

struct script_process {
	pid_t pid;      /* read-only */
	struct buf out; /* public: append messages, then call script_process_flush */
	int fd;         /* private, and below; -1 once killed */
	struct buf in;
	struct ilink link; /* among all that run */
	size_t sent;       /* bytes of out */
	struct event read_event, write_event;
	const struct script_process_events *events;
};

/** True if kvd-script is where it is looked for, and executable. Any thread. */
bool script_process_has_program(void);

/** The path of kvd-script: next to this program if it is there, and otherwise where it is installed. The caller frees it. */
char *script_process_find_program(void);

/** P stays in place until it is reaped. KV_UNAVAILABLE if PROGRAM cannot be started. */
enum kv_status script_process_start(struct script_process *p, struct loop *loop, const char *program,
				    const struct script_process_events *events, struct error *err);

/** Sends what is in `out`, without blocking. A failure is reported later, through `broken`. */
void script_process_flush(struct script_process *p);

/** The CPU time that the process has used; 0 if that is unknown. */
usec_t script_process_cpu_us(const struct script_process *p);

/** Appends a pid_t for each process that runs, whichever loop it belongs to. Any thread. */
void script_process_list(struct buf *out);

/** Lowers the process's priority permanently, where the system allows it. */
void script_process_demote(struct script_process *p);

void script_process_kill(struct script_process *p);

/** For a killed process. True if it is gone, which WAIT waits for; P is then released. */
bool script_process_reap(struct script_process *p, bool wait);

#endif
