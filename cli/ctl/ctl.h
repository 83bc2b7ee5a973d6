/* SPDX-License-Identifier: Apache-2.0 */
/**
 * One run of a command: its flags and operands, its client, and how it reports errors and chooses an exit code.
 */
#ifndef KV_CLI_CTL_CTL_H
#define KV_CLI_CTL_CTL_H

#include <kv/client.h>

#include "base/status.h"
#include "cli/ctl/args.h"

/** Where verify runs its transactions. It keeps no keys there, so a restore accepts any bucket of this name. */
#define VERIFY_TXN_BUCKET "kvctl-verify"

struct ctl;

struct command {
	const char *group;              /* heading in the list of commands; "": not listed */
	const char *name;               /* "get", "cluster init" */
	const char *operands;           /* "KEY" as usage shows it; "" for none */
	const char *summary;            /* one line, no full stop */
	const char *details;            /* further lines, each ended; "" for none */
	const enum flag *flags;         /* that it takes, besides --help */
	unsigned outputs;               /* set of formats it can write; 0: none */
	enum output_format output;      /* if none is asked for */
	uint32_t timeout_ms;            /* if none is asked for; 0: the library's */
	int operands_min, operands_max; /* max -1: any number */
	int (*run)(struct ctl *ctl);    /* gives the exit code */
};

/** A client that outlives one command, and where it asks: of a shell. Zeroed before the first. */
struct ctl_shared {
	struct kv_client *client; /* NULL: none yet */
	char *where;              /* what it was opened with */
};

/** One run of a command. */
struct ctl {
	const struct command *command;
	struct args args;
	char **operands;
	int operand_count;
	struct kv_client *client;       /* NULL until ctl_open */
	struct kv_session *session;     /* of --session-file; NULL without */
	struct ctl_shared *shared;      /* NULL without a shell */
	struct kv_bucket_policy policy; /* of a bucket that was selected by name; otherwise zeroed */
	bool strong_write;              /* set by ctl_write_options: what became of it can be asked */
	bool always_strong;             /* the same: it is strong whatever the bucket's policy */
	bool warned_of_clocks;          /* by cli/cluster/cluster_time.h */
};

/** A client's configuration by the flags, the caller's to free; NULL after an error, which was told. */
struct kv_config *ctl_config(struct ctl *ctl);

/** Opens the client once, at ENDPOINTS or, for NULL, where the flags say. False after an error, which it has told. */
MUST_USE bool ctl_open(struct ctl *ctl, const char *endpoints);

/** The exit code then: what it was given to find nodes by is no good. */
int ctl_not_open(void);

/** Closes the client, unless it is the shared one. */
void ctl_close(struct ctl *ctl);
void ctl_shared_release(struct ctl_shared *shared);

/** False, and told, where standard input holds the lines of a shell: reading it would swallow them. */
MUST_USE bool ctl_may_read_stdin(const struct ctl *ctl);

/** What the flags ask of each request. Points into CTL. */
struct kv_options ctl_options(const struct ctl *ctl);

/** --replies, if it is on the command line. From the environment or a shell it is the client's default instead. */
enum kv_replies ctl_replies(const struct ctl *ctl);

/** A write by these flags has a condition or a fence. */
bool ctl_has_condition(const struct ctl *ctl);

/** WHAT, such as "this command", is always strong. False after a usage error if -c contradicts that; warns of -c available. */
bool ctl_allows_strong(const struct ctl *ctl, const char *what);

/**
 * ctl_options for a write; STRONG_ONLY: of a kind that is strong or nothing, as all with a condition or fence are. They are strong
 * then unless -c asks for something else, which is a mistake. False after a mistake, which it has told.
 */
MUST_USE bool ctl_write_options(struct ctl *ctl, bool strong_only, struct kv_options *ret);

/** For calls that go to one node. 0: the library's default. */
unsigned ctl_timeout_ms(const struct ctl *ctl);

/** Tells an error and gives its exit code. WHAT names what failed, a key or a node; NULL: nothing to add. */
int ctl_fail(const struct ctl *ctl, const char *what, const struct kv_error *err);

/** If ERR blames the default level, says how to choose another with kvctl. It does so once, and ctl_fail calls it. */
void ctl_advise_of_level(const struct ctl *ctl, const struct kv_error *err);

/** The same. If ERR is a lack of nodes, it also prints CURE, unless that is NULL. */
int ctl_fail_with_cure(struct ctl *ctl, const char *what, const struct kv_error *err, const char *cure);

/** The exit code alone: in doubt counts more than the reason. */
int ctl_exit_code(const struct kv_error *err);

/** Of two exit codes the one that an operator must know about first. */
int ctl_worse(int a, int b);

/** Tells a mistake in the use and gives exit code 2. */
int ctl_usage(const struct ctl *ctl, const char *format, ...) PRINTF_LIKE(2, 3);

/** A line to standard error, begun with the command's name. */
void ctl_say(const struct ctl *ctl, const char *format, ...) PRINTF_LIKE(2, 3);

/** The node's index; KV_NODE_NONE, with the error told, if there is none of that name or the nodes cannot be asked. */
uint16_t ctl_find_node(struct ctl *ctl, const char *name, int *ret_exit_code);

/** True if NAME is the name or the UUID of NODE. ctl_find_node takes both, and refuses a name that several members have. */
bool ctl_names_node(const char *name, const struct kv_node *node);

/** Replaces the name in --bucket, if there is one, with its number, and sets ctl->policy. The client is open. KV_NOT_FOUND leaves ERR as it is. */
enum kv_status ctl_find_bucket(struct ctl *ctl, struct kv_error *err);

static inline struct kv_slice ctl_slice(struct slice s) { return kv_slice_of(s.data, s.size); }
static inline struct slice ctl_bytes(struct kv_slice s) { return slice_of(s.data, s.size); }

#endif
