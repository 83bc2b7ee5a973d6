/* SPDX-License-Identifier: Apache-2.0 */
/* Workers of a pre-fork server that inherit one client with a TLS connection. */
#include "tests/cluster/harness.h"

#include <sys/wait.h>
#include <unistd.h>

#include "tests/cluster/cluster.h"
#include "tests/support/certs.h"

enum { WORKERS = 4, HOUR_S = 3600, CALL_MS = 20000, WORKER_S = 120 };

static const char *certs;

static void prepare(struct process *p, unsigned index)
{
	static char settings[4 * PROCESS_PATH_MAX];
	snprintf(settings, sizeof settings,
		 "tls:\n  ca_file: %s/ca.pem\n  cert_file: %s/node.pem\n  key_file: %s/node.key\n", certs, certs,
		 certs);
	p->settings = settings;
}

/** The sum; 0 after an error. */
static int64_t increment(struct kv_client *client)
{
	int64_t sum;
	return kv_add(client, NULL, kv_slice_str("counter"), 1, &sum, NULL, NULL) == KV_OK ? sum : 0;
}

static void every_increment_counts_and_the_parent_keeps_its_session(void **state)
{
	certs = harness_directory();
	certs_make_ca(certs, "ca");
	certs_make(certs, "node", "ca", CERTS_NAMES, HOUR_S);
	certs_make(certs, "client", "ca", NULL, HOUR_S);
	cluster_encrypt_clients(certs);
	struct cluster *c = cluster_new(&(struct cluster_options){.nodes = 1, .prepare = prepare});
	struct kv_client *client = cluster_open_client(c->endpoints, harness_ms(CALL_MS));
	assert_int_equal(increment(client), 1);

	/* Workers that give up their privileges cannot read the key. */
	char key[PROCESS_PATH_MAX];
	snprintf(key, sizeof key, "%s/client.key", certs);
	assert_int_equal(unlink(key), 0);
	pid_t workers[WORKERS];
	for (int i = 0; i < WORKERS; i++) {
		workers[i] = fork();
		assert_true(workers[i] >= 0);
		if (workers[i] == 0) {
			alarm(WORKER_S);
			bool counted = increment(client) > 1;
			kv_close(client, 0);
			_exit(counted ? 0 : 1);
		}
	}
	for (int i = 0; i < WORKERS; i++) {
		int status;
		assert_int_equal(waitpid(workers[i], &status, 0), workers[i]);
		assert_int_equal(status, 0);
	}
	uint64_t accepted = cluster_counter_of(c, 0, "connections_accepted");
	assert_int_equal(increment(client), WORKERS + 2);
	assert_int_equal(cluster_counter_of(c, 0, "connections_accepted"), accepted);
	kv_close(client, 0);
}

int main(int argc, char **argv)
{
	static const struct CMUnitTest tests[] = {
		harness_test(every_increment_counts_and_the_parent_keeps_its_session),
	};
	return harness_run(argc, argv, "fork", tests);
}
