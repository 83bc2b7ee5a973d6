/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Makes an asynchronous call of libkvclient for each line of standard input, and prints a dot for each that has succeeded. It exits
 * at the first that fails. It uses only what every compared release has.
 *
 * usage: cost_caller ADDRESSES
 * A line is: get|put|del|add|txn|refused strong|eventual BUCKET TTL_MS KEY [VALUE [KEY VALUE]...]
 * The verb "refused" is a put with if_absent, whose condition has to fail.
 */
#include <err.h>
#include <event2/event.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <kv/txn.h>

enum { INPUT_SIZE_MAX = 1 << 20 }; /* of the lines that arrive together */

static void on_done(struct kv_client *client, const struct kv_error *error, const struct kv_item *item, void *arg)
{
	if (error->status != KV_OK)
		errx(EXIT_FAILURE, "%s", error->message);
	putchar('.');
}

static void on_refused(struct kv_client *client, const struct kv_error *error, const struct kv_item *item,
		       void *arg)
{
	if (error->status != KV_CONDITION_FAILED)
		errx(EXIT_FAILURE, "a put that should be refused ended with %s", kv_status_name(error->status));
	putchar('.');
}

static const char *next_word(char **line)
{
	const char *word = strsep(line, " ");
	if (!word)
		errx(EXIT_FAILURE, "a line lacks a word");
	return word;
}

static enum kv_status commit_puts(struct kv_client *client, uint32_t bucket, char *pairs, struct kv_error *error)
{
	struct kv_txn *txn = kv_txn_new();
	while (pairs) {
		struct kv_slice key = kv_slice_str(next_word(&pairs));
		kv_txn_put(txn, bucket, key, kv_slice_str(next_word(&pairs)), /* ttl_ms= */ 0);
	}

	enum kv_status status = kv_txn_commit_async(client, NULL, txn, on_done, NULL, error);
	kv_txn_free(txn);
	return status;
}

static enum kv_status call(struct kv_client *client, char *line, struct kv_error *error)
{
	const char *verb = next_word(&line);
	struct kv_options options = KV_OPTIONS_INIT;
	options.level = strcmp(next_word(&line), "strong") == 0 ? KV_LEVEL_STRONG : KV_LEVEL_EVENTUAL;
	options.bucket = (uint32_t)strtoul(next_word(&line), NULL, 10);
	options.ttl_ms = strtoull(next_word(&line), NULL, 10);

	if (strcmp(verb, "txn") == 0)
		return commit_puts(client, options.bucket, line, error);

	struct kv_slice key = kv_slice_str(next_word(&line));
	if (strcmp(verb, "get") == 0)
		return kv_get_async(client, &options, key, on_done, NULL, error);
	if (strcmp(verb, "put") == 0)
		return kv_put_async(client, &options, key, kv_slice_str(next_word(&line)), on_done, NULL, error);
	if (strcmp(verb, "del") == 0)
		return kv_del_async(client, &options, key, on_done, NULL, error);
	if (strcmp(verb, "add") == 0)
		return kv_add_async(client, &options, key, 1, on_done, NULL, error);
	if (strcmp(verb, "refused") == 0) {
		options.if_absent = true;
		return kv_put_async(client, &options, key, kv_slice_str(next_word(&line)), on_refused, NULL, error);
	}
	errx(EXIT_FAILURE, "no call '%s'", verb);
}

/** The writer does not run beside this process, so only whole lines arrive. */
static void on_input(evutil_socket_t fd, short what, void *client)
{
	static char input[INPUT_SIZE_MAX];
	ssize_t size = read(fd, input, sizeof input);
	if (size <= 0 || input[size - 1] != '\n')
		errx(EXIT_FAILURE, "the input has ended");
	input[size - 1] = '\0';

	for (char *rest = input; rest;) {
		struct kv_error error;
		if (call(client, strsep(&rest, "\n"), &error) != KV_OK)
			errx(EXIT_FAILURE, "%s", error.message);
	}
}

int main(int argc, char **argv)
{
	if (argc != 2)
		errx(EXIT_FAILURE, "usage: cost_caller ADDRESSES");

	struct event_base *base = event_base_new();
	struct kv_config *config = kv_config_new();
	kv_config_set_event_base(config, base);

	struct kv_client *client;
	struct kv_error error;
	if (kv_config_set(config, "endpoints", argv[1], &error) != KV_OK ||
	    kv_open(config, &client, &error) != KV_OK)
		errx(EXIT_FAILURE, "%s", error.message);

	event_add(event_new(base, STDIN_FILENO, EV_READ | EV_PERSIST, on_input, client), NULL);
	while (event_base_loop(base, EVLOOP_ONCE) == 0)
		fflush(stdout);
	return EXIT_FAILURE;
}
