/* SPDX-License-Identifier: Apache-2.0 */
/* setup: the files of a new cluster, of a further node or client, and new certificates. */
#include <libgen.h>
#include <unistd.h>

#include "cli/ctl/context.h"
#include "cli/setup/commands.h"
#include "cli/setup/node_config.h"
#include "cli/setup/pki.h"
#include "cli/setup/regions.h"
#include "cli/setup/site.h"
#include "cli/text/words.h"

static int fail(const struct ctl *ctl, const struct error *err)
{
	ctl_say(ctl, "%s", err->message);
	return status_exit_code(err->status);
}

static enum kv_status add_operands(const struct ctl *ctl, struct host_list *hosts, struct error *err)
{
	enum kv_status status = KV_OK;
	for (int i = 1; i < ctl->operand_count && status == KV_OK; i++)
		status = host_list_add_operand(hosts, ctl->operands[i], err);
	return status;
}

/** Prints BEFORE, the path of the file NAME in the cluster's directory as one word of a shell, and AFTER. */
static void print_path(const struct ctl *ctl, const char *before, const char *name, const char *after)
{
	CLEANUP(buf_release) struct buf path = BUF_INIT, word = BUF_INIT;
	buf_printf(&path, "%s/%s", ctl->operands[0], name);
	words_quote_for_shell(&word, buf_cstr(&path));
	printf("%s%s%s", before, buf_cstr(&word), after);
}

/** Prints the command that installs HOSTS, from the position FIRST on. */
static void print_deploy(const struct ctl *ctl, const struct host_list *hosts, size_t first)
{
	print_path(ctl, "  ", "deploy", " node");
	for (size_t i = first; i < hosts->count; i++)
		printf(" %s", hosts->items[i].address);
	printf("\n");
}

/** The same for the hosts that are the operands. */
static void print_deploy_operands(const struct ctl *ctl)
{
	print_path(ctl, "  ", "deploy", " node");
	for (int i = 1; i < ctl->operand_count; i++)
		printf(" %s", ctl->operands[i]);
	printf("\n");
}

/* ---- a new cluster ---- */

static char *admin_file(const char *dir, const char *name)
{
	CLEANUP(buf_release) struct buf path = BUF_INIT;
	buf_printf(&path, "%s/clients/" SITE_ADMIN "/%s", dir, name);
	char *real = realpath(buf_cstr(&path), NULL);
	return real ? real : xstrdup(buf_cstr(&path));
}

static enum kv_status add_context(struct contexts *contexts, const char *dir, const struct site_plan *plan,
				  struct error *err)
{
	CLEANUP(buf_release) struct buf endpoints = BUF_INIT;
	host_list_join(plan->hosts, PORT_CLIENT, ",", &endpoints);
	struct context *context = contexts_add(contexts, plan->name);
	context->endpoints = xstrdup(buf_cstr(&endpoints));
	context->cluster = xstrdup(plan->name);
	context->ca_file = admin_file(dir, "ca.pem");
	context->cert_file = admin_file(dir, "client.pem");
	context->key_file = admin_file(dir, "client.key");
	if (contexts->count == 1 && !contexts->current)
		contexts->current = xstrdup(plan->name);
	return contexts_save(contexts, err);
}

static void print_steps(const struct ctl *ctl, const struct site_plan *plan, bool is_current)
{
	const char *dir = ctl->operands[0];
	printf("Wrote the cluster %s to %s, and added the context %s.\n"
	       "Keep a copy of %s in a safe place: without its keys, nobody can read the data or the archive.\n\n"
	       "Install the packages kvd and kvctl on each host. Then start the nodes, which form the cluster:\n",
	       plan->name, dir, plan->name, dir);
	print_deploy(ctl, plan->hosts, /* first= */ 0);
	if (!is_current)
		printf("  kvctl ctx use %s\n", plan->name);
	printf("  kvctl status\n\nAdd continuous backup and monitoring:\n");
	print_path(ctl, "  kvctl shell --stop-on-error <", "users.kvctl", "\n");
	print_path(ctl, "  ", "deploy", " archiver s3://BUCKET/PREFIX HOST...\n");
	print_path(ctl, "  ", "deploy", " prometheus HOST\n");
}

static const char *plan_fault(const struct site_plan *plan)
{
	if (plan->hosts->count == 0)
		return "name the hosts of the cluster, like: kvctl setup prod db1 db2 db3";
	if (plan->hosts->count > HOSTS_INITIAL_MAX)
		return "a cluster begins with at most 16 hosts; add the others afterwards with --add";
	if (!context_name_is_good(plan->name))
		return "the cluster needs a name of 1 to 64 letters, digits, '-', '_' or '.', other than "
		       "\"" CONTEXT_DEFAULT "\"; give one with --name";
	if (plan->partitions & (plan->partitions - 1))
		return "--partitions must be a power of two, like 1024";
	if (plan->replicas > plan->hosts->count || (plan->replicas != 0 && plan->replicas % 2 == 0))
		return "--replicas must be 1, 3, 5 or 7, and at most the number of hosts";
	return NULL;
}

static bool has_ca(const char *dir)
{
	CLEANUP(buf_release) struct buf path = BUF_INIT;
	buf_printf(&path, "%s/ca.pem", dir);
	return access(buf_cstr(&path), F_OK) == 0;
}

static int create(const struct ctl *ctl, struct host_list *hosts)
{
	const char *dir = ctl->operands[0];
	CLEANUP(free_ptr) char *copy = xstrdup(dir);
	CLEANUP(contexts_release) struct contexts contexts = {0};
	const struct site_plan plan = {.name = args_given(&ctl->args, FLAG_NAME) ? ctl->args.name : basename(copy),
				       .hosts = hosts,
				       .partitions = ctl->args.partitions,
				       .replicas = ctl->args.replicas,
				       .regions = ctl->args.regions,
				       .redis = ctl->args.redis,
				       .shared_names = ctl->args.shared_name ? ctl->args.shared_name : ""};
	KV_ASSERT(plan.name);

	struct error err;
	if (add_operands(ctl, hosts, &err) != KV_OK || contexts_load(&contexts, &err) != KV_OK)
		return fail(ctl, &err);
	if (plan_fault(&plan))
		return ctl_usage(ctl, "%s", plan_fault(&plan));
	if (regions_check_plan(&plan, &err) != KV_OK)
		return ctl_usage(ctl, "%s", err.message);
	if (has_ca(dir)) {
		ctl_say(ctl,
			"%s already holds a cluster's keys; use --add, --client or --renew, or another directory",
			dir);
		return status_exit_code(KV_REFUSED);
	}
	if (contexts_find(&contexts, plan.name) || contexts.count == CONTEXTS_MAX)
		return ctl_usage(ctl, "cannot add the context \"%s\": %s", plan.name,
				 contexts.count == CONTEXTS_MAX
					 ? "there are too many; remove one with kvctl ctx rm"
					 : "it exists; choose another with --name, or remove it with kvctl ctx rm");
	if (site_create(dir, &plan, &err) != KV_OK)
		return fail(ctl, &err);
	if (add_context(&contexts, dir, &plan, &err) != KV_OK) {
		ctl_say(ctl,
			"%s is complete, but it has no context; add one with kvctl ctx add and the files in clients/admin",
			dir);
		return fail(ctl, &err);
	}
	if (hosts->count < 3 && !hosts->items[0].region[0])
		ctl_say(ctl, "with fewer than three hosts, each key has only one replica");

	CLEANUP(buf_release) struct buf layout = BUF_INIT;
	regions_append_layout(&plan, &layout);
	if (layout.size > 0)
		printf("Regions: %s.\n", buf_cstr(&layout));
	print_steps(ctl, &plan, contexts.current && strcmp(contexts.current, plan.name) == 0);
	return 0;
}

/* ---- an existing one ---- */

static int add_nodes(const struct ctl *ctl, struct host_list *hosts)
{
	const char *dir = ctl->operands[0];
	struct error err;
	if (ctl->operand_count == 1)
		return ctl_usage(ctl, "--add needs the new hosts, like: kvctl setup prod --add db4");
	if (site_hosts(dir, hosts, &err) != KV_OK)
		return fail(ctl, &err);
	size_t first = hosts->count;
	if (add_operands(ctl, hosts, &err) != KV_OK)
		return fail(ctl, &err);
	if (node_config_check_regions(dir, hosts, first, &err) != KV_OK)
		return fail(ctl, &err);
	for (size_t i = first; i < hosts->count; i++) {
		CLEANUP(buf_release) struct buf undecided = BUF_INIT;
		if (site_add_node(dir, &hosts->items[i], hosts, first, &undecided, &err) != KV_OK)
			return fail(ctl, &err);
		if (undecided.size > 0)
			ctl_say(ctl,
				"check these settings in %s/nodes/%s/kvd.yaml, which vary from host to host: %s",
				dir, hosts->items[i].address, buf_cstr(&undecided));
	}
	printf("Install the packages on each new host. Then start its node and add it:\n");
	print_deploy(ctl, hosts, first);
	for (size_t i = first; i < hosts->count; i++) {
		CLEANUP(buf_release) struct buf address = BUF_INIT, word = BUF_INIT;
		host_append(hosts->items[i].address, PORT_PEER, &address);
		words_quote_for_shell(&word, buf_cstr(&address));
		printf("  kvctl node add %s\n", buf_cstr(&word));
	}
	if (hosts->items[first].region[0])
		printf("  kvctl region replicas REGION N   # if the region is new\n");
	print_path(ctl, "  kvctl cluster commit --wait\n  ", "deploy", " prometheus HOST\n");
	return 0;
}

/** The script of an earlier release would erase the archivers' credentials. */
static int renew_script(const struct ctl *ctl)
{
	struct error err;
	bool replaced = false;
	if (site_renew_script(ctl->operands[0], &replaced, &err) != KV_OK)
		return fail(ctl, &err);
	if (replaced)
		ctl_say(ctl,
			"deploy is now this release's, and needs its packages on the hosts; the earlier one is deploy.old");
	return 0;
}

static int renew(const struct ctl *ctl, struct host_list *hosts)
{
	const char *dir = ctl->operands[0];
	bool all = ctl->operand_count == 1;
	struct error err;
	enum kv_status status = site_hosts(dir, hosts, &err);
	for (int i = 1; status == KV_OK && i < ctl->operand_count; i++) {
		if (!host_list_find(hosts, ctl->operands[i]))
			return ctl_usage(ctl, "%s/nodes has no host %s; --add adds one", dir, ctl->operands[i]);
	}
	if (status == KV_OK && ctl->args.shared_name)
		status = site_share_names(dir, ctl->args.shared_name, &err);
	for (int i = 1; status == KV_OK && i < ctl->operand_count; i++)
		status = site_renew_node(dir, host_list_find(hosts, ctl->operands[i]), hosts, &err);
	for (size_t i = 0; status == KV_OK && all && i < hosts->count; i++)
		status = site_renew_node(dir, &hosts->items[i], hosts, &err);
	if (status == KV_OK && all)
		status = site_renew_clients(dir, &err);
	if (status != KV_OK)
		return fail(ctl, &err);
	printf("The new certificates are valid for up to %d days. Install them; the nodes keep running:\n",
	       PKI_LEAF_DAYS);
	if (all) {
		print_deploy(ctl, hosts, /* first= */ 0);
		printf("Deploy the archiver and Prometheus again too, and give other clients their client.pem.\n");
	} else {
		print_deploy_operands(ctl);
	}
	return renew_script(ctl);
}

static int issue_client(const struct ctl *ctl)
{
	const char *dir = ctl->operands[0], *user = ctl->args.client;
	struct error err;
	if (!site_name_is_good(user))
		return ctl_usage(ctl,
				 "--client needs a user name of 1 to 64 letters, digits, '-', '_', '.' or '@' that "
				 "does not begin with '.' or '-'");
	if ((ctl->args.renew ? site_renew_client : site_add_client)(dir, user, &err) != KV_OK)
		return fail(ctl, &err);
	printf("Give the client ca.pem, client.pem and client.key from %s/clients/%s.\n", dir, user);
	if (!ctl->args.renew)
		printf("It logs in as the user %s:\n  kvctl user add %s\n  kvctl user grant %s ROLE\n", user, user,
		       user);
	return ctl->args.renew ? renew_script(ctl) : 0;
}

int cmd_setup(struct ctl *ctl)
{
	const struct args *args = &ctl->args;
	if (ctl->operands[0][0] == '\0')
		return ctl_usage(ctl, "the directory's name is empty");
	bool gives_shape = args->name || args->partitions || args->replicas;
	if ((args->add || args->renew || args->client) && gives_shape)
		return ctl_usage(ctl, "--name, --partitions and --replicas apply only to a new cluster");
	if ((args->add || args->renew || args->client) && args->regions)
		return ctl_usage(
			ctl,
			"--regions applies only to a new cluster; in an existing one, run kvctl region replicas");
	if ((args->add || args->renew || args->client) && args->redis)
		return ctl_usage(ctl,
				 "--redis applies only to a new cluster; in an existing one, set listen.redis and "
				 "tls.redis_client_auth in nodes/*/kvd.yaml, which added hosts follow");
	if (args->shared_name && (args->add || args->client || (args->renew && ctl->operand_count > 1)))
		return ctl_usage(
			ctl,
			"--shared-name applies to all hosts; give it to a new cluster, or to --renew without hosts");
	if (args_repeated(args, FLAG_SHARED_NAME))
		return ctl_usage(ctl, "give --shared-name once, and separate the names with commas");
	if (args->add && (args->renew || args->client))
		return ctl_usage(ctl, "--add cannot be combined with --renew or --client");
	if (args->client)
		return ctl->operand_count > 1 ? ctl_usage(ctl, "--client takes no hosts") : issue_client(ctl);
	CLEANUP(free_ptr) struct host_list *hosts = xcalloc(1, sizeof *hosts);
	if (args->add)
		return add_nodes(ctl, hosts);
	return args->renew ? renew(ctl, hosts) : create(ctl, hosts);
}
