/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/setup/node_config.h"

#include "base/region_list.h"
#include "base/yaml_tree.h"
#include "cli/setup/folder.h"

#define HEADING "# Written by kvctl setup. man kvd.yaml lists all keys.\n"

/* ---- a new cluster ---- */

static void append_address(const char *key, const char *host, unsigned port, struct buf *out)
{
	buf_printf(out, "  %s: \"", key);
	host_append(host, port, out);
	buf_append_str(out, "\"\n");
}

static void append_join(const struct site_plan *plan, struct buf *out)
{
	buf_printf(out, "join:\n  cluster_name: \"%s\"\n  initial_nodes: [\"", plan->name);
	host_list_join(plan->hosts, PORT_PEER, "\", \"", out);
	buf_append_str(out, "\"]\n");
	buf_append_str(out, "  initial_permit_file: /var/lib/kvd/" NODE_CONFIG_PERMIT "\n");
	if (plan->partitions != 0)
		buf_printf(out, "  initial_partitions: %u\n", plan->partitions);
	if (plan->replicas != 0)
		buf_printf(out, "  initial_replicas: %u\n", plan->replicas);
	if (plan->regions)
		buf_printf(out, "  initial_regions: \"%s\"\n", plan->regions);
}

static void append_place(const struct host *host, struct buf *out)
{
	if (host->region[0])
		buf_printf(out, "  region: \"%s\"\n", host->region);
	buf_append_str(out, "#  zone: rack-1\n");
}

void node_config_initial(const struct host *host, const struct site_plan *plan, struct buf *out)
{
	const char *listen = host_listen_address(host);
	buf_printf(out, HEADING "node:\n  name: \"%s\"\n  data_dir: /var/lib/kvd\n", host->name);
	append_place(host, out);
	buf_append_str(out, "listen:\n");
	append_address("client", listen, PORT_CLIENT, out);
	append_address("peer", listen, PORT_PEER, out);
	append_address("http", listen, PORT_HTTP, out);
	buf_append_str(out, plan->redis ? "" : "#");
	append_address("redis", listen, PORT_REDIS, out);
	buf_append_str(out, "advertise:\n");
	append_address("client", host->address, PORT_CLIENT, out);
	append_address("peer", host->address, PORT_PEER, out);
	append_join(plan, out);
	buf_append_str(out,
		       "auth:\n  initial_admin: " SITE_ADMIN "\n  initial_password_file: /etc/kvd/admin.password\n"
		       "tls:\n  ca_file: /etc/kvd/ca.pem\n  cert_file: /etc/kvd/node.pem\n"
		       "  key_file: /etc/kvd/node.key\n  http: true\n");
	buf_printf(out, "%s  redis_client_auth: false\n", plan->redis ? "" : "#");
	buf_append_str(out, "storage:\n  encryption_key_file: /etc/kvd/storage.key\n");
}

/* ---- a host that is added ---- */

struct vote {
	const struct host *host, *others;
	struct yaml_tree *files; /* of the others */
	size_t count;
	struct buf *out, *undecided;
};

static void vote_release(struct vote *v)
{
	for (size_t i = 0; i < v->count; i++)
		yaml_tree_release(&v->files[i]);
	free(v->files);
}

static bool is(const char *text, const char *other) { return text && strcmp(text, other) == 0; }

static const struct yaml_tree *child(const struct yaml_tree *map, const char *name)
{
	for (size_t i = 0; map && map->kind == YAML_TREE_MAP && i < map->count; i += 2) {
		if (is(map->items[i].text, name) && !yaml_tree_is_unset(&map->items[i + 1]))
			return &map->items[i + 1];
	}
	return NULL;
}

/** Here and below, SECTION is NULL for the top level. */
static const struct yaml_tree *section_of(const struct vote *v, size_t voter, const char *section)
{
	KV_ASSERT(voter < v->count);
	return section ? child(&v->files[voter], section) : &v->files[voter];
}

static bool is_loopback(const char *text)
{
	return strncmp(text, "127.", 4) == 0 || strncmp(text, "[::1]", 5) == 0 || is(text, "::1") ||
	       strncmp(text, "localhost:", 10) == 0;
}

/** An address keeps its port. One that another host keeps to its loopback interface stays there. */
static void move_address(const struct vote *v, size_t voter, const char *section, struct buf *value)
{
	const char *text = buf_cstr(value), *colon = strrchr(text, ':');
	if (!colon || (is_loopback(text) && !is_loopback(v->others[voter].address)))
		return;
	unsigned port = (unsigned)strtoul(colon + 1, NULL, 10);
	buf_clear(value);
	host_append(is(section, "listen") ? host_listen_address(v->host) : v->host->address, port, value);
}

static void append_scalar(const char *text, struct buf *out)
{
	bool plain = *text && !is(text, "null") &&
		     text[strspn(text, "abcdefghijklmnopqrstuvwxyz0123456789BKMG/_.")] == '\0';
	buf_append_str(out, plain ? "" : "\"");
	for (; *text; text++)
		buf_printf(out, "%s%c", *text == '"' || *text == '\\' ? "\\" : "", *text);
	buf_append_str(out, plain ? "" : "\"");
}

/** Appends the value that VOTER proposes for the new host, or nothing if it leaves the key unset. */
static void propose(const struct vote *v, size_t voter, const char *section, const char *key, struct buf *out)
{
	CLEANUP(buf_release) struct buf value = BUF_INIT;
	const struct yaml_tree *own = child(section_of(v, voter, section), key);
	if (!own || !yaml_tree_join(own, &value))
		return;
	if (is(section, "listen") || is(section, "advertise"))
		move_address(v, voter, section, &value);
	append_scalar(buf_cstr(&value), out);
}

static void note_undecided(const struct vote *v, const char *section, const char *key)
{
	buf_printf(v->undecided, "%s%s%s%s", v->undecided->size ? ", " : "", section ? section : "",
		   section ? "." : "", key);
}

/** In a tie, the first host wins. */
static void elect(const struct vote *v, const char *section, const char *key, struct buf *out)
{
	CLEANUP(free_ptr) struct buf *values = xcalloc(v->count, sizeof *values);
	size_t winner = 0, most = 0;
	for (size_t i = 0; i < v->count; i++)
		propose(v, i, section, key, &values[i]);
	for (size_t i = 0; i < v->count; i++) {
		size_t votes = 0;
		for (size_t k = i; k < v->count; k++)
			votes += slice_equal(buf_slice(&values[i]), buf_slice(&values[k]));
		winner = votes > most ? i : winner;
		most = MAX(most, votes);
	}
	if (most < v->count)
		note_undecided(v, section, key);
	if (values[winner].size > 0)
		buf_printf(out, "%s%s: %s\n", section ? "  " : "", key, buf_cstr(&values[winner]));
	for (size_t i = 0; i < v->count; i++)
		buf_release(&values[i]);
}

/** A position among the keys of a section in all files. Zeroed, it is the start. */
struct key_cursor {
	size_t voter, at;
};

/** Returns each key that has a value once, from the first file that has it. NULL at the end. */
static const struct yaml_tree *next_key(const struct vote *v, const char *section, struct key_cursor *c)
{
	for (; c->voter < v->count; c->voter++, c->at = 0) {
		const struct yaml_tree *map = section_of(v, c->voter, section);
		while (map && map->kind == YAML_TREE_MAP && c->at < map->count) {
			const struct yaml_tree *key = &map->items[c->at], *first = NULL;
			c->at += 2;
			for (size_t i = 0; key->text && !first && i <= c->voter; i++)
				first = child(section_of(v, i, section), key->text);
			if (first == key + 1)
				return key;
		}
	}
	return NULL;
}

static bool is_inherited(const char *section, const char *key)
{
	/* The new node must not form a cluster, so it gets only what a member reads. */
	if (is(section, "join"))
		return is(key, "automatic");

	return !is(section, "node") || !(is(key, "name") || is(key, "region"));
}

static void append_section(const struct vote *v, const char *section)
{
	CLEANUP(buf_release) struct buf lines = BUF_INIT;
	struct key_cursor cursor = {0};
	bool is_node = is(section, "node");
	if (is_node) {
		buf_printf(&lines, "  name: \"%s\"\n", v->host->name);
		append_place(v->host, &lines);
	}
	for (const struct yaml_tree *key; (key = next_key(v, section, &cursor));) {
		if (is_node && is(key->text, "zone"))
			note_undecided(v, section, key->text);
		else if (is_inherited(section, key->text))
			elect(v, section, key->text, &lines);
	}
	if (lines.size > 0)
		buf_printf(v->out, "%s:\n%s", section, buf_cstr(&lines));
}

static enum kv_status read_config(const char *dir, const struct host *host, struct yaml_tree *ret,
				  struct error *err)
{
	CLEANUP(buf_release) struct buf name = BUF_INIT, text = BUF_INIT, why = BUF_INIT;
	buf_printf(&name, "nodes/%s/kvd.yaml", host->address);
	if (folder_read(dir, buf_cstr(&name), &text, err) != KV_OK)
		return KV_IO;
	if (yaml_tree_parse(buf_slice(&text), buf_cstr(&name), ret, &why) != KV_OK)
		return error_set(err, KV_INVALID,
				 "%.*s; a new host gets its settings from this file, so fix it first",
				 (int)why.size - 1, buf_cstr(&why));
	if (!child(child(ret, "node"), "data_dir"))
		return error_set(err, KV_INVALID,
				 "%.150s lacks node.data_dir; restore the file from /etc/kvd on its host",
				 buf_cstr(&name));
	return KV_OK;
}

enum kv_status node_config_check_regions(const char *dir, const struct host_list *hosts, size_t old_count,
					 struct error *err)
{
	struct region_list regions = {0};
	for (size_t i = 0; i < old_count; i++) {
		CLEANUP(yaml_tree_release) struct yaml_tree file = {0};
		enum kv_status status = read_config(dir, &hosts->items[i], &file, err);
		if (status != KV_OK)
			return status;

		const struct yaml_tree *region = child(child(&file, "node"), "region");
		if (region && region->text && strlen(region->text) <= REGION_NAME_SIZE_MAX)
			(void)region_list_count(&regions, region->text);
	}

	for (const struct host *host = hosts->items + old_count; host < hosts->items + hosts->count; host++) {
		if (region_list_number(&regions, host->region) > 0)
			continue;

		for (uint32_t i = 0; i < regions.count; i++) {
			struct slice known = slice_str(regions.entries[i].name), name = slice_str(host->region);
			if (region_names_clash(known, name))
				return region_refuse_clash(known, name, KV_INVALID, err);
		}
		(void)region_list_count(&regions, host->region);
	}
	return KV_OK;
}

enum kv_status node_config_like(const char *dir, const struct host *host, const struct host *others, size_t count,
				struct buf *out, struct buf *undecided, struct error *err)
{
	if (count == 0)
		return error_set(err, KV_INVALID, "%.120s/nodes has no host to take the settings from; restore it",
				 dir);
	CLEANUP(vote_release)
	struct vote v = {.host = host, .others = others, .count = count, .out = out, .undecided = undecided};
	v.files = xcalloc(count, sizeof *v.files);
	for (size_t i = 0; i < count; i++) {
		enum kv_status status = read_config(dir, &others[i], &v.files[i], err);
		if (status != KV_OK)
			return status;

		/* A member can never change its region, so no vote may guess it. */
		if (!host->region[0] && child(section_of(&v, i, "node"), "region"))
			return error_set(
				err, KV_INVALID,
				"the other hosts have regions; give that of the new host, like REGION=%.150s",
				host->address);
	}
	struct key_cursor cursor = {0};
	buf_append_str(out, HEADING);
	for (const struct yaml_tree *key; (key = next_key(&v, NULL, &cursor));) {
		if (key[1].kind == YAML_TREE_MAP)
			append_section(&v, key->text);
		else
			elect(&v, NULL, key->text, out);
	}
	return KV_OK;
}
