/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/dev/dev_node.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <signal.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/rng.h"
#include "cli/dev/relay.h"

#define SECRET_FILE "../peer.secret" /* from the directory of any node */
#define REGION_LINE "\n  region: \"" /* how that line of kvd.yaml begins */

enum { TEXT_SIZE_MAX = 64 << 10 };

void dev_node_init(struct dev_node *node, const char *dir, unsigned number)
{
	*node = (struct dev_node){.number = number};
	snprintf(node->name, sizeof node->name, "n%u", number);
	snprintf(node->dir, sizeof node->dir, "%s/%s", dir, node->name);
}

void dev_node_cluster_dir(const struct dev_node *node, char ret[DEV_PATH_SIZE])
{
	snprintf(ret, DEV_PATH_SIZE, "%.*s", (int)(strrchr(node->dir, '/') - node->dir), node->dir);
}

static void node_path(const struct dev_node *node, const char *name, char ret[DEV_PATH_SIZE])
{
	size_t size = (size_t)snprintf(ret, DEV_PATH_SIZE, "%s/%s", node->dir, name);
	KV_ASSERT(size < DEV_PATH_SIZE);
}

/** Appends what the file holds, up to a bound. */
static bool read_path(const char *path, struct buf *ret)
{
	FILE *file = fopen(path, "rbe");
	if (!file)
		return false;
	uint8_t *at = buf_extend(ret, TEXT_SIZE_MAX);
	size_t got = fread(at, 1, TEXT_SIZE_MAX, file);
	ret->size -= TEXT_SIZE_MAX - got;
	fclose(file);
	return true;
}

bool dev_read_file(const char *dir, const char *name, struct buf *ret)
{
	char path[DEV_PATH_SIZE];
	return snprintf(path, sizeof path, "%s/%s", dir, name) < (int)sizeof path && read_path(path, ret);
}

enum kv_status dev_write_file(const char *dir, const char *name, struct slice text, struct error *err)
{
	char path[DEV_PATH_SIZE], fresh[DEV_PATH_SIZE];
	if (snprintf(path, sizeof path, "%s/%s", dir, name) >= (int)sizeof path ||
	    snprintf(fresh, sizeof fresh, "%s/.%s.new", dir, name) >= (int)sizeof fresh)
		return error_set(err, KV_IO, "the path of %s is too long", name);
	FILE *file = fopen(fresh, "wbe");
	bool good = file && (text.size == 0 || fwrite(text.data, 1, text.size, file) == text.size);
	good = (file && fclose(file) == 0) && good;
	if (!good || rename(fresh, path) != 0)
		return error_set(err, KV_IO, "cannot write %.180s: %s", path, strerror(errno));
	return KV_OK;
}

bool dev_node_exists(const struct dev_node *node)
{
	char path[DEV_PATH_SIZE];
	node_path(node, "kvd.yaml", path);
	return access(path, F_OK) == 0;
}

bool dev_node_has_left(const struct dev_node *node)
{
	char marked[DEV_PATH_SIZE], drained[DEV_PATH_SIZE];
	node_path(node, "left", marked);
	node_path(node, "data/IDENTITY.left", drained); /* kvd's own mark: server/disk/identity.h */
	return access(marked, F_OK) == 0 || access(drained, F_OK) == 0;
}

enum kv_status dev_node_mark_left(const struct dev_node *node, struct error *err)
{
	return dev_write_file(node->dir, "left", (struct slice){0}, err);
}

static enum kv_status create_secret(const struct dev_node *node, struct error *err)
{
	char path[DEV_PATH_SIZE];
	node_path(node, SECRET_FILE, path);
	unsigned long long words[2];
	rng_entropy_bytes(words, sizeof words);
	int fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
	bool good = fd >= 0 && dprintf(fd, "%016llx%016llx\n", words[0], words[1]) > 0;
	good = fd >= 0 && close(fd) == 0 && good;
	return good ? KV_OK : error_set(err, KV_IO, "cannot write %.180s: %s", path, strerror(errno));
}

enum kv_status dev_node_create(const struct dev_node *node, const char *region, struct slice more,
			       struct error *err)
{
	char dir[DEV_PATH_SIZE];
	struct relay_trips trips;
	dev_node_cluster_dir(node, dir);
	unsigned zone = !*region && relay_load(dir, &trips) ? relay_zone(node->number) + 1 : node->number;
	if (mkdir(node->dir, 0700) != 0 && errno != EEXIST)
		return error_set(err, KV_IO, "cannot create %.180s: %s", node->dir, strerror(errno));
	enum kv_status status = node->number == 1 ? create_secret(node, err) : KV_OK;
	if (status != KV_OK)
		return status;
	CLEANUP(buf_release) struct buf text = BUF_INIT;
	buf_printf(&text,
		   "node:\n"
		   "  name: %s\n"
		   "  data_dir: \"%s/data\"\n"
		   "  zone: z%u",
		   node->name, node->dir, zone);
	if (*region)
		buf_printf(&text, REGION_LINE "%s\"", region);
	buf_append_str(&text, "\n"
			      "listen:\n"
			      "  client: 127.0.0.1:0\n"
			      "  peer: 127.0.0.1:0\n"
			      "  http: 127.0.0.1:0\n");
	buf_append_slice(&text, more);
	return dev_write_file(node->dir, "kvd.yaml", buf_slice(&text), err);
}

bool dev_node_region(const struct dev_node *node, char ret[REGION_NAME_SIZE_MAX + 1])
{
	CLEANUP(buf_release) struct buf text = BUF_INIT;
	const char *line =
		dev_read_file(node->dir, "kvd.yaml", &text) ? strstr(buf_cstr(&text), REGION_LINE) : NULL;
	const char *name = line ? line + strlen(REGION_LINE) : "";
	snprintf(ret, REGION_NAME_SIZE_MAX + 1, "%.*s", (int)strcspn(name, "\"\n"), name);
	return ret[0] != '\0';
}

/* ---- The process -------------------------------------------------------------------------------------------------- */

bool dev_process_is_alive(pid_t pid)
{
	char path[64];
	CLEANUP(buf_release) struct buf text = BUF_INIT;
	snprintf(path, sizeof path, "/proc/%d/stat", (int)pid);
	if (!read_path(path, &text))
		return false;
	const char *after_name = strrchr(buf_cstr(&text), ')');
	return after_name && after_name[1] == ' ' && after_name[2] != 'Z' && after_name[2] != 'X';
}

/** True if one of the process's arguments is the node's configuration. */
static bool serves_node(const struct dev_node *node, pid_t pid)
{
	char path[64], config[DEV_PATH_SIZE];
	CLEANUP(buf_release) struct buf text = BUF_INIT;
	snprintf(path, sizeof path, "/proc/%d/cmdline", (int)pid);
	node_path(node, "kvd.yaml", config);
	if (!read_path(path, &text))
		return false;
	buf_append_u8(&text, 0);
	for (size_t at = 0; at < text.size; at += strlen((const char *)text.data + at) + 1) {
		if (strcmp((const char *)text.data + at, config) == 0)
			return true;
	}
	return false;
}

pid_t dev_node_pid(const struct dev_node *node)
{
	char path[DEV_PATH_SIZE];
	CLEANUP(buf_release) struct buf text = BUF_INIT;
	node_path(node, "pid", path);
	if (!read_path(path, &text))
		return 0;
	long pid = strtol(buf_cstr(&text), NULL, 10);
	if (pid <= 1 || pid > INT32_MAX || !dev_process_is_alive((pid_t)pid) || !serves_node(node, (pid_t)pid))
		return 0;
	return (pid_t)pid;
}

bool dev_node_holds_store(const struct dev_node *node)
{
	char path[DEV_PATH_SIZE];
	node_path(node, "data/store/LOCK", path); /* RocksDB's, a lock of fcntl(2) */
	int fd = open(path, O_RDWR | O_CLOEXEC);
	if (fd < 0)
		return false;
	struct flock lock = {.l_type = F_WRLCK, .l_whence = SEEK_SET};
	bool held = fcntl(fd, F_GETLK, &lock) == 0 && lock.l_type != F_UNLCK;
	close(fd);
	return held;
}

void dev_node_signal(const struct dev_node *node, int signal_number)
{
	pid_t pid = dev_node_pid(node);
	if (pid > 0)
		kill(pid, signal_number);
}

/** In the child: turns the Redis port on, unless the user has configured it. */
static void enable_redis(const char *config)
{
	CLEANUP(buf_release) struct buf text = BUF_INIT;
	if (read_path(config, &text) && !strstr(buf_cstr(&text), " redis:"))
		setenv("KVD_LISTEN_REDIS", "127.0.0.1:0", /* replace= */ 0);
}

/** In the child: names the cluster's secret, unless the user has. */
static void share_secret(const struct dev_node *node, const char *config)
{
	char path[DEV_PATH_SIZE], real[PATH_MAX];
	CLEANUP(buf_release) struct buf text = BUF_INIT;
	node_path(node, SECRET_FILE, path);
	if (realpath(path, real) && read_path(config, &text) && !strstr(buf_cstr(&text), " secret_file:"))
		setenv("KVD_PEER_SECRET_FILE", real, /* replace= */ 0);
}

/** In the child. */
static void advertise_relay(const struct relay *relay)
{
	if (relay->listeners[RELAY_PEER] < 0)
		return;
	setenv("KVD_ADVERTISE_CLIENT", relay->addresses[RELAY_CLIENT], /* replace= */ 1);
	setenv("KVD_ADVERTISE_PEER", relay->addresses[RELAY_PEER], /* replace= */ 1);
}

/** In the child: becomes kvd. Tells errno through REPORT if it cannot. */
NORETURN static void become_kvd(const char *kvd, const char *config, const char *log, int report)
{
	char *const arguments[] = {(char *)(uintptr_t)"kvd", (char *)(uintptr_t)"--config",
				   (char *)(uintptr_t)config, NULL};
	int in = open("/dev/null", O_RDONLY), out = open(log, O_WRONLY | O_CREAT | O_APPEND, 0644);
	enable_redis(config);
	if (in >= 0 && out >= 0 && setsid() >= 0 && dup2(in, 0) >= 0 && dup2(out, 1) >= 0 && dup2(out, 2) >= 0) {
		signal(SIGINT, SIG_DFL);
		signal(SIGPIPE, SIG_DFL);
		if (in > 2)
			close(in);
		if (out > 2)
			close(out);
		execv(kvd, arguments);
	}
	int reason = errno;
	ssize_t written = write(report, &reason, sizeof reason);
	_exit(written == sizeof reason ? 126 : 127);
}

enum kv_status dev_node_start(struct dev_node *node, const char *kvd, struct error *err)
{
	char config[DEV_PATH_SIZE], log[DEV_PATH_SIZE], text[32];
	int report[2];
	node_path(node, "kvd.yaml", config);
	node_path(node, "log", log);
	struct relay relay;
	enum kv_status status = relay_open(node, &relay, err);
	if (status != KV_OK)
		return status;
	if (pipe2(report, O_CLOEXEC) != 0) {
		status = error_set(err, KV_IO, "cannot create a pipe: %s", strerror(errno));
		relay_start(&relay, node, /* pid= */ 0);
		return status;
	}
	pid_t pid = fork();
	if (pid == 0) {
		share_secret(node, config);
		advertise_relay(&relay);
		become_kvd(kvd, config, log, report[1]);
	}
	close(report[1]);
	int reason = pid < 0 ? errno : 0;
	if (pid > 0 && read(report[0], &reason, sizeof reason) == sizeof reason)
		waitpid(pid, NULL, 0);
	close(report[0]);
	relay_start(&relay, node, reason == 0 ? pid : 0);
	if (reason != 0)
		return error_set(err, KV_IO, "cannot start %.160s for %s: %s", kvd, node->name, strerror(reason));
	node->child = pid;
	snprintf(text, sizeof text, "%d\n", (int)pid);
	return dev_write_file(node->dir, "pid", slice_str(text), err);
}

/** The reason alone, if the line has one: there is not much room for the rest. */
static void keep_reason(struct buf *line)
{
	static const char field[] = " reason=\"";
	const char *reason = strstr(buf_cstr(line), field), *end = reason ? strstr(reason, "\" action=") : NULL;
	end = reason && !end ? strrchr(reason, '"') : end;
	if (!reason || end < reason + sizeof field - 1)
		return;
	reason += sizeof field - 1;
	CLEANUP(buf_release) struct buf only = BUF_INIT;
	buf_append(&only, reason, (size_t)(end - reason));
	buf_clear(line);
	buf_append_slice(line, buf_slice(&only));
}

/** The log's last line that tells of an error; its last line if none does. */
static void last_words(const struct dev_node *node, struct buf *ret)
{
	char path[DEV_PATH_SIZE];
	node_path(node, "log", path);
	FILE *file = fopen(path, "rbe");
	if (!file)
		return;
	char line[512];
	bool has_error = false;
	while (fgets(line, sizeof line, file)) {
		bool is_error = strstr(line, "level=error") || strstr(line, "\"level\":\"error\"");
		if (has_error && !is_error)
			continue;
		has_error = is_error;
		buf_clear(ret);
		line[strcspn(line, "\n")] = '\0';
		buf_append_str(ret, line);
	}
	fclose(file);
}

bool dev_node_has_failed(struct dev_node *node, struct error *err)
{
	if (node->child == 0 || waitpid(node->child, NULL, WNOHANG) != node->child)
		return false;
	CLEANUP(buf_release) struct buf words = BUF_INIT;
	node->child = 0;
	last_words(node, &words);
	keep_reason(&words);
	(void)error_set(err, KV_IO, "%s exited during startup: %s", node->name, buf_cstr(&words));
	return true;
}

static bool find_line(const char *text, const char *door, char ret[DEV_ADDRESS_SIZE])
{
	size_t size = strlen(door);
	for (const char *line = text; *line; line += strcspn(line, "\n"), line += *line == '\n') {
		if (strncmp(line, door, size) != 0 || line[size] != '=')
			continue;
		size_t length = strcspn(line + size + 1, "\n");
		snprintf(ret, DEV_ADDRESS_SIZE, "%.*s", (int)length, line + size + 1);
		return length > 0 && length < DEV_ADDRESS_SIZE;
	}
	return false;
}

static bool read_addresses(const struct dev_node *node, const char *name, char ret_client[DEV_ADDRESS_SIZE],
			   char ret_peer[DEV_ADDRESS_SIZE])
{
	CLEANUP(buf_release) struct buf text = BUF_INIT;
	return dev_read_file(node->dir, name, &text) && find_line(buf_cstr(&text), "client", ret_client) &&
	       find_line(buf_cstr(&text), "peer", ret_peer);
}

bool dev_node_relayed(const struct dev_node *node, char ret_client[DEV_ADDRESS_SIZE],
		      char ret_peer[DEV_ADDRESS_SIZE])
{
	return read_addresses(node, "relay", ret_client, ret_peer);
}

bool dev_node_addresses(const struct dev_node *node, char ret_client[DEV_ADDRESS_SIZE],
			char ret_peer[DEV_ADDRESS_SIZE])
{
	if (!read_addresses(node, "data/addresses", ret_client, ret_peer))
		return false;
	(void)!dev_node_relayed(node, ret_client, ret_peer);
	return true;
}

bool dev_node_port(const struct dev_node *node, const char *name, char ret[DEV_ADDRESS_SIZE])
{
	char path[DEV_PATH_SIZE];
	CLEANUP(buf_release) struct buf text = BUF_INIT;
	node_path(node, "data/addresses", path);
	return read_path(path, &text) && find_line(buf_cstr(&text), name, ret);
}

/* ---- Finding kvd -------------------------------------------------------------------------------------------------- */

static bool find_in_path(char ret[DEV_PATH_SIZE])
{
	const char *path = getenv("PATH");
	for (const char *at = path ? path : ""; *at;) {
		size_t size = strcspn(at, ":");
		int length = snprintf(ret, DEV_PATH_SIZE, "%.*s/kvd", (int)size, at);
		if (size > 0 && length < DEV_PATH_SIZE && access(ret, X_OK) == 0)
			return true;
		at += size;
		at += *at == ':';
	}
	return false;
}

static bool find_beside(char ret[DEV_PATH_SIZE])
{
	/* In the build directory kvctl and kvd have folders of their own. */
	static const char *const places[] = {"kvd", "../server/kvd", "../sbin/kvd"};
	char self[DEV_PATH_SIZE];
	ssize_t size = readlink("/proc/self/exe", self, sizeof self - 1);
	if (size <= 0)
		return false;
	self[size] = '\0';
	*strrchr(self, '/') = '\0';
	for (size_t i = 0; i < ARRAY_SIZE(places); i++) {
		int length = snprintf(ret, DEV_PATH_SIZE, "%s/%s", self, places[i]);
		struct stat info;
		if (length < DEV_PATH_SIZE && stat(ret, &info) == 0 && S_ISREG(info.st_mode) &&
		    access(ret, X_OK) == 0)
			return true;
	}
	return false;
}

enum kv_status dev_find_kvd(char ret[DEV_PATH_SIZE], struct error *err)
{
	const char *named = getenv("KVD");
	if (named && *named) {
		if (snprintf(ret, DEV_PATH_SIZE, "%s", named) < DEV_PATH_SIZE && access(ret, X_OK) == 0)
			return KV_OK;
		return error_set(err, KV_NOT_FOUND, "KVD=%.160s is not an executable file", named);
	}
	if (find_beside(ret) || find_in_path(ret))
		return KV_OK;
	return error_set(err, KV_NOT_FOUND, "cannot find kvd next to kvctl or in PATH; set KVD to its path");
}
