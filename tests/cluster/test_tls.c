/* SPDX-License-Identifier: Apache-2.0 */
/* Clusters whose connections are encrypted: that they are as good as others, and whom they refuse. */
#include "tests/cluster/harness.h"

#include <netinet/in.h>
#include <pthread.h>
#include <signal.h>
#include <sys/socket.h>
#include <unistd.h>

#include <kv/admin.h>

#include "tests/cluster/judge.h"
#include "tests/support/certs.h"

enum { NODES = 3, PLACES = 100, HOUR_S = 3600, PROGRESS = 20, CALL_MS = 2000, LOG_MS = 20000, REFUSED_MS = 20000 };

static const char *certs; /* of the test that runs */
static char settings[NODES][4 * PROCESS_PATH_MAX];

static void certify(unsigned node, const char *name, int64_t valid_s)
{
	char file[16], names[128];
	snprintf(file, sizeof file, "n%u", node);
	snprintf(names, sizeof names, "DNS:localhost,IP:127.0.0.1,URI:kvd-node:%s", name);
	certs_make(certs, file, "ca", names, valid_s);
}

static void prepare(struct process *p, unsigned index)
{
	certify(index, p->name, HOUR_S);
	snprintf(
		settings[index], sizeof settings[index],
		"limits: {connections: %d}\ntls:\n  ca_file: %s/ca.pem\n  cert_file: %s/%s.pem\n  key_file: %s/%s.key\n",
		PLACES, certs, certs, p->name, certs, p->name);
	p->settings = settings[index];
}

static void make_certificates(void)
{
	certs = harness_directory();
	certs_make_ca(certs, "ca");
	certs_make_ca(certs, "other");
	certs_make(certs, "client", "ca", NULL, HOUR_S);
	cluster_encrypt_clients(certs);
}

static struct cluster *make_cluster(unsigned nodes)
{
	make_certificates();
	return cluster_new(&(struct cluster_options){.nodes = nodes, .prepare = prepare});
}

/** A line that a node's log is to have, and how often. */
struct line {
	const char *log, *text;
	unsigned count;
};

static bool is_logged(void *arg)
{
	struct line *l = arg;
	char text[4096];
	unsigned found = 0;
	FILE *file = fopen(l->log, "re");
	while (file && fgets(text, sizeof text, file))
		found += strstr(text, l->text) != NULL;
	if (file)
		fclose(file);
	return found >= l->count;
}

static void reload(struct process *p, const char *event, unsigned count)
{
	struct line line = {.log = p->log, .text = event, .count = count};
	kill(p->pid, SIGHUP);
	harness_await(is_logged, &line, LOG_MS, event);
}

static void a_load_outlives_certificates_and_restarts(void **state)
{
	struct cluster *c = make_cluster(NODES);
	for (unsigned i = 0; i < NODES; i++)
		assert_int_equal(cluster_counter_of(c, i, "encrypted"), 1);
	struct load *load = load_start(c, &(struct load_options){.prefix = "tls", .clocks_are_right = true});
	load_await_progress(load, /* strong: */ true, PROGRESS);
	for (unsigned i = 0; i < NODES; i++) {
		certify(i, c->nodes[i].name, 2 * HOUR_S);
		reload(&c->nodes[i], "event=certificate.read", 1);
		assert_true(cluster_counter_of(c, i, "certificate_left_s") > HOUR_S);
	}
	process_kill(&c->nodes[1]);
	load_await_progress(load, /* strong: */ true, PROGRESS);
	cluster_restart(c, 1);
	load_await_progress(load, /* strong: */ true, PROGRESS);
	judge(c, load);
}

static void a_bad_file_changes_nothing(void **state)
{
	struct cluster *c = make_cluster(1);
	char path[PROCESS_PATH_MAX];
	snprintf(path, sizeof path, "%s/n0.pem", certs);
	assert_int_equal(truncate(path, 100), 0);
	reload(&c->nodes[0], "event=certificate.refused", 1);
	struct kv_client *fresh = cluster_open_client(c->endpoints, harness_ms(CALL_MS));
	struct kv_error err;
	assert_int_equal(kv_put(fresh, NULL, kv_slice_str("k"), kv_slice_str("v"), NULL, &err), KV_OK);
	kv_close(fresh, 0);
}

/* ---- Whom it refuses ---- */

static const char *server_name; /* that clients of ask_as expect; NULL: where they connect */

/** What a client with certificate OWN of CA (NULL: none; both NULL: not encrypted) is told by node 0. */
static void ask_as(struct cluster *c, const char *ca, const char *own, struct kv_error *err)
{
	char path[PROCESS_PATH_MAX];
	struct kv_config *config = kv_config_new();
	struct kv_client *client;
	assert_int_equal(kv_config_set(config, "endpoints", c->endpoints, err), KV_OK);
	assert_int_equal(kv_config_set(config, "connect_timeout_ms", "20000", err), KV_OK);
	assert_int_equal(kv_config_set(config, "timeout_ms", "60000", err), KV_OK);
	if (ca) {
		snprintf(path, sizeof path, "%s/%s.pem", certs, ca);
		assert_int_equal(kv_config_set(config, "ca_file", path, err), KV_OK);
	}
	if (own) {
		snprintf(path, sizeof path, "%s/%s.pem", certs, own);
		assert_int_equal(kv_config_set(config, "cert_file", path, err), KV_OK);
		snprintf(path, sizeof path, "%s/%s.key", certs, own);
		assert_int_equal(kv_config_set(config, "key_file", path, err), KV_OK);
	}
	if (server_name)
		assert_int_equal(kv_config_set(config, "server_name", server_name, err), KV_OK);
	assert_int_equal(kv_open(config, &client, err), KV_OK);
	kv_config_free(config);
	(void)kv_put(client, NULL, kv_slice_str("k"), kv_slice_str("v"), NULL, err);
	kv_close(client, 0);
}

static void assert_told(struct cluster *c, const char *ca, const char *own, const char *why)
{
	struct kv_error err;
	ask_as(c, ca, own, &err);
	assert_int_not_equal(err.status, KV_OK);
	assert_false(err.in_doubt);
	if (!strstr(err.message, why))
		fail_msg("\"%s\" does not say \"%s\"", err.message, why);
}

static void strangers_hear_why_they_are_refused(void **state)
{
	struct cluster *c = make_cluster(1);
	certs_make(certs, "foreign", "other", NULL, HOUR_S);
	assert_told(c, "ca", "foreign", "it does not trust the CA of our certificate");
	assert_told(c, "ca", NULL, "it requires a client certificate");
	assert_told(c, "other", "client", "its certificate is signed by an untrusted CA");
	assert_told(c, NULL, NULL, "this address requires TLS");
	cluster_check_serves(c);
}

/** Every node anew, one after the other, with certificates and tls.mode MODE; LOAD goes on. */
static void roll(struct cluster *c, const char *mode, struct load *load)
{
	for (unsigned i = 0; i < NODES; i++) {
		struct process *p = &c->nodes[i];
		prepare(p, i);
		size_t size = strlen(settings[i]);
		snprintf(settings[i] + size, sizeof settings[i] - size, "  mode: %s\n", mode);
		process_kill(p);
		cluster_restart(c, i);
		cluster_await_together(c);
		load_await_progress(load, /* strong: */ true, PROGRESS);
	}
}

static bool all_encrypt(void *arg)
{
	uint64_t plain = 0;
	for (unsigned i = 0; i < NODES; i++)
		plain += cluster_counter_of(arg, i, "connections_plain");
	return plain == 0;
}

static void a_running_cluster_gets_certificates(void **state)
{
	make_certificates();
	cluster_encrypt_clients(NULL);
	struct cluster *c = cluster_new(NULL);
	struct load *load = load_start(c, &(struct load_options){.prefix = "plain", .clocks_are_right = true});
	roll(c, "offered", load);
	roll(c, "preferred", load);
	assert_false(all_encrypt(c));
	judge(c, load);
	/* Nodes encrypt among themselves by now; clients follow, and then nobody else is let in. */
	kv_close(c->client, 0);
	cluster_encrypt_clients(certs);
	c->client = cluster_open_client(c->endpoints, harness_ms(CALL_MS));
	harness_await(all_encrypt, c, LOG_MS, "a cluster without a plain connection");
	load = load_start(c, &(struct load_options){.prefix = "tls", .clocks_are_right = true});
	roll(c, "required", load);
	judge(c, load);
	assert_told(c, NULL, NULL, "this address requires TLS");
}

static void a_certificate_is_for_the_host_that_is_dialled(void **state)
{
	struct cluster *c = make_cluster(1);
	struct kv_error err;
	certs_make(certs, "n0", "ca", "DNS:db.example,URI:kvd-node:n0", HOUR_S);
	process_kill(&c->nodes[0]); /* a reload would not give up the address */
	cluster_start(c, 0);
	assert_told(c, "ca", "client", "its certificate is not valid for that address");
	server_name = "db2.example";
	assert_told(c, "ca", "client", "its certificate is not valid for that name");
	server_name = "db.example";
	ask_as(c, "ca", "client", &err);
	server_name = NULL;
	assert_string_equal(err.message, "");
	assert_int_equal(err.status, KV_OK);
}

/** Whoever reaches a port can connect and be silent, without any certificate. */
static void silence_keeps_nobody_out(void **state)
{
	struct cluster *c = make_cluster(1);
	struct wire silent[3 * PLACES];
	struct kv_error err;
	for (size_t i = 0; i < ARRAY_SIZE(silent); i++)
		assert_true(wire_connect(&silent[i], c->nodes[0].client));
	ask_as(c, "ca", "client", &err);
	assert_int_equal(err.status, KV_OK);
	assert_int_equal(cluster_counter_of(c, 0, "connections_refused"), 0);
	for (size_t i = 0; i < ARRAY_SIZE(silent); i++)
		wire_close(&silent[i]);
}

/** The node's own port for nodes takes neither plain words nor noise, nor a client that has a certificate. */
static void ports_for_nodes_take_nodes(void **state)
{
	struct cluster *c = make_cluster(1);
	struct wire wire;
	struct msg said;
	assert_true(wire_connect(&wire, c->nodes[0].peer));
	const struct msg hello = {
		.opcode = OP_HELLO, .id = 1, .hello = {.kind = HELLO_PEER, .proto_min = 1, .proto_max = 1}};
	assert_true(wire_send(&wire, &hello));
	assert_true(wire_receive(&wire, &said));
	assert_int_equal(said.opcode, OP_ERROR);
	assert_int_equal(said.result.status, KV_DENIED);
	assert_true(wire_is_closed(&wire));
	wire_close(&wire);
	/* The beginning of a ClientHello, and what is none. */
	uint8_t noise[512] = {0x16, 3, 1, 1, 0xfb, 1, 0, 1, 0xf7, 3, 3};
	for (size_t i = 11; i < sizeof noise; i++)
		noise[i] = (uint8_t)(i * 37);
	assert_true(wire_connect(&wire, c->nodes[0].peer));
	assert_true(wire_send_bytes(&wire, noise, sizeof noise));
	assert_true(wire_is_closed(&wire));
	wire_close(&wire);
	cluster_connect(&wire, c->nodes[0].peer);
	assert_true(wire_send(&wire, &hello));
	assert_true(wire_receive(&wire, &said));
	assert_int_equal(said.opcode, OP_HELLO);
	assert_int_equal(said.hello.status, KV_DENIED);
	assert_true(wire_is_closed(&wire));
	wire_close(&wire);
	cluster_check_serves(c);
}

/** Takes one connection of a node and says that its identity is spent. */
static void *refuse_identity(void *listener)
{
	struct wire wire;
	struct msg said, reply = {.opcode = OP_HELLO, .reply = true};
	wire_init(&wire, accept4(*(int *)listener, NULL, NULL, SOCK_CLOEXEC));
	wire_encrypt_accepted(&wire, certs);
	assert_true(wire_receive(&wire, &said));
	reply.id = said.id;
	reply.hello = (struct msg_hello){
		.kind = HELLO_PEER, .proto_min = 1, .proto_max = 1, .index = NODE_NONE, .status = KV_IDENTITY};
	assert_true(wire_send(&wire, &reply));
	assert_true(wire_is_closed(&wire));
	wire_close(&wire);
	return NULL;
}

/** A node that is told so by another one ends for good. */
static void who_has_only_a_clients_certificate_ends_no_node(void **state)
{
	struct cluster *c = make_cluster(1);
	struct sockaddr_in at = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
	socklen_t size = sizeof at;
	int listener = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
	assert_int_equal(bind(listener, (const struct sockaddr *)&at, size), 0);
	assert_int_equal(listen(listener, 1), 0);
	assert_int_equal(getsockname(listener, (struct sockaddr *)&at, &size), 0);
	pthread_t thread;
	pthread_create(&thread, NULL, refuse_identity, &listener);
	char address[32];
	snprintf(address, sizeof address, "127.0.0.1:%u", ntohs(at.sin_port));
	assert_int_not_equal(kv_node_add(c->client, address, KV_NODE_NONE, harness_ms(CALL_MS), NULL), KV_OK);
	pthread_join(thread, NULL);
	close(listener);
	cluster_check_serves(c);
}

/** Whatever a node calls itself, its certificate has to name the one whose place it takes. */
static void a_node_is_who_its_certificate_names(void **state)
{
	struct cluster *c = make_cluster(NODES);
	char text[256];
	process_kill(&c->nodes[2]);
	snprintf(c->nodes[2].name, sizeof c->nodes[2].name, "n1");
	certify(2, "n1", HOUR_S);
	cluster_start(c, 2);
	struct line here = {c->nodes[0].log, "DENIED reason=\"the certificate of node n2 lacks URI:kvd-node:n2", 1};
	harness_await(is_logged, &here, LOG_MS, "a node that refuses another one's certificate");
	/* Anew, so that its log has no earlier trouble with that link to hold this one back for. */
	process_kill(&c->nodes[0]);
	cluster_start(c, 0);
	snprintf(text, sizeof text, "address=%s reason=\"the certificate of node n2 lacks", c->nodes[2].peer);
	struct line dialled = {c->nodes[0].log, text, 1};
	harness_await(is_logged, &dialled, LOG_MS, "a node that refuses it where it dials, too");
	struct line there = {c->nodes[2].log, "the certificate of node n2 lacks URI:kvd-node:n2", 1};
	harness_await(is_logged, &there, LOG_MS, "a node that is told so");
	certify(2, "n2", HOUR_S);
	reload(&c->nodes[2], "event=certificate.read", 1);
	cluster_await_together(c);
}

/** A node that is in no cluster lets every one's nodes in, to be told its first map. */
static void who_came_before_the_map_is_judged_by_it(void **state)
{
	struct kv_error err;
	struct wire wire;
	struct msg said;
	make_certificates();
	certs_make(certs, "client", "ca", "URI:kvd-node:n1", HOUR_S);
	struct cluster *c = cluster_new_unformed(&(struct cluster_options){.nodes = 1, .prepare = prepare});
	cluster_connect(&wire, c->nodes[0].peer);
	struct msg hello = {.opcode = OP_HELLO,
			    .hello = {.kind = HELLO_PEER,
				      .proto_min = PROTO_VERSION_MIN,
				      .proto_max = PROTO_VERSION_MAX,
				      .features = UINT32_MAX,
				      .cluster.bytes = {1},
				      .node.bytes = {2},
				      .index = 1,
				      .incarnation = 1,
				      .boot_nonce = 1,
				      .name = slice_str("n1"),
				      .peer_address = slice_str("127.0.0.1:1")}};
	assert_true(wire_call(&wire, &hello, &said));
	assert_int_equal(said.hello.status, KV_OK);
	assert_int_equal(cluster_form(c, 0, 0, &err), KV_OK);
	const struct msg heartbeat = {.opcode = OP_HEARTBEAT, .id = 1, .heartbeat = {.seq = 1, .incarnation = 1}};
	assert_true(wire_send(&wire, &heartbeat));
	assert_true(wire_is_closed(&wire));
	wire_close(&wire);
}

static bool has_expired(void *arg)
{
	struct kv_error err;
	ask_as(arg, "ca", "client", &err);
	return err.status != KV_OK && strstr(err.message, "its certificate has expired");
}

static void an_expired_certificate_is_refused(void **state)
{
	struct cluster *c = make_cluster(1);
	certify(0, "n0", 3);
	reload(&c->nodes[0], "event=certificate.read", 1);
	harness_await(has_expired, c, REFUSED_MS, "a client that refuses it");
	assert_int_equal(cluster_counter_of(c, 0, "certificate_left_s"),
			 0); /* over the connection that there was */
	reload(&c->nodes[0], "event=certificate.refused", 1);
}

int main(int argc, char **argv)
{
	static const struct CMUnitTest tests[] = {
		harness_test(a_load_outlives_certificates_and_restarts),
		harness_test(a_running_cluster_gets_certificates),
		harness_test(a_bad_file_changes_nothing),
		harness_test(strangers_hear_why_they_are_refused),
		harness_test(a_certificate_is_for_the_host_that_is_dialled),
		harness_test(silence_keeps_nobody_out),
		harness_test(ports_for_nodes_take_nodes),
		harness_test(who_has_only_a_clients_certificate_ends_no_node),
		harness_test(a_node_is_who_its_certificate_names),
		harness_test(who_came_before_the_map_is_judged_by_it),
		harness_test(an_expired_certificate_is_refused),
	};
	return harness_run(argc, argv, "tls", tests);
}
