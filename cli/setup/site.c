/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/setup/site.h"

#include <dirent.h>
#include <errno.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/setup/folder.h"
#include "cli/setup/node_config.h"
#include "cli/setup/pki.h"

#define ARCHIVER   "clients/archiver"
#define PROMETHEUS "clients/prometheus"
#define SHARED     "shared-names"

enum { PRIVATE = 0600, PROGRAM = 0700 };

static const unsigned char deploy_script[] = {
#embed "deploy.sh"
};

static const char users_script[] =
	"# The users of the archiver and of Prometheus. Run: kvctl shell --stop-on-error <users.kvctl\n"
	"user add archiver\n"
	"user add prometheus\n"
	"user grant archiver backup\n"
	"user grant prometheus monitor\n";

static const char archive_env[] =
	"# The settings of kvd-archive.service. deploy adds the URL and the credentials for S3.\n"
	"ARCHIVE_FLAGS=--encryption-key-file /etc/kvd/archiver/archive.key\n"
	"KVCTL_CA_FILE=/etc/kvd/archiver/ca.pem\n"
	"KVCTL_CERT_FILE=/etc/kvd/archiver/client.pem\n"
	"KVCTL_KEY_FILE=/etc/kvd/archiver/client.key\n";

static const char prometheus_yml[] =
	"# Written by kvctl setup.\n"
	"global: {scrape_interval: 15s}\n"
	"rule_files: [/etc/prometheus/kvd/kvd.rules.yml]\n"
	"alerting: {alertmanagers: [{static_configs: [{targets: [\"localhost:9093\"]}]}]}\n"
	"scrape_configs:\n"
	"  - job_name: kvd\n"
	"    scheme: https\n"
	"    file_sd_configs: [{files: [/etc/prometheus/kvd/targets.json]}]\n"
	"    tls_config:\n"
	"      ca_file: /etc/prometheus/kvd/ca.pem\n"
	"      cert_file: /etc/prometheus/kvd/client.pem\n"
	"      key_file: /etc/prometheus/kvd/client.key\n";

/** What the folders of all nodes are made from. */
struct secrets {
	struct pki_pair ca;
	struct buf storage_key, password;
	struct buf shared; /* for pki_subject */
};

static void wipe(struct buf *secret)
{
	if (secret->size > 0)
		explicit_bzero(secret->data, secret->size);
	buf_release(secret);
}

static void secrets_release(struct secrets *s)
{
	pki_pair_release(&s->ca);
	wipe(&s->storage_key);
	wipe(&s->password);
	buf_release(&s->shared);
}

static enum kv_status load_ca(const char *dir, struct pki_pair *ret, struct error *err)
{
	enum kv_status status = folder_read(dir, "ca.pem", &ret->cert, err);
	return status == KV_OK ? folder_read(dir, "ca.key", &ret->key, err) : status;
}

static bool is_missing(const char *dir, const char *name)
{
	CLEANUP(buf_release) struct buf path = BUF_INIT;
	buf_printf(&path, "%s/%s", dir, name);
	return access(buf_cstr(&path), F_OK) != 0 && errno == ENOENT;
}

static enum kv_status load_shared(const char *dir, struct buf *out, struct error *err)
{
	CLEANUP(buf_release) struct buf names = BUF_INIT;
	enum kv_status status = is_missing(dir, SHARED) ? KV_OK : folder_read(dir, SHARED, &names, err);
	return status == KV_OK ? host_append_alt_names(buf_cstr(&names), out, err) : status;
}

enum kv_status site_share_names(const char *dir, const char *names, struct error *err)
{
	CLEANUP(buf_release) struct buf checked = BUF_INIT, line = BUF_INIT;
	buf_printf(&line, "%s\n", names);
	enum kv_status status = host_append_alt_names(names, &checked, err);
	return status == KV_OK ? folder_replace(dir, SHARED, buf_slice(&line), err) : status;
}

/* ---- texts ---- */

static void append_targets(const struct host_list *hosts, struct buf *out)
{
	buf_append_str(out, "[{\"targets\": [\"");
	host_list_join(hosts, PORT_HTTP, "\", \"", out);
	buf_append_str(out, "\"]}]\n");
}

/* ---- folders ---- */

static void put_identity(struct folder *f, const char *place, const struct pki_pair *ca,
			 const struct pki_subject *subject)
{
	CLEANUP(pki_pair_release) struct pki_pair pair = {0};
	if (!folder_is_good(f) || pki_issue(ca, subject, &pair, &f->err) != KV_OK)
		return;
	folder_put(f, place, "ca.pem", buf_slice(&ca->cert), PRIVATE);
	folder_put(f, place, subject->host ? "node.pem" : "client.pem", buf_slice(&pair.cert), PRIVATE);
	folder_put(f, place, subject->host ? "node.key" : "client.key", buf_slice(&pair.key), PRIVATE);
}

/** What kvctl needs on a node. Root there has full access in any case, through the node's own key. */
static void put_node_login(struct folder *f, const char *place, const struct pki_pair *ca,
			   const struct host_list *all)
{
	CLEANUP(buf_release) struct buf endpoints = BUF_INIT;
	host_list_join(all, PORT_CLIENT, ",", &endpoints);
	buf_append_str(&endpoints, "\n");
	put_identity(f, place, ca, &(struct pki_subject){.name = SITE_ADMIN});
	folder_put(f, place, "endpoints", buf_slice(&endpoints), PRIVATE);
}

static void put_node(struct folder *f, const char *place, struct secrets *s, const struct host *host,
		     const struct host_list *all, struct slice config)
{
	CLEANUP(buf_release) struct buf login = BUF_INIT;
	const struct pki_subject node = {.name = host->name, .host = host->address, .shared = buf_cstr(&s->shared)};
	buf_printf(&login, "%s/" SITE_ADMIN, place);
	put_identity(f, place, &s->ca, &node);
	put_node_login(f, buf_cstr(&login), &s->ca, all);
	folder_put(f, place, "kvd.yaml", config, PRIVATE);
	folder_put(f, place, "storage.key", buf_slice(&s->storage_key), PRIVATE);
	folder_put(f, place, "admin.password", buf_slice(&s->password), PRIVATE);
}

static void put_services(struct folder *f, const struct pki_pair *ca, const struct host_list *hosts)
{
	CLEANUP(wipe) struct buf key = BUF_INIT;
	CLEANUP(buf_release) struct buf env = BUF_INIT, targets = BUF_INIT;
	if (!folder_is_good(f) || pki_new_secret(&key, &f->err) != KV_OK)
		return;
	buf_printf(&env, "%sKVCTL_ENDPOINTS=", archive_env);
	host_list_join(hosts, PORT_CLIENT, ",", &env);
	buf_append_str(&env, "\n");
	put_identity(f, ARCHIVER, ca, &(struct pki_subject){.name = "archiver"});
	folder_put(f, ARCHIVER, "archive.key", buf_slice(&key), PRIVATE);
	folder_put(f, ARCHIVER, "archive.env", buf_slice(&env), PRIVATE);
	append_targets(hosts, &targets);
	put_identity(f, PROMETHEUS, ca, &(struct pki_subject){.name = "prometheus"});
	folder_put(f, PROMETHEUS, "prometheus.yml", slice_str(prometheus_yml), PRIVATE);
	folder_put(f, PROMETHEUS, "targets.json", buf_slice(&targets), PRIVATE);
	folder_put(f, ".", "users.kvctl", slice_str(users_script), PRIVATE);
}

enum kv_status site_create(const char *dir, const struct site_plan *plan, struct error *err)
{
	KV_ASSERT(plan->hosts->count > 0 && plan->hosts->count <= HOSTS_INITIAL_MAX);
	CLEANUP(secrets_release) struct secrets s = {0};
	if (pki_new_ca(plan->name, &s.ca, err) != KV_OK || pki_new_secret(&s.storage_key, err) != KV_OK ||
	    pki_new_secret(&s.password, err) != KV_OK)
		return KV_INTERNAL;
	if (host_append_alt_names(plan->shared_names, &s.shared, err) != KV_OK)
		return KV_INVALID;
	CLEANUP(buf_release) struct buf names = BUF_INIT;
	CLEANUP(folder_release) struct folder f;
	buf_printf(&names, "%s\n", plan->shared_names);
	folder_begin(&f, dir);
	folder_put(&f, ".", SHARED, buf_slice(&names), PRIVATE);
	folder_put(&f, ".", "ca.pem", buf_slice(&s.ca.cert), PRIVATE);
	folder_put(&f, ".", "ca.key", buf_slice(&s.ca.key), PRIVATE);
	folder_put(&f, ".", "storage.key", buf_slice(&s.storage_key), PRIVATE);
	folder_put(&f, ".", "admin.password", buf_slice(&s.password), PRIVATE);
	folder_put(&f, ".", "deploy", slice_of(deploy_script, sizeof deploy_script), PROGRAM);
	for (size_t i = 0; i < plan->hosts->count; i++) {
		CLEANUP(buf_release) struct buf place = BUF_INIT, config = BUF_INIT;
		buf_printf(&place, "nodes/%s", plan->hosts->items[i].address);
		node_config_initial(&plan->hosts->items[i], plan, &config);
		put_node(&f, buf_cstr(&place), &s, &plan->hosts->items[i], plan->hosts, buf_slice(&config));
		folder_put(&f, buf_cstr(&place), NODE_CONFIG_PERMIT,
			   slice_str("Lets this node form a new cluster, once.\n"), PRIVATE);
	}
	put_identity(&f, "clients/" SITE_ADMIN, &s.ca, &(struct pki_subject){.name = SITE_ADMIN});
	put_services(&f, &s.ca, plan->hosts);
	return folder_commit(&f, err);
}

enum kv_status site_add_node(const char *dir, const struct host *host, const struct host_list *all,
			     size_t old_count, struct buf *undecided, struct error *err)
{
	KV_ASSERT(old_count < all->count);
	CLEANUP(secrets_release) struct secrets s = {0};
	if (load_ca(dir, &s.ca, err) != KV_OK || folder_read(dir, "storage.key", &s.storage_key, err) != KV_OK ||
	    folder_read(dir, "admin.password", &s.password, err) != KV_OK)
		return KV_IO;
	CLEANUP(buf_release) struct buf path = BUF_INIT, targets = BUF_INIT, config = BUF_INIT;
	enum kv_status status = load_shared(dir, &s.shared, err);
	if (status == KV_OK)
		status = node_config_like(dir, host, all->items, old_count, &config, undecided, err);
	if (status != KV_OK)
		return status;
	CLEANUP(folder_release) struct folder f;
	buf_printf(&path, "%s/nodes/%s", dir, host->address);
	folder_begin(&f, buf_cstr(&path));
	put_node(&f, ".", &s, host, all, buf_slice(&config));
	status = folder_commit(&f, err);
	append_targets(all, &targets);
	return status == KV_OK ? folder_replace(dir, PROMETHEUS "/targets.json", buf_slice(&targets), err) : status;
}

enum kv_status site_add_client(const char *dir, const char *user, struct error *err)
{
	CLEANUP(pki_pair_release) struct pki_pair ca = {0};
	if (load_ca(dir, &ca, err) != KV_OK)
		return KV_IO;
	CLEANUP(buf_release) struct buf path = BUF_INIT;
	CLEANUP(folder_release) struct folder f;
	buf_printf(&path, "%s/clients/%s", dir, user);
	folder_begin(&f, buf_cstr(&path));
	put_identity(&f, ".", &ca, &(struct pki_subject){.name = user});
	enum kv_status status = folder_commit(&f, err);
	if (status == KV_REFUSED)
		return error_set(err, status, "%s already has a key; add --renew to get a new certificate for it",
				 user);
	return status;
}

/* ---- what is there ---- */

typedef enum kv_status visit_fn(const char *dir, const char *name, void *arg, struct error *err);

/** Neither hidden, nor left by an interrupted run. */
static int is_folder(const struct dirent *entry) { return entry->d_name[0] != '.' && !strchr(entry->d_name, '~'); }

static enum kv_status each_folder(const char *dir, const char *kind, visit_fn *visit, void *arg, struct error *err)
{
	CLEANUP(buf_release) struct buf path = BUF_INIT;
	struct dirent **entries = NULL;
	buf_printf(&path, "%s/%s", dir, kind);
	int count = scandir(buf_cstr(&path), &entries, is_folder, alphasort);
	if (count < 0)
		return error_set(err, KV_IO,
				 "cannot read %.120s: %s; name a directory that kvctl setup has written",
				 buf_cstr(&path), strerror(errno));
	enum kv_status status = KV_OK;
	for (int i = 0; i < count; i++) {
		if (status == KV_OK)
			status = visit(dir, entries[i]->d_name, arg, err);
		free(entries[i]);
	}
	free(entries);
	return status;
}

static enum kv_status visit_node(const char *dir, const char *name, void *hosts, struct error *err)
{
	return host_list_add(hosts, name, err);
}

enum kv_status site_hosts(const char *dir, struct host_list *ret, struct error *err)
{
	return each_folder(dir, "nodes", visit_node, ret, err);
}

static enum kv_status renew(const char *dir, const char *path, const struct pki_subject *s, struct error *err)
{
	CLEANUP(pki_pair_release) struct pki_pair ca = {0}, pair = {0};
	enum kv_status status = load_ca(dir, &ca, err);
	if (status == KV_OK)
		status = folder_read(path, s->host ? "node.key" : "client.key", &pair.key, err);
	if (status == KV_OK)
		status = pki_issue(&ca, s, &pair, err);
	if (status == KV_OK)
		status = folder_replace(path, "ca.pem", buf_slice(&ca.cert), err);
	if (status == KV_OK)
		status = folder_replace(path, s->host ? "node.pem" : "client.pem", buf_slice(&pair.cert), err);
	return status;
}

/** Release 0.3.0 wrote no login into NODE, a node's folder. */
static enum kv_status renew_node_login(const char *dir, const char *node, const struct host_list *all,
				       struct error *err)
{
	CLEANUP(buf_release) struct buf path = BUF_INIT;
	CLEANUP(pki_pair_release) struct pki_pair ca = {0};
	buf_printf(&path, "%s/" SITE_ADMIN, node);
	if (!is_missing(node, SITE_ADMIN))
		return renew(dir, buf_cstr(&path), &(struct pki_subject){.name = SITE_ADMIN}, err);
	if (load_ca(dir, &ca, err) != KV_OK)
		return KV_IO;
	CLEANUP(folder_release) struct folder f;
	folder_begin(&f, buf_cstr(&path));
	put_node_login(&f, ".", &ca, all);
	return folder_commit(&f, err);
}

enum kv_status site_renew_node(const char *dir, const struct host *host, const struct host_list *all,
			       struct error *err)
{
	CLEANUP(buf_release) struct buf path = BUF_INIT, shared = BUF_INIT;
	buf_printf(&path, "%s/nodes/%s", dir, host->address);
	enum kv_status status = load_shared(dir, &shared, err);
	const struct pki_subject node = {.name = host->name, .host = host->address, .shared = buf_cstr(&shared)};
	if (status == KV_OK)
		status = renew(dir, buf_cstr(&path), &node, err);
	return status == KV_OK ? renew_node_login(dir, buf_cstr(&path), all, err) : status;
}

enum kv_status site_renew_client(const char *dir, const char *user, struct error *err)
{
	CLEANUP(buf_release) struct buf path = BUF_INIT;
	buf_printf(&path, "%s/clients/%s", dir, user);
	return renew(dir, buf_cstr(&path), &(struct pki_subject){.name = user}, err);
}

static enum kv_status visit_client(const char *dir, const char *name, void *arg, struct error *err)
{
	return site_name_is_good(name) ? site_renew_client(dir, name, err) : KV_OK;
}

enum kv_status site_renew_clients(const char *dir, struct error *err)
{
	return each_folder(dir, "clients", visit_client, NULL, err);
}

enum kv_status site_renew_script(const char *dir, bool *ret_replaced, struct error *err)
{
	CLEANUP(buf_release) struct buf old = BUF_INIT, path = BUF_INIT;
	const struct slice script = slice_of(deploy_script, sizeof deploy_script);
	*ret_replaced = folder_read(dir, "deploy", &old, err) == KV_OK && !slice_equal(buf_slice(&old), script);
	if (!*ret_replaced)
		return KV_OK;
	enum kv_status status = folder_replace(dir, "deploy.old", buf_slice(&old), err);
	if (status == KV_OK)
		status = folder_replace(dir, "deploy", script, err);
	buf_printf(&path, "%s/deploy", dir);
	if (status == KV_OK && chmod(buf_cstr(&path), PROGRAM) != 0)
		return error_set(err, KV_IO, "cannot make %.160s executable: %s", buf_cstr(&path), strerror(errno));
	return status;
}

bool site_name_is_good(const char *name)
{
	size_t size = strlen(name);
	return size > 0 && size <= HOST_NAME_SIZE_MAX && name[0] != '.' && name[0] != '-' &&
	       strspn(name, "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_.@") == size;
}
