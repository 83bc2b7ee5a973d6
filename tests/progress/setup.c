/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/progress/setup.h"

#include <inttypes.h>
#include <kv/admin.h>
#include <stdio.h>
#include <unistd.h>

#include "base/buf.h"
#include "base/clock.h"

enum {
	CLIENT_PORT = 7001,
	PEER_PORT = 7101,
	NODE_COUNT_MAX = 9,
	REGION_REPLICAS_MAX = 3,
	NAME_SIZE = 24,
};

static char **arguments;
static usec_t ended_us;

void setup_init(char **argv) { arguments = argv; }

const char *setup_text(const char *name)
{
	size_t size = strlen(name);
	for (char **word = arguments; *word; word++) {
		if (strncmp(*word, name, size) == 0 && (*word)[size] == '=')
			return *word + size + 1;
	}
	KV_UNREACHABLE("every field of a scenario is an argument");
}

uint32_t setup_number(const char *name) { return (uint32_t)strtoul(setup_text(name), NULL, 10); }

void setup_need(enum kv_status status, const struct kv_error *error)
{
	if (status == KV_OK)
		return;
	fprintf(stderr, "%s: %s\n", kv_status_name(status), error->message);
	_exit(EXIT_FAILURE);
}

bool setup_repeats(enum kv_status status, const struct kv_error *error)
{
	static uint32_t repeats;
	if (status == KV_OK || status == KV_NOT_FOUND) {
		repeats = 0;
		return false;
	}

	if (++repeats == REPEATS_MAX)
		setup_need(status, error);
	usleep(REPEAT_PAUSE_US);
	return true;
}

static void on_log(enum kv_log_level level, const char *event, const char *message, void *arg)
{
	fprintf(stderr, "%" PRIu64 " %s: %s\n", clock_mono_us() - ended_us, event, message);
}

void setup_set(struct kv_config *config, const char *key, const char *value)
{
	struct kv_error error;
	setup_need(kv_config_set(config, key, value, &error), &error);
}

struct kv_config *setup_config(const char *zone)
{
	CLEANUP(buf_release) struct buf endpoints = BUF_INIT;
	for (uint32_t i = 0; i < setup_number("nodes"); i++)
		buf_printf(&endpoints, "%s127.0.0.1:%u", i > 0 ? "," : "", CLIENT_PORT + i);

	struct kv_config *config = kv_config_new();
	setup_set(config, "endpoints", buf_cstr(&endpoints));
	kv_config_set_log(config, on_log, NULL);
	if (zone)
		setup_set(config, "zone", zone);
	if (*setup_text("layout"))
		setup_set(config, "region", "r0");
	return config;
}

struct kv_client *setup_open(struct kv_config *config)
{
	struct kv_client *client;
	struct kv_error error;
	setup_need(kv_open(config, &client, &error), &error);
	kv_config_free(config);
	return client;
}

void setup_form_cluster(struct kv_client *client)
{
	char texts[NODE_COUNT_MAX][NAME_SIZE];
	const char *peers[NODE_COUNT_MAX];
	struct kv_cluster_spec spec = {sizeof spec, .partitions = PARTITION_COUNT, .name = "progress",
				       .peer_addresses = peers, .address_count = setup_number("nodes")};
	KV_ASSERT(spec.address_count <= NODE_COUNT_MAX);
	for (uint32_t i = 0; i < spec.address_count; i++) {
		snprintf(texts[i], sizeof texts[i], "127.0.0.1:%u", PEER_PORT + i);
		peers[i] = texts[i];
	}

	char names[NODE_COUNT_MAX][NAME_SIZE];
	struct kv_region_spec regions[NODE_COUNT_MAX];
	for (const char *at = setup_text("layout"); *at; at += 1 + (at[1] == '+')) {
		size_t i = spec.region_count++;
		snprintf(names[i], sizeof names[i], "r%zu", i);
		regions[i] = (struct kv_region_spec){names[i],
						     MIN((uint32_t)(*at - '0'), (uint32_t)REGION_REPLICAS_MAX)};
		spec.regions = regions;
	}

	struct kv_error error;
	setup_need(kv_cluster_init(client, NULL, &spec, SETUP_MS, &error), &error);
}

void setup_end(void)
{
	puts("begins");
	fflush(stdout);
	ended_us = clock_mono_us();
}

usec_t setup_ended_us(void) { return ended_us; }
