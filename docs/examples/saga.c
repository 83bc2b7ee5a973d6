/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Books a flight and a hotel, or neither. Atlantis has no hotels.
 *
 *     cc saga.c $(pkg-config --cflags --libs kvclient) -o saga
 *     ./saga 127.0.0.1:7001 trip-1 Atlantis
 */
#include <stdio.h>

#include <kv/recipes.h>

static enum kv_step_result book(struct kv_attempt *attempt, const struct kv_saga *saga, void *arg)
{
	const char *what = saga->step_names[saga->step];
	(void)arg;
	if (strcmp(what, "hotel") == 0 && saga->input.size == 8 && memcmp(saga->input.data, "Atlantis", 8) == 0) {
		kv_attempt_set_error(attempt, "no rooms");
		return KV_STEP_FAILED;
	}
	printf("%s: %s booked\n", saga->id, what);
	kv_attempt_set_result(attempt, kv_slice_str("booking 4711"));
	return KV_STEP_DONE;
}

static enum kv_step_result cancel(struct kv_attempt *attempt, const struct kv_saga *saga, void *arg)
{
	(void)attempt;
	(void)arg;
	printf("%s: %s cancelled, if it was booked\n", saga->id, saga->step_names[saga->step]);
	return KV_STEP_DONE;
}

static enum kv_status travel(struct kv_client *client, const char *id, const char *city, struct kv_error *err)
{
	static const struct kv_saga_step steps[] = {{"flight", book, cancel}, {"hotel", book, cancel}};
	const struct kv_saga_type trip = KV_SAGA_TYPE_INIT("trip", steps, 2);
	enum kv_saga_state state;
	enum kv_status status = kv_saga_start(client, &trip, id, kv_slice_str(city), err);
	if (status == KV_OK)
		status = kv_saga_run(client, &trip, id, &state, err);
	if (status != KV_OK)
		return status;
	printf("%s: %s\n", id, kv_saga_state_name(state));

	/* A service does this periodically, to finish the trips of workers that have crashed. */
	return kv_saga_resume(client, &trip, NULL, err);
}

int main(int argc, char **argv)
{
	struct kv_client *client = NULL;
	struct kv_error err;
	if (argc != 4) {
		fprintf(stderr, "usage: saga ENDPOINTS ID CITY\n");
		return 2;
	}
	struct kv_config *config = kv_config_new();
	bool ok = kv_config_set(config, "endpoints", argv[1], &err) == KV_OK &&
		  kv_config_set(config, "timeout_ms", "5000", &err) == KV_OK &&
		  kv_open(config, &client, &err) == KV_OK && travel(client, argv[2], argv[3], &err) == KV_OK;
	if (!ok)
		fprintf(stderr, "saga: %s\n", err.message);
	kv_close(client, 0);
	kv_config_free(config);
	return ok ? 0 : 1;
}
