/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/setup/host_list.h"

#include <arpa/inet.h>
#include <strings.h>

#include "base/region_list.h"

enum { LABEL_SIZE_MAX = 63 };

bool host_is_ip(const char *address)
{
	struct in6_addr parsed;
	return inet_pton(AF_INET, address, &parsed) == 1 || inet_pton(AF_INET6, address, &parsed) == 1;
}

static bool is_wildcard(const char *address)
{
	struct in6_addr parsed = {0};
	return (inet_pton(AF_INET, address, &parsed) == 1 || inet_pton(AF_INET6, address, &parsed) == 1) &&
	       IN6_IS_ADDR_UNSPECIFIED(&parsed);
}

/** RFC 1123. A last label of digits is a mistyped IP address. */
static bool is_dns_name(const char *text)
{
	for (;; text++) {
		size_t size = strspn(text, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-");
		if (size == 0 || size > LABEL_SIZE_MAX || text[0] == '-' || text[size - 1] == '-')
			return false;
		if (text[size] != '.')
			return text[size] == '\0' && strspn(text, "0123456789") < size;
		text += size;
	}
}

void host_append(const char *address, unsigned port, struct buf *out)
{
	buf_printf(out, strchr(address, ':') ? "[%s]:%u" : "%s:%u", address, port);
}

const char *host_listen_address(const struct host *host)
{
	bool loopback = host_is_ip(host->address) &&
			(strncmp(host->address, "127.", 4) == 0 || strcmp(host->address, "::1") == 0);
	if (loopback)
		return host->address; /* several such nodes can share a machine */

	/* A name may have addresses of either family, and kvd takes both on [::]. */
	bool is_ipv4 = host_is_ip(host->address) && !strchr(host->address, ':');
	return is_ipv4 ? "0.0.0.0" : "::";
}

static void name_node(struct host *host)
{
	size_t size = strlen(host->address);
	if (size > HOST_NAME_SIZE_MAX)
		size = strcspn(host->address, ".");
	KV_ASSERT(size <= HOST_NAME_SIZE_MAX);
	for (size_t i = 0; i < size; i++)
		host->name[i] = (char)(host->address[i] == ':' ? '_' : host->address[i]);
	host->name[size] = '\0';
}

static enum kv_status check_host(const char *address, struct error *err)
{
	if (strlen(address) > HOST_SIZE_MAX || is_wildcard(address) ||
	    !(host_is_ip(address) || is_dns_name(address)))
		return error_set(err, KV_INVALID,
				 "\"%.80s\" is not a host; give a DNS name or an IP address without a port, like "
				 "db1.example.com or 10.0.0.1",
				 address);
	return KV_OK;
}

enum kv_status host_append_alt_names(const char *names, struct buf *out, struct error *err)
{
	CLEANUP(free_ptr) char *copy = xstrdup(names);
	unsigned count = 0;
	for (char *rest = copy, *name; (name = strsep(&rest, ", \t\r\n"));) {
		if (*name == '\0')
			continue;
		if (check_host(name, err) != KV_OK)
			return KV_INVALID;
		if (++count > SHARED_NAMES_MAX)
			return error_set(err, KV_INVALID, "the nodes can share at most %d names", SHARED_NAMES_MAX);
		buf_printf(out, ",%s:%s", host_is_ip(name) ? "IP" : "DNS", name);
	}
	return KV_OK;
}

enum kv_status host_list_add(struct host_list *list, const char *address, struct error *err)
{
	if (check_host(address, err) != KV_OK)
		return KV_INVALID;
	if (list->count == HOSTS_MAX)
		return error_set(err, KV_INVALID, "a cluster can have at most %d nodes", HOSTS_MAX);
	struct host *host = &list->items[list->count];
	snprintf(host->address, sizeof host->address, "%s", address);
	name_node(host);
	for (size_t i = 0; i < list->count; i++) {
		if (strcasecmp(list->items[i].name, host->name) == 0)
			return error_set(err, KV_INVALID, "there is already a node %s; give each host once",
					 host->name);
	}
	list->count++;
	return KV_OK;
}

enum kv_status host_list_add_operand(struct host_list *list, const char *operand, struct error *err)
{
	if (!strchr(operand, '='))
		return host_list_add(list, operand, err);

	CLEANUP(free_ptr) char *copy = xstrdup(operand);
	char *rest = copy;
	const struct slice region = slice_str(strsep(&rest, "="));
	if (region.size == 0 || region.size > HOST_NAME_SIZE_MAX || !place_name_is_valid(region))
		return error_set(
			err, KV_INVALID,
			"\"%.80s\" is not a region; give 1 to %d letters, digits, '-', '_' or '.', like east=db1,db2",
			copy, HOST_NAME_SIZE_MAX);

	for (const char *address; (address = strsep(&rest, ","));) {
		if (host_list_add(list, address, err) != KV_OK)
			return KV_INVALID;
		memcpy(list->items[list->count - 1].region, region.data, region.size + 1);
	}
	return KV_OK;
}

const struct host *host_list_find(const struct host_list *list, const char *address)
{
	for (size_t i = 0; i < list->count; i++) {
		if (strcmp(list->items[i].address, address) == 0)
			return &list->items[i];
	}
	return NULL;
}

void host_list_join(const struct host_list *list, unsigned port, const char *separator, struct buf *out)
{
	for (size_t i = 0; i < list->count; i++) {
		buf_append_str(out, i > 0 ? separator : "");
		if (port != 0)
			host_append(list->items[i].address, port, out);
		else
			buf_append_str(out, list->items[i].address);
	}
}
