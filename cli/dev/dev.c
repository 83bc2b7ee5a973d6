/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/dev/dev.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <sys/file.h>
#include <unistd.h>

#include "base/clock.h"
#include "cli/dev/relay.h"

enum { POLL_MS = 20, ASK_MS = 500 };
enum { ASK_TRIPS = 5 }; /* of a first question: TLS, greeting, login, and the question itself */

#define START_US (60 * USEC_PER_SEC) /* until a node answers; recovery of its log included */

int dev_fail(const struct dev *dev, const struct error *err)
{
	ctl_say(dev->ctl, "%s", err->message);
	return status_exit_code(err->status);
}

static void find_nodes(struct dev *dev)
{
	for (dev->next_number = 1; dev->count < DEV_NODES_MAX; dev->next_number++) {
		struct dev_node *node = &dev->nodes[dev->count];
		dev_node_init(node, dev->dir, dev->next_number);
		if (!dev_node_exists(node))
			break;
		dev->count += !dev_node_has_left(node);
	}
}

bool dev_open(struct dev *dev, struct ctl *ctl)
{
	*dev = (struct dev){.ctl = ctl, .lock_fd = -1};
	CLEANUP(free_ptr) char *path = realpath(ctl->args.dir, NULL);
	if (!path && errno == ENOENT) {
		ctl_say(ctl, "there is no local cluster in %s; name its directory with --dir", ctl->args.dir);
		return false;
	}
	if (!path || strlen(path) >= sizeof dev->dir) {
		ctl_say(ctl, "%s: %s", ctl->args.dir, path ? "the path is too long" : strerror(errno));
		return false;
	}
	if (strpbrk(path, "\"\\\n")) {
		ctl_say(ctl, "%s: quotes, backslashes and newlines in the path are not supported", path);
		return false;
	}
	memcpy(dev->dir, path, strlen(path) + 1);
	char lock[DEV_PATH_SIZE];
	snprintf(lock, sizeof lock, "%s/lock", dev->dir);
	dev->lock_fd = open(lock, O_RDWR | O_CREAT | O_CLOEXEC, 0644);
	if (dev->lock_fd < 0 || flock(dev->lock_fd, LOCK_EX | LOCK_NB) != 0) {
		ctl_say(ctl, "%s: %s", lock,
			errno == EWOULDBLOCK ? "in use by another kvctl dev" : strerror(errno));
		if (dev->lock_fd >= 0)
			close(dev->lock_fd);
		return false;
	}
	find_nodes(dev);
	return true;
}

void dev_close(struct dev *dev)
{
	if (dev->lock_fd >= 0)
		close(dev->lock_fd);
}

struct dev_node *dev_find_node(struct dev *dev, const char *name)
{
	for (unsigned i = 0; i < dev->count; i++) {
		if (strcmp(dev->nodes[i].name, name) == 0)
			return &dev->nodes[i];
	}
	ctl_say(dev->ctl, "there is no node \"%s\" in %s", name, dev->dir);
	return NULL;
}

/* ---- Waiting ------------------------------------------------------------------------------------------------------ */

/** Asks CONDITION again and again until it holds, the process ends, or the time is over. */
static enum kv_status wait_until(struct dev_node *node, bool (*condition)(struct dev_node *, void *), void *arg,
				 const char *what, struct error *err)
{
	usec_t until_us = clock_mono_us() + START_US;
	while (!condition(node, arg)) {
		if (dev_node_has_failed(node, err))
			return KV_IO;
		if (clock_mono_us() > until_us)
			return error_set(err, KV_DEADLINE, "%s %s within %llu s; see %.120s/log", node->name, what,
					 (unsigned long long)(START_US / USEC_PER_SEC), node->dir);
		poll(NULL, 0, POLL_MS);
	}
	return KV_OK;
}

static bool has_addresses(struct dev_node *node, void *arg)
{
	(void)arg;
	char client[DEV_ADDRESS_SIZE], peer[DEV_ADDRESS_SIZE];
	return dev_node_addresses(node, client, peer);
}

/** How long one question to NODE may take. A relay may put it far away. */
static unsigned ask_ms(const struct dev_node *node)
{
	char client[DEV_ADDRESS_SIZE], peer[DEV_ADDRESS_SIZE];
	return dev_node_relayed(node, client, peer) ? ASK_MS + ASK_TRIPS * RELAY_TRIP_MAX_MS : ASK_MS;
}

static bool has_answered(struct dev_node *node, void *arg)
{
	struct dev_question *question = arg;
	char client[DEV_ADDRESS_SIZE], peer[DEV_ADDRESS_SIZE];
	struct kv_node_status *status;
	if (!dev_node_addresses(node, client, peer))
		return false;
	enum kv_status answer = kv_status_get(question->client, client, ask_ms(node), &status, &question->why);
	question->in_cluster = false;
	if (answer == KV_WRONG_CLUSTER) { /* the client knows that of the others, and this one is in none */
		question->why.status = KV_OK;
		return true;
	}
	/* A node that accepts the connection but denies its status has users, so it is in a cluster. */
	if (answer == KV_DENIED && kv_ping(question->client, client, ask_ms(node), NULL, NULL) == KV_OK) {
		question->why.status = KV_OK;
		question->in_cluster = true;
		return true;
	}
	if (answer != KV_OK)
		return answer == KV_DENIED; /* and so it would be the next time */
	bool good = strcmp(status->name, node->name) == 0 && (status->ready || !question->ready);
	question->in_cluster = status->cluster[0] != '\0';
	kv_node_status_free(status);
	return good;
}

enum kv_status dev_start_nodes(struct dev *dev, struct error *err)
{
	char kvd[DEV_PATH_SIZE];
	enum kv_status status = dev_find_kvd(kvd, err);
	for (unsigned i = 0; status == KV_OK && i < dev->count; i++) {
		if (dev_node_pid(&dev->nodes[i]) == 0)
			status = dev_node_start(&dev->nodes[i], kvd, err);
	}
	for (unsigned i = 0; status == KV_OK && i < dev->count; i++) {
		status = wait_until(&dev->nodes[i], has_addresses, NULL, "did not report its addresses", err);
		if (status == KV_IO)
			ctl_say(dev->ctl, "to continue without it, run kvctl dev remove %s", dev->nodes[i].name);
	}
	return status;
}

enum kv_status dev_wait_addresses(struct dev_node *node, struct error *err)
{
	return wait_until(node, has_addresses, NULL, "did not report its addresses", err);
}

enum kv_status dev_wait_answer(struct dev_node *node, struct dev_question *question, struct error *err)
{
	enum kv_status status = wait_until(node, has_answered, question,
					   question->ready ? "did not become ready" : "did not respond", err);
	const struct kv_error *why = &question->why;
	if (status == KV_IO || why->status == KV_OK)
		return status;
	return error_set(err, why->status, "%s did not respond: %.180s", node->name, why->message);
}

/** One address a line, in DIR/NAME, of the nodes that have the port NAME. */
static enum kv_status write_ports(const struct dev *dev, const char *name, struct error *err)
{
	CLEANUP(buf_release) struct buf text = BUF_INIT;
	for (unsigned i = 0; i < dev->count; i++) {
		char address[DEV_ADDRESS_SIZE];
		if (dev_node_port(&dev->nodes[i], name, address))
			buf_printf(&text, "%s\n", address);
	}
	return dev_write_file(dev->dir, name, buf_slice(&text), err);
}

enum kv_status dev_write_endpoints(const struct dev *dev, struct buf *endpoints, struct error *err)
{
	for (unsigned i = 0; i < dev->count; i++) {
		char client[DEV_ADDRESS_SIZE], peer[DEV_ADDRESS_SIZE];
		if (!dev_node_addresses(&dev->nodes[i], client, peer))
			return error_set(err, KV_IO, "cannot read the addresses of %s", dev->nodes[i].name);
		buf_printf(endpoints, "%s%s", i ? "," : "", client);
	}
	CLEANUP(buf_release) struct buf line = BUF_INIT;
	buf_printf(&line, "%s\n", buf_cstr(endpoints));
	enum kv_status status = dev_write_file(dev->dir, "endpoints", buf_slice(&line), err);
	if (status == KV_OK)
		status = write_ports(dev, "http", err);
	return status == KV_OK ? write_ports(dev, "redis", err) : status;
}

/** The node gets the certificate that kvctl was given for itself. */
static enum kv_status append_tls(const struct args *args, struct buf *out, struct error *err)
{
	const char *const files[][2] = {
		{"ca_file", args->ca_file}, {"cert_file", args->cert_file}, {"key_file", args->key_file}};
	for (size_t i = 0; i < ARRAY_SIZE(files); i++) {
		if (!*files[i][1])
			continue;
		CLEANUP(free_ptr) char *path = realpath(files[i][1], NULL);
		if (!path)
			return error_set(err, KV_IO, "%.180s: %s", files[i][1], strerror(errno));
		buf_printf(out, "%s  %s: \"%s\"\n", out->size ? "" : "tls:\n", files[i][0], path);
	}
	return KV_OK;
}

enum kv_status dev_create_node(struct dev *dev, const char *region, struct error *err)
{
	KV_ASSERT(dev->count < DEV_NODES_MAX);
	struct dev_node *node = &dev->nodes[dev->count];
	dev_node_init(node, dev->dir, dev->next_number);
	CLEANUP(buf_release) struct buf tls = BUF_INIT;
	enum kv_status status = append_tls(&dev->ctl->args, &tls, err);
	if (status == KV_OK)
		status = dev_node_create(node, region, buf_slice(&tls), err);
	if (status == KV_OK) {
		dev->count++;
		dev->next_number++;
	}
	return status;
}

enum kv_status dev_drop_node(struct dev *dev, struct dev_node *node, struct error *err)
{
	enum kv_status status = dev_node_mark_left(node, err);
	if (status != KV_OK)
		return status;
	size_t at = (size_t)(node - dev->nodes);
	KV_ASSERT(at < dev->count);
	dev->count--;
	memmove(node, node + 1, (dev->count - at) * sizeof *node);
	return KV_OK;
}

bool dev_wait_stopped(struct dev_node *nodes, unsigned count, usec_t timeout_us)
{
	usec_t until_us = clock_mono_us() + timeout_us;
	for (unsigned i = 0; i < count; i++) {
		while (dev_node_pid(&nodes[i]) != 0 || dev_node_holds_store(&nodes[i])) {
			if (clock_mono_us() > until_us)
				return false;
			poll(NULL, 0, POLL_MS);
		}
	}
	return true;
}
