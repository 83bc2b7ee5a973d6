/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Calls of the public library, for tests/helpers/level_clients.py. Runs one call for each line of stdin, and prints what it
 * reads as "KEY\tVALUE". The first failure prints its status and message to stderr, and ends the program.
 *
 * usage: levels_driver NAME=VALUE...
 *   bucket, level, acks, replies   numbers for struct kv_options
 *   session                        a file with a session token, which is read first and written last
 *   client.KEY                     a setting of kv_config_set
 *
 * Calls: get KEY, mget KEY..., scan PREFIX, unordered PREFIX, put KEY VALUE, mput VALUE KEY..., del KEY, do WORD...
 */
#include <kv/types.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { WORDS_MAX = 1000 };

static struct kv_client *client;
static struct kv_options options = KV_OPTIONS_INIT;
static struct kv_error err;

static void need(enum kv_status status)
{
	if (status == KV_OK)
		return;

	fprintf(stderr, "%s %s\n", kv_status_name(err.in_doubt ? KV_IN_DOUBT : status), err.message);
	kv_close(client, 0);
	exit(1);
}

static bool is_found(enum kv_status status)
{
	if (status != KV_NOT_FOUND)
		need(status);
	return status == KV_OK;
}

static void print(struct kv_slice key, struct kv_slice value)
{
	printf("%.*s\t%.*s\n", (int)key.size, (const char *)key.data, (int)value.size, (const char *)value.data);
}

static void get(struct kv_slice key)
{
	struct kv_item item = {0};
	if (is_found(kv_get(client, &options, key, &item, &err)))
		print(key, item.value);
	kv_item_release(&item);
}

static void mget(const struct kv_slice *keys, size_t count)
{
	static struct kv_outcome outcomes[WORDS_MAX];
	need(kv_mget(client, &options, keys, count, outcomes, &err));
	for (size_t i = 0; i < count; i++) {
		if (outcomes[i].error.status == KV_OK)
			print(keys[i], outcomes[i].item.value);
	}
	kv_outcomes_release(outcomes, count);
}

static void mput(struct kv_slice value, const struct kv_slice *keys, size_t count)
{
	static struct kv_pair pairs[WORDS_MAX];
	static struct kv_outcome outcomes[WORDS_MAX];
	for (size_t i = 0; i < count; i++)
		pairs[i] = (struct kv_pair){keys[i], value};

	need(kv_mput(client, &options, pairs, count, outcomes, &err));
	kv_outcomes_release(outcomes, count);
}

static void command(const struct kv_slice *words, size_t count)
{
	struct kv_item item = {0};
	need(kv_command(client, &options, words, count, &item, &err));

	size_t position = 0;
	struct kv_reply reply;
	if (kv_reply_next(item.value, &position, &reply) && reply.kind == KV_REPLY_STRING)
		print(words[1], reply.bytes);
	kv_item_release(&item);
}

static void scan(struct kv_slice prefix, enum kv_scan_order order)
{
	struct kv_scan_options o = KV_SCAN_OPTIONS_INIT;
	o.bucket = options.bucket;
	o.level = options.level;
	o.replies = options.replies;
	o.session = options.session;
	o.prefix = prefix;
	o.order = order;

	static struct kv_scan *opened;
	struct kv_entry entry;
	need(kv_scan_open(client, &o, &opened, &err));
	enum kv_status status;
	while ((status = kv_scan_next(opened, &entry, &err)) == KV_OK)
		print(entry.key, entry.value);

	kv_scan_close(opened);
	(void)is_found(status);
}

static void run(char *line)
{
	static struct kv_slice words[WORDS_MAX];
	const char *call = strsep(&line, " \n");
	size_t count = 0;
	while (line && *line && count < WORDS_MAX)
		words[count++] = kv_slice_str(strsep(&line, " \n"));
	if (count == 0)
		exit(2);

	if (strcmp(call, "get") == 0)
		get(words[0]);
	else if (strcmp(call, "mget") == 0)
		mget(words, count);
	else if (strcmp(call, "scan") == 0)
		scan(words[0], KV_SCAN_ASCENDING);
	else if (strcmp(call, "unordered") == 0)
		scan(words[0], KV_SCAN_BY_PARTITION);
	else if (strcmp(call, "put") == 0)
		need(kv_put(client, &options, words[0], words[1], NULL, &err));
	else if (strcmp(call, "mput") == 0)
		mput(words[0], words + 1, count - 1);
	else if (strcmp(call, "del") == 0)
		need(kv_del(client, &options, words[0], NULL, &err));
	else if (strcmp(call, "do") == 0)
		command(words, count);
	else
		exit(2);
}

static void load_session(const char *path)
{
	options.session = kv_session_new();
	FILE *file = fopen(path, "rb");
	if (!file)
		return;

	uint8_t token[KV_SESSION_TOKEN_SIZE_MAX];
	size_t size = fread(token, 1, sizeof token, file);
	fclose(file);
	need(kv_session_import(options.session, kv_slice_of(token, size), &err));
}

static void save_session(const char *path)
{
	uint8_t token[KV_SESSION_TOKEN_SIZE_MAX];
	size_t size = kv_session_export(options.session, token);
	FILE *file = fopen(path, "wb");
	if (!file || fwrite(token, 1, size, file) != size || fclose(file) != 0)
		exit(2);
}

int main(int argc, char **argv)
{
	const char *session_path = NULL;
	struct kv_config *config = kv_config_new();
	for (int i = 1; i < argc; i++) {
		char *value = argv[i];
		const char *name = strsep(&value, "=");
		if (!value)
			exit(2);

		uint32_t number = (uint32_t)strtoul(value, NULL, 10);
		if (strcmp(name, "bucket") == 0)
			options.bucket = number;
		else if (strcmp(name, "level") == 0)
			options.level = (enum kv_level)number;
		else if (strcmp(name, "acks") == 0)
			options.acks = (enum kv_acks)number;
		else if (strcmp(name, "replies") == 0)
			options.replies = (enum kv_replies)number;
		else if (strcmp(name, "session") == 0)
			session_path = value;
		else if (strncmp(name, "client.", strlen("client.")) == 0)
			need(kv_config_set(config, name + strlen("client."), value, &err));
		else
			exit(2);
	}

	need(kv_open(config, &client, &err));
	kv_config_free(config);
	if (session_path)
		load_session(session_path);

	static char line[1 << 16];
	while (fgets(line, sizeof line, stdin))
		run(line);

	if (session_path)
		save_session(session_path);
	kv_session_free(options.session);
	kv_close(client, 0);
	return 0;
}
