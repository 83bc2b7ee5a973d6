/* SPDX-License-Identifier: Apache-2.0 */
#include "server/config/join.h"

#include <ctype.h>
#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

#include "base/klog.h"
#include "base/secret.h"

static enum kv_status read_token(const char *path, char ret[TOKEN_SIZE_MAX + 1], struct error *err)
{
	int fd = open(path, O_RDONLY | O_CLOEXEC);
	if (fd < 0)
		return error_set(err, KV_IO, "cannot read join.token_file %.150s: %s", path, strerror(errno));
	char text[TOKEN_SIZE_MAX + 2];
	ssize_t size = read(fd, text, sizeof text);
	enum kv_status status = secret_check(fd, path, "join token", err);
	close(fd);
	if (status != KV_OK)
		return status;
	while (size > 0 && isspace((unsigned char)text[size - 1]))
		size--;
	if (size <= 0 || size > (ssize_t)TOKEN_SIZE_MAX || memchr(text, '\0', (size_t)size))
		return error_set(
			err, KV_INVALID,
			"join.token_file %.150s contains no token; save the output of kvctl cluster token in it",
			path);
	memcpy(ret, text, (size_t)size);
	ret[size] = '\0';
	return KV_OK;
}

static int by_address(const void *a, const void *b)
{
	return slice_compare(*(const struct slice *)a, *(const struct slice *)b);
}

static void take_initial(const struct config *config, struct initial_cluster *ret)
{
	*ret = (struct initial_cluster){.name = slice_str(config->join_cluster_name),
					.partitions = (uint32_t)config->join_initial_partitions,
					.replicas = (uint32_t)config->join_initial_replicas};
	struct slice one;
	for (const char *at = config->join_initial_nodes; config_address_next(&at, &one);) {
		KV_ASSERT(ret->count < JOIN_SEEDS_MAX);
		ret->nodes[ret->count++] = one;
	}
	qsort(ret->nodes, ret->count, sizeof ret->nodes[0], by_address);
}

static void take_regions(const struct config *config, struct join *join)
{
	if (config->join_initial_regions[0] == '\0')
		return;

	struct error err;
	enum kv_status status =
		region_list_parse(config->join_initial_regions, REPLICAS_MAX, "replicas", &join->regions, &err);
	KV_ASSERT(status == KV_OK); /* the configuration was checked */

	join->initial.region_count = join->regions.count;
	for (uint32_t i = 0; i < join->regions.count; i++)
		join->initial.regions[i] = (struct map_region){.name = slice_str(join->regions.entries[i].name),
							       .replicas = join->regions.entries[i].number};
}

void join_take_seeds(const struct config *config, struct join *ret)
{
	*ret = (struct join){0};
	take_initial(config, &ret->initial);
	take_regions(config, ret);
	struct slice one;
	for (const char *at = config->join_seeds; config_address_next(&at, &one);) {
		KV_ASSERT(ret->seed_count < JOIN_SEEDS_MAX); /* the configuration was checked */
		ret->seeds[ret->seed_count++] = one;
	}
}

bool join_is_permitted(const struct config *config)
{
	return config->join_initial_permit_file[0] == '\0' || access(config->join_initial_permit_file, F_OK) == 0;
}

void join_spend_permit(const struct config *config)
{
	const char *path = config->join_initial_permit_file;
	if (access(path, F_OK) == 0 && unlink(path) != 0)
		log_warn("join.permit_kept", L_STR("file", path), L_STR("reason", strerror(errno)),
			 L_STR("action", "delete it, or this node may form a second cluster if it is wiped"));
}

enum kv_status join_load_token(const struct config *config, struct join *ret, struct error *err)
{
	if (config->join_token_file[0] == '\0')
		return KV_OK;
	return read_token(config->join_token_file, ret->token, err);
}
