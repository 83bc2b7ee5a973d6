/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Logins by password, verified on one thread of their own so that they cannot starve requests.
 *
 * scrypt is slow on purpose, so a node runs it once for each combination of user, stored hash and password. Equal
 * attempts wait for the same run, and its verdict is remembered under an HMAC of the three, whose key exists only in
 * this process. A thousand clients of one user therefore cost one run, and a new password misses the cache.
 *
 * Failures are limited by the generic cell rate algorithm, in three ways:
 *   - new guesses at one user from one origin. They are counted before they are verified, and over the limit even
 *     the right password is refused; otherwise the cache would answer guesses for free.
 *   - failures from one origin at any user. Over the limit scrypt is not run for it.
 *   - repeats of a password that is known to be wrong. They count against nothing else, so a client with an old
 *     password does not lock out its neighbors.
 *
 * A right password whose stored hash is cheap is hashed again, behind the logins that wait.
 *
 * Any loop's thread may start a login. Everything that is passed in is copied.
 */
#ifndef KV_SERVER_ACCESS_LOGIN_H
#define KV_SERVER_ACCESS_LOGIN_H

#include "server/access/caller.h"
#include "server/access/password.h"
#include "server/sys/loop.h"

#define LOGIN_GUESSES      5u                 /* in a burst; also repeats of a wrong password */
#define LOGIN_GUESS_US     (2 * USEC_PER_SEC) /* between further ones */
#define LOGIN_FAILURES     30u                /* in a burst, from one origin */
#define LOGIN_FAILURE_US   (1 * USEC_PER_SEC)
#define LOGIN_REHASH_US    USEC_PER_MINUTE /* between two tries to replace one hash */
#define LOGIN_QUEUE_MAX    2048u           /* runs of scrypt that wait */
#define LOGIN_VERDICTS_MAX (2 * USERS_MAX) /* remembered; the least recently used is dropped */

struct login_result {
	enum kv_status status;   /* KV_OK, KV_DENIED, KV_THROTTLED, KV_OVERLOADED or KV_NOT_READY */
	const char *message;     /* static storage; empty with KV_OK */
	uint32_t retry_after_ms; /* with the last three */
	char name[NAME_SIZE_MAX + 1];
	uint64_t since;
	char hash[PASSWORD_HASH_MAX + 1];     /* of login_hash and logins_replace_cheap */
	char replaced[PASSWORD_HASH_MAX + 1]; /* of the latter: the cheap hash */
};

typedef void login_done_fn(void *owner, uint64_t handle, const struct login_result *result);

/** DONE runs once on LOOP, never inside the call that starts the work, and not at all if the loop ends first. */
struct login_reply_to {
	struct loop *loop;
	login_done_fn *done;
	void *owner;
	uint64_t handle;
};

/** Starts the thread. Never NULL. */
struct logins *logins_new(void);

/** KV_REFUSED if OpenSSL is configured so that it cannot work at all, which logins_new would not survive. */
enum kv_status logins_check_library(struct error *err);

/** Ends the thread without running what is queued. NULL is allowed. */
void logins_free(struct logins *logins);

/** From here on, TO gets the name and a new hash of each user who logs in with a cheap one. Any thread. */
void logins_replace_cheap(struct logins *logins, const struct login_reply_to *to);

/** Verifies PASSWORD for the user NAME of CATALOG (may be NULL), whether users are enabled or not. */
void login_start(const struct caller *caller, const struct catalog *catalog, struct slice name,
		 struct slice password, const struct login_reply_to *to);

/** Returns the status of RESULT. With KV_OK the caller becomes that user; otherwise it stays who it was. */
enum kv_status login_finish(struct caller *caller, const struct login_result *result, struct error *err);

/** Hashes a new password on the same thread, ahead of logins if URGENT. KV_DENIED unless the caller is private. */
void login_hash(const struct caller *caller, struct slice password, bool urgent, const struct login_reply_to *to);

#endif
