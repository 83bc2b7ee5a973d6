/* SPDX-License-Identifier: Apache-2.0 */
/* Two ends on one thread, and between them a wire that the test carries the bytes along, so that it can damage them. */
#include "tests/support/test.h"

#include <fcntl.h>
#include <ftw.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/buf.h"
#include "base/clock.h"
#include "base/rng.h"
#include "net/tls.h"
#include "tests/support/certs.h"

enum { HOUR_S = 3600, ROOM = TRANSPORT_ROOM_MIN, CARRIED_MAX = 2 * ROOM, TURNS_MAX = 1000 };

static char dir[] = "/tmp/kv-tls-XXXXXX";

static int remove_entry(const char *path, const struct stat *about, int kind, struct FTW *at)
{
	return remove(path);
}

static int make_certificates(void **state)
{
	if (!mkdtemp(dir))
		return -1;
	certs_make_ca(dir, "ca");
	certs_make_ca(dir, "other");
	certs_make(dir, "node", "ca", "DNS:db.example,IP:127.0.0.1,URI:kvd-node:n1,URI:kvd-node:n2", HOUR_S);
	certs_make(dir, "any", "ca", CERTS_NAMES, HOUR_S);
	certs_make(dir, "client", "ca", NULL, HOUR_S);
	certs_make(dir, "foreign", "other", CERTS_NAMES, HOUR_S);
	certs_make(dir, "expired", "ca", CERTS_NAMES, -1);
	return 0;
}

static int remove_certificates(void **state) { return nftw(dir, remove_entry, 8, FTW_DEPTH | FTW_PHYS); }

/** Whom one side trusts and who it is; its paths live as long. */
struct side {
	char ca[64], cert[64], key[64];
	struct tls *tls;
};

static enum kv_status side_open(struct side *s, const char *ca, const char *own, struct error *err)
{
	*s = (struct side){0};
	if (ca)
		snprintf(s->ca, sizeof s->ca, "%s/%s.pem", dir, ca);
	if (own) {
		snprintf(s->cert, sizeof s->cert, "%s/%s.pem", dir, own);
		snprintf(s->key, sizeof s->key, "%s/%s.key", dir, own);
	}
	return tls_new(&(struct tls_files){.ca = s->ca, .cert = s->cert, .key = s->key}, &s->tls, err);
}

static void side_make(struct side *s, const char *ca, const char *own)
{
	struct error err;
	if (side_open(s, ca, own, &err) != KV_OK)
		fail_msg("%s", err.message);
}

/** A dialling end (0) and an accepting one (1), each with the socket whose other half the test holds. */
struct pair {
	struct side sides[2];
	struct transport ends[2];
	int wires[2];
	struct buf got[2];
	enum transport_result result[2]; /* the last that was not AGAIN or OK; OK: none */
	char why[2][200];
	size_t carried[2];
	size_t damage_at; /* this byte from end 0 arrives changed; SIZE_MAX: none */
};

static void pair_make(struct pair *p, const char *host, bool certified)
{
	int fds[4];
	for (int i = 0; i < 2; i++) {
		assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, fds + 2 * i),
				 0);
		p->wires[i] = fds[2 * i + 1];
	}
	p->damage_at = SIZE_MAX;
	tls_connect(p->sides[0].tls, &p->ends[0], fds[0], host);
	tls_accept(p->sides[1].tls, &p->ends[1], fds[2], certified);
}

static void pair_release(struct pair *p)
{
	for (int i = 0; i < 2; i++) {
		transport_close(&p->ends[i]);
		close(p->wires[i]);
		buf_release(&p->got[i]);
		tls_free(p->sides[i].tls);
	}
}

static void note(struct pair *p, int i, enum transport_result result)
{
	if (result != TRANSPORT_CLOSED && result != TRANSPORT_FAILED)
		return;
	p->result[i] = result;
	snprintf(p->why[i], sizeof p->why[i], "%s", transport_why(&p->ends[i]));
}

/** Takes what has arrived at end I, as a connection does when its descriptor is readable. */
static void take(struct pair *p, int i)
{
	size_t size;
	const struct iovec part = {.iov_base = buf_extend(&p->got[i], ROOM), .iov_len = ROOM};
	enum transport_result result = transport_read(&p->ends[i], &part, 1, &size);
	p->got[i].size -= ROOM - (result == TRANSPORT_OK ? size : 0);
	note(p, i, result);
}

static bool is_readable(int fd)
{
	uint8_t byte;
	return recv(fd, &byte, 1, MSG_PEEK | MSG_DONTWAIT) >= 0;
}

/** Moves what end FROM has sent, more at a time than a read has room for; false if there was nothing. */
static bool carry(struct pair *p, int from)
{
	uint8_t bytes[16 << 10];
	size_t moved = 0;
	while (moved < CARRIED_MAX) {
		ssize_t size = recv(p->wires[from], bytes, sizeof bytes, MSG_DONTWAIT);
		if (size <= 0)
			break;
		if (from == 0 && p->damage_at - p->carried[0] < (size_t)size)
			bytes[p->damage_at - p->carried[0]] ^= 0x41;
		p->carried[from] += (size_t)size;
		moved += (size_t)size;
		assert_int_equal(send(p->wires[1 - from], bytes, (size_t)size, MSG_NOSIGNAL), size);
	}
	return moved > 0;
}

/** Lets both ends do what they can, until nothing moves. */
static void settle(struct pair *p)
{
	bool moved = true;
	for (int turns = 0; moved; turns++) {
		assert_true(turns < TURNS_MAX);
		moved = carry(p, 0);
		moved |= carry(p, 1);
		for (int i = 0; i < 2; i++) {
			while (p->result[i] == TRANSPORT_OK && is_readable(p->ends[i].fd))
				take(p, i);
		}
	}
}

static void say(struct pair *p, int i, const char *text)
{
	size_t size;
	const struct iovec part = {.iov_base = (void *)(uintptr_t)text, .iov_len = strlen(text)};
	enum transport_result result = transport_write(&p->ends[i], &part, 1, &size);
	note(p, i, result);
	if (result == TRANSPORT_OK)
		assert_int_equal(size, strlen(text));
}

/** A greeting and its answer. */
static void greet(struct pair *p)
{
	say(p, 0, "hello");
	settle(p);
	if (p->result[1] == TRANSPORT_OK && p->got[1].size > 0)
		say(p, 1, "welcome");
	settle(p);
}

static void assert_greeted(struct pair *p)
{
	assert_string_equal(p->why[0], "");
	assert_string_equal(p->why[1], "");
	assert_slice_equal(buf_slice(&p->got[1]), slice_str("hello"));
	assert_slice_equal(buf_slice(&p->got[0]), slice_str("welcome"));
}

/* ---- What gets through ---- */

static void a_greeting_and_its_answer_arrive(void **state)
{
	struct pair p = {0};
	side_make(&p.sides[0], "ca", "client");
	side_make(&p.sides[1], "ca", "node");
	pair_make(&p, "db.example", /* certified: */ true);
	greet(&p);
	assert_greeted(&p);
	pair_release(&p);
}

static void a_write_is_one_record(void **state)
{
	struct pair p = {0};
	uint8_t record[1000];
	side_make(&p.sides[0], "ca", NULL);
	side_make(&p.sides[1], "ca", "node");
	pair_make(&p, "127.0.0.1", /* certified: */ false);
	greet(&p);
	assert_greeted(&p);
	say(&p, 0, "a request, and another one that was queued with it");
	ssize_t size = recv(p.wires[0], record, sizeof record, MSG_DONTWAIT);
	assert_true(size > 5);
	assert_int_equal(record[3] << 8 | record[4], size - 5);
	pair_release(&p);
}

/** A descriptor tells only of bytes in the socket: what was read from there must have come out. */
static void a_read_leaves_nothing_behind(void **state)
{
	struct pair p = {0};
	struct rng rng;
	size_t sent = 0;
	static uint8_t bytes[20000];
	rng_init(&rng, 1);
	side_make(&p.sides[0], "ca", NULL);
	side_make(&p.sides[1], "ca", "node");
	pair_make(&p, "127.0.0.1", /* certified: */ false);
	greet(&p);
	buf_clear(&p.got[1]);
	for (int round = 0; round < 300; round++) {
		for (uint64_t writes = 1 + rng_below(&rng, 8); writes > 0; writes--) {
			const struct iovec part = {.iov_base = bytes, .iov_len = 1 + rng_below(&rng, sizeof bytes)};
			size_t size = 0;
			assert_int_equal(transport_write(&p.ends[0], &part, 1, &size), TRANSPORT_OK);
			sent += size;
		}
		settle(&p);
		assert_string_equal(p.why[1], "");
		assert_int_equal(p.got[1].size, sent);
		buf_clear(&p.got[1]);
		sent = 0;
	}
	pair_release(&p);
}

static void a_full_socket_takes_the_rest_later(void **state)
{
	struct pair p = {0};
	size_t sent = 0, size;
	side_make(&p.sides[0], "ca", NULL);
	side_make(&p.sides[1], "ca", "node");
	pair_make(&p, "127.0.0.1", /* certified: */ false);
	greet(&p);
	buf_clear(&p.got[1]);
	CLEANUP(buf_release) struct buf big = BUF_INIT;
	uint8_t *at = buf_extend(&big, 4 << 20);
	for (size_t i = 0; i < big.size; i++)
		at[i] = (uint8_t)(i * 31 >> 3);
	unsigned full = 0;
	while (sent < big.size) {
		/* A queue may have moved and grown since the write that found no room. */
		CLEANUP(buf_release) struct buf moved = BUF_INIT;
		buf_append(&moved, big.data + sent, MIN(big.size - sent, (size_t)100000 + full));
		const struct iovec part = {.iov_base = moved.data, .iov_len = moved.size};
		enum transport_result result = transport_write(&p.ends[0], &part, 1, &size);
		if (result == TRANSPORT_OK) {
			sent += size;
			continue;
		}
		assert_int_equal(result, TRANSPORT_AGAIN);
		full++;
		settle(&p);
	}
	settle(&p);
	assert_true(full > 0);
	assert_slice_equal(buf_slice(&p.got[1]), buf_slice(&big));
	pair_release(&p);
}

/** A client repeats as new what it was not told had left: it must not be with the other side. */
static void no_record_leaves_untold(void **state)
{
	struct pair p = {0};
	size_t told = 0, size;
	unsigned full = 0;
	static uint8_t bytes[1 << 20];
	side_make(&p.sides[0], "ca", NULL);
	side_make(&p.sides[1], "ca", "node");
	pair_make(&p, "127.0.0.1", /* certified: */ false);
	greet(&p);
	buf_clear(&p.got[1]);
	const int room = 4 << 10; /* a record leaves in parts, the last with the beginning of the next */
	assert_int_equal(setsockopt(p.ends[0].fd, SOL_SOCKET, SO_SNDBUF, &room, sizeof room), 0);
	while (told < sizeof bytes) {
		const struct iovec part = {.iov_base = bytes + told, .iov_len = sizeof bytes - told};
		enum transport_result result = transport_write(&p.ends[0], &part, 1, &size);
		if (result == TRANSPORT_OK) {
			told += size;
			continue;
		}
		assert_int_equal(result, TRANSPORT_AGAIN);
		full++;
		settle(&p);
		assert_int_equal(p.got[1].size, told);
	}
	assert_true(full > 0);
	pair_release(&p);
}

static bool names(const struct transport *t, const char *node)
{
	return tls_check_node(t, slice_str(node), NULL) == KV_OK;
}

static void a_certificate_names_nodes(void **state)
{
	struct pair p = {0};
	side_make(&p.sides[0], "ca", "any");
	side_make(&p.sides[1], "ca", "node");
	pair_make(&p, NULL, /* certified: */ true);
	greet(&p);
	assert_greeted(&p);
	assert_true(names(&p.ends[0], "n1"));
	assert_true(names(&p.ends[0], "n2"));
	assert_false(names(&p.ends[0], "n"));
	assert_false(names(&p.ends[0], "n10"));
	assert_false(names(&p.ends[0], "db.example"));
	assert_true(names(&p.ends[1], "whoever"));
	pair_release(&p);
}

static void a_client_is_no_node(void **state)
{
	struct pair p = {0};
	side_make(&p.sides[0], "ca", "client");
	side_make(&p.sides[1], "ca", "node");
	pair_make(&p, NULL, /* certified: */ true);
	greet(&p);
	assert_greeted(&p);
	assert_false(names(&p.ends[1], "client"));
	pair_release(&p);
}

static struct pair leaving;

/** What a thread with a connection may still do then. */
static void greet_at_exit(void)
{
	pair_make(&leaving, NULL, /* certified: */ true);
	greet(&leaving);
	_exit(slice_equal(buf_slice(&leaving.got[0]), slice_str("welcome")) ? 0 : 1);
}

/** The program that the test below runs. Exit handlers run in reverse: this one after any of OpenSSL's. */
static int exit_encrypted(const char *certificates)
{
	snprintf(dir, sizeof dir, "%s", certificates);
	atexit(greet_at_exit);
	side_make(&leaving.sides[0], "ca", "client");
	side_make(&leaving.sides[1], "ca", "node");
	return 2;
}

static void a_program_may_exit_with_connections_open(void **state)
{
	int status;
	pid_t child = fork();
	assert_true(child >= 0);
	if (child == 0) {
		execl("/proc/self/exe", "test_tls", dir, NULL);
		_exit(127);
	}
	assert_int_equal(waitpid(child, &status, 0), child);
	assert_int_equal(status, 0);
}

/* ---- What does not ---- */

/** How a greeting fails: the reason that the dialling side gives, and that of the accepting one. */
static void assert_refused(const char *ca, const char *own, const char *host, const char *node_ca, const char *node,
			   const char *why, const char *node_why)
{
	struct pair p = {0};
	side_make(&p.sides[0], ca, own);
	side_make(&p.sides[1], node_ca, node);
	pair_make(&p, host, /* certified: */ true);
	greet(&p);
	assert_string_equal(p.why[0], why);
	assert_string_equal(p.why[1], node_why);
	assert_int_equal(p.got[0].size + p.got[1].size, 0);
	pair_release(&p);
}

static void both_sides_say_why_they_refuse(void **state)
{
	assert_refused("other", "client", NULL, "ca", "node", "its certificate is signed by an untrusted CA",
		       "it does not trust the CA of our certificate");
	assert_refused("ca", "client", "db2.example", "ca", "node",
		       "its certificate is not valid for that name (only subjectAltName counts)",
		       "it rejected our certificate");
	assert_refused("ca", "client", "127.0.0.2", "ca", "node", "its certificate is not valid for that address",
		       "it rejected our certificate");
	assert_refused("ca", "foreign", NULL, "ca", "node", "it does not trust the CA of our certificate",
		       "its certificate is signed by an untrusted CA");
	assert_refused("ca", NULL, NULL, "ca", "node",
		       "it requires a client certificate: set cert_file and key_file", "it sent no certificate");
}

static void a_common_name_is_no_host_name(void **state)
{
	const char *const other_names[] = {NULL, "IP:127.0.0.1,URI:kvd-node:*"};
	for (size_t i = 0; i < ARRAY_SIZE(other_names); i++) {
		certs_make(dir, "localhost", "ca", other_names[i], HOUR_S);
		assert_refused("ca", "client", "localhost", "ca", "localhost",
			       "its certificate is not valid for that name (only subjectAltName counts)",
			       "it rejected our certificate");
	}
}

static void a_certificate_that_expired_meanwhile_is_refused(void **state)
{
	struct pair p = {0};
	struct error err;
	side_make(&p.sides[0], "ca", "client");
	/* On a busy machine it expires before it is read: the next one lasts longer. */
	int seconds = 1;
	do {
		assert_true(seconds <= 64);
		certs_make(dir, "brief", "ca", CERTS_NAMES, seconds);
		seconds *= 2;
	} while (side_open(&p.sides[1], "ca", "brief", &err) != KV_OK);
	while (tls_reload(p.sides[1].tls, /* node= */ NULL, &err) == KV_OK)
		; /* as long as it lasts */
	assert_non_null(strstr(err.message, "brief.pem: the certificate has expired"));
	pair_make(&p, NULL, /* certified: */ true);
	greet(&p);
	assert_string_equal(p.why[0], "its certificate has expired");
	assert_string_equal(p.why[1], "it says that our certificate has expired");
	pair_release(&p);
}

static void who_does_not_speak_tls_can_be_told(void **state)
{
	struct pair p = {0};
	uint8_t answer[100];
	side_make(&p.sides[0], "ca", NULL);
	side_make(&p.sides[1], "ca", "node");
	pair_make(&p, NULL, /* certified: */ false);
	assert_int_equal(send(p.wires[1], "KV plain words that are long enough", 35, 0), 35);
	take(&p, 1);
	assert_int_equal(p.result[1], TRANSPORT_FAILED);
	assert_string_equal(p.why[1], "it does not speak TLS");
	assert_true(tls_give_up(&p.ends[1]));
	say(&p, 1, "use TLS");
	assert_int_equal(recv(p.wires[1], answer, sizeof answer, 0), 7);
	assert_memory_equal(answer, "use TLS", 7);
	/* The other way round: a node that knows nothing of TLS closes. */
	say(&p, 0, "hello");
	assert_true(recv(p.wires[0], answer, sizeof answer, MSG_TRUNC) > 0);
	assert_int_equal(shutdown(p.wires[0], SHUT_RDWR), 0);
	take(&p, 0);
	assert_int_equal(p.result[0], TRANSPORT_CLOSED);
	assert_non_null(strstr(p.why[0], "does it speak TLS?"));
	pair_release(&p);
}

static void who_does_not_speak_tls_can_be_let_in(void **state)
{
	struct pair p = {0};
	side_make(&p.sides[0], "ca", NULL);
	side_make(&p.sides[1], "ca", "node");
	pair_make(&p, NULL, /* certified: */ false);
	tls_allow_plain(&p.ends[1]);
	take(&p, 1); /* nothing was said yet */
	assert_int_equal(p.result[1], TRANSPORT_OK);
	assert_non_null(p.ends[1].tls);
	assert_int_equal(send(p.wires[1], "KV plain", 8, 0), 8);
	take(&p, 1);
	assert_null(p.ends[1].tls);
	assert_int_equal(p.got[1].size, 8);
	assert_memory_equal(p.got[1].data, "KV plain", 8);
	pair_release(&p);
	/* Who does speak it is encrypted as ever. */
	p = (struct pair){0};
	side_make(&p.sides[0], "ca", NULL);
	side_make(&p.sides[1], "ca", "node");
	pair_make(&p, NULL, /* certified: */ false);
	tls_allow_plain(&p.ends[1]);
	say(&p, 0, "hello");
	settle(&p);
	assert_non_null(p.ends[1].tls);
	assert_memory_equal(p.got[1].data, "hello", 5);
	pair_release(&p);
}

/** Greets with byte DAMAGE_AT damaged; gives how many bytes the dialling side sent. */
static size_t greet_damaged(size_t damage_at)
{
	struct pair p = {0};
	side_make(&p.sides[0], "ca", "client");
	side_make(&p.sides[1], "ca", "node");
	pair_make(&p, NULL, /* certified: */ true);
	p.damage_at = damage_at;
	greet(&p);
	/* A few bytes mean nothing: versions that TLS 1.3 writes for those who know older ones only. */
	if (p.got[1].size > 0)
		assert_greeted(&p);
	size_t carried = p.carried[0];
	pair_release(&p);
	return carried;
}

static void no_damage_gets_through(void **state)
{
	size_t whole = greet_damaged(SIZE_MAX);
	assert_true(whole > 500);
	for (size_t at = 0; at < whole; at += at < 20 ? 1 : 29)
		greet_damaged(at);
}

/* ---- Files ---- */

static void assert_bad_files(const char *ca, const char *own, enum kv_status status, const char *why)
{
	struct side s;
	struct error err;
	assert_int_equal(side_open(&s, ca, own, &err), status);
	if (!strstr(err.message, why))
		fail_msg("\"%s\" does not say \"%s\"", err.message, why);
}

static void bad_files_are_named(void **state)
{
	char path[64];
	assert_bad_files("none", NULL, KV_IO, "none.pem: cannot be read: No such file or directory");
	assert_bad_files("ca", "none", KV_IO, "none.pem: cannot be read: No such file or directory");
	assert_bad_files("ca", "expired", KV_INVALID, "expired.pem: the certificate has expired");
	certs_make(dir, "open", "ca", NULL, HOUR_S);
	snprintf(path, sizeof path, "%s/open.key", dir);
	assert_int_equal(chmod(path, 0644), 0);
	assert_bad_files("ca", "open", KV_REFUSED, "open.key: other users can access this private key");
	FILE *file = fopen(path, "we");
	fputs("no key\n", file);
	fclose(file);
	assert_int_equal(chmod(path, 0600), 0);
	assert_bad_files("ca", "open", KV_INVALID, "open.key: ");
	char client[64];
	snprintf(client, sizeof client, "%s/client.key", dir);
	assert_int_equal(unlink(path), 0);
	assert_int_equal(link(client, path), 0);
	assert_bad_files("ca", "open", KV_INVALID, "open.key: key values mismatch");
	assert_int_equal(unlink(path), 0);
	certs_make_odd_key(dir, "open");
	assert_bad_files("ca", "open", KV_INVALID, "open.key: different key types");
}

static void assert_expires_in(const char *ca, const char *own, uint64_t seconds)
{
	struct side s;
	side_make(&s, ca, own);
	uint64_t expected = clock_wall_us() / USEC_PER_SEC + seconds;
	assert_in_range(tls_expires(s.tls), expected - 600, expected + 1);
	tls_free(s.tls);
}

static void make_chain(int64_t intermediate_s, int64_t leaf_s)
{
	certs_make_intermediate(dir, "middle", "ca", intermediate_s);
	certs_make(dir, "leaf", "middle", CERTS_NAMES, leaf_s);
	certs_append(dir, "leaf", "middle");
}

static void a_chain_expires_with_its_first_certificate(void **state)
{
	make_chain(5 * HOUR_S, 3 * HOUR_S);
	assert_expires_in("ca", "leaf", 3 * HOUR_S);
	make_chain(2 * HOUR_S, 3 * HOUR_S);
	assert_expires_in("ca", "leaf", 2 * HOUR_S);
	assert_expires_in("middle", "leaf", 2 * HOUR_S);
	assert_expires_in("other", "leaf", 2 * HOUR_S); /* the root is not at hand */
	certs_reissue_ca(dir, "short", "ca", HOUR_S);
	assert_expires_in("short", "leaf", HOUR_S);
}

static void certificates_outside_the_chain_do_not_count(void **state)
{
	make_chain(5 * HOUR_S, 3 * HOUR_S);
	certs_append(dir, "leaf", "expired");
	certs_reissue_ca(dir, "bundle", "other", -1);
	certs_append(dir, "bundle", "ca");
	assert_expires_in("bundle", "leaf", 3 * HOUR_S);
	const int64_t before_renewal_s[] = {-1, HOUR_S};
	for (size_t i = 0; i < ARRAY_SIZE(before_renewal_s); i++) {
		certs_reissue_ca(dir, "bundle", "ca", before_renewal_s[i]);
		certs_append(dir, "bundle", "ca");
		assert_expires_in("bundle", "leaf", 3 * HOUR_S);
	}
}

static void assert_ends(struct tls_validity validity, uint64_t seconds)
{
	uint64_t expected = clock_wall_us() / USEC_PER_SEC + seconds;
	assert_in_range(validity.ends_s, expected - 600, expected + 1);
}

/** As the leaf's owner and as the other side see it. */
static void assert_chain(const char *ca, uint64_t leaf_s, uint64_t middle_s, uint64_t root_s)
{
	struct pair p = {0};
	side_make(&p.sides[0], ca, NULL);
	side_make(&p.sides[1], ca, "leaf");
	pair_make(&p, NULL, /* certified: */ false);
	greet(&p);
	assert_greeted(&p);

	const struct tls_chain chains[] = {tls_own_chain(p.sides[1].tls), tls_peer_chain(&p.ends[0], UINT64_MAX)};
	for (size_t i = 0; i < ARRAY_SIZE(chains); i++) {
		assert_int_equal(chains[i].count, 3);
		assert_ends(chains[i].of[0], leaf_s);
		assert_ends(chains[i].of[1], middle_s);
		assert_ends(chains[i].of[2], root_s);
	}
	pair_release(&p);
}

static void each_ca_is_known_beside_a_shorter_leaf_unless_it_was_renewed(void **state)
{
	make_chain(2 * HOUR_S, HOUR_S);
	certs_reissue_ca(dir, "bundle", "ca", 3 * HOUR_S);
	assert_chain("bundle", HOUR_S, 2 * HOUR_S, 3 * HOUR_S);

	certs_reissue_ca(dir, "short", "ca", 9 * HOUR_S);
	certs_append(dir, "bundle", "short");
	assert_chain("bundle", HOUR_S, 2 * HOUR_S, 9 * HOUR_S);
}

static void an_expired_ca_in_the_chain_is_named(void **state)
{
	make_chain(-1, HOUR_S);
	assert_bad_files("ca", "leaf", KV_INVALID,
			 "leaf.pem: the CA certificate /CN=middle in its chain has expired");
	certs_reissue_ca(dir, "short", "ca", -1);
	assert_bad_files("short", "node", KV_INVALID,
			 "node.pem: the CA certificate /CN=ca in its chain has expired");
}

static void files_are_read_again_unless_they_are_bad(void **state)
{
	struct pair p = {0};
	struct error err;
	certs_make(dir, "renewed", "ca", "URI:kvd-node:old", HOUR_S);
	side_make(&p.sides[0], "ca", NULL);
	side_make(&p.sides[1], "ca", "renewed");
	uint64_t before = tls_expires(p.sides[1].tls);
	certs_make(dir, "renewed", "ca", "URI:kvd-node:new", 2 * HOUR_S);
	assert_int_equal(tls_reload(p.sides[1].tls, /* node= */ NULL, &err), KV_OK);
	assert_in_range(tls_expires(p.sides[1].tls) - before, HOUR_S, HOUR_S + 600);
	certs_make(dir, "renewed", "ca", "URI:kvd-node:bad", -1);
	assert_int_equal(tls_reload(p.sides[1].tls, /* node= */ NULL, &err), KV_INVALID);
	pair_make(&p, NULL, /* certified: */ false);
	greet(&p);
	assert_greeted(&p);
	assert_true(names(&p.ends[0], "new"));
	pair_release(&p);
}

int main(int argc, char **argv)
{
	if (argc == 2)
		return exit_encrypted(argv[1]);
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_greeting_and_its_answer_arrive),
		cmocka_unit_test(a_write_is_one_record),
		cmocka_unit_test(a_read_leaves_nothing_behind),
		cmocka_unit_test(a_full_socket_takes_the_rest_later),
		cmocka_unit_test(no_record_leaves_untold),
		cmocka_unit_test(a_certificate_names_nodes),
		cmocka_unit_test(a_client_is_no_node),
		cmocka_unit_test(a_program_may_exit_with_connections_open),
		cmocka_unit_test(both_sides_say_why_they_refuse),
		cmocka_unit_test(a_certificate_that_expired_meanwhile_is_refused),
		cmocka_unit_test(who_does_not_speak_tls_can_be_told),
		cmocka_unit_test(who_does_not_speak_tls_can_be_let_in),
		cmocka_unit_test(no_damage_gets_through),
		cmocka_unit_test(a_common_name_is_no_host_name),
		cmocka_unit_test(bad_files_are_named),
		cmocka_unit_test(a_chain_expires_with_its_first_certificate),
		cmocka_unit_test(certificates_outside_the_chain_do_not_count),
		cmocka_unit_test(each_ca_is_known_beside_a_shorter_leaf_unless_it_was_renewed),
		cmocka_unit_test(an_expired_ca_in_the_chain_is_named),
		cmocka_unit_test(files_are_read_again_unless_they_are_bad),
	};
	cmocka_set_message_output(CM_OUTPUT_TAP);
	return cmocka_run_group_tests_name("tls", tests, make_certificates, remove_certificates) == 0 ? 0 : 1;
}
