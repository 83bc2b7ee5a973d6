/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A service that follows its configuration: it keeps the keys under config/ in memory, and prints them after each change.
 * It has no code for failures, because the watch moves to another node by itself.
 *
 *     cc follow_config.c $(pkg-config --cflags --libs kvclient) -o follow_config
 *     ./follow_config 127.0.0.1:7001,127.0.0.1:7002
 */
#include <stdio.h>

#include <kv/watch.h>

#define PREFIX "config/"

/* An empty value means that the setting has its default. */
static struct setting {
	const char *key;
	const char *fallback;
	char value[64];
} settings[] = {{PREFIX "log_level", "info", ""}, {PREFIX "workers", "4", ""}};

enum { SETTING_COUNT = sizeof settings / sizeof settings[0] };

static void apply(const struct kv_event *event)
{
	for (struct setting *s = settings; s < settings + SETTING_COUNT; s++) {
		bool named =
			event->key.size == strlen(s->key) && memcmp(event->key.data, s->key, event->key.size) == 0;
		if (named && event->type == KV_EVENT_PUT)
			snprintf(s->value, sizeof s->value, "%.*s", (int)event->value.size,
				 (const char *)event->value.data);
		else if (named || event->type == KV_EVENT_RESYNC)
			s->value[0] = '\0';
	}
}

static void reconfigure(void)
{
	for (const struct setting *s = settings; s < settings + SETTING_COUNT; s++)
		printf("%s%s=%s", s == settings ? "" : " ", s->key + strlen(PREFIX),
		       s->value[0] ? s->value : s->fallback);
	printf("\n");
	fflush(stdout);
}

/* Returns when the watch has ended, with the reason in ERR. */
static void follow(struct kv_client *client, struct kv_error *err)
{
	struct kv_watch_options options = KV_WATCH_OPTIONS_INIT;
	struct kv_watch *watch = NULL;
	struct kv_event event;
	options.prefix = kv_slice_str(PREFIX);
	options.initial = true;
	options.timeout_ms = 10000;
	if (kv_watch_open(client, &options, &watch, err) != KV_OK)
		return;
	/* Until KV_EVENT_SYNCED the settings are incomplete, so the service keeps running with the old ones. */
	bool complete = false;
	while (kv_watch_next(watch, KV_WAIT_FOREVER, &event, err) == KV_OK) {
		apply(&event);
		complete = event.type == KV_EVENT_SYNCED || (complete && event.type != KV_EVENT_RESYNC);
		if (complete)
			reconfigure();
	}
	kv_watch_close(watch);
}

int main(int argc, char **argv)
{
	struct kv_error err;
	struct kv_client *client = NULL;
	if (argc != 2) {
		fprintf(stderr, "usage: follow_config HOST:PORT[,HOST:PORT...]\n");
		return 2;
	}
	struct kv_config *config = kv_config_new();
	if (kv_config_set(config, "endpoints", argv[1], &err) == KV_OK && kv_open(config, &client, &err) == KV_OK)
		follow(client, &err);
	kv_config_free(config);
	kv_close(client, /* drain_ms= */ 0);
	fprintf(stderr, "follow_config: %s\n", err.message);
	return 1;
}
